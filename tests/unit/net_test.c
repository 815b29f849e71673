/* net_test.c - connections with sockets that take and bring what a test wants, and with a clock of its own.
 */
#include "broker/net/conn.h"
#include "broker/net/peer.h"
#include "messages.h"

#include <criterion/criterion.h>

enum { PEERS_MAX = 8, CROWD = 100, KB = 1024 };

/* The other end of a connection. */
struct far {
    struct socket socket; /* First. */
    struct buf sent;
    int asked, answered; /* Requests. */
    size_t read;         /* So much of it the server has. */
    int wanted;
    bool deaf, closed; /* Deaf: takes no answers. */
    bool dear;         /* Asks for such things. */
    bool held;         /* What it asks is looked at elsewhere. */
    bool late;         /* What it asks is still under way. */
    struct far *to;    /* It is a node's own end, and this is where its words go. */
    int64_t taken;
    int writes;
};

static struct {
    struct server server;
    struct timers timers;
    int64_t now_ms;
    int64_t work_ns; /* What was done since the beginning took so long... */
    int64_t cost_ns; /* ...and this is what a request takes of those who ask for dear things. */
    struct far peers[CROWD + 1];
    int count;
    size_t answer; /* Bytes of each answer; 0: requests wait. */
    size_t memory; /* That is made of each request. */
    struct request *waiting[256];
    int waiting_count;
} net;

static int64_t now_ms(struct env *env)
{
    (void)env;
    return net.now_ms;
}

static int64_t now_ns(struct env *env)
{
    (void)env;
    return net.now_ms * 1000000 + net.work_ns;
}

static struct socket *far_connect(struct env *env, const char *host, int port, enum remote remote);

static const struct env_ops env_ops = {
    .now_ms = now_ms, .wall_ms = now_ms, .now_ns = now_ns, .connect = far_connect};
static struct env env = {.ops = &env_ops};

static struct far *far_of(struct socket *socket)
{
    return (struct far *)(void *)socket;
}

static int64_t far_read(struct socket *socket, void *data, size_t size)
{
    struct far *far = far_of(socket);
    size_t left = far->sent.size - far->read, part = left < size ? left : size;
    memcpy(data, far->sent.data + far->read, part);
    far->read += part;
    return part ? (int64_t)part : SOCKET_AGAIN;
}

static int64_t far_write(struct socket *socket, const struct iovec *parts, int count)
{
    int64_t size = 0;
    for (int i = 0; i < count; i++) {
        size += (int64_t)parts[i].iov_len;
        if (far_of(socket)->to)
            buf_put(&far_of(socket)->to->sent, parts[i].iov_base, parts[i].iov_len);
    }
    far_of(socket)->writes++;
    far_of(socket)->taken += far_of(socket)->deaf ? 0 : size;
    return far_of(socket)->deaf ? SOCKET_AGAIN : size;
}

static void far_want(struct socket *socket, int events)
{
    far_of(socket)->wanted = events;
}

static void far_close(struct socket *socket)
{
    far_of(socket)->closed = true;
}

static void answer(struct request *request)
{
    static uint8_t nothing[KB * KB];
    request_prepare(request, &(struct sync_group_response){.assignment = {nothing, (int32_t)net.answer}});
    request_send(request);
}

static void on_request(struct request *request)
{
    struct far *far = far_of(request->conn->stream.socket);
    cr_expect_eq(request->correlation_id, far->answered++);
    net.work_ns += far->dear ? net.cost_ns : 10000;
    if (far->held)
        conn_hold(request->conn);
    arena_alloc(&request->arena, net.memory);
    if (net.answer)
        answer(request);
    else
        net.waiting[net.waiting_count++] = request;
}

static void begin(int64_t idle_ms, int64_t memory)
{
    static const struct logger silence;
    net.now_ms = 1000;
    server_init(&net.server, &env, &net.timers, &silence,
                &(struct conn_limits){100 * KB * KB, idle_ms, 10000});
    net.server.on_request = on_request;
    net.server.budget.most = memory;
    net.server.admission.most_per_ip = countof(net.peers);
    admission_set(&net.server.admission.all, countof(net.peers), INT32_MAX, 0);
    admission_set(&net.server.admission.listeners[0], countof(net.peers), INT32_MAX, 0);
}

static const struct socket_ops far_ops = {
    .read = far_read, .write = far_write, .want = far_want, .close = far_close};

static struct far *comes(bool deaf)
{
    struct far *far = &net.peers[net.count++];
    *far = (struct far){.socket = {.ops = &far_ops}, .deaf = deaf};
    server_accept(&net.server, &far->socket, 0, false, "there", "here");
    return far;
}

static struct socket *far_connect(struct env *of, const char *host, int port, enum remote remote)
{
    struct far *to = comes(false), *far = &net.peers[net.count++];
    (void)of, (void)host, (void)port, (void)remote;
    *far = (struct far){.socket = {.ops = &far_ops}, .to = to};
    return &far->socket;
}

static void asks(struct far *far, int times)
{
    for (int i = 0; i < times; i++) {
        buf_put_u32(&far->sent, 10);
        buf_put_u16(&far->sent, API_SYNC_GROUP);
        buf_put_u16(&far->sent, 1);
        buf_put_u32(&far->sent, (uint32_t)far->asked++);
        buf_put_u16(&far->sent, UINT16_MAX); /* No client id. */
    }
}

/* Reading and writing are told apart, as they are by the kernel. false: there was nothing to do. */
static bool turn(void)
{
    bool busy = false;
    for (int i = 0; i < net.count * 2; i++) {
        struct far *far = &net.peers[i / 2];
        bool ready = i % 2 ? !far->deaf : far->read < far->sent.size && !far->late;
        int event = i % 2 ? SOCKET_WRITE : SOCKET_READ;
        if (far->closed || !ready || !(far->wanted & event))
            continue;
        far->socket.ready(&far->socket, event);
        busy = true;
    }
    busy |= turns_go_on(&net.server);
    server_flush(&net.server);
    server_reap(&net.server);
    return busy;
}

static void settle(void)
{
    while (turn())
        continue;
}

static void wait_ms(int64_t ms)
{
    for (int64_t end = net.now_ms + ms; net.now_ms < end; net.now_ms += 100) {
        timers_fire(&net.timers, net.now_ms);
        settle();
    }
}

static void end(void)
{
    server_close_all(&net.server);
    for (int i = 0; i < net.count; i++)
        buf_free(&net.peers[i].sent);
    vec_free(&net.timers.heap);
}

Test(net, who_takes_no_answers_leaves_even_if_he_asks_for_more)
{
    begin(-1, 1000 * KB);
    net.answer = 900 * KB;
    struct far *greedy[] = {comes(true), comes(true)};
    for (int turn = 0; turn < 2; turn++) { /* The second time there is no memory for what they ask. */
        for (size_t i = 0; i < countof(greedy); i++) {
            asks(greedy[i], 1);
            settle();
        }
    }
    struct far *modest = comes(false);
    asks(modest, 1);
    wait_ms(5000);
    cr_expect(greedy[0]->closed || greedy[1]->closed);
    cr_expect_gt(modest->taken, 900 * KB);
    end();
}

Test(net, requests_that_were_read_before_a_pause_do_not_wait_for_each_other)
{
    begin(-1, 4 * KB);
    struct far *hasty = comes(false);
    asks(hasty, 1000); /* Too many at a time: the rest is in memory, and more than there is room for. */
    settle();
    int first = net.waiting_count;
    cr_assert(first > 0 && first < 1000);
    asks(hasty, 1);
    net.answer = 1;
    for (int i = 0; i < first; i++)
        answer(net.waiting[i]);
    wait_ms(1000);
    cr_expect_eq(hasty->read, hasty->sent.size);
    cr_expect_geq(hasty->taken, 1001 * 10);
    end();
}

Test(net, what_follows_waits_while_something_is_looked_at_elsewhere)
{
    begin(-1, 1000 * KB);
    net.answer = KB;
    struct far *far = comes(false);
    far->held = true;
    asks(far, 3);
    for (int seen = 1; seen <= 3; seen++) {
        settle();
        cr_expect_eq(far->answered, seen);
        conn_release(far->socket.owner);
    }
    end();
}

Test(net, answers_to_what_came_together_leave_together)
{
    begin(-1, 1000 * KB);
    net.answer = 10;
    struct far *far = comes(false);
    asks(far, 1);
    settle();
    int64_t each = far->taken;
    asks(far, 20);
    settle();
    cr_expect(far->writes == 2 && far->taken == 21 * each);
    asks(far, 2);
    buf_put_u32(&far->sent, 0); /* Nonsense behind them: they are answered all the same. */
    settle();
    cr_expect(far->closed && far->taken == 23 * each);
    end();
}

/* There is no hurry to write when nothing is to be said: the kernel would tell it again and again. */
Test(net, who_has_nothing_to_say_does_not_want_to_write)
{
    begin(-1, 1000 * KB);
    struct far *far = comes(false);
    struct conn *conn = far->socket.owner;
    far->wanted = SOCKET_READ | SOCKET_WRITE; /* As after a connect. */
    stream_ready(&conn->stream, SOCKET_WRITE);
    cr_expect_eq(far->wanted, SOCKET_READ);
    end();
}

Test(net, a_modest_request_waits_for_one_dear_one)
{
    enum { GREEDY = 7, EACH = 100 };
    struct far *greedy[GREEDY], *modest;
    begin(-1, 1000 * KB);
    net.answer = 1;
    net.cost_ns = 2000000;
    for (int i = 0; i < GREEDY; i++) {
        greedy[i] = comes(false);
        greedy[i]->dear = true;
        asks(greedy[i], EACH);
    }
    modest = comes(false);
    for (int i = 0; i < 3 * GREEDY; i++) { /* Nobody knows them yet: each is heard after the others. */
        asks(modest, 1);
        turn();
    }
    cr_expect_eq(modest->answered, modest->asked);
    for (int64_t before = net.work_ns; greedy[0]->answered < EACH; before = net.work_ns) {
        asks(modest, 1);
        turn();
        cr_assert_eq(modest->answered, modest->asked);
        cr_assert_leq(net.work_ns - before, net.cost_ns + 10000);
        for (int i = 1; i < GREEDY; i++) /* They have their turns one after the other. */
            cr_assert(greedy[i]->answered >= greedy[0]->answered - 1 &&
                      greedy[i]->answered <= greedy[0]->answered + 1);
    }
    settle();
    for (int i = 0; i < GREEDY; i++)
        cr_expect_eq(greedy[i]->answered, EACH);
    end();
}

/* Of the work that was done for others, until the answer came. */
static int64_t wait_among(struct far *const *crowd, int at_once, struct far *modest)
{
    int64_t before = net.work_ns;
    asks(modest, 1);
    while (modest->answered < modest->asked) {
        for (int i = 0; i < CROWD; i++)
            asks(crowd[i], crowd[i]->answered == crowd[i]->asked ? at_once : 0);
        turn();
    }
    return net.work_ns - before;
}

/* Of one modest client in a crowd, once all are known. */
static int64_t longest_wait(int64_t cost_ns, int at_once)
{
    struct far *crowd[CROWD];
    int64_t longest = 0;
    begin(-1, 1000 * KB);
    net.answer = 1;
    net.cost_ns = cost_ns;
    for (int i = 0; i < CROWD; i++)
        (crowd[i] = comes(false))->dear = true;
    struct far *modest = comes(false);
    for (int i = 0; i < 1500; i++) {
        int64_t ns = wait_among(crowd, at_once, modest);
        longest = i >= 1000 && ns > longest ? ns : longest;
    }
    end();
    memset(&net, 0, sizeof net);
    return longest;
}

Test(net, a_crowd_holds_up_the_modest_at_no_steady_price)
{
    for (int64_t cost_ns = 20000; cost_ns < 2000000; cost_ns = cost_ns * 3 / 2)
        for (int at_once = 1; at_once <= 27; at_once *= 3)
            cr_expect_leq(longest_wait(cost_ns, at_once), 25000000, "%d of %lld ns", at_once,
                          (long long)cost_ns);
}

Test(net, a_turn_ends_even_if_all_are_modest)
{
    enum { EACH = 3000 };
    struct far *busy[PEERS_MAX];
    begin(-1, 1000 * KB);
    net.answer = 1;
    for (int i = 0; i < PEERS_MAX; i++) {
        busy[i] = comes(false);
        asks(busy[i], 1);
    }
    settle();
    for (int i = 0; i < PEERS_MAX; i++)
        asks(busy[i], EACH);
    for (int64_t before = net.work_ns; turn(); before = net.work_ns)
        cr_assert_leq(net.work_ns - before, 25000000);
    for (int i = 0; i < PEERS_MAX; i++)
        cr_expect_eq(busy[i]->answered, 1 + EACH);
    end();
}

Test(net, what_is_made_of_requests_counts_even_when_nobody_waits_any_more)
{
    begin(-1, 4 * KB * KB);
    net.memory = KB * KB;
    struct far *greedy[] = {comes(false), comes(false), comes(false)};
    for (size_t i = 0; i < countof(greedy); i++)
        asks(greedy[i], 10);
    settle();
    cr_expect_eq(net.waiting_count, 5); /* There is a little more for those who have nothing yet. */
    conn_close(greedy[0]->socket.owner);
    settle();
    cr_expect_eq(net.waiting_count, 5); /* Its requests still have their memory. */
    cr_expect_gt(net.server.budget.used, 4 * KB * KB);
    for (int i = 0; i < net.waiting_count; i++) {
        request_done(net.waiting[i]);
        settle();
    }
    cr_expect_eq(greedy[1]->answered + greedy[2]->answered, 20);
    cr_expect_lt(net.server.budget.used, KB);
    end();
}

Test(net, room_that_is_given_in_advance_counts)
{
    static const uint8_t filling[KB * KB - 10];
    begin(600000, 100 * KB * KB);
    net.answer = 1;
    struct far *stranger = comes(false), *known = comes(false);
    asks(known, 1);
    put_be32(known->sent.data, KB * KB);
    buf_put(&known->sent, filling, sizeof filling);
    buf_put_u32(&stranger->sent, 50 * KB * KB);
    buf_put_u8(&stranger->sent, 0);
    settle();
    cr_expect_lt(net.server.budget.used, KB);
    buf_put_u32(&known->sent, 50 * KB * KB);
    buf_put_u8(&known->sent, 0);
    settle();
    cr_expect(net.server.budget.used >= KB * KB && net.server.budget.used < KB * KB + KB);
    end();
}

Test(net, idle_connections_may_have_no_time_at_all, .timeout = 20)
{
    begin(0, KB * KB);
    struct far *busy[] = {comes(false), comes(false)}, *idle = comes(false);
    asks(busy[0], 1);
    asks(busy[1], 1);
    settle();
    wait_ms(1000);
    cr_expect(idle->closed && !busy[0]->closed && !busy[1]->closed);
    end();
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
    settle();
    return far;
}

Test(net, what_a_node_said_before_it_asked_again_comes_too_late)
{
    struct peer peer, other;
    begin(-1, 1000 * KB);
    peer_init(&peer, &env, &net.timers, &net.server.scratch, "here", 1, "a node");
    peer_init(&other, &env, &net.timers, &net.server.scratch, "here", 1, "a node");
    peer.sender.id = 7;
    other.sender.id = 8;
    struct far *first = node_asks(&peer, true);
    peer_disconnect(&peer);
    struct far *second = node_asks(&peer, false);
    cr_expect_eq(net.waiting_count, 1);
    first->late = false;
    settle();
    cr_expect(first->closed && !second->closed);
    cr_expect_eq(net.waiting_count, 1);

    struct far *stranger = node_asks(&other, false);
    peer_disconnect(&peer);
    struct far *third = node_asks(&peer, false); /* Nobody told that the second one is over. */
    cr_expect(second->closed && !third->closed && !stranger->closed);
    cr_expect_eq(net.waiting_count, 3);
    peer_free(&peer);
    peer_free(&other);
    end();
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
    peer_init(&peer, &env, &net.timers, &net.server.scratch, "here", 1, "a node");
    for (int i = 0; i < 2; i++)
        peer_call(&peer, &(struct call){note_end, &ended_ms, API_SYNC_GROUP, 5, 3000}, &request);
    timers_fire(&net.timers, net.now_ms);
    struct far *own = &net.peers[net.count - 1];
    net.peers[net.count - 2].late = true;
    buf_put_u32(&own->sent, 1000 * KB);
    for (int tenth = 0; !ended_ms; tenth++) {
        buf_put_zero(&own->sent, tenth < 200 ? bytes_a_second / 10 : 0);
        wait_ms(100);
    }
    peer_free(&peer);
    return ended_ms - begun_ms;
}

Test(net, a_call_has_the_time_that_a_narrow_line_needs)
{
    begin(-1, 1000 * KB);
    cr_expect_eq(patience_ms(0, 1), 3000);
    cr_expect_eq(patience_ms(0, 30000), 3300);
    cr_expect_eq(patience_ms(10, 1), 3100);
    cr_expect_eq(patience_ms(1000, 1), 22900);
    cr_expect_eq(patience_ms(20000, 1), 22900);
    end();
}

Test(net, the_time_of_a_call_begins_when_it_can_leave)
{
    struct peer peer;
    int64_t ended_ms = 0;
    begin(-1, 1000 * KB);
    peer_init(&peer, &env, &net.timers, &net.server.scratch, "here", 1, "a node");
    peer_call(&peer, &(struct call){note_end, &ended_ms, API_API_VERSIONS, 0, 3000},
              &(struct api_versions_request){0});
    timers_fire(&net.timers, net.now_ms);
    net.peers[0].late = true;
    net.now_ms = 3000; /* So long it takes to connect. */
    wait_ms(5000);
    cr_expect_eq(ended_ms, 6000);
    peer_free(&peer);
    end();
}

/* ---- deadlines ---- */

static void says_zeros(struct far *far, size_t count)
{
    buf_put_zero(&far->sent, count);
    settle();
}

Test(net, a_request_that_has_begun_must_go_on)
{
    begin(600000, BUDGET_NONE);
    struct far *loris = comes(false), *slow = comes(false), *silent = comes(false);
    buf_put_u32(&loris->sent, 1000 * KB);
    buf_put_u32(&slow->sent, 1000 * KB);
    for (int second = 0; second < 100; second++) {
        cr_expect_eq(loris->closed, second > 30, "%d", second);
        says_zeros(loris, 1);
        says_zeros(slow, KB);
        wait_ms(1000);
    }
    cr_expect(!slow->closed && !silent->closed);
    cr_expect_eq(net.server.dropped[DROPPED_SLOW], 1);
    end();
}

/* He may have gone long ago: nobody reads, so nobody would know. */
Test(net, who_is_not_heard_does_not_wait_for_ever)
{
    begin(5000, BUDGET_NONE);
    struct far *patient = comes(false), *unheard = comes(false);
    asks(patient, 1);
    asks(unheard, 200);
    wait_ms(11000);
    cr_expect(unheard->closed && !patient->closed);
    for (int i = 0; i < net.waiting_count; i++)
        request_done(net.waiting[i]);
    end();
}

Test(net, answers_that_wait_behind_a_long_poll_count_as_held)
{
    begin(-1, 1000 * KB);
    struct far *greedy[] = {comes(false), comes(false)};
    for (size_t i = 0; i < countof(greedy); i++) {
        net.answer = 0;
        asks(greedy[i], 1);
        settle();
        net.answer = 900 * KB;
        asks(greedy[i], 1);
        settle();
    }
    struct far *modest = comes(false);
    net.answer = 1;
    asks(modest, 1);
    wait_ms(5000);
    cr_expect_eq(modest->answered, 1);
    for (int i = 0; i < net.waiting_count; i++)
        request_done(net.waiting[i]);
    end();
}
