/* moves.c - see moves.h. */
#include "tests/sim/node/moves.h"

#include "broker/core/controller/policies/places.h"
#include "broker/core/replica/cluster_time.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/node/mistakes.h"
#include "tests/sim/table/table.h"
#include "tests/sim/tier/tier_holds.h"

bool moves_are_identified(const struct world *world)
{
    return plan_has(&world->plan, WITH_WRONG_VOLUMES) || plan_has(&world->plan, WITH_ORDINARY);
}

static bool has_new_place(const struct world *world, const struct machine *machine)
{
    return !moves_are_identified(world) || machine->disk.reboots != machine->reboots_at_start;
}

static bool have_all_moved(const struct world *world)
{
    for (int i = 1; i <= world->plan.nodes; i++)
        if (world->machines[i].process || !has_new_place(world, &world->machines[i]))
            return false;
    return true;
}

void moves_on_node_start(struct machine *machine)
{
    if (have_all_moved(machine->world)) {
        table_on_move(machine->world);
        tier_holds_on_move(machine->world);
    }
    machine->reboots_at_start = machine->disk.reboots;
}

/* A move may share the wait of one that came shortly before it. */
bool move_watch_is_recent(struct move_watch *watch, const struct world *world)
{
    for (int i = 1; i <= world->plan.nodes; i++) {
        int64_t wall_ms = mistakes_wall_ms(&world->machines[i]);
        watch->lowest_ms = wall_ms < watch->lowest_ms ? wall_ms : watch->lowest_ms;
        watch->highest_ms = wall_ms > watch->highest_ms ? wall_ms : watch->highest_ms;
    }
    return watch->highest_ms - watch->lowest_ms < MOVE_DELAY_MS - 2 * MOVE_DELAY_MS / HELD_STATES_MAX;
}

bool move_watch_on_metadata(struct move_watch *watch, const struct world *world,
                            const struct meta_record *record)
{
    const struct node *node =
        record->type == META_BROKER ? broker_node(&world->machines[record->broker.id]) : NULL;
    bool is_first =
        watch->is_pending && node && uuid_eq(node->runtime.incarnation, record->broker.incarnation);
    if (is_first)
        *watch = (struct move_watch){.lowest_ms = INT64_MAX, .highest_ms = INT64_MIN};

    (void)move_watch_is_recent(watch, world);
    return is_first && image_config_set(brokers_image(world), RESOURCE_STORE_HOLDS, STR(PLACES_NAME));
}

bool moves_may_outlast_run(const struct world *world)
{
    for (int a = 1; a <= world->plan.nodes; a++)
        for (int b = 1; b <= world->plan.nodes; b++) {
            int64_t ahead_ms = mistakes_wall_ms(&world->machines[a]) - mistakes_wall_ms(&world->machines[b]);
            if (ahead_ms > MOVE_DELAY_MS && ahead_ms <= CLOCK_IGNORED_MS)
                return true;
        }
    return false;
}
