/* meters_test.c - the rates of tallies, and the bound on meters. */
#include "broker/base/quota/meters.h"

#include <criterion/criterion.h>
#include <stdio.h>

static struct meter *numbered(struct meters *meters, int number)
{
    char name[16];
    return meter_of(&meters->users, (struct str){name, snprintf(name, sizeof name, "%d", number)});
}

Test(meters, a_rate_follows_the_use_and_the_total_stays)
{
    struct tally tally = {0};
    int64_t now_ms = 1000000;

    for (int second = 0; second < 60; second++, now_ms += 1000) {
        if (second >= 15)
            cr_assert_float_eq(tally_rate(&tally, now_ms), 700, 0.001);
        tally_add(&tally, 700, now_ms);
    }

    cr_expect_gt(tally_rate(&tally, now_ms + 9000), 0);
    cr_expect_eq(tally_rate(&tally, now_ms + 15000), 0);
    cr_expect_eq(tally_total(&tally), 42000);
}

Test(meters, a_full_table_keeps_its_meters_and_sums_the_rest)
{
    struct meters *meters = mem_zalloc(sizeof *meters);
    for (int i = 0; i < METERS_MAX + 2; i++)
        tally_add(&numbered(meters, i)->used[QUOTA_FETCH], i, 0);

    for (int i = 0; i < METERS_MAX; i++)
        cr_assert_eq(tally_total(&numbered(meters, i)->used[QUOTA_FETCH]), (uint64_t)i);
    cr_expect_eq(tally_total(&meters->users.overflow.used[QUOTA_FETCH]), 2 * METERS_MAX + 1);
    meters_free(meters);
}
