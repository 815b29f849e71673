/* plog_rolling.c - see plog_rolling.h. */
#include "storage/plog_rolling.h"

#include "common/marks.h"
#include "storage/plog_changes.h"

#include <stdio.h>

#define PREPARED ".next.tmp"

/* ---- the prepared segment ---- */

static enum err create_prepared(struct plog_change *change)
{
    struct disk *disk = change->disk;
    enum err err = disk->ops->remove(disk, change->path);
    if (err && err != ERR_MISSING)
        return err;

    struct file *file;
    err = disk->ops->open(disk, change->path, FILE_CREATE, &file);
    if (!err)
        change->file = file;
    return err;
}

static void on_prepared(struct plog *log, struct plog_change *change)
{
    verify(log->is_preparing);
    verify(!log->prepared);
    log->prepared = change->file;
    change->file = NULL;
}

void plog_prepare_segment(struct plog *log)
{
    if (log->is_preparing || !log->disk->ops->defer)
        return;

    char path[SEGMENT_PATH_MAX];
    segment_path(plog_active(log), PREPARED, path);
    log->is_preparing = true;
    plog_change_later(log, &(struct plog_change){.work = create_prepared, .done = on_prepared, .path = path});
}

bool plog_roll_needs_flush(const struct plog *log)
{
    return (log->truncated_end > 0 && log->end_offset <= log->truncated_end) || log->may_be_truncated;
}

bool plog_prepare_roll(struct plog *log)
{
    if (!log->disk->ops->defer || plog_active(log)->base == log->end_offset)
        return true;

    /* If the file could not be created, the roll tries that itself and reports the error. */
    plog_prepare_segment(log);
    bool is_pending = plog_has_changes(log) && !log->prepared;
    return !is_pending && !plog_roll_needs_flush(log);
}

static struct file *take_prepared(struct plog *log)
{
    struct file *file = log->prepared;
    log->prepared = NULL;
    log->is_preparing = false;
    return file;
}

/* Other files with the segment's name are those of an earlier one. */
static enum err name_segment(struct disk *disk, const char *prepared, const char *path)
{
    struct str stem = {path, (int32_t)(strlen(path) - strlen(segment_endings[0]))};
    for (int i = 1; i < SEGMENT_FILES; i++) {
        char other[SEGMENT_PATH_MAX];
        text_join(other, sizeof other, stem, segment_endings[i]);

        enum err err = disk->ops->remove(disk, other);
        if (err && err != ERR_MISSING)
            return err;
    }
    return disk->ops->rename(disk, prepared, path);
}

static enum err name_prepared(struct plog_change *change)
{
    return name_segment(change->disk, change->path, change->new_path);
}

enum err plog_begin_segment(struct plog *log, struct segment *next)
{
    plog_collect_changes(log);
    enum err err = log->prepared ? OK : plog_finish_changes(log);
    if (err)
        return err;

    /* A program that clears old files away may have removed it, and its records would have no name. */
    char path[SEGMENT_PATH_MAX];
    segment_path(plog_active(log), PREPARED, path);
    struct file *file = take_prepared(log);
    if (!file || path_is_gone(log->disk, path)) {
        file_unref(file);
        err = plog_finish_changes(log);
        return err ? err : segment_begin(next);
    }

    next->file = file;
    next->used = next->indexed = next->aborted_loaded = true;
    plog_change_later(log, &(struct plog_change){.work = name_prepared,
                                                 .failure = CHANGE_FINAL,
                                                 .complaint = "cannot rename the file of a new segment",
                                                 .path = path,
                                                 .new_path = next->path});
    return OK;
}

enum err plog_drop_prepared(struct plog *log)
{
    verify(!log->is_preparing || !plog_has_changes(log));
    struct file *file = take_prepared(log);
    if (!file)
        return OK;

    char path[SEGMENT_PATH_MAX];
    segment_path(plog_active(log), PREPARED, path);
    file_unref(file);

    enum err err = log->disk->ops->remove(log->disk, path);
    return err == ERR_MISSING ? OK : err;
}

static enum err remove_prepared(struct plog_change *change)
{
    enum err err = change->disk->ops->remove(change->disk, change->path);
    return err == ERR_MISSING ? OK : err;
}

/* A file that stays is empty, and the next start deletes it. */
void plog_drop_prepared_later(struct plog *log)
{
    verify(!log->is_preparing || !plog_has_changes(log));
    struct file *file = take_prepared(log);
    if (!file)
        return;

    char path[SEGMENT_PATH_MAX];
    segment_path(plog_active(log), PREPARED, path);
    plog_change_later(log, &(struct plog_change){.work = remove_prepared, .path = path, .file = file});
}

/* ---- after a crash ---- */

bool plog_is_prepared_name(const char *name)
{
    return segment_name_offset(name) >= 0 && strcmp(strchr(name, '.'), PREPARED) == 0;
}

/* *offset is -1 unless the file begins with a whole, valid batch. */
static enum err read_first_offset(struct disk *disk, const char *path, int64_t *offset)
{
    struct file *file;
    enum err err = disk->ops->open(disk, path, FILE_READ_ONLY, &file);
    if (err)
        return err;

    struct batch_scan scan;
    struct record_batch batch;
    scan_init(&scan, file, 0, file->ops->size(file), true);
    err = scan_next(&scan, &batch);
    *offset = err ? -1 : batch.base_offset;
    scan_free(&scan);
    file_unref(file);

    return err == ERR_IO || err_may_pass(err) ? err : OK;
}

enum err plog_recover_prepared(struct plog *log, const struct plog_how *how, const char *name,
                               int64_t last_base, int64_t *base)
{
    char path[SEGMENT_PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", log->dir, name);
    enum err err = read_first_offset(log->disk, path, base);
    if (err)
        return err;

    /* A flush renames the file, so none of its records can be below the recovery point. */
    int64_t previous = segment_name_offset(name);
    bool is_next = !how->clean && previous >= last_base && *base > previous && *base >= how->recovery_point;
    if (!is_next) {
        *base = -1;
        return plog_set_aside(log, path);
    }

    mark_reached("", "a start finds records in a prepared segment");
    struct segment *segment = segment_new(log->disk, log->dir, *base);
    err = name_segment(log->disk, path, segment->path);
    segment_free(segment);
    return err;
}

/* ---- closed segments ---- */

static void on_closed_file(struct plog *log, struct plog_change *change)
{
    log->closed_unsaved |= change->err != OK;
}

static void write_later(struct plog *log, enum err (*write)(struct plog_change *), const char *path,
                        struct buf bytes)
{
    plog_change_later(
        log,
        &(struct plog_change){
            .work = write, .done = on_closed_file, .failure = CHANGE_REPEATED, .path = path, .bytes = bytes});
}

/* `how` has all of each change but the file and its bytes. */
static void write_indexes_as(struct plog *log, struct segment *segment, struct plog_change how)
{
    static const struct {
        const char *ending;
        void (*put)(const struct segment *segment, struct buf *out);
    } files[] = {
        {".digest", segment_put_digest}, {".index", segment_put_index}, {".timeindex", segment_put_times}};

    bool has_digest = segment->next >= 0 || segment->size > 0;
    for (size_t i = has_digest ? 0 : 1; segment->indexed && i < countof(files); i++) {
        char path[SEGMENT_PATH_MAX];
        struct plog_change change = how;
        change.work = change_write_file;
        change.path = path;
        segment_path(segment, files[i].ending, path);
        files[i].put(segment, &change.bytes);
        plog_change_later(log, &change);
    }
}

static void write_indexes(struct plog *log, struct segment *segment)
{
    segment->index_saved |= segment->indexed;
    write_indexes_as(log, segment, (struct plog_change){.done = on_closed_file, .failure = CHANGE_REPEATED});
}

static void on_rebuilt_file(struct plog *log, struct plog_change *change)
{
    struct segment *segment = log->segments.items[plog_segment_at(log, change->first)];
    if (change->err && segment->base == change->first)
        segment->index_saved = false;
}

void plog_save_rebuilt_index(struct plog *log, struct segment *segment)
{
    verify(segment->indexed);
    segment->index_saved = true;
    write_indexes_as(log, segment, (struct plog_change){.done = on_rebuilt_file, .first = segment->base});
}

static void write_snapshot(struct plog *log, const struct segment *segment)
{
    if (segment->base_snapshot.size == 0)
        return;

    char path[SEGMENT_PATH_MAX];
    struct buf bytes = {0};
    plog_snapshot_path(log, segment->base, path);
    buf_put(&bytes, segment->base_snapshot.data, segment->base_snapshot.size);
    write_later(log, change_replace_file, path, bytes);
}

static enum err release_reserved(struct plog_change *change)
{
    return change->file->ops->truncate(change->file, change->last);
}

void plog_close_segment(struct plog *log, bool with_producers)
{
    verify(log->segments.count > 1);
    struct segment *closed = log->segments.items[log->segments.count - 2], *active = plog_active(log);
    verify(active->base == log->end_offset);

    if (closed->base < log->closed_from)
        log->closed_from = closed->base;
    if (with_producers)
        producers_save(&log->producers, &active->base_snapshot);

    if (log->config.preallocate || closed->reserved)
        plog_change_later(log, &(struct plog_change){.work = release_reserved,
                                                     .failure = CHANGE_REPEATED,
                                                     .path = closed->path,
                                                     .file = file_ref(closed->file),
                                                     .last = closed->size});
    write_indexes(log, closed);
    write_snapshot(log, active);
}

enum err plog_save_closed_index(struct plog *log, struct segment *segment)
{
    enum err err = plog_save_index(log, segment);
    if (err != ERR_FULL)
        return err;

    if (segment->base < log->closed_from)
        log->closed_from = segment->base;
    log->closed_unsaved = true;
    log->behind = err_worse(log->behind, err);
    return OK;
}

/* The index of the first segment whose files may not be synced. */
static size_t first_unsynced(const struct plog *log)
{
    if (log->closed_from > plog_active(log)->base)
        return log->segments.count;
    return plog_segment_at(log, log->closed_from);
}

void plog_rewrite_closed(struct plog *log)
{
    log->closed_unsaved = false;
    for (size_t i = first_unsynced(log); i < log->segments.count; i++) {
        write_snapshot(log, log->segments.items[i]);
        if (i + 1 < log->segments.count)
            write_indexes(log, log->segments.items[i]);
    }
}

void plog_closed_begin_flush(const struct plog *log, struct plog_flush *flush)
{
    flush->cuts = log->cuts;
    for (size_t i = first_unsynced(log); i < log->segments.count; i++)
        vec_push(&flush->closed, log->segments.items[i]->base);

    for (size_t i = 0; plog_changes_are_pending(log) && i < log->segments.count; i++)
        if (log->segments.items[i]->aborted_writes > 0)
            vec_push(&flush->aborted, log->segments.items[i]->base);
}

/* A file may be missing, as its segment may have been deleted since. */
static enum err sync_file(const struct plog_flush *flush, int64_t base, const char *ending)
{
    char path[SEGMENT_PATH_MAX];
    struct file *file;
    snprintf(path, sizeof path, "%s/%020lld%s", flush->dir, (long long)base, ending);

    enum err err = flush->disk->ops->open(flush->disk, path, 0, &file);
    if (err)
        return err == ERR_MISSING ? OK : err;

    err = file->ops->sync(file);
    file_unref(file);
    return err;
}

enum err plog_closed_sync(const struct plog_flush *flush)
{
    enum err err = OK;
    for (size_t i = 0; !err && i < flush->closed.count; i++) {
        int64_t base = flush->closed.items[i];
        bool is_active = i + 1 == flush->closed.count;

        err = sync_file(flush, base, ".snapshot");
        if (!err && !is_active)
            err = sync_file(flush, base, ".index");
        if (!err && !is_active)
            err = sync_file(flush, base, ".timeindex");
    }

    for (size_t i = 0; !err && i < flush->aborted.count; i++)
        err = sync_file(flush, flush->aborted.items[i], ".txnindex");
    return err;
}

void plog_closed_end_flush(struct plog *log, const struct plog_flush *flush)
{
    if (flush->closed.count == 0 || flush->cuts != log->cuts)
        return;

    int64_t synced_base = vec_last(&flush->closed);
    for (size_t i = first_unsynced(log); i < log->segments.count; i++)
        if (log->segments.items[i]->base <= synced_base)
            buf_free(&log->segments.items[i]->base_snapshot);

    if (synced_base == plog_active(log)->base)
        log->closed_from = INT64_MAX;
    else if (synced_base > log->closed_from)
        log->closed_from = synced_base;
}
