/* faults.c - see faults.h. */
#include "tests/sim/faults.h"

#include "broker/coordinators/coordinator/owners.h"
#include "broker/coordinators/txn/txn.h"
#include "tests/sim/aimed/aimed.h"
#include "tests/sim/balancer/balancer.h"
#include "tests/sim/broker.h"
#include "tests/sim/client.h"
#include "tests/sim/late.h"
#include "tests/sim/node/blocks.h"
#include "tests/sim/node/mistakes.h"
#include "tests/sim/rare/rare.h"
#include "tests/sim/replica/log_dirs.h"

/* ---- starting and starting again ---- */

static void start(struct timer *timer)
{
    struct machine *machine = container_of(timer, struct machine, start);
    const struct plan *plan = &machine->world->plan;
    if (machine->stays_down)
        return;

    machine_power_on(machine);
    if (machine->number <= plan->nodes)
        broker_start(machine);
    else
        client_role(machine)->start(machine);
}

/*
 * What was not flushed is gone with the power, and there fewer times than may_die() had counted on when it
 * let other fuses be lit.
 */
static void put_out_fuses(struct world *world)
{
    for (int i = 1; i <= world->plan.nodes; i++) {
        world->machines[i].fuse = 0;
        world->machines[i].bad_sync = SYNC_GOOD;
    }
}

static void on_end(struct machine *machine)
{
    struct world *world = machine->world;
    static const int64_t most_ms[] = {20, 500, 5000, 20000};
    if (!machine->powered && !world->plan.flush)
        put_out_fuses(world);
    int64_t pause_ms = (int64_t)world_draw(
        world,
        (uint64_t)most_ms[world->mended || !world->plan.fault_ms ? 0 : world_draw(world, countof(most_ms))]);
    if (machine->number <= world->plan.nodes)
        truth_restart(world, machine);
    else if (!client_role(machine)->returns)
        return;
    timer_set(&world->events, &machine->start, world->now_us + 1 + pause_ms * 1000);
}

/* ---- what may die now ---- */

/* Every node runs and every replica is in sync: what the page caches hold is there several times. */
static bool may_die(struct world *world, bool power)
{
    if (!rot_is_mended(world, true))
        return false;
    if (world->plan.flush)
        return true;
    if (power && world->plan.min_isr < 2)
        return false;
    for (int i = 1; i <= world->plan.nodes; i++)
        if (world->machines[i].power_fuse)
            return false; /* That one is about to go. */
    if (world->fragile || power) {
        if (!truth_is_redundant(world))
            return false;
        world->fragile = false;
    }
    return true;
}

bool faults_may_kill(struct world *world)
{
    return may_die(world, false);
}

bool faults_may_lose_records(struct world *world)
{
    if (world->plan.min_isr < 2 || !truth_is_redundant(world) || !may_die(world, true))
        return false;

    world->fragile |= !world->plan.flush;
    return true;
}

static void kill_one(struct world *world, struct machine *machine, bool power)
{
    if (!may_die(world, power))
        return;
    world->fragile |= power && !world->plan.flush;
    if (power)
        machine_power_off(machine);
    else
        process_kill(machine);
}

void faults_crash(struct machine *machine, bool power)
{
    kill_one(machine->world, machine, power);
}

static void kill_all(struct world *world, bool power)
{
    if (!may_die(world, false) || (power && !world->plan.flush))
        return;
    for (int i = 1; i <= world->plan.nodes; i++)
        if (power)
            machine_power_off(&world->machines[i]);
        else
            process_kill(&world->machines[i]);
}

static void light_fuse(struct world *world, struct machine *machine)
{
    bool power = world_draw(world, 2);
    if (!may_die(world, power))
        return;
    world->fragile |= power && !world->plan.flush;
    machine->fuse = 1 + (int)world_draw(world, world_draw(world, 2) ? 10 : 200);
    machine->power_fuse = power;
}

static void fail_sync(struct world *world, struct machine *machine)
{
    if (machine->process && may_die(world, false))
        machine->bad_sync = world_draw(world, 2) ? SYNC_FAILS : SYNC_FAILS_UNHEARD;
}

void faults_swap_disk(struct world *world, struct machine *machine)
{
    struct sim_disk other = machine->other_disk;
    world_say(world, "%s gets %s disk", machine->host, other.root ? "its old" : "a new");
    process_kill(machine);
    machine->other_disk = machine->disk;
    machine->disk = other;
    if (!other.root)
        sim_disk_init(&machine->disk, machine);
}

/* When the others have all that it has. */
static void change_disk(struct world *world, struct machine *machine)
{
    bool votes = machine->number <= world->plan.controllers;
    if (volumes_are_wrong(world))
        return;
    if ((!votes || world->plan.controllers >= 3) && rot_is_mended(world, true) && truth_is_redundant(world))
        faults_swap_disk(world, machine);
}

/* ---- the network ---- */

static void heal_links(struct world *world)
{
    memset(world->links, 0, sizeof world->links);
}

static void on_heal(struct timer *timer)
{
    struct world *world = container_of(timer, struct world, heal);
    world_say(world, "the network is whole again");
    heal_links(world);
}

static void cut_between(struct world *world, uint64_t some, bool back)
{
    for (int a = 1; a <= world->machine_count; a++)
        for (int b = 1; b <= world->machine_count; b++)
            if ((some >> a & 1) && !(some >> b & 1)) {
                world->links[a][b].cut = true;
                world->links[b][a].cut |= back;
            }
    timer_set(&world->events, &world->heal, world->now_us + 100000 + (int64_t)world_draw(world, 15000000));
}

void faults_heal_in(struct world *world, int64_t us)
{
    timer_set(&world->events, &world->heal, world->now_us + us);
}

void faults_isolate_from_nodes(struct machine *machine, int64_t us)
{
    struct world *world = machine->world;
    for (int i = 1; i <= world->plan.nodes; i++)
        if (i != machine->number)
            world->links[i][machine->number].cut = world->links[machine->number][i].cut = true;
    faults_heal_in(world, us);
}

/* ---- one fault ---- */

/* One, or all of them: they may stand on one machine. */
static void halt(struct world *world, struct machine *machine)
{
    int64_t most_us = world_draw(world, 2) ? 1000000 : 20000000;
    int64_t until_us = world->now_us + (int64_t)world_draw(world, (uint64_t)most_us);
    bool all = world_draw(world, 4) == 0;
    for (int i = 1; i <= world->plan.nodes; i++)
        if (all || &world->machines[i] == machine)
            world->machines[i].paused_until_us = until_us;
}

static void strike(struct world *world, enum fault fault)
{
    struct machine *machine = &world->machines[1 + world_draw(world, (uint64_t)world->plan.nodes)];
    int64_t now = world->now_us;
    world_say(world, "--- %s (%s)", fault_name(fault), machine->host);
    switch (fault) {
    case FAULT_KILL: kill_one(world, machine, false); break;
    case FAULT_STOP:
        if (may_die(world, false))
            broker_stop(machine);
        break;
    case FAULT_POWER: kill_one(world, machine, true); break;
    case FAULT_KILL_ALL: kill_all(world, false); break;
    case FAULT_POWER_ALL: kill_all(world, true); break;
    case FAULT_DISK_FUSE: light_fuse(world, machine); break;
    case FAULT_PAUSE: halt(world, machine); break;
    case FAULT_ISOLATE: cut_between(world, 1U << machine->number, true); break;
    case FAULT_HALVES: cut_between(world, world_draw(world, 1ULL << (world->machine_count + 1)), true); break;
    case FAULT_ONE_WAY: cut_between(world, 1U << machine->number, false); break;
    case FAULT_RESET: net_reset_some(machine); break;
    case FAULT_SLOW_LINK:
        for (int i = 1; i <= world->machine_count; i++)
            world->links[machine->number][i].slow_us = (int64_t)world_draw(world, 500000);
        timer_set(&world->events, &world->heal, now + (int64_t)world_draw(world, 15000000));
        break;
    case FAULT_SLOW_DISK:
        machine->slow_us = machine->slow_us ? 0 : (int64_t)world_draw(world, 3000000);
        break;
    case FAULT_CLOCK: machine->skew_ms += world_between(world, -100000, 100000); break;
    case FAULT_SNIPER: world->targets = TARGET_LEADER | TARGET_VOTER | TARGET_COORDINATOR; break;
    case FAULT_ROT:
        if (balancer_faults_hold_voter(world))
            break;
        if (!world->plan.faults[FAULT_DISK] || truth_is_redundant(world)) /* Of the voters, too. */
            rot_strike(world, machine);
        break;
    case FAULT_SYNC: fail_sync(world, machine); break;
    case FAULT_DISK: change_disk(world, machine); break;
    case FAULT_COUNT: break;
    }
}

/* ---- the sniper: some mistakes only show when one certain node dies in one certain millisecond ---- */

static void shoot(struct world *world, enum target target, struct machine *machine, int operations)
{
    world->targets &= ~(unsigned)target;
    machine->fuse = 1 + (int)world_draw(world, (uint64_t)operations);
}

/* Until a decision of the controller arrives, he and the leader know different replicas to be in sync. */
static void aim_at_leader(struct world *world, const struct machine *machine, const struct node *node)
{
    struct topic *topic;
    for (size_t at = 0; node->quorum.controller && map_next(&node->view.image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct meta_partition *state = &topic->partitions[i];
            struct machine *target = state->leader > 0 ? &world->machines[state->leader] : NULL;
            const struct node *leader = target && target != machine ? broker_node(target) : NULL;
            const struct partition *partition =
                leader ? replicas_find(&leader->replicas, topic->id, i) : NULL;
            if (!partition || partition->state.leader_epoch != state->leader_epoch ||
                partition->state.isr.count >= state->isr.count || !may_die(world, false))
                continue;
            world_say(world, "--- %s is shot: %s-%d has %d in sync, and he knows of %d", target->host,
                      topic->name, i, state->isr.count, partition->state.isr.count);
            shoot(world, TARGET_LEADER, target, 5);
            return;
        }
}

/* A voter has not heard yet who won, and the winner is cut off: nobody else may win in that epoch. */
static void aim_at_voter(struct world *world, const struct machine *machine, const struct node *node)
{
    const struct raft *raft = &node->quorum.raft;
    for (int i = 1; i <= world->plan.nodes && raft->role == RAFT_LEADER; i++) {
        const struct node *voter = broker_node(&world->machines[i]);
        const struct raft_durable *vote = voter && voter != node ? &voter->quorum.raft.durable : NULL;
        if (!vote || vote->epoch != raft->durable.epoch || vote->voted_id != node->runtime.id ||
            vote->leader_id >= 0 || !may_die(world, false))
            continue;
        world_say(world, "--- %s is shot: it has voted for %s in epoch %d", world->machines[i].host,
                  machine->host, vote->epoch);
        shoot(world, TARGET_VOTER, &world->machines[i], 1);
        cut_between(world, 1U << machine->number, true);
        return;
    }
}

/* A transaction is decided, and not all of its partitions know. */
static void aim_at_coordinator(struct world *world, struct machine *machine, const struct node *node)
{
    const struct shard *shard;
    for (struct shard_cursor at = {0};
         (shard = coordinators_next(&node->coordinators, COORDINATOR_TXN, &at));) {
        const struct txns *txns = shard->state;
        const struct txn *txn;
        if (!coordinator_writable(shard) || shard->last_offset > shard->partition->isr.high_watermark)
            continue;
        for (size_t i = 0; map_next(&txns->by_id, &i, &txn);)
            if (txn_is_ending(txn) && may_die(world, false)) {
                world_say(world, "--- %s is shot: it ends the transaction of %s", machine->host, txn->id);
                shoot(world, TARGET_COORDINATOR, machine, 3);
                return;
            }
    }
}

void faults_watch(struct world *world, struct machine *machine)
{
    const struct node *node = world->targets && !world->mended ? broker_node(machine) : NULL;
    if (node && (world->targets & TARGET_LEADER))
        aim_at_leader(world, machine, node);
    if (node && (world->targets & TARGET_VOTER))
        aim_at_voter(world, machine, node);
    if (node && (world->targets & TARGET_COORDINATOR))
        aim_at_coordinator(world, machine, node);
}

static void on_fault(struct timer *timer)
{
    struct world *world = container_of(timer, struct world, fault);
    enum fault fault = (enum fault)world_draw(world, FAULT_DISK);
    if (world->plan.faults[FAULT_ROT] && world_draw(world, 2)) /* Mostly there is nothing for it to hit. */
        fault = FAULT_ROT;
    if (world->plan.faults[FAULT_DISK] && world_draw(world, 4) == 0)
        fault = FAULT_DISK;
    uint64_t rack = balancer_racks_draw_cut(world);
    if (rack)
        cut_between(world, rack, true);
    else if (world->plan.faults[fault])
        strike(world, fault);
    timer_set(&world->events, timer,
              world->now_us + 1 + (int64_t)world_draw(world, (uint64_t)world->plan.fault_ms * 2000));
}

void faults_begin(struct world *world)
{
    world->fault.fire = on_fault;
    world->heal.fire = on_heal;
    late_begin(world);
    blocks_begin(world);
    log_dirs_begin(world);
    balancer_faults_begin(world);
    mistakes_begin(world);
    aimed_begin(world);
    aimed_moves_begin(world);
    interruptions_begin(world);
    rare_begin(world);
    for (int i = 1; i <= world->machine_count; i++) {
        struct machine *machine = &world->machines[i];
        machine->on_end = on_end;
        machine->start.fire = start;
        timer_set(&world->events, &machine->start, 1 + (int64_t)world_draw(world, 200000));
    }
    if (!world->plan.fault_ms)
        return;
    int64_t first_us = world_draw(world, 4) ? 5000000 : 0; /* Some clusters have no quiet youth. */
    timer_set(&world->events, &world->fault,
              first_us + 1 + (int64_t)world_draw(world, (uint64_t)world->plan.fault_ms * 1000));
}

void faults_mend_disk(struct machine *machine)
{
    const struct node *node = broker_node(machine);
    /* The node may be about to hear of it. */
    bool lost = node && machine->flaw.kind == FLAW_DEVICE && machine->flaw.struck;
    lost |= machine->sync_failed && machine->world->plan.disks > 1;
    machine->flaw.mended = true;
    sim_disk_mend(&machine->disk);
    for (size_t i = 0; node && i < node->log_dirs.dirs.count; i++)
        lost |= node->log_dirs.dirs.items[i]->failed;
    if (lost)
        process_kill(machine);
}

void faults_end(struct world *world)
{
    world->mended = true;
    mistakes_end(world);
    timer_cancel(&world->events, &world->fault);
    timer_cancel(&world->events, &world->heal);
    heal_links(world);
    for (int i = 1; i <= world->machine_count; i++) {
        struct machine *machine = &world->machines[i];
        machine->fuse = 0;
        machine->power_fuse = false;
        machine->bad_sync = SYNC_GOOD;
        machine->slow_us = machine->paused_until_us = 0;
        if (!machine->keeps_flaw)
            faults_mend_disk(machine);
        if (!machine->process)
            timer_set(&world->events, &machine->start, world->now_us + 1);
        else
            process_wake(machine->process, 1);
    }
}
