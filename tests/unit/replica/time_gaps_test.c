/* time_gaps_test.c - retention by a clock that steps, compared with the true ages. */
#include "broker/base/metadata/time_gaps.h"

#include "common/prng.h"

#include <criterion/criterion.h>

#define START_MS INT64_C(1800000000000)
#define MINUTE_MS INT64_C(60000)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)

enum { MINUTES = 1500, SEEDS = 200 };

static void record_if_due(struct time_gaps *gaps, int64_t wall_ms)
{
    if (llabs(wall_ms - gaps->recorded_ms) >= CLOCKS_RECORD_INTERVAL_MS)
        time_gaps_record(gaps, wall_ms);
}

static int64_t run_for(struct time_gaps *gaps, int64_t wall_ms, int64_t ms)
{
    for (int64_t until_ms = wall_ms + ms; wall_ms < until_ms; wall_ms += MINUTE_MS)
        record_if_due(gaps, wall_ms);
    return wall_ms;
}

static bool has_expired(const struct time_gaps *gaps, int64_t wall_ms, int64_t stamp_ms, int64_t retention_ms)
{
    return wall_ms - time_gaps_delay_ms(gaps, wall_ms, retention_ms) - stamp_ms >= retention_ms;
}

/* From days to decades, in units of two runs: a gap that a step back has shortened stays open too. */
static int64_t draw_step_ms(struct prng *prng)
{
    return (1 + (int64_t)prng_below(prng, UINT64_C(1) << prng_below(prng, 13))) * 2 * MINUTES * MINUTE_MS;
}

Test(time_gaps, a_step_expires_nothing_early_while_its_gap_is_open)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct prng prng = {seed};
        struct time_gaps gaps = {0};
        int64_t stamps[MINUTES], wall_ms = START_MS, minutes = 1 + (int64_t)prng_below(&prng, 1000);

        for (int64_t now = 0, steps = 0; now < MINUTES; now++) {
            wall_ms += MINUTE_MS;
            if (steps < TIME_GAPS_MAX && prng_below(&prng, 100) == 0) {
                int64_t step_ms = draw_step_ms(&prng);
                wall_ms += prng_below(&prng, 3) || wall_ms - step_ms < START_MS / 2 ? step_ms : -step_ms;
                steps++;
            }
            stamps[now] = wall_ms;

            if (now >= minutes &&
                has_expired(&gaps, wall_ms, stamps[now - minutes], (minutes + 1) * MINUTE_MS))
                cr_assert_fail("seed %d, minute %d", (int)seed, (int)now);
            record_if_due(&gaps, wall_ms);
        }
    }
}

Test(time_gaps, after_any_steps_new_data_expires_on_time_and_each_delay_ends)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct prng prng = {seed};
        struct time_gaps gaps = {0};
        int64_t wall_ms = START_MS, longest_ms = 0, steps = 1 + (int64_t)prng_below(&prng, 40);

        for (int64_t i = 0; i < steps; i++) {
            int64_t run_ms = (1 + (int64_t)prng_below(&prng, 100)) * MINUTE_MS;
            int64_t step_ms = (11 + (int64_t)prng_below(&prng, 2000)) * MINUTE_MS;
            wall_ms = run_for(&gaps, wall_ms, run_ms) + (prng_below(&prng, 4) ? step_ms : -step_ms);
            longest_ms = step_ms > longest_ms ? step_ms : longest_ms;
        }

        int64_t stamp_ms = wall_ms, retention_ms = (1 + (int64_t)prng_below(&prng, 600)) * MINUTE_MS;
        wall_ms = run_for(&gaps, wall_ms, retention_ms);
        cr_assert(has_expired(&gaps, wall_ms, stamp_ms, retention_ms), "seed %d", (int)seed);
        cr_assert_not(has_expired(&gaps, wall_ms, stamp_ms + 1, retention_ms), "seed %d", (int)seed);

        wall_ms = run_for(&gaps, wall_ms, longest_ms + CLOCKS_RECORD_INTERVAL_MS);
        cr_assert_eq(time_gaps_delay_ms(&gaps, wall_ms, INT64_MAX), 0, "seed %d", (int)seed);
    }
}

Test(time_gaps, a_gap_delays_what_is_older_until_the_cluster_has_run_as_long)
{
    struct time_gaps gaps = {.recorded_ms = START_MS};
    int64_t wall_ms = run_for(&gaps, START_MS + 3 * DAY_MS, 2 * HOUR_MS);
    cr_expect_eq(time_gaps_delay_ms(&gaps, wall_ms, HOUR_MS), 0);
    cr_expect_eq(time_gaps_delay_ms(&gaps, wall_ms, 3 * HOUR_MS), 3 * DAY_MS);

    wall_ms = run_for(&gaps, wall_ms, 3 * DAY_MS - 2 * HOUR_MS);
    cr_expect_eq(time_gaps_delay_ms(&gaps, wall_ms - 1, INT64_MAX), 3 * DAY_MS);
    cr_expect_eq(time_gaps_delay_ms(&gaps, wall_ms, INT64_MAX), 0);
}

Test(time_gaps, a_machine_that_is_off_each_night_has_a_bounded_delay)
{
    const struct {
        int64_t on_ms, delay_days_max;
    } machines[] = {{8 * HOUR_MS, 2}, {MINUTE_MS, TIME_GAPS_MAX}};

    for (size_t i = 0; i < countof(machines); i++) {
        struct time_gaps gaps = {0};
        for (int64_t day = 0; day < 365; day++) {
            int64_t wall_ms = run_for(&gaps, START_MS + day * DAY_MS, machines[i].on_ms);
            cr_assert_leq(time_gaps_delay_ms(&gaps, wall_ms, INT64_MAX), machines[i].delay_days_max * DAY_MS);
        }
    }
}

Test(time_gaps, many_short_gaps_do_not_close_a_long_one)
{
    struct time_gaps gaps = {.recorded_ms = START_MS};
    for (int64_t hour = 0; hour < 3 * TIME_GAPS_MAX; hour++)
        time_gaps_record(&gaps, START_MS + 30 * DAY_MS + hour * HOUR_MS);
    cr_expect_geq(time_gaps_delay_ms(&gaps, gaps.recorded_ms, INT64_MAX), 30 * DAY_MS);
}

Test(time_gaps, a_corrected_step_leaves_none)
{
    struct time_gaps gaps = {.recorded_ms = START_MS};
    time_gaps_record(&gaps, START_MS + 4000 * DAY_MS);
    time_gaps_record(&gaps, START_MS);
    cr_expect_eq(gaps.count, 0);
}
