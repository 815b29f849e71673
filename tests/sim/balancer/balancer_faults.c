/* balancer_faults.c - what gives the balancer work while the other faults go on; see balancer.h. */
#include "tests/sim/balancer/balancer.h"

#include "tests/sim/broker.h"
#include "tests/sim/faults.h"

enum { RETRY_US = 300000, FAILOVER_US = 500000, FAILOVER_PER_MILLE = 300 };

struct machine *balancer_faults_controller(struct world *world)
{
    for (int i = 1; i <= world->plan.controllers; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        if (node && node->quorum.controller &&
            node->quorum.raft.durable.epoch >= world->truth->balancer->controller_epoch)
            return &world->machines[i];
    }
    return NULL;
}

bool balancer_faults_hold_voter(const struct world *world)
{
    const struct balancer_truth *truth = world->truth->balancer;
    return truth && truth->lost && truth->lost <= world->plan.controllers;
}

static void release(struct machine *machine)
{
    machine->stays_down = false;
    if (!machine->process)
        timer_set(&machine->world->events, &machine->start, machine->world->now_us + 1);
}

static void on_join(struct timer *timer)
{
    struct world *world = container_of(timer, struct balancer_truth, join)->world;
    world_say(world, "--- n%d joins the cluster", world->plan.balancer.late);
    release(&world->machines[world->plan.balancer.late]);
}

/* ---- a lost broker or disk ---- */

void balancer_faults_lose(struct balancer_truth *truth, int id)
{
    verify(!truth->lost);
    world_say(truth->world, "--- n%d stays down", id);
    truth->lost = id;
    truth->world->machines[id].stays_down = true;
}

/* The other voters have to be a majority, which one with a new disk or lost records is not part of. */
static bool lose_broker(struct balancer_truth *truth)
{
    struct world *world = truth->world;
    int id = world->plan.nodes - (int)world_draw(world, (uint64_t)world->plan.brokers);
    bool is_needed =
        id <= world->plan.controllers && (world->plan.controllers < 3 || !truth_is_redundant(world));
    if (is_needed || world->machines[id].stays_down || !faults_may_kill(world))
        return false;

    balancer_faults_lose(truth, id);
    process_kill(&world->machines[id]);
    return true;
}

/* What the disk had not synced is gone, as in a power failure. */
static bool fail_disk(struct world *world)
{
    struct machine *machine = &world->machines[world->plan.balancer.failing];
    if (!truth_is_redundant(world) || !faults_may_kill(world))
        return false;

    world_say(world, "--- %s of %s fails", machine->flaw.where, machine->host);
    machine->flaw.at = machine->flaw.seen + 1;
    machine->flaw.lasts = machine->keeps_flaw = true;
    return true;
}

static void on_loss(struct timer *timer)
{
    struct balancer_truth *truth = container_of(timer, struct balancer_truth, loss);
    struct world *world = truth->world;
    if (world->mended)
        return;

    if (!(world->plan.balancer.failing ? fail_disk(world) : lose_broker(truth)))
        timer_set(&world->events, timer, world->now_us + RETRY_US);
}

void balancer_faults_mend(struct balancer_truth *truth)
{
    struct world *world = truth->world;
    struct machine *failing = &world->machines[world->plan.balancer.failing];

    if (failing->keeps_flaw) {
        world_say(world, "--- %s of %s works again", failing->flaw.where, failing->host);
        failing->keeps_flaw = failing->flaw.lasts = false;
        failing->flaw.mended = true;
        process_kill(failing);
    }
    if (truth->lost)
        release(&world->machines[truth->lost]);
    truth->lost = 0;
}

/* ---- failovers ---- */

static void on_failover(struct timer *timer)
{
    struct world *world = container_of(timer, struct balancer_truth, failover)->world;
    struct machine *controller = balancer_faults_controller(world);
    if (world->mended || !controller || !faults_may_kill(world))
        return;

    world_say(world, "--- the controller %s is killed during a move", controller->host);
    process_kill(controller);
}

void balancer_faults_on_move(struct balancer_truth *truth)
{
    struct world *world = truth->world;
    if (world->plan.balancer.fails_over && !timer_is_set(&truth->failover) &&
        world_chance(world, FAILOVER_PER_MILLE))
        timer_set(&world->events, &truth->failover, world->now_us + world_between(world, 1, FAILOVER_US));
}

void balancer_faults_begin(struct world *world)
{
    struct balancer_truth *truth = world->truth->balancer;
    const struct balancer_plan *plan = &world->plan.balancer;
    int64_t chaos_us = (int64_t)world->plan.chaos_ms * 1000;
    if (!truth)
        return;

    truth->join.fire = on_join;
    truth->loss.fire = on_loss;
    truth->failover.fire = on_failover;
    balancer_disks_begin(truth);
    balancer_admin_begin(truth);

    if (plan->late) {
        world->machines[plan->late].stays_down = true;
        timer_set(&world->events, &truth->join, world_between(world, chaos_us / 5, chaos_us * 4 / 5));
    }
    if (plan->failing) {
        world->machines[plan->failing].flaw.kind = FLAW_DEVICE;
        world->machines[plan->failing].flaw.where = "/more";
    }
    if (plan->loses || plan->failing)
        timer_set(&world->events, &truth->loss, world_between(world, chaos_us / 10, chaos_us * 3 / 4));
}
