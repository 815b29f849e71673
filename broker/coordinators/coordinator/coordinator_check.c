/*
 * coordinator_check.c - the invariants that all coordinators share; see node_check().
 */
#include "broker/coordinators/coordinator/coordinator.h"

/* The state is valid only in the leader epoch in which it was loaded. */
static void check_leadership(const struct shard *shard)
{
    const struct partition *partition = shard->partition;

    verify(strcmp(partition->topic, shard->kind->topic) == 0);
    verify(partition->role == PARTITION_LEADER);
    verify(partition->log != NULL);
    verify(partition->loop == shard->coordinators->loop->number);
    verify(partition->state.leader_epoch == shard->leader_epoch);
}

static void check_writes(const struct shard *shard)
{
    /* A record that stayed here would join the next batch, which may belong to a transaction. */
    verify(shard->batch.count == 0);

    verify(timer_is_set(&shard->timer) == (shard->loading || shard->lost));
    verify(shard->next_offset <= shard->partition->log->end_offset);
    verify(shard->last_offset <= shard->partition->log->end_offset);

    /* Responses wait for the loaded records too, which an earlier leader may not have committed. */
    verify(shard->loading || shard->last_offset >= shard->next_offset);
}

static void check_waits(const struct shard *shard)
{
    int64_t previous = 0;

    verify(implies(shard->loading, list_empty(&shard->replies)));
    list_each(&shard->replies, link) {
        const struct shard_wait *wait = container_of(link, struct shard_wait, link);
        verify(wait->shard == shard);
        verify(wait->wait.link.next != NULL);
        verify(wait->wait.offset >= previous);
        verify(wait->wait.offset <= shard->last_offset);
        previous = wait->wait.offset;
    }
}

void coordinators_check(const struct coordinators *coordinators)
{
    static const enum coordinator_type owners[LASTING_KINDS] = {[LASTING_OFFSETS] = COORDINATOR_GROUP,
                                                                [LASTING_PENDING] = COORDINATOR_GROUP,
                                                                [LASTING_TXNS] = COORDINATOR_TXN,
                                                                [LASTING_LEDGERS] = COORDINATOR_SHARE};
    const struct shard *shard;

    for (int type = 0; type < COORDINATOR_TYPES; type++)
        for (size_t at = 0; map_next(&coordinators->shards[type], &at, &shard);) {
            verify(shard->coordinators == coordinators);
            verify((int)shard->type == type);
            verify(shard->kind == coordinators->kinds[type]);
            verify(map_get_int(&coordinators->shards[type], shard->partition->index) == shard);

            check_leadership(shard);
            check_writes(shard);
            check_waits(shard);
        }

    for (int kind = 0; kind < LASTING_KINDS; kind++) {
        verify(coordinators->lasting_bytes[kind] >= 0);
        verify(implies(coordinators->lasting_bytes[kind] > 0, coordinators->shards[owners[kind]].count > 0));
    }
}
