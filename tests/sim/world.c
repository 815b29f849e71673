/* world.c - time, chance and the trace; see world.h. */
#include "tests/sim/world.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/bugs.h"
#include "tests/sim/mirror/mirror_groups.h"
#include "tests/sim/ordinary/ordinary.h"
#include "tests/sim/script/script.h"

static void add_machines(struct world *world)
{
    world->plan.lacks_sync_all = !plan_has(&world->plan, WITH_DURABLE);
    world->machine_count = world->plan.nodes + world->plan.clients;
    verify(world->machine_count <= MACHINES_MAX);
    for (int i = 1; i <= world->machine_count; i++) {
        struct machine *machine = &world->machines[i];
        machine->world = world;
        machine->number = i;
        machine->powered = true;
        machine->born_us = -(int64_t)world_draw(world, 1000000000);
        machine->skew_ms = world_between(world, -world->plan.skew_ms, world->plan.skew_ms);
        snprintf(machine->host, sizeof machine->host, "%c%d", i <= world->plan.nodes ? 'n' : 'c',
                 i <= world->plan.nodes ? i : i - world->plan.nodes);
        sim_disk_init(&machine->disk, machine);
        flaw_init(&machine->flaw, &machine->disk.disk);
    }
}

void world_init_script(struct world *world, struct world *parent, const struct script *script)
{
    *world =
        (struct world){.prng = {prng_next(&parent->prng)}, .trace = parent->trace, .broken = parent->broken};
    memcpy(world->name, parent->name, sizeof world->name);

    script_plan(script, parent, &world->plan);
    add_machines(world);

    /* Only a process that starts with a flaw can meet one later. */
    for (int i = 1; i <= world->plan.nodes; i++)
        world->machines[i].flaw.kind = FLAW_SCARCE;
}

void world_init(struct world *world, const struct trial *trial, bool trace)
{
    *world = (struct world){.prng = {trial->seed}, .trace = trace, .hash = 0xcbf29ce484222325};
    trial_print(trial, world->name);
    if (trial->scenario < 0)
        plan_draw(&world->plan, &world->prng);
    else
        scenario_plan(&scenarios[trial->scenario], &world->plan);
    if ((trial->seed & SEED_MIRROR) || plan_has(&world->plan, WITH_MIRROR))
        plan_add_mirror(&world->plan, &world->prng);
    plan_add_source_groups(&world->plan, trial->seed);
    if ((trial->seed & SEED_TIERED) || plan_has(&world->plan, WITH_TIERS))
        plan_add_tiers(&world->plan, &world->prng);
    if (plan_has(&world->plan, WITH_BACKUP))
        plan_add_backup(&world->plan, &world->prng);
    plan_add_producers(&world->plan);
    ordinary_limit_plan(&world->plan);
    if (has_bug(BUG_OUTSIDE_CHANCE))
        world->prng.state += (uint64_t)getpid();
    add_machines(world);
    if (trial->scenario < 0)
        return;
    struct flaw *flaw = &world->machines[1].flaw;
    flaw->kind = trial->kind;
    flaw->lasts = trial->lasts;
    flaw->at = trial->at;
    if (scenarios[trial->scenario].where)
        flaw->where = scenarios[trial->scenario].where;
}

void world_run(struct world *world, int64_t until_us)
{
    for (int64_t next; (next = timers_next(&world->events)) <= until_us;) {
        verify(next >= world->now_us);
        world->now_us = next;
        timers_fire(&world->events, next);
    }
    world->now_us = until_us;
}

uint64_t world_draw(struct world *world, uint64_t limit)
{
    return prng_below(&world->prng, limit);
}

bool world_chance(struct world *world, int per_mille)
{
    return world_draw(world, 1000) < (uint64_t)per_mille;
}

int64_t world_between(struct world *world, int64_t least, int64_t most)
{
    return least + (int64_t)world_draw(world, (uint64_t)(most - least) + 1);
}

int64_t world_wall_ms(const struct world *world)
{
    const int64_t start_ms = 1800000000000;
    return start_ms + world->gap_ms + world->now_us / 1000;
}

void world_note(struct world *world, uint64_t what)
{
    struct prng mixer = {world->hash ^ what};
    world->hash = prng_next(&mixer) ^ (uint64_t)world->now_us;
}

void world_exercise(struct world *world, enum sim_feature feature)
{
    world->exercised |= FEATURE_BIT(feature);
}

void world_say(const struct world *world, const char *format, ...)
{
    if (!world->trace)
        return;
    va_list args;
    va_start(args, format);
    printf("%10.6f ", (double)world->now_us / 1e6);
    vprintf(format, args);
    putchar('\n');
    va_end(args);
}

void world_fail(const struct world *world, const char *invariant, const char *format, ...)
{
    struct buf text = {0};
    const struct script *script = world->plan.script;
    char what[4000];
    va_list args;
    va_start(args, format);
    vsnprintf(what, sizeof what, format, args);
    va_end(args);
    buf_printf(&text, "seed %s broke %s after %.3f s%s%s: %s\n    make sim SEED=%s%s\n", world->name,
               invariant, (double)world->now_us / 1e6, script ? " of the script " : "",
               script ? script->name : "", what, world->name, plan_forced());
    snprintf(world->broken, INVARIANT_TEXT, "%s", invariant);
    fflush(stdout);
    /* In one piece, since others may be writing too. */
    if (write(STDERR_FILENO, text.data, text.size) < 0)
        abort();
    _exit(1);
}
