/*
 * tier_holds.c - when all nodes start in new places at once, the cluster might be a copy of its disks.
 *
 *   O7  the remote segments that it had then stay in the store for the delay, or until a confirmation
 *   H5  in a seed with only ordinary events, the holds end without one
 */
#include "tests/sim/tier/tier_holds.h"

#include "broker/base/metadata/balancing.h"
#include "broker/base/metadata/store_holds.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/controller/ghost.h"
#include "tests/sim/excuses.h"
#include "tests/sim/node/mistakes.h"
#include "tests/sim/node/moves.h"
#include "tests/sim/ordinary/ordinary.h"
#include "tests/sim/table/table.h"

enum { STEP_US = 100000, PATIENCE_US = 60000000, EXPIRY_US = 5000000 };

struct tier_holds {
    struct move_watch watch;
    struct map held; /* The keys of objects. */
};

void tier_holds_begin(struct world *world)
{
    world->truth->holds = mem_zalloc(sizeof *world->truth->holds);
}

void tier_holds_end(struct world *world)
{
    struct tier_holds *self = world->truth->holds;
    map_free(&self->held);
    mem_free(self);
}

/* ---- O7 ---- */

void tier_holds_on_move(const struct world *world)
{
    if (world->plan.tier.is_tiered)
        world->truth->holds->watch.is_pending = true;
}

void tier_holds_on_metadata(const struct world *world, const struct meta_record *record,
                            const struct map *referenced)
{
    struct tier_holds *self = world->truth->holds;
    const void *value;
    struct str key;
    if (!move_watch_on_metadata(&self->watch, world, record))
        return;

    map_free(&self->held);
    for (size_t at = 0; map_next_key(referenced, &at, &key, (void *)&value);)
        map_put_str(&self->held, key, self);
}

void tier_holds_check_removal(const struct world *world, const char *key, int machine)
{
    struct tier_holds *self = world->truth->holds;
    if (map_get_str(&self->held, str_of(key)) && move_watch_is_recent(&self->watch, world))
        world_fail(world, "O7", "n%d deletes %s soon after all nodes have moved", machine, key);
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

static void forget_move(struct world *world)
{
    struct tier_holds *self = world->truth->holds;
    self->watch.is_pending = false;
    map_free(&self->held);
    table_on_confirmation(world);
}

static bool cannot_await_end(const struct world *world)
{
    if (!moves_may_outlast_run(world))
        return false;

    if (image_store_holds(brokers_image(world)))
        excuses_note("P15: clocks that differ prolong the holds, so the operator confirms the store");
    return true;
}

void tier_holds_await_end(struct world *world)
{
    bool confirms = !ordinary_is_on(world) && (world_draw(world, 2) == 0 || cannot_await_end(world));
    world_say(world, confirms ? "--- the operator confirms the store" : "--- the holds have to end");
    if (confirms)
        forget_move(world);

    int64_t until_us = world->now_us + PATIENCE_US;
    while ((confirms && !request_confirmation(world)) || image_store_holds(brokers_image(world))) {
        if (world->now_us > until_us)
            world_fail(world, ordinary_is_on(world) ? "H5" : "P15", "the holds do not end");
        world_run(world, world->now_us + STEP_US);
    }
}
