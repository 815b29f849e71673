/* plog_flush.c - getting a log onto the platter while it goes on being written; see plog.h. */
#include "storage/plog.h"

#include "common/bugs.h"
#include "storage/plog_changes.h"
#include "storage/plog_rolling.h"

#include <stdio.h>

/* What must be there after a power failure for the records to count: epochs, names, the topic's id. */
static void add_surroundings(struct plog *log, struct plog_flush *flush)
{
    flush->names = log->is_new || log->names_unsynced || log->epochs_unsynced;
    flush->is_new = log->is_new;
    flush->epochs = log->epochs_unsynced;
    flush->tally = log->epochs_unsynced && log->tallied;
    log->epochs_unsynced = log->names_unsynced = log->is_new = false;
}

/* One that is under way may never end, as the process does: then this one has to do its work as well. */
static void take_over(struct plog *log, struct plog_flush *flush)
{
    struct file *file;
    log->epochs_unsynced = log->names_unsynced = log->is_new = true;
    for (size_t i = 0; i + 1 < log->segments.count && !flush->err; i++) {
        if (log->segments.items[i + 1]->base <= log->recovery_point)
            continue;
        flush->err = segment_file(log->segments.items[i], false, &file);
        if (!flush->err)
            vec_push(&flush->files, file_ref(file));
    }
}

void plog_flush_begin(struct plog *log, struct plog_flush *flush, bool active)
{
    *flush = (struct plog_flush){.disk = log->disk,
                                 .dir = mem_copy_text(log->dir, strlen(log->dir)),
                                 .end_offset = active ? log->end_offset : plog_active(log)->base,
                                 .has_active = active};
    flush->written_end = log->end_offset > log->dirty_end ? log->end_offset : log->dirty_end;
    struct file *file = NULL;
    flush->err = plog_catch_up(log);
    plog_changes_join_flush(log, flush);
    if (log->flushes)
        take_over(log, flush);
    else
        log->cut_since_flush = INT64_MAX;
    log->flushes++;
    if (!flush->err && active)
        flush->err = segment_file(plog_active(log), true, &file);
    if (!flush->err && active)
        vec_push(&flush->files, file_ref(file));
    if (flush->err)
        return; /* What is dirty stays so. */
    add_surroundings(log, flush);
    plog_closed_begin_flush(log, flush);
    for (size_t i = 0; i < log->dirty.count; i++)
        if (log->dirty.items[i] == file) /* The one that is written to can be among them, too. */
            file_unref(file);
        else
            vec_push(&flush->files, log->dirty.items[i]);
    log->dirty.count = 0;
    log->dirty_end = 0;
}

/* NULL: it is not there, as the metadata's log has no topic id beside it; or see flush->err. */
static struct file *open_beside(struct plog_flush *flush, const char *name)
{
    char path[SEGMENT_PATH_MAX];
    struct file *file = NULL;
    snprintf(path, sizeof path, "%s/%s", flush->dir, name);
    enum err err = flush->err ? flush->err : flush->disk->ops->open(flush->disk, path, 0, &file);
    flush->err = err == ERR_MISSING ? OK : err;
    return err ? NULL : file;
}

/* The small ones are opened only now: thousands of flushes may be waiting for their turn. */
static void sync_files(struct plog_flush *flush)
{
    struct file *note = NULL, *beside[3];
    flush->err = plog_changes_await(flush);
    beside[0] = flush->epochs ? open_beside(flush, "leader-epoch-checkpoint") : NULL;
    beside[1] = flush->tally ? open_beside(flush, plog_tally_name) : NULL;
    beside[2] = flush->is_new ? open_beside(flush, "partition.metadata") : NULL;
    bool has_files = flush->files.count || flush->closed.count || flush->aborted.count;
    if (!flush->err && (has_files || beside[0] || beside[1] || beside[2]))
        flush->err = plog_doubt_begin(flush, &note);
    flush->unsynced = flush->err != OK;
    for (size_t i = 0; i < flush->files.count && !flush->err; i++)
        flush->err = flush->files.items[i]->ops->sync(flush->files.items[i]);
    if (!flush->err)
        flush->err = plog_closed_sync(flush);
    for (size_t i = 0; i < countof(beside); i++) {
        if (beside[i] && !flush->err)
            flush->err = beside[i]->ops->sync(beside[i]);
        file_unref(beside[i]);
    }
    flush->unsynced |= err_may_pass(flush->err); /* A file could not be opened again for its sync. */
    if (note)
        plog_doubt_end(note, flush->err);
    file_unref(note);
}

void plog_flush_work(struct plog_flush *flush)
{
    if (!flush->err)
        sync_files(flush);
    if (flush->names && !flush->err && !has_bug(BUG_NAMES_UNSYNCED))
        flush->err = flush->disk->ops->sync_dir(flush->disk, flush->dir);
    if (flush->is_new && !flush->err)
        flush->err = plog_sync_parent(flush->disk, flush->dir);
}

enum err plog_flush_now(struct plog *log, bool active)
{
    struct plog_flush flush;
    plog_flush_begin(log, &flush, active);
    plog_flush_work(&flush);
    enum err err = flush.err;
    plog_flush_end(log, &flush);
    return err;
}

void plog_flush_end(struct plog *log, struct plog_flush *flush)
{
    for (size_t i = 0; i < flush->files.count; i++)
        if (log && flush->unsynced)
            vec_push(&log->dirty, flush->files.items[i]);
        else
            file_unref(flush->files.items[i]);
    if (log && flush->unsynced && flush->written_end > log->dirty_end)
        log->dirty_end = flush->written_end;
    vec_free(&flush->files);
    if (log && flush->err && flush->names) { /* The files may be synced, but their names are not. */
        log->names_unsynced = true;
        log->is_new |= flush->is_new;
        log->epochs_unsynced |= flush->epochs;
    }
    if (log && !flush->err)
        plog_closed_end_flush(log, flush);
    vec_free(&flush->closed);
    vec_free(&flush->aborted);
    plog_changes_unref(flush->changes);
    mem_free(flush->dir);
    if (log) {
        log->flushes--;
        plog_collect_changes(log);
    }
    if (!log || flush->err)
        return;
    log->may_be_truncated &= !flush->is_new; /* The first flush after recovery has all unflushed segments. */
    if (flush->has_active && flush->cuts == log->cuts) {
        log->truncated_end = 0;
        log->unflushed_cut = INT64_MAX;
        log->was_flushed = true;
    }
    /* What was cut meanwhile may have been written anew since. */
    int64_t end = flush->end_offset < log->cut_since_flush ? flush->end_offset : log->cut_since_flush;
    if (end > log->recovery_point)
        log->recovery_point = end;
}
