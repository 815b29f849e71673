/* loops_test.c - how many data loops a node has, and what they share or hand over. */
#include "broker/base/loop/loops.h"
#include "broker/core/cluster/limits.h"
#include "broker/core/replica/partition.h"
#include "broker/core/replica/shared_rate.h"
#include "broker/front/api/data/refusals.h"
#include "common/rate.h"

#include <criterion/criterion.h>
#include <stdlib.h>

struct machine_env {
    struct env env;
    int cores;
};

static int count_cores(struct env *env)
{
    return container_of(env, struct machine_env, env)->cores;
}

static struct env *start_none(struct env *control, int number, struct loop_body *body)
{
    (void)control;
    (void)number;
    (void)body;
    return NULL;
}

static int wanted_for(const char *properties, int cores)
{
    static const struct env_ops ops = {.cores = count_cores, .start_loop = start_none};
    struct machine_env machine = {{.ops = &ops}, cores};
    struct runtime runtime = {.env = &machine.env};
    struct config config = {0};
    struct buf why = {0};
    cr_assert_eq(config_parse(&config, str_of(properties), &why), OK);
    int count = loops_wanted(&(struct cluster_view){.runtime = &runtime, .settings = {.config = &config}});
    config_free(&config);
    return count;
}

Test(loops, there_is_one_for_each_core_beyond_two)
{
    cr_expect_eq(wanted_for("", 1), 0);
    cr_expect_eq(wanted_for("", 2), 0);
    cr_expect_eq(wanted_for("", 3), 3);
    cr_expect_eq(wanted_for("", 16), 16);
    cr_expect_eq(wanted_for("", 192), 16);
    cr_expect_eq(wanted_for("num.io.threads=192", 192), DATA_LOOPS_MAX);
}

Test(loops, the_configs_say_how_many)
{
    cr_expect_eq(wanted_for("num.io.threads=8", 2), 8);
    cr_expect_eq(wanted_for("num.io.threads=1", 16), 0);
    cr_expect_eq(wanted_for("num.network.threads=3", 2), 3);
    cr_expect_eq(wanted_for("num.network.threads=3", 16), 16);
    cr_expect_eq(wanted_for("num.io.threads=2\nnum.network.threads=5", 16), 5);
}

Test(loops, a_shared_rate_makes_the_same_pauses_as_a_plain_one)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct prng prng = {seed};
        struct shared_rate shared = {0};
        struct rate plain = {0};
        int64_t now = (int64_t)(prng_next(&prng) % 10000000000);
        for (int step = 0; step < 200; step++) {
            if (step % 50 == 0) {
                double per_second = (double)(1000 + prng_next(&prng) % 100000000);
                shared_rate_set(&shared, &(struct shared_rate_limit){per_second, 2, 1e15}, now);
                rate_set(&plain, per_second, 2, now);
            }
            double amount = (double)(prng_next(&prng) % (uint64_t)plain.per_second);
            now += (int64_t)(prng_next(&prng) % 1000);
            shared_rate_take(&shared, amount, now);
            rate_take(&plain, amount, now);
            int64_t expected = rate_wait_ms(&plain, now),
                    error = shared_rate_wait_ms(&shared, now) - expected;
            cr_assert(llabs(error) <= 1 + expected / 1000, "seed %llu, step %d", (unsigned long long)seed,
                      step);
        }
    }
}

Test(loops, a_rejected_batch_is_remembered_by_the_loop_that_gets_its_partition)
{
    struct plog log = {0};
    struct partition moved = {.log = &log, .index = 1}, other = {.log = &log, .index = 2};
    struct offer first = {&moved, {.producer_id = 7}, 1, false},
                 second = {&other, {.producer_id = 7}, 1, false};
    struct refusals from = {0}, to = {0};
    refusals_note(&from, &first, KE_NOT_LEADER_OR_FOLLOWER);
    refusals_note(&from, &second, KE_NOT_LEADER_OR_FOLLOWER);
    refusals_move(&from, &to, &moved);
    cr_expect(refusals_is_back(&to, &first) && !refusals_is_back(&from, &first));
    cr_expect(refusals_is_back(&from, &second) && !refusals_is_back(&to, &second));
    refusals_free(&from);
    refusals_free(&to);
}
