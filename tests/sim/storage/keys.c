/*
 * keys.c - see keys.h.
 *
 *   D3  the last tombstone of a key and each transaction marker stay for delete.retention.ms, less the
 *       difference between the replicas' clocks
 */
#include "tests/sim/storage/keys.h"

#include "common/crc32c.h"
#include "protocol/record_iter.h"
#include "tests/sim/excuses.h"
#include "tests/sim/storage/cleaned.h"

void keys_free(struct history *history)
{
    cleaned_free(history);
    vec_free(&history->records);
    vec_free(&history->latest);
    map_free(&history->keys);
}

static uint32_t number_of(struct history *history, struct bytes key)
{
    size_t size = key.size > 0 ? (size_t)key.size : 0;
    uintptr_t number = (uintptr_t)map_get(&history->keys, key.data, size);
    if (!number) {
        if (history->latest.count == 0)
            vec_push(&history->latest, -1);
        number = history->latest.count;
        vec_push(&history->latest, -1);
        map_put(&history->keys, key.data, size, (void *)number);
    }
    return (uint32_t)number;
}

static uint32_t crc_of(const struct record *record)
{
    return crc32c(0, record->rest.data, (size_t)record->rest.size);
}

static void note_latest(struct history *history, int64_t from, int64_t to)
{
    for (int64_t offset = from; offset < to && offset < (int64_t)history->records.count; offset++) {
        uint32_t key = history->records.items[offset].key;
        if (key && history->latest.items[key] < offset)
            history->latest.items[key] = offset;
    }
}

void keys_note(struct history *history, const struct record_batch *batch)
{
    struct record_iter iter;
    struct record record;
    bool is_marker = batch->attributes & BATCH_CONTROL;
    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && record_next(&iter, &record)) {
        while ((int64_t)history->records.count < record.offset)
            vec_push(&history->records, (struct keyed){0});
        vec_push(&history->records, ((struct keyed){.key = is_marker ? 0 : number_of(history, record.key),
                                                    .crc = crc_of(&record),
                                                    .is_tombstone = record.value.size < 0,
                                                    .is_marker = is_marker,
                                                    .producer_id = batch->producer_id}));
    }
    record_iter_free(&iter);
    if (!(batch->attributes & BATCH_TRANSACTIONAL))
        note_latest(history, batch->base_offset, batch_next_offset(batch));
}

void keys_decided(struct history *history, const struct committed *batch)
{
    if (batch->fate == FATE_COMMITTED)
        note_latest(history, batch->base, batch->next);
    else
        for (int64_t offset = batch->base; offset < batch->next && offset < (int64_t)history->records.count;
             offset++)
            history->records.items[offset].key = 0;
}

struct keyed keys_at(const struct history *history, int64_t offset)
{
    return offset < (int64_t)history->records.count ? history->records.items[offset] : (struct keyed){0};
}

bool keys_is_last_tombstone(const struct history *history, int64_t offset)
{
    struct keyed known = keys_at(history, offset);
    return known.is_tombstone && known.key && history->latest.items[known.key] == offset;
}

bool keys_may_miss(const struct history *history, int64_t offset)
{
    if (offset >= (int64_t)history->records.count)
        return history->compacted;
    uint32_t key = history->records.items[offset].key;
    return !key || history->latest.items[key] > offset ||
           (offset < history->horizon_end && keys_is_last_tombstone(history, offset));
}

/* All in between must have been written again later. */
static void check_gap(const struct world *world, const struct history *history, int64_t from, int64_t to,
                      const char *who)
{
    for (int64_t offset = from; offset < to && offset < (int64_t)history->records.count; offset++) {
        bool has_horizon =
            history->records.items[offset].is_marker || keys_is_last_tombstone(history, offset);
        if (offset < history->allowed_start)
            continue;

        if (has_horizon && offset >= history->horizon_end)
            world_fail(world, "D3",
                       "%s: %s lacks the tombstone or marker at %lld before delete.retention.ms has passed",
                       history->name, who, (long long)offset);
        if (!keys_may_miss(history, offset))
            world_fail(world, "C1", "%s: %s misses the record at %lld, and it is the last one of its key",
                       history->name, who, (long long)offset);
    }
}

void keys_check(const struct world *world, const struct history *history, int64_t from,
                const struct record_batch *batch, const char *who)
{
    struct record_iter iter;
    struct record record;
    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && record_next(&iter, &record)) {
        if (excused(record.offset >= (int64_t)history->records.count,
                    "C2: a leader may have committed unseen records"))
            break; /* Its leader died before it was seen. */
        const struct keyed *known = &history->records.items[record.offset];
        if (known->crc != crc_of(&record))
            world_fail(world, "C2", "%s: %s has another record at %lld than was committed there",
                       history->name, who, (long long)record.offset);
        check_gap(world, history, from, record.offset, who);
        from = record.offset < from ? from : record.offset + 1;
    }
    record_iter_free(&iter);
    check_gap(world, history, from, batch_next_offset(batch), who);
}
