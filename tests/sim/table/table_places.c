/*
 * table_places.c - when all nodes start in new places at once, the cluster might be a copy of its disks.
 *
 *   W7  the files that a table had then stay in the store for the delay, or until the operator confirms it;
 *       a table that the cluster has given up waits after its drop
 */
#include "tests/sim/table/table.h"

void table_on_move(const struct world *world)
{
    if (world->truth->tables)
        world->truth->tables->move.is_pending = true;
}

static void set_held(struct table_truth *self, bool holds)
{
    struct checked_table *table;
    for (size_t at = 0; map_next(&self->tables, &at, (void *)&table);)
        table->held_sequence =
            holds && table->record.role == TABLE_CURRENT ? table->record.commit.sequence : 0;
}

void table_watch_move(const struct world *world, const struct meta_record *record)
{
    if (move_watch_on_metadata(&world->truth->tables->move, world, record))
        set_held(world->truth->tables, true);
}

void table_on_confirmation(const struct world *world)
{
    if (!world->truth->tables)
        return;

    world->truth->tables->move.is_pending = false;
    set_held(world->truth->tables, false);
}

void table_check_dropping(const struct world *world, const struct checked_table *table)
{
    if (table->record.role == TABLE_INHERITED && table->record.commit.sequence > 0)
        world_fail(world, "W7", "%s was given up, and its files do not wait after its drop", table->prefix);
}

void table_check_held(const struct world *world, const struct checked_table *table, const char *key,
                      struct object_name name)
{
    const struct named_object *object = map_get_str(&world->truth->tables->objects, str_of(key));
    bool is_held =
        object && name.sequence <= table->held_sequence && object->last_sequence >= table->held_sequence;

    if (is_held && move_watch_is_recent(&world->truth->tables->move, world))
        world_fail(world, "W7", "%s is removed soon after all nodes have moved", key);
}
