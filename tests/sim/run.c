/* run.c - see run.h. */
#include "tests/sim/run.h"

#include "tests/sim/aimed/aimed.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/balancer/balancer.h"
#include "tests/sim/broker.h"
#include "tests/sim/client.h"
#include "tests/sim/controller/ghost.h"
#include "tests/sim/durable/durable.h"
#include "tests/sim/excuses.h"
#include "tests/sim/faults.h"
#include "tests/sim/group/shares.h"
#include "tests/sim/late.h"
#include "tests/sim/node/blocks.h"
#include "tests/sim/node/mistakes.h"
#include "tests/sim/ordinary/ordinary.h"
#include "tests/sim/quorum/large_images.h"
#include "tests/sim/rare/rare.h"
#include "tests/sim/replica/unclean.h"
#include "tests/sim/script/script.h"
#include "tests/sim/share/takings.h"
#include "tests/sim/slowness.h"
#include "tests/sim/storage/spoil.h"
#include "tests/sim/storage/truncation.h"
#include "tests/sim/table/table.h"
#include "tests/sim/tier/tier.h"
#include "tests/sim/txn/ledger.h"

enum {
    NOTICE_US = 1500000,
    /* Nodes look after their disks once a second. */ CALM_US = 3000000,
    STEP_US = 500000,
    PATIENCE_US = 120000000
};

static bool clients_are_done(struct world *world, struct buf *why)
{
    for (int i = 1; i <= world->plan.clients; i++) {
        const struct machine *machine = &world->machines[world->plan.nodes + i];
        if (!client_role(machine)->is_done(machine, why))
            return false;
    }
    return shares_are_well(world, why) && ledger_is_closed(world, why);
}

/* A node that has lost its metadata log fetches it again, in some plans with a slow sync for each batch. */
static int64_t metadata_fetched(const struct world *world, int64_t end)
{
    int64_t sum = 0;
    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        int64_t own = node ? node->quorum.log->end_offset : 0;
        sum += own < end ? own : end;
    }
    return sum;
}

/* A backup deletes orphans only once it has caught up, and some plans upload 1,000 bytes at a time. */
static bool has_uploaded_more(const struct world *world, int64_t *most)
{
    int64_t uploaded = backup_end_sum(world);
    if (uploaded <= *most)
        return false;

    excuses_note("P15: the recovery got more time while the backup made progress");
    *most = uploaded;
    return true;
}

/* Liveness: whatever happened before, a healed cluster does all that is asked of it. */
static void get_well(struct world *world)
{
    struct buf clients = {0}, nodes = {0};
    int64_t begun = world->now_us, until = begun + PATIENCE_US, most = 0, searched_most = 0, read_most = 0;
    int64_t metadata_end = world->truth->metadata.end, uploaded_most = backup_end_sum(world);
    for (;;) {
        clients.size = nodes.size = 0;
        bool done = clients_are_done(world, &clients);
        if (truth_is_well(world, &nodes) && done)
            break;
        /* Some plans are slow. Nothing is stuck while the logs grow, readers catch up, or scrubbing is on its
         * first way round. */
        int64_t stored = truth_stored(world) + metadata_fetched(world, metadata_end);
        int64_t searched = rot_logs_searched(world, begun);
        int64_t read = readers_offset_sum(world) + takings_accepted(world) + tables_position_sum(world);
        if (stored > most || searched > searched_most || read > read_most)
            until = world->now_us + PATIENCE_US;
        most = stored > most ? stored : most;
        searched_most = searched > searched_most ? searched : searched_most;
        read_most = read > read_most ? read : read_most;
        if (world->now_us > until && has_uploaded_more(world, &uploaded_most))
            until = world->now_us + PATIENCE_US;
        if (world->now_us > until)
            world_fail(world, "P15", "not well %lld s after the last fault: %.*s; %.*s",
                       (long long)(world->now_us - begun) / 1000000, (int)clients.size, clients.data,
                       (int)nodes.size, nodes.data);
        if (world->now_us > begun + PATIENCE_US)
            excuses_note("P15: the recovery got more time while anything made progress");
        world_run(world, world->now_us + STEP_US);
    }
    truth_check_promises(world);
    buf_free(&clients);
    buf_free(&nodes);
}

static struct machine *find_leader(struct world *world)
{
    struct machine *leader = NULL;
    int32_t epoch = -1;
    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        if (node && node->quorum.raft.role == RAFT_LEADER && node->quorum.raft.durable.epoch > epoch) {
            leader = &world->machines[i];
            epoch = node->quorum.raft.durable.epoch;
        }
    }
    return leader;
}

/* R12: a machine without power says nothing, and may never come back. The others do not wait for it. */
static void lose_leader(struct world *world)
{
    const struct plan *plan = &world->plan;
    struct machine *machine = find_leader(world);
    int64_t until = world->now_us + 5000 * (int64_t)plan->election_ms + 4 * plan->sync_max_us;
    world_say(world, "--- %s is lost", machine->host);
    machine_power_off(machine);
    timer_cancel(&world->events, &machine->start);
    while (!find_leader(world)) {
        if (world->now_us > until)
            world_fail(world, "R12", "%s is gone, and nobody leads the quorum in its place", machine->host);
        world_run(world, world->now_us + STEP_US / 10);
    }
    timer_set(&world->events, &machine->start, world->now_us + 1);
}

/* While one replica is away, another loses what only its page cache held: it is not complete any more. */
static void lose_copies(struct world *world)
{
    int last = world->plan.nodes, one = (int)world_draw(world, (uint64_t)world->plan.brokers);
    struct machine *away = &world->machines[last - one];
    struct machine *lost = &world->machines[last - (one + 1) % world->plan.brokers];
    world_say(world, "--- %s is away, and %s loses its power", away->host, lost->host);
    process_kill(away);
    timer_cancel(&world->events, &away->start);
    world_run(world, world->now_us + NOTICE_US);
    machine_power_off(lost);
    world_run(world, world->now_us + STEP_US);
    timer_set(&world->events, &away->start, world->now_us + 1);
}

/* All nodes crash, and one also loses its page cache, so only the logs show who may lead. */
static void crash_all(struct world *world)
{
    mistakes_write_for(world, STEP_US);
    get_well(world);
    if (!faults_may_lose_records(world))
        return;

    struct machine *lost = mistakes_any_broker(world);
    world_say(world, "--- all nodes crash, and %s loses its power", lost->host);
    machine_power_off(lost);
    for (int i = 1; i <= world->plan.nodes; i++)
        process_kill(&world->machines[i]);

    world_run(world, world->now_us + STEP_US);
    get_well(world);
}

/* Who has proposed it as being in sync, and has heard nothing yet? */
static struct machine *proposer_of(struct world *world, const struct machine *joiner)
{
    for (int i = 1; i <= world->plan.nodes; i++) {
        const struct node *node = broker_node(&world->machines[i]);
        const struct partition *partition;
        for (size_t at = 0; node && map_next(&node->replicas.partitions, &at, &partition);)
            for (int32_t f = 0; partition->role == PARTITION_LEADER && f < partition->isr.count; f++)
                if (partition->isr.followers[f].id == joiner->number &&
                    partition->isr.followers[f].proposed && !partition->isr.followers[f].member &&
                    partition->isr.proposing)
                    return &world->machines[i];
    }
    return NULL;
}

/*
 * A replica is proposed, and dies for good before anybody could say what became of that. The others are
 * enough and must not wait for it.
 */
static void lose_joiner(struct world *world)
{
    struct machine *joiner =
        &world->machines[world->plan.nodes - (int)world_draw(world, (uint64_t)world->plan.brokers)];
    struct machine *leader = NULL, *controller;
    struct buf why = {0};
    int64_t until = world->now_us + 20 * STEP_US;
    process_kill(joiner);
    while (!leader && world->now_us < until) {
        world_run(world, world->now_us + world->plan.delay_min_us);
        leader = proposer_of(world, joiner);
    }
    controller = find_leader(world);
    if (!leader || !controller || controller == leader)
        return;
    world_say(world, "--- %s is away, which %s has just proposed to %s", joiner->host, leader->host,
              controller->host);
    process_kill(joiner);
    timer_cancel(&world->events, &joiner->start);
    if (controller != joiner)
        process_kill(controller);
    world->quiet = false;
    world_run(world, world->now_us + NOTICE_US);
    world->quiet = true;
    until = world->now_us + PATIENCE_US / 2;
    while (!writers_are_done(world, &why)) {
        if (world->now_us > until)
            world_fail(world, "P15", "%s is away, and nothing is committed without it: %.*s", joiner->host,
                       (int)why.size, (char *)why.data);
        why.size = 0;
        world_run(world, world->now_us + STEP_US);
    }
    buf_free(&why);
    timer_set(&world->events, &joiner->start, world->now_us + 1);
}

/* Bit rot needs all replicas in sync, which the other faults often do not allow. */
static void add_missing_rot(struct world *world)
{
    enum { ATTEMPTS = 10 };
    if (!world->plan.is_mixed || !world->plan.faults[FAULT_ROT] || world->truth->rotted.count)
        return;

    for (int i = 0; i < ATTEMPTS && !world->truth->rotted.count; i++)
        rot_strike(world, &world->machines[1 + world_draw(world, (uint64_t)world->plan.nodes)]);
    world->quiet = false;
    world_run(world, world->now_us + STEP_US);
    world->quiet = true;
    get_well(world);
}

/* Damaged files, and processes that should not be. */
static void spoil_and_haunt(struct world *world)
{
    struct machine *machine =
        &world->machines[world->plan.nodes - (int)world_draw(world, (uint64_t)world->plan.brokers)];
    if (world_draw(world, 6) == 0 && rot_is_mended(world, true)) {
        spoil_derived(world, machine);
        get_well(world);
        if (spoil_flushed(world, machine))
            get_well(world);
    }
    if (world_draw(world, 8) == 0)
        ghost_visit(world, find_leader(world), machine);
    if (world_draw(world, 8) == 0) {
        get_well(world);
        ghost_propose(world, find_leader(world));
        get_well(world);
        ghost_intrude(world, find_leader(world));
        get_well(world);
    }
    if (world_draw(world, 3) == 0) {
        get_well(world);
        spoil_directory(world, machine);
        world_run(world, world->now_us + STEP_US);
        get_well(world);
    }
}

/* What the faults of a plan do not bring about. It comes last, so that it changes no seed's story. */
static void do_mischief(struct world *world)
{
    if (!ordinary_is_on(world))
        spoil_and_haunt(world);
    lost_files_ending(world, get_well);
    broken_logs_ending(world, get_well);
    if (late_reregister(world))
        get_well(world);
    mistakes_ending(world, get_well);
    outages_ending(world, get_well);
    if (plan_has(&world->plan, WITH_AIMED_FAULTS) && !world->plan.flush && world->plan.min_isr > 1)
        crash_all(world);
    durable_ending(world, get_well);
    tier_ending(world, get_well);
    add_missing_rot(world);
    backup_ending(world, get_well);
    doctor_check(world);
    truncation_run(world);
    table_shared_ending(world, get_well);
    last_losses_ending(world, get_well);
}

/* An operator wants to know why something does not work. What has gone by itself needs no words. */
static void check_told(struct world *world)
{
    const struct machine *machine = &world->machines[1];
    const struct flaw *flaw = &machine->flaw;
    if (flaw->struck && flaw->lasts && !machine->told)
        world_fail(world, "S5", "%s does not say that this failed: %s", machine->host, flaw->first);
}

static void begin_world(struct world *world)
{
    large_images_begin(world);
    struct buf plan = {0};
    plan_print(&world->plan, &plan);
    world_say(world, "%.*s", (int)plan.size, plan.data);
    buf_free(&plan);

    truth_init(world);
    faults_begin(world);
    durable_begin(world);
}

static void end_world(struct world *world)
{
    late_end(world);
    aimed_end(world);
    aimed_moves_end(world);
    interruptions_end(world);

    for (int i = 1; i <= world->machine_count; i++) {
        process_kill(&world->machines[i]);
        sim_disk_free(&world->machines[i].disk);
        sim_disk_free(&world->machines[i].other_disk);
    }
    rare_end(world);
    durable_free(world);
    truth_free(world);
    vec_free(&world->events.heap);
}

static void run_plan(struct world *world, const struct trial *trial)
{
    const struct scenario *scenario = trial->scenario < 0 ? NULL : &scenarios[trial->scenario];
    int64_t end_us = (int64_t)world->plan.chaos_ms * 1000;
    outages_run(world, end_us / 2);
    if (scenario && scenario->act)
        scenario->act(world);
    outages_run(world, end_us + (trial->lasts ? NOTICE_US : 0));
    faults_end(world);
    world_say(world, "--- the random faults end");
    world_run(world, world->now_us + CALM_US);
    world->quiet = true;
    balancer_ending(world, get_well);
    get_well(world);
    if (slowness_measure(world))
        get_well(world);
    backup_catch_up(world, get_well);
    table_await_erasure(world, get_well);
    if (unclean_ending(world))
        get_well(world);
    if (world->plan.controllers > 1 && !scenario && world_draw(world, 4) == 0) {
        lose_leader(world);
        get_well(world);
    }
    if (world->plan.min_isr > 1 && !scenario && world_draw(world, 4) == 0) {
        lose_copies(world);
        get_well(world);
    }
    if (world->plan.replicas > 2 && !scenario && world_draw(world, 4) == 0) {
        lose_joiner(world);
        get_well(world);
    }
    if (world->plan.blocks) {
        blocks_outlast_session(world, find_leader(world));
        get_well(world);
    }
    if (world_draw(world, 4) == 0 || scenario) { /* All that was promised comes back from the disks alone. */
        for (int i = 1; i <= world->machine_count; i++)
            if (i <= world->plan.nodes || client_role(&world->machines[i])->returns)
                process_kill(&world->machines[i]);
        world_run(world, world->now_us + STEP_US);
        get_well(world);
    }
    if (!scenario)
        do_mischief(world);
    check_told(world);
}

static void run_script(struct world *parent, const struct script *script, struct result *result)
{
    struct world *world = mem_zalloc(sizeof *world);
    world_init_script(world, parent, script);
    world_say(world, "=== the script %s begins on a new cluster", script->name);

    begin_world(world);
    script_perform(world, get_well);
    result->hash ^= world->hash;
    result->simulated_us += world->now_us;
    if (plan_has(&world->plan, WITH_GUARDS))
        result->exercised |= FEATURE_BIT(WITH_RARE_PATHS) | FEATURE_BIT(WITH_GUARDS);
    else
        result->exercised |= FEATURE_BIT(WITH_SCRIPTED_FAULTS);

    end_world(world);
    mem_free(world);
}

void run_trial(const struct trial *trial, bool trace, struct result *result)
{
    struct world *world = mem_zalloc(sizeof *world);
    world_init(world, trial, trace);
    world->broken = result->broken;

    begin_world(world);
    if (!plan_forced_script())
        run_plan(world, trial);
    *result = (struct result){.hash = world->hash,
                              .simulated_us = world->now_us,
                              .operations = world->machines[1].flaw.seen,
                              .exercised = world->exercised};
    end_world(world);

    const struct script *script;
    for (size_t i = 0; (script = script_draw(world, i)); i++)
        run_script(world, script, result);
    /* A script brings its own features, whatever the seed has drawn. */
    marks_take(&result->marks, plan_forced_script() ? UINT64_MAX : world->plan.features);
    mem_free(world);
}
