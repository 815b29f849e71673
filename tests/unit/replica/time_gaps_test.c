/* time_gaps_test.c - retention by a clock that steps, compared with the true ages. */
#include "broker/metadata/time_gaps.h"

#include "common/prng.h"

#include <criterion/criterion.h>

#define START_MS INT64_C(1800000000000)
#define MINUTE_MS INT64_C(60000)
#define HOUR_MS (60 * MINUTE_MS)

enum { MINUTES = 2000 };

static void record_if_due(struct time_gaps *gaps, int64_t wall_ms)
{
    if (llabs(wall_ms - gaps->recorded_ms) >= CLOCKS_RECORD_INTERVAL_MS)
        time_gaps_record(gaps, wall_ms);
}

Test(time_gaps, no_step_expires_a_record_early)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct prng prng = {seed};
        struct time_gaps gaps = {0};
        int64_t stamps[MINUTES], wall_ms = START_MS, minutes = 1 + (int64_t)prng_below(&prng, 1500);

        for (int64_t now = 0; now < MINUTES; now++) {
            wall_ms += MINUTE_MS;
            if (prng_below(&prng, 50) == 0) {
                int64_t step_ms = (11 + (int64_t)prng_below(&prng, 10)) * MINUTE_MS;
                wall_ms += prng_below(&prng, 4) ? step_ms : -step_ms;
            }
            stamps[now] = wall_ms;

            int64_t delay_ms = time_gaps_delay_ms(&gaps, wall_ms, minutes * MINUTE_MS);
            if (now >= minutes && wall_ms - delay_ms - stamps[now - minutes] > minutes * MINUTE_MS)
                cr_assert_fail("seed %d, minute %d", (int)seed, (int)now);
            record_if_due(&gaps, wall_ms);
        }
    }
}

Test(time_gaps, a_gap_delays_only_what_is_older)
{
    struct time_gaps gaps = {.recorded_ms = START_MS};
    int64_t wall_ms = START_MS + 12 * HOUR_MS;

    for (; wall_ms < START_MS + 14 * HOUR_MS; wall_ms += MINUTE_MS)
        record_if_due(&gaps, wall_ms);
    cr_expect_eq(time_gaps_delay_ms(&gaps, wall_ms, HOUR_MS), 0);
    cr_expect_eq(time_gaps_delay_ms(&gaps, wall_ms, 3 * HOUR_MS), 12 * HOUR_MS);
    cr_expect_eq(time_gaps_delay_ms(&gaps, wall_ms + 20 * HOUR_MS, INT64_MAX), 24 * HOUR_MS);
}

Test(time_gaps, a_corrected_step_and_a_confirmed_jump_leave_none)
{
    struct time_gaps gaps = {.recorded_ms = START_MS};

    time_gaps_record(&gaps, START_MS + 12 * HOUR_MS);
    time_gaps_record(&gaps, START_MS);
    time_gaps_record(&gaps, START_MS + 48 * HOUR_MS);
    cr_expect_eq(gaps.count, 0);
}
