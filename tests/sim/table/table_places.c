/*
 * table_places.c - when all nodes start in new places at once, the cluster might be a copy of its disks.
 *
 *   W7  after that, a table that had a commit is dropped only once the admin client has confirmed it, and so
 *       is any table that the cluster has given up
 */
#include "tests/sim/table/table.h"

/* A request from before the move may be committed after it. */
void table_on_move(const struct world *world)
{
    struct table_truth *self = world->truth->tables;
    struct checked_table *table;
    for (size_t at = 0; self && map_next(&self->tables, &at, (void *)&table);)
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
