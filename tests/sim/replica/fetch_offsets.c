/* fetch_offsets.c - see fetch_offsets.h. */
#include "tests/sim/replica/fetch_offsets.h"

#include "broker/core/replica/ownership.h"
#include "tests/sim/broker.h"
#include "tests/sim/durable/durable.h"
#include "tests/sim/excuses.h"

struct offset_key {
    struct place place;
    int32_t leader_epoch, replica;
    int32_t broker_epoch; /* 0: any. */
};

static int64_t highest(const struct world *world, struct offset_key key)
{
    return (intptr_t)map_get(&world->truth->fetch_offsets, &key, sizeof key);
}

int64_t fetch_offsets_highest(const struct world *world, struct place place, int32_t leader_epoch,
                              int32_t replica)
{
    return highest(world, (struct offset_key){place, leader_epoch, replica, 0});
}

int64_t fetch_offsets_highest_of(const struct world *world, struct place place, int32_t leader_epoch,
                                 int32_t replica, int64_t broker_epoch)
{
    return highest(world, (struct offset_key){place, leader_epoch, replica, (int32_t)broker_epoch});
}

static void note_offset(const struct world *world, struct offset_key key, int64_t offset)
{
    if (offset > highest(world, key))
        map_put(&world->truth->fetch_offsets, &key, sizeof key, (void *)(intptr_t)offset);
}

static bool is_durable(const struct log_walk *walk)
{
    const struct buf *durable = &container_of(walk->bytes, struct inode, cache)->platter;
    return (int64_t)durable->size >= walk->pos &&
           memcmp(durable->data + walk->pos - walk->batch.size, walk->batch.data, BATCH_HEADER) == 0;
}

/* NULL: the log has what the request says. */
static const char *find_fault(const struct machine *machine, const struct plog *log, struct uuid topic_id,
                              const struct fetch_request_partition *sent, bool needs_flush)
{
    struct log_walk walk;
    if (sent->fetch_offset <= log->start_offset)
        return NULL;

    log_walk_init(&walk, machine, log, sent->fetch_offset - 1);
    if (!log_walk_next(&walk)) {
        /* A log that was truncated within a gap of compaction ends with an empty segment at that offset. */
        return vec_last(&log->segments)->base == sent->fetch_offset ? NULL : "is not in its log";
    }
    if (needs_flush && !is_durable(&walk) &&
        !journal_has_batch(machine, log, (struct place){topic_id, sent->partition}, &walk.batch))
        return "is not durable";

    /* A request for a copy of a corrupt batch is for the middle of the log, and names no epoch. */
    bool is_repair = sent->last_fetched_epoch < 0 && sent->fetch_offset < log->end_offset;
    return !is_repair && sent->last_fetched_epoch < walk.batch.leader_epoch ? "has a later epoch than it says"
                                                                            : NULL;
}

static void check_partition(const struct machine *machine, int64_t broker_epoch, struct uuid topic_id,
                            const struct fetch_request_partition *sent)
{
    const struct world *world = machine->world;
    struct node *node = broker_node(machine);
    struct offset_key key = {{topic_id, sent->partition}, sent->current_leader_epoch, machine->number, 0};
    if (!node || sent->fetch_offset <= 0 || sent->current_leader_epoch < 0)
        return;

    bool is_metadata = uuid_eq(topic_id, METADATA_TOPIC_ID);
    const struct plog *log =
        is_metadata ? node->quorum.log : replicas_peek(&node->replicas, topic_id, sent->partition)->log;
    const char *fault = find_fault(machine, log, topic_id, sent, is_metadata || world->plan.flush);
    if (fault && !truth_is_remnant(machine, key.place))
        world_fail(world, "K9", "%s fetches from %lld for %s, and the batch before that %s", machine->host,
                   (long long)sent->fetch_offset, log->dir, fault);

    note_offset(world, key, sent->fetch_offset);
    key.broker_epoch = (int32_t)broker_epoch;
    note_offset(world, key, sent->fetch_offset);
}

void fetch_offsets_check(const struct machine *machine, const struct fetch_request *request)
{
    for (int32_t t = 0; t < request->topics.count; t++)
        for (int32_t p = 0; p < request->topics.items[t].partitions.count; p++)
            check_partition(machine, request->replica_state.replica_epoch, request->topics.items[t].topic_id,
                            &request->topics.items[t].partitions.items[p]);
}
