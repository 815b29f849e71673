/* backoff_test.c - the delays before retries. */
#include "common/backoff.h"

#include <criterion/criterion.h>

Test(backoff, a_delay_doubles_up_to_its_limit)
{
    const int64_t expected[] = {50, 100, 200, 400, 500, 500};
    int64_t ms = 0;

    for (int i = 0; i < 6; i++) {
        ms = backoff_next_ms(ms, 50, 500);
        cr_assert_eq(ms, expected[i]);
        cr_assert_eq(backoff_doubled_ms(i, 50, 500), expected[i]);
    }
}

Test(backoff, a_steep_delay_also_grows_by_the_first)
{
    const int64_t expected[] = {50, 150, 350, 500, 500};
    int64_t ms = 0;

    for (int i = 0; i < 5; i++) {
        ms = backoff_next_steep_ms(ms, 50, 500);
        cr_assert_eq(ms, expected[i]);
    }
}

Test(backoff, the_limit_holds_for_the_first_delay_too)
{
    cr_assert_eq(backoff_next_ms(0, 50, 20), 20);
    cr_assert_eq(backoff_next_steep_ms(0, 50, 20), 20);
    cr_assert_eq(backoff_doubled_ms(0, 50, 20), 20);
}

Test(backoff, many_failures_do_not_overflow)
{
    cr_assert_eq(backoff_doubled_ms(INT32_MAX, 50, 5000), 5000);
}
