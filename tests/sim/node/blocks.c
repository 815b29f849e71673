/*
 * blocks.c - see blocks.h.
 *
 *   E2  while a data loop is blocked the quorum keeps its leader, and the broker is not fenced within a
 *       session timeout
 */
#include "tests/sim/node/blocks.h"

#include "tests/sim/broker.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/loops.h"

enum { US_PER_MS = 1000, SHORT_US = 1000000, LONG_US = 15000000, EVERY_US = 6000000, STEP_US = 50000 };
enum { NOTICE_US = 4000000 }; /* For the broker to notice the stall, and the controller to commit. */

static int loop_count(const struct machine *machine)
{
    const struct node *node = broker_node(machine);
    return node ? node->loops.started : 0;
}

static void block_any_loop(struct world *world, struct machine *machine, int64_t us)
{
    int number = 1 + (int)world_draw(world, (uint64_t)loop_count(machine));
    world_say(world, "--- loop %d of %s is blocked for %lld ms", number, machine->host,
              (long long)us / US_PER_MS);
    sim_block_loop(machine->process, number, us);
}

static void on_timer(struct timer *timer)
{
    struct world *world = container_of(timer, struct world, block);
    if (world->mended)
        return;

    struct machine *machine = &world->machines[1 + world_draw(world, (uint64_t)world->plan.nodes)];
    int64_t us = world_between(world, 1, world_draw(world, 4) ? SHORT_US : LONG_US);
    int64_t left_us = (int64_t)world->plan.chaos_ms * US_PER_MS - world->now_us;
    if (loop_count(machine) && left_us > 0)
        block_any_loop(world, machine, us < left_us ? us : left_us);
    timer_set(&world->events, timer, world->now_us + world_between(world, 1, EVERY_US));
}

void blocks_begin(struct world *world)
{
    world->block.fire = on_timer;
    if (world->plan.blocks)
        timer_set(&world->events, &world->block, world_between(world, 1, EVERY_US));
}

void blocks_outlast_session(struct world *world, struct machine *leader)
{
    struct machine *machine = loop_count(leader) ? leader : &world->machines[world->plan.nodes];
    const struct raft *raft = &broker_node(leader)->quorum.raft;
    int32_t epoch = raft->durable.epoch;
    int64_t begun_us = world->now_us, session_us = (int64_t)world->plan.session_ms * US_PER_MS;
    int64_t span_us = 2 * session_us + NOTICE_US;
    if (!loop_count(machine))
        return;

    block_any_loop(world, machine, span_us + STEP_US);
    world->quiet = false;
    for (; world->now_us < begun_us + span_us; world_run(world, world->now_us + STEP_US)) {
        if (raft->role != RAFT_LEADER || raft->durable.epoch != epoch)
            world_fail(world, "E2", "a data loop of %s is blocked, and %s no longer leads the quorum",
                       machine->host, leader->host);
        if (world->now_us < begun_us + session_us &&
            !image_broker_alive(brokers_image(world), machine->number))
            world_fail(world, "E2", "%s is fenced before its loop has been blocked for a session",
                       machine->host);
    }
    world->quiet = true;

    if (image_broker_alive(brokers_image(world), machine->number))
        world_fail(world, "E3", "a data loop of %s has been blocked for two sessions, and it is not fenced",
                   machine->host);
    world_exercise(world, WITH_BLOCKED_LOOP);
}
