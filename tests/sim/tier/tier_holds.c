/*
 * tier_holds.c - when all nodes start in new places at once, the cluster might be a copy of its disks.
 *
 *   O7  the remote segments that it had then stay in the store until the operator's confirmation, unless the
 *       retention.ms that it had then lets them expire
 */
#include "tests/sim/tier/tier_holds.h"

#include "broker/metadata/balancing.h"
#include "broker/metadata/store_holds.h"
#include "broker/metadata/tiers.h"
#include "storage/tier.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/controller/ghost.h"
#include "tests/sim/node/mistakes.h"
#include "tests/sim/tier/tier.h"

enum { STEP_US = 100000, PATIENCE_US = 30000000, EXPIRY_US = 5000000 };

struct original { /* A partition, as it was before the move. */
    int64_t start, end, retention_ms;
};

struct tier_holds {
    bool has_moved;       /* No node has registered since, so an earlier controller's records may follow. */
    struct map originals; /* struct place -> struct original */
    struct map held;      /* The keys of objects. */
};

void tier_holds_begin(struct world *world)
{
    world->truth->holds = mem_zalloc(sizeof *world->truth->holds);
}

static void forget_originals(struct tier_holds *self)
{
    struct original *original;
    for (size_t at = 0; map_next(&self->originals, &at, (void *)&original);)
        mem_free(original);
    map_free(&self->originals);
}

void tier_holds_end(struct world *world)
{
    struct tier_holds *self = world->truth->holds;
    forget_originals(self);
    map_free(&self->held);
    mem_free(self);
}

/* ---- O7 ---- */

void tier_holds_on_move(const struct world *world)
{
    if (world->plan.tier.is_tiered)
        world->truth->holds->has_moved = true;
}

static void note_original(const struct world *world, const struct topic *topic, int32_t index)
{
    const struct tier_state state = image_tier_state(brokers_image(world), str_of(topic->name), index);
    const struct place place = {topic->id, index};
    const struct original original = {state.start, state.head.end, tier_retention_ms(world, place)};

    mem_free(
        map_put(&world->truth->holds->originals, &place, sizeof place, mem_copy(&original, sizeof original)));
}

void tier_holds_on_metadata(const struct world *world, const struct meta_record *record)
{
    struct tier_holds *self = world->truth->holds;
    if (!self->has_moved || record->type != META_BROKER)
        return;

    const struct node *node = broker_node(&world->machines[record->broker.id]);
    if (!node || !uuid_eq(node->runtime.incarnation, record->broker.incarnation))
        return;

    const struct topic *topic;
    self->has_moved = false;
    for (size_t at = 0; map_next(&brokers_image(world)->topics, &at, (void *)&topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            note_original(world, topic, i);
}

static bool has_expired(const struct world *world, const struct remote_segment *segment, int64_t retention_ms)
{
    for (int i = 1; i <= world->plan.nodes && retention_ms >= 0; i++)
        if (mistakes_wall_ms(&world->machines[i]) - tier_age_ms(segment) > retention_ms)
            return true;
    return false;
}

void tier_holds_on_given_up(const struct world *world, struct place place,
                            const struct remote_segment *segment, const char *key)
{
    struct tier_holds *self = world->truth->holds;
    const struct original *original = map_get(&self->originals, &place, sizeof place);

    if (original && segment->end > original->start && segment->end <= original->end &&
        !has_expired(world, segment, original->retention_ms))
        map_put_str(&self->held, str_of(key), self);
}

void tier_holds_check_removal(const struct world *world, const char *key, int machine)
{
    if (map_get_str(&world->truth->holds->held, str_of(key)))
        world_fail(world, "O7", "n%d deletes %s after all nodes have moved, and nobody has confirmed it",
                   machine, key);
}

/* ---- the operator ---- */

void tier_holds_shorten_retention(struct world *world)
{
    struct ghost ghost;
    struct incremental_alter_configs_request_config config = {.name = STR("retention.ms"),
                                                              .value = STR("2000")};
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = RESOURCE_TOPIC, .resource_name = str_of(plan_topic(0)), .configs = {&config, 1}};
    const struct incremental_alter_configs_request request = {.resources = {&resource, 1}};
    world_say(world, "--- the operator shortens the retention of %s", plan_topic(0));

    ghost_init(&ghost, mistakes_any_broker(world), BROKER_PORT);
    ghost_is_refused(&ghost, (struct call){.key = API_INCREMENTAL_ALTER_CONFIGS, .version = 1}, &request,
                     KE_NONE);
    ghost_free(&ghost);
    world_run(world, world->now_us + EXPIRY_US);
}

static bool request_confirmation(struct world *world)
{
    struct ghost ghost;
    const struct alter_balancer_request request = {.action = BALANCER_CONFIRM_STORE, .broker_id = -1};

    ghost_init(&ghost, mistakes_any_broker(world), BROKER_PORT);
    ghost_is_refused(&ghost, (struct call){.key = API_ALTER_BALANCER}, &request, KE_NONE);
    bool is_confirmed = ghost.error == KE_NONE;
    ghost_free(&ghost);
    return is_confirmed;
}

void tier_holds_confirm(struct world *world)
{
    struct tier_holds *self = world->truth->holds;
    world_say(world, "--- the operator confirms the store");
    self->has_moved = false;
    forget_originals(self);
    map_free(&self->held);

    int64_t until_us = world->now_us + PATIENCE_US;
    while (!request_confirmation(world) || image_store_holds(brokers_image(world))) {
        if (world->now_us > until_us)
            world_fail(world, "P15", "a confirmation does not end the holds");
        world_run(world, world->now_us + STEP_US);
    }
}
