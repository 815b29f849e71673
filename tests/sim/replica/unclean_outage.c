/*
 * unclean_outage.c - the outages that leave only outdated replicas to elect; see unclean.h.
 *
 *   NONE      -> FOLLOWERS   The ISR is full. All replicas that the leader can do without are isolated.
 *   FOLLOWERS -> ISR         Records are committed without them. They return, and the ISR is isolated.
 *   ISR       -> NONE        Another replica has led for a while.
 *   ISR       -> ISR         Or it is isolated in turn, before the former ISR has heard of its records.
 *   any       -> NONE        It takes too long, or the faults end.
 *
 * Clients still reach an isolated node, so a deposed leader may go on committing.
 */
#include "tests/sim/replica/unclean.h"

enum { STEP_US = 100000, TIMEOUT_US = 25000000 };

static void set_links(struct unclean *unclean, bool cut)
{
    struct world *world = unclean->world;
    for (int32_t i = 0; i < unclean->isolated.count; i++)
        for (int id = unclean->isolated.ids[i], other = 1; other <= world->plan.nodes; other++)
            if (!ids_has(&unclean->isolated, other))
                world->links[id][other].cut = world->links[other][id].cut = cut;
}

static void isolate(struct unclean *unclean, const struct id_list *nodes)
{
    set_links(unclean, false);
    unclean->isolated = *nodes;
    unclean->outage_until_us = unclean->world->now_us + TIMEOUT_US;
    for (int32_t i = 0; i < nodes->count; i++)
        world_say(unclean->world, "--- n%d is isolated for the sake of u0-0", nodes->ids[i]);
}

static void begin_outage(struct unclean *unclean, const struct meta_partition *state)
{
    struct id_list followers = state->replicas;
    ids_remove(&followers, state->leader);
    followers.count -= unclean->min_isr - 1;

    isolate(unclean, &followers);
    unclean->lacked_offset = unclean_latest(unclean)->end + world_between(unclean->world, 0, 30);
    unclean->outage = OUTAGE_FOLLOWERS;
}

static void end_outage(struct unclean *unclean)
{
    isolate(unclean, &(struct id_list){0});
    unclean->outage = OUTAGE_NONE;
}

static void advance(struct unclean *unclean)
{
    struct world *world = unclean->world;
    const struct meta_partition *state = unclean_state(unclean);
    const struct branch *committed = unclean_latest(unclean)->committed;
    bool has_leader = state->leader > 0 && !ids_has(&unclean->isolated, state->leader);
    bool is_over = unclean->outage == OUTAGE_ISR && has_leader && world_chance(world, 60);

    if (is_over && world_chance(world, 400)) {
        isolate(unclean, &state->isr);
    } else if (is_over || world->now_us > unclean->outage_until_us) {
        end_outage(unclean);
    } else if (unclean->outage == OUTAGE_FOLLOWERS && committed &&
               committed->batch.base >= unclean->lacked_offset) {
        isolate(unclean, &state->isr);
        unclean->outage = OUTAGE_ISR;
    }

    set_links(unclean, true); /* The end of another fault may have restored them. */
}

static void on_step(struct timer *timer)
{
    struct unclean *unclean = container_of(timer, struct unclean, step);
    struct world *world = unclean->world;
    const struct meta_partition *state = unclean_state(unclean);
    if (world->mended) {
        end_outage(unclean);
        return;
    }

    if (unclean->outage)
        advance(unclean);
    else if (state && state->isr.count == state->replicas.count && world_chance(world, 25))
        begin_outage(unclean, state);
    timer_set(&world->events, timer, world->now_us + STEP_US);
}

void unclean_outages_begin(struct unclean *unclean)
{
    struct world *world = unclean->world;
    const struct plan *plan = &world->plan;
    bool quorum_survives_two = plan->controllers == 5 || plan->nodes == plan->controllers + plan->brokers;
    unclean->replica_count = quorum_survives_two ? 3 : 2;
    unclean->min_isr = (int)world_between(world, 1, unclean->replica_count - 1);

    unclean->step.fire = on_step;
    timer_set(&world->events, &unclean->step, STEP_US);
}

bool unclean_ending(struct world *world)
{
    struct unclean *unclean = world->truth->unclean;
    if (!unclean || unclean->has_lost)
        return false;

    begin_outage(unclean, unclean_state(unclean));
    for (advance(unclean); unclean->outage; advance(unclean))
        world_run(world, world->now_us + STEP_US);
    return true;
}
