/* start_offset.c - see start_offset.h. */
#include "broker/coordinators/share/start_offset.h"

#include "broker/core/replica/ownership.h"
#include "broker/core/replica/tiered.h"
#include "common/marks.h"

struct start_search {
    struct job job;
    struct share_leader *leader; /* Only its loop uses this. NULL: it has stopped. */
    start_found *done;
    struct replicas *replicas;
    int loop;
    struct partition_key key;
    struct offset_want want;
    struct plog_time found;
    int16_t error;
};

static int16_t find(struct partition *partition, struct offset_want want, struct plog_time *found)
{
    if (!partition)
        return KE_NOT_LEADER_OR_FOLLOWER;
    if ((partition->tier && tiered_search_waits(partition, want.timestamp)) ||
        partition_time_is_cold(partition, want.timestamp, env_now(partition->replicas->env)))
        return KE_OFFSET_NOT_AVAILABLE;

    int16_t error = partition_find_offset(partition, &want, found);
    if (error || found->offset >= 0)
        return error;

    want.timestamp = OFFSET_LATEST; /* All records are older. */
    return partition_find_offset(partition, &want, found);
}

static void on_found(struct job *job)
{
    struct start_search *search = container_of(job, struct start_search, job);
    if (search->leader) {
        search->leader->search = NULL;
        search->done(search->leader, search->error, search->found.offset);
    }
    mem_free(search);
}

static void on_control(struct job *job)
{
    struct start_search *search = container_of(job, struct start_search, job);
    struct loops *loops = search->replicas->loops;
    struct partition *partition =
        loops->closing ? NULL : replicas_peek(search->replicas, search->key.id, search->key.index);
    if (partition_defer_job(partition, job))
        return;

    search->error = find(partition, search->want, &search->found);
    job->done = on_found;
    loop_post(&loops->control, search->loop, job);
}

void start_offset_find(struct share_leader *leader, int64_t timestamp, start_found *done)
{
    const struct coordinators *coordinators = leader->leaders->coordinators;
    struct partition *partition = share_leader_partition(leader);
    verify(!leader->search);

    struct start_search *search = leader->search = mem_alloc(sizeof *search);
    *search = (struct start_search){
        .job.done = on_control,
        .leader = leader,
        .done = done,
        .replicas = coordinators->replicas,
        .loop = coordinators->loop->number,
        .key = {leader->id.topic_id, leader->id.partition},
        .want = {.timestamp = timestamp, .leader_epoch = leader->leader_epoch, .replica_id = -1}};

    if (partition && partition->tier && timestamp >= 0 && search->loop != CONTROL_LOOP) {
        loop_post(coordinators->loop, CONTROL_LOOP, &search->job);
        return;
    }
    search->error = find(partition, search->want, &search->found);
    on_found(&search->job);
}

void start_offset_cancel(struct share_leader *leader)
{
    mark_if(leader->search, "share-groups,tiers,loops", "the search for a share start offset is cancelled");
    if (leader->search)
        leader->search->leader = NULL;
    leader->search = NULL;
}
