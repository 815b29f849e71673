/*
 * balancer_admin.c - AlterBalancer and DescribeBalancer, sent by the admin client (A1); see balancer.h.
 *
 * While the faults last it sends random requests, one at a time, and does not repeat one that is lost.
 */
#include "tests/sim/balancer/balancer.h"

#include "tests/sim/aimed/aimed.h"
#include "tests/sim/client.h"
#include "tests/sim/controller/brokers.h"

#include <stdio.h>

enum { CALL_MS = 8000, REPEAT_US = 300000, REPEATS_MAX = 30, PAUSE_US = 3000000, HOLD_MS_MAX = 20000 };
enum { RESEND_US = 6000000 }; /* A link that was cut delivers within this time; see net.c. */

static const char *const action_names[BALANCER_ACTIONS] = {"remove",
                                                           "cancel the removal of",
                                                           "begin maintenance of",
                                                           "end maintenance of",
                                                           "set replication",
                                                           "cancel all",
                                                           "resume",
                                                           "release the id of"};

static void send_request(struct balancer_truth *truth, struct call call, const void *request)
{
    struct client *client = client_admin(truth->world);
    truth->admin.is_waiting = true;
    truth->admin.is_decided = false;

    call.context = truth;
    call.timeout_ms = CALL_MS;
    peer_call(client_peer(client, client_any_node(client)), &call, request);
    process_wake(&client->process, 1);
}

static bool is_retriable(int16_t error)
{
    return error == KE_NOT_CONTROLLER || error == KE_REQUEST_TIMED_OUT;
}

/* ---- AlterBalancer ---- */

static void on_altered(void *context, enum err err, void *body, struct arena *arena)
{
    struct balancer_truth *truth = context;
    struct balancer_admin *admin = &truth->admin;
    const struct alter_balancer_response *response = body;
    const char *action = action_names[admin->request.action];
    (void)arena;

    admin->is_waiting = false;
    admin->is_in_doubt |= err || is_retriable(response->error_code);
    if (err || is_retriable(response->error_code))
        admin->repeats_left = 0;
    if (err || is_retriable(response->error_code) || response->is_pending)
        return;

    admin->repeats_left = 0;
    admin->is_decided = true;
    admin->error = response->error_code;
    snprintf(admin->message, sizeof admin->message, "%.*s",
             STR_ARG(response->error_message.size > 0 ? response->error_message : STR("")));
    world_say(truth->world, "admin: %s n%d %.*s %d: %s %s", action, admin->request.broker_id,
              STR_ARG(admin->request.topic), admin->request.replication_factor,
              kafka_error_name(admin->error), admin->message);
    if (admin->error && !admin->message[0])
        world_fail(truth->world, "A1", "the request to %s n%d fails with %s and no message", action,
                   admin->request.broker_id, kafka_error_name(admin->error));
}

static void alter(struct balancer_truth *truth)
{
    send_request(truth, (struct call){.on_reply = on_altered, .key = API_ALTER_BALANCER},
                 &truth->admin.request);
}

/* ---- DescribeBalancer ---- */

static void check_consistent(const struct world *world, const struct describe_balancer_response *status)
{
    int64_t running = 0, waiting = 0;
    for (int32_t i = 0; i < status->reasons.count; i++) {
        running += status->reasons.items[i].running_count;
        waiting += status->reasons.items[i].waiting_count;
    }
    if (running != status->running_count || running != status->moves.count ||
        waiting != status->waiting_count)
        world_fail(world, "A1", "DescribeBalancer lists %d moves and counts %lld, or %lld by their reasons",
                   status->moves.count, (long long)status->running_count, (long long)running);

    bool is_stalled = false;
    for (int32_t i = 0; i < status->stalls.count; i++) {
        const struct describe_balancer_response_stall *stall = &status->stalls.items[i];
        world_say(world, "admin: %.*s: %.*s", STR_ARG(stall->cause), STR_ARG(stall->message));
        is_stalled |= !stall->is_temporary;
    }
    if (is_stalled != str_is(status->state, "stalled") ||
        status->is_enabled != world->plan.balancer.is_enabled)
        world_fail(world, "A1", "DescribeBalancer's state %.*s contradicts its stalls or balancer.enable",
                   STR_ARG(status->state));
}

static void check_at_rest(const struct world *world, const struct describe_balancer_response *status)
{
    const struct image *image = brokers_image(world);
    if (status->running_count || status->brokers.count != (int32_t)image->brokers.count)
        world_fail(world, "A1", "DescribeBalancer has %lld moves and %d brokers; there are 0 and %zu",
                   (long long)status->running_count, status->brokers.count, image->brokers.count);

    for (int32_t i = 0; i < status->brokers.count; i++) {
        const struct describe_balancer_response_broker *told = &status->brokers.items[i];
        const struct meta_broker *broker = image_broker(image, told->broker_id);
        if (!broker || told->is_removing != broker->removing ||
            told->replica_count != balancer_goals_replicas_on(world, broker->id))
            world_fail(world, "A1", "DescribeBalancer differs from the metadata about n%d", told->broker_id);
    }
}

static void on_described(void *context, enum err err, void *body, struct arena *arena)
{
    struct balancer_truth *truth = context;
    const struct describe_balancer_response *status = body;
    (void)arena;

    truth->admin.is_waiting = false;
    if (err || is_retriable(status->error_code))
        return;
    if (status->error_code)
        world_fail(truth->world, "A1", "DescribeBalancer fails with %s",
                   kafka_error_name(status->error_code));

    truth->admin.is_decided = true;
    world_say(truth->world, "admin: the balancer is %.*s, with %lld moves running and %lld waiting",
              STR_ARG(status->state), (long long)status->running_count, (long long)status->waiting_count);
    check_consistent(truth->world, status);
    if (truth->admin.expects_rest)
        check_at_rest(truth->world, status);
}

static void describe(struct balancer_truth *truth)
{
    send_request(truth, (struct call){.on_reply = on_described, .key = API_DESCRIBE_BALANCER},
                 &(struct describe_balancer_request){.moves_max = 1000});
}

/* ---- during the faults ---- */

/* One replica is too few where faults destroy a copy. */
static struct alter_balancer_request draw_request(struct world *world)
{
    static const int8_t actions[] = {
        BALANCER_REMOVE_BROKER,   BALANCER_REMOVE_BROKER,     BALANCER_CANCEL_REMOVAL,
        BALANCER_CANCEL_REMOVAL,  BALANCER_BEGIN_MAINTENANCE, BALANCER_BEGIN_MAINTENANCE,
        BALANCER_END_MAINTENANCE, BALANCER_SET_REPLICATION,   BALANCER_SET_REPLICATION,
        BALANCER_SET_REPLICATION, BALANCER_CANCEL_ALL,        BALANCER_RESUME,
        BALANCER_RESUME};
    const struct plan *plan = &world->plan;
    struct alter_balancer_request request = {.action = actions[world_draw(world, countof(actions))]};

    if (aimed_degraded_move(world) && world_draw(world, 4) == 0)
        request.action = BALANCER_CANCEL_ALL;

    request.broker_id = plan->nodes - (int32_t)world_draw(world, (uint64_t)plan->brokers);
    request.duration_ms = world_between(world, 1, HOLD_MS_MAX);
    request.force = world_draw(world, 2);
    request.topic = str_of(plan_topic((int)world_draw(world, (uint64_t)plan->topics)));
    request.replication_factor =
        (int32_t)world_between(world, plan->replicas > 1 ? 2 : 1, plan->replicas + 1);
    return request;
}

static void send_next(struct balancer_truth *truth)
{
    struct balancer_admin *admin = &truth->admin;
    struct world *world = truth->world;

    if (admin->repeats_left > 0) {
        admin->repeats_left--;
        alter(truth);
    } else if (world->plan.balancer.commands && world_draw(world, 4)) {
        admin->request = draw_request(world);
        admin->repeats_left = REPEATS_MAX;
        alter(truth);
    } else {
        describe(truth);
    }
}

static void on_next(struct timer *timer)
{
    struct balancer_truth *truth = container_of(timer, struct balancer_truth, admin.next);
    struct balancer_admin *admin = &truth->admin;
    struct world *world = truth->world;
    if (world->mended)
        return;

    if (!admin->is_waiting && client_admin(world))
        send_next(truth);

    int64_t pause_us =
        admin->repeats_left || aimed_degraded_move(world) ? REPEAT_US : world_between(world, 1, PAUSE_US);
    timer_set(&world->events, timer, world->now_us + pause_us);
}

void balancer_admin_begin(struct balancer_truth *truth)
{
    truth->admin.next.fire = on_next;
    timer_set(&truth->world->events, &truth->admin.next, world_between(truth->world, 1, PAUSE_US));
}

/* ---- afterwards ---- */

static void await_response(struct balancer_truth *truth)
{
    while (truth->admin.is_waiting)
        world_run(truth->world, truth->world->now_us + BALANCER_STEP_US / 10);
}

static void repeat_until_decided(struct balancer_truth *truth, void (*send)(struct balancer_truth *truth),
                                 const char *what)
{
    struct world *world = truth->world;
    int64_t until_us = world->now_us + BALANCER_PATIENCE_US;

    for (;;) {
        send(truth);
        await_response(truth);
        if (truth->admin.is_decided)
            return;
        if (world->now_us > until_us)
            world_fail(world, "B1", "the faults have ended, and the request to %s gets no decision", what);
        world_run(world, world->now_us + REPEAT_US);
    }
}

bool balancer_admin_ask(struct balancer_truth *truth, struct alter_balancer_request request)
{
    await_response(truth);
    truth->admin.request = request;
    repeat_until_decided(truth, alter, action_names[request.action]);
    return truth->admin.error == KE_NONE;
}

void balancer_admin_await_late(struct balancer_truth *truth)
{
    await_response(truth);
    if (truth->admin.is_in_doubt)
        world_run(truth->world, truth->world->now_us + RESEND_US);
}

void balancer_admin_check_status(struct balancer_truth *truth)
{
    await_response(truth);
    truth->admin.expects_rest = true;
    repeat_until_decided(truth, describe, "describe the balancer");
    truth->admin.expects_rest = false;
}
