/* leader_balance_test.c - one check of the leader balance holds a limited number of elections. */
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

enum { EACH = 2500 };

static int32_t count_led(int32_t id)
{
    int32_t count = 0;
    for (int32_t i = 0; i < 4 * EACH; i++)
        count += cluster_partition(i)->leader == id;
    return count;
}

Test(leader_balance, leaders_are_given_back_in_steps_of_whole_brokers)
{
    cluster_begin(4, NULL);
    cluster_create_t(4 * EACH, 4);
    for (int32_t id = 1; id <= 3; id++)
        cluster_beat(id, true);
    for (int32_t id = 1; id <= 3; id++) {
        cluster_start(id, NULL, -1);
        cluster_beat(id, false);
    }
    for (int32_t i = 0; i < 4 * EACH; i++)
        cr_assert_eq(cluster_alter_isr(i, (const int32_t[]){4, 3, 2, 1}, 4), KE_NONE);

    cr_assert(controller_balance(cluster.controller));
    cr_assert_eq(count_led(4), 2 * EACH);
    cr_assert_not(controller_balance(cluster.controller));
    for (int32_t id = 1; id <= 4; id++)
        cr_assert_eq(count_led(id), EACH);
    cluster_end();
}
