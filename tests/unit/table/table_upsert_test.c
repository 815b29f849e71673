/* table_upsert_test.c - an upsert table has the latest row of each key, at a cost that follows the changes.
 */
#include "broker/services/table/key_index.h"
#include "common/prng.h"
#include "tests/unit/table/table_world.h"

#include <criterion/criterion.h>
#include <stdlib.h>

static void begin(void)
{
    table_world_begin();
    table_world.is_typed = true;
    table_world.mode = TABLE_UPSERTS;
}

TestSuite(table_upsert, .init = begin, .fini = table_world_end);

static void put(int key, int value)
{
    table_produce_keyed(avro_text("k%d", key), value ? avro_text("%d", value) : NULL);
}

static void finish_upkeep(void)
{
    while (table_upkeep(NULL) != UPKEEP_NONE)
        continue;
}

Test(table_upsert, a_record_replaces_its_keys_row_and_a_tombstone_deletes_it)
{
    put(1, 10), put(2, 20), put(3, 30), put(1, 11), put(4, 0);
    table_append();
    cr_assert_str_eq(table_live_values("_value"), "20 30 11");

    put(2, 0), put(3, 31), put(2, 22), put(1, 0);
    table_produce_keyed(NULL, "5");
    table_produce_keyed(NULL, NULL);
    table_append();
    cr_assert_str_eq(table_live_values("_value"), "31 22 5");
    cr_assert_not_null(strstr(table_values("_error"), "The record has no key"));

    struct table_totals totals = state_totals(table_world.loaded->state);
    cr_assert_eq(totals.rows - totals.deleted_rows, 3);
}

Test(table_upsert, between_partitions_the_later_timestamp_counts)
{
    const struct key_hasher hasher = {.mode = TABLE_UPSERTS};
    const struct key_entry early = key_entry_of(&hasher, STR("k"), 0, 5),
                           late = key_entry_of(&hasher, STR("k"), 1, 6),
                           later_offset = key_entry_of(&hasher, STR("k"), 1, 4);

    cr_assert(key_replaces(&late, &early) && !key_replaces(&early, &late));
    cr_assert(key_replaces(&later_offset, &late));
}

/* Each value is its key times a million, plus a serial number. */
static void check_against(const int *values, int key_count)
{
    int expected = 0, found = 0;
    for (int key = 0; key < key_count; key++)
        expected += values[key] != 0;

    char *rest = (char *)table_live_values("_value");
    for (; *rest; found++) {
        int value = (int)strtol(rest, &rest, 10);
        cr_assert_eq(value, values[value / 1000000]);
    }
    cr_assert_eq(found, expected);
}

Test(table_upsert, random_changes_give_the_rows_of_a_map)
{
    enum { KEYS_MAX = 1500 };
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct prng prng = {seed};
        int values[KEYS_MAX] = {0}, key_count = seed % 2 ? KEYS_MAX : 40, serial = 0;
        table_world_end();
        begin();
        table_world.snapshot_ms = 0;
        table_world.limits.file_rows = 20 + (int32_t)prng_below(&prng, 300);
        table_world.limits.part_keys = 8 + (int32_t)prng_below(&prng, 400);
        table_world.limits.skipped_size = (int32_t)prng_below(&prng, 5000);

        for (int commit = 0; commit < 60; commit++, table_world.now_ms += 1000) {
            for (uint64_t left = prng_below(&prng, commit % 5 ? 10 : 400); left > 0; left--) {
                int key = (int)prng_below(&prng, (uint64_t)key_count);
                values[key] = prng_below(&prng, 4) ? key * 1000000 + ++serial : 0;
                put(key, values[key]);
            }

            table_append();
            table_world.erased_before_ms = prng_below(&prng, 10) ? 0 : INT64_MAX;
            table_upkeep(NULL);
            check_against(values, key_count);
        }
    }
}

/* Creates and deletes keys, and returns how many of them the index has afterwards. */
static int count_remembered(int key_count, int64_t commit_delay_ms)
{
    enum { KEYS_PER_COMMIT = 50, PART_KEYS = 400 };
    table_world.limits.part_keys = PART_KEYS;
    for (int first = 0; first < key_count; first += KEYS_PER_COMMIT) {
        for (int key = first; key < first + KEYS_PER_COMMIT; key++)
            put(key, 1), put(key, 0);
        table_world.now_ms += commit_delay_ms;
        table_append();
        finish_upkeep();
    }

    const struct table_state *state = table_world.loaded->state;
    int count = 0;
    cr_assert_eq(state->files.count, 0);
    for (int32_t i = 0; i < state->key_parts.count; i++)
        count += state->key_parts.items[i].count;
    return count;
}

Test(table_upsert, the_index_remembers_recent_tombstones)
{
    cr_assert_eq(count_remembered(5000, 1), 5000);
}

Test(table_upsert, the_index_forgets_old_tombstones)
{
    cr_assert_eq(count_remembered(5000, TOMBSTONE_KEPT_MS + 1), 0);
}

Test(table_upsert, a_deleted_row_leaves_its_file_when_it_is_due)
{
    for (int key = 1; key <= 10; key++)
        put(key, key);
    table_append();
    put(3, 0);
    table_append();

    table_world.erased_before_ms = table_world.now_ms;
    cr_assert_eq(table_upkeep(NULL), UPKEEP_NONE);
    table_world.erased_before_ms++;
    cr_assert_eq(table_upkeep(NULL), UPKEEP_REWRITE);
    cr_assert_str_eq(table_values("_value"), "1 2 4 5 6 7 8 9 10");

    /* What is left is one data file, the index, and the last commit's own objects. */
    table_world.now_ms += 2 * table_world.snapshot_ms;
    finish_upkeep();
    struct str key;
    struct buf *object;
    int parquet_count = 0;
    for (size_t at = 0; map_next_key(&table_world.objects, &at, &key, (void *)&object);)
        parquet_count += text_ends_with(avro_text("%.*s", STR_ARG(key)), ".parquet");
    cr_assert_eq(parquet_count, 1);
}

/* Returns the bytes that a commit of a few changes reads and writes, in a table of so many keys. */
static int64_t cost_of_few_changes(int key_count)
{
    enum { CHANGES = 10, COMMITS = 8 };
    table_world_end();
    begin();
    table_world.limits.part_keys = 2000;
    table_world.limits.skipped_size = 0;
    for (int key = 0; key < key_count; key++)
        put(key, 1);
    table_append();

    table_world.moved_bytes = 0;
    for (int commit = 0; commit < COMMITS; commit++) {
        for (int i = 0; i < CHANGES; i++)
            put(commit * CHANGES + i, 2);
        table_append();
    }
    return table_world.moved_bytes / COMMITS;
}

Test(table_upsert, a_commit_costs_what_has_changed)
{
    int64_t small = cost_of_few_changes(5000), large = cost_of_few_changes(50000);
    cr_assert_lt(large, 2 * small, "%lld and %lld bytes", (long long)small, (long long)large);
}

Test(table_upsert, a_damaged_index_stops_the_commit)
{
    put(1, 1), put(2, 2);
    table_append();
    put(1, 0);
    table_append();
    table_object(object_of_deletes(&table_world.loaded->state->files.items[0].deletes.items[0]))->size = 10;

    enum err err = OK;
    cr_assert_eq(table_upkeep(&err), UPKEEP_REWRITE);
    cr_assert_neq(err, OK);

    struct next_commit commit = {.access = &table_world.access, .state = *table_world.loaded->state};
    const struct key_hasher hasher = commit_hasher(&commit);
    struct key_entry key = key_entry_of(&hasher, STR("k2"), 0, 0);
    key.file_id = UNKNOWN_FILE;
    table_object(object_of_keys(&commit.state.key_parts.items[0]))->data[sizeof key.hash] ^= 1;
    cr_assert_eq(key_index_find(&commit, &(key_list){&key, 1, 1}), ERR_CORRUPT);
}
