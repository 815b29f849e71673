/* producers.c - see producers.h. */
#include "storage/producers.h"

#include "common/bugs.h"
#include "protocol/kafka_error.h"
#include "protocol/record_iter.h"

struct producer *producers_find(const struct producers *producers, int64_t id)
{
    return map_get_int(&producers->by_id, id);
}

static bool follows(int32_t last, int32_t next)
{
    if (has_bug(BUG_GAP_ACCEPTED))
        return next > last;
    return next == (last == INT32_MAX ? 0 : last + 1);
}

int16_t producers_check(const struct producers *producers, const struct record_batch *batch,
                        const struct producer_batch **duplicate)
{
    *duplicate = NULL;
    const struct producer *producer = producers_find(producers, batch->producer_id);
    if (!producer || producer->epoch < 0)
        return KE_NONE; /* Whatever it wrote is long gone: any sequence may begin. */
    if (batch->producer_epoch < producer->epoch)
        return KE_INVALID_PRODUCER_EPOCH;
    if (producer->txn_first_offset >= 0 && !(batch->attributes & BATCH_TRANSACTIONAL))
        return KE_INVALID_TXN_STATE; /* Under a later epoch it would keep the marker out. */
    if (batch->producer_epoch > producer->epoch)
        return batch->base_sequence == 0 ? KE_NONE : KE_OUT_OF_ORDER_SEQUENCE_NUMBER;

    int32_t last = (int32_t)(((int64_t)batch->base_sequence + batch->last_offset_delta) & INT32_MAX);
    for (int32_t i = 0; i < producer->batch_count; i++)
        if (producer->batches[i].first_sequence == batch->base_sequence &&
            producer->batches[i].last_sequence == last) {
            *duplicate = &producer->batches[i];
            return KE_NONE;
        }
    int32_t before = producer->batch_count ? producer->batches[producer->batch_count - 1].last_sequence : -1;
    return follows(before, batch->base_sequence) ? KE_NONE : KE_OUT_OF_ORDER_SEQUENCE_NUMBER;
}

void producers_doubt(struct producers *producers, int64_t id, int64_t expired_ms)
{
    struct producer *producer = producers_find(producers, id);
    if (producer && producer->batch_count && producer->txn_first_offset < 0)
        producer->outdated = producer->last_ms < expired_ms &&
                             producer->batches[producer->batch_count - 1].last_offset < producers->gap_end;
}

bool producers_lack(const struct producers *producers, const struct record_batch *batch)
{
    const struct producer *producer = producers_find(producers, batch->producer_id);
    if (!producer || producer->epoch < 0)
        return true;
    if (producer->epoch != batch->producer_epoch)
        return false;
    return producer->batch_count == 0 ||
           (producer->outdated &&
            batch->base_sequence > producer->batches[producer->batch_count - 1].last_sequence);
}

int16_t producers_check_marker(const struct producers *producers, int64_t id, int16_t epoch, bool raised,
                               int32_t coordinator_epoch)
{
    const struct producer *producer = producers_find(producers, id);
    if (!producer)
        return KE_NONE;
    bool duplicate = raised && epoch == producer->epoch && producer->txn_first_offset >= 0;
    if ((epoch < producer->epoch && !has_bug(BUG_STALE_PRODUCER)) ||
        (duplicate && !has_bug(BUG_MARKER_ENDS_NEXT)))
        return KE_INVALID_PRODUCER_EPOCH;
    bool fenced = coordinator_epoch < producer->coordinator_epoch && !has_bug(BUG_STALE_COORDINATOR);
    return fenced ? KE_TRANSACTION_COORDINATOR_FENCED : KE_NONE;
}

static struct producer *find_or_add(struct producers *producers, int64_t id)
{
    struct producer *producer = producers_find(producers, id);
    if (!producer) {
        producer = mem_zalloc(sizeof *producer);
        *producer = (struct producer){.id = id, .epoch = -1, .coordinator_epoch = -1, .txn_first_offset = -1};
        map_put_int(&producers->by_id, id, producer);
    }
    return producer;
}

void producers_open_txn(struct producers *producers, struct producer *producer, int64_t first_offset)
{
    producer->txn_first_offset = first_offset;
    size_t at = producers->open.count;
    vec_push(&producers->open, ((struct open_txn){producer->id, first_offset}));
    for (; at > 0 && producers->open.items[at - 1].first_offset > first_offset; at--) {
        struct open_txn later = producers->open.items[at - 1];
        producers->open.items[at - 1] = producers->open.items[at];
        producers->open.items[at] = later;
    }
}

static void close_txn(struct producers *producers, struct producer *producer)
{
    producer->txn_first_offset = -1;
    for (size_t i = 0; i < producers->open.count; i++)
        if (producers->open.items[i].producer_id == producer->id) {
            vec_remove(&producers->open, i);
            return;
        }
}

static void note_data(struct producers *producers, struct producer *producer,
                      const struct record_batch *batch)
{
    if (batch->producer_epoch != producer->epoch) {
        producer->epoch = batch->producer_epoch;
        producer->batch_count = 0;
    }
    if (producer->batch_count == PRODUCER_WINDOW) {
        memmove(producer->batches, producer->batches + 1,
                (PRODUCER_WINDOW - 1) * sizeof producer->batches[0]);
        producer->batch_count--;
    }
    producer->batches[producer->batch_count++] = (struct producer_batch){
        .first_sequence = batch->base_sequence,
        .last_sequence = (int32_t)(((int64_t)batch->base_sequence + batch->last_offset_delta) & INT32_MAX),
        .last_offset = batch_last_offset(batch),
        .offset_delta = batch->last_offset_delta,
        .timestamp = batch->max_timestamp,
    };
    if ((batch->attributes & BATCH_TRANSACTIONAL) && producer->txn_first_offset < 0)
        producers_open_txn(producers, producer, batch->base_offset);
}

bool producers_note(struct producers *producers, const struct record_batch *batch, int64_t heard_ms,
                    struct ended_txn *ended)
{
    struct txn_marker marker = {0};
    bool is_control = batch->attributes & BATCH_CONTROL;
    if (batch->producer_id < 0 || (is_control && !txn_marker_read(batch, &marker)))
        return false;
    struct producer *producer = find_or_add(producers, batch->producer_id);
    if (!is_control || batch->max_timestamp >= 0) /* A marker that a mirror puts into a gap has no time. */
        producer->last_ms = batch->max_timestamp;
    producer->heard_ms = heard_ms;
    producer->outdated = false;
    if (!is_control) {
        if (batch->base_sequence >= 0) {
            note_data(producers, producer, batch);
        } else if (batch->attributes & BATCH_TRANSACTIONAL) { /* A coordinator writes for the producer. */
            producer->epoch = batch->producer_epoch;
            if (producer->txn_first_offset < 0)
                producers_open_txn(producers, producer, batch->base_offset);
        }
        return false;
    }
    if (batch->producer_epoch > producer->epoch) {
        producer->epoch = batch->producer_epoch;
        producer->batch_count = 0;
    }
    producer->coordinator_epoch = marker.coordinator_epoch;
    if (producer->txn_first_offset < 0)
        return false;
    *ended = (struct ended_txn){.producer_id = producer->id,
                                .first_offset = producer->txn_first_offset,
                                .last_offset = batch->base_offset,
                                .aborted = !marker.commit};
    close_txn(producers, producer);
    /* Those that ended before are listed already, and can be a million when a log is replayed. */
    int64_t unstable = producers->open.count ? producers->open.items[0].first_offset : INT64_MAX;
    ended->stable_offset = unstable < batch->base_offset ? unstable : batch->base_offset + 1;
    if (!producers->ends_known)
        vec_push(&producers->unreplicated, *ended);
    return true;
}

/* The replay at a start, or a long wait for replicas, may have taken megabytes. */
static void give_room_back(struct producers *producers)
{
    enum { SPARE = 64 };
    size_t enough = producers->unreplicated.count + SPARE;
    if (producers->unreplicated.cap <= 4 * enough)
        return;
    producers->unreplicated.items =
        mem_realloc(producers->unreplicated.items, enough * sizeof(struct ended_txn));
    producers->unreplicated.cap = enough;
}

void producers_replicated(struct producers *producers, int64_t high_watermark)
{
    size_t gone = 0;
    while (gone < producers->unreplicated.count &&
           producers->unreplicated.items[gone].last_offset < high_watermark)
        gone++;
    if (gone) {
        producers->unreplicated.count -= gone;
        memmove(producers->unreplicated.items, producers->unreplicated.items + gone,
                producers->unreplicated.count * sizeof producers->unreplicated.items[0]);
        give_room_back(producers);
    }
}

int64_t producers_first_unstable(const struct producers *producers)
{
    int64_t first = INT64_MAX;
    for (size_t i = 0; i < producers->unreplicated.count; i++)
        if (producers->unreplicated.items[i].first_offset < first)
            first = producers->unreplicated.items[i].first_offset;
    if (producers->open.count && producers->open.items[0].first_offset < first)
        first = producers->open.items[0].first_offset;
    return first;
}

void producers_expire(struct producers *producers, int64_t last_ms, int64_t heard_ms)
{
    struct producer *producer;
    for (size_t at = 0; map_next(&producers->by_id, &at, &producer);)
        if (producer->txn_first_offset < 0 && producer->last_ms < last_ms &&
            (producer->heard_ms == 0 || producer->heard_ms < heard_ms)) {
            map_remove_int(&producers->by_id, producer->id);
            mem_free(producer);
        }
}

void producers_clear(struct producers *producers)
{
    map_free_with_values(&producers->by_id);
    vec_free(&producers->open);
    vec_free(&producers->unreplicated);
    producers->gap_end = producers->unknown_before = 0;
}

/* ---- end markers: key {int16 0, int16 type}, value {int16 0, int32 coordinator epoch} ---- */

bool txn_marker_read(const struct record_batch *batch, struct txn_marker *marker)
{
    struct record_iter iter;
    struct record record;
    if (record_iter_init(&iter, batch, 1024) || !record_next(&iter, &record)) {
        record_iter_free(&iter);
        return false;
    }
    bool good = record.key.size == 4 && record.value.size >= 6;
    uint16_t type = good ? get_be16(record.key.data + 2) : 2;
    if (type <= 1) {
        marker->commit = type == 1;
        marker->coordinator_epoch = (int32_t)get_be32(record.value.data + 2);
    }
    record_iter_free(&iter);
    return type <= 1;
}

void txn_marker_write(int64_t producer_id, int16_t epoch, struct txn_marker marker, int64_t timestamp,
                      struct buf *out)
{
    uint8_t key[4] = {0, 0, 0, marker.commit ? 1 : 0}, value[6] = {0};
    put_be32(value + 2, (uint32_t)marker.coordinator_epoch);
    struct batch_writer writer = {0};
    batch_add(&writer, &(struct record_data){
                           .timestamp = timestamp, .key = {key, sizeof key}, .value = {value, sizeof value}});
    batch_finish(&writer,
                 &(struct batch_meta){.attributes = BATCH_TRANSACTIONAL | BATCH_CONTROL,
                                      .producer_id = producer_id,
                                      .producer_epoch = epoch,
                                      .base_sequence = -1},
                 out);
    buf_free(&writer.records);
}
