/* net_test.c - order, memory and deadlines of connections. */
#include "broker/base/net/peer.h"
#include "messages.h"
#include "tests/unit/net/net_world.h"

#include <criterion/criterion.h>

Test(net, who_takes_no_answers_leaves_even_if_he_asks_for_more)
{
    net_begin(-1, 1000 * KB);
    net.answer = 900 * KB;
    struct far *greedy[] = {far_comes(true), far_comes(true)};
    for (int turn = 0; turn < 2; turn++) { /* The second time there is no memory for what they ask. */
        for (size_t i = 0; i < countof(greedy); i++) {
            far_asks(greedy[i], 1);
            net_settle();
        }
    }
    struct far *modest = far_comes(false);
    far_asks(modest, 1);
    net_wait_ms(5000);
    cr_expect(greedy[0]->closed || greedy[1]->closed);
    cr_expect_gt(modest->taken, 900 * KB);
    net_end();
}

Test(net, requests_that_were_read_before_a_pause_do_not_wait_for_each_other)
{
    net_begin(-1, 4 * KB);
    struct far *hasty = far_comes(false);
    far_asks(hasty, 1000); /* Too many at a time: the rest is in memory, and more than there is room for. */
    net_settle();
    int first = net.waiting_count;
    cr_assert(first > 0 && first < 1000);
    far_asks(hasty, 1);
    net.answer = 1;
    for (int i = 0; i < first; i++)
        net_answer(net.waiting[i]);
    net_wait_ms(1000);
    cr_expect_eq(hasty->read, hasty->sent.size);
    cr_expect_geq(hasty->taken, 1001 * 10);
    net_end();
}

Test(net, what_follows_waits_while_something_is_looked_at_elsewhere)
{
    net_begin(-1, 1000 * KB);
    net.answer = KB;
    struct far *far = far_comes(false);
    far->held = true;
    far_asks(far, 3);
    for (int seen = 1; seen <= 3; seen++) {
        net_settle();
        cr_expect_eq(far->answered, seen);
        conn_release(far->socket.owner);
    }
    net_end();
}

Test(net, answers_to_what_came_together_leave_together)
{
    net_begin(-1, 1000 * KB);
    net.answer = 10;
    struct far *far = far_comes(false);
    far_asks(far, 1);
    net_settle();
    int64_t each = far->taken;
    far_asks(far, 20);
    net_settle();
    cr_expect(far->writes == 2 && far->taken == 21 * each);
    far_asks(far, 2);
    buf_put_u32(&far->sent, 0); /* Nonsense behind them: they are answered all the same. */
    net_settle();
    cr_expect(far->closed && far->taken == 23 * each);
    net_end();
}

/* There is no hurry to write when nothing is to be said: the kernel would tell it again and again. */
Test(net, who_has_nothing_to_say_does_not_want_to_write)
{
    net_begin(-1, 1000 * KB);
    struct far *far = far_comes(false);
    struct conn *conn = far->socket.owner;
    far->wanted = SOCKET_READ | SOCKET_WRITE; /* As after a connect. */
    stream_ready(&conn->stream, SOCKET_WRITE);
    cr_expect_eq(far->wanted, SOCKET_READ);
    net_end();
}

Test(net, what_is_made_of_requests_counts_even_when_nobody_waits_any_more)
{
    net_begin(-1, 4 * KB * KB);
    net.memory = KB * KB;
    struct far *greedy[] = {far_comes(false), far_comes(false), far_comes(false)};
    for (size_t i = 0; i < countof(greedy); i++)
        far_asks(greedy[i], 10);
    net_settle();
    cr_expect_eq(net.waiting_count, 5); /* There is a little more for those who have nothing yet. */
    conn_close(greedy[0]->socket.owner);
    net_settle();
    cr_expect_eq(net.waiting_count, 5); /* Its requests still have their memory. */
    cr_expect_gt(net.server.budget.used, 4 * KB * KB);
    for (int i = 0; i < net.waiting_count; i++) {
        request_done(net.waiting[i]);
        net_settle();
    }
    cr_expect_eq(greedy[1]->answered + greedy[2]->answered, 20);
    cr_expect_lt(net.server.budget.used, KB);
    net_end();
}

Test(net, room_that_is_given_in_advance_counts)
{
    static const uint8_t filling[KB * KB - 10];
    net_begin(600000, 100 * KB * KB);
    net.answer = 1;
    struct far *stranger = far_comes(false), *known = far_comes(false);
    far_asks(known, 1);
    put_be32(known->sent.data, KB * KB);
    buf_put(&known->sent, filling, sizeof filling);
    buf_put_u32(&stranger->sent, 50 * KB * KB);
    buf_put_u8(&stranger->sent, 0);
    net_settle();
    cr_expect_lt(net.server.budget.used, KB);
    buf_put_u32(&known->sent, 50 * KB * KB);
    buf_put_u8(&known->sent, 0);
    net_settle();
    cr_expect(net.server.budget.used >= KB * KB && net.server.budget.used < KB * KB + KB);
    net_end();
}

Test(net, idle_connections_may_have_no_time_at_all, .timeout = 20)
{
    net_begin(0, KB * KB);
    struct far *busy[] = {far_comes(false), far_comes(false)}, *idle = far_comes(false);
    far_asks(busy[0], 1);
    far_asks(busy[1], 1);
    net_settle();
    net_wait_ms(1000);
    cr_expect(idle->closed && !busy[0]->closed && !busy[1]->closed);
    net_end();
    for (int i = 0; i < net.waiting_count; i++)
        request_done(net.waiting[i]);
}

/* ---- another node, which asks again over its next connection ---- */

static void on_answer(void *context, enum err err, void *response, struct arena *arena)
{
    (void)context, (void)response, (void)arena;
    cr_expect_eq(err, ERR_CLOSED);
}

/* Yields where its words arrive, if it had to connect. */
static struct far *node_asks(struct peer *peer, bool late)
{
    struct sync_group_request request = {.group_id = STR("g"), .member_id = STR("m")};
    int32_t id = peer->next_id;
    peer_call(peer, &(struct call){on_answer, NULL, API_SYNC_GROUP, 5, 30000}, &request);
    timers_fire(&net.timers, net.now_ms);
    struct far *far = &net.peers[net.count - 2];
    far->answered = id;
    far->late = late;
    net_settle();
    return far;
}

Test(net, what_a_node_said_before_it_asked_again_comes_too_late)
{
    struct peer peer, other;
    net_begin(-1, 1000 * KB);
    peer_init(&peer, &net_env, &net.timers, &net.server.scratch, "here", 1, "a node");
    peer_init(&other, &net_env, &net.timers, &net.server.scratch, "here", 1, "a node");
    peer.sender.id = 7;
    other.sender.id = 8;
    struct far *first = node_asks(&peer, true);
    peer_disconnect(&peer);
    struct far *second = node_asks(&peer, false);
    cr_expect_eq(net.waiting_count, 1);
    first->late = false;
    net_settle();
    cr_expect(first->closed && !second->closed);
    cr_expect_eq(net.waiting_count, 1);

    struct far *stranger = node_asks(&other, false);
    peer_disconnect(&peer);
    struct far *third = node_asks(&peer, false); /* Nobody told that the second one is over. */
    cr_expect(second->closed && !third->closed && !stranger->closed);
    cr_expect_eq(net.waiting_count, 3);
    peer_free(&peer);
    peer_free(&other);
    net_end();
    for (int i = 0; i < net.waiting_count; i++)
        request_done(net.waiting[i]);
}

static void note_end(void *context, enum err err, void *response, struct arena *arena)
{
    (void)response, (void)arena;
    cr_expect_eq(err, ERR_TIMEOUT);
    *(int64_t *)context = net.now_ms;
}

/* How long a call of 3 s is waited for, if bytes of an answer before it come in the first 20 s. */
static int64_t patience_ms(size_t bytes_a_second, int32_t request_bytes)
{
    static const char name[30 * KB];
    struct sync_group_request request = {.group_id = {name, request_bytes}, .member_id = STR("m")};
    struct peer peer;
    int64_t begun_ms = net.now_ms, ended_ms = 0;
    peer_init(&peer, &net_env, &net.timers, &net.server.scratch, "here", 1, "a node");
    for (int i = 0; i < 2; i++)
        peer_call(&peer, &(struct call){note_end, &ended_ms, API_SYNC_GROUP, 5, 3000}, &request);
    timers_fire(&net.timers, net.now_ms);
    struct far *own = &net.peers[net.count - 1];
    net.peers[net.count - 2].late = true;
    buf_put_u32(&own->sent, 1000 * KB);
    for (int tenth = 0; !ended_ms; tenth++) {
        buf_put_zero(&own->sent, tenth < 200 ? bytes_a_second / 10 : 0);
        net_wait_ms(100);
    }
    peer_free(&peer);
    return ended_ms - begun_ms;
}

Test(net, a_call_has_the_time_that_a_narrow_line_needs)
{
    net_begin(-1, 1000 * KB);
    cr_expect_eq(patience_ms(0, 1), 3000);
    cr_expect_eq(patience_ms(0, 30000), 3300);
    cr_expect_eq(patience_ms(10, 1), 3100);
    cr_expect_eq(patience_ms(1000, 1), 22900);
    cr_expect_eq(patience_ms(20000, 1), 22900);
    net_end();
}

Test(net, the_time_of_a_call_begins_when_it_can_leave)
{
    struct peer peer;
    int64_t ended_ms = 0;
    net_begin(-1, 1000 * KB);
    peer_init(&peer, &net_env, &net.timers, &net.server.scratch, "here", 1, "a node");
    peer_call(&peer, &(struct call){note_end, &ended_ms, API_API_VERSIONS, 0, 3000},
              &(struct api_versions_request){0});
    timers_fire(&net.timers, net.now_ms);
    net.peers[0].late = true;
    net.now_ms = 3000; /* So long it takes to connect. */
    net_wait_ms(5000);
    cr_expect_eq(ended_ms, 6000);
    peer_free(&peer);
    net_end();
}

/* ---- deadlines ---- */

static void says_zeros(struct far *far, size_t count)
{
    buf_put_zero(&far->sent, count);
    net_settle();
}

Test(net, a_request_that_has_begun_must_go_on)
{
    net_begin(600000, BUDGET_NONE);
    struct far *loris = far_comes(false), *slow = far_comes(false), *silent = far_comes(false);
    buf_put_u32(&loris->sent, 1000 * KB);
    buf_put_u32(&slow->sent, 1000 * KB);
    for (int second = 0; second < 100; second++) {
        cr_expect_eq(loris->closed, second > 30, "%d", second);
        says_zeros(loris, 1);
        says_zeros(slow, KB);
        net_wait_ms(1000);
    }
    cr_expect(!slow->closed && !silent->closed);
    cr_expect_eq(net.server.dropped[DROPPED_SLOW], 1);
    net_end();
}

/* He may have gone long ago: nobody reads, so nobody would know. */
Test(net, who_is_not_heard_does_not_wait_for_ever)
{
    net_begin(5000, BUDGET_NONE);
    struct far *patient = far_comes(false), *unheard = far_comes(false);
    far_asks(patient, 1);
    far_asks(unheard, 200);
    net_wait_ms(11000);
    cr_expect(unheard->closed && !patient->closed);
    for (int i = 0; i < net.waiting_count; i++)
        request_done(net.waiting[i]);
    net_end();
}

Test(net, answers_that_wait_behind_a_long_poll_count_as_held)
{
    net_begin(-1, 1000 * KB);
    struct far *greedy[] = {far_comes(false), far_comes(false)};
    for (size_t i = 0; i < countof(greedy); i++) {
        net.answer = 0;
        far_asks(greedy[i], 1);
        net_settle();
        net.answer = 900 * KB;
        far_asks(greedy[i], 1);
        net_settle();
    }
    struct far *modest = far_comes(false);
    net.answer = 1;
    far_asks(modest, 1);
    net_wait_ms(5000);
    cr_expect_eq(modest->answered, 1);
    for (int i = 0; i < net.waiting_count; i++)
        request_done(net.waiting[i]);
    net_end();
}
