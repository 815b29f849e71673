/* rest_topics_producers.c - the active producers of a topic, from its leaders; see openapi/topics.json. */
#include "broker/front/http/admin.h"
#include "broker/front/http/routes/rest_topics.h"
#include "messages.h"

typedef struct describe_producers_response_partition partition_result;

struct producers_query {
    int32_t partition_count;
    size_t answer_count;
    const struct rest_answer *answers[];
};

static void put_producers(struct json_out *out, const partition_result *partition)
{
    for (int32_t i = 0; i < partition->active_producers.count; i++) {
        const struct describe_producers_response_active_producer *producer =
            &partition->active_producers.items[i];
        json_out_object(out, NULL);
        json_out_int(out, "partition", partition->partition_index);
        json_out_int(out, "producerId", producer->producer_id);
        json_out_int(out, "producerEpoch", producer->producer_epoch);
        json_out_count(out, "lastSequence", producer->last_sequence);
        json_out_count(out, "lastTimestamp", producer->last_timestamp);
        json_out_count(out, "transactionStartOffset", producer->current_txn_start_offset);
        json_out_end(out);
    }
}

static void reply_producers(struct rest_call *call)
{
    const struct producers_query *state = call->state;
    const partition_result **found =
        arena_zalloc(&call->arena, (size_t)state->partition_count * sizeof(void *));
    for (size_t a = 0; a < state->answer_count; a++) {
        const struct describe_producers_response *response = state->answers[a]->response;
        for (int32_t p = 0;
             response && response->topics.count == 1 && p < response->topics.items->partitions.count; p++) {
            const partition_result *result = &response->topics.items->partitions.items[p];
            if (!result->error_code && result->partition_index >= 0 &&
                result->partition_index < state->partition_count)
                found[result->partition_index] = result;
        }
    }
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "producers");
    for (int32_t i = 0; i < state->partition_count; i++)
        if (found[i])
            put_producers(&call->out, found[i]);
    json_out_end(&call->out);
    json_out_array(&call->out, "unavailablePartitions");
    for (int32_t i = 0; i < state->partition_count; i++)
        if (!found[i])
            json_out_int(&call->out, NULL, i);
    json_out_end(&call->out);
    json_out_end(&call->out);
    rest_reply(call, 200);
}

void rest_describe_producers(struct rest_call *call)
{
    const struct map *brokers = &call->admin->view->image->brokers;
    const struct topic *topic = rest_topic_for(call, ACL_READ, call->params[0]);
    const struct image_broker *broker;
    if (!topic)
        return;
    struct producers_query *state =
        arena_zalloc(&call->arena, sizeof *state + brokers->count * sizeof(void *));
    int32_t *indexes = arena_alloc(&call->arena, (size_t)topic->partition_count * sizeof *indexes);
    state->partition_count = topic->partition_count;
    call->state = state;
    call->timeout_ms = REST_USAGE_MS;
    for (size_t at = 0; map_next(brokers, &at, &broker);) {
        struct describe_producers_request_topic asked = {call->params[0], {indexes, 0}};
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (topic->partitions[i].leader == broker->info.id)
                indexes[asked.partition_indexes.count++] = i;
        if (asked.partition_indexes.count > 0)
            state->answers[state->answer_count++] =
                rest_ask(call, broker->info.id, API_DESCRIBE_PRODUCERS, 0,
                         &(struct describe_producers_request){{&asked, 1}});
    }
    rest_then(call, reply_producers);
}
