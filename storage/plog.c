/* plog.c - appending and rolling; see plog.h. */
#include "storage/plog.h"

#include "common/bugs.h"
#include "storage/epochs_text.h"
#include "storage/plog_changes.h"
#include "storage/plog_recent.h"
#include "storage/plog_rolling.h"

#include <stdio.h>

struct segment *plog_active(const struct plog *log)
{
    return vec_last(&log->segments);
}

void plog_check(const struct plog *log)
{
    verify(log->segments.count > 0);
    verify(log->start_offset >= log->segments.items[0]->base);
    verify(log->start_offset <= log->end_offset);
    verify(plog_active(log)->base <= log->end_offset);
    verify(log->recovery_point <= log->end_offset);
}

size_t plog_segment_at(const struct plog *log, int64_t offset)
{
    size_t low = 0, high = log->segments.count;
    while (low + 1 < high) {
        size_t middle = (low + high) / 2;
        if (log->segments.items[middle]->base <= offset)
            low = middle;
        else
            high = middle;
    }
    return low;
}

bool plog_is_torn(struct plog *log, size_t number, int64_t next)
{
    if (number + 1 == log->segments.count)
        return false;
    int64_t base = log->segments.items[number + 1]->base;
    if (base <= next || base > plog_sparse_end(log))
        return base != next;
    return segment_check_end(log->segments.items[number], next, log->config.index_interval_bytes) ==
           ERR_CORRUPT;
}

int64_t plog_size(const struct plog *log)
{
    int64_t size = 0;
    for (size_t i = 0; i < log->segments.count; i++)
        size += log->segments.items[i]->size;
    return size;
}

void plog_close(struct plog *log)
{
    for (size_t i = 0; i < log->segments.count; i++)
        segment_free(log->segments.items[i]);
    for (size_t i = 0; i < log->dirty.count; i++)
        file_unref(log->dirty.items[i]);
    for (size_t i = 0; i < log->garbage.count; i++)
        mem_free(log->garbage.items[i]);
    vec_free(&log->segments);
    vec_free(&log->dirty);
    vec_free(&log->garbage);
    vec_free(&log->rotten);
    vec_free(&log->empty_runs);
    file_unref(log->prepared);
    plog_changes_unref(log->changes);
    plog_recent_free(log);
    epochs_free(&log->epochs);
    producers_clear(&log->producers);
    mem_free(log->dir);
    mem_free(log);
}

/* ---- small files ---- */

static enum err write_beside(struct disk *disk, const char *path, const void *data, size_t size, bool sync,
                             struct file **out)
{
    char next[SEGMENT_PATH_MAX];
    text_join(next, sizeof next, str_of(path), ".tmp");
    struct file *file;
    /* One that a crash left must not be written over: without a sync its old bytes might get the name. */
    enum err err = disk->ops->remove(disk, next);
    if (!err || err == ERR_MISSING)
        err = disk->ops->open(disk, next, FILE_CREATE, &file);
    if (err)
        return err;
    err = file->ops->write(file, 0, data, size);
    if (!err && sync) /* Before it takes the old one's name, or the power could go in between. */
        err = file->ops->sync(file);
    if (!err)
        err = disk->ops->rename(disk, next, path);
    if (!err && out)
        *out = file;
    else
        file_unref(file);
    return err;
}

/* Writes beside the old file and renames: a later process finds the old or the new one, never a half. */
enum err plog_write_file(struct disk *disk, const char *path, const void *data, size_t size,
                         struct file **keep)
{
    return write_beside(disk, path, data, size, false, keep);
}

enum err plog_write_safely(struct disk *disk, const char *path, const void *data, size_t size)
{
    enum err err = write_beside(disk, path, data, size, true, NULL);
    return err ? err : plog_sync_parent(disk, path);
}

enum err plog_sync_parent(struct disk *disk, const char *path)
{
    char dir[SEGMENT_PATH_MAX];
    const char *slash = strrchr(path, '/');
    snprintf(dir, sizeof dir, "%.*s", slash ? (int)(slash - path) : 0, path);
    return disk->ops->sync_dir(disk, *dir ? dir : slash ? "/" : ".");
}

enum err plog_read_file(struct disk *disk, const char *path, struct buf *out)
{
    struct file *file;
    enum err err = disk->ops->open(disk, path, FILE_READ_ONLY, &file);
    if (err)
        return err;
    size_t size = (size_t)file->ops->size(file), got = 0;
    buf_reserve(out, size + 1);
    err = file->ops->read(file, 0, out->data + out->size, size, &got);
    out->size += got;
    file_unref(file);
    return err;
}

static void on_epochs_saved(struct plog *log, struct plog_change *change)
{
    log->epochs_unsaved |= change->err != OK;
}

void plog_save_epochs(struct plog *log)
{
    char path[SEGMENT_PATH_MAX];
    snprintf(path, sizeof path, "%s/leader-epoch-checkpoint", log->dir);
    struct plog_change change = {
        .work = change_replace_file, .done = on_epochs_saved, .failure = CHANGE_REPEATED, .path = path};
    epochs_text_put(&log->epochs, &change.bytes);
    log->epochs_unsaved = log->epochs_stale = false;
    log->epochs_unsynced = true;
    plog_change_later(log, &change);
}

/*
 * A start forgets epochs without records, whatever the file says of them, and after a crash it learns from
 * the records which epochs are not flushed. So a thousand partitions that get a leader at once need not write
 * as many files before they can serve: it is time for that when a recovery point is to pass the records.
 */
void plog_begin_epoch(struct plog *log, int32_t epoch)
{
    plog_cross_promotion(log, &log->producers, epoch, log->end_offset);
    log->epochs_stale |= epochs_note(&log->epochs, epoch, log->end_offset);
}

enum err plog_catch_up(struct plog *log)
{
    plog_collect_changes(log);
    if (log->behind == ERR_IO || (!log->behind && !log->epochs_unsaved && !log->tally_unsaved))
        return log->behind;
    log->behind = OK;
    if (log->epochs_unsaved)
        plog_save_epochs(log);
    if (log->tally_unsaved)
        plog_save_tally(log);
    if (log->closed_unsaved)
        plog_rewrite_closed(log);
    if (log->snapshots_left)
        plog_keep_snapshots(log, log->snapshots_first, log->snapshots_last);
    for (size_t i = 0; i < log->segments.count; i++)
        if (log->segments.items[i]->aborted_unsaved)
            plog_save_aborted(log, log->segments.items[i]);
    return log->behind;
}

/* ---- rolling ---- */

/* A snapshot would hide that the rest has to come from the store: see plog_learn_producers(). */
static bool lacks_producers(const struct plog *log)
{
    return log->config.tiered && log->producers.unknown_before > 0;
}

static enum err save_producers(struct plog *log, struct file **keep)
{
    char path[SEGMENT_PATH_MAX];
    plog_snapshot_path(log, log->end_offset, path);
    struct buf bytes = {0};
    producers_save(&log->producers, &bytes);
    enum err err = plog_write_file(log->disk, path, bytes.data, bytes.size, keep);
    buf_free(&bytes);
    return err;
}

enum err plog_save_index(struct plog *log, struct segment *segment)
{
    struct file *index = NULL, *times = NULL;
    enum err err = segment_save_index(segment, &index, &times);
    if (index)
        vec_push(&log->dirty, index);
    if (times)
        vec_push(&log->dirty, times);
    return err;
}

static enum err finish_segment(struct plog *log, struct segment *segment)
{
    struct file *file = NULL;
    enum err err = plog_save_index(log, segment);
    if (err || log->producers_provisional || lacks_producers(log))
        return err;
    err = save_producers(log, &file);
    if (!err)
        vec_push(&log->dirty, file);
    return err;
}

enum err plog_save(struct plog *log)
{
    plog_save_epochs(log);
    plog_tally(log, plog_active(log));
    enum err err = plog_catch_up(log);
    err = err_worse(err, plog_finish_changes(log));
    if (!err)
        err = log->behind;
    if (!err)
        err = plog_drop_prepared(log);
    if (!err)
        err = finish_segment(log, plog_active(log));
    if (!err)
        err = plog_recent_save(log);
    log->saved_end = err ? -1 : log->end_offset;
    return err;
}

bool plog_is_saved(const struct plog *log)
{
    return log->saved_end == log->end_offset && log->recovery_point >= log->end_offset &&
           log->dirty.count == 0 && !log->is_new && !log->names_unsynced && !log->epochs_unsaved &&
           !log->epochs_unsynced && !log->tally_unsaved;
}

/*
 * A power failure can undo the truncation of a segment and keep the segment after it. If the old records end
 * where that one begins, recovery cannot tell, and the replica differs from its leader for good. So a segment
 * does not roll at an offset that truncated records reached until the truncation is on disk. The owner's next
 * flush sees to that, and only a roll that comes sooner waits here.
 */
static enum err sync_truncation(struct plog *log)
{
    if (!plog_roll_needs_flush(log) || has_bug(BUG_TRUNCATE_UNSYNCED))
        return OK;
    enum err err = plog_flush_now(log, true);
    if (err == ERR_IO)
        log->behind = err; /* A failed sync is final, also if the caller can do without the roll. */
    if (err)
        return err;
    log->truncated_end = 0;
    log->may_be_truncated = false;
    return OK;
}

enum err plog_roll(struct plog *log)
{
    struct segment *last = plog_active(log);
    if (last->base == log->end_offset)
        return OK;     /* Nothing in it yet. */
    struct file *file; /* It may have been closed for being idle, and still have to reach the platter. */
    enum err err = segment_file(last, false, &file);
    if (!err)
        err = sync_truncation(log);
    if (err)
        return err;
    struct segment *next = segment_new(log->disk, log->dir, log->end_offset);
    err = plog_begin_segment(log, next);
    if (err) {
        segment_free(next);
        return err;
    }
    plog_tally(log, last);
    vec_push(&log->dirty, file_ref(file));
    vec_push(&log->segments, next);
    plog_close_segment(log, !log->producers_provisional && !lacks_producers(log));
    segment_range_save(log, segment_range_of(log, 0, log->segments.count));
    log->names_unsynced = true;
    log->tail_count = 0;
    log->recent_pos = 0;
    return OK;
}

/* By the records' own time or, if they have none, by ours. Clients can name any time, even in front of all
 * others. */
static int64_t age_ms(const struct segment *segment, const struct record_batch *next, int64_t now_ms)
{
    int64_t first = segment->first_timestamp;
    return first >= 0          ? (next->max_timestamp > first ? next->max_timestamp - first : 0)
           : segment->begun_ms ? now_ms - (segment->begun_ms - 1)
                               : 0;
}

static bool must_roll(const struct plog *log, const struct record_batch *first, int64_t last_offset,
                      size_t size, int64_t now_ms)
{
    const struct segment *segment = plog_active(log);
    const struct plog_config *config = &log->config;
    return segment->size > 0 && (segment->size + (int64_t)size > config->segment_bytes ||
                                 last_offset - segment->base > INT32_MAX ||
                                 (int64_t)segment->index.count >= config->segment_index_bytes / 8 ||
                                 age_ms(segment, first, now_ms) > config->segment_ms);
}

static bool is_halfway_to_roll(const struct plog *log, const struct record_batch *last, int64_t now_ms)
{
    const struct segment *segment = plog_active(log);
    const struct plog_config *config = &log->config;
    return segment->size >= config->segment_bytes / 2 ||
           (int64_t)segment->index.count >= config->segment_index_bytes / 16 ||
           age_ms(segment, last, now_ms) > config->segment_ms / 2;
}

/* ---- appending ---- */

static void note_tail(struct plog *log, const struct record_batch *batch, int64_t pos)
{
    if (log->tail_count == TAIL_MAX) {
        memmove(log->tail, log->tail + TAIL_MAX / 2, sizeof log->tail / 2);
        log->tail_count = TAIL_MAX / 2;
    }
    log->tail[log->tail_count++] = (struct tail_entry){batch->base_offset, batch_next_offset(batch), pos};
}

/*
 * Checks that the batches are whole and follow on one another, before anything is changed. Records of an
 * epoch that is over would be taken for remains at the next start, and cut away.
 */
static enum err check_run(const struct plog *log, const uint8_t *data, size_t size,
                          struct record_batch *first, int64_t *last_offset)
{
    int64_t next = log->end_offset;
    int32_t epoch = epochs_last(&log->epochs);
    struct record_batch batch;
    for (size_t at = 0; at < size; at += (size_t)batch.size) {
        enum err err = batch_view(data + at, size - at, &batch);
        if (err)
            return err == ERR_RANGE ? ERR_CORRUPT : err;
        if (batch.base_offset < next)
            return ERR_RANGE;
        if (epoch_falls(epoch, batch.leader_epoch))
            return ERR_CORRUPT;
        epoch = batch.leader_epoch;
        next = batch_next_offset(&batch);
        if (at == 0)
            *first = batch;
    }
    *last_offset = next - 1;
    return size ? OK : ERR_INVALID;
}

static void note_batches(struct plog *log, struct segment *segment, const uint8_t *data, size_t size,
                         int64_t now_ms)
{
    struct record_batch batch;
    bool new_epoch = false;
    for (size_t at = 0; at < size; at += (size_t)batch.size) {
        enum err err = batch_view(data + at, size - at, &batch);
        verify(err == OK);
        note_tail(log, &batch, segment->size);
        segment_note(segment, &batch, segment->size, log->config.index_interval_bytes);
        if (log->config.promoted_epoch)
            plog_cross_promotion(log, &log->producers, batch.leader_epoch, log->end_offset);
        new_epoch |= epochs_note(&log->epochs, batch.leader_epoch, batch.base_offset);
        if (batch.base_offset > log->end_offset)
            log->producers.gap_end = batch.base_offset;
        struct ended_txn ended;
        if (producers_note(&log->producers, &batch, now_ms, &ended) && ended.aborted)
            plog_note_aborted(log, segment, &ended);
        log->end_offset = batch_next_offset(&batch);
    }
    log->epochs_unsaved |= (new_epoch && !has_bug(BUG_EPOCH_UNSAVED)) || log->epochs_stale;
}

/* What is taken ahead nobody counts, so it stops far from the reserve (log_dir.h). */
static bool has_plenty(const struct plog *log, int64_t size)
{
    enum { PLENTY = 1 << 30 };
    int64_t total, free_bytes;
    return !log->disk->ops->space(log->disk, log->dir, &total, &free_bytes) &&
           free_bytes - size > (total / 2 < PLENTY ? total / 2 : PLENTY);
}

/* Kafka gives the file its full size. Here that would be a gigabyte for each partition, however quiet. */
static void preallocate(const struct plog *log, struct segment *segment, struct file *file, int64_t end)
{
    enum { AHEAD_MOST = 16 << 20 };
    if (!log->config.preallocate || !file->ops->reserve || end <= segment->reserved)
        return;
    int64_t wanted = end + (end < AHEAD_MOST ? end : AHEAD_MOST);
    segment->reserved = wanted < log->config.segment_bytes ? wanted : log->config.segment_bytes;
    if (segment->reserved > end && has_plenty(log, segment->reserved - segment->size))
        file->ops->reserve(file, segment->size, segment->reserved - segment->size);
}

static void note_fresh(struct plog *log, int64_t now_ms)
{
    enum { FRESH_MS = 60000 };
    if (log->fresh[1].until_ms - now_ms <= FRESH_MS / 2) {
        log->fresh[0] = log->fresh[1];
        log->fresh[1] = (struct fresh){log->end_offset, now_ms + FRESH_MS};
    }
    if (log->fresh[1].offset > log->end_offset) /* Its end was cut. */
        log->fresh[1].offset = log->end_offset;
}

bool plog_is_fresh(const struct plog *log, int64_t offset, int64_t now_ms)
{
    return (offset >= log->fresh[1].offset && now_ms < log->fresh[1].until_ms) ||
           (offset >= log->fresh[0].offset && now_ms < log->fresh[0].until_ms);
}

enum err plog_append(struct plog *log, const uint8_t *data, size_t size, int64_t now_ms)
{
    struct record_batch first = {0};
    int64_t last_offset;
    enum err err = check_run(log, data, size, &first, &last_offset);
    if (!err && log->is_truncating && !has_bug(BUG_TRUNCATION_PASSED))
        err = plog_finish_changes(log);
    if (err)
        return err;
    if (must_roll(log, &first, last_offset, size, now_ms)) {
        err = plog_roll(log);
        if (err)
            return err;
    }
    struct segment *segment = plog_active(log);
    struct file *file;
    /* After a crash, a prepared file is named after its first batch. */
    if (segment->size == 0 && first.base_offset != segment->base)
        err = plog_finish_changes(log);
    if (!err)
        err = segment_file(segment, true, &file);
    if (err)
        return err;
    preallocate(log, segment, file, segment->size + (int64_t)size);
    err = file->ops->write(file, segment->size, data, size);
    if (err) {
        /* A half-written batch must not stay: the next one belongs in its place. */
        bool untouched = err == ERR_SCARCE && file->ops->size(file) == segment->size;
        enum err cut = untouched ? OK : file->ops->truncate(file, segment->size);
        return cut ? ERR_IO : err;
    }
    note_fresh(log, now_ms);
    note_batches(log, segment, data, size, now_ms);
    segment->begun_ms = segment->begun_ms ? segment->begun_ms : now_ms + 1;
    log->last_append_ms = now_ms;
    if (!lacks_producers(log))
        plog_recent_take_if_due(log);
    if (!log->is_preparing && is_halfway_to_roll(log, &first, now_ms))
        plog_prepare_segment(log);
    return OK;
}
