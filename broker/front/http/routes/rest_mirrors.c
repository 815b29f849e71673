/* rest_mirrors.c - GET /v1/mirrors; see rest_cluster.h. */
#include "broker/front/http/routes/rest_cluster.h"

struct rest_answers rest_ask_mirrors(struct rest_call *call)
{
    if (!call->admin->view->image->mirror_count)
        return (struct rest_answers){0};
    return rest_ask_all(call, API_DESCRIBE_MIRRORS, 0, &(struct describe_mirrors_request){.name = STR_NULL});
}

static void hide_topics(const struct rest_call *call, struct describe_mirrors_response_mirror *mirror)
{
    int32_t kept = 0;
    for (int32_t i = 0; i < mirror->topics.count; i++)
        if (rest_may_describe_topic(call, mirror->topics.items[i].name))
            mirror->topics.items[kept++] = mirror->topics.items[i];
    mirror->topics.count = kept;
}

void rest_merge_mirrors(struct rest_call *call, struct rest_answers answers, struct mirror_view *view)
{
    struct mirror_response *responses = arena_alloc(&call->arena, (answers.count + 1) * sizeof *responses);
    size_t count = 0;
    for (size_t i = 0; i < answers.count; i++) {
        struct describe_mirrors_response *body = answers.items[i]->response;
        if (!body)
            continue;
        for (int32_t m = 0; m < body->mirrors.count; m++)
            hide_topics(call, &body->mirrors.items[m]);
        responses[count++] = (struct mirror_response){answers.items[i]->broker, body};
    }
    if (mirror_view_merge(view, responses, count))
        return;
    mirror_view_free(view);
    rest_fail(call, 503, "CORRUPT_MESSAGE",
              "a broker described a mirror with an impossible number of partitions");
}

static void put_partition(struct rest_call *call, const struct viewed_partition *partition)
{
    const struct describe_mirrors_response_partition *status = partition->status;
    struct json_out *out = &call->out;
    json_out_object(out, NULL);
    json_out_int(out, "partition", partition->index);
    json_out_count(out, "leader", partition->leader);
    json_out_str(out, "state", viewed_state(partition));
    json_out_str(out, "problem", viewed_problem(partition));
    json_out_count(out, "endOffset", status ? status->end_offset : -1);
    json_out_count(out, "sourceEndOffset", status ? status->source_end_offset : -1);
    json_out_count(out, "lagRecords", status && viewed_has_lag(partition) ? status->lag_records : -1);
    rest_put_thousands(call, "lagSeconds", status && viewed_has_lag(partition) ? status->lag_ms : -1);
    json_out_end(out);
}

static void put_topics(struct rest_call *call, const struct viewed_mirror *mirror)
{
    const struct viewed_partition *partition = mirror->partitions; /* In the order of the topics. */
    struct json_out *out = &call->out;
    json_out_array(out, "topics");
    for (int32_t t = 0; t < mirror->about->topics.count; t++) {
        const struct describe_mirrors_response_topic *topic = &mirror->about->topics.items[t];
        json_out_object(out, NULL);
        json_out_str(out, "name", topic->name);
        json_out_str(out, "state", topic->state);
        json_out_array(out, "notes");
        for (int32_t i = 0; i < topic->notes.count; i++) {
            json_out_object(out, NULL);
            json_out_int(out, "partition", topic->notes.items[i].partition);
            json_out_str(out, "text", mirror_note_explain(&topic->notes.items[i], &call->arena));
            json_out_end(out);
        }
        json_out_end(out);
        json_out_array(out, "partitions");
        for (int32_t p = 0; p < topic->partition_count; p++)
            put_partition(call, partition++);
        json_out_end(out);
        json_out_end(out);
    }
    json_out_end(out);
}

static void put_mirror(struct rest_call *call, const struct viewed_mirror *mirror)
{
    const struct describe_mirrors_response_mirror *about = mirror->about;
    struct mirror_totals totals = viewed_totals(mirror);
    struct json_out *out = &call->out;
    json_out_object(out, NULL);
    json_out_str(out, "name", about->name);
    json_out_str(out, "state", about->state);
    json_out_str(out, "sourceClusterId", about->source_cluster_id);
    json_out_count(out, "syncBroker", about->sync_broker_id);
    json_out_bool(out, "synced", about->synced);
    json_out_array(out, "problems");
    for (int32_t i = 0; i < about->problems.count; i++)
        json_out_str(out, NULL, about->problems.items[i]);
    json_out_end(out);
    json_out_array(out, "configs");
    for (int32_t i = 0; i < about->configs.count; i++) {
        json_out_object(out, NULL);
        json_out_str(out, "name", about->configs.items[i].name);
        json_out_str(out, "value", about->configs.items[i].value);
        json_out_end(out);
    }
    json_out_end(out);
    json_out_int(out, "lagRecords", totals.lag_records);
    rest_put_thousands(call, "lagSeconds", totals.lag_ms);
    json_out_int(out, "partitions", mirror->partition_count);
    json_out_int(out, "failedPartitions", totals.failed);
    json_out_int(out, "unknownPartitions", totals.unknown);
    put_topics(call, mirror);
    json_out_end(out);
}

static void reply_mirrors(struct rest_call *call)
{
    const struct rest_answers *answers = call->state;
    struct mirror_view view = {0};
    rest_merge_mirrors(call, *answers, &view);
    rest_fails_with(call, view.error, STR_NULL);
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "mirrors");
    for (size_t i = 0; i < view.mirrors.count; i++)
        put_mirror(call, &view.mirrors.items[i]);
    json_out_end(&call->out);
    rest_put_unreachable(call, *answers);
    json_out_end(&call->out);
    mirror_view_free(&view);
    rest_reply(call, 200);
}

void rest_get_mirrors(struct rest_call *call)
{
    struct rest_answers *answers = call->state = arena_alloc(&call->arena, sizeof *answers);
    if (!rest_authorize_cluster(call))
        return;
    *answers = rest_ask_mirrors(call);
    rest_then(call, reply_mirrors);
}
