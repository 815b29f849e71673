/* moves.c - see moves.h. */
#include "tests/sim/node/moves.h"

#include "tests/sim/table/table.h"
#include "tests/sim/tier/tier_holds.h"

/* Without WITH_WRONG_VOLUMES a machine cannot identify its files, so each start is in a new place. */
static bool has_new_place(const struct world *world, const struct machine *machine)
{
    return !plan_has(&world->plan, WITH_WRONG_VOLUMES) || machine->disk.reboots != machine->reboots_at_start;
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
