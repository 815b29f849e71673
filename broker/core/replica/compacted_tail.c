/* compacted_tail.c - see compacted_tail.h. */
#include "broker/core/replica/compacted_tail.h"

#include "broker/core/replica/ownership.h"

struct give_up {
    struct job job;
    struct replicas *replicas;
    struct partition_key key;
    uint64_t number;
    int32_t leader_epoch;
    int64_t offset;
};

bool compacted_tail_is_used(const struct partition *partition, int64_t offset)
{
    const struct plog *log = partition->log;
    bool may_be_in_use = partition->compaction && plog_active(log)->base > offset;
    return offset > log->start_offset && (log->clean_offset > offset || may_be_in_use);
}

static void take_offline(struct partition *partition, int64_t offset)
{
    verify(partition->role == PARTITION_FOLLOWER);
    log_event(partition->replicas->logger, LOG_WARN, "replica",
              "a mirror's follower cannot truncate records that it has compacted; it will fetch the whole "
              "replica again from the leader",
              "topic=%s partition=%d offset=%lld", partition->topic, partition->index, (long long)offset);

    partition_close_log(partition);
    partition->damaged = true;
    partition->replicas->offline_changed = true;
    partition_tell_role(partition);
}

static void on_give_up(struct job *job)
{
    struct give_up *self = container_of(job, struct give_up, job);
    if (loops_defer_job(self->replicas->loops, ALL_LOOPS, job))
        return;

    struct partition *partition = replicas_peek(self->replicas, self->key.id, self->key.index);
    bool is_same = partition && partition->number == self->number && partition->log &&
                   partition->state.leader_epoch == self->leader_epoch;
    if (is_same && partition->role == PARTITION_FOLLOWER)
        take_offline(partition, self->offset);
    mem_free(self);
}

static void do_nothing(struct job *job)
{
    (void)job;
}

/* The caller still uses the partition. A node without data loops has no messages, so a job stands in. */
static void run_later_on_control_loop(struct replicas *replicas, struct job *job)
{
    if (loops_exist(replicas->loops)) {
        loop_post(replicas->loops->at[env_current_loop(replicas->env)], CONTROL_LOOP, job);
        return;
    }

    job->work = do_nothing;
    job->lane = replicas;
    replicas->env->ops->submit(replicas->env, job);
}

bool compacted_tail_gives_up(struct partition *partition, int64_t offset)
{
    struct replicas *replicas = partition->replicas;
    if (partition->mirror.phase == PHASE_LOCAL || !compacted_tail_is_used(partition, offset))
        return false;

    struct give_up *self = mem_alloc(sizeof *self);
    *self = (struct give_up){.job = {.done = on_give_up},
                             .replicas = replicas,
                             .key = {partition->topic_id, partition->index},
                             .number = partition->number,
                             .leader_epoch = partition->state.leader_epoch,
                             .offset = offset};
    run_later_on_control_loop(replicas, &self->job);
    return true;
}
