/* clean_filter.c - see clean_filter.h. */
#include "storage/clean_filter.h"

#include "common/bugs.h"

#include <stdlib.h>

static int by_producer(const void *a, const void *b)
{
    const struct last_word *left = a, *right = b;
    int by_id = (left->producer_id > right->producer_id) - (left->producer_id < right->producer_id);
    return by_id ? by_id : (left->offset > right->offset) - (left->offset < right->offset);
}

static int by_first_offset(const void *a, const void *b)
{
    int64_t left = ((const struct clean_txn *)a)->txn.first_offset;
    int64_t right = ((const struct clean_txn *)b)->txn.first_offset;
    return (left > right) - (left < right);
}

void clean_filter_init(struct clean_filter *filter, const aborted_list *aborted,
                       const struct producers *producers)
{
    const struct producer *producer;
    for (size_t at = 0; map_next(&producers->by_id, &at, &producer);) {
        for (int32_t i = 0; i < producer->batch_count; i++)
            vec_push(&filter->last_words,
                     ((struct last_word){producer->id, producer->batches[i].last_offset, producer->epoch}));
        if (!producer->batch_count)
            vec_push(&filter->last_words, ((struct last_word){producer->id, -1, producer->epoch}));
    }
    for (size_t i = 0; i < aborted->count; i++)
        vec_push(&filter->aborted, ((struct clean_txn){.txn = aborted->items[i]}));
    if (filter->last_words.count)
        qsort(filter->last_words.items, filter->last_words.count, sizeof filter->last_words.items[0],
              by_producer);
    if (filter->aborted.count)
        qsort(filter->aborted.items, filter->aborted.count, sizeof filter->aborted.items[0], by_first_offset);
}

void clean_filter_free(struct clean_filter *filter)
{
    key_map_free(&filter->keys);
    vec_free(&filter->last_words);
    vec_free(&filter->aborted);
    vec_free(&filter->index);
    vec_free(&filter->kept);
    vec_free(&filter->only);
    map_free(&filter->aborting);
    map_free(&filter->committing);
    buf_free(&filter->head);
    buf_free(&filter->records);
}

void clean_filter_rewind(struct clean_filter *filter)
{
    map_free(&filter->aborting);
    map_free(&filter->committing);
    filter->aborted_next = 0;
    filter->index.count = 0;
    filter->epoch = 0; /* There is none before it that could go on too long. */
    for (size_t i = 0; i < filter->aborted.count; i++)
        filter->aborted.items[i].seen = false;
}

/* ---- transactions ---- */

/* The aborted transaction that `batch` belongs to; NULL: none. */
static struct clean_txn *aborted_txn(struct clean_filter *filter, const struct record_batch *batch)
{
    for (; filter->aborted_next < filter->aborted.count; filter->aborted_next++) {
        struct clean_txn *next = &filter->aborted.items[filter->aborted_next];
        if (next->txn.first_offset > batch_last_offset(batch))
            break;
        map_put_int(&filter->aborting, next->txn.producer_id, next);
    }
    struct clean_txn *found = map_get_int(&filter->aborting, batch->producer_id);
    return found && found->txn.last_offset >= batch->base_offset ? found : NULL;
}

static bool is_aborted(struct clean_filter *filter, const struct record_batch *batch)
{
    if (!(batch->attributes & BATCH_TRANSACTIONAL))
        return false;
    struct clean_txn *aborted = aborted_txn(filter, batch);
    if (aborted)
        aborted->seen = true;
    else
        map_put_int(&filter->committing, batch->producer_id, filter);
    return aborted != NULL;
}

/* Is this the end of a transaction of which nothing else is left? */
static bool ends_nothing(struct clean_filter *filter, const struct record_batch *batch)
{
    struct txn_marker marker;
    if (batch->count == 0)
        return true;
    if (!txn_marker_read(batch, &marker))
        return false;
    bool seen = map_remove_int(&filter->committing, batch->producer_id) != NULL;
    struct clean_txn *aborted = marker.commit ? NULL : aborted_txn(filter, batch);
    if (aborted && aborted->seen) {
        vec_push(&filter->index, aborted->txn);
        seen = true;
    }
    if (aborted)
        map_remove_int(&filter->aborting, batch->producer_id);
    return !seen;
}

/* ---- the first pass ---- */

enum err clean_filter_note(struct clean_filter *filter, const struct record_batch *batch, int64_t from)
{
    struct record_iter iter;
    struct record record;
    if (batch->attributes & BATCH_CONTROL) {
        ends_nothing(filter, batch);
        return OK;
    }
    if (is_aborted(filter, batch))
        return OK;
    enum err err = record_iter_init_within(&iter, batch, filter->record_max);
    if (err == ERR_LIMIT)
        err = ERR_CORRUPT;
    while (!err && record_next(&iter, &record))
        if (record.offset >= from && record.key.size >= 0 &&
            !key_map_put(&filter->keys, record.key, record.offset)) {
            filter->keys_end = record.offset;
            err = ERR_LIMIT;
        }
    if (!err && iter.in.bad)
        err = ERR_CORRUPT;
    record_iter_free(&iter);
    return err;
}

/* ---- the second pass ---- */

static bool is_last_word(const struct clean_filter *filter, const struct record_batch *batch)
{
    bool control = batch->attributes & BATCH_CONTROL;
    struct last_word wanted = {.producer_id = batch->producer_id,
                               .offset = control ? -1 : batch_last_offset(batch)};
    if (batch->producer_id < 0 || filter->last_words.count == 0)
        return false;
    const struct last_word *found =
        bsearch(&wanted, filter->last_words.items, filter->last_words.count, sizeof wanted, by_producer);
    return found && (!control || found->epoch == batch->producer_epoch);
}

static bool horizon_passed(const struct clean_filter *filter, const struct record_batch *batch)
{
    return (!filter->awaited || has_bug(BUG_LAG_IGNORED)) && (batch->attributes & BATCH_DELETE_HORIZON) &&
           (batch->base_timestamp <= filter->wall_ms || has_bug(BUG_HORIZON_UNREAD));
}

static bool stays(const struct clean_filter *filter, const struct record_batch *batch,
                  const struct record *record)
{
    if (record->offset >= filter->keys_end || (batch->attributes & BATCH_CONTROL))
        return true;
    if (filter->only.count) /* A tombstone stays, since an older record of its key may. */
        return record->value.size < 0 || !offset_ranges_have(&filter->only, record->offset);
    if (record->key.size < 0) /* From the time before the topic was compacted. */
        return false;
    return record->offset - has_bug(BUG_LATEST_CLEANED) >= key_map_get(&filter->keys, record->key) &&
           (record->value.size >= 0 || !horizon_passed(filter, batch));
}

/* Only the header: offsets, sequence numbers and the largest timestamp. */
static void put_empty(const struct record_batch *batch, struct buf *out)
{
    batch_rewrite(batch,
                  &(struct batch_change){
                      .attributes = (int16_t)(batch->attributes & ~(BATCH_CODEC | BATCH_DELETE_HORIZON)),
                      .base_timestamp = -1,
                      .max_timestamp = batch->max_timestamp},
                  out);
}

/* Times stand as differences from the batch's base timestamp, whose place a delete horizon takes. That can
 * make the records longer. false: too long to be unpacked again, and nothing was put. */
static bool put_kept(struct clean_filter *filter, const struct record_batch *batch, bool set_horizon,
                     struct buf *out)
{
    struct batch_change change = {.attributes = batch->attributes,
                                  .base_timestamp = batch->base_timestamp,
                                  .max_timestamp = batch->max_timestamp,
                                  .count = (int32_t)filter->kept.count};
    if (set_horizon) {
        change.attributes |= BATCH_DELETE_HORIZON;
        change.base_timestamp = filter->delete_retention_ms < INT64_MAX - filter->wall_ms
                                    ? filter->wall_ms + filter->delete_retention_ms
                                    : INT64_MAX;
    }
    filter->records.size = 0;
    int64_t latest = -1;
    for (size_t i = 0; i < filter->kept.count; i++) {
        const struct record *record = &filter->kept.items[i];
        struct buf *head = &filter->head;
        head->size = 0;
        buf_put_u8(head, 0);
        buf_put_varint(head, (int64_t)((uint64_t)record->timestamp - (uint64_t)change.base_timestamp));
        buf_put_varint(head, has_bug(BUG_KEPT_RENUMBERED) ? (int64_t)i : record->offset_delta);
        buf_put_varint(&filter->records, (int64_t)head->size + record->rest.size);
        buf_put(&filter->records, head->data, head->size);
        buf_put(&filter->records, record->rest.data, (size_t)record->rest.size);
        if (record->timestamp > latest)
            latest = record->timestamp;
    }
    if (set_horizon && filter->records.size >= BATCH_UNPACKED_MAX)
        return false;
    if (!(batch->attributes & BATCH_APPEND_TIME))
        change.max_timestamp = latest;
    change.records = filter->records.data;
    change.size = filter->records.size;
    batch_rewrite(batch, &change, out);
    return true;
}

static enum err copy_records(struct clean_filter *filter, const struct record_batch *batch, bool set_horizon,
                             struct buf *out)
{
    struct record_iter iter;
    struct record record;
    bool tombstones = false;
    enum err err = record_iter_init_within(&iter, batch, filter->record_max);
    filter->kept.count = 0;
    while (!err && record_next(&iter, &record))
        if (stays(filter, batch, &record)) {
            tombstones |= record.value.size < 0;
            vec_push(&filter->kept, record);
        }
    if (!err && iter.in.bad)
        err = ERR_CORRUPT;
    /* The time runs from when the older records of the key are gone, which the map must have seen to. */
    set_horizon |= tombstones && batch_last_offset(batch) < filter->keys_end;
    set_horizon &= !(batch->attributes & BATCH_DELETE_HORIZON) && !filter->wall_doubted;
    if (!err && filter->kept.count == (size_t)batch->count && !set_horizon)
        buf_put(out, batch->data, (size_t)batch->size);
    else if (!err && filter->kept.count && !put_kept(filter, batch, set_horizon, out))
        put_kept(filter, batch, false, out);
    record_iter_free(&iter);
    return err;
}

enum err clean_filter_copy(struct clean_filter *filter, const struct record_batch *batch, bool last,
                           struct buf *out)
{
    bool control = batch->attributes & BATCH_CONTROL, begins_epoch = batch->leader_epoch != filter->epoch;
    bool needed = last || begins_epoch || is_last_word(filter, batch);
    bool over = control ? ends_nothing(filter, batch) : is_aborted(filter, batch);
    bool drop = control ? over && horizon_passed(filter, batch) && !needed : over;
    filter->epoch = batch->leader_epoch;

    size_t start = out->size;
    enum err err = drop || batch->count == 0 ? OK : copy_records(filter, batch, control && over, out);
    if (!err && out->size == start && needed)
        put_empty(batch, out);
    return err;
}
