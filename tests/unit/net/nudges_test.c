/* nudges_test.c - what a node says on a line that loses packets, and on one that does not. */
#include "tests/unit/net/net_world.h"

#include "broker/base/net/header.h"
#include "broker/base/net/peer.h"
#include "messages.h"

#include <criterion/criterion.h>

static struct peer peer;
static struct far *own, *other; /* The ends of its connection. */
static int answers, failures;

static void on_reply(void *context, enum err err, void *response, struct arena *arena)
{
    (void)context, (void)response, (void)arena;
    answers += !err;
    failures += !!err;
}

static void ask(void)
{
    peer_call(&peer, &(struct call){on_reply, NULL, API_API_VERSIONS, 0, 600000},
              &(struct api_versions_request){0});
}

/* The test reads what it says, and answers in place of the server. */
static void connect_to_test(void)
{
    ask();
    timers_fire(&net.timers, net.now_ms);
    own = &net.peers[net.count - 1];
    other = &net.peers[net.count - 2];
    other->late = true;
    net_settle();
}

static void begin(uint64_t sender_id)
{
    net_begin(-1, 1000 * KB);
    peer_init(&peer, &net_env, &net.timers, &net.server.scratch, "here", 1, "a node");
    peer.sender.id = sender_id;
    connect_to_test();
}

static void end(void)
{
    peer_free(&peer);
    net_end();
}

static void answer(int32_t correlation_id)
{
    buf_put_u32(&own->sent, 10);
    buf_put_u32(&own->sent, (uint32_t)correlation_id);
    buf_put_zero(&own->sent, 6); /* No error, and no APIs. */
    net_settle();
}

/* All that it has sent on this connection, after so much more time. */
static int nudges_after(int64_t ms)
{
    int count = 0;
    for (; ms > 0; ms--) {
        timers_fire(&net.timers, ++net.now_ms);
        net_settle();
    }
    for (size_t at = 0; at < other->sent.size; at += 4 + get_be32(other->sent.data + at)) {
        struct cursor in = cursor_of(other->sent.data + at + 4, get_be32(other->sent.data + at));
        struct request_header header;
        cr_assert(header_take(&in, &header));
        count += header.correlation_id == NUDGE_ID;
    }
    return count;
}

/* It looks at its socket when it says or hears something. */
static void ask_after_losses(uint32_t losses)
{
    own->losses += losses;
    net_wait_ms(100);
    ask();
}

Test(nudges, a_good_line_has_none, .fini = end)
{
    begin(1);
    ask_after_losses(0);
    cr_expect_eq(nudges_after(5000), 0);
}

Test(nudges, clients_send_none, .fini = end)
{
    begin(0);
    ask_after_losses(5);
    cr_expect_eq(nudges_after(5000), 0);
}

Test(nudges, one_loss_pays_for_a_few, .fini = end)
{
    begin(1);
    ask_after_losses(1);
    cr_expect_eq(nudges_after(NUDGE_MS - 1), 0);
    cr_expect_eq(nudges_after(1), 1);
    cr_expect_eq(nudges_after(10000), NUDGES_A_LOSS);
}

Test(nudges, what_was_only_late_pays_for_none, .fini = end)
{
    begin(1);
    ask_after_losses(1);
    own->losses = 0;
    cr_expect_lt(nudges_after(10000), NUDGES_A_LOSS / 2);
}

Test(nudges, they_end_while_nothing_comes_and_go_on_while_an_answer_does, .fini = end)
{
    begin(1);
    ask_after_losses(1000);
    cr_expect_eq(nudges_after(20000), NUDGES_IN_VAIN_MAX);
    buf_put_u32(&own->sent, 1000);
    for (int i = 0; i < 100; i++) {
        buf_put_u8(&own->sent, 0);
        nudges_after(100);
    }
    cr_expect_eq(nudges_after(0), NUDGES_SAVED_MAX);
}

Test(nudges, their_answers_go_to_nobody, .fini = end)
{
    begin(1);
    ask_after_losses(1);
    cr_assert_eq(nudges_after(NUDGE_MS), 1);
    ask();
    answer(0);
    answer(1);
    answer(NUDGE_ID);
    answer(2);
    cr_expect(answers == 3 && failures == 0);
    cr_expect_eq(nudges_after(1000), 1, "nothing is waited for");
}

Test(nudges, an_answer_too_many_ends_the_connection, .fini = end)
{
    begin(1);
    ask_after_losses(1);
    cr_assert_eq(nudges_after(NUDGE_MS), 1);
    answer(NUDGE_ID);
    cr_expect_not(own->closed);
    answer(NUDGE_ID);
    cr_expect(own->closed && failures == 2);
}

Test(nudges, the_next_connection_has_what_is_paid_and_awaits_no_old_answers, .fini = end)
{
    begin(1);
    ask_after_losses(1);
    cr_assert_eq(nudges_after(NUDGE_MS), 1);
    peer_disconnect(&peer);
    connect_to_test();
    cr_expect_eq(nudges_after(10000), NUDGES_A_LOSS - 1);
    cr_expect_eq(peer.nudges.unanswered, NUDGES_A_LOSS - 1);
}

static void ask_anew(void *context, enum err err, void *response, struct arena *arena)
{
    (void)context, (void)err, (void)response, (void)arena;
    ask();
}

Test(nudges, a_peer_that_ends_may_be_asked_anew)
{
    begin(1);
    peer_call(&peer, &(struct call){ask_anew, NULL, API_API_VERSIONS, 0, 1000},
              &(struct api_versions_request){0});
    net_wait_ms(100);
    end();
    cr_expect_eq(failures, 2);
}

Test(nudges, none_is_sent_when_the_session_may_be_over, .fini = end)
{
    begin(1);
    ask_after_losses(1);
    peer.greet_again_ms = net.now_ms + NUDGE_MS;
    cr_expect_eq(nudges_after(1000), 0);
}
