/*
 * rest_records_produce.c - producing records over HTTP; see openapi/records.json.
 *
 * The records of each partition are one batch if the topic takes one of that size, and else several. A batch
 * is written whole or not at all, and is sent only when the one before it is written. Produce is sent once,
 * since a retry could write records twice. So it first waits until each leader responds to ListOffsets: a new
 * topic or a failover is then a short delay, and not an error.
 */
#include "broker/base/metadata/settings.h"
#include "broker/front/http/admin.h"
#include "broker/front/http/routes/records_encoder.h"
#include "broker/front/http/routes/records_offsets.h"
#include "broker/front/http/routes/rest_routes.h"
#include "broker/front/operations/record_json.h"
#include "common/minmax.h"
#include "common/murmur2.h"
#include "messages.h"
#include "protocol/list_offsets.h"
#include "protocol/record_batch.h"

enum { RECORDS_MAX = 10000, LEADER_WAIT_MS = 5000, RETRY_PAUSE_MS = 50, ACKS_MS = 10000 };

#define INVALID(call, ...) rest_fail(call, 400, "INVALID_REQUEST", __VA_ARGS__)

struct outgoing {          /* A batch. */
    struct outgoing *next; /* The next one of its partition. */
    struct batch_writer writer;
    struct buf batch;
    bool is_written;
    int64_t base_offset;
};

struct target { /* A partition that gets records. */
    int32_t partition, leader;
    struct outgoing *first, *last;
    struct outgoing *due; /* The first batch that is not written. */
    struct rest_answer *answer;
    int16_t error; /* It applies to the batch that is due and to all later ones. */
    struct str message;
};

struct production {
    struct records_encoder *encoder; /* NULL: no subject is named. */
    struct offset_lookup *probes;    /* There is one for each target. */
    struct offset_batch *pending_probes;
    VEC(struct target *) targets;
    struct map by_partition;
    VEC(struct placed {
        const struct target *target;
        const struct outgoing *batch;
        int32_t delta;
    })
    records;
    int32_t default_partition; /* -1: none. */
    int32_t keyless_partition;
    int64_t batch_size_max;
    int64_t deadline_ms;
};

static void production_free(struct rest_call *call)
{
    struct production *production = call->state;
    for (size_t i = 0; i < production->targets.count; i++) {
        for (struct outgoing *batch = production->targets.items[i]->first; batch; batch = batch->next) {
            buf_free(&batch->writer.records);
            buf_free(&batch->batch);
        }
    }

    vec_free(&production->targets);
    vec_free(&production->records);
    map_free(&production->by_partition);
    if (production->encoder)
        schema_job_release(&production->encoder->job);
}

/* ---- the body ---- */

static struct target *target_for(struct rest_call *call, int32_t partition)
{
    struct production *production = call->state;
    struct target *target = map_get_int(&production->by_partition, partition);
    if (target)
        return target;

    target = arena_zalloc(&call->arena, sizeof *target);
    target->partition = partition;
    target->first = target->last = target->due = arena_zalloc(&call->arena, sizeof *target->first);
    map_put_int(&production->by_partition, partition, target);
    vec_push(&production->targets, target);
    return target;
}

static int64_t size_of(const struct outgoing *batch)
{
    return BATCH_HEADER + (int64_t)batch->writer.records.size;
}

static void add_to_last_batch(struct rest_call *call, struct target *target, const struct record_data *record)
{
    const struct production *production = call->state;
    struct outgoing *batch = target->last;
    struct batch_writer before = batch->writer;
    batch_add(&batch->writer, record);
    if (size_of(batch) <= production->batch_size_max || target->error)
        return;

    if (before.count == 0) {
        target->error = KE_MESSAGE_TOO_LARGE;
        target->message = arena_printf(&call->arena,
                                       "record %zu takes %lld bytes, but the topic's max.message.bytes or "
                                       "segment.bytes is %lld; nothing "
                                       "was written to partition %d",
                                       production->records.count + 1, (long long)size_of(batch),
                                       (long long)production->batch_size_max, target->partition);
        return;
    }

    /* The record is taken back, and begins the next batch. */
    batch->writer.records.size = before.records.size;
    before.records = batch->writer.records;
    batch->writer = before;
    target->last = batch->next = arena_zalloc(&call->arena, sizeof *batch);
    add_to_last_batch(call, target, record);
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

    struct target *target = target_for(call, partition);
    add_to_last_batch(call, target, record);
    vec_push(&production->records, ((struct placed){target, target->last, target->last->writer.count - 1}));
}

static void add_record(struct rest_call *call, const struct topic *topic, const struct doc *given,
                       struct arena *arena)
{
    struct production *production = call->state;
    struct records_encoder *encoder = production->encoder;
    struct record_json reader = {.arena = arena,
                                 .record = {.timestamp = replicas_stamp(call->admin->replicas)},
                                 .partition = production->default_partition};
    if (!record_json_read(&reader, given))
        INVALID(call, "%.*s", STR_ARG(reader.error));

    if (encoder)
        vec_push(&encoder->records, ((struct encoder_record){reader.record, reader.partition}));
    else
        place_record(call, topic, &reader.record, reader.partition);
}

static void read_records(struct rest_call *call, const struct topic *topic, struct arena *arena)
{
    const struct doc *body = rest_read_doc(call, arena), *list = doc_get(body, "records");
    if (body && !list)
        add_record(call, topic, body, arena);
    if (!body || !list)
        return;

    if (body->count > 1)
        INVALID(call, "unknown member \"%.100s\"; the members are: records",
                body->items[list == body->items].name.data);
    if (list->kind != DOC_ARRAY || list->count < 1 || list->count > RECORDS_MAX)
        INVALID(call, "records must be a list of 1 to %d records", RECORDS_MAX);
    for (uint32_t i = 0; i < list->count && !call->ended; i++)
        add_record(call, topic, &list->items[i], arena);
}

/* ---- the response ---- */

static void take_response(struct rest_call *call, struct target *target)
{
    const struct produce_response *response = target->answer->response;
    target->error = response ? KE_UNKNOWN_SERVER_ERROR : records_error_of(target->answer);
    target->answer = NULL;
    if (!response)
        target->message = STR("the leader did not respond; the records may have been written");

    /* The next batch waits until a throttle has ended, as a producer's would. */
    if (response)
        call->timeout_ms =
            max_of(call->timeout_ms, REST_TIMEOUT_MS + 2 * (int64_t)response->throttle_time_ms);

    for (int32_t i = 0; response && response->topics.count && i < response->topics.items[0].partitions.count;
         i++) {
        const struct produce_response_partition *result = &response->topics.items[0].partitions.items[i];
        if (result->index != target->partition)
            continue;
        target->error = result->error_code;
        target->message = arena_str(&call->arena, result->error_message);
        target->due->base_offset = result->base_offset;
    }

    target->due->is_written = !target->error;
    if (!target->error)
        target->due = target->due->next;
}

static void put_place(struct json_out *out, const struct placed *record)
{
    const struct outgoing *batch = record->batch;
    json_out_int(out, "partition", record->target->partition);
    json_out_count(out, "offset", batch->is_written ? batch->base_offset + record->delta : -1);
}

static void reply(struct rest_call *call)
{
    const struct production *production = call->state;
    struct json_out *out = &call->out;
    bool has_written = false, has_failed = false;
    for (size_t i = 0; i < production->targets.count; i++) {
        has_written |= production->targets.items[i]->first->is_written;
        has_failed |= production->targets.items[i]->error != KE_NONE;
    }
    if (!has_written) {
        rest_fails_with(call, production->targets.items[0]->error, production->targets.items[0]->message);
        return;
    }

    json_out_object(out, NULL);
    put_place(out, &production->records.items[0]);
    json_out_array(out, "records");
    for (size_t i = 0; i < production->records.count; i++) {
        const struct placed *record = &production->records.items[i];
        json_out_object(out, NULL);
        put_place(out, record);
        if (!record->batch->is_written)
            json_out_text(out, "error", kafka_error_name(record->target->error));
        json_out_end(out);
    }
    json_out_end(out);
    json_out_end(out);
    rest_reply(call, has_failed ? 207 : 200);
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

static bool has_unsent_batch(const struct target *target)
{
    return target->due && !target->error && !target->answer;
}

/* Sends the batches that are due for the leader of target number `first`. */
static void send_to_leader(struct rest_call *call, size_t first)
{
    const struct production *production = call->state;
    struct target *const *targets = production->targets.items;
    int32_t leader = targets[first]->leader;
    VEC(struct produce_request_partition) partitions = {0};
    for (size_t i = first; i < production->targets.count; i++)
        if (targets[i]->leader == leader && has_unsent_batch(targets[i])) {
            struct outgoing *due = targets[i]->due;
            batch_finish(&due->writer, &(struct batch_meta)BATCH_META_NONE, &due->batch);
            struct records records = {.data = due->batch.data, .size = (int32_t)due->batch.size};
            vec_push(&partitions, ((struct produce_request_partition){targets[i]->partition, records}));
        }

    struct produce_request_topic records = {.name = call->params[0],
                                            .partitions = {partitions.items, (int32_t)partitions.count}};
    const struct produce_request request = {
        .transactional_id = STR_NULL, .acks = -1, .timeout_ms = ACKS_MS, .topics = {&records, 1}};
    struct rest_answer *answer = rest_ask(call, leader, API_PRODUCE, 12, &request);
    for (size_t i = first; i < production->targets.count; i++)
        if (targets[i]->leader == leader && has_unsent_batch(targets[i]))
            targets[i]->answer = answer;
    vec_free(&partitions);
}

/*
 * A partition's later batches go to the same broker as its first. So nothing ends the call with an error of
 * its own after records have been written.
 */
static void send_batches(struct rest_call *call)
{
    const struct production *production = call->state;
    for (size_t i = 0; i < production->targets.count; i++)
        if (production->targets.items[i]->answer)
            take_response(call, production->targets.items[i]);
    rest_forget_answers(call);

    bool has_sent = false;
    for (size_t i = 0; i < production->targets.count; i++) {
        if (has_unsent_batch(production->targets.items[i])) {
            send_to_leader(call, i);
            has_sent = true;
        }
    }

    if (has_sent)
        rest_then(call, send_batches);
    else
        reply(call);
}

static void probe_leaders(struct rest_call *call);

static void on_probed(struct rest_call *call)
{
    struct production *production = call->state;
    const struct topic *topic = find_topic(call);
    bool are_ready = true;
    records_offsets_take(&production->pending_probes);
    for (size_t i = 0; i < production->targets.count; i++) {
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
    for (size_t i = 0; i < production->targets.count; i++) {
        struct target *target = production->targets.items[i];
        target->leader = records_leader(topic, target->partition);
        rest_require_quota(call, target->leader);
        if (target->leader < 0 && !target->error) {
            target->error = KE_LEADER_NOT_AVAILABLE;
            target->message = arena_printf(
                &call->arena, "partition %d has no leader; nothing was written to it", target->partition);
        }
    }
    if (!call->ended)
        send_batches(call);
}

static void probe_leaders(struct rest_call *call)
{
    struct production *production = call->state;
    const struct topic *topic = find_topic(call);
    struct offset_query query = {.count = production->targets.count, .timestamp = OFFSET_EARLIEST};
    if (!topic)
        return;
    query.items = production->probes = arena_alloc(&call->answers, query.count * sizeof *query.items);
    for (size_t i = 0; i < query.count; i++)
        query.items[i] = records_lookup(call, topic, production->targets.items[i]->partition);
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

    const struct settings *settings = &call->admin->view->settings;
    production->batch_size_max = min_of(topic_setting_int(settings, call->params[0], "max.message.bytes"),
                                        topic_setting_int(settings, call->params[0], "segment.bytes"));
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

    struct arena body = {0};
    read_records(call, topic, production->encoder ? &production->encoder->arena : &body);
    arena_free(&body);
    if (production->encoder)
        encode_records(call);
    else
        probe_leaders(call);
}

const struct rest_route rest_produce_routes[] = {
    {"POST", REST_RECORDS_PATH, produce_records},
    {NULL, NULL, NULL},
};
