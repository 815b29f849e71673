/* cleaner.c - see cleaner.h. */
#include "storage/cleaner.h"

#include "common/bugs.h"
#include "storage/plog_changes.h"

enum { WORK_BYTES = 8 * 1024 * 1024 };

/* ---- is there anything to do? ---- */

/* The first offset that must be left alone: where a segment begins. */
static enum err find_limit(struct plog *log, size_t from, int64_t stable_offset, int64_t wall_ms,
                           int64_t *limit)
{
    int64_t lag = log->config.min_compaction_lag_ms;
    size_t end = plog_segment_at(log, stable_offset);
    for (size_t i = from; lag > 0 && i < end; i++) {
        enum err err = segment_load_dates(log->segments.items[i], log->config.index_interval_bytes);
        if (err)
            return err;
        if (log->segments.items[i]->max_timestamp > wall_ms - lag)
            end = i;
    }
    *limit = log->segments.items[end]->base;
    return OK;
}

/* Has a record waited for longer than max.compaction.lag.ms? One without a timestamp may have. */
static enum err is_overdue(struct plog *log, size_t from, int64_t limit, int64_t wall_ms, bool *overdue)
{
    int64_t lag = log->config.max_compaction_lag_ms;
    *overdue = false;
    for (size_t i = from; lag < wall_ms && log->segments.items[i]->base < limit; i++) {
        struct segment *segment = log->segments.items[i];
        enum err err = segment_load_dates(segment, log->config.index_interval_bytes);
        if (err)
            return err;
        *overdue |= segment->size > 0 && segment->first_timestamp < wall_ms - lag;
    }
    return OK;
}

enum err cleaner_look(struct plog *log, int64_t stable_offset, int64_t wall_ms, struct clean_need *need)
{
    *need = (struct clean_need){.from = log->clean_offset > log->start_offset ? log->clean_offset
                                                                              : log->start_offset};
    size_t first = plog_segment_at(log, need->from);
    enum err err = find_limit(log, first, stable_offset, wall_ms, &need->to);
    bool overdue = false;
    if (!err)
        err = is_overdue(log, first, need->to, wall_ms, &overdue);
    if (err || need->from >= need->to)
        return err;
    int64_t clean = 0, dirty = 0;
    for (size_t i = 0; log->segments.items[i]->base < need->to; i++)
        *(i < first ? &clean : &dirty) += log->segments.items[i]->size;
    need->dirty = dirty ? (double)dirty / (double)(clean + dirty) : 0;
    need->due = need->dirty > log->config.min_dirty_ratio || (overdue && dirty > 0);
    return OK;
}

/* ---- on the log's thread ---- */

/* No key is noted, so no tombstone or marker expires or begins to. */
static void remove_only(struct cleaner *cleaner, const offset_ranges *ranges)
{
    for (size_t i = 0; i < ranges->count; i++)
        vec_push(&cleaner->filter.only, ranges->items[i]);
    cleaner->filter.awaited = cleaner->filter.wall_doubted = cleaner->full = true;
}

enum err cleaner_begin(struct plog *log, const struct clean_need *need, const struct clean_how *how,
                       struct cleaner **out)
{
    aborted_list aborted = {0};
    enum err err = plog_aborted(log, log->segments.items[0]->base, need->to, &aborted);
    if (!err) {
        struct cleaner *cleaner = mem_zalloc(sizeof *cleaner);
        clean_filter_init(&cleaner->filter, &aborted, &log->producers);
        key_map_init(&cleaner->filter.keys, how->map_bytes, how->map_load,
                     how->only ? 1 : need->to - need->from, how->secret);
        cleaner->filter.keys_end = need->to;
        cleaner->filter.wall_ms = how->wall_ms;
        cleaner->filter.wall_doubted = how->wall_doubted;
        cleaner->filter.awaited = how->awaited;
        cleaner->filter.delete_retention_ms =
            log->config.delete_retention_ms < INT64_MAX - how->horizon_lead_ms
                ? log->config.delete_retention_ms + how->horizon_lead_ms
                : INT64_MAX;
        cleaner->filter.record_max = how->only ? 0 : log->config.record_max;
        cleaner->need = *need;
        for (size_t i = 0; i < log->epochs.list.count; i++)
            vec_push(&cleaner->epochs.list, log->epochs.list.items[i]);
        cleaner->cuts = log->cuts;
        cleaner->disk = log->disk;
        cleaner->dir = mem_copy_text(log->dir, strlen(log->dir));
        cleaner->next = need->from;
        cleaner->write_bytes = how->write_bytes;
        cleaner->index_interval = log->config.index_interval_bytes;
        if (how->only)
            remove_only(cleaner, how->only);
        *out = cleaner;
    }
    vec_free(&aborted);
    return err;
}

static void drop_source(struct cleaner *cleaner)
{
    file_unref(cleaner->source);
    cleaner->source = NULL;
}

/* Opens the segment at `next` if it begins below `limit`. false: it does not, or it cannot be opened. */
static bool open_source(struct cleaner *cleaner, struct plog *log, int64_t limit)
{
    size_t number = plog_segment_at(log, cleaner->next);
    struct segment *segment = log->segments.items[number];
    if (cleaner->next >= limit || segment->base >= limit)
        return false;
    struct file *file;
    cleaner->err = segment_file(segment, false, &file);
    if (cleaner->err)
        return false;
    cleaner->source = file_ref(file);
    cleaner->source_pos = 0;
    cleaner->source_next = segment->base;
    cleaner->source_size = segment->size;
    cleaner->next = log->segments.items[number + 1]->base;
    return true;
}

static enum err await_files(struct cleaner *cleaner)
{
    if (!cleaner->is_creating)
        return OK;

    disk_finish(cleaner->disk, cleaner->dir);
    cleaner->is_creating = false;
    return cleaner->creation_err;
}

static void drop_target(struct cleaner *cleaner, struct plog *log)
{
    await_files(cleaner);
    for (int i = 0; i < SEGMENT_FILES; i++) {
        char path[SEGMENT_PATH_MAX], cleaned[SEGMENT_PATH_MAX + 16];
        if (!cleaner->files[i])
            continue;
        file_unref(cleaner->files[i]);
        cleaner->files[i] = NULL;
        segment_path(cleaner->target, segment_endings[i], path);
        text_join(cleaned, sizeof cleaned, str_of(path), ".cleaned");
        if (log) /* Otherwise the whole directory has gone or been given up. */
            plog_set_aside_later(log, cleaned, CHANGE_OPTIONAL);
    }
    if (cleaner->target)
        segment_free(cleaner->target);
    cleaner->target = NULL;
    cleaner->pending.size = 0;
}

static enum err open_target_file(struct cleaner *cleaner, int which)
{
    char path[SEGMENT_PATH_MAX], cleaned[SEGMENT_PATH_MAX + 16];
    segment_path(cleaner->target, segment_endings[which], path);
    text_join(cleaned, sizeof cleaned, str_of(path), ".cleaned");
    struct file **file = &cleaner->files[which];
    enum err err = cleaner->disk->ops->open(cleaner->disk, cleaned, FILE_CREATE, file);
    return err ? err : (*file)->ops->truncate(*file, 0);
}

/* As a task of the directory, it cannot create them in that of a later log with the same name. */
static void create_files(struct disk_task *task)
{
    struct cleaner *cleaner = container_of(task, struct cleaner, creation);
    enum err err = cleaner->phase == CLEAN_COPY ? open_target_file(cleaner, 0) : OK;

    for (int i = 1; cleaner->phase == CLEAN_SEAL && i < SEGMENT_FILES && !err; i++)
        if (i < SEGMENT_FILES - 1 || cleaner->target->aborted.count)
            err = open_target_file(cleaner, i);
    cleaner->creation_err = err;
}

static void create_files_later(struct cleaner *cleaner)
{
    cleaner->creation = (struct disk_task){.run = create_files};
    cleaner->is_creating = true;
    disk_defer(cleaner->disk, cleaner->dir, &cleaner->creation);
}

/* How many segments from `first` on fit into one. */
static size_t group_size(const struct cleaner *cleaner, const struct plog *log, size_t first)
{
    struct segment *const *items = log->segments.items;
    int64_t size = items[first]->size;
    size_t end = first + 1;
    while (items[end]->base < cleaner->filter.keys_end &&
           size + items[end]->size <= log->config.segment_bytes &&
           items[end + 1]->base - items[first]->base <= INT32_MAX)
        size += items[end++]->size;
    return end - first;
}

/* false: all is done, or it cannot go on. */
static bool begin_group(struct cleaner *cleaner, struct plog *log)
{
    size_t first = plog_segment_at(log, cleaner->next);
    struct segment *segment = log->segments.items[first];
    if (segment->base >= cleaner->filter.keys_end) {
        if (!cleaner->filter.only.count)
            log->clean_offset = cleaner->filter.keys_end;
        plog_keep_snapshots(log, segment->base, log->end_offset);
        return false;
    }
    cleaner->phase = CLEAN_COPY;
    cleaner->group = cleaner->next = segment->base;
    cleaner->group_end = log->segments.items[first + group_size(cleaner, log, first)]->base;
    cleaner->target = segment_new(log->disk, log->dir, segment->base);
    cleaner->target->indexed = cleaner->target->aborted_loaded = true;
    if (!open_source(cleaner, log, cleaner->group_end))
        return false;
    create_files_later(cleaner);
    return true;
}

/* All is copied; the indexes are still missing. */
static bool begin_seal(struct cleaner *cleaner)
{
    aborted_list *index = &cleaner->filter.index;
    cleaner->phase = CLEAN_SEAL;
    for (size_t i = 0; i < index->count; i++)
        vec_push(&cleaner->target->aborted, index->items[i]);
    index->count = 0;
    create_files_later(cleaner);
    return true;
}

static bool finish_group(struct cleaner *cleaner, struct plog *log)
{
    size_t first = plog_segment_at(log, cleaner->group), end = plog_segment_at(log, cleaner->group_end);
    for (size_t i = first; i < end; i++)
        cleaner->size_before += log->segments.items[i]->size;
    cleaner->size_after += cleaner->target->size;
    cleaner->target->file = cleaner->files[0];
    for (int i = 1; i < SEGMENT_FILES; i++)
        file_unref(cleaner->files[i]);
    memset(cleaner->files, 0, sizeof cleaner->files);
    struct segment *target = cleaner->target;
    target->index_saved = true;
    cleaner->target = NULL;
    cleaner->err = plog_swap(log, first, end - first, target);

    /*
     * The swap has to be durable before a later one removes a tombstone, and before clean_offset passes it.
     * Otherwise a power failure could bring back a value that no later compaction removes.
     */
    cleaner->phase = CLEAN_SYNC;
    return !cleaner->err;
}

/* All of it is read. Records that are lost at its end would pass for compacted from now on. */
static enum err check_source(const struct cleaner *cleaner, struct plog *log)
{
    struct segment *segment = log->segments.items[plog_segment_at(log, cleaner->next - 1)];
    return cleaner->source_next < cleaner->next && cleaner->next > log->start_offset
               ? segment_check_end(segment, cleaner->source_next, cleaner->index_interval)
               : OK;
}

bool cleaner_next(struct cleaner *cleaner, struct plog *log)
{
    plog_collect_changes(log);
    if (!cleaner->err && log->behind == ERR_IO) /* The last swap may have failed. */
        cleaner->err = ERR_IO;
    if (!cleaner->err && (log->cuts != cleaner->cuts || !(log->config.compact || cleaner->filter.only.count)))
        cleaner->err = ERR_CLOSED;
    if (cleaner->err)
        return false;
    int64_t front = log->segments.items[0]->base;
    if (cleaner->phase != CLEAN_NOTE && cleaner->group < front) {
        /* Retention took segments out of the group, and with them everything in front of it. */
        drop_source(cleaner);
        drop_target(cleaner, log);
        clean_filter_rewind(&cleaner->filter);
        cleaner->next = front;
        return begin_group(cleaner, log);
    }
    if (cleaner->source && cleaner->source_pos < cleaner->source_size && !cleaner->full)
        return true;
    if (cleaner->source && !cleaner->full && (cleaner->err = check_source(cleaner, log)))
        return false;
    drop_source(cleaner);
    switch (cleaner->phase) {
    case CLEAN_NOTE:
        if (!cleaner->full && open_source(cleaner, log, cleaner->need.to))
            return true;
        clean_filter_rewind(&cleaner->filter);
        cleaner->full = false;
        cleaner->next = front;
        return !cleaner->err && begin_group(cleaner, log);
    case CLEAN_COPY:
        if (open_source(cleaner, log, cleaner->group_end))
            return true;
        return !cleaner->err && begin_seal(cleaner);
    case CLEAN_SYNC: return begin_group(cleaner, log);
    case CLEAN_SEAL: break;
    }
    return finish_group(cleaner, log);
}

/* Another base for their times can make records longer, and a copy is not always packed as well. */
int64_t cleaner_needs(const struct cleaner *cleaner)
{
    enum { ENTRY = 40 }; /* More than one of any index. */
    int64_t left = cleaner->source_size - cleaner->source_pos, pending = (int64_t)cleaner->pending.size;
    switch (cleaner->phase) {
    case CLEAN_NOTE:
    case CLEAN_SYNC: return 0;
    case CLEAN_COPY: return 2 * (pending + (left < WORK_BYTES ? left : WORK_BYTES));
    case CLEAN_SEAL: break;
    }
    return pending + ENTRY * (int64_t)(cleaner->target->index.count + cleaner->target->aborted.count + 2);
}

void cleaner_free(struct cleaner *cleaner, struct plog *log)
{
    drop_source(cleaner);
    drop_target(cleaner, log);
    clean_filter_free(&cleaner->filter);
    buf_free(&cleaner->pending);
    mem_free(cleaner->dir);
    epochs_free(&cleaner->epochs);
    mem_free(cleaner);
}

/* ---- on any thread ---- */

static enum err write_pending(struct cleaner *cleaner)
{
    struct buf *pending = &cleaner->pending;
    struct file *file = cleaner->files[0];
    /* Positions in an index have 31 bits. */
    if (cleaner->target->size > INT32_MAX)
        return ERR_LIMIT;
    enum err err =
        file->ops->write(file, cleaner->target->size - (int64_t)pending->size, pending->data, pending->size);
    cleaner->moved += (int64_t)pending->size;
    pending->size = 0;
    return err;
}

static enum err copy_batch(struct cleaner *cleaner, const struct record_batch *batch, bool last)
{
    struct buf *pending = &cleaner->pending;
    size_t start = pending->size;
    struct record_batch copy;
    enum err err = clean_filter_copy(&cleaner->filter, batch, last, pending);
    if (err || pending->size == start)
        return err;
    err = batch_view(pending->data + start, pending->size - start, &copy);
    verify(err == OK);
    segment_note(cleaner->target, &copy, cleaner->target->size, cleaner->index_interval);
    return pending->size < cleaner->write_bytes ? OK : write_pending(cleaner);
}

/* No checksum covers an epoch. Once a wrong one is copied, no other replica's file can repair it. */
static bool has_wrong_epoch(const struct cleaner *cleaner, const struct record_batch *batch)
{
    int32_t epoch = epochs_at(&cleaner->epochs, batch_last_offset(batch));
    return epoch >= 0 && epoch != batch->leader_epoch;
}

static enum err read_source(struct cleaner *cleaner)
{
    struct batch_scan scan;
    struct record_batch batch;
    enum err err = OK;
    int64_t start = cleaner->source_pos;
    scan_init(&scan, cleaner->source, start, cleaner->source_size, true);
    while (!err && scan.pos < scan.end && scan.pos - start < WORK_BYTES) {
        err = scan_next(&scan, &batch);
        /* No checksum covers an offset. By a wrong one, transactions would be mistaken for one another. */
        if (!err && (batch.base_offset < cleaner->source_next || batch_next_offset(&batch) > cleaner->next))
            err = ERR_CORRUPT;
        if (!err && has_wrong_epoch(cleaner, &batch))
            err = ERR_CORRUPT;
        if (err)
            break;
        cleaner->source_next = batch_next_offset(&batch);
        bool last = scan.pos == scan.end && cleaner->next == cleaner->group_end;
        err = cleaner->phase == CLEAN_NOTE ? clean_filter_note(&cleaner->filter, &batch, cleaner->need.from)
                                           : copy_batch(cleaner, &batch, last);
    }
    cleaner->moved += scan.pos - start;
    cleaner->source_pos = scan.pos;
    scan_free(&scan);
    return err == ERR_RANGE ? ERR_CORRUPT : err; /* A complete segment ends with a whole batch. */
}

static enum err seal(struct cleaner *cleaner)
{
    void (*const put[SEGMENT_FILES])(const struct segment *, struct buf *) = {
        NULL, segment_put_index, segment_put_times, segment_put_digest, segment_put_aborted};
    enum err err = cleaner->pending.size ? write_pending(cleaner) : OK;
    for (int i = 0; i < SEGMENT_FILES && !err; i++) {
        struct file *file = cleaner->files[i];
        struct buf bytes = {0};
        if (put[i])
            put[i](cleaner->target, &bytes);
        if (file && bytes.size)
            err = file->ops->write(file, 0, bytes.data, bytes.size);
        if (file && !err)
            err = has_bug(BUG_CLEANED_UNSYNCED) ? OK : file->ops->sync(file);
        buf_free(&bytes);
    }
    return err;
}

void cleaner_work(struct cleaner *cleaner)
{
    cleaner->moved = 0;
    if (cleaner->phase == CLEAN_SYNC) {
        cleaner->err = cleaner->disk->ops->sync_dir(cleaner->disk, cleaner->dir);
        return;
    }

    enum err err = await_files(cleaner);
    if (!err)
        err = cleaner->phase == CLEAN_SEAL ? seal(cleaner) : read_source(cleaner);
    cleaner->full = cleaner->phase == CLEAN_NOTE && err == ERR_LIMIT;
    cleaner->err = cleaner->full ? OK : err;
}
