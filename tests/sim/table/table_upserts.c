/*
 * table_upserts.c - compares an upsert table with a map from each key to its latest record; see table.h.
 *
 *   W8  at each commit, the rows that no delete file names are those of the map, which has the records that
 *       the table's positions have passed. A tombstone leaves no row, and each value without a key has one
 *   W9  with max.compaction.lag.ms, a deleted or replaced row leaves every data file in the store
 *
 * The map has a key's last record in each partition, and the one with the latest timestamp counts. The result
 * depends on the order of reading only in the cases of may_have_yielded(). There any last record may count.
 */
#include "broker/base/metadata/deleted_topics.h"
#include "common/minmax.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/table/table.h"
#include "tests/sim/tier/store.h"

enum { US_PER_MS = 1000, POLL_US = 1000000 };

struct taken_record {
    int64_t offset, timestamp;
    int64_t sequence; /* Of the commit that has taken it. 0: there is no such record. */
};

struct key_in_partition {
    int32_t partition;
    struct taken_record row;       /* The last record, unless that is certain to be a tombstone. */
    struct taken_record tombstone; /* After it. Of several, the latest timestamp and the first commit. */
    bool is_certain;  /* The table has read one of the two. Compaction may have removed a tombstone. */
    int64_t least_ms; /* The last record that the table has read has at least this timestamp... */
    int64_t peak_ms;  /* ...and none has had a later one than this. */
};

struct mapped_key {
    VEC(struct key_in_partition) partitions;
    int64_t live_sequence; /* Of the last commit in which it had a row. */
};

/* ---- the map ---- */

/* No other record has the key of one without a key. */
static struct mapped_key *key_at(struct checked_table *table, const struct sent_record *sent)
{
    const uintptr_t identity[2] = {0, (uintptr_t)sent};
    struct str name = sent->key.size >= 0 ? sent->key : (struct str){(const char *)identity, sizeof identity};
    struct mapped_key *key = map_get_str(&table->keys, name);

    if (!key) {
        key = mem_zalloc(sizeof *key);
        map_put_str(&table->keys, name, key);
    }
    return key;
}

static struct key_in_partition *part_of(struct mapped_key *key, int32_t partition)
{
    for (size_t i = 0; i < key->partitions.count; i++)
        if (key->partitions.items[i].partition == partition)
            return &key->partitions.items[i];

    vec_push(&key->partitions, ((struct key_in_partition){.partition = partition, .least_ms = INT64_MAX}));
    return &vec_last(&key->partitions);
}

void table_map_take(struct checked_table *table, struct table_row at, const struct sent_record *sent,
                    bool is_certain)
{
    struct key_in_partition *part = part_of(key_at(table, sent), at.partition);
    const struct taken_record taken = {at.offset, sent->timestamp, table->record.commit.sequence};
    bool deletes = sent->value.size < 0;
    verify(is_certain || deletes);

    if (is_certain) {
        part->row = deletes ? (struct taken_record){0} : taken;
        part->tombstone = (struct taken_record){0};
        part->least_ms = INT64_MAX;
        part->is_certain = true;
    }
    if (deletes && !part->tombstone.sequence)
        part->tombstone = taken;
    if (deletes)
        part->tombstone.timestamp = max_of(part->tombstone.timestamp, taken.timestamp);

    part->least_ms = min_of(part->least_ms, taken.timestamp);
    part->peak_ms = max_of(part->peak_ms, taken.timestamp);
}

void table_map_free(struct checked_table *table)
{
    struct mapped_key *key;
    for (size_t at = 0; map_next(&table->keys, &at, (void *)&key);)
        vec_free(&key->partitions);
    map_free_with_values(&table->keys);
}

/* ---- W8 ---- */

/*
 * A record with this timestamp may have lost to a later one, which has then given way to an earlier one:
 * either to the next in its own partition, or, as a tombstone that the table no longer remembers, to a record
 * that a later commit has taken.
 */
static bool may_have_yielded(const struct mapped_key *key, int64_t timestamp, struct taken_record winner)
{
    for (size_t i = 0; i < key->partitions.count; i++) {
        const struct key_in_partition *part = &key->partitions.items[i];
        bool may_be_forgotten = part->tombstone.sequence && part->tombstone.sequence < winner.sequence;
        if (part->peak_ms >= timestamp && (part->least_ms < timestamp || may_be_forgotten))
            return true;
    }
    return false;
}

static bool may_count(const struct mapped_key *key, struct taken_record record)
{
    for (size_t i = 0; i < key->partitions.count; i++) {
        const struct key_in_partition *part = &key->partitions.items[i];
        if (part->is_certain && part->least_ms > record.timestamp &&
            !may_have_yielded(key, part->least_ms, record))
            return false;
    }
    return record.sequence != 0;
}

_Noreturn static void fail_row(const struct world *world, const struct checked_table *table, const char *what,
                               struct table_row row)
{
    world_fail(world, "W8", "commit %lld of %s %s: offset %lld of partition %d",
               (long long)table->record.commit.sequence, table->prefix, what, (long long)row.offset,
               row.partition);
}

static void check_live_row(struct world *world, struct checked_table *table, struct table_row row)
{
    const struct sent_record *sent =
        table_sent_record(world, (struct place){table->record.topic_id, row.partition}, row.offset);
    if (!sent)
        fail_row(world, table, "has a row for no record", row);

    struct mapped_key *key = key_at(table, sent);
    struct taken_record last = part_of(key, row.partition)->row;
    if (key->live_sequence == table->record.commit.sequence)
        fail_row(world, table, "has a second row for a key", row);
    if (last.offset != row.offset || !may_count(key, last))
        fail_row(world, table, "has a row that is deleted or replaced", row);
    key->live_sequence = table->record.commit.sequence;
}

static void check_absent_key(const struct world *world, const struct checked_table *table,
                             const struct mapped_key *key)
{
    const struct key_in_partition *latest = &key->partitions.items[0];
    for (size_t i = 0; i < key->partitions.count; i++) {
        const struct key_in_partition *part = &key->partitions.items[i];
        if (may_count(key, part->tombstone))
            return;
        if (part->row.timestamp > latest->row.timestamp)
            latest = part;
    }
    fail_row(world, table, "lacks a key's row",
             (struct table_row){.partition = latest->partition, .offset = latest->row.offset});
}

void table_check_live_rows(struct world *world, struct checked_table *table)
{
    const struct mapped_key *key;
    if (table->has_unseen_records)
        return;

    for (size_t f = 0; f < table->files.count; f++) {
        const struct table_rows *rows = &table->files.items[f]->rows;
        for (size_t i = 0; i < rows->list.count; i++)
            if (table_row_is_live(table, &rows->list.items[i]))
                check_live_row(world, table, rows->list.items[i]);
            else
                world_exercise(world, WITH_UPSERTS);
    }

    for (size_t at = 0; map_next(&table->keys, &at, (void *)&key);)
        if (key->live_sequence != table->record.commit.sequence)
            check_absent_key(world, table, key);
}

/* ---- W9 ---- */

struct row_name {
    int64_t partition, offset;
};

static struct map live_rows_of(const struct checked_table *table)
{
    struct map live = {0};
    for (size_t f = 0; f < table->files.count; f++) {
        const struct table_rows *rows = &table->files.items[f]->rows;
        for (struct table_row *row = rows->list.items; row < rows->list.items + rows->list.count; row++)
            if (table_row_is_live(table, row))
                map_put(&live, &(struct row_name){row->partition, row->offset}, sizeof(struct row_name), row);
    }
    return live;
}

/* It also reads the files that no commit has named. */
static bool is_erased(const struct world *world, const struct checked_table *table, struct buf *why)
{
    struct map live = live_rows_of(table);
    const char *key = table->prefix;

    while (!why->size && (key = table_store_key_after(world, key)) && text_starts_with(key, table->prefix)) {
        struct object_name name;
        struct table_rows rows = {0};
        if (!object_name_parse(key + strlen(table->prefix), &name) || name.kind != OBJECT_DATA)
            continue;

        table_read_rows(world, key, &rows);
        for (size_t i = 0; i < rows.list.count && !why->size; i++) {
            const struct row_name row = {rows.list.items[i].partition, rows.list.items[i].offset};
            if (!map_get(&live, &row, sizeof row))
                buf_printf(why, "%s still has the deleted row of offset %lld of partition %lld", key,
                           (long long)row.offset, (long long)row.partition);
        }
        vec_free(&rows.list);
    }

    map_free(&live);
    return !why->size;
}

static bool are_all_erased(const struct world *world, struct buf *why)
{
    const struct image *image = brokers_image(world);
    const struct checked_table *table;
    struct table_record record;
    why->size = 0;

    for (size_t at = 0; image_next_table(image, &at, &record);) {
        table = map_get(&world->truth->tables->tables, &record.id, sizeof record.id);
        bool has_deadline = table_status_of(image, &record) == TABLE_ACTIVE && table->state &&
                            state_has_upserts(table->state);
        if (has_deadline && !is_erased(world, table, why))
            return false;
    }
    return true;
}

/* The time for the configs is that of the manual. A writer may also be waiting to try again, or for a hold.
 */
void table_await_erasure(struct world *world, void (*get_well)(struct world *world))
{
    enum { SNAPSHOT_WAITS = 3, RUNS = 4, RETRY_MS = 30000, SLACK_MS = 10000 };
    const struct table_plan *plan = &world->plan.tables;
    if (!plan->erasure_ms)
        return;

    int64_t ms = plan->erasure_ms / 2 + SNAPSHOT_WAITS * plan->snapshot_ms + RUNS * plan->interval_ms;
    int64_t until_us = world->now_us + (ms + RETRY_MS + MOVE_DELAY_MS + SLACK_MS) * US_PER_MS;
    struct buf why = {0};

    while (!are_all_erased(world, &why) && world->now_us < until_us)
        world_run(world, world->now_us + POLL_US);
    if (why.size && !table_clock_may_be_back(world) && !table_hold_may_last(world))
        world_fail(world, "W9", "%.*s", STR_ARG(buf_text(&why)));
    buf_free(&why);
    get_well(world);
}
