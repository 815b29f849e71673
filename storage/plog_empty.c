/*
 * plog_empty.c - segments of which compaction has left one batch without records; see plog.h.
 *
 * WHY. A fetch reads from one segment, and one compaction can leave many of these in a row. librdkafka takes
 * a response without records for a sign of a record that is too large, and fails after about ten of them.
 */
#include "storage/plog.h"

int64_t plog_find_empty(struct plog *log, int64_t offset, struct segment **segment)
{
    if (offset < log->start_offset || offset >= plog_active(log)->base)
        return INT64_MAX;
    size_t number = plog_segment_at(log, offset);
    *segment = log->segments.items[number];
    return (*segment)->size == BATCH_HEADER ? log->segments.items[number + 1]->base : INT64_MAX;
}

bool plog_check_empty(struct segment *segment, int64_t end)
{
    struct file *file;
    struct batch_scan scan;
    struct record_batch batch;
    if (segment_file(segment, false, &file))
        return false;
    scan_init(&scan, file, 0, segment->size, true);
    segment->is_empty = !scan_next(&scan, &batch) && batch.count == 0 && batch_next_offset(&batch) == end;
    scan_free(&scan);
    return segment->is_empty;
}
