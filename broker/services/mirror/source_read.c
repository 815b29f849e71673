/* source_read.c - see source_read.h. */
#include "broker/services/mirror/source_read.h"

#include "common/minmax.h"
#include "protocol/kafka_error.h"
#include "protocol/list_offsets.h"

enum { METADATA_MIN = 4, METADATA_MAX = 12, FETCH_MIN = 4, FETCH_MAX = 12, LIST_OFFSETS_MAX = 7 };
enum { CHUNK_BYTES = 1 << 20, CHUNK_BYTES_MIN = 1024, THROTTLE_MS_MAX = 30000 };
enum { EMPTY_MS = 5000, EMPTY_COUNT = 8 };

/* ---- requests ---- */

void source_ask_topics(struct source *source, struct call call)
{
    struct arena arena = {0};
    struct metadata_request *request = wire_new(&arena, metadata_request);
    request->allow_auto_topic_creation = false;
    request->topics.count = -1;

    call = (struct call){call.on_reply, call.context, API_METADATA, METADATA_MAX, SOURCE_TIMEOUT_MS};
    source_call(source, SOURCE_ANY, &call, METADATA_MIN, &arena, request);
}

void source_ask_leader(struct source *source, struct str topic, struct call call)
{
    struct arena arena = {0};
    struct metadata_request *request = wire_new(&arena, metadata_request);
    request->allow_auto_topic_creation = false;
    wire_array(&arena, &request->topics, metadata_request_topic, 1);
    request->topics.items[0].name = arena_str(&arena, topic);

    call = (struct call){call.on_reply, call.context, API_METADATA, METADATA_MAX, SOURCE_TIMEOUT_MS};
    source_call(source, SOURCE_ANY, &call, METADATA_MIN, &arena, request);
}

void source_ask_start(struct source *source, const struct source_read *read, struct call call)
{
    struct arena arena = {0};
    struct list_offsets_request *request = wire_new(&arena, list_offsets_request);
    request->replica_id = -1;
    wire_array(&arena, &request->topics, list_offsets_request_topic, 1);
    request->topics.items[0].name = arena_str(&arena, read->topic);
    wire_array(&arena, &request->topics.items[0].partitions, list_offsets_request_partition, 1);
    request->topics.items[0].partitions.items[0] =
        (struct list_offsets_request_partition){read->index, read->leader_epoch, OFFSET_EARLIEST};

    call = (struct call){call.on_reply, call.context, API_LIST_OFFSETS, LIST_OFFSETS_MAX, SOURCE_TIMEOUT_MS};
    source_call_on(source, read->route, &call, 1, &arena, request);
}

void source_ask_records(struct source *source, const struct source_read *read, struct call call)
{
    struct arena arena = {0};
    struct fetch_request *request = wire_new(&arena, fetch_request);
    request->max_wait_ms = read->wait_ms;
    request->min_bytes = 1;
    request->max_bytes = read->max_bytes;
    request->isolation_level = (int8_t)read->committed_only;
    wire_array(&arena, &request->topics, fetch_request_topic, 1);
    request->topics.items[0].topic = arena_str(&arena, read->topic);
    wire_array(&arena, &request->topics.items[0].partitions, fetch_request_partition, 1);

    struct fetch_request_partition *partition = &request->topics.items[0].partitions.items[0];
    partition->partition = read->index;
    partition->current_leader_epoch = read->leader_epoch;
    partition->fetch_offset = read->offset;
    partition->partition_max_bytes = read->max_bytes;

    call = (struct call){call.on_reply, call.context, API_FETCH, FETCH_MAX, SOURCE_TIMEOUT_MS};
    source_call_on(source, read->route, &call, FETCH_MIN, &arena, request);
}

/* ---- responses ---- */

struct source_leader source_leader_in(struct source *source, const struct mirror *mirror,
                                      const struct source_read *read,
                                      const struct metadata_response *response)
{
    const struct image *image = mirror->mirrors->view->image;
    const char *bound = image_config(image, RESOURCE_MIRROR, str_of(mirror->name), MIRROR_KEY_CLUSTER);
    if (bound && !str_is(response->cluster_id.size < 0 ? STR("") : response->cluster_id, bound))
        return (struct source_leader){-1, KE_INCONSISTENT_CLUSTER_ID,
                                      "bootstrap.servers does not lead to this mirror's source"};
    if (response->topics.count != 1)
        return (struct source_leader){-1, KE_UNKNOWN_SERVER_ERROR, "from the source"};

    const struct metadata_response_topic *topic = &response->topics.items[0];
    struct uuid id = image_mirrored_topic(image, read->topic).source_id;
    if (topic->error_code)
        return (struct source_leader){-1, topic->error_code, "from the source"};
    if (!uuid_is_zero(id) && !uuid_is_zero(topic->topic_id) && !uuid_eq(id, topic->topic_id))
        return (struct source_leader){-1, KE_INCONSISTENT_TOPIC_ID,
                                      "the topic was deleted and created again at the source"};

    int32_t leader = -1;
    for (int32_t i = 0; i < topic->partitions.count; i++)
        if (topic->partitions.items[i].partition_index == read->index)
            leader = topic->partitions.items[i].leader_id;
    if (!source_take_brokers(source, response) || !source_knows_broker(source, leader))
        return (struct source_leader){-1, KE_LEADER_NOT_AVAILABLE,
                                      "the partition has no leader at the source"};
    return (struct source_leader){.broker_id = leader};
}

struct list_offsets_response_partition source_start_in(const struct list_offsets_response *response)
{
    if (response->topics.count != 1 || response->topics.items[0].partitions.count != 1)
        return (struct list_offsets_response_partition){.error_code = KE_UNKNOWN_SERVER_ERROR};
    return response->topics.items[0].partitions.items[0];
}

struct fetch_response_partition source_records_in(const struct fetch_response *response)
{
    if (response->error_code)
        return (struct fetch_response_partition){.error_code = response->error_code};
    if (response->topics.count != 1 || response->topics.items[0].partitions.count != 1)
        return (struct fetch_response_partition){.error_code = KE_OFFSET_NOT_AVAILABLE};
    return response->topics.items[0].partitions.items[0];
}

bool source_next_batch(struct bytes *rest, int64_t limit, struct record_batch *batch)
{
    if (rest->size <= 0 || batch_view(rest->data, (size_t)rest->size, batch) ||
        batch_next_offset(batch) > limit || !batch_crc_ok(batch))
        return false;

    *rest = (struct bytes){rest->data + batch->size, rest->size - batch->size};
    return true;
}

int64_t source_throttle(struct mirror *mirror, const struct fetch_response *response, int64_t now_ms)
{
    int32_t bytes = source_records_in(response).records.size;
    int64_t own_ms = 0;
    if (mirror->rate_limit > 0 && bytes > 0) {
        shared_rate_take(&mirror->rate, bytes, now_ms);
        own_ms = shared_rate_wait_ms(&mirror->rate, now_ms);
    }

    int64_t their_ms = min_of(response->throttle_time_ms, THROTTLE_MS_MAX);
    return max_of(own_ms, their_ms);
}

int32_t source_chunk_bytes(const struct mirror *mirror)
{
    int64_t rate = mirror->rate_limit;
    return rate > 0 && rate / 4 < CHUNK_BYTES ? (int32_t)(rate / 4) + CHUNK_BYTES_MIN : CHUNK_BYTES;
}

bool empty_responses_add(struct empty_responses *empty, int64_t offset, int64_t now_ms)
{
    if (empty->count == 0 || empty->offset != offset)
        *empty = (struct empty_responses){.offset = offset, .since_ms = now_ms};

    empty->count += empty->count < EMPTY_COUNT;
    return empty->count == EMPTY_COUNT && now_ms - empty->since_ms >= EMPTY_MS;
}
