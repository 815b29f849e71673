/*
 * resume.c - a replica takes leader epochs, producers and the outcomes of transactions from the store; see
 * task.h.
 *
 * If the index object that has them is lost, the replica goes on without them: it could not serve otherwise,
 * not even the DeleteRecords that gives up the lost segment.
 */
#include "broker/services/tier/task.h"

#include "broker/core/replica/ownership.h"
#include "common/minmax.h"

static struct epoch_start last_local_record(const struct partition *partition)
{
    int64_t offset = partition->log->end_offset - 1;
    return (struct epoch_start){.offset = offset, .epoch = epochs_at(&partition->log->epochs, offset)};
}

/* Logs that agree on the epoch of a record agree on all before it. */
static bool is_log_in_store(const struct partition *partition, const struct task *task)
{
    struct epoch_start last = last_local_record(partition);
    return task->store_has_local && last.offset == task->last_local.offset &&
           last.epoch == task->last_local.epoch;
}

/* The index is NULL, and the snapshot empty, if the store does not have it any more. */
static void restart_log(struct tier_work *work, int64_t offset, const struct task *task)
{
    const struct tier_index *index = task->resume_index;
    const struct buf *snapshot = &task->resume_producers;
    struct partition *partition = work->base.partition;
    bool done = true;
    replicas_pause_all(partition->replicas);

    const struct epochs *epochs = index ? &index->epochs : NULL;
    bool restarts = !partition->tier->behind || !tiered_continues_remote(partition);
    if (restarts && !is_log_in_store(partition, task) && !tiered_may_resume(partition, offset, epochs)) {
        work_fail(work, TASK_RESUME, STR("local records that the store does not have are being set aside"));
        return;
    }

    if (restarts)
        done = tiered_resume(partition, offset, epochs, snapshot->size ? snapshot : NULL);
    if (done && partition->tier->behind && tiered_continues_remote(partition))
        done = tiered_end_transactions(partition, index ? &index->aborted : NULL);
    if (!done)
        work_fail(work, TASK_RESUME, STR("cannot write to the log directory; check its free space"));
}

bool resume_plan(struct tier_work *work, struct task *task)
{
    const struct tiered *tier = work->base.partition->tier;
    const struct tier_state *state = &tier->state;
    bool skips =
        broker_setting_bool(&work->tiers->view->settings, "follower.fetch.last.tiered.offset.enable");
    task->resume_at = tier->behind || skips ? state->head.end : tier->resume_at;

    /* After an unclean election, only the store can show that the local records need not be set aside. */
    struct epoch_start last = last_local_record(work->base.partition);
    bool is_doubtful = last.epoch >= 0 && last.epoch < work->base.partition->state.unclean_epoch;
    task->last_local = last;
    task->compares_local = is_doubtful && tier_covers(state, last.offset);

    if (tier_covers(state, task->resume_at - 1))
        return work->base.remote->store != NULL;

    /* All remote segments have expired. */
    if (loops_try_pause(work->tiers->loops, ALL_LOOPS))
        restart_log(work, max_of(state->start, state->head.end), task);
    return false;
}

static enum err compare_local(struct task *task)
{
    struct tier_walk *walk = &task->base.access.walk;
    struct remote_segment segment;
    const struct tier_index *index;
    if (!task->compares_local)
        return OK;

    enum err err = tier_find_offset(walk, task->last_local.offset, &segment);
    if (!err)
        err = tier_walk_list(walk, &segment, &index);

    task->store_has_local = !err && !index->is_substitute &&
                            epochs_at(&index->epochs, task->last_local.offset) == task->last_local.epoch;
    return tier_is_loss(err) ? OK : err;
}

enum err resume_load(struct task *task)
{
    struct tier_access *access = &task->base.access;
    struct remote_segment segment;
    const struct tier_index *index;
    enum err err = compare_local(task);
    if (!err)
        err = tier_find_offset(&access->walk, task->resume_at - 1, &segment);
    if (!err)
        err = tier_walk_list(&access->walk, &segment, &index);

    if (!err && !index->is_substitute) {
        task->resume_index = tier_index_ref(access->recent[0]);
        err = tier_get_producers(access, index, &task->resume_producers);
    }
    return tier_is_loss(err) && access->walk.get_list ? OK : err;
}

static void learn_producers(struct tier_work *work, const struct task *task)
{
    struct partition *partition = work->base.partition;
    replicas_pause_all(partition->replicas);

    if (task->resume_index && task->resume_producers.size) {
        if (!tiered_learn_producers(partition, tier_index_segment(task->resume_index),
                                    &task->resume_producers))
            work_fail(work, TASK_RESUME, STR("the local log does not continue the last remote segment yet"));
    } else if (partition->role == PARTITION_LEADER) {
        partition->log->producers.unknown_before = 0;
        log_event(
            partition->replicas->logger, LOG_WARN, "tier",
            "the producer snapshot in the remote store is lost; a retry of an uploaded batch is not detected",
            "topic=%s partition=%d", partition->topic, partition->index);
    } else {
        work_fail(work, TASK_RESUME, STR("the producer snapshot is lost; the next upload writes another"));
    }
}

void resume_take(struct tier_work *work, const struct task *task)
{
    const struct tiered *tier = work->base.partition->tier;
    int64_t offset = task->resume_index ? tier_index_segment(task->resume_index)->end : task->resume_at;
    bool wanted =
        tier->behind ? offset == tier->state.head.end : tier->resume_at && tier->resume_at <= offset;

    if (wanted)
        restart_log(work, offset, task);
    if (!tier->behind && !tier->resume_at && tiered_lacks_producers(work->base.partition))
        learn_producers(work, task);
}
