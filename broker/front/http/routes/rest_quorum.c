/* rest_quorum.c - GET /v1/quorum; see rest_cluster.h. */
#include "broker/front/http/routes/rest_cluster.h"

struct rest_answer *rest_ask_quorum(struct rest_call *call)
{
    struct describe_quorum_request_partition partition = {0};
    struct describe_quorum_request_topic topic = {STR(METADATA_TOPIC), {&partition, 1}};
    call->timeout_ms = REST_REQUIRED_TIMEOUT_MS;
    return rest_ask(call, REST_ANY_BROKER, API_DESCRIBE_QUORUM, 2,
                    &(struct describe_quorum_request){{&topic, 1}});
}

const struct describe_quorum_response_partition *described_quorum(const struct rest_answer *answer)
{
    const struct describe_quorum_response *response = answer->response;
    if (!response || response->error_code || response->topics.count != 1 ||
        response->topics.items[0].partitions.count != 1)
        return NULL;
    const struct describe_quorum_response_partition *quorum = &response->topics.items[0].partitions.items[0];
    return quorum->error_code ? NULL : quorum;
}

/* The leader has not heard from a replica whose end is not known, whatever time it gives. */
static void put_replica(struct json_out *out, int64_t high_watermark,
                        struct describe_quorum_response_current_voter replica)
{
    char text[UUID_TEXT];
    int64_t end = replica.log_end_offset;
    json_out_object(out, NULL);
    json_out_int(out, "id", replica.replica_id);
    json_out_text(
        out, "directoryId",
        uuid_is_zero(replica.replica_directory_id) ? NULL : uuid_print(replica.replica_directory_id, text));
    json_out_count(out, "logEndOffset", end);
    json_out_count(out, "lag", end < 0 ? -1 : high_watermark > end ? high_watermark - end : 0);
    json_out_count(out, "lastFetchMs", end < 0 ? -1 : replica.last_fetch_timestamp);
    json_out_count(out, "lastCaughtUpMs", replica.last_caught_up_timestamp);
    json_out_end(out);
}

static void put_nodes(struct json_out *out, const struct describe_quorum_response *response)
{
    json_out_array(out, "nodes");
    for (int32_t n = 0; n < response->nodes.count; n++) {
        const struct describe_quorum_response_node *node = &response->nodes.items[n];
        json_out_object(out, NULL);
        json_out_int(out, "id", node->node_id);
        json_out_array(out, "listeners");
        for (int32_t i = 0; i < node->listeners.count; i++) {
            json_out_object(out, NULL);
            json_out_str(out, "name", node->listeners.items[i].name);
            json_out_str(out, "host", node->listeners.items[i].host);
            json_out_int(out, "port", node->listeners.items[i].port);
            json_out_end(out);
        }
        json_out_end(out);
        json_out_end(out);
    }
    json_out_end(out);
}

static void reply_quorum(struct rest_call *call)
{
    const struct rest_answer *answer = call->state;
    const struct describe_quorum_response_partition *quorum = described_quorum(answer);
    struct json_out *out = &call->out;
    if (!quorum) {
        rest_fail(call, 503, "LEADER_NOT_AVAILABLE",
                  "no leader of the metadata quorum has responded; check that a majority of the controllers "
                  "is running");
        return;
    }
    json_out_object(out, NULL);
    json_out_int(out, "leader", quorum->leader_id);
    json_out_int(out, "epoch", quorum->leader_epoch);
    json_out_count(out, "highWatermark", quorum->high_watermark);
    json_out_int(out, "nowMs", env_wall(call->admin->runtime->env));
    json_out_array(out, "voters");
    for (int32_t i = 0; i < quorum->current_voters.count; i++)
        put_replica(out, quorum->high_watermark, quorum->current_voters.items[i]);
    json_out_end(out);
    json_out_array(out, "observers");
    for (int32_t i = 0; i < quorum->observers.count; i++) {
        const struct describe_quorum_response_observer *observer = &quorum->observers.items[i];
        put_replica(out, quorum->high_watermark,
                    (struct describe_quorum_response_current_voter){
                        observer->replica_id, observer->replica_directory_id, observer->log_end_offset,
                        observer->last_fetch_timestamp, observer->last_caught_up_timestamp});
    }
    json_out_end(out);
    put_nodes(out, answer->response);
    json_out_end(out);
    rest_reply(call, 200);
}

void rest_get_quorum(struct rest_call *call)
{
    if (!rest_authorize_cluster(call))
        return;
    call->state = rest_ask_quorum(call);
    rest_then(call, reply_quorum);
}
