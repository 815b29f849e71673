/*
 * health.c - is the cluster well? Once nothing goes wrong any more it must become so (P15), and then all
 * nodes must have the same metadata (R6) and all replicas the same bytes (P10).
 */
#include "tests/sim/backup/backup.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/mirror/mirror.h"
#include "tests/sim/truth.h"

#include "common/crc32c.h"
#include "tests/sim/excuses.h"
#include "tests/sim/replica/unclean.h"
#include "tests/sim/table/table.h"
#include "tests/sim/tier/tier.h"

static void add_record(void *context, const struct meta_record *record)
{
    struct buf bytes = {0};
    meta_encode(record, &bytes);
    *(uint64_t *)context +=
        crc32c(0, bytes.data, bytes.size); /* A sum: the order may differ after a snapshot. */
    buf_free(&bytes);
}

static uint64_t sum_of(const struct image *image)
{
    uint64_t sum = 0;
    image_each_record(image, add_record, &sum);
    return sum;
}

/* One with a new disk is not the voter that it was, until it has been taken in again and all know it. */
static bool voters_are_well(struct world *world, struct buf *why)
{
    const struct plan *plan = &world->plan;
    for (int i = 1; plan->faults[FAULT_DISK] && i <= plan->controllers; i++)
        for (int j = 1; j <= plan->controllers; j++) {
            const struct node *voter = broker_node(&world->machines[i]);
            struct raft *raft = &broker_node(&world->machines[j])->quorum.raft;
            const struct raft_voter *known = raft_voter_of(raft, i);
            if (!known || !uuid_eq(known->directory, voter->quorum.raft.config.directory)) {
                buf_printf(why, "n%d has no vote, as far as n%d knows", i, j);
                return false;
            }
        }
    return true;
}

static bool nodes_are_well(struct world *world, const struct node **leader, struct buf *why)
{
    *leader = NULL;
    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        if (!node)
            buf_printf(why, "n%d does not run", i);
        else if (node->runtime.state != NODE_RUNNING ||
                 (node->runtime.roles.broker && !node->runtime.published))
            buf_printf(why, "n%d is in state %d", i, node->runtime.state);
        else if (node->quorum.controller && *leader)
            buf_printf(why, "n%d and n%d are both active controllers", i, (*leader)->runtime.id);
        if (why->size)
            return false;
        if (node->quorum.controller)
            *leader = node;
    }
    if (!*leader)
        buf_printf(why, "there is no active controller");
    return *leader && voters_are_well(world, why);
}

static bool metadata_is_equal(struct world *world, const struct node *leader, struct buf *why)
{
    uint64_t sum = sum_of(leader->view.image);
    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct image *image = broker_node(&world->machines[i])->view.image;
        if (image->next_offset != leader->view.image->next_offset &&
            excused(backup_only_point_follows(world, image),
                    "R6: a node lacks only restore points (also P15)"))
            continue;
        if (image->next_offset != leader->view.image->next_offset) {
            buf_printf(why, "n%d has metadata up to %lld of %lld", i, (long long)image->next_offset,
                       (long long)leader->view.image->next_offset);
            return false;
        }
        if (image != leader->view.image && sum_of(image) != sum)
            world_fail(world, "R6", "n%d and n%d make different things of the same %lld metadata records", i,
                       leader->runtime.id, (long long)image->next_offset);
    }
    return true;
}

/* The history of a promoted topic begins after the mirrored part, whose last markers may have expired. */
static int64_t within_history(const struct world *world, const struct partition *partition, int64_t offset)
{
    const struct committed *first =
        truth_batch(world, (struct place){partition->topic_id, partition->index}, 0);
    return first && first->base > offset && mirror_own_epoch(world, partition->topic) ? first->base : offset;
}

static void compare_replica(struct world *world, const struct machine *machine,
                            const struct partition *partition, struct place place)
{
    struct log_walk walk;
    log_walk_init(&walk, machine, partition->log, partition->log->start_offset);
    for (int64_t next = partition->log->start_offset; log_walk_next(&walk);
         next = batch_next_offset(&walk.batch))
        if (unclean_is_at(world, place))
            unclean_check_final(world->truth->unclean, &walk.batch, machine->host);
        else if (walk.batch.leader_epoch >= mirror_own_epoch(world, partition->topic))
            truth_read(world, place, within_history(world, partition, next), &walk.batch, machine->host);
}

static void describe_followers(struct world *world, const struct topic *topic,
                               const struct meta_partition *state, struct buf *why)
{
    const struct node *node = state->leader < 0 ? NULL : broker_node(&world->machines[state->leader]);
    const struct partition *leader = node ? replicas_find(&node->replicas, topic->id, state->index) : NULL;
    if (!leader || !leader->log)
        return;
    buf_printf(why, "; it ends at %lld and has committed %lld;", (long long)leader->log->end_offset,
               (long long)leader->isr.high_watermark);
    for (int i = 0; i < leader->isr.count; i++)
        buf_printf(why, " %d was heard %lld ms ago at %lld", leader->isr.followers[i].id,
                   (long long)(env_now(node->runtime.env) - leader->isr.followers[i].fetched_ms),
                   (long long)leader->isr.followers[i].end_offset);
}

static bool partition_is_well(struct world *world, const struct topic *topic,
                              const struct meta_partition *state, struct buf *why)
{
    struct place place = {topic->id, state->index};
    int64_t end = truth_end(world, place);
    if (state->leader < 0 || state->isr.count != state->replicas.count || state->adding.count ||
        state->removing.count) {
        buf_printf(why, "%s-%d has the leader %d, and %d of %d replicas are in sync (%d coming, %d going)",
                   topic->name, state->index, state->leader, state->isr.count, state->replicas.count,
                   state->adding.count, state->removing.count);
        describe_followers(world, topic, state, why);
        return false;
    }
    for (int32_t i = 0; i < state->replicas.count; i++) {
        const struct machine *machine = &world->machines[state->replicas.ids[i]];
        const struct partition *partition =
            replicas_find(&broker_node(machine)->replicas, topic->id, state->index);
        if (!partition || !partition->log || partition->log->end_offset != end ||
            partition->isr.high_watermark != end) {
            buf_printf(why, "%s has %s-%d up to %lld, known as committed %lld, of %lld", machine->host,
                       topic->name, state->index,
                       partition && partition->log ? (long long)partition->log->end_offset : -1,
                       partition ? (long long)partition->isr.high_watermark : -1, (long long)end);
            return false;
        }
    }
    return true;
}

bool truth_is_well(struct world *world, struct buf *why)
{
    const struct node *leader;
    struct topic *topic;
    if (!nodes_are_well(world, &leader, why) || !metadata_is_equal(world, leader, why))
        return false;
    if (!rot_is_mended(world, false)) {
        buf_printf(why, "n%d has damaged records in %s", world->truth->rot.machine,
                   truth_name(world, world->truth->rot.place));
        return false;
    }
    for (size_t at = 0; map_next(&leader->view.image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (!partition_is_well(world, topic, &topic->partitions[i], why))
                return false;
    if (!tier_is_well(world, why) || !tables_are_well(world, why))
        return false;
    for (size_t at = 0; map_next(&leader->view.image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            for (int32_t r = 0; r < topic->partitions[i].replicas.count; r++) {
                const struct machine *machine = &world->machines[topic->partitions[i].replicas.ids[r]];
                const struct replicas *replicas = &broker_node(machine)->replicas;
                compare_replica(world, machine, replicas_find(replicas, topic->id, i),
                                (struct place){topic->id, i});
            }
    return true;
}

static bool has_full_isrs(const struct image *image)
{
    const struct topic *topic;

    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (topic->partitions[i].isr.count != topic->partitions[i].replicas.count)
                return false;
    return true;
}

bool truth_is_redundant(struct world *world)
{
    const struct node *leader;
    struct buf why = {0};
    bool good = nodes_are_well(world, &leader, &why);
    buf_free(&why);
    for (int i = 1; good && i <= world->plan.nodes; i++) /* Or it slept, and knows only how things were. */
        good =
            broker_node(&world->machines[i])->quorum.raft.durable.epoch <= leader->quorum.raft.durable.epoch;

    /* A leader with a blocked loop commits metadata that it does not apply. */
    return good && has_full_isrs(leader->view.image) && has_full_isrs(brokers_image(world));
}

int64_t truth_stored(struct world *world)
{
    int64_t stored = 0;
    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        const struct partition *partition;
        for (size_t at = 0; node && map_next(&node->replicas.partitions, &at, &partition);)
            stored += (partition->log ? partition->log->end_offset : 0) +
                      (partition->tier
                           ? tier_remote_end(world, (struct place){partition->topic_id, partition->index})
                           : 0);
    }
    return stored;
}
