/* moves.c - commands that meet a move halfway; see script.h. */
#include "tests/sim/script/script.h"

#include "tests/sim/aimed/aimed.h"
#include "tests/sim/balancer/balancer.h"
#include "tests/sim/faults.h"

enum { ABANDONED_MS = 12000 };

static void plan_two_spares(struct plan *plan, struct prng *prng)
{
    (void)prng;
    plan->features |= FEATURE_BIT(WITH_BALANCER);
    plan->brokers += 2;
    plan->nodes += 2;
    plan->balancer = (struct balancer_plan){.threshold_ms = 60000, .moves_max = 5, .disk_percent = 50};
}

static const struct alter_balancer_response *command(struct script_run *run, int8_t action)
{
    struct alter_balancer_request request = {
        .action = action, .topic = STR(SCRIPT_TOPIC), .replication_factor = run->world->plan.brokers};
    return script_ask_leader(run, SCRIPT_TOPIC, (struct script_api){API_ALTER_BALANCER, 0}, &request);
}

static void insist(struct script_run *run, int8_t action)
{
    while (command(run, action)->is_pending)
        script_retry(run, "the balancer's decision");
}

/* The controller's plan takes longer than it remembers a command. */
static void abandon_command(struct script_run *run)
{
    command(run, BALANCER_SET_REPLICATION);
    run->world->machines[SCRIPT_CONTROLLER].slow_us = ABANDONED_MS * (int64_t)1000;
    script_pause(run, ABANDONED_MS);
    script_mend(run);
    script_pause(run, ABANDONED_MS / 4);

    if (script_partition(run, SCRIPT_TOPIC)->replicas.count != run->world->plan.replicas)
        world_fail(run->world, "B5", "the balancer carries out a command that it has never accepted");
}

/* Of two new replicas, one cannot reach the leader. Returns its broker. */
static int32_t stall_halfway(struct script_run *run)
{
    struct world *world = run->world;
    int32_t stalled = world->plan.nodes;
    while (ids_has(&script_partition(run, SCRIPT_TOPIC)->replicas, stalled))
        stalled--;
    world->links[stalled][script_leader(run, SCRIPT_TOPIC)->number].cut = true;

    insist(run, BALANCER_SET_REPLICATION);
    script_write(run, ABANDONED_MS / 4);
    return stalled;
}

static void cancel_halfway(struct script_run *run)
{
    stall_halfway(run);
    insist(run, BALANCER_CANCEL_ALL);
    insist(run, BALANCER_RESUME);
}

static void fill_target_halfway(struct script_run *run)
{
    enum { DISK_BYTES = 1 << 30 };
    struct balancer_truth *truth = run->world->truth->balancer;
    int32_t target = stall_halfway(run);

    truth->disks[target].total = DISK_BYTES;
    balancer_disks_crowd(truth, target);
    while (ids_has(&script_partition(run, SCRIPT_TOPIC)->replicas, target))
        script_retry(run, "the balancer to withdraw a move to a disk above its limit");
    balancer_disks_enlarge(truth);
}

static void plan_degraded_moves(struct plan *plan, struct prng *prng)
{
    (void)prng;
    plan->features |= FEATURE_BIT(WITH_DEGRADED_MOVES) | FEATURE_BIT(WITH_REASSIGNMENT);
    plan->is_mixed = plan->flush = true;
    plan->pause_ms = 200;
    plan->brokers += 2;
    plan->nodes += 2;
}

/* The admin client of a seed rarely deletes a topic, since a late CreateTopics could bring it back. */
static void delete_degraded(struct script_run *run)
{
    struct world *world = run->world;
    world->quiet = world->mended = false;
    world->plan.admin = true;
    world->plan.fault_ms = ABANDONED_MS;
    aimed_moves_end(world);
    aimed_moves_begin(world);

    const struct meta_partition *state = NULL;
    for (int i = 0; i < 400 && !state; i++) {
        script_retry(run, "a degraded move");
        state = aimed_degraded_move(world);
    }
    if (state && state->leader > 0 && world_draw(world, 2))
        faults_crash(&world->machines[state->leader], false);

    world->plan.features |= FEATURE_BIT(WITH_TOPIC_DELETION);
    script_write(run, ABANDONED_MS / 4);
    faults_end(world);
}

static void plan_tombstones(struct plan *plan, struct prng *prng)
{
    (void)prng;
    plan->brokers++;
    plan->nodes++;
    plan->compact = true;
    plan->keys = plan->tombstone_percent = 50;
    plan->cleaner_ms = plan->delete_retention_ms = 200;
    plan->segment_bytes = 2000;
    plan->fetch_bytes = 100;
}

static int32_t add_replica(struct script_run *run)
{
    struct id_list ids = script_partition(run, SCRIPT_TOPIC)->replicas;
    int32_t added = run->world->plan.nodes;
    while (ids_has(&ids, added))
        added--;
    ids.ids[ids.count - 1] = added;

    struct alter_partition_reassignments_request_partition partition = {0, {ids.ids, ids.count}};
    struct alter_partition_reassignments_request_topic topic = {STR(SCRIPT_TOPIC), {&partition, 1}};
    script_send(run, added, (struct script_api){API_ALTER_PARTITION_REASSIGNMENTS, 0},
                &(struct alter_partition_reassignments_request){.topics = {&topic, 1}});
    return added;
}

/* An empty replica gets values from a leader that cannot compact. The next one has removed their tombstones.
 */
static void change_leader_during_copy(struct script_run *run)
{
    struct world *world = run->world;
    struct machine *leader = script_leader(run, SCRIPT_TOPIC), *copier = script_follower(run, SCRIPT_TOPIC);
    script_fill(leader, "/data/" SCRIPT_TOPIC "-0/00000000000000000000.log.cleaned");
    leader->flaw.kind = FLAW_SCARCE;
    script_write(run, ABANDONED_MS / 3);
    run->get_well(world);

    if (world_draw(world, 2))
        copier = &world->machines[add_replica(run)];
    else
        faults_swap_disk(world, copier);
    world->links[copier->number][leader->number].slow_us = 50000;
    script_pause(run, world_between(world, 500, 3000));

    if (world_draw(world, 3) == 0)
        process_kill(copier);
    process_kill(leader);
}

const struct script move_scripts[] = {
    {"balancer-command-abandoned", abandon_command, plan_two_spares, NULL},
    {"move-cancelled-halfway", cancel_halfway, plan_two_spares, NULL},
    {"move-target-fills", fill_target_halfway, plan_two_spares, NULL},
    {"degraded-move-deleted", delete_degraded, plan_degraded_moves, NULL},
    {"compacted-copy-changes-leader", change_leader_during_copy, plan_tombstones, NULL},
    {0},
};
