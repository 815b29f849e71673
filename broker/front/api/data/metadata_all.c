/*
 * metadata_all.c - the Metadata response for all topics of a large cluster.
 *
 * WHY. Building a struct for each partition and encoding it by the schema takes several times the CPU time
 * and the memory of writing the bytes straight from the image. tests/unit/quorum/large_image_test.c compares
 * the two in every version.
 *
 * The versions of the fields are those of metadata.schema.
 */
#include "broker/front/api/data/metadata_api.h"

#include "broker/base/metadata/large.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/leader_hint.h"
#include "broker/front/api/common/seekers.h"

enum { BROKER_SLOTS = 1024, TAIL_BYTES_MAX = 8 };
enum { PARTITION_BYTES_MAX = 15 + 3 * 4 * (1 + REPLICAS_MAX) };
enum { TOPIC_BYTES = 32, BROKER_BYTES = 256 }; /* The first is without the name, and the second a guess. */
enum { BUFFER_WAIT_MS = 5000 };                /* After that the loop allocates the memory itself. */

struct waiting { /* It is in the request's arena. */
    struct seeking seeking;
    size_t size;
};

struct broker_state {
    int32_t id;
    bool is_cached, is_alive;
    bool lacks_listener; /* It is registered without the listener that the client uses. */
};

struct writer {
    const struct metadata_api *api;
    struct request *request;
    struct buf *out;
    int16_t version;
    bool is_flexible;
    struct broker_state brokers[BROKER_SLOTS]; /* A cache, by the lowest bits of the id. */
};

static struct broker_state look_up(const struct writer *writer, int32_t id)
{
    const struct meta_broker *broker = image_broker(writer->api->view->image, id);
    struct broker_state state = {.id = id, .is_cached = true};
    if (broker) {
        state.is_alive = !broker->fenced;
        state.lacks_listener =
            !broker_endpoint(writer->api->common, writer->request->conn, broker, &(struct endpoint){0});
    }
    return state;
}

static inline const struct broker_state *state_of(struct writer *writer, int32_t id)
{
    struct broker_state *slot = &writer->brokers[(uint32_t)id % BROKER_SLOTS];
    if (!slot->is_cached || slot->id != id)
        *slot = look_up(writer, id);
    return slot;
}

/* ---- a partition ---- */

static inline uint8_t *put_int(uint8_t *at, int32_t value)
{
    put_be32(at, (uint32_t)value);
    return at + 4;
}

static inline uint8_t *put_ids(const struct writer *writer, uint8_t *at, const struct id_list *list)
{
    if (writer->is_flexible)
        *at++ = (uint8_t)(list->count + 1);
    else
        at = put_int(at, list->count);

    for (int32_t i = 0; i < list->count; i++)
        at = put_int(at, list->ids[i]);
    return at;
}

static void put_partition(struct writer *writer, const struct meta_partition *partition)
{
    int32_t leader = partition->leader;
    int16_t error = leader < 0 ? KE_LEADER_NOT_AVAILABLE : KE_NONE;
    if (state_of(writer, leader)->lacks_listener) {
        leader = -1;
        error = writer->version >= 6 ? KE_LISTENER_NOT_FOUND : KE_LEADER_NOT_AVAILABLE;
    }

    struct id_list offline = {0};
    for (int32_t i = 0; i < partition->replicas.count; i++) {
        int32_t id = partition->replicas.ids[i];
        if (!state_of(writer, id)->is_alive || ids_has(&partition->offline, id))
            ids_add(&offline, id);
    }

    buf_reserve(writer->out, PARTITION_BYTES_MAX);
    uint8_t *at = writer->out->data + writer->out->size;
    put_be16(at, (uint16_t)error);
    at = put_int(at + 2, partition->index);
    at = put_int(at, leader);
    if (writer->version >= 7)
        at = put_int(at, partition->leader_epoch);

    at = put_ids(writer, at, &partition->replicas);
    at = put_ids(writer, at, &partition->isr);
    if (writer->version >= 5)
        at = put_ids(writer, at, &offline);
    if (writer->is_flexible)
        *at++ = 0; /* There are no tagged fields. */
    writer->out->size = (size_t)(at - writer->out->data);
}

/* ---- topics ---- */

static void put_count(const struct writer *writer, size_t count)
{
    if (writer->is_flexible)
        buf_put_uvarint(writer->out, count + 1);
    else
        buf_put_u32(writer->out, (uint32_t)count);
}

static void put_partitions(struct writer *writer, const struct topic *topic)
{
    enum { AHEAD = 8 };
    put_count(writer, (size_t)topic->partition_count);

    for (int32_t i = 0; i < topic->partition_count; i++) {
        if (i < topic->partition_count - AHEAD) {
            ids_prefetch(&topic->partitions[i + AHEAD].isr);
            __builtin_prefetch(&topic->partitions[i + AHEAD].offline);
        }
        put_partition(writer, topic_scan_leaders(topic, i));
    }
}

static void put_topic(struct writer *writer, const struct topic *topic)
{
    const struct metadata_request *asked = writer->request->body;
    struct buf *out = writer->out;
    struct str name = str_of(topic->name);

    buf_put_u16(out, KE_NONE);
    if (writer->is_flexible)
        put_count(writer, (size_t)wire_text_size(name));
    else
        buf_put_u16(out, (uint16_t)wire_text_size(name));
    wire_put_text(out, name);

    if (writer->version >= 10)
        buf_put(out, &topic->id, sizeof topic->id);
    if (writer->version >= 1)
        buf_put_u8(out, topic_is_internal(name));
    put_partitions(writer, topic);

    int32_t operations = INT32_MIN;
    if (asked->include_topic_authorized_operations)
        operations = operations_on(writer->request, ACL_TOPIC, name);
    if (writer->version >= 8)
        buf_put_u32(out, (uint32_t)operations);
    if (writer->is_flexible)
        buf_put_u8(out, 0);
}

/* Returns false if the response has become too large. */
static bool put_topics(struct writer *writer)
{
    VEC(const struct topic *) topics = {0};
    const struct topic *topic;
    size_t room = request_room(writer->request);
    for (size_t at = 0; map_next(&writer->api->view->image->topics, &at, &topic);)
        if (may_describe(writer->request, topic->name))
            vec_push(&topics, topic);

    put_count(writer, topics.count);
    for (size_t i = 0; i < topics.count && writer->out->size <= room; i++)
        put_topic(writer, topics.items[i]);

    vec_free(&topics);
    return writer->out->size <= room;
}

/* ---- the response ---- */

/* Envelopes and the redirections of astray.h are rare, and are left to the general encoder. */
bool metadata_all_applies(const struct metadata_api *api, const struct request *request)
{
    return image_is_large(api->view->image) && !request->envelope && !api->astray.all.count;
}

/* It assumes that each partition has as many replicas as the first, and that all are in sync. */
static size_t estimate_topic(const struct topic *topic, int16_t version)
{
    enum { FLEXIBLE_BYTES = 18, PLAIN_BYTES = 26, REPLICA_BYTES = 8 };
    size_t each = version >= metadata_response_message.flexible_version ? FLEXIBLE_BYTES : PLAIN_BYTES;
    if (topic->partition_count)
        each += (size_t)topic->partitions[0].replicas.count * REPLICA_BYTES;
    return TOPIC_BYTES + strlen(topic->name) + (size_t)topic->partition_count * each;
}

static size_t estimate_size(const struct metadata_api *api, const struct request *request)
{
    const struct image *image = api->view->image;
    const struct topic *topic;
    size_t size = (1 + image->brokers.count) * BROKER_BYTES, room = request_room(request);
    for (size_t at = 0; size < room && map_next(&image->topics, &at, &topic);)
        if (may_describe(request, topic->name))
            size += estimate_topic(topic, request->version);
    return size;
}

static bool has_buffer(const struct request *request)
{
    const struct waiting *waiting = request->context;
    return metadata_buffer_is_ready(&metadata_api_of(request)->buffer, waiting->size);
}

bool metadata_all_waits(struct metadata_api *api, struct request *request,
                        void (*answer)(struct request *request))
{
    if (request->context || !metadata_all_applies(api, request))
        return false;

    struct waiting *waiting = arena_alloc(&request->arena, sizeof *waiting);
    *waiting = (struct waiting){.seeking = {.is_settled = has_buffer,
                                            .answer = answer,
                                            .patience_ms = BUFFER_WAIT_MS,
                                            .restless = true},
                                .size = estimate_size(api, request)};
    request->context = waiting;
    seek(api->common, request, &waiting->seeking);
    return true;
}

/* The size of what follows the topics: cluster_authorized_operations, error_code and the count of tags. */
static size_t tail_size(const struct writer *writer)
{
    size_t size = writer->is_flexible;
    if (writer->version >= 8 && writer->version <= 10)
        size += sizeof(int32_t);
    if (writer->version >= 13)
        size += sizeof(int16_t);
    return size;
}

void metadata_all_reply(struct metadata_api *api, struct request *request,
                        const struct metadata_response *response)
{
    struct buf *out = &request->reply;
    struct writer writer = {.api = api,
                            .request = request,
                            .out = out,
                            .version = request->version,
                            .is_flexible = request->version >= metadata_response_message.flexible_version};
    verify(!request->envelope);
    verify(response->topics.count == 0);

    request_prepare(request, response);
    if (request->outgrown) {
        request_send(request);
        return;
    }

    /* The topics replace the empty array that was encoded. */
    uint8_t tail[TAIL_BYTES_MAX];
    size_t size = tail_size(&writer), empty_size = writer.is_flexible ? 1 : sizeof(int32_t);
    memcpy(tail, out->data + out->size - size, size);
    out->size -= size + empty_size;
    metadata_buffer_take(&api->buffer, out);
    request->outgrown = !put_topics(&writer);
    buf_put(out, tail, size);

    put_be32(out->data, (uint32_t)(out->size - sizeof(int32_t)));
    if (request->outgrown)
        buf_free(out);
    request_send(request);
}
