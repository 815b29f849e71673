/* cold.c - see cold.h. */
#include "storage/cold.h"

/* What a scan reads when it comes to `pos`. */
static bool is_cold(const struct segment *segment, int64_t pos)
{
    struct file *file = segment->file;
    int64_t end = pos + SCAN_WINDOW < segment->size ? pos + SCAN_WINDOW : segment->size;
    return pos < end && (file->ops->is_cold(file, pos) || file->ops->is_cold(file, end - 1));
}

bool cold_find(struct plog *log, int64_t offset, struct cold *cold)
{
    struct segment *segment = log->segments.items[plog_segment_at(log, offset)];
    struct file *file;
    if (segment->size == 0 || segment_file(segment, false, &file) || !file->ops->is_cold)
        return false;
    if (!segment->indexed) {
        *cold = (struct cold){file_ref(file), {0, 0}, segment_new(log->disk, log->dir, segment->base), OK};
        return true;
    }
    int64_t first = segment_floor(segment, offset), last = segment_ceiling(segment, offset);
    if (!is_cold(segment, first) && (last + BATCH_HEADER <= first + SCAN_WINDOW || !is_cold(segment, last)))
        return false;
    *cold = (struct cold){file_ref(file), {first, last}, NULL, OK};
    return true;
}

void cold_work(struct cold *cold)
{
    struct buf bytes = {0};
    for (int i = 1; cold->unindexed && i < SEGMENT_FILES; i++) {
        bytes.size = 0;
        if (segment_read_beside(cold->unindexed, segment_endings[i], &bytes) == ERR_IO)
            break; /* Who loads it will find that out. */
    }
    buf_reserve(&bytes, SCAN_WINDOW);
    for (size_t i = 0; i < countof(cold->places) && !cold->err; i++)
        cold->err = cold->file->ops->read(cold->file, cold->places[i], bytes.data, SCAN_WINDOW, &bytes.size);
    buf_free(&bytes);
}

void cold_free(struct cold *cold)
{
    file_unref(cold->file);
    if (cold->unindexed)
        segment_free(cold->unindexed);
}
