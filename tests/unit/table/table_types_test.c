/* table_types_test.c - a change of a type that loses nothing ends in one column. */
#include "tests/unit/table/table_world.h"

#include <criterion/criterion.h>

#define DECIMAL(digits) "{'type':'bytes','logicalType':'decimal'," digits "}"

static void begin(void)
{
    table_world_begin();
    table_world.is_typed = true;
}

TestSuite(table_types, .init = begin, .fini = table_world_end);

static void produce(const char *type, const char *json)
{
    table_produce_json(table_register_fields(avro_text("{'name':'a','type':%s}", type)),
                       avro_text("{'a':%s}", json));
}

static const char *metadata(void)
{
    struct buf json = {0};
    iceberg_put_metadata(table_world.loaded->state, table_world.loaded->columns, (struct uuid){0}, &json);
    return avro_text_take(&json);
}

Test(table_types, old_and_new_values_are_in_one_column)
{
    static const struct {
        const char *old_type, *old_json, *new_type, *new_json, *column, *values;
    } CASES[] = {
        {DECIMAL("'precision':10,'scale':2"), "-0.01", DECIMAL("'precision':12,'scale':3"), "0.001",
         "a: decimal(12, 3)", "f6ffffffffffffff 0100000000000000 f6ffffffffffffff"},
        {DECIMAL("'precision':4,'scale':0"), "1", DECIMAL("'precision':4,'scale':2"), "1", "a: decimal(6, 2)",
         "64000000 64000000 64000000"},
        {DECIMAL("'precision':4,'scale':2"), "1", DECIMAL("'precision':4,'scale':1"), "1", "a: decimal(5, 2)",
         "64000000 64000000 64000000"},
        {"'long'", "-1", DECIMAL("'precision':4,'scale':1"), "0.1", "a: decimal(20, 1)",
         "fffffffffffffffff6 000000000000000001 fffffffffffffffff6"},
        {"'int'", "3", "'double'", "0.5", "a: double", "3 0.5 3"},
        {"'string'", "'a'", "'bytes'", "'/w=='", "a: binary", "61 ff 61"},
    };

    for (size_t i = 0; i < countof(CASES); i++) {
        table_world_end();
        begin();
        produce(CASES[i].old_type, CASES[i].old_json);
        produce(CASES[i].new_type, CASES[i].new_json);
        produce(CASES[i].old_type, CASES[i].old_json);
        table_append();

        cr_expect_str_eq(table_columns(), CASES[i].column);
        cr_expect_str_eq(table_values("a"), CASES[i].values);
        cr_expect_str_eq(table_values("_error"), "- - -");
    }
}

Test(table_types, a_change_that_could_lose_digits_gets_another_column)
{
    produce("'long'", "1");
    produce("'double'", "2");
    produce(DECIMAL("'precision':38,'scale':30"), "0");
    table_append();

    cr_assert_str_eq(table_columns(), "a_2: long, a_3: double, a: decimal(38, 30)");
}

Test(table_types, a_conversion_reaches_full_manifests_and_nested_columns)
{
    enum { COMMITS = 23 };
    const char *form =
        "{'type':'array','items':{'type':'record','name':'I','fields':[{'name':'n','type':'%s'}%s]}}";
    struct buf numbers = {0}, added = {0};
    table_world.limits.manifest_files = 5;
    table_world.limits.merged_files = 2;

    for (int i = 0; i < COMMITS; i++) {
        produce(avro_text(form, "int", ""), i % 2 ? "[]" : avro_text("[{'n':%d},{'n':1}]", i));
        table_append();
    }
    cr_assert_gt(table_world.loaded->state->manifests.count, 2);

    produce(avro_text(form, "double", ",{'name':'b','type':'boolean'}"), "[{'n':0.5,'b':true}]");
    table_append();
    cr_assert_str_eq(table_columns(), "a: list<struct<n: double, b: boolean>>");
    cr_assert_eq(state_totals(table_world.loaded->state).rows, COMMITS + 1);

    /* The files may have changed their order, so each row is looked for. */
    buf_printf(&numbers, " %s ", table_values("a.element.n"));
    buf_printf(&added, "%s", table_values("a.element.b"));
    const char *found = avro_text_take(&numbers);
    for (int i = 0; i < COMMITS; i += 2)
        cr_assert_not_null(strstr(found, avro_text(" %d,1 ", i)), "%s", found);
    cr_assert_not_null(strstr(avro_text_take(&added), "-3,-3 -1 -3,-3"));
}

Test(table_types, readers_keep_the_former_schema_until_all_files_are_converted)
{
    table_world.limits.merged_files = 1;
    for (int i = 0; i < 3; i++) {
        produce("'int'", "1");
        table_append();
    }

    produce("'double'", "0.5");
    cr_assert_not(table_append_some());
    while (state_is_converting(table_world.loaded->state)) {
        cr_assert(strstr(metadata(), "'type':'int'}]") && !strstr(metadata(), "double"), "%s", metadata());
        cr_assert_eq(upkeep_first_listed_snapshot(table_world.loaded->state), 0);
        cr_assert_eq(table_upkeep(NULL), UPKEEP_CONVERT);
    }

    const struct table_state *state = table_world.loaded->state;
    cr_assert_not_null(strstr(metadata(), "'type':'double'"));
    cr_assert_eq(upkeep_first_listed_snapshot(state), state->snapshots.count - 1);
    cr_assert_eq(state->mode, TABLE_APPENDS_TYPED);
}

Test(table_types, listed_snapshots_are_a_chain_while_earlier_ones_protect_their_files)
{
    for (int i = 0; i < 2 * SNAPSHOTS_MAX; i++, table_world.now_ms += 1000) {
        produce("'int'", "1");
        table_append();
    }

    const struct table_state *state = table_world.loaded->state;
    int32_t first = upkeep_first_listed_snapshot(state);
    cr_assert_eq(state->snapshots.items[0].sequence, 1);
    cr_assert_eq(state->snapshots.count - first, SNAPSHOTS_LISTED_MAX);
    for (int32_t i = first + 1; i < state->snapshots.count; i++)
        cr_assert_eq(state->snapshots.items[i].sequence, state->snapshots.items[i - 1].sequence + 1);
}
