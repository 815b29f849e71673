/*
 * table_shared.c - with `guards`, the operator drops tables that another copy of the cluster may need.
 *
 * Either that copy has taken the tables over, and goes on renewing its claim. Or a copy has given up the
 * cluster's present tables, and has left its lost claim in the store.
 *
 *   W6  such a drop is cancelled, and removes no file that a kept snapshot names
 */
#include "tests/sim/controller/brokers.h"
#include "tests/sim/rare/rare.h"
#include "tests/sim/table/table.h"

enum { STEP_US = 300000, PATIENCE_US = 120000000 };

/* One of the plan's topics, with this role and a commit. NULL: there is none. */
static struct checked_table *find_written(const struct world *world, enum table_role role)
{
    const struct image *image = brokers_image(world);
    struct checked_table *table;

    for (size_t at = 0; map_next(&world->truth->tables->tables, &at, (void *)&table);) {
        const struct topic *topic = image_topic_by_id(image, table->record.topic_id);
        if (table->record.role == role && table->record.commit.sequence > 0 && !table->was_dropping &&
            topic && plan_has_topic(topic->name))
            return table;
    }
    return NULL;
}

static void drop_in_vain(struct world *world, struct checked_table *table, bool renews)
{
    struct table_truth *self = world->truth->tables;
    const char *topic = image_topic_by_id(brokers_image(world), table->record.topic_id)->name;
    char name[TOPIC_NAME_MAX + 1];
    text_join(name, sizeof name, str_of(topic), "");
    world_say(world, "--- the operator drops %s, which another copy may need", table->prefix);
    table->is_shared = true;

    struct table_record record;
    for (int64_t until_us = world->now_us + PATIENCE_US;
         !table->was_dropping || table->record.role != TABLE_INHERITED;) {
        if (!image_table(brokers_image(world), table->record.id, &record))
            world_fail(world, "W6", "%s is dropped, and another copy of the cluster may need it",
                       table->prefix);
        if (world->now_us > until_us)
            world_fail(world, "P15", "the drop of %s is not cancelled", table->prefix);

        if (renews)
            table_renew_other_claim(world);
        if (record.role == TABLE_CURRENT && topic_wants_table(brokers_image(world), str_of(name)))
            table_admin_switch(self, name, "false");
        else if (record.role == TABLE_CURRENT || record.role == TABLE_INHERITED)
            table_admin_drop(self, &record);
        world_run(world, world->now_us + STEP_US);
    }
    rare_exercise(world, WITH_GUARDS);
}

/* Clocks that differ prolong the wait of a drop. */
void table_shared_ending(struct world *world, void (*get_well)(struct world *world))
{
    struct table_truth *self = world->truth->tables;
    if (!self || !plan_has(&world->plan, WITH_GUARDS) || moves_may_outlast_run(world))
        return;

    get_well(world);
    table_claim_as_other_copy(world);
    get_well(world);
    if (!self->has_other_copy)
        return;

    timer_cancel(&world->events, &self->change);
    bool renews = rare_draw(world, 2);
    struct checked_table *table = find_written(world, renews ? TABLE_INHERITED : TABLE_CURRENT);
    if (table && !renews)
        table_leave_lost_claim(world);
    if (table)
        drop_in_vain(world, table, renews);
}
