/*
 * unclean_consumer.c - a consumer that detects truncation by leader epochs (U4, KIP-320); see
 * unclean_client.h.
 *
 * It remembers what it has read, and goes back only as far as a leader says that their histories differ.
 *
 *   U4  by leader epochs a consumer learns exactly which of its records are lost, from the leader's first
 *       batch on
 */
#include "tests/sim/replica/unclean_client.h"

#include "tests/sim/excuses.h"

/* The leader has said where this epoch ends. false: that confirms the consumer's position. */
static bool go_back(struct unclean_client *self, int32_t epoch, int64_t end)
{
    struct unclean_consumer *consumer = &self->consumer;
    const struct unclean_epoch *leader = unclean_epoch(self->truth, consumer->epoch);
    int64_t before = consumer->position;

    while (consumer->last && (consumer->last->batch.epoch > epoch || consumer->last->batch.next > end)) {
        if (branch_has(leader->tip, consumer->last))
            world_fail(self->truth->world, "U4",
                       "a consumer is told that the batch at %lld is lost, and n%d has it",
                       (long long)consumer->last->batch.base, leader->leader);
        consumer->position = consumer->last->batch.base;
        consumer->last = consumer->last->parent;
    }

    if (consumer->position > end && consumer->last)
        consumer->position = consumer->last->batch.next;
    consumer->needs_reset = !consumer->last;
    world_say(self->truth->world,
              "the consumer of u0-0 hears that epoch %d ends at %lld, and goes from %lld to %lld", epoch,
              (long long)end, (long long)before, (long long)consumer->position);
    return consumer->position < before;
}

static void take_batch(struct unclean_client *self, const struct record_batch *batch, int64_t start)
{
    struct unclean_consumer *consumer = &self->consumer;
    const struct world *world = self->truth->world;
    const struct unclean_epoch *leader = unclean_epoch(self->truth, consumer->epoch);
    const struct branch *branch = unclean_identify(self->truth, batch, "a consumer");
    if (!branch) {
        consumer->position = batch_next_offset(batch);
        return;
    }

    /* As in Kafka, a leader knows no epochs before its log start offset, or before its first batch. */
    bool may_be_first = world->plan.compact && unclean_may_skip(self->truth, branch, start);
    bool is_comparable = consumer->last && consumer->last->batch.next > start &&
                         branch_at(branch, consumer->last->batch.next - 1);
    if (is_comparable && !branch_has(branch, consumer->last) &&
        !excused(may_be_first, "U4: compaction may have removed the leader's earlier epochs"))
        world_fail(world, "U4",
                   "a consumer reads on at %lld in another history, and is told of no truncation",
                   (long long)consumer->position);
    if (!unclean_may_skip(self->truth, branch, consumer->position))
        world_fail(world, "U4", "a consumer asks for %lld and gets %lld", (long long)consumer->position,
                   (long long)batch->base_offset);
    if (branch_at(leader->tip, batch->base_offset) && !branch_has(leader->tip, branch))
        world_fail(world, "U4", "a consumer gets a batch at %lld that is not of the history of epoch %d",
                   (long long)batch->base_offset, consumer->epoch);

    unclean_committed(self->truth, consumer->epoch, branch);
    consumer->last = branch;
    consumer->position = branch->batch.next;
}

static void take_records(struct unclean_client *self, const struct fetch_response_partition *result)
{
    const struct records *records = &result->records;
    struct record_batch batch;
    for (int32_t at = 0;
         at < records->size && !batch_view(records->data + at, (size_t)(records->size - at), &batch);
         at += batch.size) {
        if (!batch_crc_ok(&batch)) {
            rot_check_sent(self->truth->world, self->truth->place, self->consumer.asked_us);
            return;
        }

        if (batch_next_offset(&batch) > self->consumer.position)
            take_batch(self, &batch, result->log_start_offset);
    }
}

static void on_fetched(void *context, enum err err, void *body, struct arena *arena)
{
    struct unclean_client *self = context;
    const struct fetch_response *response = body;
    (void)arena;
    self->consumer.is_waiting = false;
    if (err || response->error_code || response->topics.count != 1)
        return;

    const struct fetch_response_partition *result = &response->topics.items[0].partitions.items[0];
    self->consumer.needs_reset = result->error_code == KE_OFFSET_OUT_OF_RANGE;
    if (self->consumer.needs_reset && self->consumer.last &&
        !excused(self->truth->world->plan.trim && self->consumer.position <= self->truth->highest_start,
                 "U4: a consumer's position is deleted"))
        world_fail(self->truth->world, "U4",
                   "a consumer that follows the leader epochs is out of range at %lld",
                   (long long)self->consumer.position);

    if (result->diverging_epoch.epoch >= 0)
        go_back(self, result->diverging_epoch.epoch, result->diverging_epoch.end_offset);
    else if (!result->error_code)
        take_records(self, result);
}

static void fetch(struct unclean_client *self, struct peer *peer, struct arena *arena)
{
    struct unclean_consumer *consumer = &self->consumer;
    struct fetch_request *request = wire_new(arena, fetch_request);
    wire_array(arena, &request->topics, fetch_request_topic, 1);
    request->topics.items[0].topic_id = self->truth->place.topic_id;
    wire_array(arena, &request->topics.items[0].partitions, fetch_request_partition, 1);

    struct fetch_request_partition *partition = &request->topics.items[0].partitions.items[0];
    partition->current_leader_epoch = consumer->epoch;
    partition->fetch_offset = consumer->position;
    partition->partition_max_bytes = 10000;
    if (consumer->last && consumer->last->batch.next == consumer->position && !consumer->validates)
        partition->last_fetched_epoch = consumer->last->batch.epoch;
    consumer->asked_us = self->truth->world->now_us;
    peer_call(peer, &(struct call){on_fetched, self, API_FETCH, 17, UNCLEAN_CALL_MS}, request);
}

static void on_validated(void *context, enum err err, void *body, struct arena *arena)
{
    struct unclean_client *self = context;
    const struct offset_for_leader_epoch_response *response = body;
    (void)arena;
    self->consumer.is_waiting = false;
    if (err)
        return;

    const struct offset_for_leader_epoch_response_partition *result =
        &response->topics.items[0].partitions.items[0];
    if (!result->error_code && !go_back(self, result->leader_epoch, result->end_offset))
        self->consumer.validated = self->consumer.epoch;
}

static void validate(struct unclean_client *self, struct peer *peer, struct arena *arena)
{
    struct offset_for_leader_epoch_request *request = wire_new(arena, offset_for_leader_epoch_request);
    request->replica_id = -1;
    wire_array(arena, &request->topics, offset_for_leader_epoch_request_topic, 1);
    request->topics.items[0].topic = STR(UNCLEAN_TOPIC);
    wire_array(arena, &request->topics.items[0].partitions, offset_for_leader_epoch_request_partition, 1);
    request->topics.items[0].partitions.items[0].current_leader_epoch = self->consumer.epoch;
    request->topics.items[0].partitions.items[0].leader_epoch = self->consumer.last->batch.epoch;

    peer_call(peer, &(struct call){on_validated, self, API_OFFSET_FOR_LEADER_EPOCH, 4, UNCLEAN_CALL_MS},
              request);
}

static void on_earliest(void *context, enum err err, void *body, struct arena *arena)
{
    struct unclean_consumer *consumer = context;
    const struct list_offsets_response *response = body;
    (void)arena;
    consumer->is_waiting = false;
    if (err || response->topics.items[0].partitions.items[0].error_code)
        return;

    consumer->position = response->topics.items[0].partitions.items[0].offset;
    consumer->last = NULL;
    consumer->needs_reset = false;
}

static void reset(struct unclean_client *self, struct peer *peer, struct arena *arena)
{
    struct list_offsets_request *request = wire_new(arena, list_offsets_request);
    request->replica_id = -1;
    wire_array(arena, &request->topics, list_offsets_request_topic, 1);
    request->topics.items[0].name = STR(UNCLEAN_TOPIC);
    wire_array(arena, &request->topics.items[0].partitions, list_offsets_request_partition, 1);
    request->topics.items[0].partitions.items[0].current_leader_epoch = self->consumer.epoch;
    request->topics.items[0].partitions.items[0].timestamp = -2;

    peer_call(peer, &(struct call){on_earliest, &self->consumer, API_LIST_OFFSETS, 7, UNCLEAN_CALL_MS},
              request);
}

void unclean_consume(struct unclean_client *self, struct arena *arena)
{
    struct unclean_consumer *consumer = &self->consumer;
    struct world *world = self->truth->world;
    struct peer *peer = client_peer(&self->client, self->leader);

    /* During a pause the new leader's log grows past the position, and may be uploaded or compacted. */
    if (consumer->epoch != self->epoch && world_chance(world, 300))
        consumer->paused_until_ms = client_now(&self->client) + world_between(world, 0, 10000);
    if (consumer->epoch != self->epoch && consumer->last)
        consumer->position = consumer->last->batch.next;
    consumer->epoch = self->epoch;
    if (client_now(&self->client) < consumer->paused_until_ms && (!world->quiet || self->truth->outage))
        return;

    consumer->is_waiting = true;
    if (consumer->needs_reset || (!world->quiet && world_chance(world, 5)))
        reset(self, peer, arena);
    else if (consumer->validates && consumer->last && consumer->validated != consumer->epoch)
        validate(self, peer, arena);
    else
        fetch(self, peer, arena);
}
