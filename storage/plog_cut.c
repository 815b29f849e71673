/* plog_cut.c - taking records away, at the end after a change of leader and at the start with age. */
#include "storage/plog.h"

#include "common/bugs.h"
#include "storage/ordered_scan.h"
#include "storage/plog_changes.h"
#include "storage/plog_rolling.h"
#include "storage/plog_tiered.h"

enum err plog_set_aside(struct plog *log, const char *path)
{
    char to[SEGMENT_PATH_MAX + 16];
    size_t size = text_join(to, sizeof to, str_of(path), ".deleted");
    enum err err = log->disk->ops->rename(log->disk, path, to);
    if (!err)
        vec_push(&log->garbage, mem_copy_text(to, size));
    else if (err != ERR_MISSING)
        log_event(log->logger, LOG_ERROR, "storage", "cannot rename a file for deletion",
                  "file=%s error=\"%s\"", path, err_text(err));
    log->names_unsynced = true;
    return err == ERR_MISSING ? OK : err;
}

/* A digest without its records says that somebody else has taken them, so no crash may leave one. */
static const char *const discard_order[] = {".digest", ".log", ".index", ".timeindex", ".txnindex"};
_Static_assert(countof(discard_order) == SEGMENT_FILES, "all files of a segment go");

enum err plog_discard(struct plog *log, struct segment *segment)
{
    enum err err = OK;
    for (int i = 0; i < SEGMENT_FILES; i++) {
        char path[SEGMENT_PATH_MAX];
        segment_path(segment, discard_order[i], path);
        enum err failed = plog_set_aside(log, path);
        err = err ? err : failed;
    }
    segment_free(segment);
    return err;
}

/* A rename may need space, and a full disk depends on this deletion. */
static enum err expire_file(struct plog_change *change)
{
    enum err err = change_set_aside(change, change->path);
    if (err_may_pass(err))
        err = change->disk->ops->remove(change->disk, change->path);
    return err == ERR_MISSING ? OK : err;
}

/* A failure is final: if this segment stayed and later ones went, the next start would find a hole. */
void plog_discard_later(struct plog *log, struct segment *segment, bool is_replaced)
{
    log->names_unsynced = true;
    for (int i = 0; i < SEGMENT_FILES; i++) {
        char path[SEGMENT_PATH_MAX];
        segment_path(segment, discard_order[i], path);
        if (is_replaced)
            plog_set_aside_later(log, path, CHANGE_FINAL);
        else
            plog_change_later(log, &(struct plog_change){.work = expire_file,
                                                         .failure = CHANGE_FINAL,
                                                         .complaint = "cannot rename a file for deletion",
                                                         .path = path});
    }
    segment_free(segment);
}

enum err plog_drop_from(struct plog *log, size_t number)
{
    enum err err = plog_finish_changes(log);
    log->cuts++;
    if (!err && number < log->segments.count)
        err = plog_drop_prepared(log);
    if (!err && number < log->segments.count)
        segment_range_save(log, segment_range_of(log, 0, number));
    while (log->segments.count > number && !err) { /* The last one first: no crash leaves a hole. */
        struct segment *segment = vec_last(&log->segments);
        log->segments.count--;
        err = plog_discard(log, segment);
    }
    return err;
}

void plog_forget_rot(struct plog *log, int64_t from, int64_t to)
{
    size_t kept = 0;
    for (size_t i = 0; i < log->rotten.count; i++) {
        const struct rot rot = log->rotten.items[i];
        if (rot.offset < from || rot.offset >= to)
            log->rotten.items[kept++] = rot;
    }
    log->rotten.count = kept;
}

static void end_at(struct plog *log, int64_t offset)
{
    plog_forget_rot(log, offset, INT64_MAX);
    log->end_offset = offset;
    log->tail_count = 0;
    if (log->recovery_point > offset)
        log->recovery_point = offset;
    log->saved_end = -1;
    if (log->cut_since_flush > offset)
        log->cut_since_flush = offset;
    if (log->unflushed_cut > offset)
        log->unflushed_cut = offset;
    if (log->clean_offset > offset)
        log->clean_offset = offset;
    plog_keep_snapshots(log, 0, has_bug(BUG_STALE_SNAPSHOT) ? INT64_MAX : offset);
    log->recent_pos = 0;
    if (epochs_cut_end(&log->epochs, offset))
        plog_save_epochs(log);
}

/* As plog_drop_from(). No change may be pending. */
static void drop_later(struct plog *log, size_t number)
{
    log->cuts++;
    if (number == log->segments.count)
        return;

    plog_drop_prepared_later(log);
    segment_range_save(log, segment_range_of(log, 0, number));
    while (log->segments.count > number) {
        struct segment *segment = vec_last(&log->segments);
        log->segments.count--;
        plog_discard_later(log, segment, true);
    }
}

static enum err do_nothing(struct plog_change *change)
{
    (void)change;
    return OK;
}

/* After a change that has failed for good, every append has to fail. */
static void on_truncated(struct plog *log, struct plog_change *change)
{
    log->is_truncating = change->err != OK;
}

/* No append may pass the changes so far: a crash would leave new records beside files about the old ones. */
static void end_truncation(struct plog *log)
{
    log->is_truncating = true;
    plog_change_later(log, &(struct plog_change){.work = do_nothing, .done = on_truncated, .path = log->dir});
}

bool plog_is_truncating(struct plog *log)
{
    if (log->is_truncating)
        plog_collect_changes(log);
    return log->is_truncating && plog_changes_are_pending(log);
}

/* Without room or descriptors, the first append creates the file. */
static enum err create_segment(struct plog_change *change)
{
    struct segment *segment = segment_new(change->disk, change->path, change->first);
    enum err err = segment_begin(segment);
    if (!err)
        change->file = file_ref(segment->file);

    bool lacks_only_file = err_may_pass(err) && segment->indexed;
    segment_free(segment);
    return lacks_only_file ? OK : err;
}

static void on_segment_created(struct plog *log, struct plog_change *change)
{
    struct segment *segment = plog_active(log);
    if (change->file && !segment->file) {
        segment->file = file_ref(change->file);
        segment->used = true;
    }
}

enum err plog_begin_restart(struct plog *log, int64_t offset)
{
    enum err err = plog_finish_changes(log);
    if (!err)
        err = plog_limit_gaps(log, 0);
    if (err)
        return err;
    drop_later(log, 0);
    producers_clear(&log->producers);
    log->producers.unknown_before = offset;
    struct segment *segment = segment_new(log->disk, log->dir, offset);
    segment->indexed = segment->aborted_loaded = true;
    vec_push(&log->segments, segment);
    end_at(log, offset);
    log->recovery_point = 0; /* Not even the names are on the platter. */
    log->start_offset = offset;
    start_marker_save(log);
    epochs_free(&log->epochs);
    plog_save_epochs(log);

    plog_change_later(log, &(struct plog_change){.work = create_segment,
                                                 .done = on_segment_created,
                                                 .failure = CHANGE_FINAL,
                                                 .complaint = "cannot create the first segment of a log",
                                                 .path = log->dir,
                                                 .first = offset});
    end_truncation(log);
    return OK;
}

enum err plog_restart(struct plog *log, int64_t offset)
{
    enum err err = plog_begin_restart(log, offset);
    return err ? err : plog_finish_changes(log);
}

/*
 * Where to cut so that nothing at or above `offset` is left, and how far the log goes then.
 *
 * That is `offset` or where its batch begins, but for one case: a leader never has gaps, compaction leaves
 * them only in what is committed, and nobody cuts into that. So a log with a gap at `offset` itself had a
 * batch with a damaged base offset, which no checksum covers. What is missing between the last good batch and
 * `offset` has to be fetched again, or this replica would hide that it was ever there.
 */
static enum err find_cut(struct plog *log, size_t number, int64_t from, int64_t offset, int64_t *pos,
                         int64_t *end)
{
    const struct segment *segment = log->segments.items[number];
    struct ordered_scan ordered;
    struct record_batch batch;
    enum err err = ordered_scan_begin(&ordered, log, number, from);
    int64_t at = *pos = ordered.scan.pos;
    *end = segment->base;
    while (!err && !(err = ordered_scan_next(&ordered, &batch)) && batch_last_offset(&batch) < offset) {
        at = ordered.scan.pos;
        if (batch.base_offset < segment->base)
            continue; /* Damaged as well: no log ends there. */
        *pos = at;
        *end = batch_next_offset(&batch);
    }
    /* A gap in front of that batch goes with it: a log ends where its last batch does. */
    if (!err && at != *pos && batch.base_offset <= offset && batch.base_offset >= segment->base) {
        *pos = at;
        *end = batch.base_offset;
    }
    scan_free(&ordered.scan);
    return err == ERR_RANGE ? OK : err;
}

/* Which transactions ended a moment ago no snapshot tells: see plog_find_unreplicated(). */
static void keep_unreplicated(const struct producers *old, int64_t end, struct producers *producers)
{
    producers->ends_known = false;
    for (size_t i = 0; i < old->unreplicated.count && old->unreplicated.items[i].last_offset < end; i++)
        vec_push(&producers->unreplicated, old->unreplicated.items[i]);
}

static enum err truncate_file(struct plog_change *change)
{
    return change->file->ops->truncate(change->file, change->last);
}

enum err plog_begin_cut(struct plog *log, int64_t offset)
{
    if (offset >= log->end_offset) {
        /* An epoch that began here and never had a record goes all the same. */
        log->epochs_stale |= epochs_cut_end(&log->epochs, log->end_offset);
        return OK;
    }
    if (offset < log->start_offset || (offset == log->start_offset && !log->config.tiered))
        return plog_begin_restart(log, offset);
    size_t number = plog_segment_at(log, offset);
    struct segment *segment = log->segments.items[number];
    int64_t pos, end;
    enum err err = find_cut(log, number, offset - 1, offset, &pos, &end);
    if (!err && pos > 0 && end == segment->base) /* The index has led to nothing good. */
        err = find_cut(log, number, INT64_MIN, offset, &pos, &end);
    if (!err && end < log->start_offset)
        return plog_begin_restart(log, log->start_offset);
    /* The producers of the new end come first: if they cannot be had, the log stays as it is. */
    struct producers producers = {.ends_known = true};
    if (!err)
        err = plog_replay_producers(log, has_bug(BUG_PRODUCERS_UNCUT) ? log->end_offset : end, INT64_MAX,
                                    &producers);
    if (!err)
        keep_unreplicated(&log->producers, end, &producers);
    if (!err)
        err = segment_load_aborted(segment);
    struct file *file;
    if (!err)
        err = segment_file(segment, false, &file);
    if (!err)
        err = plog_finish_changes(log);
    if (!err)
        err = plog_limit_gaps(log, segment->base);
    if (err) {
        producers_clear(&producers);
        return err;
    }
    drop_later(log, number + 1);
    plog_change_later(log, &(struct plog_change){.work = truncate_file,
                                                 .failure = CHANGE_FINAL,
                                                 .complaint = "cannot truncate a log segment",
                                                 .path = segment->path,
                                                 .file = file_ref(file),
                                                 .last = pos});
    segment->size = pos;
    log->truncated_end = log->end_offset > log->truncated_end ? log->end_offset : log->truncated_end;
    producers_clear(&log->producers);
    log->producers = producers;
    end_at(log, end);
    err = plog_cut_aborted(log, segment, has_bug(BUG_STALE_ABORTED) ? INT64_MAX : end);
    if (!err)
        err = segment_cut_index(segment, end, log->config.index_interval_bytes);
    end_truncation(log);
    plog_check(log);
    return err ? err : plog_close_final_gap(log);
}

enum err plog_cut_end(struct plog *log, int64_t offset)
{
    enum err err = plog_begin_cut(log, offset);
    return log->is_truncating ? err_worse(err, plog_finish_changes(log)) : err;
}

/* A rotten batch is known by the end of the good one before it, which may be far in front of the start. */
static void forget_deleted_rot(struct plog *log)
{
    struct segment *first = log->segments.items[0];
    int64_t start_pos = 0;
    int32_t size;
    size_t kept = 0;
    if (log->start_offset == log->end_offset)
        start_pos = INT64_MAX;
    else if (log->start_offset > first->base && plog_locate(log, first, log->start_offset, &start_pos, &size))
        start_pos = 0;
    for (size_t i = 0; i < log->rotten.count; i++) {
        const struct rot rot = log->rotten.items[i];
        if (rot.base > first->base ||
            (rot.base == first->base && (rot.pos >= start_pos || rot.offset >= log->start_offset)))
            log->rotten.items[kept++] = rot;
    }
    log->rotten.count = kept;
}

/* A promoted log keeps its own epochs back to its first snapshot: plog_cross_promotion() goes by them. */
static int64_t first_listed_offset(const struct plog *log)
{
    int32_t promoted = log->config.promoted_epoch;
    if (!promoted || epochs_at(&log->epochs, log->start_offset) < promoted)
        return log->start_offset;

    int64_t own_start = epochs_end_of(&log->epochs, promoted - 1, log->end_offset).offset;
    int64_t before_segments = log->segments.items[0]->base - 1;
    return own_start > before_segments ? own_start : before_segments;
}

void plog_cut_start(struct plog *log, int64_t offset)
{
    verify(offset <= log->end_offset);
    if (offset > log->start_offset)
        log->start_offset = offset;
    size_t before = log->segments.count;
    if (log->epochs_unsaved && before > 1 && log->segments.items[1]->base <= log->start_offset)
        plog_save_epochs(log); /* The first records of an epoch may be among those that go. */
    segment_range_save(log, segment_range_of(log, plog_segment_at(log, log->start_offset), before));
    while (log->segments.count > 1 && log->segments.items[1]->base <= log->start_offset) {
        struct segment *segment = log->segments.items[0];
        vec_remove(&log->segments, 0);
        plog_discard_later(log, segment, false);
    }
    start_marker_save(log);
    if (log->rotten.count)
        forget_deleted_rot(log);
    if (log->segments.count != before)
        plog_keep_snapshots(log, log->segments.items[0]->base, log->end_offset);
    if (epochs_cut_start(&log->epochs, first_listed_offset(log)))
        plog_save_epochs(log);
}

static bool is_old(const struct plog *log, struct segment *segment, int64_t wall_ms, int64_t retention_ms)
{
    struct file *file;
    if (has_bug(BUG_AGE_OF_FIRST))
        return wall_ms - segment->first_timestamp > retention_ms;
    if (segment->max_timestamp >= 0) /* Records need not have a time of their own. */
        return wall_ms - segment->max_timestamp > retention_ms ||
               time_span_has(log->expired_ahead, segment->max_timestamp);
    return !segment_file(segment, false, &file) &&
           wall_ms - log->file_clock_lag_ms - file->ops->changed_ms(file) > retention_ms;
}

static bool expired(struct plog *log, struct segment *segment, int64_t wall_ms, int64_t retention_ms)
{
    struct file *file;
    int64_t interval = log->config.index_interval_bytes;
    return retention_ms >= 0 && !segment_load_dates(segment, interval) &&
           is_old(log, segment, wall_ms, retention_ms) && !segment_file(segment, false, &file) &&
           !segment_check_age(segment, interval) && is_old(log, segment, wall_ms, retention_ms);
}

/* Of an empty one. Other replicas still have its records, and would follow. */
static bool has_lost_all(const struct plog *log, struct segment *segment)
{
    return segment_check_end(segment, segment->base, log->config.index_interval_bytes) != OK;
}

static bool roll_expired(struct plog *log)
{
    log->is_roll_due = !plog_prepare_roll(log);
    return !log->is_roll_due && plog_roll(log) == OK;
}

static int64_t pass_expired(struct plog *log, int64_t wall_ms, int64_t limit, bool rolls)
{
    int64_t before = log->start_offset, start = before, size = plog_size(log);
    for (size_t i = 0; log->config.remove && i < log->segments.count; i++) {
        struct segment *segment = log->segments.items[i];
        bool last = i + 1 == log->segments.count;
        if (segment->size == 0 && (last || !has_lost_all(log, segment))) /* It goes with the next one. */
            continue;
        int64_t end = last ? log->end_offset : log->segments.items[i + 1]->base;
        int64_t rest = has_bug(BUG_SIZE_OVERSHOT) ? size : size - segment->size;
        bool too_large = log->config.retention_bytes >= 0 && rest >= log->config.retention_bytes;
        if (end > limit ||
            !(end <= before || too_large || expired(log, segment, wall_ms, log->config.retention_ms)))
            break;
        if (last && rolls && !roll_expired(log))
            break;
        size -= segment->size;
        start = end;
    }
    return start;
}

int64_t plog_expired_end(struct plog *log, int64_t wall_ms, int64_t limit)
{
    return pass_expired(log, wall_ms, limit, false);
}

bool plog_retain(struct plog *log, int64_t wall_ms, int64_t limit)
{
    int64_t before = log->start_offset, start = pass_expired(log, wall_ms, limit, true);
    /* In any case: what was deleted up to here could not go while its segment was written to. */
    plog_cut_start(log, start);
    return log->start_offset != before;
}

/* ---- tiered logs: see plog_tiered.h ---- */

static int64_t end_of_segment(const struct plog *log, size_t number)
{
    return number + 1 < log->segments.count ? log->segments.items[number + 1]->base : log->end_offset;
}

int64_t plog_future_end(struct plog *log, int64_t wall_ms, int64_t limit)
{
    int64_t end = -1;
    if (log->config.retention_ms < 0 || log->segments.items[0]->max_timestamp <= wall_ms)
        return end;

    for (size_t i = 0; i < log->segments.count && end_of_segment(log, i) <= limit; i++) {
        struct file *file;
        if (log->segments.items[i]->size == 0 || segment_file(log->segments.items[i], false, &file) ||
            wall_ms - file->ops->changed_ms(file) <= log->config.retention_ms)
            break;
        end = end_of_segment(log, i);
    }
    return end;
}

int64_t plog_total_expired_end(struct plog *log, const struct plog_expiry *expiry)
{
    int64_t expired_end = -1, size = plog_size(log);
    for (size_t i = 0; i < log->segments.count && end_of_segment(log, i) <= expiry->limit; i++) {
        struct segment *segment = log->segments.items[i];
        if (segment->size == 0)
            continue;

        size -= segment->size;
        bool too_large = expiry->retention_bytes >= 0 && size >= expiry->retention_bytes;
        bool is_oldest = expiry->remote_has_expired || expired_end >= 0;
        if (!too_large && !(is_oldest && expired(log, segment, expiry->wall_ms, expiry->retention_ms)))
            break;
        expired_end = end_of_segment(log, i);
    }
    return expired_end;
}
