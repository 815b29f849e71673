/*
 * main.c - runs one seed, or many.
 *
 *   sim SEED [-v]          one seed, or a scenario as in scenario.h; -v prints all that happens
 *   sim --list FILE        the seeds of a file, each twice: the second run must be the same as the first
 *   sim --scenarios COUNT  in each scenario so many disk operations fail, one at a time; 0: every one
 *   sim --swarm SECONDS    new seeds on every core; prints the command that replays each failure
 *   sim --first COUNT      the seeds from 1 on
 *   sim --hunt COUNT ID    those until one breaks this invariant: for bugs that were planted
 *
 * Each seed runs in a process of its own, so that a broken invariant in the code under test ends that one
 * alone.
 */
#include "tests/sim/blocks.h"
#include "tests/sim/broker.h"
#include "tests/sim/client.h"
#include "tests/sim/faults.h"
#include "tests/sim/ghost.h"
#include "tests/sim/late.h"
#include "tests/sim/ledger.h"
#include "tests/sim/shares.h"
#include "tests/sim/spoil.h"
#include "tests/sim/tier.h"
#include "tests/sim/truncation.h"

#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
    NOTICE_US = 1500000,
    /* Nodes look after their disks once a second. */ CALM_US = 3000000,
    STEP_US = 500000,
    PATIENCE_US = 120000000
};

/* ---- one seed ---- */

static bool clients_are_done(struct world *world, struct buf *why)
{
    for (int i = 1; i <= world->plan.clients; i++) {
        const struct machine *machine = &world->machines[world->plan.nodes + i];
        if (!client_role(machine)->is_done(machine, why))
            return false;
    }
    return shares_are_well(world, why) && ledger_is_closed(world, why);
}

/* Liveness: whatever happened before, a healed cluster does all that is asked of it. */
static void get_well(struct world *world)
{
    struct buf clients = {0}, nodes = {0};
    int64_t begun = world->now_us, until = begun + PATIENCE_US, most = 0, searched_most = 0, read_most = 0;
    for (;;) {
        clients.size = nodes.size = 0;
        bool done = clients_are_done(world, &clients);
        if (truth_is_well(world, &nodes) && done)
            break;
        /* Some plans are slow. Nothing is stuck while the logs grow, readers catch up, or scrubbing is on its
         * first way round. */
        int64_t stored = truth_stored(world), searched = rot_logs_searched(world, begun);
        int64_t read = readers_offset_sum(world);
        if (stored > most || searched > searched_most || read > read_most)
            until = world->now_us + PATIENCE_US;
        most = stored > most ? stored : most;
        searched_most = searched > searched_most ? searched : searched_most;
        read_most = read > read_most ? read : read_most;
        if (world->now_us > until)
            world_fail(world, "P15", "not well %lld s after the last fault: %.*s; %.*s",
                       (long long)(world->now_us - begun) / 1000000, (int)clients.size, clients.data,
                       (int)nodes.size, nodes.data);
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

/* What the faults of a plan do not bring about. It comes last, so that it changes no seed's story. */
static void do_mischief(struct world *world)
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
    if (late_reregister(world))
        get_well(world);
    tier_ending(world, get_well);
    truncation_run(world);
}

struct result {
    uint64_t hash;
    int64_t simulated_us;
    int64_t operations;          /* Of the disk in a scenario. */
    char broken[INVARIANT_TEXT]; /* Empty: none, though a signal may have ended it. */
};

/* An operator wants to know why something does not work. What has gone by itself needs no words. */
static void check_told(struct world *world)
{
    const struct machine *machine = &world->machines[1];
    const struct flaw *flaw = &machine->flaw;
    if (flaw->struck && flaw->lasts && !machine->told)
        world_fail(world, "S5", "%s does not say that this failed: %s", machine->host, flaw->first);
}

static void run_trial(const struct trial *trial, bool trace, struct result *result)
{
    struct world *world = mem_zalloc(sizeof *world);
    struct buf plan = {0};
    const struct scenario *scenario = trial->scenario < 0 ? NULL : &scenarios[trial->scenario];
    world_init(world, trial, trace);
    world->broken = result->broken;
    plan_print(&world->plan, &plan);
    world_say(world, "%.*s", (int)plan.size, plan.data);
    buf_free(&plan);
    truth_init(world);
    faults_begin(world);
    int64_t end_us = (int64_t)world->plan.chaos_ms * 1000;
    world_run(world, end_us / 2);
    if (scenario && scenario->act)
        scenario->act(world);
    world_run(world, end_us + (trial->lasts ? NOTICE_US : 0));
    faults_end(world);
    world_say(world, "--- all is mended");
    world_run(world, world->now_us + CALM_US);
    world->quiet = true;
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
    late_end(world);
    *result = (struct result){world->hash, world->now_us, world->machines[1].flaw.seen, ""};
    for (int i = 1; i <= world->machine_count; i++) {
        process_kill(&world->machines[i]);
        sim_disk_free(&world->machines[i].disk);
        sim_disk_free(&world->machines[i].other_disk);
    }
    truth_free(world);
    vec_free(&world->events.heap);
    mem_free(world);
}

/* ---- in processes of their own ---- */

enum { CORES_MAX = 64, SECONDS_MAX = 120 };

struct pool {               /* Seeds under way, one on each core. */
    struct result *results; /* By slot, shared with the children. */
    pid_t children[CORES_MAX];
    struct trial trials[CORES_MAX];
    int cores, busy;
    int passed, failed;
    double simulated; /* Seconds. */
};

static void pool_init(struct pool *pool)
{
    *pool = (struct pool){.cores = (int)sysconf(_SC_NPROCESSORS_ONLN)};
    pool->cores = pool->cores < 1 ? 1 : pool->cores < CORES_MAX ? pool->cores : CORES_MAX;
    pool->results = mmap(NULL, CORES_MAX * sizeof *pool->results, PROT_READ | PROT_WRITE,
                         MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    verify(pool->results != MAP_FAILED);
}

/* Each node takes and frees all that it works with; asking the kernel for it each time costs a quarter. */
static void keep_memory(void)
{
    mallopt(M_TRIM_THRESHOLD, INT32_MAX);
    mallopt(M_MMAP_THRESHOLD, 1 << 25);
    mallopt(M_TOP_PAD, 1 << 26);
}

static void pool_start(struct pool *pool, const struct trial *trial, bool trace)
{
    int slot = 0;
    while (pool->children[slot])
        slot++;
    pool->results[slot] = (struct result){0};
    fflush(NULL);
    pid_t child = fork();
    verify(child >= 0);
    if (child == 0) {
        /* One that goes round in circles ends too, and one that others leave no time to does not. */
        setrlimit(RLIMIT_CPU, &(struct rlimit){SECONDS_MAX, SECONDS_MAX + 1});
        keep_memory();
        run_trial(trial, trace, &pool->results[slot]);
        fflush(stdout);
        _exit(0);
    }
    pool->children[slot] = child;
    pool->trials[slot] = *trial;
    pool->busy++;
}

/* Waits for one to end. false: it failed, and has said why, or a signal ended it, which is said here. */
static bool pool_wait(struct pool *pool, struct trial *trial, struct result *result)
{
    int status, slot = 0;
    pid_t child = wait(&status);
    while (pool->children[slot] != child)
        slot++;
    *trial = pool->trials[slot];
    *result = pool->results[slot];
    pool->children[slot] = 0;
    pool->busy--;
    char name[TRIAL_TEXT];
    trial_print(trial, name);
    if (WIFSIGNALED(status))
        fprintf(stderr, "seed %s ended with \"%s\"\n    make sim SEED=%s%s\n", name,
                strsignal(WTERMSIG(status)), name, plan_forced());
    bool good = WIFEXITED(status) && WEXITSTATUS(status) == 0;
    pool->passed += good;
    pool->failed += !good;
    pool->simulated += good ? (double)result->simulated_us / 1e6 : 0;
    return good;
}

/* How much faster than life a core runs it, whatever else the machine does. */
static double speed(const struct pool *pool)
{
    struct rusage used;
    getrusage(RUSAGE_CHILDREN, &used);
    double seconds = (double)used.ru_utime.tv_sec + (double)used.ru_stime.tv_sec +
                     (double)(used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6;
    return seconds > 0 ? pool->simulated / seconds : 0;
}

static int run_one(struct pool *pool, const char *name, bool trace)
{
    struct result result;
    struct trial trial;
    if (!trial_parse(name, &trial)) {
        fprintf(stderr, "%s is neither a seed nor a scenario\n", name);
        return 2;
    }
    pool_start(pool, &trial, trace);
    if (!pool_wait(pool, &trial, &result))
        return 1;
    printf("seed %s: hash %016llx after %.1f simulated seconds, %.0f times faster than life\n", name,
           (unsigned long long)result.hash, (double)result.simulated_us / 1e6, speed(pool));
    return 0;
}

/* ---- the seeds of a file ---- */

struct listed {
    struct trial trial;
    uint64_t hash;
    int runs;
    bool failed;
};

static void note_run(struct listed *list, size_t count, const struct trial *trial, bool good, uint64_t hash)
{
    char name[TRIAL_TEXT];
    trial_print(trial, name);
    for (size_t i = 0; i < count; i++) {
        struct listed *listed = &list[i];
        char other[TRIAL_TEXT];
        trial_print(&listed->trial, other);
        if (strcmp(other, name) != 0)
            continue;
        if (good && listed->runs && !listed->failed && listed->hash != hash) {
            fprintf(stderr, "seed %s broke A2: two runs of it differ\n", name);
            good = false;
        }
        listed->hash = hash;
        listed->failed |= !good;
        listed->runs++;
    }
}

static int run_list(struct pool *pool, const char *path)
{
    VEC(struct listed) list = {0};
    FILE *file = fopen(path, "re");
    char line[300];
    struct trial trial;
    if (!file) {
        perror(path);
        return 2;
    }
    while (fgets(line, sizeof line, file)) {
        if (trial_parse(line, &trial))
            vec_push(&list, ((struct listed){.trial = trial}));
    }
    fclose(file);
    struct result result;
    for (size_t i = 0; i < 2 * list.count || pool->busy;) {
        if (i < 2 * list.count && pool->busy < pool->cores) {
            pool_start(pool, &list.items[i++ / 2].trial, false);
            continue;
        }
        bool good = pool_wait(pool, &trial, &result);
        note_run(list.items, list.count, &trial, good, result.hash);
    }
    int failed = 0;
    for (size_t i = 0; i < list.count; i++)
        failed += list.items[i].failed;
    printf("%d passed, %d failed\n", (int)list.count - failed, failed);
    vec_free(&list);
    return failed > 0;
}

/* ---- as many as there is time for ---- */

static double seconds(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static int report(const struct pool *pool)
{
    printf("%d seeds, %d failed; %.0f simulated seconds, %.0f times faster than life on a core\n",
           pool->passed + pool->failed, pool->failed, pool->simulated, speed(pool));
    return pool->failed > 0;
}

static int run_swarm(struct pool *pool, int limit)
{
    uint64_t next = (uint64_t)time(NULL) * 1000;
    struct trial trial;
    struct result result;
    for (double start = seconds(); seconds() - start < limit || pool->busy;) {
        if (pool->busy < pool->cores && seconds() - start < limit)
            pool_start(pool, &(struct trial){.seed = plan_seed(next++, NULL), .scenario = -1}, false);
        else
            pool_wait(pool, &trial, &result);
    }
    return report(pool);
}

/* The same ones each time, however fast the machine is. Ends with the first that breaks `hunted`, or 0. */
static uint64_t run_first(struct pool *pool, uint64_t count, const char *hunted)
{
    struct trial next = {.seed = 1, .scenario = -1}, trial;
    struct result result;
    uint64_t found = 0;
    for (;;) {
        if (next.seed <= count && !found && pool->busy < pool->cores) {
            if (!hunted || plan_may_break(next.seed, hunted))
                pool_start(pool, &(struct trial){.seed = plan_seed(next.seed, hunted), .scenario = -1},
                           false);
            next.seed++;
        } else if (!pool->busy) {
            return found;
        } else if (!pool_wait(pool, &trial, &result) && hunted && strcmp(result.broken, hunted) == 0 &&
                   (!found || trial.seed < found)) {
            found = trial.seed;
        }
    }
}

/* Only in scenarios does a disk fail for long. */
static int hunt_untold(struct pool *pool)
{
    struct trial trial = {.lasts = true, .at = 30}, ended;
    struct result result;
    char name[TRIAL_TEXT];
    for (trial.scenario = 0; trial.scenario < scenario_count; trial.scenario++)
        for (trial.kind = FLAW_DEVICE; trial.kind < FLAW_KINDS; trial.kind++) {
            pool_start(pool, &trial, false);
            if (pool_wait(pool, &ended, &result) || strcmp(result.broken, "S5") != 0)
                continue;
            trial_print(&trial, name);
            printf("S5 found by seed %s\n", name);
            return 0;
        }
    printf("S5 not found by %d scenarios\n", pool->passed + pool->failed);
    return 1;
}

static int run_hunt(struct pool *pool, uint64_t count, const char *invariant)
{
    if (strcmp(invariant, "S5") == 0)
        return hunt_untold(pool);
    uint64_t seed = run_first(pool, count, invariant);
    if (seed)
        printf("%s found by seed %s%llu\n", invariant, plan_seed_letter(seed),
               (unsigned long long)plan_seed_number(seed));
    else
        printf("%s not found by %d seeds, of which %d failed in other ways\n", invariant,
               pool->passed + pool->failed, pool->failed);
    return !seed;
}

/* ---- every scenario ---- */

/* Waits until there is a free core; with `all`, until nobody is at work any more. */
static void make_way(struct pool *pool, int64_t (*operations)[FLAW_KINDS], bool all)
{
    struct trial trial;
    struct result result;
    while (pool->busy && (all || pool->busy == pool->cores))
        if (pool_wait(pool, &trial, &result) && trial.at == 0)
            operations[trial.scenario][trial.kind] = result.operations;
}

static int run_scenarios(struct pool *pool, int64_t most)
{
    int64_t(*operations)[FLAW_KINDS] = mem_zalloc((size_t)scenario_count * sizeof *operations);
    struct trial trial = {0};
    for (trial.scenario = 0; trial.scenario < scenario_count; trial.scenario++)
        for (trial.kind = FLAW_DEVICE; trial.kind < FLAW_KINDS; trial.kind++) {
            make_way(pool, operations, false);
            pool_start(pool, &trial, false);
        }
    make_way(pool, operations, true);
    for (trial.scenario = 0; trial.scenario < scenario_count; trial.scenario++)
        for (trial.kind = FLAW_DEVICE; trial.kind < FLAW_KINDS; trial.kind++) {
            int64_t all = operations[trial.scenario][trial.kind], count = most && most < all ? most : all;
            for (int64_t i = 0; i < 2 * count; i++) {
                trial.lasts = i % 2;
                trial.at = 1 + i * all / (2 * count);
                make_way(pool, operations, false);
                pool_start(pool, &trial, false);
            }
        }
    make_way(pool, operations, true);
    mem_free(operations);
    printf("%d passed, %d failed\n", pool->passed, pool->failed);
    return pool->failed > 0;
}

int main(int argc, char **argv)
{
    struct pool pool;
    pool_init(&pool);
    if (argc == 3 && strcmp(argv[1], "--list") == 0)
        return run_list(&pool, argv[2]);
    if (argc == 3 && strcmp(argv[1], "--swarm") == 0)
        return run_swarm(&pool, atoi(argv[2]));
    if (argc == 3 && strcmp(argv[1], "--first") == 0) {
        run_first(&pool, strtoull(argv[2], NULL, 10), NULL);
        return report(&pool);
    }
    if (argc == 4 && strcmp(argv[1], "--hunt") == 0)
        return run_hunt(&pool, strtoull(argv[2], NULL, 10), argv[3]);
    if (argc == 3 && strcmp(argv[1], "--scenarios") == 0)
        return run_scenarios(&pool, atoi(argv[2]));
    if (argc == 2 || (argc == 3 && strcmp(argv[2], "-v") == 0))
        return run_one(&pool, argv[1], argc == 3);
    fprintf(stderr, "usage: sim SEED [-v] | sim --list FILE | sim --swarm SECONDS | sim --first COUNT | sim "
                    "--hunt COUNT ID | sim --scenarios COUNT\n");
    return 2;
}
