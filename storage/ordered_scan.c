/* ordered_scan.c - see ordered_scan.h. */
#include "storage/ordered_scan.h"

/* Returns where the batch at the scan's position says that it begins, or -1 if it cannot be read. */
static int64_t peek_offset(const struct ordered_scan *self)
{
    const struct batch_scan *scan = &self->scan;
    uint8_t bytes[sizeof(int64_t)];
    size_t size = 0;
    if (scan->pos >= scan->end)
        return self->segment_end;

    int64_t in_window = scan->pos - scan->window_pos;
    if (in_window >= 0 && (size_t)in_window + sizeof bytes <= scan->window.size)
        return (int64_t)get_be64(scan->window.data + in_window);

    bool is_read = !scan->file->ops->read(scan->file, scan->pos, bytes, sizeof bytes, &size);
    return is_read && size == sizeof bytes ? (int64_t)get_be64(bytes) : -1;
}

enum err ordered_scan_next(struct ordered_scan *self, struct record_batch *batch)
{
    enum err err = scan_next(&self->scan, batch);
    if (err)
        return err;

    uint64_t end = (uint64_t)self->next + (uint64_t)batch->last_offset_delta + 1;
    if (batch->base_offset != self->next && (uint64_t)peek_offset(self) == end && end <= INT64_MAX)
        batch->base_offset = self->next;
    self->next = batch_next_offset(batch);
    return OK;
}

enum err ordered_scan_begin(struct ordered_scan *self, const struct plog *log, size_t number, int64_t offset)
{
    struct segment *segment = log->segments.items[number];
    bool is_last = number + 1 == log->segments.count;
    struct record_batch batch;
    struct file *file;
    *self = (struct ordered_scan){.next = segment->base,
                                  .segment_end =
                                      is_last ? log->end_offset : log->segments.items[number + 1]->base};

    if (offset <= segment->base) {
        enum err err = segment_file(segment, false, &file);
        if (!err)
            scan_init(&self->scan, file, 0, segment->size, false);
        return err;
    }

    enum err err = segment_scan(segment, offset, log->config.index_interval_bytes, false, &self->scan);
    int64_t pos = self->scan.pos;
    if (err || pos == 0)
        return err;

    /* The first batch is believed if the next one follows it. Otherwise an earlier one shows where it begins.
     */
    bool is_read = !scan_next(&self->scan, &batch);
    if (!is_read || peek_offset(self) == batch_next_offset(&batch)) {
        self->scan.pos = pos;
        self->next = is_read ? batch.base_offset : segment->base;
        return OK;
    }

    self->scan.pos = segment_behind(segment, pos);
    return self->scan.pos > 0 ? ordered_scan_next(self, &batch) : OK;
}
