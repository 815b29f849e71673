/* tier_ending.c - what a seed with tiered storage ends with; see tier.h. */
#include "broker/core/replica/tiered.h"
#include "tests/sim/api/feed.h"
#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/node/mistakes.h"
#include "tests/sim/replica/log_dirs.h"
#include "tests/sim/tier/store.h"
#include "tests/sim/tier/tier.h"
#include "tests/sim/tier/tier_holds.h"

#include <stdio.h>

enum { STEP_US = 100000, WRITING_US = 2000000, PATIENCE_US = 90000000 };

static void write_for(struct world *world, int64_t us)
{
    world->quiet = false;
    world_run(world, world->now_us + us);
    world->quiet = true;
}

/* ---- a dead store ---- */

/* Those that need nothing from the store. */
static bool tail_readers_are_done(const struct world *world, struct buf *why)
{
    for (int i = world->plan.nodes + 1; i <= world->machine_count; i++) {
        const struct machine *machine = &world->machines[i];
        const struct client *client = (const struct client *)(const void *)machine->process;
        for (size_t p = 0; client_role(machine) == &reader_role && p < client->partitions.count; p++) {
            const struct lane *lane = client->partitions.items[p]->state;
            struct place place = lane->known->place;
            if (lane->next >= tier_remote_end(world, place) && lane->next < truth_end(world, place)) {
                buf_printf(why, "the reader %s stands at %lld of %s", machine->host, (long long)lane->next,
                           truth_name(world, place));
                return false;
            }
        }
    }
    return true;
}

static bool any_replica_lacks_producers(const struct world *world)
{
    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        const struct partition *partition;
        for (size_t at = 0; node && map_next(&node->replicas.partitions, &at, &partition);)
            if (partition->role == PARTITION_LEADER && tiered_lacks_producers(partition))
                return true;
    }
    return false;
}

/* A leader whose producer snapshots were spoiled takes no idempotent batch until it has the store's. */
static void await_producers(struct world *world)
{
    for (int64_t until_us = world->now_us + PATIENCE_US; any_replica_lacks_producers(world);) {
        if (world->now_us > until_us)
            world_fail(world, "P15", "a leader does not load its producer state from the store");
        world_run(world, world->now_us + STEP_US);
    }
}

static void lose_store(struct world *world)
{
    struct buf why = {0};
    await_producers(world);
    store_set_dead(world, true);
    write_for(world, WRITING_US);
    int64_t until_us = world->now_us + PATIENCE_US, most_read = 0, first_until_us = until_us;
    for (; !writers_are_done(world, &why) || !tail_readers_are_done(world, &why); why.size = 0) {
        if (readers_offset_sum(world) > most_read) { /* Some plans fetch one batch at a time. */
            most_read = readers_offset_sum(world);
            until_us = world->now_us + PATIENCE_US;
        }
        if (world->now_us > until_us)
            world_fail(world, "P15", "the store is down, and %.*s", (int)why.size, (char *)why.data);
        if (world->now_us > first_until_us)
            excuses_note("P15: clients got more time without the store while readers made progress");
        world_run(world, world->now_us + STEP_US);
    }
    buf_free(&why);
    store_set_dead(world, false);
}

/* ---- an unclean election ---- */

static void kill_all(struct world *world)
{
    for (int i = 1; i <= world->plan.nodes; i++)
        process_kill(&world->machines[i]);
}

/* It is cut off from the other nodes while producers write, so it may keep records that nobody else gets. */
static void leave_behind(struct world *world, struct machine *machine)
{
    world_say(world, "--- %s is left behind", machine->host);
    for (int i = 1; i <= world->plan.nodes; i++)
        world->links[machine->number][i].cut = world->links[i][machine->number].cut = i != machine->number;
    write_for(world, WRITING_US / 4);
    process_kill(machine);
    timer_cancel(&world->events, &machine->start);
    memset(world->links, 0, sizeof world->links);
    write_for(world, WRITING_US);
}

static bool is_all_uploaded(const struct world *world, struct place place)
{
    struct buf why = {0};
    bool done = writers_are_done(world, &why);
    buf_free(&why);
    return done && truth_topic(world, place) && !truth_may_go_on(world, place) &&
           tier_remote_end(world, place) == truth_end(world, place);
}

/* A tiered partition; NULL: chance has found none. */
static const struct meta_partition *any_partition(struct world *world)
{
    const char *name = plan_topic((int)world_draw(world, (uint64_t)world->plan.topics));
    const struct topic *topic = image_topic(brokers_image(world), str_of(name));
    const struct meta_partition *state =
        topic ? &topic->partitions[world_draw(world, (uint64_t)topic->partition_count)] : NULL;
    return state && state->leader > 0 && tier_remote_end(world, (struct place){topic->id, state->index})
               ? state
               : NULL;
}

/*
 * When the store has all that is committed, every replica loses its directory, except perhaps an outdated
 * one. The operator accepts that, and whichever replica is elected, no record is lost.
 */
static void lose_replicas(struct world *world)
{
    const struct meta_partition *state = any_partition(world);
    if (!state || world->plan.faults[FAULT_ROT] || world->plan.tier.switches)
        return;
    struct place place = {state->topic_id, state->index};
    struct machine *outdated = &world->machines[state->leader];
    if (world->plan.replicas < 3 || (world->plan.controllers < 3 && state->leader == 1) ||
        world_draw(world, 3) == 0)
        outdated = NULL;
    if (outdated)
        leave_behind(world, outdated);
    for (int64_t until_us = world->now_us + PATIENCE_US / 3;
         !is_all_uploaded(world, place) && world->now_us < until_us;)
        world_run(world, world->now_us + STEP_US);
    bool is_lost = is_all_uploaded(world, place);
    if (is_lost) {
        struct str name = str_of(truth_name(world, place));
        world_say(world, "--- all nodes are killed, and lose %s", name.data);
        tier_note_loss(world, place);
        kill_all(world);
        for (int i = 1; i <= world->plan.nodes; i++)
            if (&world->machines[i] != outdated)
                log_dirs_lose_replica(&world->machines[i], name);
    }
    if (outdated)
        timer_set(&world->events, &outdated->start, world->now_us + 1);
    world_run(world, world->now_us + STEP_US);
    if (is_lost)
        mistakes_accept_loss(world, place);
}

void tier_ending(struct world *world, void (*get_well)(struct world *world))
{
    if (!world->store)
        return;
    get_well(world);
    if (world_draw(world, 3) == 0) {
        lose_store(world);
        get_well(world);
    }
    if (!plan_has(&world->plan, WITH_ORDINARY) && world_draw(world, 2) == 0) {
        lose_replicas(world);
        get_well(world);
        write_for(world, WRITING_US / 4);
        get_well(world);
    }
    /* What arrives after a leader's sweep stays for a day, or until the next leader's. */
    while (!store_is_settled(world))
        world_run(world, world->now_us + STEP_US);
    world_say(world, "--- all nodes are killed, and have to sweep the store");
    kill_all(world);
    store_settle(world);

    bool may_shorten = world->plan.tier.is_tiered && world->plan.trim;
    if (may_shorten && world_draw(world, 3) == 0) {
        get_well(world);
        tier_holds_shorten_retention(world);
    }
    tier_expect_sweep(world, get_well);
}
