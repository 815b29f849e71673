/* leader_probe_test.c - when a quorum leader that hangs is replaced early, and when it is not. */
#include "broker/node/node.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

enum { NODES = 3, STEP_MS = 5, EARLIEST_MS = 640, LATEST_MS = 900 };
/* Without probes the last response is at most a fetch's wait older than the hang. */
enum { FETCH_TIMEOUT_MS = 2000, UNPROBED_MS = FETCH_TIMEOUT_MS - FETCH_WAIT_MS };

static struct raft *raft_of(int node)
{
    return &lab_node(node)->quorum.raft;
}

/* The active controller, unless that is `except`; 0: there is none. */
static int controller_but(int except)
{
    for (int node = 1; node <= NODES; node++)
        if (node != except && lab_node(node)->quorum.controller)
            return node;
    return 0;
}

/* Returns the leader, `phase_ms` into the followers' fetches. */
static int begin(const char *settings, int64_t phase_ms)
{
    lab_begin_with(NODES, settings);
    lab_wait_ms(1000 + phase_ms);
    cr_assert_neq(controller_but(0), 0);
    return controller_but(0);
}

/* Hangs the leader, and returns the time until another node is the active controller. */
static int64_t time_to_replace(int leader)
{
    int64_t begun_ms = lab_now_ms();
    lab_hang(leader, true);
    while (!controller_but(leader)) {
        cr_assert_lt(lab_now_ms() - begun_ms, 10000, "no election");
        lab_wait_ms(STEP_MS);
    }
    return lab_now_ms() - begun_ms;
}

static void pause_node(int node, int64_t ms)
{
    lab_hang(node, true);
    lab_wait_ms(ms);
    lab_hang(node, false);
}

static void wait_until_fenced(int node)
{
    for (int steps = 0; image_broker_alive(lab_node(node % NODES + 1)->view.image, node); steps++) {
        cr_assert_lt(steps, 1000, "broker %d is not fenced", node);
        lab_wait_ms(STEP_MS);
    }
}

Test(leader_probe, a_hung_controller_is_replaced_and_fenced_within_a_second)
{
    for (int64_t phase_ms = 0; phase_ms < FETCH_WAIT_SHORT_MS; phase_ms += 60) {
        int leader = begin("", phase_ms);
        int32_t epoch = raft_of(leader)->durable.epoch;
        int64_t begun_ms = lab_now_ms(), took_ms = time_to_replace(leader);
        cr_expect(took_ms >= EARLIEST_MS && took_ms <= LATEST_MS, "%lld ms", (long long)took_ms);
        cr_expect_eq(raft_of(controller_but(leader))->durable.epoch, epoch + 1, "one election");
        wait_until_fenced(leader);
        cr_expect_lt(lab_now_ms() - begun_ms, 1000);
        lab_hang(leader, false);
        lab_wait_ms(500);
        cr_expect_eq(raft_of(leader)->role, RAFT_FOLLOWER);
        cr_expect_eq(raft_of(leader)->durable.epoch, epoch + 1);
        lab_end();
    }
}

Test(leader_probe, a_hung_follower_is_fenced_early_unless_the_hang_timeout_is_set)
{
    for (int set = 0; set < 2; set++)
        for (int64_t phase_ms = 0; phase_ms < FETCH_WAIT_SHORT_MS; phase_ms += 120) {
            int leader = begin(set ? "broker.hang.timeout.ms=1200\n" : "", phase_ms);
            int follower = leader % NODES + 1;
            int64_t begun_ms = lab_now_ms(), timeout_ms = set ? 1200 : 950;
            lab_hang(follower, true);
            wait_until_fenced(follower);
            cr_expect_geq(lab_now_ms() - begun_ms, timeout_ms - FETCH_WAIT_SHORT_MS);
            cr_expect_leq(lab_now_ms() - begun_ms, timeout_ms + STEP_MS);
            cr_expect_eq(controller_but(0), leader);
            lab_end();
        }
}

Test(leader_probe, a_short_pause_causes_no_election)
{
    for (int64_t phase_ms = 0; phase_ms < FETCH_WAIT_SHORT_MS; phase_ms += 30) {
        int leader = begin("", phase_ms);
        int32_t epoch = raft_of(leader)->durable.epoch;
        pause_node(leader, EARLIEST_MS - 10);
        lab_wait_ms(3000);
        cr_expect_eq(raft_of(leader)->durable.epoch, epoch);
        lab_end();
    }
}

Test(leader_probe, a_leader_that_may_have_been_replaced_does_not_trust_its_metadata)
{
    int leader = begin("", 0);
    cr_expect(quorum_is_fresh(&lab_node(leader)->quorum));
    time_to_replace(leader);
    lab_wait_ms(STEP_MS);
    cr_expect_not(quorum_is_fresh(&lab_node(leader)->quorum));
    lab_hang(leader, false);
    lab_end();
}

Test(leader_probe, configured_timeouts_keep_their_meaning)
{
    static const char *const settings[] = {"controller.quorum.fetch.timeout.ms=2000\n",
                                           "broker.hang.timeout.ms=0\n", "broker.hang.timeout.ms=5000\n"};
    for (size_t i = 0; i < countof(settings); i++) {
        cr_expect_geq(time_to_replace(begin(settings[i], 0)), UNPROBED_MS, "%s", settings[i]);
        lab_end();
    }
}

Test(leader_probe, a_leader_that_was_late_gets_more_time_for_a_while)
{
    for (int forgotten = 0; forgotten < 2; forgotten++) {
        int leader = begin("", 0);
        pause_node(leader, 600);
        lab_wait_ms(forgotten ? 91000 : 1000);
        int64_t took_ms = time_to_replace(leader);
        cr_expect(forgotten ? took_ms <= LATEST_MS : took_ms >= UNPROBED_MS, "%lld ms", (long long)took_ms);
        lab_end();
    }
}

/* As on one overloaded machine: the followers stop just before their last probe, and run again first. */
Test(leader_probe, followers_that_were_paused_too_start_no_election)
{
    int leader = begin("", 0), first = leader % NODES + 1, second = first % NODES + 1;
    int32_t epoch = raft_of(leader)->durable.epoch;
    lab_hang(leader, true);
    for (int steps = 0; lab_node(first)->quorum.leader_probe.accepted < 7; steps++) {
        cr_assert_lt(steps, LATEST_MS / STEP_MS);
        lab_wait_ms(STEP_MS);
    }
    lab_hang(first, true);
    pause_node(second, 400);
    lab_hang(first, false);
    lab_wait_ms(300);
    lab_hang(leader, false);
    lab_wait_ms(3000);
    cr_expect_eq(raft_of(leader)->durable.epoch, epoch);
    lab_end();
}

/* ---- a link that drops the probes ---- */

static struct env_ops lossy_ops;
static const struct env_ops *lab_ops;

static void ignore_events(struct socket *socket, int events)
{
    (void)socket;
    (void)events;
}

static void free_socket(struct socket *socket)
{
    mem_free(socket);
}

static struct socket *connect_lossy(struct env *env, const char *host, int port, enum remote remote)
{
    static const struct socket_ops never_connects = {.want = ignore_events, .close = free_socket};
    if (remote != REMOTE_PORT)
        return lab_ops->connect(env, host, port, remote);
    struct socket *socket = mem_zalloc(sizeof *socket);
    socket->ops = &never_connects;
    return socket;
}

static void drop_probes_of(int node)
{
    lab_ops = lab_env(node)->ops;
    lossy_ops = *lab_ops;
    lossy_ops.connect = connect_lossy;
    lab_env(node)->ops = &lossy_ops;
}

Test(leader_probe, over_a_bad_link_the_fetch_timeout_decides)
{
    int leader = begin("", 0);
    drop_probes_of(leader % NODES + 1);
    drop_probes_of((leader + 1) % NODES + 1);
    cr_expect_geq(time_to_replace(leader), UNPROBED_MS);
    lab_end();
}

/* A voter without probes behaves as one of an older version does. */
Test(leader_probe, one_follower_alone_deposes_nobody_and_delays_no_election)
{
    for (int patient = 0; patient < 2; patient++)
        for (int returns = 0; returns < 2; returns++) {
            int leader = begin("", 0), hasty = (leader + 1 - patient) % NODES + 1;
            int32_t epoch = raft_of(leader)->durable.epoch;
            drop_probes_of((leader + patient) % NODES + 1);
            if (returns) {
                pause_node(leader, 1400);
                cr_expect_neq(raft_of(hasty)->role, RAFT_FOLLOWER);
                lab_wait_ms(150); /* It reads its sockets first: see common/timers.h. */
                cr_expect_eq(raft_of(hasty)->role, RAFT_FOLLOWER, "it follows again at once");
                lab_wait_ms(3000);
                cr_expect_eq(raft_of(leader)->durable.epoch, epoch);
            } else {
                cr_expect_leq(time_to_replace(leader), FETCH_TIMEOUT_MS + STEP_MS);
            }
            lab_end();
        }
}
