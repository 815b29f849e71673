/* rest_balancer_status.c - GET /v1/balancer; see rest_balancer.h. */
#include "broker/front/http/routes/rest_balancer.h"

enum { LISTED_MOVES_MAX = 10000 };

static void put_moves(struct json_out *out, const struct describe_balancer_response *status)
{
    json_out_array(out, "moves");
    for (int32_t i = 0; i < status->moves.count; i++) {
        const struct describe_balancer_response_move *move = &status->moves.items[i];
        json_out_object(out, NULL);
        json_out_str(out, "topic", move->topic);
        json_out_int(out, "partition", move->partition);
        json_out_str(out, "reason", move->reason);
        json_out_ints(out, "adding", move->adding.items, move->adding.count);
        json_out_ints(out, "removing", move->removing.items, move->removing.count);
        json_out_count(out, "bytes", move->bytes);
        json_out_count(out, "bytesLeft", move->bytes_left);
        json_out_end(out);
    }
    json_out_end(out);
}

static void put_reasons(struct json_out *out, const struct describe_balancer_response *status)
{
    json_out_array(out, "reasons");
    for (int32_t i = 0; i < status->reasons.count; i++) {
        const struct describe_balancer_response_reason *moves = &status->reasons.items[i];
        json_out_object(out, NULL);
        json_out_str(out, "reason", moves->reason);
        json_out_int(out, "running", moves->running_count);
        json_out_int(out, "waiting", moves->waiting_count);
        json_out_count(out, "bytesLeft", moves->bytes_left);
        json_out_end(out);
    }
    json_out_end(out);
}

static void put_stalls(struct json_out *out, const struct describe_balancer_response *status)
{
    json_out_array(out, "stalls");
    for (int32_t i = 0; i < status->stalls.count; i++) {
        const struct describe_balancer_response_stall *stall = &status->stalls.items[i];
        json_out_object(out, NULL);
        json_out_str(out, "cause", stall->cause);
        json_out_str(out, "reason", stall->reason);
        json_out_bool(out, "temporary", stall->is_temporary);
        json_out_int(out, "partitions", stall->partition_count);
        json_out_count(out, "broker", stall->broker_id);
        json_out_str(out, "topic", stall->topic);
        json_out_str(out, "message", stall->message);
        json_out_str(out, "remedy", stall->remedy);
        json_out_end(out);
    }
    json_out_end(out);
}

static void put_brokers(struct json_out *out, const struct describe_balancer_response *status)
{
    json_out_array(out, "brokers");
    for (int32_t i = 0; i < status->brokers.count; i++) {
        const struct describe_balancer_response_broker *broker = &status->brokers.items[i];
        json_out_object(out, NULL);
        json_out_int(out, "id", broker->broker_id);
        json_out_bool(out, "fenced", broker->is_fenced);
        json_out_bool(out, "voter", broker->is_voter);
        json_out_text(out, "removal",
                      removal_state_name(removal_progress_of(status, broker->broker_id).state));
        json_out_bool(out, "inMaintenance", broker->is_in_maintenance);
        json_out_int(out, "repairsHeldMs", broker->repairs_held_ms);
        json_out_count(out, "repairInMs", broker->repair_in_ms);
        json_out_int(out, "replicas", broker->replica_count);
        json_out_int(out, "leaders", broker->leader_count);
        json_out_count(out, "bytes", broker->bytes);
        json_out_count(out, "diskPercent", broker->disk_percent);
        json_out_end(out);
    }
    json_out_end(out);
}

static void put_replications(struct json_out *out, const struct describe_balancer_response *status)
{
    json_out_array(out, "replications");
    for (int32_t i = 0; i < status->replications.count; i++) {
        const struct describe_balancer_response_replication *change = &status->replications.items[i];
        json_out_object(out, NULL);
        json_out_str(out, "topic", change->topic);
        json_out_int(out, "replicationFactor", change->replication_factor);
        json_out_int(out, "partitionsLeft", change->partitions_left);
        json_out_end(out);
    }
    json_out_end(out);
}

static void reply_status(struct rest_call *call)
{
    const struct describe_balancer_response *status = rest_require(call, call->state);
    struct json_out *out = &call->out;
    if (!status || rest_fails_with_balancer(call, status->error_code, status->error_message))
        return;

    json_out_object(out, NULL);
    json_out_str(out, "state", status->state);
    json_out_bool(out, "enabled", status->is_enabled);
    json_out_bool(out, "paused", status->is_paused);
    json_out_bool(out, "current", status->is_current);
    json_out_int(out, "controller", status->controller_id);
    json_out_count(out, "throttleBytesPerSec", status->throttle_bytes);
    json_out_int(out, "running", status->running_count);
    json_out_int(out, "waiting", status->waiting_count);
    json_out_count(out, "bytesLeft", status->bytes_left);

    put_reasons(out, status);
    put_stalls(out, status);
    put_brokers(out, status);
    put_replications(out, status);
    put_moves(out, status);
    json_out_end(out);
    rest_reply(call, 200);
}

void rest_get_balancer(struct rest_call *call)
{
    int64_t limit =
        rest_query_int(call, "limit", (struct rest_range){0, LISTED_MOVES_MAX, BALANCER_LISTED_MOVES});
    if (call->ended || !rest_authorize_cluster(call))
        return;

    call->timeout_ms = REST_REQUIRED_TIMEOUT_MS;
    call->state = rest_ask_balancer(call, API_DESCRIBE_BALANCER,
                                    &(struct describe_balancer_request){.moves_max = (int32_t)limit});
    rest_then(call, reply_status);
}
