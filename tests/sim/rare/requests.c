/*
 * requests.c - what no correct producer sends, and the rarer kinds of ListOffsets; see rare.h.
 *
 * The admin client sends them to the leaders that it knows.
 *
 *   S2  no invalid batch is appended: a forged marker would decide another producer's transaction
 *   Y2  no client writes the registry's topic
 *   P5  ListOffsets shows a consumer only committed records
 */
#include "broker/base/metadata/registry_topic.h"
#include "common/crc32c.h"
#include "protocol/list_offsets.h"
#include "tests/sim/client.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/rare/rare.h"

enum { PAUSE_US = 600000, CALL_MS = 4000, MAGIC_AT = 16, LAST_DELTA_AT = 23, RECORDS = 2 };

enum defect {
    DEFECT_MARKER,
    DEFECT_CHECKSUM,
    DEFECT_OFFSET_RANGE,
    DEFECT_BASE_OFFSET,
    DEFECT_SEQUENCE,
    DEFECT_SECOND_BATCH,
    DEFECT_CUT_SHORT,
    DEFECT_MAGIC,
    DEFECT_RECORD,
    DEFECT_NONE,
};

static const char *const defect_names[] = {
    "a transaction marker", "a wrong checksum", "more offsets than records", "a base offset",
    "no sequence",          "a second batch",   "its end missing",           "an old message format",
    "a malformed record",   "no defect"};

struct asked {
    struct world *world;
    struct place place;
    enum defect defect;
    int64_t timestamp;
};

/* ---- Produce ---- */

static void put_batch(const struct world *world, enum defect defect, struct buf *out)
{
    static const uint8_t commit_key[] = {0, 0, 0, 1}, marker_value[6] = {0};
    struct batch_writer batch = {0};
    struct batch_meta meta = BATCH_META_NONE;

    for (int i = 0; i < (defect == DEFECT_MARKER ? 1 : RECORDS); i++)
        batch_add(&batch, &(struct record_data){.timestamp = world_wall_ms(world),
                                                .key = {commit_key, sizeof commit_key},
                                                .value = {marker_value, sizeof marker_value}});
    if (defect == DEFECT_MARKER)
        meta.attributes = BATCH_CONTROL;
    if (defect == DEFECT_SEQUENCE)
        meta.producer_id = meta.producer_epoch = 0;
    if (defect == DEFECT_BASE_OFFSET)
        meta.base_offset = 1;

    batch_finish(&batch, &meta, out);
    buf_free(&batch.records);
}

static void put_records(const struct world *world, enum defect defect, struct buf *out)
{
    put_batch(world, defect, out);
    if (defect == DEFECT_OFFSET_RANGE)
        put_be32(out->data + LAST_DELTA_AT, RECORDS);
    if (defect == DEFECT_MAGIC)
        out->data[MAGIC_AT] = 1;
    if (defect == DEFECT_RECORD)
        out->data[BATCH_HEADER] += 2; /* Its length grows by one. */

    uint32_t crc = crc32c(0, out->data + BATCH_ATTRIBUTES_AT, out->size - BATCH_ATTRIBUTES_AT);
    put_be32(out->data + BATCH_CRC_AT, crc + (defect == DEFECT_CHECKSUM));
    if (defect == DEFECT_SECOND_BATCH)
        put_batch(world, DEFECT_NONE, out);
    if (defect == DEFECT_CUT_SHORT)
        out->size--;
}

/* A batch that has to be compressed again can time out before its append. The disks' checker sees the rest.
 */
static bool was_appended(const struct world *world, int16_t error)
{
    if (error == KE_REQUEST_TIMED_OUT)
        return !excused(plan_has(&world->plan, WITH_REWRITTEN_BATCHES),
                        "S2: an invalid batch may have timed out while it waited to be rewritten");

    return !error || error == KE_NOT_ENOUGH_REPLICAS_AFTER_APPEND;
}

static void on_produced(void *context, enum err err, void *body, struct arena *arena)
{
    struct asked *asked = context;
    const struct produce_response *response = body;
    (void)arena;

    if (!err && was_appended(asked->world, response->topics.items[0].partitions.items[0].error_code))
        world_fail(asked->world, asked->defect == DEFECT_NONE ? "Y2" : "S2",
                   "%s takes a client's batch with %s", truth_name(asked->world, asked->place),
                   defect_names[asked->defect]);
    if (!err)
        rare_exercise(asked->world, WITH_ODD_REQUESTS);
    mem_free(asked);
}

static void produce(struct peer *leader, struct asked asked)
{
    struct buf records = {0};
    put_records(asked.world, asked.defect, &records);

    struct produce_request_partition partition = {
        .index = asked.place.index, .records = {.data = records.data, .size = (int32_t)records.size}};
    struct produce_request_topic topic = {.topic_id = asked.place.topic_id, .partitions = {&partition, 1}};
    peer_call(
        leader, &(struct call){on_produced, mem_copy(&asked, sizeof asked), API_PRODUCE, 13, CALL_MS},
        &(struct produce_request){
            .transactional_id = STR_NULL, .acks = -1, .timeout_ms = CALL_MS / 2, .topics = {&topic, 1}});
    buf_free(&records);
}

/* ---- ListOffsets ---- */

static void on_listed(void *context, enum err err, void *body, struct arena *arena)
{
    struct asked *asked = context;
    const struct list_offsets_response *response = body;
    const struct list_offsets_response_partition *found =
        err ? NULL : &response->topics.items[0].partitions.items[0];
    (void)arena;

    /* The request has only a name, which another topic may have by now. */
    if (found && !found->error_code && !truth_is_deleted(asked->world, asked->place)) {
        bool is_record = asked->timestamp != OFFSET_LOCAL && asked->timestamp != OFFSET_PENDING;
        truth_told(asked->world, asked->place, found->offset + is_record, "the admin client");
    }
    mem_free(asked);
}

static void list_offset(struct peer *leader, const struct known *known, struct asked asked)
{
    static const int64_t kinds[] = {OFFSET_MAX_TIMESTAMP, OFFSET_MAX_TIMESTAMP, OFFSET_LOCAL, OFFSET_TIERED,
                                    OFFSET_PENDING};
    asked.timestamp = kinds[rare_draw(asked.world, countof(kinds))];

    struct list_offsets_request_partition partition = {known->place.index, known->epoch, asked.timestamp};
    struct list_offsets_request_topic topic = {str_of(known->topic), {&partition, 1}};
    peer_call(leader,
              &(struct call){on_listed, mem_copy(&asked, sizeof asked), API_LIST_OFFSETS, 11, CALL_MS},
              &(struct list_offsets_request){.replica_id = -1,
                                             .isolation_level = (int8_t)rare_draw(asked.world, 2),
                                             .topics = {&topic, 1},
                                             .timeout_ms = CALL_MS / 2,
                                             .share_group = STR_NULL});
}

/* ---- the choice ---- */

static void send_one(struct world *world, struct client *client)
{
    const struct known *known = client->partitions.items[rare_draw(world, client->partitions.count)];
    const struct topic *schemas = image_topic(brokers_image(world), STR(REGISTRY_TOPIC));
    struct asked asked = {.world = world, .place = known->place};
    asked.defect = (enum defect)rare_draw(world, DEFECT_NONE + 1);
    if (known->leader <= 0)
        return;

    if (rare_draw(world, 2)) {
        list_offset(client_peer(client, known->leader), known, asked);
    } else if (asked.defect != DEFECT_NONE) {
        produce(client_peer(client, known->leader), asked);
    } else if (schemas && schemas->partitions[0].leader > 0) {
        asked.place = (struct place){schemas->id, 0};
        produce(client_peer(client, schemas->partitions[0].leader), asked);
    }
    process_wake(&client->process, 1);
}

static void on_request(struct timer *timer)
{
    struct world *world = container_of(timer, struct rare, request)->world;
    struct client *client = client_admin(world);
    if (world->quiet)
        return;

    if (client && client->partitions.count)
        send_one(world, client);
    timer_set(&world->events, timer, world->now_us + 1 + (int64_t)rare_draw(world, PAUSE_US));
}

void odd_requests_begin(struct rare *self)
{
    self->request.fire = on_request;
    if (plan_has(&self->world->plan, WITH_ODD_REQUESTS))
        timer_set(&self->world->events, &self->request, PAUSE_US);
}
