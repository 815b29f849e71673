/* shards_test.c - who does which chore, in which order, and for what a thread is woken. */
#include "broker/replica/partition.h"
#include "broker/replica/shards.h"
#include "broker/shell/shell.h"

#include <criterion/criterion.h>

enum { PARTITIONS = 50, CHORES = 4 };

struct counting {
    struct chore chore; /* First. */
    int32_t number;
    bool stops;
};

static int busy[SHARDS_MAX];
static int mistakes;

/* A partition's index says how many of its chores are done. */
static bool count(struct chore *chore, struct partition *partition, int shard)
{
    const struct counting *counting = (struct counting *)(void *)chore;
    bool wrong = __atomic_add_fetch(&busy[shard], 1, __ATOMIC_RELAXED) != 1 || shard >= 4;
    wrong |= partition->index++ != counting->number;
    sched_yield();
    __atomic_sub_fetch(&busy[shard], 1, __ATOMIC_RELAXED);
    __atomic_add_fetch(&mistakes, wrong, __ATOMIC_RELAXED);
    return !counting->stops;
}

Test(shards, real_threads_do_the_chores_of_each_partition_in_order_until_one_says_stop)
{
    static struct partition partitions[PARTITIONS];
    static struct counting chores[CHORES][PARTITIONS];
    struct shell shell;
    struct shards shards;
    shell_init(&shell);
    shards_init(&shards);
    shards.count = 4;
    for (int round = 0; round < 5; round++) {
        for (int c = 0; c < CHORES; c++)
            for (int p = 0; p < PARTITIONS; p++) {
                partitions[p].index = 0;
                chores[c][p] = (struct counting){{.work = count}, c, c == p};
                shards_add(&shards, &partitions[p], &chores[c][p].chore);
            }
        shards_run(&shards, &shell.env);
        for (int p = 0; p < PARTITIONS; p++)
            cr_assert_eq(partitions[p].index, p < CHORES ? p + 1 : CHORES);
    }
    cr_expect_eq(mistakes, 0);
    cr_expect_eq(shards.calls, 5 * 3);
    shards_free(&shards);
    shell_free(&shell);
}

static uint64_t calls_for(const size_t *kilobytes, int partition_count)
{
    static const struct env_ops ops;
    static struct partition partitions[PARTITIONS];
    struct counting chores[PARTITIONS];
    struct shards shards;
    shards_init(&shards);
    shards.count = 4;
    for (int p = 0; p < partition_count; p++) {
        chores[p] = (struct counting){.chore = {.work = count, .bytes = kilobytes[p] * 1024}};
        shards_add(&shards, &partitions[p], &chores[p].chore);
    }
    shards_run(&shards, &(struct env){.ops = &ops});
    shards_free(&shards);
    return shards.calls;
}

Test(shards, nobody_is_woken_for_little)
{
    cr_expect_eq(calls_for((size_t[]){1000}, 1), 0);
    cr_expect_eq(calls_for((size_t[]){1, 1000, 1}, 3), 0);
    cr_expect_eq(calls_for((size_t[]){1000, 1000}, 2), 1);
    cr_expect_eq(calls_for((size_t[]){16, 16, 16, 16, 16}, 5), 1);
    cr_expect_eq(calls_for((size_t[]){1000, 1000, 1000, 1000, 1000}, 5), 3);
}

static int count_for(const char *properties, int cores)
{
    struct config config = {0};
    struct buf why = {0};
    struct shards shards;
    cr_assert_eq(config_parse(&config, str_of(properties), &why), OK);
    shards_configure(&shards, &(struct settings){.config = &config}, cores);
    config_free(&config);
    return shards.count;
}

Test(shards, there_is_one_for_each_core_beyond_two)
{
    cr_expect_eq(count_for("", 1), 1);
    cr_expect_eq(count_for("", 2), 1);
    cr_expect_eq(count_for("", 3), 3);
    cr_expect_eq(count_for("", 16), 16);
    cr_expect_eq(count_for("", 192), SHARDS_MAX);
    cr_expect_eq(count_for("num.io.threads=8", 2), 8);
    cr_expect_eq(count_for("num.io.threads=1", 16), 1);
}
