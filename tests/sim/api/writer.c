/*
 * writer.c - a producer: writes to every partition with several requests in flight.
 *
 * What was not answered, or with an error that may pass, is sent again in the old order once nothing of the
 * partition is in flight any more. An idempotent producer numbers its batches, so the leader can tell a
 * repetition; from a correct one like this no error is final.
 *
 *   I4  with up to five batches in flight, they are committed in the order in which the producer created
 *       them
 */
#include "common/crc32c.h"
#include "tests/sim/client.h"
#include "tests/sim/excuses.h"
#include "tests/sim/rare/rare.h"
#include "tests/sim/replica/acks1.h"
#include "tests/sim/share/waits.h"
#include "tests/sim/table/table_records.h"
#include "tests/sim/tier/tier.h"

#include <stdio.h>

enum { CALL_MS = 4000, RETRY_MS = 50, LANE_MAX = 20, IN_FLIGHT_MAX = 5, BATCH_ROOM = 1500 };

struct entry { /* A batch that is not acknowledged yet. */
    struct buf bytes;
    int32_t sequence;
    int64_t number; /* Of all batches for its partition. */
    bool in_flight;
    bool doubtful;          /* Its connection broke once: it may be written. */
    bool met_deleted_topic; /* Its last try did. */
    bool committed;
    int tries;
};

struct lane { /* A partition. */
    struct known *known;
    VEC(struct entry *) entries; /* Oldest first. */
    int in_flight;
    int32_t sent_to; /* Where they went. */
    int16_t epoch;
    int32_t next_sequence;
    int64_t next_number;
    int64_t acknowledged_end; /* Behind the last record that is. */
    int64_t retry_ms;
    bool failed; /* Some of it must be sent again, and before that all the rest be answered. */
};

struct writer {
    struct client client; /* First. */
    bool idempotent, asking_id;
    int16_t acks;
    int64_t id; /* -1: none yet. */
    int in_flight_max;
    uint64_t written, acknowledged;
    struct timer next;
};

struct sent { /* One partition's part of a request. */
    struct place place;
    struct entry *entry;
};

struct call_context {
    struct writer *writer;
    int32_t node;
    size_t count;
    struct sent sent[LANE_MAX];
};

static struct writer *own(struct client *client)
{
    return (struct writer *)(void *)client;
}

/* ---- answers ---- */

static struct lane *find_lane(struct writer *writer, const struct sent *sent)
{
    for (size_t i = 0; i < writer->client.partitions.count; i++) {
        struct known *known = writer->client.partitions.items[i];
        if (memcmp(&known->place, &sent->place, sizeof sent->place) == 0)
            return known->state;
    }
    return NULL; /* Its topic was deleted. */
}

static void free_entry(struct entry *entry)
{
    buf_free(&entry->bytes);
    mem_free(entry);
}

static uint32_t sent_crc_of(const struct writer *writer, const struct entry *entry)
{
    struct record_batch batch;
    verify(batch_view(entry->bytes.data, entry->bytes.size, &batch) == OK);
    return rewritten_sent_crc(writer->client.process.world, &batch);
}

static size_t place_in(const struct lane *lane, const struct entry *entry)
{
    size_t i = 0;
    while (lane->entries.items[i] != entry)
        i++;
    return i;
}

static void acknowledge(struct writer *writer, struct lane *lane, struct entry *entry, int32_t node,
                        int64_t base)
{
    struct record_batch batch;
    enum err err = batch_view(entry->bytes.data, entry->bytes.size, &batch);
    verify(!err);
    if (writer->acks == 1)
        acks1_acknowledged(&writer->client.process.world->machines[node], lane->known->place,
                           sent_crc_of(writer, entry), base);
    else
        truth_acknowledged(writer->client.process.world, lane->known->place, base, &batch);
    writer->acknowledged++;
    lane->acknowledged_end = base + batch.last_offset_delta + 1;
    const char *topic = truth_topic(writer->client.process.world, lane->known->place);
    world_say(writer->client.process.world, "%s: sequence %d of %s-%d, try %d: at %lld",
              writer->client.process.machine->host, entry->sequence, topic ? topic : "?",
              lane->known->place.index, entry->tries, (long long)base);
    vec_remove(&lane->entries, place_in(lane, entry));
    free_entry(entry);
}

/* By the order in which he made them, whatever their sequence numbers say. */
static void note_committed(const struct writer *writer, struct lane *lane, const struct record_batch *batch)
{
    const struct entry *missing = NULL;
    uint32_t sent_crc = rewritten_sent_crc(writer->client.process.world, batch);
    for (size_t i = 0; i < lane->entries.count; i++) {
        struct entry *entry = lane->entries.items[i];
        if (sent_crc_of(writer, entry) != sent_crc) {
            missing = missing || entry->committed ? missing : entry;
            continue;
        }
        if (missing)
            world_fail(writer->client.process.world, "I4",
                       "%s-%d: batch %lld of %s is committed at %lld, and has overtaken his batch %lld",
                       lane->known->topic, lane->known->place.index, (long long)entry->number,
                       writer->client.process.machine->host, (long long)batch->base_offset,
                       (long long)missing->number);
        entry->committed = true;
        return;
    }
}

void writer_committed(const struct world *world, struct place place, const struct record_batch *batch)
{
    int writers = world->plan.producers - plan_has(&world->plan, WITH_UNCLEAN_ELECTIONS);
    for (int i = 1; i <= writers && batch->producer_id >= 0; i++) {
        struct writer *writer = (struct writer *)(void *)world->machines[world->plan.nodes + i].process;
        struct lane *lane = writer && writer->id == batch->producer_id
                                ? find_lane(writer, &(struct sent){place, NULL})
                                : NULL;
        if (lane && !truth_is_gone(world, place))
            note_committed(writer, lane, batch);
    }
}

/*
 * When all that he wrote has been deleted, a new leader may never have heard of him, and takes for his first
 * batch what the network has kept for long. Like Kafka's producer he begins anew in his next epoch: KIP-360.
 */
static bool begin_anew(const struct writer *writer, struct lane *lane)
{
    const struct world *world = writer->client.process.world;
    if (!writer->idempotent || lane->in_flight || lane->acknowledged_end == 0 ||
        tier_start(world, lane->known->place, truth_start(world, lane->known->place)) <
            lane->acknowledged_end)
        return false;
    lane->epoch++;
    lane->next_sequence = 0;
    for (size_t i = 0; i < lane->entries.count; i++) {
        struct entry *entry = lane->entries.items[i];
        struct record_batch batch;
        enum err err = batch_view(entry->bytes.data, entry->bytes.size, &batch);
        verify(!err);
        entry->sequence = lane->next_sequence;
        lane->next_sequence += batch.count;
        uint8_t *data = entry->bytes.data;
        put_be16(data + 51, (uint16_t)lane->epoch);
        put_be32(data + 53, (uint32_t)entry->sequence);
        put_be32(data + BATCH_CRC_AT,
                 crc32c(0, data + BATCH_ATTRIBUTES_AT, entry->bytes.size - BATCH_ATTRIBUTES_AT));
    }
    return true;
}

static bool may_pass(const struct writer *writer, const struct lane *lane, const struct entry *entry,
                     int16_t error, int32_t node)
{
    const struct entry *first = lane->entries.items[0];

    switch (error) {
    /*
     * Right after a batch that failed; never for the first in line. A leader that was replaced within the
     * last second may say it all the same: he does not know better. Versions of librdkafka before 2.3 count
     * what may be written as the first that is, and give up when the next one is out of order.
     * A broker has no partition of a deleted topic, and so no refusal that would explain the gap later.
     */
    case KE_OUT_OF_ORDER_SEQUENCE_NUMBER:
        return writer->idempotent &&
               (place_in(lane, entry) > (size_t)first->doubtful ||
                excused(truth_leader(writer->client.process.world, lane->known->place) != node,
                        "I3: a deposed leader found a gap in a sequence") ||
                excused(entry != first && first->met_deleted_topic,
                        "I3: a topic was undeleted between two batches in flight"));
    case KE_NETWORK_EXCEPTION:
    case KE_NOT_LEADER_OR_FOLLOWER:
    case KE_UNKNOWN_TOPIC_OR_PARTITION:
    case KE_UNKNOWN_TOPIC_ID:
    case KE_REQUEST_TIMED_OUT:
    case KE_KAFKA_STORAGE_ERROR: return true;
    case KE_NOT_ENOUGH_REPLICAS:
    case KE_NOT_ENOUGH_REPLICAS_AFTER_APPEND: return writer->acks != 1;
    default: return false;
    }
}

static void take_result(struct writer *writer, const struct sent *sent, int16_t error, int64_t base,
                        int32_t node)
{
    struct lane *lane = find_lane(writer, sent);
    struct world *world = writer->client.process.world;
    if (!lane)
        return;
    lane->in_flight--;
    sent->entry->in_flight = false;
    sent->entry->doubtful |= error == KE_NETWORK_EXCEPTION;
    sent->entry->met_deleted_topic = error == KE_UNKNOWN_TOPIC_ID && truth_is_deleted(world, sent->place);
    if (!error) {
        acknowledge(writer, lane, sent->entry, node, base);
        return;
    }
    const char *topic = truth_topic(world, sent->place);
    world_say(world, "%s: sequence %d of %s-%d, try %d: %s", writer->client.process.machine->host,
              sent->entry->sequence, topic ? topic : "?", sent->place.index, sent->entry->tries,
              kafka_error_name(error));
    if (!may_pass(writer, lane, sent->entry, error, node) &&
        !(error == KE_OUT_OF_ORDER_SEQUENCE_NUMBER &&
          excused(begin_anew(writer, lane), "I3: all batches of a producer were deleted")))
        world_fail(world, "I3", "a correct producer (id %lld) got %s for sequence %d of %s-%d, try %d",
                   (long long)writer->id, kafka_error_name(error), sent->entry->sequence, topic ? topic : "?",
                   sent->place.index, sent->entry->tries);
    lane->failed = true;
    lane->retry_ms = client_now(&writer->client) + RETRY_MS;
}

static void on_produced(void *context, enum err err, void *body, struct arena *arena)
{
    struct call_context *call = context;
    struct writer *writer = call->writer;
    const struct produce_response *response = body;
    (void)arena;
    for (size_t i = 0; i < call->count && !writer->client.process.dead; i++) {
        int16_t error = KE_NETWORK_EXCEPTION;
        int64_t base = -1;
        for (int32_t t = 0; !err && t < response->topics.count; t++) {
            const struct produce_response_topic *topic = &response->topics.items[t];
            if (!uuid_eq(topic->topic_id, call->sent[i].place.topic_id) ||
                topic->partitions.items[0].index != call->sent[i].place.index)
                continue;
            error = topic->partitions.items[0].error_code;
            base = topic->partitions.items[0].base_offset;
            if (!error && writer->acks != 1)
                rewritten_check_time(writer->client.process.world, call->sent[i].place,
                                     &topic->partitions.items[0]);
        }
        take_result(writer, &call->sent[i], error, base, call->node);
        if (error)
            client_refresh(&writer->client, RETRY_MS / 2);
    }
    mem_free(call);
}

/* ---- sending ---- */

static struct entry *next_entry(const struct writer *writer, struct lane *lane)
{
    /* With some stuck at a former leader it could go on for ever, and leaders remember the last few only. */
    if (lane->in_flight > 0 && (lane->failed || lane->sent_to != lane->known->leader))
        return NULL;
    lane->failed = false;
    if (lane->in_flight >= writer->in_flight_max || client_now(&writer->client) < lane->retry_ms)
        return NULL;
    for (size_t i = 0; i < lane->entries.count; i++) {
        struct entry *entry = lane->entries.items[i];
        if (entry->number - lane->entries.items[0]->number >= IN_FLIGHT_MAX)
            return NULL; /* A later one may be known by a leader that would then not know the first again. */
        if (!entry->in_flight)
            return entry;
    }
    return NULL;
}

static void put_entry(struct lane *lane, struct entry *entry, struct arena *arena,
                      struct produce_request_topic *topic, struct call_context *call)
{
    topic->topic_id = lane->known->place.topic_id;
    wire_array(arena, &topic->partitions, produce_request_partition, 1);
    topic->partitions.items[0].index = lane->known->place.index;
    topic->partitions.items[0].records =
        (struct records){.data = entry->bytes.data, .size = (int32_t)entry->bytes.size};
    call->sent[call->count++] = (struct sent){lane->known->place, entry};
    entry->in_flight = true;
    entry->tries++;
    if (call->writer->acks == 1)
        acks1_sent(call->writer->client.process.world, lane->known->place, sent_crc_of(call->writer, entry));
    lane->in_flight++;
    lane->sent_to = lane->known->leader;
}

static bool has_work(const struct writer *writer, int32_t node)
{
    for (size_t i = 0; i < writer->client.partitions.count; i++) {
        struct lane *lane = writer->client.partitions.items[i]->state;
        if (lane->known->leader == node && next_entry(writer, lane))
            return true;
    }
    return false;
}

/* One batch of each partition that this node leads. */
static bool send_to(struct writer *writer, int32_t node)
{
    struct client *client = &writer->client;
    if (!has_work(writer, node))
        return false;
    struct arena arena = {0};
    struct call_context *call = mem_zalloc(sizeof *call);
    struct produce_request *request = wire_new(&arena, produce_request);
    request->acks = writer->acks;
    request->timeout_ms = CALL_MS / 2;
    wire_array(&arena, &request->topics, produce_request_topic, (int32_t)client->partitions.count);
    call->writer = writer;
    call->node = node;
    for (size_t i = 0; i < client->partitions.count && call->count < LANE_MAX; i++) {
        struct lane *lane = client->partitions.items[i]->state;
        struct entry *entry = lane->known->leader == node ? next_entry(writer, lane) : NULL;
        if (entry)
            put_entry(lane, entry, &arena, &request->topics.items[call->count], call);
    }
    request->topics.count = (int32_t)call->count;
    peer_call(client_peer(client, node), &(struct call){on_produced, call, API_PRODUCE, 13, CALL_MS},
              request);
    arena_free(&arena);
    return true;
}

static void on_id(void *context, enum err err, void *body, struct arena *arena)
{
    struct writer *writer = context;
    const struct init_producer_id_response *response = body;
    (void)arena;
    writer->asking_id = false;
    if (!err && !response->error_code)
        writer->id = response->producer_id;
}

static void ask_for_id(struct writer *writer)
{
    struct arena arena = {0};
    struct init_producer_id_request *request = wire_new(&arena, init_producer_id_request);
    request->transactional_id = STR_NULL;
    writer->asking_id = true;
    peer_call(client_peer(&writer->client, client_any_node(&writer->client)),
              &(struct call){on_id, writer, API_INIT_PRODUCER_ID, 5, CALL_MS}, request);
    arena_free(&arena);
}

static void turn(struct client *client)
{
    struct writer *writer = own(client);
    if (writer->idempotent && writer->id < 0)
        return;
    for (int32_t node = 1; node <= client->process.world->plan.nodes; node++)
        while (send_to(writer, node))
            continue;
}

/* With aimed faults, keys go out of use, so that a tombstone stays the last record of its key. */
static int draw_key(struct world *world)
{
    enum { KEY_LIFE_US = 4000000 };
    const struct plan *plan = &world->plan;
    bool retires = plan->tombstone_percent && plan_has(plan, WITH_AIMED_FAULTS);
    int first = retires ? (int)(world->now_us * plan->keys / KEY_LIFE_US) : 0;

    return first + (int)world_draw(world, (uint64_t)plan->keys);
}

/* ---- writing ---- */

static void write_batch(struct writer *writer, struct lane *lane)
{
    struct world *world = writer->client.process.world;
    const struct plan *plan = &world->plan;
    struct batch_writer batch = {0};
    int64_t wall = world_wall_ms(world);
    int32_t count = 1 + (int32_t)world_draw(world, (uint64_t)world->plan.batch_max);
    for (int32_t i = 0; i < count && batch.records.size < BATCH_ROOM - (size_t)world->plan.record_max; i++) {
        char value[1100], key[12];
        memset(value, 'a' + i % 26, sizeof value);
        int size = snprintf(value, 60, "%s %llu", writer->client.process.machine->host,
                            (unsigned long long)writer->written++);
        value[size] = ' ';
        int key_number = plan->compact || plan_has(plan, WITH_UPSERTS) ? draw_key(world) : 0;
        int key_size = snprintf(key, sizeof key, "k%d", key_number);
        size += 1 + (int)world_draw(world, (uint64_t)plan->record_max);
        /* The first record has a value, which tells the batch from all others. */
        if (i > 0 && plan->tombstone_percent && world_chance(world, 10 * plan->tombstone_percent))
            size = -1;

        struct record_data record = {.timestamp = waits_timestamp(world, wall),
                                     .key = {(const uint8_t *)key, plan->compact ? key_size : -1},
                                     .value = {(uint8_t *)value, size}};
        table_change_record(world, lane->known, key_number, i == 0, &record);
        batch_add(&batch, &record);
    }
    struct entry *entry = mem_zalloc(sizeof *entry);
    entry->sequence = writer->idempotent ? lane->next_sequence : -1;
    entry->number = lane->next_number++;
    lane->next_sequence += batch.count;
    batch_finish(&batch,
                 &(struct batch_meta){.attributes = (int16_t)plan->codec,
                                      .producer_id = writer->idempotent ? writer->id : -1,
                                      .producer_epoch = writer->idempotent ? lane->epoch : -1,
                                      .base_sequence = entry->sequence},
                 &entry->bytes);
    buf_free(&batch.records);
    vec_push(&lane->entries, entry);
}

static void on_next(struct timer *timer)
{
    struct writer *writer = container_of(timer, struct writer, next);
    struct client *client = &writer->client;
    struct world *world = client->process.world;
    if (writer->idempotent && writer->id < 0) {
        if (!writer->asking_id)
            ask_for_id(writer);
    } else if (client->partitions.count && !world->quiet) {
        struct lane *lane = client->partitions.items[world_draw(world, client->partitions.count)]->state;
        if (lane->entries.count < LANE_MAX)
            write_batch(writer, lane);
    }
    timer_set(&client->timers, timer,
              client_now(client) + 1 + (int64_t)world_draw(world, 2 * (uint64_t)world->plan.pause_ms));
}

/* ---- life ---- */

static void *meet(struct client *client, struct known *known)
{
    struct lane *lane = mem_zalloc(sizeof *lane);
    (void)client;
    lane->known = known;
    return lane;
}

static void leave(struct client *client, struct known *known)
{
    struct lane *lane = known->state;
    (void)client;
    for (size_t i = 0; i < lane->entries.count; i++)
        free_entry(lane->entries.items[i]);
    vec_free(&lane->entries);
    mem_free(lane);
}

static bool is_done(const struct machine *machine, struct buf *why)
{
    const struct client *client = (const struct client *)(const void *)machine->process;
    size_t left = 0;
    for (size_t i = 0; i < client->partitions.count; i++)
        left += ((const struct lane *)client->partitions.items[i]->state)->entries.count;
    if (left)
        buf_printf(why, "the producer %s still waits for %zu acknowledgements", machine->host, left);
    return left == 0;
}

static void start(struct machine *machine)
{
    static const struct client_ops ops = {meet, leave, turn, NULL};
    struct writer *writer = mem_zalloc(sizeof *writer);
    client_start(&writer->client, machine, &ops);
    writer->client.awaits_topics = true;
    writer->id = -1;
    bool is_first = machine->number == machine->world->plan.nodes + 1;
    writer->acks = is_first && plan_has(&machine->world->plan, WITH_ACKS_1) ? 1 : -1;
    writer->idempotent = world_draw(machine->world, 3) > 0 && writer->acks != 1;
    writer->in_flight_max = 1 + (int)world_draw(machine->world, IN_FLIGHT_MAX);
    if (machine->world->plan.trim)
        /* Whose records were deleted can be forgotten, and may begin with any of his batches: KIP-360. */
        writer->in_flight_max = 1;
    writer->next.fire = on_next;
    timer_set(&writer->client.timers, &writer->next, client_now(&writer->client) + 1);
}

void plan_add_producers(struct plan *plan)
{
    if (plan->brokers < 3)
        plan->features &= ~FEATURE_BIT(WITH_UNCLEAN_ELECTIONS);

    int added =
        (plan_has(plan, WITH_ACKS_1) && plan->producers == 1) + plan_has(plan, WITH_UNCLEAN_ELECTIONS);
    plan->producers += added;
    plan->clients += added;
}

const struct role writer_role = {start, is_done, false};
