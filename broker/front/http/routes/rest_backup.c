/* rest_backup.c - GET /v1/backup; see rest_cluster.h and broker/front/diagnosis/backup_status.h. */
#include "broker/front/diagnosis/backup_status.h"
#include "broker/front/http/routes/rest_cluster.h"

static void put_time(struct json_out *out, const char *key, int64_t ms)
{
    json_out_count(out, key, ms > 0 ? ms : -1);
}

static void put_limit(struct json_out *out, const struct backup_status *status)
{
    const struct describe_node_response_backup *facts = status->facts;
    bool is_named = backup_status_names_partition(status) && !str_empty(facts->limit_topic);

    json_out_text(out, "limit", status->limit);
    json_out_str(out, "topic", is_named ? facts->limit_topic : STR_NULL);
    json_out_count(out, "partition", is_named ? facts->limit_partition : -1);
    json_out_str(out, "reason", status->reason);
    json_out_str(out, "problem", status->problem);
    json_out_str(out, "remedy", status->remedy);
}

static void put_topics(struct json_out *out, const struct describe_node_response_backup *facts)
{
    json_out_int(out, "includedCount", facts->included);
    json_out_int(out, "excludedCount", facts->excluded);

    json_out_array(out, "excluded");
    for (int32_t i = 0; i < facts->excluded_topics.count; i++) {
        json_out_object(out, NULL);
        json_out_str(out, "name", facts->excluded_topics.items[i].name);
        json_out_text(out, "reason", backup_exclusion_name(facts->excluded_topics.items[i].reason));
        json_out_end(out);
    }
    json_out_end(out);
}

static void put_status(struct json_out *out, const struct backup_status *status)
{
    const struct describe_node_response_backup *facts = status->facts;
    json_out_text(out, "state", backup_health_name(status->health));
    put_time(out, "pointMs", facts->cut_ms);
    json_out_count(out, "ageMs", status->age_ms);
    json_out_int(out, "maxAgeMs", status->max_age_ms);
    put_time(out, "examinedMs", facts->examined_ms);
    put_time(out, "sinceMs", facts->since_ms);
    json_out_count(out, "windowMs", status->window.length_ms);
    put_time(out, "windowStartMs", status->window.start_ms);
    put_time(out, "windowEndMs", status->window.end_ms);

    put_limit(out, status);
    json_out_count(out, "bytes", status->limit ? facts->bytes : -1);
    json_out_count(out, "uncoveredPartitions", status->limit ? facts->uncovered : -1);
    put_topics(out, facts);
}

static void reply_backup(struct rest_call *call)
{
    const struct rest_answers *answers = call->state;
    VEC(const struct describe_node_response *) nodes = {0};
    struct backup_status status;
    for (size_t i = 0; i < answers->count; i++)
        if (described_node(answers->items[i]))
            vec_push(&nodes, described_node(answers->items[i]));

    bool is_known = backup_status_judge(nodes.items, nodes.count, &call->arena, &status);
    vec_free(&nodes);
    if (!is_known) {
        rest_fail(call, 503, "BROKER_NOT_AVAILABLE",
                  "no broker has reported the status of the backup; try again when a broker is in service");
        return;
    }

    json_out_object(&call->out, NULL);
    put_status(&call->out, &status);
    rest_put_unreachable(call, *answers);
    json_out_end(&call->out);
    rest_reply(call, 200);
}

void rest_get_backup(struct rest_call *call)
{
    struct rest_answers *answers = call->state = arena_alloc(&call->arena, sizeof *answers);
    if (!rest_authorize_cluster(call))
        return;

    *answers =
        rest_ask_all(call, API_DESCRIBE_NODE, 0, &(struct describe_node_request){.include_backup = true});
    rest_then(call, reply_backup);
}
