/* client_activity.c - see client_activity.h. */
#include "broker/front/api/common/client_activity.h"

#include "messages.h"

/* Other responses than those with records are searched for an error only in so many of their structs. */
enum { SEARCHED_MAX = 32 };

#define FIELD(api, name) (((const struct api##_request *)request->body)->name)

static struct str group_of(const struct request *request)
{
    switch (request->key) {
    case API_HEARTBEAT: return FIELD(heartbeat, group_id);
    case API_JOIN_GROUP: return FIELD(join_group, group_id);
    case API_OFFSET_COMMIT: return FIELD(offset_commit, group_id);
    case API_TXN_OFFSET_COMMIT: return FIELD(txn_offset_commit, group_id);
    case API_CONSUMER_GROUP_HEARTBEAT: return FIELD(consumer_group_heartbeat, group_id);
    case API_STREAMS_GROUP_HEARTBEAT: return FIELD(streams_group_heartbeat, group_id);
    case API_SHARE_GROUP_HEARTBEAT: return FIELD(share_group_heartbeat, group_id);
    case API_SHARE_FETCH: return FIELD(share_fetch, group_id);
    default: return STR_NULL;
    }
}

void client_activity_on_request(const struct request *request)
{
    struct activity *activity = &request->conn->activity;

    switch (request->key) {
    case API_PRODUCE:
        activity->has_acks = true;
        activity->acks = FIELD(produce, acks);
        activity_note_text(&activity->transactional_id, FIELD(produce, transactional_id));
        break;
    case API_FETCH: activity_note_text(&activity->rack, FIELD(fetch, rack_id)); break;
    case API_INIT_PRODUCER_ID:
        activity_note_text(&activity->transactional_id, FIELD(init_producer_id, transactional_id));
        break;
    case API_END_TXN:
        activity_note_text(&activity->transactional_id, FIELD(end_txn, transactional_id));
        break;
    default: activity_note_text(&activity->group_id, group_of(request)); break;
    }
}

/* ---- responses: each of these functions returns one of the errors, or 0 ---- */

static int16_t error_of_produce(const struct produce_response *response)
{
    for (int32_t t = 0; t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++)
            if (response->topics.items[t].partitions.items[p].error_code)
                return response->topics.items[t].partitions.items[p].error_code;
    return 0;
}

static void note_read(struct conn *conn, struct uuid topic, int32_t bytes)
{
    conn->activity.current[COUNTER_FETCHED_BYTES] += max_of(bytes, 0);
    activity_note_topic(&conn->activity, topic, TOPIC_READ, conn->used_ms);
}

/* Within a session a topic counts only if it has records. */
static int16_t note_fetch(const struct request *request, const struct fetch_response *response)
{
    int16_t error = response->error_code;

    for (int32_t t = 0; t < response->topics.count; t++) {
        const struct fetch_response_topic *topic = &response->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const struct fetch_response_partition *partition = &topic->partitions.items[p];
            if (partition->error_code)
                error = partition->error_code;
            else if (partition->records.size > 0 || FIELD(fetch, session_epoch) <= 0)
                note_read(request->conn, topic->topic_id, partition->records.size);
        }
    }
    return error;
}

static int16_t note_share_fetch(const struct request *request, const struct share_fetch_response *response)
{
    int16_t error = response->error_code;

    for (int32_t t = 0; t < response->responses.count; t++) {
        const struct share_fetch_response_response *topic = &response->responses.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            const struct share_fetch_response_partition *partition = &topic->partitions.items[p];
            if (partition->error_code)
                error = partition->error_code;
            else
                note_read(request->conn, topic->topic_id, partition->records.size);
        }
    }
    return error;
}

/* NOLINTNEXTLINE(misc-no-recursion): the depth is that of a schema. */
static int16_t find_error(const struct wire_struct *schema, const char *values, int16_t version, int *left)
{
    int16_t error = 0;

    for (uint32_t i = 0; i < schema->field_count && !error; i++) {
        const struct wire_field *field = &schema->fields[i];
        if (field->type == WIRE_INT16 && strcmp(field->name, "error_code") == 0)
            memcpy(&error, values + field->offset, sizeof error);
        if (field->type != WIRE_STRUCT || !field->array || version < field->min_version ||
            version > field->max_version)
            continue;

        const struct wire_array *array = (const void *)(values + field->offset);
        for (int32_t at = 0; at < array->count && !error && --*left > 0; at++)
            error = find_error(field->fields, (const char *)array->items + (size_t)at * field->fields->size,
                               version, left);
    }
    return error;
}

static int16_t note_response(const struct request *request, const void *response)
{
    int left = SEARCHED_MAX;

    switch (request->key) {
    case API_PRODUCE: return error_of_produce(response);
    case API_FETCH: return note_fetch(request, response);
    case API_SHARE_FETCH: return note_share_fetch(request, response);
    case API_HEARTBEAT: return ((const struct heartbeat_response *)response)->error_code;
    case API_API_VERSIONS: return 0; /* Its error is part of the negotiation. */
    default: return find_error(wire_apis[request->key].response->fields, response, request->version, &left);
    }
}

void client_activity_on_response(const struct request *request, const void *response)
{
    struct conn *conn = request->conn;
    if (!conn)
        return;

    int16_t error = note_response(request, response);
    if (error) {
        conn->activity.error = error;
        conn->activity.error_key = request->key;
        conn->activity.error_ms = env_now(request->server->env);
    }
}
