/* markers.c - T5 and T6; see markers.h. */
#include "tests/sim/txn/markers.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/coordinators/txn/txn.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/storage/deletions.h"

static const char state_topic[] = "__transaction_state";

struct outcome { /* What a marker and its Prepare record have in common. */
    int64_t producer_id;
    int16_t epoch;
    bool commit;
};

struct decision { /* A committed Prepare record. */
    struct outcome outcome;
    bool bumped;          /* Its producer epoch is later than that of the transaction's records. */
    int32_t completed_in; /* Coordinator epoch of the record that completes it; INT32_MAX: none yet. */
};

struct logged_id { /* A transactional id, as of its last committed record. */
    int16_t epoch;
    bool preparing;
    size_t decision; /* Index of its last one. */
};

struct producer_key {
    struct place place;
    uint8_t id[8];
};

struct logged_producer { /* In one partition, as of its last committed batch. */
    int16_t epoch;
    int32_t coordinator_epoch;
    bool open;
    bool may_expire;                     /* Its partition is subject to retention or DeleteRecords. */
    int64_t epoch_offset, marker_offset; /* Of its last batch with `epoch`, and of its last marker. */
};

struct sent_marker {
    struct outcome outcome;
    int32_t coordinator_epoch;
};

struct markers {
    VEC(struct decision) decisions;
    struct map ids;               /* Transactional id -> struct logged_id */
    struct map producers;         /* struct producer_key -> struct logged_producer */
    VEC(struct outcome) deferred; /* Their markers may be sent after the transaction is complete. */
    VEC(struct sent_marker) sent; /* In the current turn. */
};

void markers_init(struct world *world)
{
    world->truth->markers = mem_zalloc(sizeof(struct markers));
}

static void free_values(struct map *map)
{
    void *value;
    for (size_t at = 0; map_next(map, &at, &value);)
        mem_free(value);
    map_free(map);
}

void markers_free(struct world *world)
{
    struct markers *markers = world->truth->markers;
    free_values(&markers->ids);
    free_values(&markers->producers);
    vec_free(&markers->decisions);
    vec_free(&markers->deferred);
    vec_free(&markers->sent);
    mem_free(markers);
}

/* ---- decisions ---- */

static void note_state(struct markers *markers, struct str id, const struct transaction_log_value *value,
                       int32_t coordinator_epoch)
{
    struct logged_id *logged = map_get_str(&markers->ids, id);
    bool commit = value->transaction_status == TXN_PREPARE_COMMIT;
    bool preparing = commit || value->transaction_status == TXN_PREPARE_ABORT;
    if (deferred_markers_own_id(id)) {
        vec_push(&markers->deferred, ((struct outcome){value->producer_id, value->producer_epoch, commit}));
        return;
    }

    if (!logged) {
        logged = mem_zalloc(sizeof *logged);
        map_put_str(&markers->ids, id, logged);
    }
    if (preparing && !logged->preparing) {
        logged->decision = markers->decisions.count;
        vec_push(&markers->decisions,
                 ((struct decision){.outcome = {value->producer_id, value->producer_epoch, commit},
                                    .bumped = value->producer_epoch > logged->epoch,
                                    .completed_in = INT32_MAX}));
    }
    if (!preparing && logged->preparing)
        markers->decisions.items[logged->decision].completed_in = coordinator_epoch;
    logged->preparing = preparing;
    logged->epoch = value->producer_epoch;
}

static void note_states(struct markers *markers, const struct record_batch *batch)
{
    struct arena arena = {0};
    struct record_iter iter;
    struct record record;
    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && record_next(&iter, &record)) {
        if (record.value.size < 0)
            continue;
        const struct transaction_log_key *key =
            coordinator_decode(&transaction_log_key_message, record.key, &arena);
        const struct transaction_log_value *value =
            coordinator_decode(&transaction_log_value_message, record.value, &arena);
        if (key && value)
            note_state(markers, key->transactional_id, value, batch->leader_epoch);
    }
    record_iter_free(&iter);
    arena_free(&arena);
}

static bool is_same(struct outcome a, struct outcome b)
{
    return a.producer_id == b.producer_id && a.epoch == b.epoch && a.commit == b.commit;
}

static bool was_deferred(const struct markers *markers, struct outcome outcome)
{
    for (size_t i = 0; i < markers->deferred.count; i++)
        if (is_same(markers->deferred.items[i], outcome))
            return true;
    return false;
}

/* The latest one before `*index` with this outcome, which `*index` is moved to. NULL: there is none. */
static const struct decision *previous_decision(const struct markers *markers, struct outcome outcome,
                                                size_t *index)
{
    while (*index > 0) {
        const struct decision *decision = &markers->decisions.items[--*index];
        if (is_same(decision->outcome, outcome))
            return decision;
    }
    return NULL;
}

/* A coordinator that died in the middle of a turn may have committed decisions that were not seen yet. */
static bool may_lack_decisions(const struct world *world)
{
    const struct history *history;
    for (size_t at = 0; map_next(&world->truth->partitions, &at, &history);)
        if (strcmp(history->topic, state_topic) == 0 && truth_may_go_on(world, history->place))
            return true;
    return false;
}

/* A transaction is named after its producer's previous decision. */
int64_t markers_transaction_of(const struct world *world, int64_t producer_id)
{
    const struct markers *markers = world->truth->markers;
    if (may_lack_decisions(world))
        return -1;

    for (size_t i = markers->decisions.count; i-- > 0;)
        if (markers->decisions.items[i].outcome.producer_id == producer_id)
            return 2 * (int64_t)i;
    return 2 * producer_id + 1;
}

bool markers_has_commit(const struct world *world, int64_t producer_id, int64_t transaction)
{
    const struct markers *markers = world->truth->markers;
    for (size_t i = transaction % 2 ? 0 : (size_t)transaction / 2 + 1; i < markers->decisions.count; i++)
        if (markers->decisions.items[i].outcome.producer_id == producer_id)
            return markers->decisions.items[i].outcome.commit;
    return false;
}

/* ---- T5: markers that are sent ---- */

void markers_sent(const struct machine *machine, const struct write_txn_markers_request *request)
{
    for (int32_t i = 0; i < request->markers.count; i++) {
        const struct write_txn_markers_request_marker *marker = &request->markers.items[i];
        struct outcome outcome = {marker->producer_id, marker->producer_epoch, marker->transaction_result};
        vec_push(&machine->world->truth->markers->sent,
                 ((struct sent_marker){outcome, marker->coordinator_epoch}));
    }
}

void markers_watch(const struct world *world, const struct machine *machine)
{
    struct markers *markers = world->truth->markers;
    for (size_t i = 0; i < markers->sent.count; i++) {
        const struct sent_marker *sent = &markers->sent.items[i];
        size_t index = markers->decisions.count;
        const struct decision *decision = previous_decision(markers, sent->outcome, &index);
        /* A deposed coordinator does not know that its successor has completed the transaction. */
        if ((decision &&
             (decision->completed_in > sent->coordinator_epoch || was_deferred(markers, sent->outcome))) ||
            excused(may_lack_decisions(world), "T5: a coordinator may have committed unseen decisions"))
            continue;
        world_fail(world, "T5", "%s sends a marker for producer %lld, epoch %d, before its %s is committed",
                   machine->host, (long long)sent->outcome.producer_id, sent->outcome.epoch,
                   sent->outcome.commit ? "PrepareCommit" : "PrepareAbort");
    }
    markers->sent.count = 0;
}

void markers_restart(const struct world *world)
{
    world->truth->markers->sent.count = 0;
}

/* ---- T6: markers that are committed ---- */

static struct producer_key producer_key(struct place place, int64_t producer_id)
{
    struct producer_key key = {.place = place};
    put_be64(key.id, (uint64_t)producer_id);
    return key;
}

/* Was it decided to end a transaction whose records have `records_epoch` with this marker? */
static bool is_decided(const struct markers *markers, struct outcome outcome, int16_t records_epoch)
{
    const struct decision *decision;
    for (size_t index = markers->decisions.count; (decision = previous_decision(markers, outcome, &index));)
        if (records_epoch < outcome.epoch || !decision->bumped)
            return true;
    return false;
}

/* NULL: nothing. A replica never learns the epochs of markers that have expired before it copied the log, or
 * of batches below `start`.
 */
static const char *find_fault(const struct world *world, const struct logged_producer *producer,
                              const struct record_batch *batch, struct txn_marker marker,
                              const struct history *history)
{
    struct outcome outcome = {batch->producer_id, batch->producer_epoch, marker.commit};
    int64_t start = deletions_start(world, history->place);
    int64_t expired_end = world->plan.delete_retention_ms > 0 ? history->horizon_end : 0;
    if (batch->producer_epoch < producer->epoch &&
        !excused(producer->epoch_offset < start,
                 "T6: the batch with the later producer epoch may be deleted") &&
        !excused(!producer->open && producer->epoch_offset < expired_end,
                 "T6: the marker with the later producer epoch may have expired"))
        return "has a stale producer epoch";
    if (marker.coordinator_epoch < producer->coordinator_epoch &&
        !excused(producer->marker_offset < start,
                 "T6: the marker with the later coordinator epoch may be deleted") &&
        !excused(producer->marker_offset < expired_end,
                 "T6: the marker with the later coordinator epoch may have expired"))
        return "has a stale coordinator epoch";
    if (producer->open && !is_decided(world->truth->markers, outcome, producer->epoch) &&
        !excused(may_lack_decisions(world), "T6: a coordinator may have committed unseen decisions"))
        return "ends a transaction for which no such decision is committed";
    return NULL;
}

void markers_note(const struct world *world, const struct history *history, const struct record_batch *batch)
{
    struct markers *markers = world->truth->markers;
    struct txn_marker marker;
    if (strcmp(history->topic, state_topic) == 0)
        note_states(markers, batch);
    if (!(batch->attributes & BATCH_TRANSACTIONAL))
        return;
    struct producer_key key = producer_key(history->place, batch->producer_id);
    struct logged_producer *producer = map_get(&markers->producers, &key, sizeof key);
    if (!producer) {
        producer = mem_zalloc(sizeof *producer);
        producer->may_expire = world->plan.trim && !topic_is_internal(str_of(history->topic));
        map_put(&markers->producers, &key, sizeof key, producer);
    }
    producer->open |= !(batch->attributes & BATCH_CONTROL);
    if ((batch->attributes & BATCH_CONTROL) && txn_marker_read(batch, &marker)) {
        const char *fault = find_fault(world, producer, batch, marker, history);
        if (fault)
            world_fail(world, "T6",
                       "%s: the marker at %lld for producer %lld %s: producer epoch %d after %d, coordinator "
                       "epoch %d after %d",
                       history->name, (long long)batch->base_offset, (long long)batch->producer_id, fault,
                       batch->producer_epoch, producer->epoch, marker.coordinator_epoch,
                       producer->coordinator_epoch);
        producer->coordinator_epoch = marker.coordinator_epoch;
        producer->marker_offset = batch->base_offset;
        producer->open = false;
    }
    if (batch->producer_epoch >= producer->epoch) {
        producer->epoch = batch->producer_epoch;
        producer->epoch_offset = batch->base_offset;
    }
}

/* ---- markers that arrive late ---- */

/* NULL: no batch of the marker's producer is committed in that partition. */
static const struct logged_producer *find_producer(const struct world *world, int64_t producer_id,
                                                   struct str topic_name, int32_t index)
{
    const struct topic *topic = image_any_topic(brokers_image(world), topic_name);
    if (!topic)
        return NULL;
    struct producer_key key = producer_key((struct place){topic->id, index}, producer_id);
    return map_get(&world->truth->markers->producers, &key, sizeof key);
}

static bool is_fenced(const struct world *world, const struct write_txn_markers_request_marker *marker,
                      const struct logged_producer *producer)
{
    /* A partition forgets coordinator epochs by compaction and retention, and when its topic is recreated. */
    bool remembers = !world->plan.compact && !world->plan.admin && producer && !producer->may_expire;
    return producer && (producer->epoch > marker->producer_epoch ||
                        (remembers && producer->coordinator_epoch > marker->coordinator_epoch));
}

enum lateness markers_lateness(const struct world *world,
                               const struct write_txn_markers_request_marker *marker)
{
    enum lateness lateness = LATE_GUARDED;
    for (int32_t t = 0; t < marker->topics.count; t++) {
        const struct write_txn_markers_request_topic *topic = &marker->topics.items[t];
        for (int32_t p = 0; p < topic->partition_indexes.count; p++) {
            const struct logged_producer *producer =
                find_producer(world, marker->producer_id, topic->name, topic->partition_indexes.items[p]);
            if (marker->transaction_version < 2 && !is_fenced(world, marker, producer))
                return LATE_UNGUARDED;
            if (producer && producer->epoch == marker->producer_epoch &&
                (producer->open || producer->coordinator_epoch > marker->coordinator_epoch))
                lateness = LATE_CRITICAL;
        }
    }
    return lateness;
}
