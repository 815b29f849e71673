/* offset_lookup.c - see offset_lookup.h. */
#include "broker/core/replica/offset_lookup.h"

#include "broker/core/replica/ownership.h"
#include "common/bugs.h"

enum { CONSUMER = -1, DEBUGGER = -2 }; /* As a replica id. */

bool offset_is_published(int64_t timestamp)
{
    return timestamp == OFFSET_EARLIEST || timestamp == OFFSET_LOCAL || timestamp == OFFSET_LATEST;
}

bool partition_peek_unsure(const struct partition *partition)
{
    return partition->role == PARTITION_LEADER && partition->log &&
           partition_figures(partition).high_watermark < partition->isr.epoch_start;
}

int16_t partition_peek_offset(const struct partition *partition, const struct offset_want *want,
                              struct plog_time *found)
{
    int16_t error = partition_peek_leader(partition, want->leader_epoch);
    bool reads_follower = want->replica_id == DEBUGGER && partition->role == PARTITION_FOLLOWER;
    *found = (struct plog_time){-1, -1, -1};
    if (error && !(error == KE_NOT_LEADER_OR_FOLLOWER && reads_follower))
        return error;
    if (want->timestamp == OFFSET_LATEST && want->replica_id == CONSUMER &&
        partition_peek_unsure(partition) && !has_bug(BUG_END_GUESSED))
        return KE_OFFSET_NOT_AVAILABLE;

    struct partition_figures figures = partition_figures(partition);
    if (want->timestamp == OFFSET_EARLIEST) {
        *found = (struct plog_time){figures.start_offset, -1, figures.start_epoch};
    } else if (want->timestamp == OFFSET_LOCAL) {
        *found = (struct plog_time){figures.local_start_offset, -1, figures.local_start_epoch};
    } else {
        int64_t visible = want->committed_only ? figures.stable_offset : figures.high_watermark;
        found->offset = want->replica_id >= 0 ? figures.end_offset : visible;
        found->epoch =
            partition->mirror.phase == PHASE_COPYING ? figures.latest_epoch : partition->state.leader_epoch;
    }
    return KE_NONE;
}

static void on_owner(struct job *job)
{
    struct offset_lookup *lookup = container_of(job, struct offset_lookup, job);
    struct loop *loop = lookup->replicas->loops->at[lookup->loop];
    struct partition *partition = replicas_peek(lookup->replicas, lookup->key.id, lookup->key.index);

    lookup->is_found = partition && partition->loop == lookup->loop && !partition->tier &&
                       !loop->loops->closing &&
                       !partition_time_is_cold(partition, lookup->want.timestamp, env_now(loop->env));
    if (lookup->is_found)
        lookup->error = partition_find_offset(partition, &lookup->want, &lookup->found);

    job->done = lookup->done;
    loop_post(loop, CONTROL_LOOP, job);
}

void offset_lookup_post(struct offset_lookup *lookup, const struct partition *partition)
{
    verify(partition->loop != CONTROL_LOOP);
    lookup->job.done = on_owner;
    lookup->replicas = partition->replicas;
    lookup->key = (struct partition_key){partition->topic_id, partition->index};
    lookup->loop = partition->loop;
    loop_post(&partition->replicas->loops->control, partition->loop, &lookup->job);
}
