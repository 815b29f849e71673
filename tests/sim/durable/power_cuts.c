/* power_cuts.c - any set of machines loses power, at any moment; see durable.h. */
#include "storage/journal_format.h"
#include "tests/sim/broker.h"
#include "tests/sim/durable/durable.h"
#include "tests/sim/node/mistakes.h"
#include "tests/sim/storage/platter.h"

enum { BETWEEN_US = 10000000, WRITING_US = 1500000, DOWN_US = 500000, CALM_CUTS_MAX = 3 };

enum moment {
    MOMENT_ROUND,
    MOMENT_SYNC,
    MOMENT_CREATION,
    MOMENT_REPLAY,
    MOMENT_RETIREMENT,
    MOMENT_TRUNCATION,
    MOMENTS
};

static const struct {
    enum disk_call call;
    const char *suffix;
    uint64_t operations; /* The power goes within so many. */
} moments[MOMENTS] = {
    [MOMENT_ROUND] = {DISK_SYNC, "/" JOURNAL_NAME ".tmp", 1}, /* The file was opened by this name. */
    [MOMENT_SYNC] = {DISK_LOOK, "/" JOURNAL_NOTE_NAME, 6},
    [MOMENT_CREATION] = {DISK_CREATE, "/" JOURNAL_NAME ".tmp", 8},
    [MOMENT_REPLAY] = {DISK_LOOK, "/" JOURNAL_NAME, 60},
    [MOMENT_RETIREMENT] = {DISK_REMOVE, "/" JOURNAL_NAME, 10},
    [MOMENT_TRUNCATION] = {DISK_TRUNCATE, ".log", 40},
};

void durable_settings(const struct plan *plan, struct buf *out)
{
    if (plan_has(plan, WITH_DURABLE))
        buf_printf(out, "log.journal.bytes=%d\n", plan->journal_bytes);
    else
        buf_printf(out, "log.write.caching=true\n%s", plan->flush ? "log.flush.interval.messages=1\n" : "");
}

/* As faults.h has it. This may be asked in the middle of a node's work, so it looks at no log. */
static bool may_cut(const struct world *world)
{
    return world->plan.flush && world->truth->rot.machine == 0;
}

/* A bit for each machine, by its number. */
static uint64_t draw_machines(struct world *world)
{
    return world_draw(world, 3) ? prng_next(&world->prng) : UINT64_MAX;
}

static void cut_now(struct world *world, uint64_t machines)
{
    world_say(world, "--- a power cut");
    for (int i = 1; i <= world->plan.nodes; i++)
        if (machines >> i & 1)
            machine_power_off(&world->machines[i]);
}

static void cut_soon(struct machine *first, uint64_t operations)
{
    struct world *world = first->world;
    uint64_t machines = draw_machines(world) | (uint64_t)1 << first->number;

    for (int i = 1; i <= world->plan.nodes; i++) {
        struct machine *machine = &world->machines[i];
        if (!(machines >> i & 1) || !machine->process || machine->process->dead)
            continue;

        machine->fuse = 1 + (int)world_draw(world, operations);
        machine->power_fuse = true;
    }
}

/* No batch here is large enough to bypass the journal. This makes a partition's next few do so. */
static void feign_large_appends(const struct machine *machine)
{
    enum { PER_MILLE = 20, MEAN_BYTES = 200 << 10 };
    const struct node *node = broker_node(machine);
    struct partition *partition;

    for (size_t at = 0; node && map_next(&node->replicas.partitions, &at, &partition);)
        if (world_chance(machine->world, PER_MILLE))
            partition->journal_run.mean_bytes = MEAN_BYTES;
}

void durable_on_call(struct machine *machine, enum disk_call call, const char *path)
{
    struct world *world = machine->world;
    struct durable *self = world->durable;
    if (!self || machine->number > world->plan.nodes)
        return;

    if (self->has_large_appends && call == DISK_SYNC && text_ends_with(path, moments[MOMENT_ROUND].suffix))
        feign_large_appends(machine);
    if (!self->moments || world->mended)
        return;

    for (unsigned i = 0; i < MOMENTS && may_cut(world) && !machine->process->dead; i++) {
        if (!(self->moments >> i & 1) || call != moments[i].call || !text_ends_with(path, moments[i].suffix))
            continue;

        self->moments &= ~(1U << i);
        if (i == MOMENT_SYNC && world->plan.faults[FAULT_SYNC] && world_draw(world, 2)) {
            machine->bad_sync = world_draw(world, 2) ? SYNC_FAILS : SYNC_FAILS_UNHEARD;
        } else {
            world_say(world, "--- a power cut begins at %s of %s", path, machine->host);
            cut_soon(machine, moments[i].operations);
        }
    }
}

static void on_cut(struct timer *timer)
{
    struct durable *self = container_of(timer, struct durable, cut);
    struct world *world = self->world;
    if (world->mended)
        return;

    self->moments |= 1U << world_draw(world, MOMENTS);
    if (may_cut(world) && world_draw(world, 3) == 0)
        cut_now(world, draw_machines(world));
    timer_set(&world->events, timer, world->now_us + world_between(world, 1, BETWEEN_US));
}

void durable_begin(struct world *world)
{
    if (!plan_has(&world->plan, WITH_DURABLE) || !world->plan.fault_ms)
        return;

    struct durable *self = world->durable = mem_alloc(sizeof *self);
    *self = (struct durable){.world = world, .cut.fire = on_cut, .has_large_appends = world_draw(world, 2)};
    timer_set(&world->events, &self->cut, world_between(world, 1, BETWEEN_US));
    durable_changes_begin(self);
}

/* The other replicas have all that the journal had, also if their power goes too. */
static void cut_with_rot(struct durable *self, void (*get_well)(struct world *world))
{
    struct world *world = self->world;
    struct machine *machine = mistakes_any_broker(world);
    mistakes_write_for(world, WRITING_US);
    get_well(world);
    if (!may_cut(world) || world->plan.min_isr < 2 || !truth_is_redundant(world))
        return;

    cut_now(world, draw_machines(world) | (uint64_t)1 << machine->number);
    if (journal_rot(machine)) {
        self->rotten_machine = machine->number;
        platter_forget(world, machine);
    }
    world_run(world, world->now_us + DOWN_US);
    get_well(world);

    if (self->rotten_machine && !self->is_rot_reported)
        world_fail(world, "S6", "%s does not report its corrupt journal", machine->host);
}

void durable_ending(struct world *world, void (*get_well)(struct world *world))
{
    if (!world->durable)
        return;

    for (int64_t left = world_between(world, 1, CALM_CUTS_MAX); left > 0 && may_cut(world); left--) {
        mistakes_write_for(world, world_between(world, 1, WRITING_US));
        if (may_cut(world))
            cut_now(world, draw_machines(world));
        mistakes_write_for(world, DOWN_US);
        get_well(world);
    }
    if (plan_has(&world->plan, WITH_CACHING_CHANGES) && world_draw(world, 2))
        durable_cut_truncation(world->durable, get_well);
    if (plan_has(&world->plan, WITH_BIT_ROT))
        cut_with_rot(world->durable, get_well);
}

void durable_free(struct world *world)
{
    mem_free(world->durable);
    world->durable = NULL;
}
