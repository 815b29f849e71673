/* script.c - which scripts a seed runs, and on what cluster; see script.h. */
#include "tests/sim/script/script.h"

#include <stdio.h>
#include <stdlib.h>

enum { SCRIPTS_PER_SEED = 4 };

static const struct script *script_at(size_t index)
{
    const struct script *const lists[] = {group_scripts, share_scripts,    schema_scripts, backup_scripts,
                                          move_scripts,  undelete_scripts, rights_scripts, guard_scripts};

    for (size_t i = 0; i < countof(lists); i++)
        for (const struct script *script = lists[i]; script->name; script++)
            if (index-- == 0)
                return script;
    return NULL;
}

static const struct script *script_named(const char *name)
{
    for (size_t i = 0; script_at(i); i++)
        if (strcmp(script_at(i)->name, name) == 0)
            return script_at(i);

    fprintf(stderr, "SCRIPT: there is no script %s. Use all, or one of these:\n", name);
    for (size_t i = 0; script_at(i); i++)
        fprintf(stderr, "  %s\n", script_at(i)->name);
    exit(2);
}

void script_check_forced(void)
{
    const char *name = plan_forced_script();
    if (name && strcmp(name, "all") != 0)
        script_named(name);
}

const struct script *script_draw(struct world *world, size_t index)
{
    const char *name = plan_forced_script();
    if (name && strcmp(name, "all") == 0)
        return script_at(index);
    if (name)
        return index ? NULL : script_named(name);

    size_t usual_count = 0, guard_count = 0;
    while (script_at(usual_count) != guard_scripts)
        usual_count++;
    while (guard_scripts[guard_count].name)
        guard_count++;

    size_t drawn_count = plan_has(&world->plan, WITH_SCRIPTED_FAULTS) ? SCRIPTS_PER_SEED : 0;
    if (index < drawn_count)
        return script_at(world_draw(world, usual_count));
    if (index == drawn_count && plan_has(&world->plan, WITH_GUARDS))
        return &guard_scripts[world_draw(world, guard_count)];
    return NULL;
}

void script_plan(const struct script *script, struct world *parent, struct plan *plan)
{
    scenario_plan(&(struct scenario){0}, plan);
    plan->script = script;
    plan->features = FEATURE_BIT(WITH_CLEAN_SHUTDOWNS);
    plan->brokers = plan->replicas = 3;
    plan->nodes = plan->controllers + plan->brokers;
    plan->min_isr = 2;
    plan->heartbeat_ms = 300;
    plan->session_ms = plan->lag_ms = 1000;
    plan->leader_ms = 2000;

    plan->loops = parent->plan.loops;
    plan->fetchers = 1;
    plan->features |= parent->plan.features & FEATURE_BIT(WITH_DURABLE);
    plan->flush = parent->plan.flush || plan_has(plan, WITH_DURABLE);
    plan->journal_bytes = parent->plan.journal_bytes;
    plan->turn_max_us = parent->plan.turn_max_us;
    plan->delay_max_us = plan->delay_min_us * world_between(parent, 2, 20);
    plan->sync_max_us = plan->sync_min_us * world_between(parent, 2, 50);

    if (script->adjust)
        script->adjust(plan, &parent->prng);
}

void script_perform(struct world *world, void (*get_well)(struct world *world))
{
    struct script_run run = {.world = world, .get_well = get_well};
    while (!script_partition(&run, SCRIPT_TOPIC) || truth_end(world, script_place(&run, SCRIPT_TOPIC)) < 20)
        script_retry(&run, "the first records");
    world->quiet = world->mended = true;
    get_well(world);

    world->plan.script->run(&run);
    script_mend(&run);
    if (!world->plan.lossy_topic)
        get_well(world);

    script_end_calls(&run);
    arena_free(&run.arena);
}
