/* committed_copies.c - see committed_copies.h. */
#include "broker/core/safety/committed_copies.h"

#include "broker/core/cluster/dirs.h"
#include "broker/core/safety/safety.h"
#include "common/bugs.h"

#include <stdio.h>

enum { SYNC_DELAY_MS = 200 };

/* A write never waits for a sync, so after a crash of the process a copy is late by one job at most. */
struct copy {
    struct job write_job, sync_job;
    struct timer timer;              /* For the next sync. */
    struct committed_copies *copies; /* NULL: the node has closed, and the last job frees this copy. */
    struct disk *disk;
    struct uuid directory;
    char path[SEGMENT_PATH_MAX];
    struct batch_mark mark; /* What it named at the start, or what the last job was to write. */
    bool is_writing, is_syncing;
    bool has_durable_name; /* Only the jobs that sync use it. */
};

struct committed_copies {
    struct quorum *quorum;
    VEC(struct copy *) list;
    struct batch_mark wanted, found;
    const char *found_path;
};

/* Returns whether the node has closed. */
static bool free_if_closed(struct copy *copy)
{
    bool is_closed = !copy->copies;
    if (is_closed && !copy->is_writing && !copy->is_syncing)
        mem_free(copy);
    return is_closed;
}

static void sync_later(struct copy *copy)
{
    struct runtime *runtime = copy->copies->quorum->runtime;
    if (!timer_is_set(&copy->timer))
        timer_set(&runtime->timers, &copy->timer, env_now(runtime->env) + SYNC_DELAY_MS);
}

static void sync_work(struct job *job)
{
    struct copy *copy = container_of(job, struct copy, sync_job);
    struct file *file = NULL;
    if (copy->disk->ops->open(copy->disk, copy->path, 0, &file))
        return;

    enum err err = file->ops->sync(file);
    file_unref(file);
    if (!err && !copy->has_durable_name)
        copy->has_durable_name = plog_sync_parent(copy->disk, copy->path) == OK;
}

static void sync_done(struct job *job)
{
    struct copy *copy = container_of(job, struct copy, sync_job);
    copy->is_syncing = false;
    free_if_closed(copy);
}

static void on_timer(struct timer *timer)
{
    struct copy *copy = container_of(timer, struct copy, timer);
    struct env *env = copy->copies->quorum->runtime->env;
    if (copy->is_syncing) {
        sync_later(copy);
        return;
    }

    copy->is_syncing = true;
    copy->sync_job = (struct job){.work = sync_work, .done = sync_done, .lane = &copy->sync_job};
    env->ops->submit(env, &copy->sync_job);
}

/* After an error the copy stays as it is until the next batch. */
static void write_work(struct job *job)
{
    struct copy *copy = container_of(job, struct copy, write_job);
    struct file *file = NULL;
    if (copy->disk->ops->open(copy->disk, copy->path, FILE_CREATE, &file))
        return;

    char line[BATCH_MARK_LINE_SIZE];
    batch_mark_format(copy->mark, copy->directory, line);
    file->ops->write(file, 0, line, BATCH_MARK_LINE_SIZE - 1);
    file_unref(file);
}

static void write_if_due(struct copy *copy);

static void write_done(struct job *job)
{
    struct copy *copy = container_of(job, struct copy, write_job);
    copy->is_writing = false;
    if (free_if_closed(copy))
        return;

    sync_later(copy);
    write_if_due(copy);
}

static void write_if_due(struct copy *copy)
{
    const struct committed_copies *copies = copy->copies;
    struct env *env = copies->quorum->runtime->env;
    if (copy->is_writing || copy->mark.offset >= copies->wanted.offset)
        return;

    copy->mark = copies->wanted;
    copy->is_writing = true;
    copy->write_job = (struct job){.work = write_work, .done = write_done, .lane = &copy->write_job};
    env->ops->submit(env, &copy->write_job);
}

static void add_copy(struct committed_copies *copies, const char *prefix, const char *ending)
{
    struct copy *copy = mem_alloc(sizeof *copy);
    *copy = (struct copy){.timer.fire = on_timer,
                          .copies = copies,
                          .disk = copies->quorum->runtime->env->disk,
                          .directory = copies->quorum->log_dirs->metadata_dir->quorum_id};
    snprintf(copy->path, sizeof copy->path, "%s%s", prefix, ending);
    vec_push(&copies->list, copy);

    copy->mark = batch_mark_read(copy->disk, copy->path, copy->directory);
    if (copy->mark.offset > copies->found.offset && !has_bug(BUG_OLD_METADATA_VOTES)) {
        copies->found = copy->mark;
        copies->found_path = copy->path;
    }
}

struct committed_copies *committed_copies_open(struct quorum *quorum)
{
    struct committed_copies *copies = mem_alloc(sizeof *copies);
    *copies = (struct committed_copies){.quorum = quorum, .wanted.offset = -1, .found.offset = -1};
    if (!quorum->runtime->roles.controller)
        return copies;

    const struct log_dirs *log_dirs = quorum->log_dirs;
    for (size_t i = 0; i < log_dirs->dirs.count; i++)
        if (log_dirs->dirs.items[i] != log_dirs->metadata_dir && !log_dirs->dirs.items[i]->failed)
            add_copy(copies, log_dirs->dirs.items[i]->path, "/" COMMITTED_BATCH_FILE);

    if (formation_marker_path(quorum))
        add_copy(copies, formation_marker_path(quorum), "." COMMITTED_BATCH_FILE);
    return copies;
}

void committed_copies_free(struct committed_copies *copies)
{
    for (size_t i = 0; i < copies->list.count; i++) {
        struct copy *copy = copies->list.items[i];
        timer_cancel(&copies->quorum->runtime->timers, &copy->timer);
        copy->copies = NULL;
        free_if_closed(copy);
    }

    vec_free(&copies->list);
    mem_free(copies);
}

struct batch_mark committed_copies_latest(const struct committed_copies *copies, const char **path)
{
    *path = copies->found_path;
    return copies->found;
}

void committed_copies_save(struct committed_copies *copies, struct batch_mark mark)
{
    verify(mark.offset >= copies->wanted.offset);
    copies->wanted = mark;

    for (size_t i = 0; i < copies->list.count; i++)
        write_if_due(copies->list.items[i]);
}
