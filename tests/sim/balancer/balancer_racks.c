/*
 * balancer_racks.c - whole racks are cut off, and where new partitions go meanwhile (B6); see balancer.h.
 *
 *   B6  a new partition has no replica on a cordoned broker, and min.insync.replicas in sync if that many
 *       brokers are present; then no replica counts as eligible; two replicas share a rack while another rack
 *       has none only if that one is absent, and writes need all present replicas
 */
#include "tests/sim/balancer/balancer.h"

#include "broker/base/metadata/cordons.h"
#include "broker/base/metadata/min_isr.h"
#include "broker/base/metadata/reach.h"
#include "common/minmax.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"

enum { RACK_CUT_PER_MILLE = 400 };

uint64_t balancer_racks_draw_cut(struct world *world)
{
    int racks = balancer_plan_racks(&world->plan);
    bool has_cuts = world->plan.faults[FAULT_ISOLATE] || world->plan.faults[FAULT_HALVES];
    if (!racks || !has_cuts || !world_chance(world, RACK_CUT_PER_MILLE))
        return 0;

    int rack = (int)world_draw(world, (uint64_t)racks);
    uint64_t nodes = 0;
    world_say(world, "--- the rack r%d is cut off", rack);
    for (int id = 1; id <= world->plan.nodes; id++)
        nodes |= id % racks == rack ? broker_bit(id) : 0;
    return nodes;
}

static uint64_t rack_bit(const struct meta_broker *broker)
{
    return broker && broker->rack.size > 0 ? broker_bit(broker->rack.data[broker->rack.size - 1] - '0') : 0;
}

static uint64_t racks_of(const struct image *image, const struct id_list *ids)
{
    uint64_t racks = 0;
    for (int32_t i = 0; i < ids->count; i++)
        racks |= rack_bit(image_broker(image, ids->ids[i]));
    return racks;
}

int32_t balancer_racks_count(const struct image *image, const struct id_list *ids)
{
    return __builtin_popcountll(racks_of(image, ids));
}

/* ---- B6 ---- */

void balancer_racks_on_request(struct balancer_truth *truth, int16_t key, const void *request)
{
    const struct create_topics_request *creation = request;
    const struct create_partitions_request *growth = request;

    for (int32_t i = 0; key == API_CREATE_TOPICS && i < creation->topics.count; i++)
        if (creation->topics.items[i].assignments.count > 0)
            map_put_str(&truth->placed_by_hand, creation->topics.items[i].name, truth);
    for (int32_t i = 0; key == API_CREATE_PARTITIONS && i < growth->topics.count; i++)
        if (growth->topics.items[i].assignments.count > 0)
            map_put_str(&truth->placed_by_hand, growth->topics.items[i].name, truth);
}

/* By the committed metadata and the file of any node, which all have the same value. 0: no node runs. */
static int32_t find_min_isr(const struct world *world, const struct topic *topic,
                            const struct meta_partition *state)
{
    for (int id = 1; id <= world->plan.nodes; id++) {
        const struct node *node = broker_node(&world->machines[id]);
        if (!node)
            continue;

        struct settings settings = node->view.settings;
        settings.image = (struct image *)brokers_image(world);
        return min_of(min_isr_needed(&settings, topic, state), state->replicas.count);
    }
    return 0;
}

struct open_brokers {
    int32_t present, present_replicas;
    uint64_t racks, present_racks;
};

static struct open_brokers survey(const struct world *world, const struct topic *topic,
                                  const struct meta_partition *state)
{
    const struct image *image = brokers_image(world);
    const struct image_broker *entry;
    struct open_brokers open = {0};

    for (size_t at = 0; map_next(&image->brokers, &at, &entry);) {
        const struct meta_broker *broker = &entry->info;
        bool has_replica = ids_has(&state->replicas, broker->id);
        if (broker_is_cordoned(image, broker) && has_replica)
            world_fail(world, "B6", "%s-%d is placed on the cordoned n%d", topic->name, state->index,
                       broker->id);
        if (broker_is_cordoned(image, broker))
            continue;

        open.racks |= rack_bit(broker);
        if (broker->fenced || broker->in_shutdown || broker->in_maintenance ||
            broker_reach(image, broker->id) == REACH_NO)
            continue;
        open.present++;
        open.present_replicas += has_replica;
        open.present_racks |= rack_bit(broker);
    }
    return open;
}

void balancer_racks_check_new(const struct balancer_truth *truth, const struct meta_partition *state)
{
    const struct world *world = truth->world;
    const struct image *image = brokers_image(world);
    const struct topic *topic = image_topic_by_id(image, state->topic_id);
    if (!balancer_plan_racks(&world->plan) || map_get_str(&truth->placed_by_hand, str_of(topic->name)))
        return;

    int32_t min_isr = find_min_isr(world, topic, state);
    if (!min_isr)
        return;

    struct open_brokers open = survey(world, topic, state);
    if (state->isr.count < min_of(min_isr, open.present))
        world_fail(world, "B6", "%s-%d begins with %d in sync and needs %d, and %d brokers are present",
                   topic->name, state->index, state->isr.count, min_isr, open.present);
    if (state->isr.count >= min_isr && (state->eligible.count || state->last_eligible.count))
        world_fail(world, "B6", "%s-%d takes writes, and counts on an absent replica", topic->name,
                   state->index);

    uint64_t racks = racks_of(image, &state->replicas);
    if (open.racks != open.present_racks)
        world_say(world, "%s-%d begins in the racks %llx, and %llx are present", topic->name, state->index,
                  (unsigned long long)racks, (unsigned long long)open.present_racks);

    uint64_t possible = open.present_replicas > min_isr ? open.racks : open.present_racks;
    if (__builtin_popcountll(racks) < state->replicas.count && (possible & ~racks))
        world_fail(world, "B6", "the %d replicas of %s-%d begin in the racks %llx of %llx",
                   state->replicas.count, topic->name, state->index, (unsigned long long)racks,
                   (unsigned long long)possible);
}
