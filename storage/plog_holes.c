/* plog_holes.c - see plog_holes.h. */
#include "storage/plog_holes.h"

#include "common/minmax.h"

#include <stdio.h>

#define GIVEN_UP ".removed"

/* No batch begins with this byte, so a torn write does not pass for such a file. */
static const uint8_t stump_byte = UINT8_MAX;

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
    log->found_holes = true;
    return plog_write_safely(log->disk, segment->path, &stump_byte, 1);
}

/*
 * Of this segment the indexes are there and the records are not: whatever clears `*.log` away has been here.
 * That would pass for retention or compaction, and other replicas would follow. An empty file in its place is
 * damage like any other. Indexes that a crash has left behind have no digest (plog_discard()). Above the
 * recovery point an empty file would pass for a torn end, and cost all records behind it.
 */
enum err plog_add_missing(struct plog *log, const struct plog_how *how, int64_t base, int64_t following)
{
    struct segment *segment = segment_new(log->disk, log->dir, base);
    int64_t end = segment_digested_end(segment);
    bool fits = !log->segments.count || segment_digested_end(vec_last(&log->segments)) == base;
    bool flushed = how->clean || following <= how->recovery_point;
    if (!fits || !flushed || end <= how->start_offset || end <= base || end > following) {
        segment_free(segment);
        return OK;
    }
    log_event(log->logger, LOG_ERROR, "storage",
              "a log segment is missing and is treated as corrupt. If no replica has it, use "
              "kafka-delete-records to let consumers continue after it",
              "file=%s end=%lld", segment->path, (long long)end);
    struct file *file;
    enum err err = segment_file(segment, true, &file);
    segment_close_files(segment);
    vec_push(&log->segments, segment);
    log->found_holes = true;
    return err;
}

bool plog_is_hole(struct plog *log, size_t number)
{
    struct segment *segment = log->segments.items[number];
    struct file *file;
    uint8_t byte = 0;
    size_t size;
    if (segment->size != 1 || number + 1 == log->segments.count)
        return false;

    return segment_file(segment, false, &file) || file->ops->read(file, 0, &byte, 1, &size) ||
           byte == stump_byte;
}

/* -1: nothing shows that it began before its first segment. */
static int64_t former_start(const struct plog *log, const struct plog_how *how)
{
    int64_t base = log->segments.items[0]->base;
    int64_t listed = log->epochs.list.count ? log->epochs.list.items[0].offset : -1;
    int64_t start = max_of(listed, how->start_offset);
    if (log->range.first > start)
        start = log->range.first;

    /* A promoted log lists the offset before its first segment. */
    bool has_checkpoint = how->clean && how->committed_end > how->start_offset;
    bool is_known = log->range.count || (has_checkpoint && listed >= 0 && listed < base - 1);
    return is_known && start < base ? start : -1;
}

/*
 * The digest only says where to look, since it may be out of date, or gone with the power. A log that is
 * known to lack segments looks at all. A copy keeps no descriptor open.
 */
static int64_t early_end(const struct plog *log, size_t number)
{
    const struct segment *segment = log->segments.items[number];
    struct segment *copy = segment_new(log->disk, log->dir, segment->base);
    copy->size = segment->size;
    int64_t end = segment_digested_end(copy), next = segment->base;
    int64_t following = log->segments.items[number + 1]->base;
    bool is_early = false;

    if (log->lacks_segments || (end > segment->base && end < following)) {
        struct batch_scan scan;
        struct record_batch batch;
        enum err err = segment_scan(copy, INT64_MAX, log->config.index_interval_bytes, false, &scan);
        while (!err && !(err = scan_next(&scan, &batch)))
            next = batch_next_offset(&batch);
        bool is_whole = err == ERR_RANGE && scan.pos == segment->size && (next == end || end < 0);
        is_early = is_whole && next > segment->base && next < following;
        scan_free(&scan);
    }

    segment_free(copy);
    return is_early ? next : -1;
}

enum err plog_mark_holes(struct plog *log, const struct plog_how *how)
{
    enum err err = OK;
    for (size_t number = log->segments.count - 1; !err && number > 0; number--) {
        int64_t base = log->segments.items[number]->base;
        bool is_flushed = how->clean || base <= how->recovery_point;
        int64_t end =
            is_flushed && base > log->gaps_end && base > how->start_offset ? early_end(log, number - 1) : -1;
        if (end >= 0)
            err = insert_stump(log, number, end);
    }

    int64_t start = former_start(log, how);
    return err || start < 0 ? err : insert_stump(log, 0, start);
}

static void locate_given_up(const struct plog *log, int64_t start, int64_t end, char path[SEGMENT_PATH_MAX])
{
    snprintf(path, SEGMENT_PATH_MAX, "%s/%020lld.%020lld" GIVEN_UP, log->dir, (long long)start,
             (long long)end);
}

bool plog_give_up_missing_start(struct plog *log)
{
    /* A digest remains if only the `.log` was removed, as by a program that clears log files away. */
    if (!plog_is_hole(log, 0) || segment_digested_end(log->segments.items[0]) >= 0)
        return false;

    char path[SEGMENT_PATH_MAX];
    const struct segment *stump = log->segments.items[0];
    int64_t end = log->segments.items[1]->base;
    locate_given_up(log, log->start_offset, end, path);
    if (log->disk->ops->rename(log->disk, stump->path, path))
        return false;

    plog_cut_start(log, end);
    return true;
}

struct given_up {
    int64_t start, end;
};

static void find_given_up(void *context, const char *name)
{
    struct given_up *range = context;
    int64_t start = segment_name_offset(name);
    if (start >= 0 && start < range->start && text_ends_with(name, GIVEN_UP) &&
        segment_name_offset(strchr(name, '.') + 1) == range->end)
        range->start = start;
}

/* A log start offset that has moved on since proves that the earlier records had expired, or were to go. */
enum err plog_take_back_start(struct plog *log, int64_t *start)
{
    int64_t base = log->segments.items[0]->base;
    while (log->segments.count > 1 && log->segments.items[1]->base <= *start) {
        struct given_up range = {*start, *start};
        enum err err = log->disk->ops->list(log->disk, log->dir, find_given_up, &range);
        if (err || range.start == range.end)
            return err;

        if (range.start < base) { /* The earlier ones may return at a later start. */
            char path[SEGMENT_PATH_MAX];
            locate_given_up(log, range.start, base, path);
            err = plog_write_safely(log->disk, path, &stump_byte, 1);
            if (err)
                return err;
        }

        log->lacks_segments = true; /* Perhaps not all of them are back. */
        *start = max_of(range.start, base);
        log_event(log->logger, LOG_WARN, "storage",
                  "segments that had been removed are back, and are served again",
                  "dir=%s offset=%lld end=%lld", log->dir, (long long)*start, (long long)range.end);
    }
    return OK;
}

static void report_missing(const struct plog *log, int64_t after)
{
    log_event(
        log->logger, LOG_ERROR, "storage",
        "log segments were removed, so the log is treated as corrupt and left unchanged. Put them back, "
        "unless another replica has them",
        "dir=%s after_segment=%lld", log->dir, (long long)after);
}

/* A crash can cut a log short, and one that it interrupts while deleting leaves the renamed files. */
static bool has_lost_all_segments(const struct plog *log, const struct plog_how *how)
{
    if (log->segments.count > 0 || log->garbage.count > 0 || how->committed_end <= how->start_offset)
        return false;

    log_event(log->logger, LOG_ERROR, "storage",
              "all segment files of a log with committed records are missing, so it is treated as corrupt",
              "dir=%s committed_end=%lld", log->dir, (long long)how->committed_end);
    return true;
}

/* After a clean shutdown the recovery point tells, which an earlier release keeps up to date too. */
bool plog_lacks_last_segment(const struct plog *log, const struct plog_how *how)
{
    int64_t last = log->segments.count ? vec_last(&log->segments)->base : -1;
    if (how->clean || !log->range.count || last >= log->range.last)
        return has_lost_all_segments(log, how);

    report_missing(log, last);
    return true;
}

bool plog_lacks_segment_after(const struct plog *log, size_t number)
{
    if (!log->lacks_segments || number + 1 == log->segments.count)
        return false;

    report_missing(log, log->segments.items[number]->base);
    return true;
}
