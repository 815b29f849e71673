/* feed.c - see feed.h. */
#include "tests/sim/api/feed.h"

#include "tests/sim/api/fetch_plan.h"
#include "tests/sim/broker.h"
#include "tests/sim/excuses.h"
#include "tests/sim/storage/deletions.h"
#include "tests/sim/tier/tier.h"
#include "tests/sim/txn/ledger.h"

enum { CALL_MS = 5000, WAIT_MS = 300, RETRY_MS = 50, LANE_MAX = FEED_PARTITIONS_MAX, FOLLOWER_MS = 8000 };

struct asked {
    struct feed *feed;
    int32_t node;
    int64_t at_us;
    const struct lane *lanes[LANE_MAX];
    int64_t next[LANE_MAX];
    bool is_follower[LANE_MAX];
    size_t count;
};

struct lane *feed_find(const struct client *client, struct uuid topic_id, int32_t index)
{
    for (size_t i = 0; i < client->partitions.count; i++) {
        const struct place *place = &client->partitions.items[i]->place;
        if (uuid_eq(place->topic_id, topic_id) && place->index == index)
            return client->partitions.items[i]->state;
    }
    return NULL;
}

/* ---- what comes ---- */

/*
 * What clients do who read committed data only: a producer's records are passed over from where the broker
 * says that an aborted transaction begins until its marker.
 */
static bool is_hidden(const struct fetch_response_partition *partition, int64_t from,
                      const struct record_batch *batch, struct map *aborted)
{
    for (int32_t i = 0; i < partition->aborted_transactions.count; i++) {
        const struct fetch_response_aborted_transaction *txn = &partition->aborted_transactions.items[i];
        if (txn->first_offset >= from && txn->first_offset <= batch_last_offset(batch))
            map_put_int(aborted, txn->producer_id, aborted);
    }
    if ((batch->attributes & BATCH_CONTROL) && (batch->attributes & BATCH_TRANSACTIONAL))
        map_remove_int(aborted, batch->producer_id);
    return (batch->attributes & BATCH_TRANSACTIONAL) && map_get_int(aborted, batch->producer_id);
}

static void take_records(struct feed *feed, struct lane *lane,
                         const struct fetch_response_partition *partition)
{
    const struct records *records = &partition->records;
    struct world *world = feed->client->process.world;
    struct record_batch batch;
    struct map aborted = {0};
    for (int32_t i = 0; i < partition->aborted_transactions.count; i++)
        if (partition->aborted_transactions.items[i].first_offset < lane->next)
            map_put_int(&aborted, partition->aborted_transactions.items[i].producer_id, &aborted);
    size_t size = records->size > 0 ? (size_t)records->size : 0;
    for (size_t at = 0; at < size && !batch_view(records->data + at, size - at, &batch);
         at += (size_t)batch.size) {
        if (!batch_crc_ok(&batch)) { /* check_corrupt() has judged it. */
            lane->retry_ms = client_now(feed->client) + RETRY_MS;
            break;
        }
        bool hidden =
            batch_last_offset(&batch) >= lane->next && is_hidden(partition, lane->next, &batch, &aborted);
        tier_check_read(world, lane->known->place, &batch,
                        feed->committed_only && batch_last_offset(&batch) >= lane->next ? hidden : -1);
        if (batch_last_offset(&batch) < lane->next)
            continue; /* Read before: a fetch yields whole batches. */
        truth_read(world, lane->known->place, lane->next, &batch, feed->client->process.machine->host);
        if (feed->committed_only)
            ledger_read(world, lane->known->place, &batch, hidden, feed->client->process.machine->host);
        if (feed->on_batch)
            feed->on_batch(feed, lane, &batch);
        lane->next = batch_next_offset(&batch);
        lane->epoch = batch.leader_epoch;
    }
    map_free(&aborted);
}

/* What it wants was deleted. It goes on where the records begin, as far as anybody knows now. */
static void pass_over(struct feed *feed, struct lane *lane)
{
    const struct world *world = feed->client->process.world;
    int64_t start = tier_start(world, lane->known->place, truth_start(world, lane->known->place));
    if (start > lane->next) {
        /* ListOffsets gives an epoch too. A member commits it, which keeps the next one from a deposed
         * leader. */
        const struct committed *before = truth_batch(world, lane->known->place, start - 1);
        lane->epoch = before ? before->epoch : lane->epoch;
        lane->next = lane->passed_to = start;
    }
    lane->retry_ms = client_now(feed->client) + RETRY_MS;
}

/* pass_over() can take a consumer to an offset that no broker has told it, and that a deposed leader lacks.
 */
static bool has_passed_leader(const struct world *world, const struct lane *lane, int32_t node)
{
    return lane->passed_to > 0 && lane->next == lane->passed_to &&
           node != truth_leader(world, lane->known->place);
}

/*
 * Records can be committed after a leader of a later epoch has come and gone without them. Their epoch then
 * does not keep a consumer from that deposed leader, whose log is shorter. Kafka's would answer the same.
 */
static bool has_met_later_deposed_leader(const struct world *world, const struct lane *lane, int32_t node)
{
    const struct node *deposed = broker_node(&world->machines[node]);
    struct place place = lane->known->place;
    const struct partition *own =
        deposed ? replicas_find(&deposed->replicas, place.topic_id, place.index) : NULL;
    if (!own || !own->log || own->role != PARTITION_LEADER || node == truth_leader(world, place))
        return false;

    return lane->epoch >= 0 && lane->epoch < own->state.leader_epoch && lane->next > own->log->end_offset;
}

static void take_partition(struct feed *feed, struct lane *lane, int32_t node,
                           const struct fetch_response_partition *partition)
{
    struct world *world = feed->client->process.world;
    bool may_be_deleted =
        partition->error_code && (lane->next <= deletions_start(world, lane->known->place) ||
                                  truth_is_deleted(world, lane->known->place));
    if (partition->error_code != KE_OFFSET_OUT_OF_RANGE ||
        !excused(has_passed_leader(world, lane, node), "O3: a consumer had passed a deposed leader"))
        tier_check_error(world, lane->known->place, lane->next, partition->error_code);
    if (partition->error_code == KE_OFFSET_OUT_OF_RANGE && world->plan.trim && may_be_deleted) {
        pass_over(feed, lane);
        return;
    }
    if (partition->error_code == KE_OFFSET_OUT_OF_RANGE &&
        !excused(has_met_later_deposed_leader(world, lane, node),
                 "P11: a deposed leader of a later epoch lacks the consumer's records"))
        world_fail(world, "P11", "%s cannot read on at %lld, and %lld are committed",
                   feed->client->process.machine->host, (long long)lane->next,
                   (long long)truth_end(world, lane->known->place));
    if (partition->error_code) {
        lane->retry_ms = client_now(feed->client) + RETRY_MS;
        client_refresh(feed->client, RETRY_MS);
        return;
    }
    truth_told(world, lane->known->place, partition->high_watermark, feed->client->process.machine->host);
    take_records(feed, lane, partition);
}

/* K3: a leader in another rack redirects a consumer to a replica in the consumer's rack (KIP-392). */
static void redirect(const struct asked *asked, struct lane *lane, int32_t follower)
{
    const struct client *client = asked->feed->client;
    const struct world *world = client->process.world;
    const char *rack = fetch_plan_rack(world, client->process.machine->number);
    if (strcmp(fetch_plan_rack(world, follower), rack) != 0 ||
        strcmp(fetch_plan_rack(world, asked->node), rack) == 0)
        world_fail(world, "K3", "n%d redirects a consumer in the rack \"%s\" to n%d", asked->node, rack,
                   follower);

    lane->follower = follower;
    lane->follower_until_ms = client_now(client) + FOLLOWER_MS;
}

/* Like Kafka's consumer, it leaves it to the leader to say that an offset is out of range. */
static void take_result(const struct asked *asked, size_t index, struct lane *lane,
                        const struct fetch_response_partition *partition)
{
    struct client *client = asked->feed->client;
    bool is_missing =
        partition->error_code == KE_OFFSET_OUT_OF_RANGE || partition->error_code == KE_OFFSET_NOT_AVAILABLE;
    if (partition->error_code)
        lane->follower = 0;
    if (asked->is_follower[index] && is_missing) {
        lane->retry_ms = client_now(client) + RETRY_MS;
        client_refresh(client, RETRY_MS);
        return;
    }

    if (asked->is_follower[index] && partition->records.size > 0)
        world_exercise(client->process.world, WITH_FOLLOWER_FETCHING);
    if (partition->preferred_read_replica >= 0)
        redirect(asked, lane, partition->preferred_read_replica);
    take_partition(asked->feed, lane, asked->node, partition);
}

static int32_t source_of(const struct client *client, const struct lane *lane)
{
    return lane->follower && client_now(client) < lane->follower_until_ms ? lane->follower
                                                                          : lane->known->leader;
}

static void check_corrupt(const struct asked *asked, struct place place, const struct records *records)
{
    struct world *world = asked->feed->client->process.world;
    struct record_batch batch;

    for (int32_t at = 0;
         at < records->size && !batch_view(records->data + at, (size_t)(records->size - at), &batch);
         at += batch.size) {
        if (batch_crc_ok(&batch))
            continue;

        if (!rot_was_in(world, place)) /* If it is from the store, O3 is the better report. */
            tier_check_read(world, place, &batch, -1);
        rot_check_sent(world, place, asked->at_us);
    }
}

static void on_fetched(void *context, enum err err, void *body, struct arena *arena)
{
    struct asked *asked = context;
    struct feed *feed = asked->feed;
    struct client *client = feed->client;
    const struct fetch_response *response = body;
    (void)arena;
    feed->fetching[asked->node] = false;
    feed_session_on_response(&feed->sessions[asked->node], response);
    for (int32_t t = 0; !err && !response->error_code && t < response->topics.count; t++)
        for (int32_t p = 0; p < response->topics.items[t].partitions.count; p++) {
            const struct fetch_response_partition *partition = &response->topics.items[t].partitions.items[p];
            struct lane *lane =
                feed_find(client, response->topics.items[t].topic_id, partition->partition_index);
            check_corrupt(asked,
                          (struct place){response->topics.items[t].topic_id, partition->partition_index},
                          &partition->records);
            for (size_t i = 0; lane && i < asked->count; i++)
                if (asked->lanes[i] == lane &&
                    asked->next[i] == lane->next) /* It has not started over since. */
                    take_result(asked, i, lane, partition);
        }
    if (err && !client->process.dead) {
        for (size_t i = 0; i < client->partitions.count; i++) {
            struct lane *lane = client->partitions.items[i]->state;
            if (source_of(client, lane) == asked->node) {
                lane->retry_ms = client_now(client) + RETRY_MS;
                lane->follower = 0;
            }
        }
        client_refresh(client, RETRY_MS);
    }
    mem_free(asked);
}

/* ---- asking ---- */

static void put_lane(struct lane *lane, struct arena *arena, struct fetch_request_topic *topic,
                     int32_t max_bytes)
{
    topic->topic_id = lane->known->place.topic_id;
    wire_array(arena, &topic->partitions, fetch_request_partition, 1);
    topic->partitions.items[0].partition = lane->known->place.index;
    topic->partitions.items[0].current_leader_epoch = lane->known->epoch;
    topic->partitions.items[0].fetch_offset = lane->next;
    topic->partitions.items[0].partition_max_bytes = max_bytes;
}

static bool wants(const struct client *client, const struct lane *lane, int32_t node)
{
    return lane->next >= 0 && source_of(client, lane) == node && lane->retry_ms <= client_now(client);
}

static bool wants_any(const struct client *client, int32_t node)
{
    for (size_t i = 0; i < client->partitions.count; i++)
        if (wants(client, client->partitions.items[i]->state, node))
            return true;
    return false;
}

static void fetch_from(struct feed *feed, int32_t node)
{
    struct client *client = feed->client;
    struct world *world = client->process.world;
    if (feed->fetching[node] || !wants_any(client, node))
        return;
    struct arena arena = {0};
    struct asked *asked = mem_zalloc(sizeof *asked);
    struct fetch_request *request = wire_new(&arena, fetch_request);
    asked->feed = feed;
    asked->node = node;
    asked->at_us = world->now_us;
    wire_array(&arena, &request->topics, fetch_request_topic, (int32_t)client->partitions.count);
    for (size_t i = 0; i < client->partitions.count && asked->count < LANE_MAX; i++) {
        struct lane *lane = client->partitions.items[i]->state;
        if (!wants(client, lane, node))
            continue;
        put_lane(lane, &arena, &request->topics.items[asked->count], (int32_t)world->plan.fetch_bytes);
        asked->lanes[asked->count] = lane;
        asked->is_follower[asked->count] = node != lane->known->leader;
        asked->next[asked->count++] = lane->next;
    }
    request->topics.count = (int32_t)asked->count;
    request->max_wait_ms = WAIT_MS;
    request->min_bytes = 1;
    request->isolation_level = feed->committed_only;
    request->rack_id = str_of(fetch_plan_rack(world, client->process.machine->number));
    feed->sessions[node].world = world;
    feed->sessions[node].node = node;
    feed_session_prepare(&feed->sessions[node], request, &arena);
    feed->fetching[node] = true;
    peer_call(client_peer(client, node), &(struct call){on_fetched, asked, API_FETCH, 17, CALL_MS}, request);
    arena_free(&arena);
}

void feed_turn(struct feed *feed)
{
    for (int32_t node = 1; node <= feed->client->process.world->plan.nodes; node++)
        fetch_from(feed, node);
}
