/*
 * plog_open.c - opening a log, and what is believed of it after a crash.
 *
 * Segments that end below the recovery point were flushed and are taken as they are. All later ones
 * are read batch by batch, checksums included; the first thing that is not a whole, correct batch ends
 * the log, and what stands behind it goes. Below the recovery point or the durable end that must not happen:
 * such a log is damaged, and its replica has to be fetched anew from another one.
 *
 * Compaction keeps the last batch of each segment, without records if need be, so that its gaps are never at
 * the end of one, where they would be taken for a hole. Kafka's does not: see plog_gaps.c.
 */
#include "storage/plog.h"

#include "common/bugs.h"
#include "storage/epochs_text.h"
#include "storage/plog_changes.h"
#include "storage/plog_holes.h"
#include "storage/plog_rolling.h"

#include <stdio.h>

struct listing {
    struct plog *log;
    VEC(int64_t) bases;
    VEC(int64_t) indexed; /* Of the .index files. */
    VEC(char *) prepared; /* Names: see plog_rolling.h. */
    bool has_digests, has_gaps_file;
    enum err err;
};

/* Files of other names are left alone, whatever they end in. */
static bool is_temporary(const char *name)
{
    static const char *const stems[] = {"leader-epoch-checkpoint", "partition.metadata", "quorum-state",
                                        plog_tally_name, plog_gaps_name};
    bool known = segment_name_offset(name) >= 0;
    for (size_t i = 0; i < countof(stems); i++)
        known |= strncmp(name, stems[i], strlen(stems[i])) == 0;
    return known && text_ends_with(name, ".tmp");
}

static void sort_name(void *context, const char *name)
{
    struct listing *listing = context;
    struct plog *log = listing->log;
    char path[SEGMENT_PATH_MAX];
    int size = snprintf(path, sizeof path, "%s/%s", log->dir, name);
    int64_t base = segment_name_offset(name);
    const char *ending = base < 0 ? "" : strchr(name, '.');
    listing->has_digests |= strcmp(ending, ".digest") == 0;
    listing->has_gaps_file |= strcmp(name, plog_gaps_name) == 0;
    segment_range_take(log, name);
    start_marker_take(log, name);
    if (strcmp(ending, ".log") == 0)
        vec_push(&listing->bases, base);
    else if (strcmp(ending, ".index") == 0)
        vec_push(&listing->indexed, base);
    else if (text_ends_with(name, ".txnindex") || strcmp(name, plog_tally_name) == 0)
        log->tallied = true;
    else if (text_ends_with(name, ".deleted"))
        vec_push(&log->garbage, mem_copy_text(path, (size_t)size));
    else if (plog_is_prepared_name(name))
        vec_push(&listing->prepared, mem_copy_text(name, strlen(name)));
    else if (is_temporary(name)) /* Under its own name it could be in use when it is removed. */
        listing->err = plog_set_aside(log, path);
}

static enum err list_files(struct plog *log, const struct plog_how *how, struct listing *listing)
{
    enum err err = plog_finish_swap(log);
    if (!err)
        err = log->disk->ops->list(log->disk, log->dir, sort_name, listing);
    err = err ? err : listing->err;

    for (size_t i = 0; i < listing->prepared.count; i++) {
        int64_t base = -1, last_base = listing->bases.count ? vec_last(&listing->bases) : -1;
        if (!err)
            err = plog_recover_prepared(log, how, listing->prepared.items[i], last_base, &base);
        if (!err && base >= 0)
            vec_push(&listing->bases, base);
        mem_free(listing->prepared.items[i]);
    }
    vec_free(&listing->prepared);
    return err;
}

/* They would pass for damage, and be cut away. The format could be lowered, so they may be at any `pos`. */
static enum err refuse_legacy(const struct plog *log, const struct segment *segment, int64_t pos)
{
    struct batch_scan scan;
    scan_init(&scan, segment->file, pos, segment->size, false);
    bool legacy = scan_is_legacy(&scan);
    scan_free(&scan);
    if (legacy)
        log_event(
            log->logger, LOG_ERROR, "storage",
            "the log has message format v0 or v1 (before Kafka 0.11), which is not supported; it stays "
            "unchanged and offline. Let Kafka delete these messages, or copy the records to a new topic",
            "file=%s", segment->path);
    return legacy ? ERR_UNSUPPORTED : OK;
}

/* *bare: the base of the first one with records and without an index; INT64_MAX: there is none. */
static enum err add_segments(struct plog *log, const struct plog_how *how, int64_t *bare)
{
    struct listing listing = {.log = log};
    enum err err = list_files(log, how, &listing);
    bool any = false;
    *bare = INT64_MAX;
    for (size_t i = 0, at = 0; !err && i < listing.bases.count; i++) {
        struct segment *segment = segment_new(log->disk, log->dir, listing.bases.items[i]);
        for (; !err && at < listing.indexed.count && listing.indexed.items[at] < segment->base; at++)
            err = plog_add_missing(log, how, listing.indexed.items[at], segment->base);
        vec_push(&log->segments, segment);
        struct file *file = NULL;
        if (!err)
            err = segment_file(segment, false, &file);
        if (!err)
            segment->size = file->ops->size(file);
        if (!err && !any && segment->size > 0) /* Kafka's cleaner leaves empty ones in front. */
            err = refuse_legacy(log, segment, 0);
        any |= segment->size > 0;
        bool indexed = at < listing.indexed.count && listing.indexed.items[at] == segment->base;
        at += indexed;
        if (!indexed && segment->size > 0 && *bare == INT64_MAX)
            *bare = segment->base;
        if (i + 1 < listing.bases.count) {
            file_unref(segment->file);
            segment->file = NULL;
        }
    }
    log->lacks_segments = segment_range_lacks(log->range, listing.bases.items, listing.bases.count);
    vec_free(&listing.bases);
    vec_free(&listing.indexed);
    if (!err && plog_lacks_last_segment(log, how))
        err = ERR_CORRUPT;
    if (!err && log->segments.count == 0) {
        struct segment *segment = segment_new(log->disk, log->dir, how->start_offset);
        vec_push(&log->segments, segment);
        err = segment_begin(segment);
        log->is_new = true;
    }
    return err ? err : plog_find_gaps(log, how, listing.has_gaps_file, listing.has_digests);
}

/* ERR_CORRUPT: there is no list. ERR_SCARCE: there may be one. */
static enum err load_epochs(struct plog *log)
{
    char path[SEGMENT_PATH_MAX];
    snprintf(path, sizeof path, "%s/leader-epoch-checkpoint", log->dir);
    struct buf text = {0};
    enum err err = plog_read_file(log->disk, path, &text);
    buf_put_u8(&text, 0);
    bool good = !err && epochs_text_read((char *)text.data, text.size - 1, &log->epochs);
    if (!err && !good && text.size > 1)
        log_event(log->logger, LOG_WARN, "storage",
                  "leader epoch checkpoint is corrupt; rebuilding it from the log", "file=%s", path);
    buf_free(&text);
    return good || err_may_pass(err) ? err : ERR_CORRUPT;
}

int32_t plog_listed_epoch(struct disk *disk, const struct logger *logger, char *dir, int64_t offset)
{
    struct plog log = {.disk = disk, .logger = logger, .dir = dir};
    int32_t epoch = load_epochs(&log) ? -1 : epochs_at(&log.epochs, offset);
    epochs_free(&log.epochs);
    return epoch;
}

/*
 * A batch tells its epoch, and `next` is the end of the one before it. Compaction may have taken what stood
 * between them: the first records of the epoch, or all of some others. Then only the list of old knows where
 * those began, which is at the same offset in all logs. Otherwise another replica would keep what no leader
 * ever had in the epoch before.
 */
static void note_epochs(struct epochs *epochs, const struct epochs *listed, const struct record_batch *batch,
                        int64_t next)
{
    for (size_t i = 0; i < listed->list.count && next < batch->base_offset; i++) {
        const struct epoch_start *start = &listed->list.items[i];
        if (start->epoch <= batch->leader_epoch && start->offset >= next &&
            start->offset < batch->base_offset)
            epochs_note(epochs, start->epoch, start->offset);
    }
    epochs_note(epochs, batch->leader_epoch, batch->base_offset);
}

/* Epochs only rise. One that falls is damaged, or of records that were cut away and came back when the power
 * failed. Those had an epoch: what is deleted and has none has only rotted, which does no harm there. */
static bool is_remains(const struct plog *log, const struct record_batch *batch)
{
    return epoch_falls(epochs_last(&log->epochs), batch->leader_epoch) &&
           (batch->leader_epoch >= 0 || batch_next_offset(batch) > log->start_offset);
}

/* Reads all of a segment. *end: where the correct batches stop; *next: the offset behind them. */
static enum err examine(struct plog *log, struct segment *segment, const struct epochs *listed,
                        bool checksums, int64_t *end, int64_t *next)
{
    struct file *file;
    enum err err = segment_file(segment, false, &file);
    if (err)
        return err;
    struct batch_scan scan;
    struct record_batch batch;
    *end = 0;
    *next = segment->base;
    scan_init(&scan, file, 0, segment->size, checksums);
    scan.needed_from = log->start_offset;
    while (!(err = scan_next(&scan, &batch)) && batch.base_offset >= *next &&
           !(checksums && is_remains(log, &batch))) {
        note_epochs(&log->epochs, listed, &batch, *next);
        *next = batch_next_offset(&batch);
        *end = scan.pos;
    }
    scan_free(&scan);
    if (err == ERR_UNSUPPORTED)
        return refuse_legacy(log, segment, *end);
    return err == ERR_IO ? ERR_IO : OK;
}

static enum err recover_segment(struct plog *log, size_t number, const struct epochs *listed,
                                int64_t recovery_point)
{
    struct segment *segment = log->segments.items[number];
    int64_t end, next, size = segment->size;
    enum err err = examine(log, segment, listed, !has_bug(BUG_TORN_END_KEPT), &end, &next);
    if (err)
        return err;
    log->end_offset = next;
    if (end < size || plog_is_torn(log, number, next)) {
        if (next < recovery_point || next < log->durable_end) {
            log_event(log->logger, LOG_ERROR, "storage", "records that were synced to the disk are corrupt",
                      "dir=%s offset=%lld recovery_point=%lld durable_end=%lld", log->dir, (long long)next,
                      (long long)recovery_point, (long long)log->durable_end);
            return ERR_CORRUPT;
        }
        if (plog_lacks_segment_after(log, number))
            return ERR_CORRUPT;
        log_event(log->logger, LOG_WARN, "storage", "truncating an incomplete write at the end of the log",
                  "dir=%s offset=%lld bytes=%lld", log->dir, (long long)next, (long long)(size - end));
        struct file *file;
        err = segment_file(segment, false, &file);
        if (!err)
            err = plog_drop_from(log, number + 1);
        if (!err)
            err = file->ops->truncate(file, end);
        if (err)
            return err;
        segment->size = end;
    }
    segment->aborted_loaded = true; /* Replaying the producers fills it again. */
    segment->aborted.count = 0;
    vec_push(&log->dirty, file_ref(segment->file));
    log->dirty_end = log->end_offset;
    err = segment_rebuild_index(segment, log->config.index_interval_bytes);
    if (!err)
        err = plog_clear_doubt(log, segment, recovery_point);
    /* What its files say may be about records that are gone, and once it is flushed they are believed. */
    return err || number + 1 == log->segments.count ? err : plog_save_closed_index(log, segment);
}

/*
 * The last segment that is taken as it is. When the log was cut to its end, a power failure may have brought
 * back what stood behind; and the process that wrote its files may have died before it synced them.
 */
static enum err close_gap(struct plog *log, size_t number)
{
    struct segment *segment = log->segments.items[number];
    int64_t end = log->segments.items[number + 1]->base, next = segment->base;
    struct batch_scan scan;
    struct record_batch batch;
    enum err err = segment_scan(segment, end - 1, log->config.index_interval_bytes, false, &scan);
    while (!err && next < end && !(err = scan_next(&scan, &batch)))
        next = batch_next_offset(&batch);
    int64_t pos = scan.pos;
    scan_free(&scan);
    if (err || next != end)
        return err == ERR_IO || err_may_pass(err) ? err
                                                  : OK; /* It is damaged. Whoever reads it will say so. */
    if (pos < segment->size || (segment->next >= 0 && segment->next != end)) {
        err = segment->file->ops->truncate(segment->file, pos);
        segment->size = pos;
        if (!err)
            err = segment_rebuild_index(segment, log->config.index_interval_bytes);
        if (!err) /* The old files agree with each other, and no later start looks at this segment. */
            err = plog_save_index(log, segment);
    }
    if (!err)
        err = plog_cut_aborted(log, segment, end);
    vec_push(&log->dirty, file_ref(segment->file));
    for (int i = 1; i < SEGMENT_FILES && !err; i++) {
        char path[SEGMENT_PATH_MAX];
        segment_path(segment, segment_endings[i], path);
        err = plog_sync_again(log, path);
    }
    return err;
}

/* Returns where the unflushed part begins: the base of the first segment that was examined. */
static enum err recover(struct plog *log, const struct epochs *listed, int64_t recovery_point, int64_t *from)
{
    *from = INT64_MAX;
    for (size_t i = 0; i < log->segments.count; i++) {
        if (*from == INT64_MAX && plog_is_hole(log, i))
            continue;
        if (i + 1 < log->segments.count && log->segments.items[i + 1]->base <= recovery_point) {
            enum err err = log->segments.items[i + 1]->base == recovery_point ? close_gap(log, i) : OK;
            if (err)
                return err;
            continue;
        }
        if (*from == INT64_MAX) {
            *from = log->segments.items[i]->base;
            /*
             * Here the records tell their epochs themselves. The list may speak of others: those that had
             * taken the place of these, until the power failure brought the old ones back.
             */
            epochs_cut_end(&log->epochs, *from);
        }
        enum err err = recover_segment(log, i, listed, recovery_point);
        if (err)
            return err;
    }
    return log->end_offset < recovery_point ? ERR_CORRUPT : OK;
}

/* A corrupt log is fetched again or truncated, which must not happen to one with an old message format. */
static enum err why_unreadable(const struct plog *log, const struct segment *segment)
{
    struct batch_scan scan;
    struct record_batch batch;
    enum err err = segment->file ? OK : ERR_CORRUPT;

    scan_init(&scan, segment->file, 0, segment->size, false);
    while (!err)
        err = scan_next(&scan, &batch);
    scan_free(&scan);

    return err == ERR_UNSUPPORTED && refuse_legacy(log, segment, scan.pos) ? err : ERR_CORRUPT;
}

/*
 * After an orderly end only the last offset has to be found, behind the last index entry. Nothing was lost by
 * the process then, but somebody may have had his hands in the directory: others will cut their logs to fit.
 */
static enum err find_end(struct plog *log, int64_t recovery_point)
{
    struct segment *segment = plog_active(log);
    log->end_offset = segment->base;
    struct batch_scan scan;
    struct record_batch batch;
    enum err err = segment_scan(segment, INT64_MAX, log->config.index_interval_bytes, false, &scan);
    int32_t epoch = -1;
    while (!err && !(err = scan_next(&scan, &batch))) {
        log->end_offset = batch_next_offset(&batch);
        epoch = log->end_offset > log->start_offset ? batch.leader_epoch : -1;
    }
    bool whole = scan.pos == scan.end;
    scan_free(&scan);
    if (err != ERR_RANGE)
        return err == ERR_IO || err_may_pass(err) ? err : why_unreadable(log, segment);
    int32_t listed = epochs_at(&log->epochs, log->end_offset - 1);
    /* By a wrong offset in its last batch a follower would go on behind records that it has never got. */
    bool grown = segment->next == recovery_point && log->end_offset > recovery_point;
    if (log->end_offset < recovery_point || grown || log->end_offset < segment->base ||
        (epoch >= 0 && listed >= 0 && epoch != listed)) {
        log_event(log->logger, LOG_ERROR, "storage",
                  "the log end offset or leader epoch does not match the checkpoint from the last shutdown",
                  "dir=%s offset=%lld recovery_point=%lld epoch=%d listed_epoch=%d", log->dir,
                  (long long)log->end_offset, (long long)recovery_point, epoch, listed);
        return ERR_CORRUPT;
    }
    /* Nobody can read it in when a transaction ends that belongs there. */
    return whole ? segment_load_aborted(segment) : ERR_CORRUPT;
}

/* Without these nobody would know whose records they are. */
static enum err sync_surroundings(struct plog *log)
{
    static const char *const names[] = {"leader-epoch-checkpoint", "partition.metadata"};
    enum err err = OK;
    for (size_t i = 0; log->doubt && !err && i < countof(names); i++) {
        char path[SEGMENT_PATH_MAX];
        snprintf(path, sizeof path, "%s/%s", log->dir, names[i]);
        err = plog_sync_again(log, path);
    }
    return err;
}

/*
 * The next start must not believe an old list, once this part is flushed. What it says of epochs that begin
 * at the end does no harm until there are more records, which may be of another one.
 */
static void settle_epochs(struct plog *log, struct epochs *listed, bool have_file)
{
    log->epochs_stale = epochs_cut_end(&log->epochs, log->end_offset);
    log->epochs_stale |= epochs_cut_end(listed, log->end_offset) || !have_file;
    bool has_records = log->end_offset > log->segments.items[0]->base;
    log->epochs_unsaved = (!have_file && has_records) || !epochs_eq(listed, &log->epochs);
}

/*
 * Once records are deleted, the list begins behind them. A crash can bring them back, for the log's start is
 * written down later. Were they without epochs, a follower with others in their place would keep those.
 */
static bool tells_of_all(const struct epochs *epochs, const struct plog *log, int64_t start)
{
    int64_t first = log->segments.items[0]->base > start ? log->segments.items[0]->base : start;
    return epochs->list.count == 0 || epochs->list.items[0].offset <= first;
}

/*
 * Unflushed records can be deleted before the list has their epoch. It then names an earlier one for them,
 * and a tiered log would seem not to continue its remote segments. A list that has the epoch of the first
 * remaining record has all earlier ones.
 */
static void drop_unconfirmed_epochs(struct plog *log, const struct epochs *listed, int64_t recovery_point)
{
    int64_t base = log->segments.items[0]->base;
    if (recovery_point < base && epochs_at(listed, base) != epochs_at(&log->epochs, base))
        epochs_cut_start(&log->epochs, base);
}

/* Where the log ends, and of which epochs its records are. */
static enum err find_records(struct plog *log, const struct plog_how *how, int64_t recovery_point,
                             int64_t *index_from)
{
    enum err err = load_epochs(log);
    if (err_may_pass(err))
        return err;
    bool have_epochs = !err;
    err = plog_mark_holes(log, how);
    if (err)
        return err;
    struct epochs listed = {0};
    for (size_t i = 0; i < log->epochs.list.count; i++)
        vec_push(&listed.list, log->epochs.list.items[i]);
    if (!tells_of_all(&listed, log, how->start_offset)) {
        epochs_free(&log->epochs);
        have_epochs = false;
    }
    err = OK;
    bool rebuild = !have_epochs && !has_bug(BUG_EPOCHS_LOST);
    for (size_t i = 0; rebuild && !err && i < log->segments.count; i++) {
        int64_t end, next;
        err = examine(log, log->segments.items[i], &listed, false, &end, &next);
    }
    if (!err)
        err = how->clean ? find_end(log, recovery_point) : recover(log, &listed, recovery_point, index_from);
    /* Records can be deleted before the list has heard of their epoch, and none is left to tell. An earlier
     * epoch for its end would have this log cut back, or those of its followers. */
    if (!err && !how->clean && log->end_offset == log->segments.items[0]->base)
        epochs_free(&log->epochs);
    if (!err && !how->clean)
        drop_unconfirmed_epochs(log, &listed, recovery_point);
    if (!err)
        settle_epochs(log, &listed, have_epochs);
    epochs_free(&listed);
    return err;
}

/*
 * Who removes indexes, as one does when Kafka complains of them, takes the lists of aborted transactions
 * along. In a log without a tally only the missing .index tells: it is written again when they are safe.
 */
static enum err restore_indexes(struct plog *log, int64_t bare, int64_t index_from)
{
    size_t first = plog_segment_at(log, bare);
    log_event(log->logger, LOG_INFO, "storage",
              "index files are missing or corrupt; rebuilding indexes from the log", "dir=%s from=%lld",
              log->dir, (long long)bare);
    for (size_t i = first; i < log->segments.count; i++) {
        log->segments.items[i]->aborted_loaded = true;
        log->segments.items[i]->aborted.count = 0;
    }
    enum err err = plog_replay_producers(log, log->end_offset, bare, &log->producers);
    log->names_unsynced = true;
    if (!err)
        err = plog_flush_now(log, false);
    for (size_t i = first; !err && i < log->segments.count && log->segments.items[i]->base < index_from;
         i++) {
        struct segment *segment = log->segments.items[i];
        err = segment_load_index(segment, log->config.index_interval_bytes);
        if (!err && !segment->index_saved)
            err = plog_save_index(log, segment);
        if (!err) /* Or all logs together would hold more descriptors than there are. */
            err = plog_flush_now(log, false);
    }
    return err;
}

/* What is known of producers, and of the transactions that they have aborted. */
static enum err find_producers(struct plog *log, int64_t bare, int64_t index_from)
{
    int64_t differs;
    enum err err = plog_check_tally(log, &differs);
    if (err)
        return err;
    bool first_tally = log->tally_unsaved;
    bare = differs < bare ? differs : bare;
    err = bare < index_from && !has_bug(BUG_ABORTED_FORGOTTEN)
              ? restore_indexes(log, bare, index_from)
              : plog_replay_producers(log, log->end_offset, index_from, &log->producers);
    if (!err && first_tally && log->tally_unsaved) /* A log that is only read is never flushed. */
        plog_save_tally(log);
    return err;
}

static enum err load(struct plog *log, struct plog_how *how)
{
    int64_t index_from = INT64_MAX, bare = INT64_MAX;
    enum err err = how->clean || has_bug(BUG_FAILURE_FORGOTTEN) ? OK : plog_doubt_read(log);
    if (!err)
        err = add_segments(log, how, &bare);
    if (how->lacks_start)
        how->start_offset = log->marked_start;
    if (!err)
        err = plog_take_back_start(log, &how->start_offset);
    /* Nothing before the start is needed: a log that began anew may have old remains there. */
    int64_t recovery_point = how->recovery_point > how->start_offset ? how->recovery_point : 0;
    log->durable_end = how->durable_end > how->start_offset ? how->durable_end : 0;
    log->start_offset = how->start_offset;
    if (!err)
        err = find_records(log, how, recovery_point, &index_from);
    if (err)
        return err;
    log->recovery_point = how->clean ? log->end_offset : recovery_point;
    log->start_offset = log->segments.items[0]->base;
    if (how->start_offset > log->start_offset)
        log->start_offset = how->start_offset;
    if (log->start_offset > log->end_offset)
        return plog_restart(log, log->start_offset);
    /* It is not known yet whether the log was promoted; plog_cut_start() drops the rest. */
    epochs_cut_start(&log->epochs, log->segments.items[0]->base - 1);
    err = sync_surroundings(log);
    if (err)
        return err;
    if (!how->clean) /* Later ones may tell of records that were cut away before they were flushed. */
        plog_keep_snapshots(log, 0, index_from);
    return find_producers(log, bare, index_from);
}

enum err plog_open(const struct plog_how *how, struct plog **out)
{
    enum err err = how->disk->ops->make_dir(how->disk, how->dir);
    if (err)
        return err;
    struct plog *log = mem_alloc(sizeof *log);
    *log = (struct plog){.disk = how->disk, .logger = how->logger, .config = *how->config};
    log->dir = mem_copy_text(how->dir, strlen(how->dir));
    log->keeps_range = how->keeps_range;
    log->cut_since_flush = log->unflushed_cut = log->closed_from = INT64_MAX;
    /* Perhaps: nothing tells whether the last process got to a flush. */
    log->is_new = log->epochs_unsynced = !how->clean;
    struct plog_how found = *how;
    err = load(log, &found);
    if (!err)
        err = plog_close_final_gap(log);
    if (err) {
        plog_close(log);
        return err;
    }
    segment_range_save(log, segment_range_of(log, 0, log->segments.count));
    start_marker_save(log);
    log->was_flushed = !log->is_new;
    log->may_be_truncated = !how->clean && log->end_offset > 0;
    log->unflushed_cut = log->may_be_truncated ? log->recovery_point : log->unflushed_cut;
    log->saved_end = how->clean ? log->end_offset : -1;
    plog_check(log);
    *out = log;
    return OK;
}
