/* committed_copies.c - see committed_copies.h. */
#include "broker/quorum/committed_copies.h"

#include "broker/cluster/dirs.h"
#include "broker/quorum/formation_marker.h"
#include "broker/quorum/quorum.h"
#include "common/bugs.h"
#include "common/crc32c.h"

#include <stdio.h>

enum { SYNC_DELAY_MS = 200 };

/* A write never waits for a sync, so after a crash of the process a copy is late by one job at most. */
struct copy {
    struct job write_job, sync_job;
    struct timer timer;              /* For the next sync. */
    struct committed_copies *copies; /* NULL: the node has closed, and the last job frees this copy. */
    struct disk *disk;
    uint32_t (*identify_file)(struct disk *disk, const char *path);
    struct uuid directory;
    char path[SEGMENT_PATH_MAX];
    struct batch_mark mark; /* What it named at the start, or what the last job was to write. */
    bool is_current;        /* It had a valid second line at the start, or a job was to write one. */
    const char *state_dir;  /* Of the default copy, whose job creates it. */
    enum err result;        /* Of the job that writes, which alone uses it while it runs. */
    bool is_writing, is_syncing, has_failed;
    bool is_of_sole_voter;
    bool has_durable_name; /* Only the jobs that sync use it. */
};

struct committed_copies {
    struct quorum *quorum;
    VEC(struct copy *) list;
    struct batch_mark wanted, found, found_by_default;
    int64_t reported_offset; /* The highest that a copy in the state directory named at the start. */
    const char *found_path, *default_path;
    bool are_current, has_warned;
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
    if (!err && !copy->has_durable_name && copy->state_dir)
        err = plog_sync_parent(copy->disk, copy->state_dir);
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

/* What takes the place of the directory's id in the second line. False: the file cannot be identified. */
static bool identify(const struct copy *copy, struct uuid *id)
{
    uint32_t identity = copy->identify_file ? copy->identify_file(copy->disk, copy->path) : 0;

    *id = copy->directory;
    memcpy(id->bytes, &identity, sizeof identity);
    return identity != 0;
}

static void write_work(struct job *job)
{
    struct copy *copy = container_of(job, struct copy, write_job);
    struct file *file = NULL;
    struct disk *disk = copy->disk;

    copy->result = disk->ops->open(disk, copy->path, FILE_CREATE, &file);
    if (copy->result == ERR_MISSING && copy->state_dir && !disk->ops->make_dir(disk, copy->state_dir))
        copy->result = disk->ops->open(disk, copy->path, FILE_CREATE, &file);
    if (copy->result)
        return;

    char lines[2 * BATCH_MARK_LINE_SIZE];
    struct uuid id;
    batch_mark_format(copy->mark, copy->directory, lines);
    if (identify(copy, &id))
        batch_mark_format(copy->mark, id, lines + BATCH_MARK_LINE_SIZE - 1);

    copy->result = file->ops->write(file, 0, lines, strlen(lines));
    file_unref(file);
}

static void write_if_due(struct copy *copy);

static void write_done(struct job *job)
{
    struct copy *copy = container_of(job, struct copy, write_job);
    copy->is_writing = false;
    if (free_if_closed(copy))
        return;

    copy->has_failed = copy->result && !err_may_pass(copy->result);
    sync_later(copy);
    write_if_due(copy);
}

static bool has_other_voters(const struct quorum *quorum)
{
    return quorum->raft.voters.count > 1;
}

/* Only those in the state directory go back, once their records are given up. */
static bool is_due(const struct copy *copy)
{
    const struct committed_copies *copies = copy->copies;
    const struct raft *raft = &copies->quorum->raft;
    int64_t offset = copy->mark.offset, wanted = copies->wanted.offset;
    if (raft->is_unverified || (copy->is_of_sole_voter && has_other_voters(copies->quorum)))
        return false;
    if (offset == wanted)
        return !copy->is_current;
    if (!copy->state_dir)
        return offset < wanted;

    bool is_kept = copy->is_of_sole_voter || has_other_voters(copies->quorum) || offset >= 0;
    return is_kept && !raft_lacks_committed(raft);
}

static void write_if_due(struct copy *copy)
{
    const struct committed_copies *copies = copy->copies;
    struct env *env = copies->quorum->runtime->env;
    if (copy->is_writing || !is_due(copy))
        return;

    copy->mark = copies->wanted;
    copy->is_current = true;
    copy->is_writing = true;
    copy->write_job = (struct job){.work = write_work, .done = write_done, .lane = &copy->write_job};
    env->ops->submit(env, &copy->write_job);
}

static struct copy *new_copy(struct committed_copies *copies, const char *prefix, const char *ending)
{
    struct copy *copy = mem_alloc(sizeof *copy);
    const struct env *env = copies->quorum->runtime->env;
    *copy = (struct copy){.timer.fire = on_timer,
                          .copies = copies,
                          .disk = env->disk,
                          .identify_file = env->identify_file,
                          .directory = copies->quorum->log_dirs->metadata_dir->id};
    snprintf(copy->path, sizeof copy->path, "%s%s", prefix, ending);
    vec_push(&copies->list, copy);

    struct uuid id;
    copy->mark = batch_mark_read(copy->disk, copy->path, 0, copy->directory);
    copy->is_current = copy->mark.offset >= 0 && identify(copy, &id) &&
                       batch_mark_read(copy->disk, copy->path, 1, id).offset == copy->mark.offset;
    return copy;
}

static void add_copy(struct committed_copies *copies, const char *prefix, const char *ending)
{
    struct copy *copy = new_copy(copies, prefix, ending);
    copies->are_current |= copy->is_current;
    if (copy->mark.offset > copies->found.offset && !has_bug(BUG_OLD_METADATA_VOTES)) {
        copies->found = copy->mark;
        copies->found_path = copy->path;
    }
}

/* A clone on the same machine has another path, and a new cluster at the same path takes the file over. */
static struct copy *new_state_copy(struct committed_copies *copies, const char *state_dir, const char *kind)
{
    const struct quorum *quorum = copies->quorum;
    char name[sizeof "/node--2147483648-ffffffff-sole." COMMITTED_BATCH_FILE];
    snprintf(name, sizeof name, "/node-%d-%08x%s." COMMITTED_BATCH_FILE, quorum->runtime->id,
             crc32c(0, quorum->dir, strlen(quorum->dir)), kind);

    struct copy *copy = new_copy(copies, state_dir, name);
    copy->state_dir = state_dir;
    if (copy->mark.offset > copies->reported_offset)
        copies->reported_offset = copy->mark.offset;
    return copy;
}

static void add_default_copy(struct committed_copies *copies, const char *state_dir)
{
    struct copy *copy = new_state_copy(copies, state_dir, "");
    copies->are_current |= copy->is_current;
    copies->default_path = copy->path;
    if (!has_bug(BUG_OLD_METADATA_VOTES))
        copies->found_by_default = copy->mark;

    new_state_copy(copies, state_dir, "-sole")->is_of_sole_voter = true;
}

/* A service's home may be the volume itself. */
static bool has_state_dir(const struct quorum *quorum)
{
    const char *state_dir = quorum->runtime->env->state_dir, *volume = quorum->log_dirs->metadata_dir->path;
    size_t size = strlen(volume);
    return state_dir && !(strncmp(state_dir, volume, size) == 0 && state_dir[size] == '/');
}

struct committed_copies *committed_copies_open(struct quorum *quorum)
{
    struct committed_copies *copies = mem_alloc(sizeof *copies);
    *copies = (struct committed_copies){.quorum = quorum,
                                        .wanted.offset = -1,
                                        .found.offset = -1,
                                        .found_by_default.offset = -1,
                                        .reported_offset = -1};
    if (!quorum->runtime->roles.controller)
        return copies;

    const struct log_dirs *log_dirs = quorum->log_dirs;
    for (size_t i = 0; i < log_dirs->dirs.count; i++)
        if (log_dirs->dirs.items[i] != log_dirs->metadata_dir && !log_dirs->dirs.items[i]->failed)
            add_copy(copies, log_dirs->dirs.items[i]->path, "/" COMMITTED_BATCH_FILE);

    if (formation_marker_path(quorum))
        add_copy(copies, formation_marker_path(quorum), "." COMMITTED_BATCH_FILE);
    else if (has_state_dir(quorum))
        add_default_copy(copies, quorum->runtime->env->state_dir);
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

struct batch_mark committed_copies_default(const struct committed_copies *copies, const char **path)
{
    *path = copies->default_path;
    return copies->found_by_default;
}

bool committed_copies_take_rollback(struct committed_copies *copies, int64_t end_offset)
{
    bool is_rolled_back = copies->reported_offset >= end_offset;
    copies->reported_offset = -1;
    return is_rolled_back;
}

bool committed_copies_are_current(const struct committed_copies *copies)
{
    return copies->are_current;
}

static void warn_if_unprotected(struct committed_copies *copies)
{
    const struct quorum *quorum = copies->quorum;
    for (size_t i = 0; i < copies->list.count; i++)
        if (!copies->list.items[i]->has_failed && !copies->list.items[i]->is_of_sole_voter)
            return;
    if (copies->has_warned || !has_other_voters(quorum) || !raft_is_voter(&quorum->raft) ||
        formation_marker_path(quorum))
        return;

    copies->has_warned = true;
    log_event(
        &quorum->runtime->logger, LOG_WARN, "raft",
        "this controller can write no file outside its metadata volume, so it would not notice a rollback of "
        "that volume, and after each restart it is unverified until it has heard the other voters. Set "
        "controller.quorum.formation.marker.file to a file on another volume",
        "tried=\"%s\"", copies->default_path ? copies->default_path : "");
}

void committed_copies_save(struct committed_copies *copies, struct batch_mark mark)
{
    verify(mark.offset >= copies->wanted.offset);
    copies->wanted = mark;
    warn_if_unprotected(copies);

    for (size_t i = 0; i < copies->list.count; i++)
        write_if_due(copies->list.items[i]);
}
