/* task_assignor_test.c - who does which task: random groups against what must hold for each of them. */
#include "broker/coordinators/group/task_assignor.h"
#include "common/prng.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { WORKERS_MAX = 12, PARTS_MAX = 4 };

static struct prng prng;
static struct task_part parts[PARTS_MAX];
static struct task_worker workers[WORKERS_MAX];
static size_t count;
static int32_t part_count, copies;
static char ids[1000][24], processes[WORKERS_MAX][24];

static size_t draw(size_t limit)
{
    return (size_t)prng_below(&prng, limit);
}

static void join(void)
{
    static size_t lives;
    size_t process = draw(WORKERS_MAX);
    snprintf(ids[lives % countof(ids)], sizeof ids[0], "m%zu", lives % countof(ids));
    snprintf(processes[process], sizeof processes[0], "p%zu", process);
    workers[count++] = (struct task_worker){.id = ids[lives++ % countof(ids)], .process = processes[process]};

    /* Also of tasks that do not exist, twice, and with any offset. */
    for (size_t i = draw(2) * draw(30); i > 0; i--)
        vec_push(&workers[count - 1].stored,
                 ((struct task_state){task_of((int32_t)draw(PARTS_MAX + 1), (int32_t)draw(24) - 1),
                                      (int64_t)prng_next(&prng)}));
}

static void leave(size_t at)
{
    tasks_free(&workers[at].target);
    vec_free(&workers[at].stored);
    workers[at] = workers[--count];
}

static int32_t count_processes(void)
{
    int32_t found = 0;
    for (size_t w = 0; w < count; w++) {
        size_t other = 0;
        while (strcmp(workers[other].process, workers[w].process) != 0)
            other++;
        found += other == w;
    }
    return found;
}

/* One does it, and others keep copies, each in a process of its own. */
static void check_task(int32_t part, int32_t partition, int32_t wanted)
{
    struct group_partition task = task_of(part, partition);
    int32_t active = 0, standby = 0;
    for (size_t w = 0; w < count; w++) {
        bool has = pset_has(&workers[w].target.of[TASK_ACTIVE], task);
        bool copy = pset_has(&workers[w].target.of[TASK_STANDBY], task);
        active += has;
        standby += copy;
        for (size_t o = 0; (has || copy) && o < w; o++)
            cr_assert(strcmp(workers[o].process, workers[w].process) != 0 ||
                      (!pset_has(&workers[o].target.of[TASK_ACTIVE], task) &&
                       !pset_has(&workers[o].target.of[TASK_STANDBY], task)));
        cr_assert(!has || !copy);
    }
    cr_assert_eq(active, 1);
    cr_assert_eq(standby, wanted);
}

static void check(void)
{
    int32_t processes_now = count_processes(), most = 0, least = INT32_MAX;
    for (int32_t p = 0; p < part_count; p++)
        for (int32_t i = 0; i < parts[p].tasks; i++)
            check_task(p, i, !parts[p].stateful ? 0 : copies < processes_now ? copies : processes_now - 1);
    for (size_t w = 0; w < count; w++) {
        int32_t load = (int32_t)workers[w].target.of[TASK_ACTIVE].list.count;
        most = load > most ? load : most;
        least = load < least ? load : least;
        cr_assert_eq(workers[w].target.of[TASK_WARMUP].list.count, 0);
    }
    cr_assert(most - least <= 1, "%d and %d", most, least);
}

static size_t assign_and_count_moves(void)
{
    struct task_set before[WORKERS_MAX] = {0};
    const char *names[WORKERS_MAX];
    size_t moved = 0, known = count;
    for (size_t w = 0; w < count; w++) {
        names[w] = workers[w].id;
        tasks_copy(&before[w], &workers[w].target);
    }
    assign_tasks(workers, count, parts, part_count, copies);
    for (size_t w = 0; w < known; w++) {
        size_t now = 0;
        while (strcmp(workers[now].id, names[w]) != 0)
            now++;
        struct partition_set lost = {0};
        pset_split(&before[w].of[TASK_ACTIVE], &workers[now].target.of[TASK_ACTIVE], NULL, &lost);
        moved += lost.list.count;
        pset_free(&lost);
        tasks_free(&before[w]);
    }
    return moved;
}

Test(task_assignor, shares_evenly_and_moves_little)
{
    for (uint64_t seed = 0; seed < 300; seed++) {
        prng = (struct prng){seed};
        int32_t all = 0;
        part_count = 1 + (int32_t)draw(PARTS_MAX);
        copies = (int32_t)draw(4);
        for (int32_t p = 0; p < part_count; p++) {
            parts[p] = (struct task_part){(int32_t)draw(20), draw(2)};
            all += parts[p].tasks;
        }
        for (size_t i = 1 + draw(5); i > 0; i--)
            join();
        for (int step = 0; step < 20; step++) {
            assign_and_count_moves();
            check();
            cr_assert_eq(assign_and_count_moves(), 0, "seed %llu: nothing has changed",
                         (unsigned long long)seed);
            if (count < WORKERS_MAX && (count == 1 || draw(2))) {
                join(); /* It gets its share, and nothing else moves. */
                size_t moved = assign_and_count_moves(), share = (size_t)all / count + 1;
                cr_assert(moved <= share, "seed %llu: %zu of %d tasks moved to the last of %zu",
                          (unsigned long long)seed, moved, all, count);
            } else {
                leave(draw(count));
                cr_assert_eq(assign_and_count_moves(), 0, "seed %llu: somebody left",
                             (unsigned long long)seed);
            }
        }
        while (count)
            leave(0);
    }
}

Test(task_assignor, goes_where_the_state_is)
{
    parts[0] = (struct task_part){3, true};
    part_count = 1;
    copies = 1;
    workers[0] = (struct task_worker){.id = "a", .process = "p"};
    workers[1] = (struct task_worker){.id = "b", .process = "q"};
    workers[2] = (struct task_worker){.id = "c", .process = "r"};
    assign_tasks(workers, count = 3, parts, 1, 1);
    check();
    struct task_set gone = {0};
    size_t last = 0;
    while (strcmp(workers[last].id, "c") != 0)
        last++;
    tasks_take(&gone, &workers[last].target);
    workers[last] = workers[--count];
    struct partition_set copied[2] = {0};
    for (size_t w = 0; w < 2; w++)
        pset_copy(&copied[w], &workers[w].target.of[TASK_STANDBY]);
    assign_tasks(workers, count, parts, 1, 1); /* The order of two stays. */
    for (size_t i = 0; i < gone.of[TASK_ACTIVE].list.count; i++)
        for (size_t w = 0; w < 2; w++)
            cr_assert_eq(pset_has(&workers[w].target.of[TASK_ACTIVE], gone.of[TASK_ACTIVE].list.items[i]),
                         pset_has(&copied[w], gone.of[TASK_ACTIVE].list.items[i]));
    check();
    tasks_free(&gone);
    for (size_t w = 0; w < 2; w++)
        pset_free(&copied[w]);
    while (count)
        leave(0);
}

static const struct task_worker *worker_named(const char *id)
{
    size_t w = 0;
    while (strcmp(workers[w].id, id) != 0)
        w++;
    return &workers[w];
}

static bool is_given(const char *id, enum task_kind kind, int32_t partition)
{
    return pset_has(&worker_named(id)->target.of[kind], task_of(0, partition));
}

static void store(size_t worker, int32_t partition, int64_t offset)
{
    vec_push(&workers[worker].stored, ((struct task_state){task_of(0, partition), offset}));
}

static void begin_three(int32_t standbys)
{
    parts[0] = (struct task_part){3, true};
    part_count = 1;
    copies = standbys;
    count = 3;
    workers[0] = (struct task_worker){.id = "a", .process = "p"};
    workers[1] = (struct task_worker){.id = "b", .process = "q"};
    workers[2] = (struct task_worker){.id = "c", .process = "r"};
}

static void end_three(void)
{
    check();
    while (count)
        leave(0);
}

Test(task_assignor, the_newest_state_gets_the_task_and_the_next_its_standby)
{
    for (int32_t shift = 0; shift < 6; shift++) {
        int32_t step = 1 + shift / 3;
        begin_three(1);
        for (int32_t w = 0; w < 3; w++) {
            store((size_t)w, (w + shift + step) % 3, 500);
            store((size_t)w, (w + shift) % 3, 900);
        }

        assign_tasks(workers, count, parts, 1, copies);
        for (int32_t w = 0; w < 3; w++) {
            cr_assert(is_given(workers[w].id, TASK_ACTIVE, (w + shift) % 3));
            cr_assert(is_given(workers[w].id, TASK_STANDBY, (w + shift + step) % 3));
        }
        end_three();
    }
}

Test(task_assignor, a_running_task_comes_before_a_standby_and_that_before_state_on_disk)
{
    begin_three(0);
    pset_add(&workers[2].target.of[TASK_ACTIVE], task_of(0, 0));
    pset_add(&workers[1].target.of[TASK_STANDBY], task_of(0, 0));
    pset_add(&workers[1].target.of[TASK_STANDBY], task_of(0, 1));
    store(0, 0, 900);
    store(0, 1, 900);

    assign_tasks(workers, count, parts, 1, copies);
    cr_assert(is_given("c", TASK_ACTIVE, 0) && is_given("b", TASK_ACTIVE, 1));
    end_three();
}

Test(task_assignor, of_equal_states_the_member_without_a_choice_gets_the_task)
{
    begin_three(0);
    store(0, 0, 900);
    store(0, 2, 900);
    store(2, 0, 900);

    assign_tasks(workers, count, parts, 1, copies);
    cr_assert(is_given("c", TASK_ACTIVE, 0) && is_given("a", TASK_ACTIVE, 2));
    end_three();
}
