/* assignment.c - see assignment.h. */
#include "broker/core/replica/replicas.h"

#include "broker/core/replica/ownership.h"
#include "common/bugs.h"
#include "storage/partition_metadata.h"

#include <stdio.h>

enum { SYNCS_PER_JOB = 64, RETRY_MS = 1000, BACKLOG_WAIT_MS = 50 };

static struct replica_directory recorded_of(const struct partition *partition)
{
    return replica_directory_of(&partition->state, partition->replicas->node_id);
}

static bool is_blank(const struct partition *partition)
{
    return ids_has(&partition->state.blank, partition->replicas->node_id);
}

uint16_t assignment_number_of(const struct replicas *replicas, const struct log_dir *dir)
{
    const struct meta_broker *self = image_broker(replicas->settings->image, replicas->node_id);
    return self && self->epoch == replicas->broker_epoch ? broker_directory_number(self, dir->id) : 0;
}

/* ---- the rule ---- */

bool assignment_is_in_place(const struct partition *partition)
{
    return !partition->assignment.is_absent &&
           directory_may_be(recorded_of(partition),
                            assignment_number_of(partition->replicas, partition->dir));
}

static bool has_working_dir(const struct replicas *replicas, uint32_t number)
{
    for (size_t i = 0; i < replicas->dirs.count; i++)
        if (!replicas->dirs.items[i]->failed &&
            assignment_number_of(replicas, replicas->dirs.items[i]) == number)
            return true;
    return false;
}

static bool has_checkpointed_records(const struct replicas *replicas, const char *topic, int32_t index)
{
    char name[PARTITION_NAME];
    snprintf(name, sizeof name, "%s-%d", topic, index);

    for (size_t i = 0; i < replicas->dirs.count; i++) {
        const struct log_dir *dir = replicas->dirs.items[i];
        if (log_dir_offset(dir, CHECKPOINT_RECOVERY, name, 0) > 0 ||
            log_dir_offset(dir, CHECKPOINT_WATERMARK, name, 0) > 0)
            return true;
    }
    return false;
}

/*
 * May a replica that was not found have a log elsewhere? One that was never reported has none, once every
 * directory that could hold it is back and shows no trace of its records.
 */
static bool is_expected(const struct replicas *replicas, const char *topic,
                        const struct meta_partition *state)
{
    struct replica_directory recorded = replica_directory_of(state, replicas->node_id);
    if (!recorded.is_presumed)
        return directory_is_recorded(recorded);

    for (uint32_t number = recorded.first; number <= recorded.last; number++)
        if (!has_working_dir(replicas, number))
            return true;
    return has_checkpointed_records(replicas, topic, state->index);
}

bool assignment_allows_move(const struct partition *partition, const struct log_dir *dir)
{
    if (!image_checks_nodes(partition->replicas->settings->image))
        return true;
    return assignment_is_in_place(partition) && !partition->assignment.is_told &&
           directory_may_be(recorded_of(partition), assignment_number_of(partition->replicas, dir));
}

static enum assignment_report report_in_place(const struct partition *partition)
{
    struct replica_directory recorded = recorded_of(partition);
    bool has_returned = is_blank(partition) && !recorded.is_filling;
    bool is_exact = recorded.first == recorded.last && !recorded.is_presumed;
    if (has_returned || partition->assignment.is_told)
        return ASSIGN_DIRECTORY;

    const struct log_dir *target = partition_move_target(partition);
    if (target)
        return assignment_allows_move(partition, target) ? ASSIGN_NOTHING : ASSIGN_MOVING;
    return is_exact ? ASSIGN_NOTHING : ASSIGN_DIRECTORY;
}

enum assignment_report assignment_report_of(const struct partition *partition)
{
    bool has_leader = partition->state.leader >= 0;
    bool is_offline = !partition->log && !partition->assignment.is_absent;
    if (!partition->ranked || is_offline || !assignment_number_of(partition->replicas, partition->dir))
        return ASSIGN_NOTHING;

    /* A blank log may be outdated, and renewal.c deals with that only when there is a leader. */
    if (!directory_is_recorded(recorded_of(partition))) {
        bool is_fit = !is_blank(partition) || (has_leader && !partition_must_renew(partition));
        return partition->log && is_fit ? ASSIGN_DIRECTORY : ASSIGN_NOTHING;
    }
    if (assignment_is_in_place(partition))
        return report_in_place(partition);

    bool can_copy_leader = is_blank(partition) && has_leader;
    if (!can_copy_leader && arrivals_accept(partition))
        return ASSIGN_MOVING;
    if (!is_blank(partition))
        return has_bug(BUG_ANY_DIRECTORY_COUNTS) ? ASSIGN_NOTHING : ASSIGN_BLANK;
    return has_leader ? ASSIGN_NONE : ASSIGN_NOTHING;
}

bool assignments_are_pending(const struct replicas *replicas)
{
    const struct partition *partition;

    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);) {
        enum assignment_report report = assignment_report_of(partition);
        struct replica_directory recorded = recorded_of(partition);
        bool has_returned = report == ASSIGN_DIRECTORY && is_blank(partition) &&
                            directory_is_recorded(recorded) && !recorded.is_filling;
        bool was_moved =
            report == ASSIGN_MOVING && !is_blank(partition) && !assignment_is_in_place(partition);
        if (report == ASSIGN_BLANK || has_returned || was_moved)
            return true;
    }
    return false;
}

/* ---- replicas without a log ---- */

/* Its checkpoints are kept only in the directory that it belongs to, for the case that it is put back. */
static struct log_dir *choose_dir(const struct replicas *replicas, const struct topic *topic, int32_t index)
{
    struct replica_directory recorded = replica_directory_of(&topic->partitions[index], replicas->node_id);

    for (size_t i = 0; recorded.first == recorded.last && i < replicas->dirs.count; i++) {
        struct log_dir *dir = replicas->dirs.items[i];
        if (!dir->failed && assignment_number_of(replicas, dir) == recorded.first)
            return dir;
    }
    return replicas_choose_dir(replicas, topic->name, index);
}

struct partition *assignment_add_absent(struct replicas *replicas, const struct topic *topic, int32_t index)
{
    if (!is_expected(replicas, topic->name, &topic->partitions[index]) || has_bug(BUG_ANY_DIRECTORY_COUNTS))
        return NULL;

    struct log_dir *dir = choose_dir(replicas, topic, index);
    if (!dir)
        return NULL;

    struct partition *partition = partition_add(replicas, dir, str_of(topic->name), topic->id, index);
    partition->assignment.is_absent = true;
    return partition;
}

bool assignment_take_state(struct partition *partition)
{
    if (!partition->assignment.is_absent ||
        is_expected(partition->replicas, partition->topic, &partition->state))
        return false;

    verify(!partition->log);
    partition->assignment.is_absent = false;
    if (!partition->dir->failed)
        partition_begin_log(partition, true);
    return true;
}

/* ---- making logs durable ---- */

struct sync_entry {
    struct partition_key key;
    uint64_t number; /* Of the partition: it changes with its log. */
    char *path;
    enum err err;
};

struct sync_job {
    struct job job;
    struct replicas *replicas;
    struct log_dir *dir;
    size_t count;
    struct sync_entry entries[SYNCS_PER_JOB];
    enum err err; /* Of syncing `dir`. */
};

static void sync_soon(struct replicas *replicas, int64_t ms)
{
    struct assignments *assignments = &replicas->assignments;
    if (!assignments->is_syncing && !timer_is_set(&assignments->timer) && !list_empty(&assignments->to_sync))
        timer_set(replicas->timers, &assignments->timer, env_now(replicas->env) + ms);
}

static void sync_work(struct job *base)
{
    struct sync_job *job = container_of(base, struct sync_job, job);
    struct disk *disk = job->dir->disk;

    for (size_t i = 0; i < job->count && !job->err; i++) {
        job->entries[i].err = partition_metadata_sync(disk, job->entries[i].path);
        if (job->entries[i].err == ERR_IO)
            job->err = ERR_IO;
    }
    if (!job->err)
        job->err = disk->ops->sync_dir(disk, job->dir->path);
}

static void sync_done(struct job *base)
{
    struct sync_job *job = container_of(base, struct sync_job, job);
    struct replicas *replicas = job->replicas;
    bool has_failed = false;
    if (job->err == ERR_IO)
        replicas_dir_failed(replicas, job->dir, ERR_IO);

    for (size_t i = 0; i < job->count; i++) {
        const struct sync_entry *entry = &job->entries[i];
        struct partition *partition = replicas_peek(replicas, entry->key.id, entry->key.index);
        mem_free(entry->path);
        if (!partition || partition->number != entry->number)
            continue;

        partition->assignment.is_durable = !job->err && !entry->err;
        has_failed |= !partition->assignment.is_durable;
        assignment_review(partition);
    }

    replicas->assignments.is_syncing = false;
    sync_soon(replicas, has_failed ? RETRY_MS : 0);
    mem_free(job);
}

static void fill_job(struct sync_job *job)
{
    list_each_safe(&job->replicas->assignments.to_sync, link) {
        struct partition *partition = container_of(link, struct partition, assignment.link);
        char path[SEGMENT_PATH_MAX];
        if (job->count == SYNCS_PER_JOB)
            return;
        if (job->dir && partition->dir != job->dir)
            continue;

        list_unlink(link);
        if (!partition->log || partition->dir->failed)
            continue;

        snprintf(path, sizeof path, "%s/%s-%d", partition->dir->path, partition->home, partition->index);
        job->dir = partition->dir;
        job->entries[job->count++] = (struct sync_entry){.key = {partition->topic_id, partition->index},
                                                         .number = partition->number,
                                                         .path = mem_copy_str(str_of(path))};
    }
}

/* Syncs would slow down the creation of the remaining replicas, which clients are waiting for. */
static void on_timer(struct timer *timer)
{
    struct replicas *replicas = container_of(timer, struct replicas, assignments.timer);
    if (replicas->backlog.stopping)
        return;
    if (backlog_has_work_below(replicas, INT64_MAX)) {
        sync_soon(replicas, BACKLOG_WAIT_MS);
        return;
    }

    struct sync_job *job = mem_zalloc(sizeof *job);
    job->job = (struct job){.work = sync_work, .done = sync_done, .lane = &replicas->assignments};
    job->replicas = replicas;
    fill_job(job);
    if (job->count == 0) {
        mem_free(job);
        return;
    }

    replicas->assignments.is_syncing = true;
    replicas->env->ops->submit(replicas->env, &job->job);
}

/* ---- the queues ---- */

void assignment_review(struct partition *partition)
{
    struct replicas *replicas = partition->replicas;
    struct partition_assignment *assignment = &partition->assignment;
    struct replica_directory recorded = recorded_of(partition);
    if (recorded.first == recorded.last)
        assignment->is_told = false;
    if (assignment->arrival != ARRIVAL_NONE && assignment_is_in_place(partition))
        assignment->arrival = ARRIVAL_NONE;

    enum assignment_report report = assignment_report_of(partition);
    bool is_first_report = recorded.is_presumed || !assignment_is_in_place(partition);
    list_unlink(&assignment->link);
    if (report == ASSIGN_DIRECTORY && !assignment->is_durable && is_first_report) {
        list_push(&replicas->assignments.to_sync, &assignment->link);
        sync_soon(replicas, 0);
    } else if (report != ASSIGN_NOTHING) {
        list_push(&replicas->assignments.to_report, &assignment->link);
        if (replicas->on_assignment)
            replicas->on_assignment(replicas);
    }
}

void assignments_review_all(struct replicas *replicas)
{
    struct partition *partition;
    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);)
        assignment_review(partition);
}

void assignments_on_level(struct replicas *replicas)
{
    const struct partition *partition;
    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);) {
        const struct topic *topic = replicas_assigned_topic(replicas, partition->topic_id, partition->index);
        if (topic)
            replicas_update(replicas, &topic->partitions[partition->index]);
    }
}

void assignments_init(struct replicas *replicas)
{
    struct assignments *assignments = &replicas->assignments;
    assignments->timer.fire = on_timer;
    list_init(&assignments->to_sync);
    list_init(&assignments->to_report);
    list_init(&assignments->reported);
}

void assignments_free(struct replicas *replicas)
{
    timer_cancel(replicas->timers, &replicas->assignments.timer);
}
