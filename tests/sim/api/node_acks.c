/* node_acks.c - the acknowledgements of partition leaders and coordinators (K6, K7); see node_acks.h. */
#include "tests/sim/api/node_acks.h"

#include "broker/coordinators/txn/txn.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/facts.h"
#include "tests/sim/loops.h"
#include "tests/sim/mirror/mirror.h"
#include "tests/sim/quorum/quorum.h"
#include "tests/sim/share/takings.h"

#define TXN_TOPIC "__transaction_state"
#define SHARE_TOPIC "__share_group_state"

#define MARKER "%.*s-%d: marker of producer %lld, epoch %d, commit %d, coordinator epoch %d"
#define TXN_RECORDS "%.*s-%d: records of producer %lld"
#define TXN "transaction %.*s"
#define TXN_PARTITION "producer %lld, epoch %d has added %.*s-%d"
#define SHARE_EPOCH "state epoch %d"
#define SHARE_UPDATE "%s: update in leader epoch %d with the batches %llx"
#define SHARE_SNAPSHOT "%s: snapshot in leader epoch %d, state epoch %d"
#define DEAD_LETTERS "dead-letter partition %d: batch at %lld with CRC %x"

/* ---- transactions ---- */

static void note_txn_batch(struct world *world, const struct history *history,
                           const struct record_batch *batch)
{
    struct str topic = str_of(history->topic);
    struct txn_marker marker;
    if ((batch->attributes & BATCH_CONTROL) && txn_marker_read(batch, &marker))
        facts_add_event(world, MARKER, STR_ARG(topic), history->place.index, (long long)batch->producer_id,
                        batch->producer_epoch, marker.commit, marker.coordinator_epoch);
    else if (history->mirrored)
        facts_add_event(world, TXN_RECORDS, STR_ARG(topic), history->place.index,
                        (long long)batch->producer_id);
}

static void check_marker(const struct seen_call *call, const struct write_txn_markers_request_marker *marker,
                         const struct write_txn_markers_response_topic *topic, struct uuid topic_id,
                         struct arena *arena)
{
    long long id = marker->producer_id;
    const char *first_name = brokers_first_name(call->world, topic_id);
    struct str name = first_name ? str_of(first_name) : topic->name;
    for (int32_t p = 0; p < topic->partitions.count; p++) {
        int32_t index = topic->partitions.items[p].partition_index;

        /* Until its promotion a mirrored partition rejects a transaction's records, and needs no marker. */
        bool needs_none =
            source_topic(call->world, name) &&
            !facts_were_ever_true(call->world, arena_printf(arena, TXN_RECORDS, STR_ARG(name), index, id));
        if (topic->partitions.items[p].error_code ||
            excused(needs_none, "K6: a mirrored partition needed no marker"))
            continue;

        struct str text = arena_printf(arena, MARKER, STR_ARG(name), index, id, marker->producer_epoch,
                                       marker->transaction_result, marker->coordinator_epoch);
        facts_check(call, (struct fact_claim){.invariant = "K6", .topic = name, .text = text});
    }
}

static void check_markers(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct write_txn_markers_request *request = call->request;
    const struct write_txn_markers_response *response = body;
    for (int32_t m = 0; m < response->markers.count; m++)
        for (int32_t t = 0; t < response->markers.items[m].topics.count; t++)
            check_marker(call, &request->markers.items[m], &response->markers.items[m].topics.items[t],
                         request->markers.items[m].topics.items[t].topic_id, arena);
}

static void note_txn_state(struct world *world, int32_t leader, const struct record *record,
                           struct arena *arena)
{
    const struct transaction_log_key *key =
        coordinator_decode(&transaction_log_key_message, record->key, arena);
    if (!key)
        return;

    facts_replace(world, leader, TXN, STR_ARG(key->transactional_id));
    const struct transaction_log_value *value =
        record->value.size < 0 ? NULL
                               : coordinator_decode(&transaction_log_value_message, record->value, arena);
    if (!value || value->transaction_status != TXN_ONGOING)
        return;

    for (int32_t t = 0; t < value->transaction_partitions.count; t++)
        for (int32_t p = 0; p < value->transaction_partitions.items[t].partition_ids.count; p++)
            facts_add(world, TXN_PARTITION, (long long)value->producer_id, value->producer_epoch,
                      STR_ARG(value->transaction_partitions.items[t].topic),
                      value->transaction_partitions.items[t].partition_ids.items[p]);
}

static void check_added_topic(const struct seen_call *call,
                              const struct add_partitions_to_txn_request_transaction *txn,
                              const struct add_partitions_to_txn_response_topic_result *topic,
                              struct arena *arena)
{
    for (int32_t p = 0; p < topic->results_by_partition.count; p++) {
        struct str text = arena_printf(arena, TXN ": " TXN_PARTITION, STR_ARG(txn->transactional_id),
                                       (long long)txn->producer_id, txn->producer_epoch, STR_ARG(topic->name),
                                       topic->results_by_partition.items[p].partition_index);
        if (!topic->results_by_partition.items[p].partition_error_code)
            facts_check(call, (struct fact_claim){.invariant = "K6", .topic = STR(TXN_TOPIC), .text = text});
    }
}

static void check_added(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct add_partitions_to_txn_request *request = call->request;
    const struct add_partitions_to_txn_response *response = body;
    for (int32_t i = 0; !response->error_code && i < response->results_by_transaction.count; i++)
        for (int32_t t = 0; t < response->results_by_transaction.items[i].topic_results.count; t++)
            check_added_topic(call, &request->transactions.items[i],
                              &response->results_by_transaction.items[i].topic_results.items[t], arena);
}

/* ---- share groups ---- */

static const char *share_subject(struct str group, struct uuid topic_id, int32_t index, struct arena *arena)
{
    char id[UUID_TEXT];
    return arena_printf(arena, "share partition %.*s %s-%d", STR_ARG(group), uuid_print(topic_id, id), index)
        .data;
}

static unsigned long long hash_batch(int64_t first, int64_t last, int8_t state, int16_t deliveries)
{
    struct prng mixer = {(uint64_t)first << 40 ^ (uint64_t)last << 16 ^ (uint64_t)deliveries << 4 ^
                         (uint8_t)state};
    return prng_next(&mixer);
}

/* Requests and records have different structs with these fields. */
#define HASH_BATCH(batch) \
    hash_batch((batch).first_offset, (batch).last_offset, (batch).delivery_state, (batch).delivery_count)

static void note_share_update(struct world *world, const struct record *record, struct arena *arena)
{
    const struct share_update_key *key = coordinator_decode(&share_update_key_message, record->key, arena);
    if (!key || record->value.size < 0)
        return;

    const struct share_update_value *value =
        coordinator_decode(&share_update_value_message, record->value, arena);
    unsigned long long hash = 0;
    for (int32_t i = 0; value && i < value->state_batches.count; i++)
        hash += HASH_BATCH(value->state_batches.items[i]);
    if (value)
        facts_add_event(world, SHARE_UPDATE,
                        share_subject(key->group_id, key->topic_id, key->partition, arena),
                        value->leader_epoch, hash);
}

static void note_share_state(struct world *world, int32_t leader, const struct record *record,
                             struct arena *arena)
{
    const struct share_snapshot_key *key =
        coordinator_decode(&share_snapshot_key_message, record->key, arena);
    if (!key) {
        note_share_update(world, record, arena);
        return;
    }

    const char *subject = share_subject(key->group_id, key->topic_id, key->partition, arena);
    const struct share_snapshot_value *value =
        record->value.size < 0 ? NULL
                               : coordinator_decode(&share_snapshot_value_message, record->value, arena);
    facts_replace(world, leader, "%s", subject);
    if (value) {
        facts_add(world, SHARE_EPOCH, value->state_epoch);
        facts_add_event(world, SHARE_SNAPSHOT, subject, value->leader_epoch, value->state_epoch);
    } else {
        facts_add(world, FACT_ABSENT);
    }
}

static void claim_share_state(const struct seen_call *call, struct str text, struct str alternative)
{
    facts_check(call,
                (struct fact_claim){
                    .invariant = "K7", .topic = STR(SHARE_TOPIC), .text = text, .alternative = alternative});
}

static void check_share_written(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct write_share_group_state_request *request = call->request;
    const struct write_share_group_state_response *response = body;
    for (int32_t t = 0; t < response->results.count; t++)
        for (int32_t p = 0; p < response->results.items[t].partitions.count; p++) {
            const struct write_share_group_state_request_partition *sent =
                &request->topics.items[t].partitions.items[p];
            const char *subject =
                share_subject(request->group_id, request->topics.items[t].topic_id, sent->partition, arena);
            unsigned long long hash = 0;
            for (int32_t i = 0; i < sent->state_batches.count; i++)
                hash += HASH_BATCH(sent->state_batches.items[i]);

            if (!response->results.items[t].partitions.items[p].error_code)
                claim_share_state(
                    call, arena_printf(arena, SHARE_UPDATE, subject, sent->leader_epoch, hash),
                    arena_printf(arena, SHARE_SNAPSHOT, subject, sent->leader_epoch, sent->state_epoch));
        }
}

static void check_share_initialized(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct initialize_share_group_state_request *request = call->request;
    const struct initialize_share_group_state_response *response = body;
    for (int32_t t = 0; t < response->results.count; t++)
        for (int32_t p = 0; p < response->results.items[t].partitions.count; p++) {
            const struct initialize_share_group_state_request_partition *sent =
                &request->topics.items[t].partitions.items[p];
            const char *subject =
                share_subject(request->group_id, request->topics.items[t].topic_id, sent->partition, arena);
            if (!response->results.items[t].partitions.items[p].error_code)
                claim_share_state(call, arena_printf(arena, "%s: " SHARE_EPOCH, subject, sent->state_epoch),
                                  STR_NULL);
        }
}

static void check_share_deleted(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct delete_share_group_state_request *request = call->request;
    const struct delete_share_group_state_response *response = body;
    for (int32_t t = 0; t < response->results.count; t++)
        for (int32_t p = 0; p < response->results.items[t].partitions.count; p++) {
            const struct delete_share_group_state_response_partition *result =
                &response->results.items[t].partitions.items[p];
            const char *subject = share_subject(request->group_id, response->results.items[t].topic_id,
                                                result->partition, arena);
            if (!result->error_code)
                claim_share_state(call, arena_printf(arena, "%s: " FACT_ABSENT, subject), STR_NULL);
        }
}

static void check_dead_letters(const struct seen_call *call, const void *body, struct arena *arena)
{
    const struct produce_request *request = call->request;
    const struct produce_response *response = body;
    verify(response->topics.count == 1 && response->topics.items[0].partitions.count == 1);
    const struct produce_response_partition *result = &response->topics.items[0].partitions.items[0];
    if (result->error_code)
        return;

    const struct records *records = &request->topics.items[0].partitions.items[0].records;
    struct record_batch batch;
    enum err err = batch_view(records->data, (size_t)records->size, &batch);
    verify(!err);

    struct str text =
        arena_printf(arena, DEAD_LETTERS, result->index, (long long)result->base_offset, batch.crc);
    facts_check(call, (struct fact_claim){.invariant = "K7", .topic = STR(TAKERS_DLQ), .text = text});
}

/* ---- dispatch ---- */

int32_t node_acks_leader(const struct history *history, int32_t epoch)
{
    bool is_known = (size_t)epoch < history->leaders.count && history->leaders.items[epoch];
    return is_known ? history->leaders.items[epoch] : -1;
}

static void note_records(struct world *world, const struct history *history, const struct record_batch *batch,
                         void (*note)(struct world *, int32_t, const struct record *, struct arena *))
{
    struct arena arena = {0};
    struct record_iter iter;
    struct record record;

    enum err err = record_iter_init(&iter, batch, SIZE_MAX);
    while (!err && record_next(&iter, &record))
        note(world, node_acks_leader(history, batch->leader_epoch), &record, &arena);
    record_iter_free(&iter);
    arena_free(&arena);
}

void node_acks_note(struct world *world, const struct history *history, const struct record_batch *batch)
{
    if (batch->attributes & BATCH_TRANSACTIONAL)
        note_txn_batch(world, history, batch);
    if (batch->attributes & BATCH_CONTROL)
        return;

    if (history == &world->truth->metadata)
        note_records(world, history, batch, controller_acks_note);
    else if (strcmp(history->topic, TXN_TOPIC) == 0)
        note_records(world, history, batch, note_txn_state);
    else if (strcmp(history->topic, SHARE_TOPIC) == 0)
        note_records(world, history, batch, note_share_state);
    else if (strcmp(history->topic, TAKERS_DLQ) == 0)
        facts_add_event(world, DEAD_LETTERS, history->place.index, (long long)batch->base_offset, batch->crc);
}

static ack_check *find_check(int16_t key)
{
    switch (key) {
    case API_WRITE_TXN_MARKERS: return check_markers;
    case API_ADD_PARTITIONS_TO_TXN: return check_added;
    case API_INITIALIZE_SHARE_GROUP_STATE: return check_share_initialized;
    case API_WRITE_SHARE_GROUP_STATE: return check_share_written;
    case API_DELETE_SHARE_GROUP_STATE: return check_share_deleted;
    case API_PRODUCE: return check_dead_letters;
    case API_VOTE: return vote_calls_check;
    default: return controller_acks_find(key);
    }
}

bool node_acks_cover(int16_t key)
{
    return find_check(key) != NULL;
}

void node_acks_check(const struct seen_call *call, const void *response)
{
    struct process *process = call->world->machines[call->from].process;
    struct arena arena = {0};
    int loop = process->current_loop;

    process->current_loop = ENV_NO_LOOP; /* A checker that looks at a partition must not pause its loop. */
    find_check(call->key)(call, response, &arena);
    process->current_loop = loop;
    arena_free(&arena);
}
