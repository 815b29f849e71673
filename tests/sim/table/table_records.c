/* table_records.c - makes the records of table_records.h, and keeps the committed ones. */
#include "protocol/record_iter.h"
#include "tests/sim/table/table.h"

enum { SHARED_KEY_ONE_IN = 4, KEYLESS_ONE_IN = 40, KEYS_OF_PARTITION = 1000000, STREAM = 0x7265636f };

typedef VEC(const struct sent_record *) sent_records;

static struct table_records *records_of(const struct world *world)
{
    return world->truth->tables ? world->truth->tables->records : NULL;
}

void table_records_begin(struct world *world)
{
    if (!plan_has(&world->plan, WITH_UPSERTS) && !plan_has(&world->plan, WITH_TABLE_SCHEMAS))
        return;

    struct table_records *self = world->truth->tables->records = mem_zalloc(sizeof *self);
    self->world = world;
    self->prng.state = world->plan.tables.seed ^ STREAM;
    table_schemas_begin(self);
}

void table_records_end(struct world *world)
{
    struct table_records *self = records_of(world);
    sent_records *records;
    if (!self)
        return;

    for (size_t at = 0; map_next(&self->partitions, &at, (void *)&records);)
        mem_free((void *)records->items);
    map_free_with_values(&self->partitions);
    map_free(&self->values);
    buf_free(&self->key);
    buf_free(&self->value);
    arena_free(&self->arena);
    mem_free(self);
}

/* ---- producing ---- */

static struct bytes bytes_of(const struct buf *buf)
{
    return (struct bytes){buf->data, (int32_t)buf->size};
}

/* A compacted topic refuses a record without a key. */
static struct bytes make_key(struct table_records *self, int32_t partition, int key)
{
    const struct plan *plan = &self->world->plan;
    if (!plan->compact && prng_below(&self->prng, KEYLESS_ONE_IN) == 0)
        return (struct bytes){NULL, -1};

    if (prng_below(&self->prng, SHARED_KEY_ONE_IN) > 0)
        key += (partition + 1) * KEYS_OF_PARTITION;
    self->key.size = 0;
    buf_printf(&self->key, plan_has(plan, WITH_TABLE_SCHEMAS) ? JSON_KEY_HEAD "%d}" : "k%d", key);
    return bytes_of(&self->key);
}

static void change_value(struct table_records *self, const char *topic, struct bytes *value)
{
    struct sent_value made = {.serial = (int64_t)self->values.count};
    int index = 0;
    while (strcmp(plan_topic(index), topic) != 0)
        index++;
    if (!table_schemas_make(self, index, &made))
        return;

    map_put_str(&self->values, buf_text(&self->value),
                memcpy(arena_alloc(&self->arena, sizeof made), &made, sizeof made));
    *value = bytes_of(&self->value);
}

/* In a compacted topic the producer itself makes the tombstones, whose expiry is checked too. */
void table_change_record(struct world *world, const struct known *known, int key, bool is_first,
                         struct record_data *record)
{
    struct table_records *self = records_of(world);
    if (!self)
        return;

    if (plan_has(&world->plan, WITH_UPSERTS))
        record->key = make_key(self, known->place.index, key);
    if (!is_first && (int)prng_below(&self->prng, 100) < world->plan.tables.tombstone_percent)
        record->value.size = -1;
    if (record->value.size >= 0 && plan_has(&world->plan, WITH_TABLE_SCHEMAS))
        change_value(self, known->topic, &record->value);
}

/* ---- what is committed ---- */

void table_note_batch(struct world *world, const struct history *history, const struct record_batch *batch)
{
    struct table_records *self = records_of(world);
    if (!self || !plan_has_topic(history->topic) || (batch->attributes & BATCH_CONTROL))
        return;

    sent_records *records = map_get(&self->partitions, &history->place, sizeof history->place);
    if (!records) {
        records = mem_zalloc(sizeof *records);
        map_put(&self->partitions, &history->place, sizeof history->place, records);
    }

    struct record_iter iter;
    struct record record;
    enum err err = record_iter_init(&iter, batch, BATCH_UNPACKED_MAX);
    while (!err && record_next(&iter, &record)) {
        struct sent_record *sent = arena_alloc(&self->arena, sizeof *sent);
        *sent = (struct sent_record){.key = arena_str(&self->arena, str_of_bytes(record.key)),
                                     .value = arena_str(&self->arena, str_of_bytes(record.value)),
                                     .timestamp = record.timestamp,
                                     .made = map_get_str(&self->values, str_of_bytes(record.value))};

        while ((int64_t)records->count < record.offset)
            vec_push(records, NULL);
        vec_push(records, sent);
    }
    record_iter_free(&iter);
}

const struct sent_record *table_sent_record(const struct world *world, struct place place, int64_t offset)
{
    const struct table_records *self = records_of(world);
    const sent_records *records = self ? map_get(&self->partitions, &place, sizeof place) : NULL;
    return records && offset >= 0 && offset < (int64_t)records->count ? records->items[offset] : NULL;
}
