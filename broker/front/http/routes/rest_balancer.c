/*
 * rest_balancer.c - the routes that send AlterBalancer; see rest_balancer.h.
 *
 * A call ends when the controller has accepted or rejected the change. The moves go on after it.
 */
#include "broker/front/http/routes/rest_balancer.h"

#include "broker/base/metadata/levels.h"
#include "broker/front/http/routes/rest_routes.h"

#include <jansson.h>

struct pending_change {
    struct alter_balancer_request request;
    const struct rest_answer *answer;
    int64_t begin_ms;
};

struct rest_answer *rest_ask_balancer(struct rest_call *call, int16_t key, const void *request)
{
    return rest_ask(call, rest_choose_broker(call->admin, CAIRN_BALANCER), key, 0, request);
}

static int status_of(int16_t error)
{
    switch (error) {
    case KE_BROKER_ID_NOT_REGISTERED: return 404;
    case KE_INVALID_REPLICA_ASSIGNMENT:      /* The other brokers cannot take the replicas. */
    case KE_NOT_ENOUGH_REPLICAS: return 409; /* The broker cannot be stopped safely. */
    case KE_UNSUPPORTED_VERSION: return 503;
    default: return 0;
    }
}

bool rest_fails_with_balancer(struct rest_call *call, int16_t error, struct str message)
{
    if (status_of(error) && !str_empty(message))
        rest_fail(call, status_of(error), kafka_error_name(error), "%.*s", STR_ARG(message));
    return rest_fails_with(call, error, message);
}

/* ---- sending a change ---- */

static rest_step send_change;

static void reply_change(struct rest_call *call)
{
    const struct pending_change *pending = call->state;
    const struct alter_balancer_response *response = rest_require(call, pending->answer);
    if (!response)
        return;

    switch (balancer_change_outcome(response, env_now(call->admin->runtime->env) - pending->begin_ms)) {
    case BALANCER_ASK_AGAIN: rest_then_after(call, BALANCER_RETRY_MS, send_change); break;
    case BALANCER_TIMED_OUT: rest_fail(call, 504, "REQUEST_TIMED_OUT", BALANCER_UNDECIDED); break;
    case BALANCER_REFUSED:
        rest_fails_with_balancer(call, response->error_code, response->error_message);
        break;
    case BALANCER_ACCEPTED:
        json_out_object(&call->out, NULL);
        json_out_str(&call->out, "warning", response->warning);
        json_out_end(&call->out);
        rest_reply(call, 200);
        break;
    }
}

static void send_change(struct rest_call *call)
{
    struct pending_change *pending = call->state;
    pending->answer = rest_ask_balancer(call, API_ALTER_BALANCER, &pending->request);
    rest_then(call, reply_change);
}

/* `members` are those that the body may have. */
static void begin_change(struct rest_call *call, const struct balancer_change *change, const char *members)
{
    struct pending_change *pending = call->state = arena_zalloc(&call->arena, sizeof *pending);
    rest_allow_parameters(call, "");
    if (!*members && json_object_size(call->body) > 0)
        rest_fail(call, 400, "INVALID_REQUEST", "the body of this route must be empty or {}");
    rest_allow_members(call, call->body, members);

    const char *problem = balancer_change_request(change, &pending->request);
    if (problem)
        rest_fail(call, 400, "INVALID_REQUEST", "%s", problem);
    if (call->ended || !rest_authorize(call, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return;

    pending->begin_ms = env_now(call->admin->runtime->env);
    send_change(call);
}

/* ---- the routes ---- */

static struct balancer_change change_of_broker(struct rest_call *call, enum balancer_action action)
{
    return (struct balancer_change){.action = action, .broker_id = rest_broker_param(call)};
}

static void remove_broker(struct rest_call *call)
{
    struct balancer_change change = change_of_broker(call, BALANCER_REMOVE_BROKER);
    begin_change(call, &change, "");
}

static void cancel_removal(struct rest_call *call)
{
    struct balancer_change change = change_of_broker(call, BALANCER_CANCEL_REMOVAL);
    begin_change(call, &change, "");
}

static void begin_maintenance_of(struct rest_call *call, struct balancer_change change)
{
    change.has_duration = true;
    change.duration_ms = rest_member_int(call, call->body, "durationMs",
                                         (struct rest_range){1, MAINTENANCE_MS_MAX, MAINTENANCE_MS_DEFAULT});
    change.force = rest_member_bool(call, call->body, "force", false);
    begin_change(call, &change, "durationMs,force");
}

static void begin_maintenance(struct rest_call *call)
{
    begin_maintenance_of(call, change_of_broker(call, BALANCER_BEGIN_MAINTENANCE));
}

static void begin_rack_maintenance(struct rest_call *call)
{
    begin_maintenance_of(
        call, (struct balancer_change){.action = BALANCER_BEGIN_RACK_MAINTENANCE, .rack = call->params[0]});
}

static void end_rack_maintenance(struct rest_call *call)
{
    struct balancer_change change = {.action = BALANCER_END_RACK_MAINTENANCE, .rack = call->params[0]};
    begin_change(call, &change, "");
}

static void end_maintenance(struct rest_call *call)
{
    struct balancer_change change = change_of_broker(call, BALANCER_END_MAINTENANCE);
    begin_change(call, &change, "");
}

static void set_replication(struct rest_call *call)
{
    struct balancer_change change = {.action = BALANCER_SET_REPLICATION, .topic = call->params[0]};
    change.replication_factor = rest_value_int(call, rest_member(call, call->body, "replicationFactor", true),
                                               "replicationFactor", (struct rest_range){1, REPLICAS_MAX, 1});
    begin_change(call, &change, "replicationFactor");
}

static void cancel_all(struct rest_call *call)
{
    begin_change(call, &(struct balancer_change){.action = BALANCER_CANCEL_ALL}, "");
}

static void resume(struct rest_call *call)
{
    begin_change(call, &(struct balancer_change){.action = BALANCER_RESUME}, "");
}

const struct rest_route rest_balancer_routes[] = {
    {"GET", "/v1/balancer", rest_get_balancer},
    {"POST", "/v1/balancer/cancel", cancel_all},
    {"POST", "/v1/balancer/resume", resume},
    {"PUT", "/v1/brokers/{id}/removal", remove_broker},
    {"DELETE", "/v1/brokers/{id}/removal", cancel_removal},
    {"PUT", "/v1/brokers/{id}/maintenance", begin_maintenance},
    {"DELETE", "/v1/brokers/{id}/maintenance", end_maintenance},
    {"PUT", "/v1/racks/{rack}/maintenance", begin_rack_maintenance},
    {"DELETE", "/v1/racks/{rack}/maintenance", end_rack_maintenance},
    {"PUT", "/v1/topics/{topic}/replication-factor", set_replication},
    {0},
};
