/* turns_test.c - how long clients wait for one another. */
#include "tests/unit/net/net_world.h"

#include <criterion/criterion.h>

Test(turns, a_modest_request_waits_for_one_dear_one)
{
    enum { GREEDY = 7, EACH = 100 };
    struct far *greedy[GREEDY], *modest;
    net_begin(-1, 1000 * KB);
    net.answer = 1;
    net.cost_ns = 2000000;
    for (int i = 0; i < GREEDY; i++) {
        greedy[i] = far_comes(false);
        greedy[i]->dear = true;
        far_asks(greedy[i], EACH);
    }
    modest = far_comes(false);
    for (int i = 0; i < 3 * GREEDY; i++) { /* Nobody knows them yet: each is heard after the others. */
        far_asks(modest, 1);
        net_turn();
    }
    cr_expect_eq(modest->answered, modest->asked);
    for (int64_t before = net.work_ns; greedy[0]->answered < EACH; before = net.work_ns) {
        far_asks(modest, 1);
        net_turn();
        cr_assert_eq(modest->answered, modest->asked);
        cr_assert_leq(net.work_ns - before, net.cost_ns + 10000);
        for (int i = 1; i < GREEDY; i++) /* They have their turns one after the other. */
            cr_assert(greedy[i]->answered >= greedy[0]->answered - 1 &&
                      greedy[i]->answered <= greedy[0]->answered + 1);
    }
    net_settle();
    for (int i = 0; i < GREEDY; i++)
        cr_expect_eq(greedy[i]->answered, EACH);
    net_end();
}

/* Of the work that was done for others, until the answer came. */
static int64_t wait_among(struct far *const *crowd, int at_once, struct far *modest)
{
    int64_t before = net.work_ns;
    far_asks(modest, 1);
    while (modest->answered < modest->asked) {
        for (int i = 0; i < CROWD; i++)
            far_asks(crowd[i], crowd[i]->answered == crowd[i]->asked ? at_once : 0);
        net_turn();
    }
    return net.work_ns - before;
}

/* Of one modest client in a crowd, once all are known. */
static int64_t longest_wait(int64_t cost_ns, int at_once)
{
    struct far *crowd[CROWD];
    int64_t longest = 0;
    net_begin(-1, 1000 * KB);
    net.answer = 1;
    net.cost_ns = cost_ns;
    for (int i = 0; i < CROWD; i++)
        (crowd[i] = far_comes(false))->dear = true;
    struct far *modest = far_comes(false);
    for (int i = 0; i < 1500; i++) {
        int64_t ns = wait_among(crowd, at_once, modest);
        longest = i >= 1000 && ns > longest ? ns : longest;
    }
    net_end();
    memset(&net, 0, sizeof net);
    return longest;
}

Test(turns, a_crowd_holds_up_the_modest_at_no_steady_price)
{
    for (int64_t cost_ns = 20000; cost_ns < 2000000; cost_ns = cost_ns * 3 / 2)
        for (int at_once = 1; at_once <= 27; at_once *= 3)
            cr_expect_leq(longest_wait(cost_ns, at_once), 25000000, "%d of %lld ns", at_once,
                          (long long)cost_ns);
}

Test(turns, a_crowd_that_was_modest_and_asks_for_much_leaves_that_rank_at_once)
{
    struct far *crowd[CROWD];
    int64_t waited_ns = 0;
    net_begin(-1, 10000 * KB);
    net.answer = 1;
    for (int i = 0; i < CROWD; i++)
        crowd[i] = far_comes(false);
    struct far *modest = far_comes(false);
    for (int i = 0; i < 100; i++)
        wait_among(crowd, 1, modest);
    for (int i = 0; i < 10; i++)
        waited_ns += wait_among(crowd, 1000, modest);
    cr_expect_leq(waited_ns, 60000000, "%lld", (long long)waited_ns);
    net_end();
}

Test(turns, a_turn_ends_even_if_all_are_modest)
{
    enum { EACH = 3000 };
    struct far *busy[PEERS_MAX];
    net_begin(-1, 1000 * KB);
    net.answer = 1;
    for (int i = 0; i < PEERS_MAX; i++) {
        busy[i] = far_comes(false);
        far_asks(busy[i], 1);
    }
    net_settle();
    for (int i = 0; i < PEERS_MAX; i++)
        far_asks(busy[i], EACH);
    for (int64_t before = net.work_ns; net_turn(); before = net.work_ns)
        cr_assert_leq(net.work_ns - before, 25000000);
    for (int i = 0; i < PEERS_MAX; i++)
        cr_expect_eq(busy[i]->answered, 1 + EACH);
    net_end();
}

/* Of a client whose every `period`th request takes long. */
static int count_long_waits(int period)
{
    struct far *crowd[CROWD];
    int count = 0;
    net_begin(-1, 1000 * KB);
    net.answer = 1;
    net.cost_ns = 200000;
    for (int i = 0; i < CROWD; i++)
        (crowd[i] = far_comes(false))->dear = true;
    struct far *modest = far_comes(false);
    for (int i = 0; i < 1500; i++) {
        modest->lost_ns = i >= 1000 && i % period == 0 ? 4000000 : 0;
        count += wait_among(crowd, 3, modest) > 25000000 && i >= 1000;
    }
    net_end();
    return count;
}

Test(turns, who_is_interrupted_now_and_then_stays_ahead_of_a_crowd)
{
    cr_expect_eq(count_long_waits(10), 0);
}

Test(turns, excuses_run_out)
{
    cr_expect_gt(count_long_waits(7), 100);
}
