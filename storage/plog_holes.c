/* plog_holes.c - see plog_holes.h. */
#include "storage/plog_holes.h"

static enum err insert_stump(struct plog *log, size_t number, int64_t base)
{
    struct segment *segment = segment_new(log->disk, log->dir, base);
    log_event(log->logger, LOG_ERROR, "storage", "log segments are missing with all their files",
              "dir=%s offset=%lld end=%lld", log->dir, (long long)base,
              (long long)log->segments.items[number]->base);

    vec_push(&log->segments, segment);
    memmove(&log->segments.items[number + 1], &log->segments.items[number],
            (log->segments.count - 1 - number) * sizeof(struct segment *));
    log->segments.items[number] = segment;
    segment->size = 1;
    return plog_write_safely(log->disk, segment->path, "", 1);
}

bool plog_shows_deletion(const char *garbage)
{
    const char *name = strrchr(garbage, '/');
    return strstr(name, ".log.") || strstr(name, ".timeindex.");
}

/* Recovery would take a file of one byte for a torn write, and drop all segments after it. */
static bool is_flushed_before(const struct plog_how *how, int64_t base)
{
    return how->clean || base <= how->recovery_point;
}

static bool has_deleted_segment(const struct plog *log)
{
    for (size_t i = 0; i < log->garbage.count; i++)
        if (plog_shows_deletion(log->garbage.items[i]))
            return true;
    return false;
}

/* -1: nothing shows that it began before its first segment. A promoted log lists the offset before that. */
static int64_t former_start(const struct plog *log, const struct plog_how *how)
{
    int64_t base = log->segments.items[0]->base;
    bool has_checkpoint = how->committed_end > how->start_offset;
    bool may_be_deleting = !how->clean && has_deleted_segment(log);
    if (!has_checkpoint || may_be_deleting || !is_flushed_before(how, base) || log->epochs.list.count == 0)
        return -1;

    int64_t listed = log->epochs.list.items[0].offset;
    if (how->start_offset >= base || listed >= base - 1)
        return -1;
    return listed > how->start_offset ? listed : how->start_offset;
}

/* The digest only says where to look, since it may be out of date. A copy keeps no descriptor open. */
static int64_t early_end(const struct plog *log, size_t number)
{
    const struct segment *segment = log->segments.items[number];
    struct segment *copy = segment_new(log->disk, log->dir, segment->base);
    copy->size = segment->size;
    int64_t end = segment_digested_end(copy), next = segment->base;
    bool is_early = end > segment->base && end < log->segments.items[number + 1]->base;

    if (is_early) {
        struct batch_scan scan;
        struct record_batch batch;
        enum err err = segment_scan(copy, INT64_MAX, log->config.index_interval_bytes, false, &scan);
        while (!err && !(err = scan_next(&scan, &batch)))
            next = batch_next_offset(&batch);
        is_early = err == ERR_RANGE && scan.pos == segment->size && next == end;
        scan_free(&scan);
    }

    segment_free(copy);
    return is_early ? end : -1;
}

enum err plog_mark_holes(struct plog *log, const struct plog_how *how)
{
    enum err err = OK;
    for (size_t number = log->segments.count - 1; !err && number > 0; number--) {
        int64_t base = log->segments.items[number]->base;
        bool is_flushed = is_flushed_before(how, base);
        int64_t end =
            is_flushed && base > log->gaps_end && base > how->start_offset ? early_end(log, number - 1) : -1;
        if (end >= 0)
            err = insert_stump(log, number, end);
    }

    int64_t start = former_start(log, how);
    return err || start < 0 ? err : insert_stump(log, 0, start);
}

bool plog_give_up_missing_start(struct plog *log)
{
    if (log->segments.count < 2 || log->segments.items[0]->size != 1)
        return false;

    plog_cut_start(log, log->segments.items[1]->base);
    return true;
}
