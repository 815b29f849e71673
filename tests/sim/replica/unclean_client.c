/*
 * unclean_client.c - the process of unclean_client.h, and its producer (U5).
 *
 *   U5  a producer goes on, at worst in its next epoch, and what is acknowledged is in that leader's history
 */
#include "tests/sim/replica/unclean_client.h"

#include "tests/sim/excuses.h"

#include <stdio.h>

/* ---- the producer ---- */

static void make_batch(struct unclean_client *self)
{
    struct unclean_producer *producer = &self->producer;
    struct world *world = self->truth->world;
    struct batch_writer writer = {0};
    char key[16], value[300] = "";
    int key_size = snprintf(key, sizeof key, "k%d", (int)world_draw(world, 10));
    snprintf(value, sizeof value, "%d", producer->written++);

    for (int64_t left = world_between(world, 1, 3); left > 0; left--)
        batch_add(&writer, &(struct record_data){
                               .timestamp = world->now_us / 1000 + 1800000000000,
                               .key = {(uint8_t *)key, key_size},
                               .value = {(uint8_t *)value, (int32_t)world_between(world, 12, sizeof value)}});

    struct batch_meta meta = {.producer_id = producer->id, .producer_epoch = -1, .base_sequence = -1};
    if (producer->is_idempotent) {
        meta.producer_epoch = producer->epoch;
        meta.base_sequence = producer->sequence;
    }
    producer->sequence += writer.count;
    producer->tries = 0;
    batch_finish(&writer, &meta, &producer->batch);
    buf_free(&writer.records);
}

/* A request goes on waiting if its broker learns of another leader and of its own return in one iteration. */
static int32_t committing_epoch(const struct unclean *truth, int32_t node, const struct branch *branch)
{
    for (size_t i = (size_t)branch->batch.epoch; i < truth->epochs.count; i++) {
        const struct unclean_epoch *epoch = truth->epochs.items[i];
        if (epoch->leader == node && epoch->watermark >= branch->batch.next && branch_has(epoch->tip, branch))
            return (int32_t)i;
    }
    return branch->batch.epoch;
}

static void check_acknowledged(struct unclean_client *self, int64_t base)
{
    struct unclean_producer *producer = &self->producer;
    struct unclean *truth = self->truth;
    uint32_t crc = get_be32(producer->batch.data + BATCH_CRC_AT);

    for (size_t i = 0; i < truth->epochs.count; i++) {
        const struct unclean_epoch *epoch = truth->epochs.items[i];
        if (epoch->leader && epoch->leader != producer->node)
            continue;

        const struct branch *branch = branch_at(epoch->tip, base);
        bool is_deleted =
            !branch && base < epoch->begin && truth->world->plan.trim && base < truth->highest_start;
        producer->last = branch;
        if (excused(is_deleted && producer->is_idempotent && producer->tries > 1,
                    "U5: a retried batch may be deleted"))
            return;
        if (!branch || branch->batch.base != base || branch->batch.crc != crc)
            continue;

        bool is_doubled = branch->parent && branch->parent->batch.crc == crc;
        if (is_doubled && producer->is_idempotent &&
            !excused(truth->world->plan.trim && base <= truth->highest_start,
                     "U5: the first copy of a duplicate is deleted"))
            world_fail(truth->world, "U5", "an idempotent batch is in one history twice, at %lld",
                       (long long)base);

        /* The response to a retry does not say in which epoch the batch was committed. */
        if (producer->tries == 1)
            unclean_committed(truth, committing_epoch(truth, producer->node, branch), branch);
        return;
    }

    world_fail(truth->world, "U5", "n%d acknowledges a batch at %lld that it does not have", producer->node,
               (long long)base);
}

/* Only a leader that lacks the producer's last batch may find a gap in its sequence. */
static bool may_find_gap(const struct unclean_client *self)
{
    const struct unclean *truth = self->truth;
    const struct branch *last = self->producer.last;
    if (excused(truth->world->plan.trim && (!last || last->batch.next <= truth->highest_start),
                "U5: the batch before a sequence gap is deleted"))
        return true;

    for (size_t i = last ? (size_t)last->batch.epoch : 0; last && i < truth->epochs.count; i++) {
        const struct unclean_epoch *epoch = truth->epochs.items[i];
        if (epoch->has_begun && epoch->leader == self->producer.node && !branch_has(epoch->tip, last))
            return true;
    }
    return excused(unclean_state(truth)->leader != self->producer.node,
                   "U5: a sequence gap at a deposed leader");
}

static void on_produced(void *context, enum err err, void *body, struct arena *arena)
{
    struct unclean_client *self = context;
    struct unclean_producer *producer = &self->producer;
    const struct produce_response *response = body;
    (void)arena;
    producer->is_waiting = false;
    if (err)
        return;

    const struct produce_response_partition *result = &response->topics.items[0].partitions.items[0];
    int16_t error = result->error_code;
    world_say(self->truth->world, "the producer of u0-0 gets %s at %lld from n%d", kafka_error_name(error),
              (long long)result->base_offset, producer->node);

    if (!error) {
        check_acknowledged(self, result->base_offset);
        producer->batch.size = 0;
    } else if (error == KE_OUT_OF_ORDER_SEQUENCE_NUMBER && may_find_gap(self)) { /* KIP-360 */
        producer->epoch++;
        producer->sequence = 0;
        producer->batch.size = 0;
        make_batch(self);
    } else if (!client_error_passes(error) && error != KE_UNKNOWN_TOPIC_ID) {
        world_fail(self->truth->world, "U5", "a correct producer gets %s", kafka_error_name(error));
    }
}

static void on_id(void *context, enum err err, void *body, struct arena *arena)
{
    struct unclean_producer *producer = context;
    const struct init_producer_id_response *response = body;
    (void)arena;

    producer->is_waiting = false;
    if (!err && !response->error_code)
        producer->id = response->producer_id;
}

static void produce(struct unclean_client *self, struct arena *arena)
{
    struct unclean_producer *producer = &self->producer;
    struct peer *peer = client_peer(&self->client, self->leader);
    if (!producer->batch.size && self->truth->world->quiet && !self->truth->outage)
        return;

    producer->is_waiting = true;
    if (producer->is_idempotent && producer->id < 0) {
        struct init_producer_id_request *request = wire_new(arena, init_producer_id_request);
        request->transactional_id = STR_NULL;
        peer_call(peer, &(struct call){on_id, producer, API_INIT_PRODUCER_ID, 5, UNCLEAN_CALL_MS}, request);
        return;
    }

    if (!producer->batch.size)
        make_batch(self);
    producer->node = self->leader;
    producer->tries++;

    struct produce_request *request = wire_new(arena, produce_request);
    request->acks = -1;
    request->timeout_ms = UNCLEAN_CALL_MS * 3 / 4;
    wire_array(arena, &request->topics, produce_request_topic, 1);
    request->topics.items[0].topic_id = self->truth->place.topic_id;
    wire_array(arena, &request->topics.items[0].partitions, produce_request_partition, 1);
    request->topics.items[0].partitions.items[0].records =
        (struct records){.data = producer->batch.data, .size = (int32_t)producer->batch.size};
    peer_call(peer, &(struct call){on_produced, self, API_PRODUCE, 13, UNCLEAN_CALL_MS}, request);
}

/* ---- the process ---- */

static void on_metadata(void *context, enum err err, void *body, struct arena *arena)
{
    struct unclean_client *self = context;
    const struct metadata_response *response = body;
    (void)arena;
    self->is_refreshing = false;
    if (err || response->topics.count != 1 || response->topics.items[0].partitions.count != 1)
        return;

    const struct metadata_response_partition *partition = &response->topics.items[0].partitions.items[0];
    if (partition->leader_epoch >= self->epoch) {
        self->epoch = partition->leader_epoch;
        self->leader = partition->leader_id;
    }
}

static void refresh(struct unclean_client *self, struct arena *arena)
{
    struct metadata_request *request = wire_new(arena, metadata_request);
    wire_array(arena, &request->topics, metadata_request_topic, 1);
    request->topics.items[0].name = STR(UNCLEAN_TOPIC);
    request->allow_auto_topic_creation = false;

    self->is_refreshing = true;
    peer_call(client_peer(&self->client, client_any_node(&self->client)),
              &(struct call){on_metadata, self, API_METADATA, 12, UNCLEAN_CALL_MS}, request);
}

static void on_step(struct timer *timer)
{
    struct unclean_client *self = container_of(timer, struct unclean_client, step);
    struct world *world = self->truth->world;
    struct arena arena = {0};

    if (!self->admin.is_waiting)
        unclean_administer(self, &arena);
    if (!self->is_refreshing && world_chance(world, 300))
        refresh(self, &arena);
    if (self->leader > 0 && !self->consumer.is_waiting)
        unclean_consume(self, &arena);
    if (self->leader > 0 && !self->producer.is_waiting)
        produce(self, &arena);

    arena_free(&arena);
    timer_set(&self->client.timers, timer, client_now(&self->client) + world_between(world, 1, 250));
}

static bool is_done(const struct machine *machine, struct buf *why)
{
    const struct unclean_client *self = (const struct unclean_client *)(const void *)machine->process;
    const struct unclean_epoch *latest = unclean_latest(self->truth);
    int64_t position = self->consumer.position;

    if (!self->admin.has_created || self->admin.is_waiting)
        buf_printf(why, "the admin client of u0-0 waits for a response");
    else if (self->producer.batch.size)
        buf_printf(why, "the producer of u0-0 waits for an acknowledgement");
    else if (position != latest->end && !rot_is_final(machine->world, self->truth->place, position))
        buf_printf(why, "the consumer of u0-0 is at %lld of %lld", (long long)position,
                   (long long)latest->end);
    return !why->size;
}

static void turn(struct client *client)
{
    (void)client;
}

static void destroy(struct client *client)
{
    buf_free(&((struct unclean_client *)(void *)client)->producer.batch);
}

static void start(struct machine *machine)
{
    static const struct client_ops ops = {.turn = turn, .destroy = destroy};
    struct world *world = machine->world;
    struct unclean_client *self = mem_zalloc(sizeof *self);
    client_start(&self->client, machine, &ops);

    self->truth = world->truth->unclean;
    self->producer.id = -1;
    self->producer.is_idempotent = world_draw(world, 4) > 0;
    /* A fetch from the store does not compare epochs: see docs/data/tiered-storage.md. */
    self->consumer.validates = world_draw(world, 2) || world->plan.tier.is_tiered;
    self->admin.policy = (enum unclean_policy)world_draw(world, UNCLEAN_POLICIES);

    self->step.fire = on_step;
    timer_set(&self->client.timers, &self->step, client_now(&self->client) + 1);
}

const struct role unclean_role = {start, is_done, false};
