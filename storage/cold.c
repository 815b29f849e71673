/* cold.c - see cold.h. */
#include "storage/cold.h"

enum { SPAN_MOST = 8 * 1024 * 1024 };

bool cold_find(struct plog *log, int64_t offset, struct cold *cold)
{
    struct segment *segment = log->segments.items[plog_segment_at(log, offset)];
    struct file *file;
    if (segment->size == 0 || segment_file(segment, false, &file) || !file->ops->is_cold)
        return false;
    if (!segment->indexed) {
        *cold = (struct cold){file_ref(file), 0, BATCH_HEADER,
                              segment_new(log->disk, log->dir, segment->base), OK};
        return true;
    }
    int64_t pos = segment_floor(segment, offset), end = segment_ceiling(segment, offset) + SCAN_WINDOW;
    end = end < segment->size ? end : segment->size;
    end = end < pos + SPAN_MOST ? end : pos + SPAN_MOST;
    if (!file->ops->is_cold(file, pos) && !file->ops->is_cold(file, end - 1))
        return false;
    int64_t before = segment_behind(segment, pos); /* A batch is held against its neighbours. */
    *cold = (struct cold){file_ref(file), pos - before < SPAN_MOST ? before : pos, end, NULL, OK};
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
    for (int64_t pos = cold->pos; pos < cold->end && !cold->err; pos += SCAN_WINDOW)
        cold->err = cold->file->ops->read(cold->file, pos, bytes.data, SCAN_WINDOW, &bytes.size);
    buf_free(&bytes);
}

void cold_free(struct cold *cold)
{
    file_unref(cold->file);
    if (cold->unindexed)
        segment_free(cold->unindexed);
}
