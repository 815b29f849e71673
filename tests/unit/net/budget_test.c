/* budget_test.c - who is still read when queued.max.request.bytes is used up. */
#include "tests/unit/net/net_world.h"

#include "messages.h"

#include <criterion/criterion.h>

enum { MB = KB * KB, HEADER_SIZE = 10 };

static struct far *sends(struct far *far, int key, const char *client_id, size_t size)
{
    static const uint8_t zeros[2 * MB];
    buf_put_u32(&far->sent, (uint32_t)size);
    buf_put_u16(&far->sent, (uint16_t)key);
    buf_put_u16(&far->sent, 4);
    buf_put_u32(&far->sent, (uint32_t)far->asked++);
    buf_put_u16(&far->sent, (uint16_t)strlen(client_id));
    buf_put(&far->sent, client_id, strlen(client_id));
    buf_put(&far->sent, zeros, size - HEADER_SIZE - strlen(client_id));
    net_settle();
    return far;
}

static void use_budget_up(void)
{
    net_begin(600000, MB);
    cr_assert_eq(sends(far_comes(false), API_PRODUCE, "app", (size_t)2 * MB)->answered, 1);
}

static void expect_all_are_read_in_the_end(void)
{
    for (int i = 0; i < net.waiting_count; i++) {
        request_done(net.waiting[i]);
        net_settle();
    }
    cr_expect_eq(net.waiting_count, net.count);
    cr_expect_eq(net.server.budget.used, 0);
    cr_expect_eq(net.server.budget.totals.reserve_used, 0);
    net_end();
}

Test(budget, only_a_followers_fetch_passes_a_full_budget)
{
    use_budget_up();
    cr_expect_eq(sends(far_comes(false), API_FETCH, "some-consumer", KB)->answered, 0);
    cr_expect_eq(sends(far_comes(false), API_PRODUCE, "cairn-replica", KB)->answered, 0);
    cr_expect_eq(sends(far_comes(false), API_FETCH, "cairn-replica", MB)->answered, 1);
    expect_all_are_read_in_the_end();
}

Test(budget, clients_that_pose_as_followers_get_half_of_the_reserve)
{
    use_budget_up();
    for (int i = 0; i < CROWD / 2; i++)
        sends(far_comes(false), API_FETCH, "cairn-replica", MB / 2);
    cr_expect_leq(net.server.budget.used, (int64_t)(2 + 4) * MB);

    struct far *follower = far_comes(false);
    conn_prefer(follower->socket.owner);
    cr_expect_eq(sends(follower, API_FETCH, "cairn-replica", MB)->answered, 1);
    expect_all_are_read_in_the_end();
}
