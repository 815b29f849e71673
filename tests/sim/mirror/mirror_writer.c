/*
 * mirror_writer.c - two idempotent producers of the mirrored topics, whose ids the source's producers have
 * too (L3).
 *
 * The first is refused until the promotion. The second begins under a later leader, which may have read the
 * producers' state from its disk. Each batch has one record with a key of its own.
 *
 *   L3  no record that is produced after the promotion is taken for a duplicate of the source's, or refused
 *       because of a source producer; a transaction ends as it was acknowledged
 */
#include "tests/sim/mirror/mirror.h"

#include "tests/sim/controller/brokers.h"

enum { CALL_MS = 8000, PRODUCERS = 2 };

struct sequence {
    int32_t next;
    int32_t acknowledged_in; /* The leader epoch in which it last sent a batch with success. */
    int32_t sent_in;
    struct buf batch; /* That is not acknowledged yet. */
    struct place place;
};

struct mirror_writer {
    struct client client; /* First. */
    struct timer next;
    int64_t ids[PRODUCERS];
    int id_count;
    struct sequence sequences[SOURCE_TOPICS][SOURCE_PARTITIONS][PRODUCERS];
    struct sequence *sent;
};

static void wait_for_next(struct mirror_writer *writer)
{
    timer_set(&writer->client.timers, &writer->next,
              client_now(&writer->client) + world_between(writer->client.process.world, 10, 200));
}

static void on_id(void *context, enum err err, void *body, struct arena *arena)
{
    struct mirror_writer *writer = context;
    const struct init_producer_id_response *response = body;
    (void)arena;
    if (writer->client.process.dead)
        return;
    if (!err && !response->error_code)
        writer->ids[writer->id_count++] = response->producer_id;
    if (writer->id_count == PRODUCERS)
        source_share_ids(writer->client.process.world->source, writer->ids[0], writer->ids[1]);
    wait_for_next(writer);
}

void mirror_acknowledged(struct world *world, struct place place, int64_t offset, const struct buf *bytes)
{
    struct record_batch batch;
    const struct committed *known = truth_batch(world, place, offset);
    verify(batch_view(bytes->data, bytes->size, &batch) == OK);
    if (offset < truth_end(world, place) && (!known || known->base > offset))
        world_fail(world, "L3", "%s: a new record of producer %lld is taken for the source's at %lld",
                   truth_name(world, place), (long long)batch.producer_id, (long long)offset);
    truth_acknowledged(world, place, offset, &batch);
}

static void take_acknowledgement(struct world *world, struct sequence *sequence, int64_t offset)
{
    mirror_acknowledged(world, sequence->place, offset, &sequence->batch);
    sequence->next++;
    sequence->acknowledged_in = sequence->sent_in;
    sequence->batch.size = 0;
}

static void on_produced(void *context, enum err err, void *body, struct arena *arena)
{
    struct mirror_writer *writer = context;
    struct world *world = writer->client.process.world;
    const struct produce_response *response = body;
    (void)arena;
    if (writer->client.process.dead)
        return;
    const struct produce_response_partition *told =
        err ? NULL : &response->topics.items[0].partitions.items[0];
    if (told && !told->error_code)
        take_acknowledgement(world, writer->sent, told->base_offset);
    else if (told && told->error_code != KE_POLICY_VIOLATION && !client_error_passes(told->error_code))
        world_fail(world, "L3", "%s: sequence %d of a new producer is refused with %s",
                   truth_name(world, writer->sent->place), writer->sent->next,
                   kafka_error_name(told->error_code));
    wait_for_next(writer);
}

static void produce(struct mirror_writer *writer, struct sequence *sequence, int producer, const char *topic,
                    const struct meta_partition *state)
{
    struct client *client = &writer->client;
    if (!sequence->batch.size) {
        struct batch_writer records = {0};
        uint8_t key[5] = {(uint8_t)producer};
        put_be32(key + 1, (uint32_t)sequence->next);
        batch_add(&records, &(struct record_data){1800000000000, {key, sizeof key}, {key, 1}, NULL, 0});
        batch_finish(
            &records,
            &(struct batch_meta){.producer_id = writer->ids[producer], .base_sequence = sequence->next},
            &sequence->batch);
        buf_free(&records.records);
    }
    struct produce_request_partition partition = {
        state->index, {.data = sequence->batch.data, .size = (int32_t)sequence->batch.size}};
    struct produce_request_topic named = {.name = str_of(topic), .partitions = {&partition, 1}};
    sequence->place = (struct place){state->topic_id, state->index};
    sequence->sent_in = state->leader_epoch;
    writer->sent = sequence;
    peer_call(client_peer(client, state->leader),
              &(struct call){on_produced, writer, API_PRODUCE, 9, CALL_MS},
              &(struct produce_request){STR_NULL, -1, CALL_MS / 2, {&named, 1}});
}

static const struct meta_partition *state_of(const struct world *world, int topic, int32_t index)
{
    return mirror_partition(world, &world->source->topics[topic].partitions[index]);
}

static bool may_write(const struct world *world, int topic, const struct meta_partition *state, int producer)
{
    return state && (producer == 0 ||
                     state->leader_epoch > mirror_own_epoch(world, world->source->topics[topic].name));
}

/* After the faults each producer writes once in each leader epoch. */
static bool is_due(const struct sequence *sequence, const struct meta_partition *state)
{
    return sequence->batch.size || sequence->acknowledged_in < state->leader_epoch;
}

static void on_next(struct timer *timer)
{
    struct mirror_writer *writer = container_of(timer, struct mirror_writer, next);
    struct client *client = &writer->client;
    struct world *world = client->process.world;
    if (writer->id_count < PRODUCERS) {
        peer_call(client_peer(client, client_any_node(client)),
                  &(struct call){on_id, writer, API_INIT_PRODUCER_ID, 1, CALL_MS},
                  &(struct init_producer_id_request){.transactional_id = STR_NULL});
        return;
    }
    int topic = (int)world_draw(world, (uint64_t)world->source->topic_count);
    int32_t index = (int32_t)world_draw(world, (uint64_t)world->source->topics[topic].partition_count);
    int producer = (int)world_draw(world, PRODUCERS);
    const struct meta_partition *state = state_of(world, topic, index);
    struct sequence *sequence = &writer->sequences[topic][index][producer];
    if (may_write(world, topic, state, producer) && state->leader >= 0 &&
        (!world->quiet || is_due(sequence, state)))
        produce(writer, sequence, producer, world->source->topics[topic].name, state);
    else
        wait_for_next(writer);
}

static bool is_done(const struct machine *machine, struct buf *why)
{
    const struct mirror_writer *writer = (const struct mirror_writer *)(const void *)machine->process;
    const struct world *world = machine->world;
    for (int topic = 0; topic < world->source->topic_count; topic++)
        for (int32_t index = 0; index < SOURCE_PARTITIONS; index++)
            for (int producer = 0; producer < PRODUCERS; producer++) {
                const struct meta_partition *state = state_of(world, topic, index);
                if (!may_write(world, topic, state, producer) ||
                    !is_due(&writer->sequences[topic][index][producer], state))
                    continue;
                buf_printf(why, "nothing is acknowledged in %s-%d", world->source->topics[topic].name, index);
                return false;
            }
    return true;
}

static void turn(struct client *client)
{
    (void)client;
}

static void destroy(struct client *client)
{
    struct mirror_writer *writer = (struct mirror_writer *)(void *)client;
    for (int topic = 0; topic < SOURCE_TOPICS; topic++)
        for (int32_t index = 0; index < SOURCE_PARTITIONS; index++)
            for (int producer = 0; producer < PRODUCERS; producer++)
                buf_free(&writer->sequences[topic][index][producer].batch);
}

static void start(struct machine *machine)
{
    static const struct client_ops ops = {NULL, NULL, turn, destroy};
    struct mirror_writer *writer = mem_zalloc(sizeof *writer);
    client_start(&writer->client, machine, &ops);
    writer->next.fire = on_next;
    wait_for_next(writer);
}

const struct role mirror_writer_role = {start, is_done, false};
