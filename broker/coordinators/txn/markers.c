/*
 * markers.c - telling every partition of a transaction how it ended (WriteTxnMarkers).
 *
 * It begins when the decision is committed, and goes on until each partition has its marker, through changes
 * of leaders and of the coordinator. Writing one twice does no harm.
 */
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/mirrors.h"
#include "broker/base/metadata/tiers.h"
#include "broker/coordinators/coordinator/partition_key.h"
#include "broker/coordinators/txn/txn.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "messages.h"

enum { RETRY_MS = 50, DEFERRED_RETRY_MS = 500, CALL_MS = 10000 };

/* Whoever comes back finds the transaction anew: the shard may have gone, and come back. */
struct errand {
    struct shard_wait wait; /* First. */
    struct coordinators *coordinators;
    int32_t shard_index, leader_epoch;
    char *id;
    int16_t epoch;
    int32_t broker;
};

static struct errand *errand_new(const struct txn *txn)
{
    const struct shard *shard = txn->txns->shard;
    struct errand *errand = mem_zalloc(sizeof *errand);
    errand->coordinators = shard->coordinators;
    errand->shard_index = shard->partition->index;
    errand->leader_epoch = shard->leader_epoch;
    errand->id = mem_copy_str(str_of(txn->id));
    errand->epoch = txn->epoch;
    return errand;
}

/* Ends the errand. NULL: it does not matter any more. */
static struct txn *errand_done(struct errand *errand)
{
    struct shard *shard = map_get_int(&errand->coordinators->shards[COORDINATOR_TXN], errand->shard_index);
    struct txn *txn = shard && !shard->lost && !shard->loading && shard->leader_epoch == errand->leader_epoch
                          ? txn_find(shard->state, str_of(errand->id))
                          : NULL;
    if (txn && (!txn_is_ending(txn) || txn->epoch != errand->epoch))
        txn = NULL;
    mem_free(errand->id);
    mem_free(errand);
    return txn;
}

static void try_again(struct txn *txn)
{
    struct coordinators *coordinators = txn->txns->shard->coordinators;
    int64_t wait_ms = txn->is_deferred ? DEFERRED_RETRY_MS : RETRY_MS;
    if (!timer_is_set(&txn->timer))
        timer_set(coordinators->timers, &txn->timer, env_now(coordinators->env) + wait_ms);
}

static void forget(struct txn *txn, struct txn_partition *partition)
{
    uint8_t key[PARTITION_KEY_MAX];
    map_remove(&txn->partitions, key, partition_key(str_of(partition->topic), partition->partition, key));
    mem_free(partition->topic);
    mem_free(partition);
}

static struct txn_partition *find_partition(const struct txn *txn, struct str topic, int32_t index)
{
    uint8_t key[PARTITION_KEY_MAX];
    return map_get(&txn->partitions, key, partition_key(topic, index, key));
}

/* -1: nobody at the moment; -2: it was deleted. */
static int32_t leader_of(const struct image *image, const struct txn_partition *partition)
{
    const struct meta_partition *known =
        topic_partition(image_any_topic(image, str_of(partition->topic)), partition->partition);
    return known ? known->leader : -2;
}

static void take_result(struct txn *txn, struct txn_partition *partition, int16_t error)
{
    mark_if(error == KE_INVALID_PRODUCER_EPOCH, "transactions",
            "a transaction marker meets a newer producer epoch");
    mark_if(error == KE_TRANSACTION_COORDINATOR_FENCED, "transactions",
            "a marker of a replaced transaction coordinator is fenced");
    mark_if(error == KE_NOT_LEADER_OR_FOLLOWER, "transactions",
            "a transaction marker reaches a broker that does not lead");
    switch (error) {
    case KE_NONE:
    case KE_INVALID_PRODUCER_EPOCH: /* A later life of the producer is known there: this one has ended. */
    case KE_UNSUPPORTED_FOR_MESSAGE_FORMAT: forget(txn, partition); break;
    case KE_TRANSACTION_COORDINATOR_FENCED: break; /* Another coordinator is at work. */
    default: partition->marking = false; try_again(txn);
    }
}

static void on_marked(void *context, enum err err, void *body, struct arena *arena)
{
    struct errand *errand = context;
    int32_t broker = errand->broker;
    struct txn *txn = errand_done(errand);
    const struct write_txn_markers_response *response = body;
    struct txn_partition *partition;
    (void)arena;
    mark_if(!txn, "transactions", "WriteTxnMarkers ends after its coordinator or transaction");
    if (!txn)
        return;
    for (int32_t m = 0; !err && m < response->markers.count; m++)
        for (int32_t t = 0; t < response->markers.items[m].topics.count; t++) {
            const struct write_txn_markers_response_topic *topic =
                &response->markers.items[m].topics.items[t];
            for (int32_t p = 0; p < topic->partitions.count; p++) {
                partition = find_partition(txn, topic->name, topic->partitions.items[p].partition_index);
                if (partition)
                    take_result(txn, partition, topic->partitions.items[p].error_code);
            }
        }
    for (size_t at = 0; err && map_next(&txn->partitions, &at, &partition);)
        if (partition->marking && partition->broker == broker) {
            mark_reached("transactions", "WriteTxnMarkers gets no response and is retried");
            partition->marking = false;
            try_again(txn);
        }
    if (txn->partitions.count == 0)
        txn_ended(txn);
}

/* All partitions that `broker` leads, in one request. */
static void send_to(struct txn *txn, int32_t broker, const struct image *image)
{
    struct coordinators *coordinators = txn->txns->shard->coordinators;
    struct arena arena = {0};
    struct txn_partition *partition;
    struct write_txn_markers_request *request = wire_new(&arena, write_txn_markers_request);
    wire_array(&arena, &request->markers, write_txn_markers_request_marker, 1);
    struct write_txn_markers_request_marker *marker = &request->markers.items[0];
    marker->producer_id = txn->producer_id;
    marker->producer_epoch = txn->epoch;
    marker->transaction_result = txn->state == TXN_PREPARE_COMMIT;
    marker->coordinator_epoch = txn->txns->shard->leader_epoch;
    marker->transaction_version = txn->raised ? 2 : 1;
    if (image_feature(image, CAIRN_FEATURE) >= CAIRN_TIERS)
        marker->decision_timestamp = txn->update_ms;
    wire_array(&arena, &marker->topics, write_txn_markers_request_topic, (int32_t)txn->partitions.count);
    marker->topics.count = 0;
    for (size_t at = 0; map_next(&txn->partitions, &at, &partition);) {
        if (partition->marking || leader_of(image, partition) != broker)
            continue;
        struct write_txn_markers_request_topic *out = &marker->topics.items[marker->topics.count++];
        out->name = str_of(partition->topic);
        if (image_checks_nodes(image))
            out->topic_id = image_any_topic(image, out->name)->id;
        out->partition_indexes.items = &partition->partition;
        out->partition_indexes.count = 1;
        partition->marking = true;
        partition->broker = broker;
    }
    struct errand *errand = errand_new(txn);
    errand->broker = broker;
    coordinators->ask_broker(coordinators->node, broker,
                             &(struct call){on_marked, errand, API_WRITE_TXN_MARKERS, 2, CALL_MS}, request);
    arena_free(&arena);
}

static void leave_deferred(struct txn *txn, const struct image *image)
{
    struct txn_partition *partition;
    if (image->deleted.count == 0 && txn->txns->deferred_count == 0)
        return;

    for (size_t at = 0; map_next(&txn->partitions, &at, &partition);) {
        const struct topic *topic = image_any_topic(image, str_of(partition->topic));
        if (!partition->marking && topic_partition(topic, partition->partition) &&
            deferred_markers_take(txn, topic, partition->partition))
            forget(txn, partition);
    }
}

static void send_missing(struct txn *txn)
{
    const struct image *image = txn->txns->shard->coordinators->settings->image;
    struct txn_partition *partition;
    if (!txn->is_deferred && !has_bug(BUG_NAMESAKE_UNMARKED))
        txn_add_namesakes(txn, image);
    leave_deferred(txn, image);
    for (size_t at = 0; map_next(&txn->partitions, &at, &partition);) {
        int32_t leader = leader_of(image, partition);
        if (partition->marking)
            continue;
        mark_if(leader == -2, "transactions,topic-deletion",
                "a transaction ends after its topic was deleted");
        mark_if(leader == -1, "transactions", "a transaction marker waits for a partition leader");
        if (leader == -2)
            forget(txn, partition); /* And the transaction's part of it with it. */
        else if (leader < 0)
            try_again(txn);
        else
            send_to(txn, leader, image);
    }
    if (txn->partitions.count == 0)
        txn_ended(txn);
}

static void on_decided(struct shard_wait *wait, int16_t error)
{
    struct txn *txn = errand_done((struct errand *)(void *)wait);
    mark_if(error, "transactions", "a transaction's decision is not confirmed as committed");
    if (txn && !error)
        send_missing(txn);
}

void txn_mark(struct txn *txn)
{
    struct errand *errand = errand_new(txn);
    errand->wait.done = on_decided;
    coordinator_wait(txn->txns->shard, &errand->wait);
    if (has_bug(BUG_MARKERS_EARLY) && txn->partitions.count > 0)
        send_missing(txn);
}
