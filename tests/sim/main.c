/*
 * main.c - runs one seed, or many.
 *
 *   sim SEED [-v]          one seed, or a scenario as in scenario.h; -v prints all that happens
 *   sim --list FILE        the seeds of a file, each twice: the second run must be the same as the first
 *   sim --scenarios COUNT  in each scenario so many disk operations fail, one at a time; 0: every one
 *   sim --swarm SECONDS    new seeds on every core; prints the command that replays each failure
 *   sim --first COUNT      the seeds from 1 on, or from the variable FROM
 *   sim --hunt COUNT ID    those until one breaks this invariant: for bugs that were planted
 *
 * Each seed runs in a process of its own, so that a broken invariant in the code under test ends that one
 * alone.
 */
#include "tests/sim/input.h"
#include "tests/sim/run.h"
#include "tests/sim/script/script.h"

#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static _Noreturn void reject_input(const struct buf *why)
{
    fprintf(stderr, "sim: %.*s\n", (int)why->size, why->data);
    exit(2);
}

/* ---- in processes of their own ---- */

enum { CORES_MAX = 64, SECONDS_MAX = 120 };

/* A seed takes about six times as long with ASan. */
#ifdef __SANITIZE_ADDRESS__
enum { CPU_SECONDS_MAX = 6 * SECONDS_MAX };
#else
enum { CPU_SECONDS_MAX = SECONDS_MAX };
#endif

struct pool {               /* Seeds under way, one on each core. */
    struct result *results; /* By slot, shared with the children. */
    pid_t children[CORES_MAX];
    struct trial trials[CORES_MAX];
    int cores, busy;
    int passed, failed;
    double simulated; /* Seconds. */
    struct feature_pairs pairs;
    struct mark_counts marks;
};

static void pool_init(struct pool *pool)
{
    const char *jobs = getenv("JOBS");
    *pool = (struct pool){.cores = jobs ? atoi(jobs) : (int)sysconf(_SC_NPROCESSORS_ONLN)};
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
        setrlimit(RLIMIT_CPU, &(struct rlimit){CPU_SECONDS_MAX, CPU_SECONDS_MAX + 1});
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
    feature_pairs_add(&pool->pairs, result->exercised);
    if (good)
        mark_counts_add(&pool->marks, &result->marks);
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
    char features[1000]; /* FEATURES after the seed on its line takes the place of the variable. */
    uint64_t hash;
    int runs;
    bool failed;
};

static void note_run(struct listed *listed, bool good, uint64_t hash)
{
    char name[TRIAL_TEXT];
    trial_print(&listed->trial, name);
    if (good && listed->runs && !listed->failed && listed->hash != hash) {
        fprintf(stderr, "seed %s broke A2: two runs of it differ\n", name);
        good = false;
    }
    listed->hash = hash;
    listed->failed |= !good;
    listed->runs++;
}

/* Many stored seeds would draw these, and lose the schedule that they are stored for. */
static void leave_out_unnamed(struct listed *listed)
{
    static const char *const names[] = {"busy-topics", "group-admin",   "interrupted-commits", "rare-paths",
                                        "broken-logs", "lost-tails",    "rewritten-batches",   "guards",
                                        "upserts",     "table-schemas", "closed-connections"};

    for (size_t i = 0; i < countof(names) && (listed->trial.seed & SEED_MIXED); i++) {
        size_t size = strlen(listed->features);
        if (!strstr(listed->features, names[i]))
            (void)snprintf(listed->features + size, sizeof listed->features - size, "%s-%s", size ? "," : "",
                           names[i]);
    }
}

static void start_listed(struct pool *pool, const struct listed *listed)
{
    if (listed->features[0])
        setenv("FEATURES", listed->features, 1);
    pool_start(pool, &listed->trial, false);
    if (listed->features[0])
        unsetenv("FEATURES");
}

static void parse_listed(const char *line, struct listed *listed)
{
    struct buf why = {0};
    if (!trial_parse(line, &listed->trial)) {
        buf_printf(&why, "this line begins with neither a seed nor a scenario: %.*s",
                   (int)strcspn(line, "\n"), line);
        reject_input(&why);
    }

    char name[TRIAL_TEXT];
    trial_print(&listed->trial, name);
    if (!input_check_line(line, &why) || !input_check_trial(str_of(name), listed->features, &why))
        reject_input(&why);
}

static int run_list(struct pool *pool, const char *path)
{
    VEC(struct listed) list = {0};
    FILE *file = fopen(path, "re");
    const char *features = getenv("FEATURES");
    char line[1000];
    struct trial trial;
    if (!file) {
        perror(path);
        return 2;
    }
    while (fgets(line, sizeof line, file)) {
        struct listed listed = {0};
        if (sscanf(line, "%*s FEATURES=%999s", listed.features) != 1)
            snprintf(listed.features, sizeof listed.features, "%s", features ? features : "");
        if (line[0] == '#' || line[strspn(line, " \t\r\n")] == '\0')
            continue;
        parse_listed(line, &listed);
        leave_out_unnamed(&listed);
        listed.trial.entry = list.count;
        vec_push(&list, listed);
    }
    if (ferror(file)) {
        perror(path);
        return 2;
    }
    fclose(file);
    struct result result;
    for (size_t i = 0; i < 2 * list.count || pool->busy;) {
        if (i < 2 * list.count && pool->busy < pool->cores) {
            start_listed(pool, &list.items[i++ / 2]);
            continue;
        }
        bool good = pool_wait(pool, &trial, &result);
        note_run(&list.items[trial.entry], good, result.hash);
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
    feature_pairs_print(&pool->pairs);
    mark_counts_print(&pool->marks);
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
    const char *from = getenv("FROM");
    uint64_t first = from && *from ? strtoull(from, NULL, 10) : 1;
    struct trial next = {.seed = first, .scenario = -1}, trial;
    struct result result;
    uint64_t found = 0;
    for (;;) {
        if (next.seed - first < count && !found && pool->busy < pool->cores) {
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

static int hunt_difference(struct pool *pool, uint64_t count)
{
    for (uint64_t number = 1; number <= count; number++) {
        struct trial trial = {.seed = number, .scenario = -1};
        struct result results[2];
        bool good = true;

        for (size_t i = 0; i < countof(results); i++) {
            pool_start(pool, &trial, false);
            good &= pool_wait(pool, &trial, &results[i]);
        }
        if (good && results[0].hash != results[1].hash) {
            printf("A2 found by seed %llu\n", (unsigned long long)number);
            return 0;
        }
    }

    printf("A2 not found by %llu seeds\n", (unsigned long long)count);
    return 1;
}

static int run_hunt(struct pool *pool, uint64_t count, const char *invariant)
{
    if (strcmp(invariant, "S5") == 0)
        return hunt_untold(pool);
    if (strcmp(invariant, "A2") == 0)
        return hunt_difference(pool, count);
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
    struct buf why = {0};
    if (!input_check((const char *const *)argv + 1, &why))
        reject_input(&why);

    script_check_forced();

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
    if ((argc == 2 && argv[1][0] != '-') || (argc == 3 && strcmp(argv[2], "-v") == 0))
        return run_one(&pool, argv[1], argc == 3);
    fprintf(stderr, "usage: sim SEED [-v] | sim --list FILE | sim --swarm SECONDS | sim --first COUNT | sim "
                    "--hunt COUNT ID | sim --scenarios COUNT\n");
    return 2;
}
