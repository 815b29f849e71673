/*
 * table_places.c - when all nodes start in new places at once, the cluster might be a copy of its disks.
 *
 *   W7  after that, a table that had a commit is dropped only once the admin client has confirmed it, and so
 *       is any table that the cluster has given up
 */
#include "tests/sim/table/table.h"

/* Without WITH_WRONG_VOLUMES a machine cannot identify its files, so each start is in a new place. */
static bool has_new_place(const struct world *world, const struct machine *machine)
{
    return !plan_has(&world->plan, WITH_WRONG_VOLUMES) ||
           machine->disk.reboots != world->truth->tables->reboots[machine->number];
}

static bool have_all_moved(const struct world *world)
{
    for (int i = 1; i <= world->plan.nodes; i++)
        if (world->machines[i].process || !has_new_place(world, &world->machines[i]))
            return false;
    return true;
}

/* A request from before the move may be committed after it. */
void table_on_node_start(const struct machine *machine)
{
    const struct world *world = machine->world;
    struct table_truth *self = world->truth->tables;
    struct checked_table *table;
    if (!self)
        return;

    bool has_moved = have_all_moved(world);
    self->reboots[machine->number] = machine->disk.reboots;
    for (size_t at = 0; has_moved && map_next(&self->tables, &at, (void *)&table);)
        table->needs_confirmation |= table->record.commit.sequence > 0 && !table->was_requested;
}

void table_on_request(const struct world *world, const struct drop_table_request *request)
{
    struct checked_table *table =
        map_get(&world->truth->tables->tables, &request->table_id, sizeof request->table_id);
    verify(table);

    table->was_requested = true;
    table->was_confirmed |= request->only_confirms;
    table->needs_confirmation &= !request->only_confirms;
}

void table_check_dropped(const struct world *world, const struct checked_table *table)
{
    if (!table->was_confirmed && table->record.role == TABLE_INHERITED)
        world_fail(world, "W7", "%s is dropped after it was given up, and was not confirmed", table->prefix);
    if (table->needs_confirmation && table->record.role == TABLE_CURRENT)
        world_fail(world, "W7", "%s is dropped after all nodes have moved, and was not confirmed",
                   table->prefix);
}
