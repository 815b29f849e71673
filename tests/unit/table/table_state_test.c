/* table_state_test.c - which stored states are refused, and the keys of a table's objects. */
#include "broker/services/table/objects.h"

#include <criterion/criterion.h>

static const struct object_name NAME = {OBJECT_STATE, 7, 99, 0};

static struct arena arena;
static struct table_state state;

static void begin(void)
{
    struct columns *columns = columns_new();
    state =
        (struct table_state){.sequence = NAME.sequence, .nonce = NAME.nonce, .location = STR("file:///t")};
    columns_write(columns, &arena, &state);
    columns_free(columns);

    *state_add(&arena, &state.files) =
        (struct table_state_file){.size = 100, .index_pos = 50, .index_size = 20};
}

static void end(void)
{
    arena_free(&arena);
}

TestSuite(table_state, .init = begin, .fini = end);

static bool takes(struct buf *bytes)
{
    struct loaded_state *loaded = loaded_state_take(bytes, NAME);
    bool is_taken = loaded != NULL;
    loaded_state_unref(loaded);
    return is_taken;
}

static bool can_be_loaded(void)
{
    struct buf bytes = {0};
    state_encode(&state, &bytes);
    return takes(&bytes);
}

Test(table_state, a_changed_or_missing_byte_is_noticed)
{
    struct buf good = {0};
    state_encode(&state, &good);
    cr_assert(can_be_loaded());

    for (size_t pos = 0; pos < good.size; pos++) {
        struct buf changed = {0}, cut = {0};
        buf_put(&changed, good.data, good.size);
        buf_put(&cut, good.data, pos);
        changed.data[pos] ^= 1;
        cr_assert(!takes(&changed) && !takes(&cut), "at %zu", pos);
    }
    buf_free(&good);
}

Test(table_state, that_of_another_commit_is_refused)
{
    state.nonce++;
    cr_assert(!can_be_loaded());

    state.nonce--;
    state.sequence++;
    cr_assert(!can_be_loaded());
}

Test(table_state, numbers_that_could_overflow_are_refused)
{
    struct table_state_file *file = &state.files.items[0];
    int64_t *const numbers[] = {&state.time_ms,   &state.gap_count, &file->rows,     &file->size,
                                &file->index_pos, &file->newest_ms, &file->oldest_ms};

    for (size_t i = 0; i < 2 * countof(numbers); i++) {
        int64_t good = *numbers[i / 2];
        *numbers[i / 2] = i % 2 ? INT64_MAX : INT64_MIN;
        cr_assert(!can_be_loaded(), "case %zu", i);
        *numbers[i / 2] = good;
    }
    cr_assert(can_be_loaded());
}

Test(table_state, one_that_would_give_a_field_id_twice_is_refused)
{
    state.last_column_id--;
    cr_assert(!can_be_loaded());

    state.last_column_id++;
    state.columns.items[2].id = state.columns.items[1].id;
    cr_assert(!can_be_loaded());
}

Test(table_state, one_with_a_name_that_is_not_utf8_is_refused)
{
    state.columns.items[1].name = STR("\xff");
    cr_assert_null(columns_read(&state));
}

Test(table_state, only_the_latest_gaps_are_listed_but_all_are_counted)
{
    for (int32_t i = 0; i < STATE_GAPS_MAX + 5; i++)
        state_add_gap(&state, &arena, &(struct table_state_gap){.partition = i});

    cr_assert(state.gap_count == STATE_GAPS_MAX + 5 && state.gaps.count == STATE_GAPS_MAX);
    cr_assert(state.gaps.items[0].partition == 5 && vec_last(&state.gaps).partition == STATE_GAPS_MAX + 4);
}

Test(table_state, only_a_tables_own_keys_have_a_name)
{
    static const char *const OTHERS[] = {"",
                                         "data/",
                                         "data/7-0000000000000063-0.parquet",
                                         "data/0000000000-0000000000000063-0.parquet",
                                         "data/0000000007-0000000000000063-0.parquet.tmp",
                                         "state/0000000007-0000000000000063-0.parquet",
                                         "metadata/version-hint.text"};
    struct object_name name;
    for (size_t i = 0; i < countof(OTHERS); i++)
        cr_assert(!object_name_parse(OTHERS[i], &name), "%s", OTHERS[i]);

    for (int kind = 0; kind < OBJECT_KINDS; kind++) {
        struct object_key key = object_key_of((struct object_name){(enum object_kind)kind, 7, INT64_MAX, 31});
        cr_assert(object_name_parse(key.text, &name), "%s", key.text);
        cr_assert((int)name.kind == kind && name.sequence == 7 && name.nonce == INT64_MAX &&
                  name.number == 31);
    }
}

Test(table_state, a_position_goes_back_to_where_a_lost_epoch_began)
{
    struct table_state_position *position = state_add(&arena, &state.positions);
    for (int32_t epoch = 0; epoch < 2 * STATE_EPOCHS_MAX; epoch++) {
        position_advance(position, &arena, INT64_C(10) * epoch + 5, 2 * epoch);
        position_advance(position, &arena, INT64_C(10) * epoch + 10, 2 * epoch);
    }
    cr_assert(can_be_loaded());

    cr_assert_eq(position_end_of_epoch(position, 30), 160);
    cr_assert_eq(position_end_of_epoch(position, 27), 140);
    cr_assert_eq(position_end_of_epoch(position, 3), 80, "it knows only the last epochs");

    position_rewind(position, 140, 27);
    cr_assert(position->offset == 140 && position->epoch == 26);
    cr_assert_eq(position_end_of_epoch(position, 25), 130);
    cr_assert(can_be_loaded());

    position->offset = 100;
    cr_assert(!can_be_loaded());
}
