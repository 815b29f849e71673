/* table_merge_test.c - merging, dropping and sweeping real files. */
#include "broker/services/table/format/parquet.h"
#include "common/prng.h"
#include "common/sort.h"
#include "tests/unit/table/table_world.h"

#include <criterion/criterion.h>
#include <stdlib.h>

enum { MINUTE_MS = 60000, HOUR_MS = 60 * MINUTE_MS };

static struct table_world *const world = &table_world;

static void begin(void)
{
    table_world_begin();
    world->limits.merged_files = 3;
}

TestSuite(table_merge, .init = begin, .fini = table_world_end);

static void append_texts(int count)
{
    for (int i = 0; i < count; i++) {
        world->now_ms += MINUTE_MS;
        table_produce_value(str_of(avro_text("v%lld", (long long)world->end_offset)));
        table_append();
    }
}

Test(table_merge, a_merged_file_has_the_same_rows_in_the_same_order)
{
    static const char *const RECORDS[] = {"{'on':true,'m':{'a':[1,2],'b':[]}}", "{'on':false,'m':{}}",
                                          "{'on':true,'m':{'c':[3]}}"};
    int32_t id = table_register_fields("{'name':'on','type':'boolean'},{'name':'m','type':{'type':'map','"
                                       "values':{'type':'array','items':'int'}}}");
    for (size_t i = 0; i < countof(RECORDS); i++) {
        table_produce_json(id, RECORDS[i]);
        table_append();
        cr_assert_eq(table_upkeep(NULL), i == 2 ? UPKEEP_MERGE : UPKEEP_NONE);
    }

    const struct table_state *state = world->loaded->state;
    cr_assert(state->files.count == 1 && state->files.items[0].level == 1);
    cr_assert_eq(vec_last(&state->snapshots).operation, TABLE_REPLACE);
    cr_assert_str_eq(table_values("on"), "true false true");
    cr_assert_str_eq(table_values("m.key"), "a,b -1 c");
    cr_assert_str_eq(table_values("m.value.element"), "1,2,-3 -1 3");
}

Test(table_merge, merged_files_are_merged_again)
{
    for (int i = 0; i < 9; i++) {
        append_texts(1);
        table_upkeep(NULL);
    }
    cr_assert_eq(table_upkeep(NULL), UPKEEP_MERGE);

    cr_assert(world->loaded->state->files.count == 1 && world->loaded->state->files.items[0].level == 2);
    cr_assert_str_eq(table_values("_value"), "v0 v1 v2 v3 v4 v5 v6 v7 v8");
}

Test(table_merge, the_files_of_an_earlier_schema_are_merged_with_their_own_columns)
{
    append_texts(2);
    table_produce_json(table_register_fields("{'name':'a','type':'int'}"), "{'a':7}");
    table_append();

    cr_assert_eq(table_upkeep(NULL), UPKEEP_MERGE);
    cr_assert_eq(table_upkeep(NULL), UPKEEP_NONE);
    cr_assert_eq(world->loaded->state->files.count, 2);
    cr_assert_str_eq(table_values("_value"), "v0 v1 -");
    cr_assert_str_eq(table_values("a"), "- - 7");
}

Test(table_merge, no_damaged_byte_gets_into_a_merged_file)
{
    append_texts(3);
    const struct table_state_file file = world->loaded->state->files.items[1];
    struct buf *bytes = table_object(object_of_file(&file));

    for (int64_t pos = PARQUET_MAGIC_SIZE; pos < file.index_pos + file.index_size; pos++) {
        enum err err = OK;
        bytes->data[pos] ^= 4;
        table_upkeep(&err);
        cr_assert_eq(err, ERR_CORRUPT, "at %lld", (long long)pos);
        bytes->data[pos] ^= 4;
    }

    cr_assert_eq(table_upkeep(NULL), UPKEEP_MERGE);
    cr_assert_str_eq(table_values("_value"), "v0 v1 v2");
}

Test(table_merge, a_damaged_file_does_not_stop_retention)
{
    enum err err = OK;
    world->retention_ms = HOUR_MS;
    append_texts(3);
    table_object(object_of_file(&world->loaded->state->files.items[2]))->data[PARQUET_MAGIC_SIZE] ^= 1;
    cr_assert(table_upkeep(&err) == UPKEEP_MERGE && err == ERR_CORRUPT);

    world->now_ms += 2 * (int64_t)HOUR_MS;
    cr_assert_eq(table_upkeep(NULL), UPKEEP_DROP_FILES);
    cr_assert_eq(state_totals(world->loaded->state).files, 0);
}

Test(table_merge, the_sources_stay_until_their_last_snapshot_expires)
{
    append_texts(3);
    struct object_name source = object_of_file(&world->loaded->state->files.items[0]);
    cr_assert_eq(table_upkeep(NULL), UPKEEP_MERGE);

    world->now_ms += HOUR_MS;
    table_upkeep(NULL);
    cr_assert_not_null(table_object(source));

    world->now_ms++;
    cr_assert_eq(table_upkeep(NULL), UPKEEP_EXPIRE_SNAPSHOTS);
    cr_assert_null(table_object(source));
    cr_assert_str_eq(table_values("_value"), "v0 v1 v2");
}

/* ---- all of it together ---- */

static void produce_noise(struct prng *prng, int64_t size)
{
    struct buf value = {0};
    while ((int64_t)value.size < size)
        buf_put_u64(&value, prng_next(prng));

    table_produce_value((struct str){(const char *)value.data, (int32_t)value.size});
    buf_free(&value);
}

/* Record N was written in minute N. */
static void check_offsets(int64_t retention_minutes)
{
    bool *is_there = mem_zalloc((size_t)world->end_offset);
    int64_t count = 0;

    for (char *rest = (char *)table_values("_offset"); *rest; count++) {
        int64_t offset = strtoll(rest, &rest, 10);
        cr_assert(offset >= 0 && offset < world->end_offset && !is_there[offset]);
        cr_assert_lt(world->end_offset - offset, 2 * retention_minutes);
        is_there[offset] = true;
    }

    for (int64_t age = 0; age <= retention_minutes && age < world->end_offset; age++)
        cr_assert(is_there[world->end_offset - 1 - age]);
    cr_assert_eq(count, state_totals(world->loaded->state).rows);
    mem_free(is_there);
}

Test(table_merge, each_row_is_there_once_until_it_expires)
{
    enum { MINUTES = 300, RETENTION_MINUTES = 60, FILE_SIZE = 8000 };
    struct prng prng = {74};
    int32_t most_manifests = 0;
    world->limits =
        (struct table_limits){FILE_SIZE, 4 * (int64_t)FILE_SIZE, 3, 10, FILE_ROWS_MAX, FILE_ROWS_MAX, 0};
    world->retention_ms = (int64_t)RETENTION_MINUTES * MINUTE_MS;
    world->snapshot_ms = 5 * (int64_t)MINUTE_MS;

    for (int minute = 0; minute < MINUTES; minute++) {
        world->now_ms += MINUTE_MS;
        produce_noise(&prng, prng_below(&prng, 3) ? 8 : FILE_SIZE);
        table_append();
        table_upkeep(NULL);

        check_offsets(RETENTION_MINUTES);
        if (world->loaded->state->manifests.count > most_manifests)
            most_manifests = world->loaded->state->manifests.count;
    }
    cr_assert_geq(most_manifests, 2);

    for (int step = 0; step < 10; step++) {
        world->now_ms += HOUR_MS;
        table_upkeep(NULL);
    }
    cr_assert_eq(state_totals(world->loaded->state).files, 0);

    /* The last snapshot has a state, metadata, a list, and a manifest that names the dropped files. */
    cr_assert_leq(world->objects.count, 6);
}
