/* plog_replay.c - the state of a log's producers, made anew from a snapshot and what follows it. */
#include "storage/ordered_scan.h"
#include "storage/plog.h"
#include "storage/plog_changes.h"
#include "storage/plog_recent.h"

#include <stdio.h>
#include <stdlib.h>

struct snapshots {
    VEC(int64_t) offsets;
};

static void note_snapshot(void *context, const char *name)
{
    struct snapshots *snapshots = context;
    if (strlen(name) == 29 && strcmp(name + 20, ".snapshot") == 0)
        vec_push(&snapshots->offsets, (int64_t)strtoll(name, NULL, 10));
}

static void locate_snapshot(const char *dir, int64_t offset, char path[SEGMENT_PATH_MAX])
{
    snprintf(path, SEGMENT_PATH_MAX, "%s/%020lld.snapshot", dir, (long long)offset);
}

void plog_snapshot_path(const struct plog *log, int64_t offset, char path[SEGMENT_PATH_MAX])
{
    locate_snapshot(log->dir, offset, path);
}

static enum err set_snapshots_aside(struct plog_change *change)
{
    struct snapshots snapshots = {0};
    enum err err = change->disk->ops->list(change->disk, change->path, note_snapshot, &snapshots);
    for (size_t i = 0; !err && i < snapshots.offsets.count; i++) {
        char path[SEGMENT_PATH_MAX];
        if (snapshots.offsets.items[i] >= change->first && snapshots.offsets.items[i] <= change->last)
            continue;
        locate_snapshot(change->path, snapshots.offsets.items[i], path);
        err = change_set_aside(change, path);
    }
    vec_free(&snapshots.offsets);
    return err;
}

/* What had to go before still has to. */
static void narrow_to_left(const struct plog *log, int64_t *first, int64_t *last)
{
    if (!log->snapshots_left)
        return;

    *first = *first > log->snapshots_first ? *first : log->snapshots_first;
    *last = *last < log->snapshots_last ? *last : log->snapshots_last;
}

static void on_snapshots_set_aside(struct plog *log, struct plog_change *change)
{
    if (!change->err)
        return;

    log_event(log->logger, LOG_WARN, "storage", "cannot delete an old producer state snapshot",
              "dir=%s error=\"%s\"", log->dir, err_text(change->err));
    narrow_to_left(log, &change->first, &change->last);
    log->snapshots_left = true;
    log->snapshots_first = change->first;
    log->snapshots_last = change->last;
}

void plog_keep_snapshots(struct plog *log, int64_t first, int64_t last)
{
    plog_recent_keep(log, first, last);
    narrow_to_left(log, &first, &last);
    log->snapshots_left = false;
    plog_change_later(log, &(struct plog_change){.work = set_snapshots_aside,
                                                 .done = on_snapshots_set_aside,
                                                 .failure = CHANGE_REPEATED,
                                                 .path = log->dir,
                                                 .first = first,
                                                 .last = last});
}

/*
 * The latest usable snapshot at or below `most`; producers->from is the offset from which to read on. One
 * that cannot be looked at now is not passed over: it may know producers whose batches are deleted.
 */
static enum err load_snapshot(struct plog *log, int64_t most, struct producers *producers)
{
    struct snapshots snapshots = {0};
    enum err err = log->disk->ops->list(log->disk, log->dir, note_snapshot, &snapshots);
    if (err)
        snapshots.offsets.count = 0;
    int64_t from = log->segments.items[0]->base, unknown_before = from;
    for (size_t i = snapshots.offsets.count; i > 0 && !err_may_pass(err); i--) {
        int64_t offset = snapshots.offsets.items[i - 1];
        if (offset > most || offset < from)
            continue;
        char path[SEGMENT_PATH_MAX];
        plog_snapshot_path(log, offset, path);
        struct buf bytes = {0};
        err = plog_read_file(log->disk, path, &bytes);
        bool good = !err && !producers_load(producers, bytes.data, bytes.size);
        buf_free(&bytes);
        if (good) {
            from = offset;
            unknown_before = 0;
            break;
        }
        producers_clear(producers);
    }
    vec_free(&snapshots.offsets);

    const struct recent_snapshot *recent = plog_recent_find(log, most);
    if (recent && recent->offset > from) {
        producers_clear(producers);
        err = producers_load(producers, recent->bytes.data, recent->bytes.size);
        verify(!err);
        from = recent->offset;
        unknown_before = 0;
    }

    producers->from = from;
    producers->unknown_before = unknown_before;
    return err_may_pass(err) ? err : OK;
}

static enum err replay_segment(struct plog *log, size_t number, int64_t from, int64_t end, int64_t index_from,
                               struct producers *producers)
{
    struct segment *segment = log->segments.items[number];
    struct ordered_scan ordered;
    struct record_batch batch;
    enum err err = ordered_scan_begin(&ordered, log, number, from);
    while (!err && !(err = ordered_scan_next(&ordered, &batch)) && batch.base_offset < end) {
        if (batch_last_offset(&batch) < from)
            continue;

        struct ended_txn ended;
        plog_cross_promotion(log, producers, batch.leader_epoch, batch.base_offset);
        if (producers_note(producers, &batch, 0, &ended) && ended.aborted && batch.base_offset >= index_from)
            vec_push(&segment->aborted, ((struct aborted_txn){ended.producer_id, ended.first_offset,
                                                              ended.last_offset, ended.stable_offset}));
    }
    scan_free(&ordered.scan);
    return err == ERR_RANGE ? OK : err;
}

/*
 * Makes the file of a segment's aborted transactions say what its records say. What is right stays untouched,
 * as it may have been flushed; and it is flushed again, as the process that wrote it may have died before it
 * got to that.
 */
static enum err settle_aborted(struct plog *log, struct segment *segment)
{
    char path[SEGMENT_PATH_MAX];
    struct buf found = {0}, wanted = {0};
    segment_path(segment, ".txnindex", path);
    segment_put_aborted(segment, &wanted);
    plog_tally(log, segment);
    enum err err = plog_read_file(log->disk, path, &found);
    bool same =
        found.size == wanted.size && (found.size == 0 || memcmp(found.data, wanted.data, found.size) == 0);
    if (err == ERR_MISSING && same) {
        err = OK;
    } else if (!err || err == ERR_MISSING) {
        err = same ? plog_sync_again(log, path) : OK;
        if (!same)
            plog_save_aborted(log, segment);
    }
    buf_free(&found);
    buf_free(&wanted);
    return err;
}

/* With the latest snapshot at or below `most`. */
static enum err replay(struct plog *log, int64_t end, int64_t most, int64_t index_from,
                       struct producers *producers)
{
    enum err err = load_snapshot(log, most < end ? most : end, producers);
    int64_t from = producers->from;
    for (size_t i = plog_segment_at(log, from); !err && from < end && i < log->segments.count; i++)
        err = replay_segment(log, i, from, end, index_from, producers);
    return err;
}

enum err plog_replay_producers(struct plog *log, int64_t end, int64_t index_from, struct producers *producers)
{
    enum err err = replay(log, end, index_from, index_from, producers);
    for (size_t i = 0; !err && i < log->segments.count; i++)
        if (log->segments.items[i]->base >= index_from)
            err = settle_aborted(log, log->segments.items[i]);
    return err;
}

/* ---- transactions whose end is not replicated ---- */

/* Does a transaction end in this segment, from `from` on and before `end`? */
static enum err look_for_end(struct plog *log, struct segment *segment, int64_t from, int64_t end,
                             bool *found)
{
    struct batch_scan scan;
    struct record_batch batch;
    enum err err = segment_scan(segment, from, log->config.index_interval_bytes, false, &scan);
    while (!err && !*found && !(err = scan_next(&scan, &batch)) && batch.base_offset < end)
        *found = batch.base_offset >= from && (batch.attributes & BATCH_CONTROL) &&
                 (batch.attributes & BATCH_TRANSACTIONAL);
    scan_free(&scan);
    return err == ERR_RANGE ? OK : err;
}

enum err plog_find_unreplicated(struct plog *log, int64_t watermark)
{
    int64_t end = log->producers.from;
    bool found = false;
    enum err err = OK;
    if (watermark >= end) /* What came later they have seen themselves. */
        return OK;
    for (size_t i = plog_segment_at(log, watermark);
         !err && !found && i < log->segments.count && log->segments.items[i]->base < end; i++)
        err = look_for_end(log, log->segments.items[i], watermark, end, &found);
    if (err || !found)
        return err;
    struct producers producers = {0};
    err = replay(log, log->end_offset, watermark, INT64_MAX, &producers);
    if (!err) {
        vec_free(&log->producers.unreplicated);
        memcpy(&log->producers.unreplicated, &producers.unreplicated, sizeof producers.unreplicated);
        memset(&producers.unreplicated, 0, sizeof producers.unreplicated);
    }
    producers_clear(&producers);
    return err;
}
