/*
 * saving.c - the orderly end of a process: what makes the next start quick and trusting; see replicas.h.
 *
 * WHY. Each directory is saved by itself and by a thread of its own, as the node's own thread has nothing
 * else to do any more. So one whose disk does not answer costs the others nothing: they are in order, and say
 * so.
 */
#include "broker/core/replica/replicas.h"

#include "storage/journal.h"

enum { MANY_LOGS = 16 };

struct saving {
    struct job job; /* First. */
    struct replicas *replicas;
    struct log_dir *dir;
    bool known; /* All logs in it have been looked at since the last crash. */
    enum err err;
};

struct unsaved {
    struct plog *log;
    int64_t recovery_point; /* As it was. */
};

typedef VEC(struct unsaved) unsaved_list;

static void find_unsaved(struct saving *saving, unsaved_list *list)
{
    struct partition *partition;
    for (size_t at = 0; map_next(&saving->replicas->partitions, &at, &partition);) {
        struct plog *log = partition->log;
        if (partition->dir != saving->dir)
            continue;
        saving->known &= log || partition->is_new || saving->dir->clean;
        if (log && !plog_is_saved(log))
            vec_push(list, ((struct unsaved){log, log->recovery_point}));
    }
}

/*
 * Writes what the next start would have to find out otherwise, and gives its descriptors back: all logs
 * together need more than there are. Without `sync` it counts as flushed before it is.
 */
static enum err save_log(struct plog *log, bool sync)
{
    struct plog_flush flush;
    enum err err = plog_save(log);
    plog_flush_begin(log, &flush, true);
    flush.err = err_worse(err, flush.err);
    if (sync)
        plog_flush_work(&flush);
    err = flush.err;
    plog_flush_end(log, &flush);
    plog_close_files(log);
    return err;
}

/* One sync of all needs no open file, and flushes that are under way may have taken the last descriptors. */
static void let_files_go(struct plog *log)
{
    for (size_t i = 0; i < log->dirty.count; i++)
        file_unref(log->dirty.items[i]);
    log->dirty.count = 0;
    plog_close_files(log);
}

/*
 * Everything to the platter: in one go when it is much, since a thousand syncs take their time, and one by
 * one when it is little, since one go includes what other processes have written.
 */
static enum err save_logs(const struct log_dir *dir, const unsaved_list *list)
{
    bool at_once = dir->disk->ops->sync_all && list->count > MANY_LOGS;
    enum err worst = OK;
    for (size_t i = 0; at_once && i < list->count; i++)
        let_files_go(list->items[i].log);
    for (size_t i = 0; i < list->count; i++)
        worst = err_worse(worst, save_log(list->items[i].log, !at_once));
    enum err err = at_once ? dir->disk->ops->sync_all(dir->disk, dir->path) : OK;
    for (size_t i = 0; err && i < list->count; i++)
        list->items[i].log->recovery_point = list->items[i].recovery_point;
    return err_worse(worst, err);
}

static void save_work(struct job *job)
{
    struct saving *saving = (struct saving *)(void *)job;
    struct log_dir *dir = saving->dir;
    unsaved_list list = {0};
    find_unsaved(saving, &list);
    saving->known &= !journals_await_replay(dir);
    saving->err = save_logs(dir, &list);
    vec_free(&list);
    if (saving->err != ERR_IO)
        saving->err = err_worse(saving->err, replicas_checkpoint_dir(saving->replicas, dir));
    if (!saving->err && saving->known)
        saving->err = journal_remove(dir);
    if (!saving->err && saving->known)
        saving->err = arrivals_save_ends(saving->replicas, dir);
    if (!saving->err && saving->known)
        saving->err = log_dir_mark_clean(dir, saving->replicas->broker_epoch);
}

static void save_done(struct job *job)
{
    struct saving *saving = (struct saving *)(void *)job;
    saving->dir->saving = false;
    if (saving->err == ERR_MISSING) /* A log was removed since the lookout was there. */
        replicas_dir_failed(saving->replicas, saving->dir, saving->err);
    else
        replicas_note_failure(saving->replicas, saving->dir, saving->err);
    mem_free(saving);
}

void replicas_save(struct replicas *replicas, int64_t ms)
{
    VEC(struct job *) jobs = {0};
    backlog_finish_deletions(replicas);
    bool known = !backlog_is_creating(replicas);
    for (size_t i = 0; i < replicas->dirs.count; i++) {
        struct log_dir *dir = replicas->dirs.items[i];
        if (dir->failing) /* Its message will not arrive any more. */
            replicas_dir_failed(replicas, dir, ERR_IO);
        if (dir->failed)
            continue;
        struct saving saving = {{.work = save_work, .done = save_done}, replicas, dir, known, OK};
        vec_push(&jobs, mem_copy(&saving, sizeof saving));
        dir->saving = dir->is_final = true;
    }
    env_finish(replicas->env, jobs.items, jobs.count, ms);
    vec_free(&jobs);
    for (size_t i = 0; i < replicas->dirs.count; i++)
        if (replicas->dirs.items[i]->saving)
            log_event(replicas->logger, LOG_ERROR, "replica",
                      "shutting down without waiting for a stalled log directory; the next start recovers "
                      "its logs as after an unclean shutdown",
                      "dir=%s", replicas->dirs.items[i]->path);
}
