/* cluster_time_test.c - one wrong clock makes nothing look older than it is; see cluster_time.h. */
#include "broker/core/replica/cluster_time.h"

#include "common/prng.h"

#include <criterion/criterion.h>

#define TRUE_MS INT64_C(1800000000000)
#define YEAR_MS INT64_C(31536000000)

enum { SEEDS = 2000, STEPS = 30, NODES_MAX = 7, SKEW_MS = 100 };

static int64_t between(struct prng *prng, int64_t least, int64_t most)
{
    return least + (int64_t)(prng_next(prng) % (uint64_t)(most - least + 1));
}

/* Node 0 has the wrong clock. Each of the others is within SKEW_MS of the true time. */
static int64_t offset_of(struct prng *prng, int64_t node)
{
    int64_t error_ms = node == 0 ? YEAR_MS >> between(prng, 0, 25) : SKEW_MS;
    return TRUE_MS + between(prng, -error_ms, error_ms);
}

Test(cluster_time, one_wrong_clock_neither_deletes_early_nor_stamps_early)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct prng prng = {seed};
        struct cluster_time time;
        int64_t nodes = between(&prng, 2, NODES_MAX), self = between(&prng, 0, nodes - 1);
        cluster_time_init(&time, 0);

        for (int64_t now = 0; now < STEPS; now++) {
            int64_t offsets[NODES_MAX];
            size_t count = 0;
            for (int64_t node = 0; node < nodes; node++)
                if (between(&prng, 0, 3))
                    offsets[count++] = offset_of(&prng, node);
            cluster_time_take(&time, time_range_of(offsets, count, (size_t)nodes / 2 + 1));

            struct clock_reading own = {now, now + offset_of(&prng, self)};
            int64_t deletion_ms = cluster_time_for_deletion(&time, own) - now;
            int64_t stamp_ms = cluster_time_for_stamps(&time, own) - now;
            cr_assert_leq(deletion_ms, TRUE_MS + SKEW_MS, "seed %d", (int)seed);
            if (cluster_time_is_known(&time))
                cr_assert_geq(stamp_ms, TRUE_MS - SKEW_MS - CLOCK_TOLERANCE_MS, "seed %d", (int)seed);
            if (self != 0)
                cr_assert_eq(cluster_time_error_ms(&time, own), 0, "seed %d", (int)seed);
            if (self != 0 && count == (size_t)nodes && nodes > 2)
                cr_assert_geq(deletion_ms, TRUE_MS - SKEW_MS, "seed %d", (int)seed);
        }
    }
}

/* A clock that was behind and then is ahead can leave both ends of a range wrong. That is two mistakes. */
Test(cluster_time, a_clock_that_is_wrong_in_one_direction_does_not_move_the_cut)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct prng prng = {seed};
        struct cluster_time time;
        int64_t nodes = between(&prng, 2, NODES_MAX), self = between(&prng, 0, nodes - 1);
        int64_t wrong_ms = offset_of(&prng, 0);
        cluster_time_init(&time, 0);

        for (int64_t now = 0; now < STEPS; now++) {
            int64_t offsets[NODES_MAX];
            size_t count = 0;
            for (int64_t node = 0; node < nodes; node++)
                if (between(&prng, 0, 3))
                    offsets[count++] = node == 0 ? wrong_ms : offset_of(&prng, node);
            cluster_time_take(&time, time_range_of(offsets, count, (size_t)nodes / 2 + 1));

            struct clock_reading own = {now, now + (self == 0 ? wrong_ms : offset_of(&prng, self))};
            int64_t cut_ms = cluster_time_for_cut(&time, own, now + TRUE_MS) - now;
            if (cluster_time_is_known(&time))
                cr_assert(cut_ms >= TRUE_MS - SKEW_MS - CLOCK_TOLERANCE_MS &&
                              cut_ms <= TRUE_MS + SKEW_MS + CLOCK_IGNORED_MS,
                          "seed %d", (int)seed);
        }
    }
}

Test(cluster_time, one_clock_alone_gives_no_time)
{
    struct cluster_time time;
    cluster_time_init(&time, 0);
    cluster_time_take(&time, time_range_of((int64_t[]){TRUE_MS}, 1, 1));

    cr_assert_eq(cluster_time_for_deletion(&time, (struct clock_reading){0, TRUE_MS}), 0);
    cr_assert_eq(cluster_time_for_stamps(&time, (struct clock_reading){0, TRUE_MS}), TRUE_MS);
}

Test(cluster_time, of_two_clocks_the_one_that_has_not_jumped_holds)
{
    for (int64_t jump_ms = -YEAR_MS; jump_ms <= YEAR_MS; jump_ms += 2 * YEAR_MS) {
        struct cluster_time time;
        struct clock_reading own = {0, TRUE_MS + jump_ms};
        cluster_time_init(&time, 0);
        cluster_time_take(&time, time_range_of((int64_t[]){TRUE_MS, TRUE_MS}, 2, 2));
        cluster_time_take(&time, time_range_of((int64_t[]){TRUE_MS, own.wall_ms}, 2, 2));

        cr_assert_eq(cluster_time_for_deletion(&time, own), TRUE_MS - 10, "less an allowance for rounding");
        cr_assert_eq(cluster_time_for_stamps(&time, own), TRUE_MS);
        cr_assert_eq(cluster_time_error_ms(&time, own), jump_ms);
    }
}
