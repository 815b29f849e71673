/*
 * rest_records_produce.c - producing records over HTTP; see openapi/records.json.
 *
 * The records of each partition are one batch, which is written whole or not at all. Produce is sent once,
 * since a retry could write them twice. So it first waits until each leader responds to ListOffsets: a new
 * topic or a failover is then a short delay, and not an error.
 */
#include "broker/front/http/admin.h"
#include "broker/front/http/routes/records_encoder.h"
#include "broker/front/http/routes/records_offsets.h"
#include "broker/front/http/routes/rest_routes.h"
#include "broker/front/operations/record_json.h"
#include "common/murmur2.h"
#include "messages.h"
#include "protocol/list_offsets.h"
#include "protocol/record_batch.h"

#include <jansson.h>

enum { RECORDS_MAX = 10000, LEADER_WAIT_MS = 5000, RETRY_PAUSE_MS = 50, ACKS_MS = 10000 };

#define INVALID(call, ...) rest_fail(call, 400, "INVALID_REQUEST", __VA_ARGS__)

struct outgoing { /* One partition's batch. */
    int32_t partition;
    struct batch_writer writer;
    struct buf batch;
    struct rest_answer *answer;
    int16_t error;
    struct str message;
    int64_t base_offset;
};

struct production {
    struct records_encoder *encoder; /* NULL: no subject is named. */
    struct offset_lookup *probes;    /* There is one for each batch. */
    struct offset_batch *pending_probes;
    VEC(struct outgoing *) batches;
    struct map by_partition;
    VEC(struct placed {
        const struct outgoing *batch;
        int32_t delta;
    })
    records;
    int32_t default_partition; /* -1: none. */
    int32_t keyless_partition;
    int64_t deadline_ms;
};

static void production_free(struct rest_call *call)
{
    struct production *production = call->state;
    for (size_t i = 0; i < production->batches.count; i++) {
        buf_free(&production->batches.items[i]->writer.records);
        buf_free(&production->batches.items[i]->batch);
    }
    vec_free(&production->batches);
    vec_free(&production->records);
    map_free(&production->by_partition);
    if (production->encoder)
        schema_job_release(&production->encoder->job);
}

/* ---- the body ---- */

static struct outgoing *batch_for(struct rest_call *call, int32_t partition)
{
    struct production *production = call->state;
    struct outgoing *batch = map_get_int(&production->by_partition, partition);
    if (batch)
        return batch;
    batch = arena_zalloc(&call->arena, sizeof *batch);
    batch->partition = partition;
    batch->error = KE_LEADER_NOT_AVAILABLE;
    map_put_int(&production->by_partition, partition, batch);
    vec_push(&production->batches, batch);
    return batch;
}

static void place_record(struct rest_call *call, const struct topic *topic, const struct record_data *record,
                         int32_t partition)
{
    struct production *production = call->state;
    if (partition >= topic->partition_count)
        rest_fail(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", "topic %s has partitions 0 to %d", topic->name,
                  topic->partition_count - 1);
    if (call->ended)
        return;
    if (partition < 0)
        partition = record->key.size >= 0 ? murmur2_partition(record->key, topic->partition_count)
                                          : production->keyless_partition;
    struct outgoing *batch = batch_for(call, partition);
    vec_push(&production->records, ((struct placed){batch, batch->writer.count}));
    batch_add(&batch->writer, record);
}

static void add_record(struct rest_call *call, const struct topic *topic, json_t *given)
{
    struct production *production = call->state;
    struct records_encoder *encoder = production->encoder;
    struct record_json reader = {.arena = encoder ? &encoder->arena : &call->arena,
                                 .record = {.timestamp = replicas_stamp(call->admin->replicas)},
                                 .partition = production->default_partition};
    if (!record_json_read(&reader, given))
        INVALID(call, "%.*s", STR_ARG(reader.error));

    if (encoder)
        vec_push(&encoder->records, ((struct encoder_record){reader.record, reader.partition}));
    else
        place_record(call, topic, &reader.record, reader.partition);
}

static void read_records(struct rest_call *call, const struct topic *topic)
{
    json_t *list = json_object_get(call->body, "records");
    if (!list) {
        add_record(call, topic, call->body);
        return;
    }
    rest_allow_members(call, call->body, "records");
    if (json_array_size(list) < 1 || json_array_size(list) > RECORDS_MAX)
        INVALID(call, "records must be a list of 1 to %d records", RECORDS_MAX);
    for (size_t i = 0; i < json_array_size(list) && !call->ended; i++)
        add_record(call, topic, json_array_get(list, i));
}

/* ---- the response ---- */

static void take_response(struct outgoing *batch)
{
    const struct produce_response *response = batch->answer->response;
    batch->error = response ? KE_UNKNOWN_SERVER_ERROR : records_error_of(batch->answer);
    if (!response)
        batch->message = STR("the leader did not respond; the records may have been written");
    for (int32_t i = 0; response && response->topics.count && i < response->topics.items[0].partitions.count;
         i++) {
        const struct produce_response_partition *result = &response->topics.items[0].partitions.items[i];
        if (result->index != batch->partition)
            continue;
        batch->error = result->error_code;
        batch->message = result->error_message;
        batch->base_offset = result->base_offset;
    }
}

static void put_place(struct json_out *out, const struct placed *record)
{
    json_out_int(out, "partition", record->batch->partition);
    json_out_count(out, "offset", record->batch->error ? -1 : record->batch->base_offset + record->delta);
}

static void on_produced(struct rest_call *call)
{
    const struct production *production = call->state;
    struct json_out *out = &call->out;
    size_t failed = 0;
    for (size_t i = 0; i < production->batches.count; i++) {
        if (production->batches.items[i]->answer)
            take_response(production->batches.items[i]);
        failed += production->batches.items[i]->error != KE_NONE;
    }
    if (failed == production->batches.count) {
        rest_fails_with(call, production->batches.items[0]->error, production->batches.items[0]->message);
        return;
    }
    json_out_object(out, NULL);
    put_place(out, &production->records.items[0]);
    json_out_array(out, "records");
    for (size_t i = 0; i < production->records.count; i++) {
        const struct placed *record = &production->records.items[i];
        json_out_object(out, NULL);
        put_place(out, record);
        if (record->batch->error)
            json_out_text(out, "error", kafka_error_name(record->batch->error));
        json_out_end(out);
    }
    json_out_end(out);
    json_out_end(out);
    rest_reply(call, failed ? 207 : 200);
}

/* ---- the requests ---- */

/* NULL: the call has ended. */
static const struct topic *find_topic(struct rest_call *call)
{
    if (call->ended || !rest_authorize(call, ACL_WRITE, ACL_TOPIC, call->params[0]))
        return NULL;
    const struct topic *topic = image_topic(call->admin->view->image, call->params[0]);
    if (!topic)
        rest_fail(call, 404, "UNKNOWN_TOPIC_OR_PARTITION", "topic %.*s does not exist; create it first",
                  STR_ARG(call->params[0]));
    return topic;
}

/* All batches for the leader of batch number `first`. */
static void send_batches(struct rest_call *call, const struct topic *topic, size_t first)
{
    const struct production *production = call->state;
    struct outgoing *const *batches = production->batches.items;
    int32_t leader = records_leader(topic, batches[first]->partition);
    VEC(struct produce_request_partition) partitions = {0};
    for (size_t i = first; i < production->batches.count; i++)
        if (records_leader(topic, batches[i]->partition) == leader) {
            batch_finish(&batches[i]->writer, &(struct batch_meta)BATCH_META_NONE, &batches[i]->batch);
            struct records records = {.data = batches[i]->batch.data,
                                      .size = (int32_t)batches[i]->batch.size};
            vec_push(&partitions, ((struct produce_request_partition){batches[i]->partition, records}));
        }
    struct produce_request_topic records = {.name = call->params[0],
                                            .partitions = {partitions.items, (int32_t)partitions.count}};
    const struct produce_request request = {
        .transactional_id = STR_NULL, .acks = -1, .timeout_ms = ACKS_MS, .topics = {&records, 1}};
    struct rest_answer *answer = rest_ask(call, leader, API_PRODUCE, 12, &request);
    for (size_t i = first; i < production->batches.count; i++)
        if (records_leader(topic, batches[i]->partition) == leader)
            batches[i]->answer = answer;
    vec_free(&partitions);
}

static void probe_leaders(struct rest_call *call);

static void on_probed(struct rest_call *call)
{
    struct production *production = call->state;
    const struct topic *topic = find_topic(call);
    bool are_ready = true;
    records_offsets_take(&production->pending_probes);
    for (size_t i = 0; i < production->batches.count; i++) {
        const struct offset_lookup *probe = &production->probes[i];
        are_ready &=
            !probe->error || probe->error == KE_TOPIC_AUTHORIZATION_FAILED; /* Describe may be denied. */
    }
    rest_forget_answers(call);
    if (!topic)
        return;
    if (!are_ready && env_now(call->admin->runtime->env) < production->deadline_ms) {
        rest_then_after(call, RETRY_PAUSE_MS, probe_leaders);
        return;
    }
    call->timeout_ms = REST_TIMEOUT_MS;
    for (size_t i = 0; i < production->batches.count; i++)
        rest_require_quota(call, records_leader(topic, production->batches.items[i]->partition));
    for (size_t i = 0; i < production->batches.count; i++) {
        struct outgoing *batch = production->batches.items[i];
        if (records_leader(topic, batch->partition) < 0)
            batch->message = arena_printf(
                &call->arena, "partition %d has no leader; nothing was written to it", batch->partition);
        else if (!batch->answer)
            send_batches(call, topic, i);
    }
    rest_then(call, on_produced);
}

static void probe_leaders(struct rest_call *call)
{
    struct production *production = call->state;
    const struct topic *topic = find_topic(call);
    struct offset_query query = {.count = production->batches.count, .timestamp = OFFSET_EARLIEST};
    if (!topic)
        return;
    query.items = production->probes = arena_alloc(&call->answers, query.count * sizeof *query.items);
    for (size_t i = 0; i < query.count; i++)
        query.items[i] = records_lookup(call, topic, production->batches.items[i]->partition);
    call->timeout_ms = LEADER_WAIT_MS;
    records_offsets_ask(call, &query, &call->answers, &production->pending_probes);
    rest_then(call, on_probed);
}

/* One with a leader, if there is any. */
static int32_t random_partition(struct env *env, const struct topic *topic)
{
    uint32_t random, count = (uint32_t)topic->partition_count;
    verify(count > 0);
    env->ops->random(env, &random, sizeof random);
    for (uint32_t i = 0; i < count && records_leader(topic, (int32_t)(random % count)) < 0; i++)
        random = random % count + 1;
    return (int32_t)(random % count);
}

/* NULL: the call has ended. */
static const struct topic *prepare(struct rest_call *call)
{
    struct env *env = call->admin->runtime->env;
    struct production *production = call->state;
    const struct topic *topic = find_topic(call);
    if (topic && topic->partition_count == 0)
        rest_fails_with(call, KE_LEADER_NOT_AVAILABLE, STR("the topic is being created; try again"));
    if (!topic || call->ended)
        return NULL;

    production->deadline_ms = env_now(env) + LEADER_WAIT_MS;
    production->keyless_partition = random_partition(env, topic);
    return topic;
}

/* A key decides its partition only when it is encoded. */
static void encode_records(struct rest_call *call)
{
    struct production *production = call->state;
    struct records_encoder *encoder = production->encoder;
    const struct topic *topic = records_encoder_step(call, encoder, encode_records) ? prepare(call) : NULL;
    if (!topic)
        return;

    for (size_t i = 0; i < encoder->records.count && !call->ended; i++)
        place_record(call, topic, &encoder->records.items[i].data, encoder->records.items[i].partition);
    schema_job_release(&encoder->job);
    production->encoder = NULL;
    probe_leaders(call);
}

static void produce_records(struct rest_call *call)
{
    struct production *production = call->state = arena_zalloc(&call->arena, sizeof *production);
    call->on_free = production_free;
    rest_allow_parameters(call, "partition," ENCODER_PARAMETERS);
    production->default_partition =
        (int32_t)rest_query_int(call, "partition", (struct rest_range){0, INT32_MAX, -1});
    production->encoder = records_encoder_new(call);
    const struct topic *topic = prepare(call);
    if (!topic)
        return;

    read_records(call, topic);
    rest_drop_body(call);
    if (production->encoder)
        encode_records(call);
    else
        probe_leaders(call);
}

const struct rest_route rest_produce_routes[] = {
    {"POST", "/v1/topics/{topic}/records", produce_records},
    {NULL, NULL, NULL},
};
