/*
 * mirror_txns.c - a transactional producer of the mirrored topics, whose id a source's producer has too (L3).
 *
 *     INIT -> ADD -> PRODUCE -> END -> INIT
 *
 * Each transaction has one record and an epoch of its own. With KIP-890 there is no ADD. It also tries before
 * the promotion, when neither its record nor its abort marker may reach the log. It leaves compacted topics
 * alone after their promotion, since the checkers expect their new batches to stay as they are.
 */
#include "tests/sim/mirror/mirror.h"

#include "broker/coordinators/coordinator/coordinator.h"
#include "tests/sim/excuses.h"

enum { CALL_MS = 8000, TXN_MS = 60000 };
#define TXN_ID STR("moved")

enum step { STEP_INIT, STEP_ADD, STEP_PRODUCE, STEP_END };

struct txn_result {
    struct place place;
    int64_t offset;
    enum fate fate;
};

struct txn_writer {
    struct client client; /* First. */
    struct timer next;
    enum step step;
    bool adds;      /* It speaks the protocol from before KIP-890. */
    bool lost_init; /* An InitProducerId request may still arrive, and fence it. */
    int64_t id, begun_us;
    int16_t epoch;
    const struct source_partition *source; /* Of the transaction; NULL: there is none. */
    struct buf batch;
    struct txn_result result;
    VEC(struct txn_result) results; /* Those that EndTxn has acknowledged. */
    bool has_committed[SOURCE_TOPICS];
};

static struct world *world_of(const struct txn_writer *writer)
{
    return writer->client.process.world;
}

static void wait_for_next(struct txn_writer *writer)
{
    timer_set(&writer->client.timers, &writer->next,
              client_now(&writer->client) + world_between(world_of(writer), 10, 200));
}

/* ---- responses ---- */

static int16_t error_of(enum step step, const void *body)
{
    const struct init_producer_id_response *given = body;
    const struct add_partitions_to_txn_response *added = body;
    const struct produce_response *produced = body;
    const struct end_txn_response *ended = body;

    switch (step) {
    case STEP_INIT: return given->error_code;
    case STEP_ADD:
        return added->results_by_topic_v3_and_below.items[0]
            .results_by_partition.items[0]
            .partition_error_code;
    case STEP_PRODUCE: return produced->topics.items[0].partitions.items[0].error_code;
    default: return ended->error_code;
    }
}

static void take_id(struct txn_writer *writer, const struct init_producer_id_response *response)
{
    int64_t *shared = &world_of(writer)->source->producer_ids[SOURCE_PRODUCERS - 1];

    writer->id = response->producer_id;
    writer->epoch = response->producer_epoch;
    writer->source = NULL;
    writer->step = writer->adds ? STEP_ADD : STEP_PRODUCE;
    if (*shared < 0)
        *shared = writer->id;
}

static void take_success(struct txn_writer *writer, const void *body)
{
    struct world *world = world_of(writer);
    const struct produce_response *produced = body;

    if (writer->step == STEP_INIT) {
        take_id(writer, body);
    } else if (writer->step == STEP_ADD) {
        writer->step = STEP_PRODUCE;
    } else if (writer->step == STEP_PRODUCE) {
        writer->result.offset = produced->topics.items[0].partitions.items[0].base_offset;
        mirror_acknowledged(world, writer->result.place, writer->result.offset, &writer->batch);
        writer->step = STEP_END;
    } else {
        vec_push(&writer->results, writer->result);
        writer->has_committed[writer->source->topic - world->source->topics] |=
            writer->result.fate == FATE_COMMITTED;
        writer->step = STEP_INIT;
    }
}

static void take_refusal(struct txn_writer *writer, int16_t error)
{
    struct world *world = world_of(writer);
    bool fenced = error == KE_INVALID_PRODUCER_EPOCH || error == KE_PRODUCER_FENCED ||
                  error == KE_INVALID_PRODUCER_ID_MAPPING;
    bool expired = world->now_us - writer->begun_us >= 1000LL * TXN_MS;

    if (error != KE_POLICY_VIOLATION && !excused(expired, "L3: a transaction may have timed out") &&
        !excused(fenced && writer->lost_init, "L3: a lost InitProducerId may have fenced the producer"))
        world_fail(world, "L3", "%s: step %d of the transactional producer %lld is refused with %s",
                   truth_name(world, writer->result.place), (int)writer->step, (long long)writer->id,
                   kafka_error_name(error));
    writer->step = STEP_INIT;
}

static void on_response(void *context, enum err err, void *body, struct arena *arena)
{
    struct txn_writer *writer = context;

    (void)arena;
    if (writer->client.process.dead)
        return;

    int16_t error = err ? KE_NETWORK_EXCEPTION : error_of(writer->step, body);
    world_say(world_of(writer), "mirror transaction: step %d: %s", (int)writer->step,
              kafka_error_name(error));
    writer->lost_init |= err && writer->step == STEP_INIT;
    if (!error)
        take_success(writer, body);
    else if (!client_error_passes(error))
        take_refusal(writer, error);
    wait_for_next(writer);
}

static void on_found(void *context, enum err err, void *body, struct arena *arena)
{
    struct txn_writer *writer = context;

    (void)err, (void)body, (void)arena;
    if (!writer->client.process.dead)
        wait_for_next(writer);
}

/* ---- requests ---- */

static bool is_due(const struct txn_writer *writer, const struct source_topic *topic)
{
    const struct world *world = world_of(writer);

    return topic->policy != SOURCE_COMPACTS && mirror_own_epoch(world, topic->name) != INT32_MAX &&
           (!world->quiet || !writer->has_committed[topic - world->source->topics]);
}

static void begin(struct txn_writer *writer)
{
    struct world *world = world_of(writer);
    const struct source_partition *source = source_any_partition(world);
    const struct meta_partition *state = mirror_partition(world, source);
    bool tries = !world->quiet && source->topic->policy != SOURCE_COMPACTS && world_draw(world, 10) == 0;
    if (!state || !(tries || is_due(writer, source->topic)))
        return;

    writer->source = source;
    writer->begun_us = world->now_us;
    writer->result.place = (struct place){state->topic_id, state->index};
    writer->result.fate = world_draw(world, 3) ? FATE_COMMITTED : FATE_ABORTED;

    struct batch_writer records = {0};
    uint8_t key[8];
    put_be64(key, (uint64_t)world->now_us);
    writer->batch.size = 0;
    batch_add(&records, &(struct record_data){world_wall_ms(world), {key, sizeof key}, {key, 1}, NULL, 0});
    batch_finish(&records,
                 &(struct batch_meta){.attributes = BATCH_TRANSACTIONAL,
                                      .producer_id = writer->id,
                                      .producer_epoch = writer->epoch},
                 &writer->batch);
    buf_free(&records.records);
}

static void produce(struct txn_writer *writer)
{
    const struct meta_partition *state = mirror_partition(world_of(writer), writer->source);
    struct produce_request_partition partition = {
        state->index, {.data = writer->batch.data, .size = (int32_t)writer->batch.size}};
    struct produce_request_topic topic = {.name = str_of(writer->source->topic->name),
                                          .partitions = {&partition, 1}};

    if (state->leader < 0)
        wait_for_next(writer);
    else
        peer_call(client_peer(&writer->client, state->leader),
                  &(struct call){on_response, writer, API_PRODUCE, writer->adds ? 11 : 12, CALL_MS},
                  &(struct produce_request){TXN_ID, -1, CALL_MS / 2, {&topic, 1}});
}

static void add(struct txn_writer *writer, struct peer *peer)
{
    struct add_partitions_to_txn_request_v3_and_below_topic topic = {str_of(writer->source->topic->name),
                                                                     {&writer->result.place.index, 1}};

    peer_call(peer, &(struct call){on_response, writer, API_ADD_PARTITIONS_TO_TXN, 3, CALL_MS},
              &(struct add_partitions_to_txn_request){.v3_and_below_transactional_id = TXN_ID,
                                                      .v3_and_below_producer_id = writer->id,
                                                      .v3_and_below_producer_epoch = writer->epoch,
                                                      .v3_and_below_topics = {&topic, 1}});
}

static void call_coordinator(struct txn_writer *writer)
{
    int32_t node = mirror_coordinator(world_of(writer), "__transaction_state", TXN_ID);
    struct peer *peer = client_peer(&writer->client, node ? node : client_any_node(&writer->client));

    if (!node)
        peer_call(peer, &(struct call){on_found, writer, API_FIND_COORDINATOR, 1, CALL_MS},
                  &(struct find_coordinator_request){.key = TXN_ID, .key_type = COORDINATOR_TXN});
    else if (writer->step == STEP_INIT)
        peer_call(
            peer, &(struct call){on_response, writer, API_INIT_PRODUCER_ID, 1, CALL_MS},
            &(struct init_producer_id_request){.transactional_id = TXN_ID, .transaction_timeout_ms = TXN_MS});
    else if (writer->step == STEP_ADD)
        add(writer, peer);
    else
        peer_call(peer, &(struct call){on_response, writer, API_END_TXN, writer->adds ? 4 : 5, CALL_MS},
                  &(struct end_txn_request){TXN_ID, writer->id, writer->epoch,
                                            writer->result.fate == FATE_COMMITTED});
}

static void on_next(struct timer *timer)
{
    struct txn_writer *writer = container_of(timer, struct txn_writer, next);

    if (writer->step != STEP_INIT && !writer->source) {
        begin(writer);
        wait_for_next(writer);
    } else if (writer->step == STEP_PRODUCE) {
        produce(writer);
    } else {
        call_coordinator(writer);
    }
}

/* ---- life ---- */

static bool is_done(const struct machine *machine, struct buf *why)
{
    const struct txn_writer *writer = (const struct txn_writer *)(const void *)machine->process;
    const struct world *world = machine->world;
    bool done = !writer->source;

    for (size_t i = 0; i < writer->results.count; i++) {
        const struct txn_result *result = &writer->results.items[i];
        const struct committed *known = truth_batch(world, result->place, result->offset);
        if (!known || known->fate == FATE_OPEN)
            done = false;
        else if (known->fate != result->fate)
            world_fail(world, "L3", "%s: the transaction at %lld has another outcome than was acknowledged",
                       truth_name(world, result->place), (long long)result->offset);
    }
    for (int i = 0; i < world->source->topic_count; i++)
        done &= !is_due(writer, &world->source->topics[i]);

    if (!done)
        buf_printf(why, "the transactional producer of the mirrored topics is at step %d", (int)writer->step);
    return done;
}

static void turn(struct client *client)
{
    (void)client;
}

static void destroy(struct client *client)
{
    struct txn_writer *writer = (struct txn_writer *)(void *)client;

    buf_free(&writer->batch);
    vec_free(&writer->results);
}

static void start(struct machine *machine)
{
    static const struct client_ops ops = {.turn = turn, .destroy = destroy};
    struct txn_writer *writer = mem_zalloc(sizeof *writer);

    client_start(&writer->client, machine, &ops);
    writer->adds = world_draw(machine->world, 2);
    writer->next.fire = on_next;
    wait_for_next(writer);
}

const struct role mirror_txns_role = {start, is_done, false};
