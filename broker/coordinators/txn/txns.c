/* txns.c - all transactional ids of one shard: records, replay, expiry; see txn.h. */
#include "broker/base/metadata/rules.h"
#include "broker/coordinators/txn/txn.h"

#include "broker/coordinators/coordinator/shard_record.h"
#include "broker/coordinators/txn/timeout.h"
#include "broker/core/replica/wall_clock.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "messages.h"

static void put(const struct txn *txn, int16_t version, const struct transaction_log_value *value)
{
    struct transaction_log_key key = {str_of(txn->id)};
    struct shard_record record = {.key_type = &transaction_log_key_message,
                                  .key = &key,
                                  .value_type = &transaction_log_value_message,
                                  .version = version,
                                  .value = value};
    struct record_header header;
    struct buf age = {0};

    if (txn->state == TXN_ONGOING) {
        header = timeout_header(txn, &age);
        record.header = &header;
    }

    coordinator_put_record(txn->txns->shard, &record);
    buf_free(&age);
}

void txn_record(struct txn *txn)
{
    struct shard *shard = txn->txns->shard;
    struct arena arena = {0};
    struct txn_partition *partition;
    struct transaction_log_value *value = wire_new(&arena, transaction_log_value);
    if (!txn_is_ending(txn)) /* Otherwise it stays the time of the decision, which the markers carry. */
        txn->update_ms = replicas_stamp(shard->coordinators->replicas);
    value->producer_id = txn->producer_id;
    value->previous_producer_id = txn->previous_id;
    value->next_producer_id = txn->next_id;
    value->producer_epoch = txn->epoch;
    value->transaction_timeout_ms = txn->timeout_ms;
    value->transaction_status = (int8_t)txn->state;
    value->transaction_last_update_timestamp_ms = txn->update_ms;
    value->transaction_start_timestamp_ms = txn->start_ms;
    value->client_transaction_version = txn->version;
    wire_array(&arena, &value->transaction_partitions, transaction_log_value_transaction_partition,
               (int32_t)txn->partitions.count);
    value->transaction_partitions.count = 0;
    for (size_t at = 0; map_next(&txn->partitions, &at, &partition);) {
        struct transaction_log_value_transaction_partition *out =
            &value->transaction_partitions.items[value->transaction_partitions.count++];
        out->topic = str_of(partition->topic);
        out->partition_ids.items = &partition->partition;
        out->partition_ids.count = 1;
    }
    if (txn->state == TXN_EMPTY) /* Kafka's reader fails on null in any other state. */
        value->transaction_partitions.count = -1;
    /* Version 0 is what brokers before KIP-890 can read; it has no room for what came with it, which a
     * producer may still use after a downgrade. */
    bool tagged =
        txn->version >= 2 || image_feature(shard->coordinators->settings->image, "transaction.version") > 0;
    put(txn, tagged, value);
    arena_free(&arena);
}

static void forget(struct txns *txns, struct str id)
{
    struct transaction_log_key key = {id};
    coordinator_put(txns->shard, &transaction_log_key_message, &key, NULL, 0, NULL);
}

void txn_prove(struct txns *txns, struct str id)
{
    struct txn *txn = txn_find(txns, id);
    if (txn)
        txn_record(txn);
    else
        forget(txns, id);
}

static void replay_value(struct txn *txn, const struct transaction_log_value *value)
{
    txn->producer_id = value->producer_id;
    txn->previous_id = value->previous_producer_id;
    txn->next_id = value->next_producer_id;
    txn->epoch = value->producer_epoch;
    txn->last_epoch = txn->previous_id < 0                   ? -1
                      : txn->previous_id == txn->producer_id ? (int16_t)(txn->epoch - 1)
                                                             : txn->txns->shard->coordinators->last_epoch;
    txn->timeout_ms = value->transaction_timeout_ms;
    txn->version = (int8_t)value->client_transaction_version;
    txn->raised = txn->version >= 2;
    for (int32_t i = 0; i < value->transaction_partitions.count; i++) {
        const struct transaction_log_value_transaction_partition *from =
            &value->transaction_partitions.items[i];
        txn->state = TXN_ONGOING;
        for (int32_t p = 0; p < from->partition_ids.count; p++)
            txn_add_partition(txn, from->topic, from->partition_ids.items[p]);
    }
    txn->state = (enum txn_state)value->transaction_status;
    txn->start_ms = coordinator_time(value->transaction_start_timestamp_ms);
    txn->update_ms = coordinator_time(value->transaction_last_update_timestamp_ms);
}

static void replay(void *state, const struct record *record, const struct record_batch *batch)
{
    struct txns *txns = state;
    struct arena arena = coordinator_arena(record, batch);
    const struct transaction_log_key *key =
        coordinator_decode(&transaction_log_key_message, record->key, &arena);
    const struct transaction_log_value *value =
        record->value.size < 0 ? NULL
                               : coordinator_decode(&transaction_log_value_message, record->value, &arena);
    bool good =
        value && value->transaction_status >= TXN_EMPTY && value->transaction_status <= TXN_COMPLETE_ABORT;
    struct txn *old = key ? txn_find(txns, key->transactional_id) : NULL;
    if (old && (good || record->value.size < 0))
        txn_free(old);
    if (key && good) {
        struct txn *txn = txn_make(txns, key->transactional_id);
        replay_value(txn, value);
        timeout_replay(txn, record);
    }
    arena_free(&arena);
}

static void look_after(struct timer *timer)
{
    struct txns *txns = container_of(timer, struct txns, regular);
    struct coordinators *coordinators = txns->shard->coordinators;
    int64_t keep_ms = cluster_setting_int(coordinators->settings, "transactional.id.expiration.ms");
    int64_t oldest = wall_clock_for_retention(coordinators->replicas, keep_ms) - keep_ms;
    struct txn *txn;
    for (size_t at = 0; coordinator_writable(txns->shard) && map_next(&txns->by_id, &at, &txn);)
        if (txn->state != TXN_ONGOING && !txn_is_ending(txn) && txn->update_ms < oldest) {
            forget(txns, str_of(txn->id));
            txn_free(txn);
            if (coordinator_batch_is_full(txns->shard))
                coordinator_write(txns->shard);
        }
    coordinator_write(txns->shard);
    timer_set(coordinators->timers, timer,
              env_now(coordinators->env) +
                  config_int(coordinators->settings->config,
                             "transaction.remove.expired.transaction.cleanup.interval.ms"));
}

static void loaded(void *state)
{
    struct txns *txns = state;
    struct txn *txn;
    for (size_t at = 0; map_next(&txns->by_id, &at, &txn);) {
        if (txn_is_ending(txn)) {
            mark_if(txn->state == TXN_PREPARE_COMMIT, "transactions",
                    "a new coordinator resumes a transaction's commit");
            mark_if(txn->state == TXN_PREPARE_ABORT, "transactions",
                    "a new coordinator resumes a transaction's abort");
            timer_cancel(txns->shard->coordinators->timers, &txn->timer);
            if (!has_bug(BUG_MARKERS_FORGOTTEN))
                txn_mark(txn);
        } else if (txn->state == TXN_ONGOING) {
            mark_reached("transactions", "a new coordinator takes over an ongoing transaction");
            timeout_set_timer(txn);
        }
    }
    look_after(&txns->regular);
}

static void *create(struct shard *shard)
{
    struct txns *txns = mem_zalloc(sizeof *txns);
    txns->shard = shard;
    txns->regular.fire = look_after;
    return txns;
}

static void destroy(struct shard *shard, void *state)
{
    struct txns *txns = state;
    struct txn *txn;
    timer_cancel(shard->coordinators->timers, &txns->regular);
    for (size_t at = 0; map_next(&txns->by_id, &at, &txn);)
        txn_free(txn);
    map_free(&txns->by_id);
    mem_free(txns);
}

const struct coordinator_kind txn_kind = {"__transaction_state", create, destroy, replay, NULL, loaded};
