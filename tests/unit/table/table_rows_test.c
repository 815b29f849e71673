/* table_rows_test.c - each record gives one row, whatever it has. */
#include "broker/services/table/format/bounds.h"
#include "tests/unit/table/table_world.h"

#include <criterion/criterion.h>

#define PAIR "{'name':'tags','type':{'type':'array','items':'string'}},{'name':'n','type':'int'}"

TestSuite(table_rows, .init = table_world_begin, .fini = table_world_end);

static struct bytes bytes_of(const char *text)
{
    return text ? (struct bytes){(const uint8_t *)text, (int32_t)strlen(text)} : (struct bytes){NULL, -1};
}

static void check_error_has(const char *part)
{
    const char *errors = table_values("_error");
    cr_assert_not_null(strstr(errors, part), "%s", errors);
}

Test(table_rows, a_record_has_its_place_key_time_and_headers)
{
    const struct record_header headers[] = {{STR("h"), bytes_of("a")}, {STR("h"), bytes_of(NULL)}};
    table_produce(&(struct record_data){1500, bytes_of("k"), bytes_of("v"), headers, 2});
    table_produce(&(struct record_data){-1, bytes_of(NULL), bytes_of("w"), NULL, 0});
    table_append();

    cr_assert_str_eq(table_values("_kafka_partition"), "0 0");
    cr_assert_str_eq(table_values("_offset"), "0 1");
    cr_assert_str_eq(table_values("_timestamp"), "1500000 -");
    cr_assert_str_eq(table_values("_key"), "6b -");
    cr_assert_str_eq(table_values("_headers.element.key"), "h,h -1");
    cr_assert_str_eq(table_values("_headers.element.value"), "61,-3 -1");
    cr_assert_str_eq(table_values("_error"), "- -");
}

Test(table_rows, a_value_without_a_schema_is_text_or_raw)
{
    table_produce_value(STR("grüß"));
    table_produce_value(STR(""));
    table_produce_value(STR_NULL);
    table_produce_value(STR("a\xff"));
    table_append();

    cr_assert_str_eq(table_values("_value"), "grüß  - -");
    cr_assert_str_eq(table_values("_raw"), "- - - 61ff");
    cr_assert_str_eq(table_values("_error"), "- - - The value has no schema, and is not UTF-8.");
    cr_assert_str_eq(table_values("_schema_id"), "- - - -");
}

Test(table_rows, a_value_with_an_unknown_schema_is_raw)
{
    table_produce_payload(9, STR("x"));
    table_append();

    cr_assert_str_eq(table_values("_raw"), "000000000978");
    cr_assert_str_eq(table_values("_schema_id"), "9");
    check_error_has("Schema not found.");
}

Test(table_rows, a_value_that_breaks_off_leaves_nothing_in_its_columns)
{
    int32_t id = table_register_fields(PAIR);
    table_produce_json(id, "{'tags':['a'],'n':1}");
    table_produce_payload(id, STR("\4\2x\2y\0"));
    table_produce_json(id, "{'tags':['b','c'],'n':3}");
    table_append();

    cr_assert_str_eq(table_values("tags.element"), "a - b,c");
    cr_assert_str_eq(table_values("n"), "1 - 3");
    cr_assert_str_eq(table_values("_raw"), "- 0000000001040278027900 -");
    cr_assert_str_eq(table_values("_value"), "- - -");
    check_error_has("ends too early");
}

Test(table_rows, a_value_that_would_break_a_reader_is_raw)
{
    static const struct {
        const char *type, *reason;
        struct str payload;
    } CASES[] = {
        {"'string'", "not UTF-8", {"\2\xff", 2}},
        {"{'type':'int','logicalType':'date'}", "the year", {"\xfe\xff\xff\x0f", 4}},
        {"{'type':'long','logicalType':'timestamp-millis'}",
         "the year",
         {"\xfe\xff\xff\xff\xff\xff\xff\x7f", 8}},
        {"{'type':'bytes','logicalType':'decimal','precision':2}", "more digits", {"\2\x64", 2}},
        {"{'type':'map','values':'int'}", "a key twice", {"\4\2k\2\2k\4\0", 8}},
        {"'int'", "left over", {"\2\2", 2}},
    };

    for (size_t i = 0; i < countof(CASES); i++) {
        table_world_end();
        table_world_begin();
        table_produce_payload(table_register_fields(avro_text("{'name':'f','type':%s}", CASES[i].type)),
                              CASES[i].payload);
        table_append();

        check_error_has(CASES[i].reason);
        cr_assert_str_neq(table_values("_raw"), "-");
        cr_assert_str_eq(table_values(table_column("f")->first_child ? "f.key" : "f"), "-");
    }
}

Test(table_rows, a_field_that_does_not_fit_costs_only_its_own_column)
{
    int32_t id = table_register(
        SCHEMA_JSON,
        "{'type':'object','properties':{'at':{'type':'string','format':'date-time'},"
        "'l':{'type':'array','items':{'type':'integer'}},'s':{'properties':{'a':{'type':'string'}}},"
        "'n':{'type':'integer'}}}");
    table_produce_payload(
        id, avro_with_quotes("{'at':'2026-01-31T12:30:05','l':[1,{'x':[2]},3],'s':[[]],'n':4}"));
    table_produce_payload(id, STR("[1]"));
    table_produce_payload(
        table_register_fields("{'name':'m','type':{'type':'map','values':'int'}},{'name':'n','type':'long'}"),
        STR("\4\2k\2\2k\4\0\x0a"));
    table_append();

    cr_assert_str_eq(table_values("at"), "- - -");
    cr_assert_str_eq(table_values("l.element"), "1,-2,3 - -");
    cr_assert_str_eq(table_values("s.a"), "- - -");
    cr_assert_str_eq(table_values("n"), "4 - 5");
    cr_assert_str_eq(table_values("m.key"), "- - -");
    check_error_has("Column 'at': the string is not a date and time with a zone");
    check_error_has("Column 'l.element': the value does not have the type");
    check_error_has("Record: the value does not have the type");
}

Test(table_rows, a_field_that_the_schema_lacks_is_only_raw)
{
    int32_t id = table_register(SCHEMA_JSON, "{'type':'object','properties':{'a':{'type':'integer'}}}");
    table_produce_payload(id, STR("{\"b\":[{}],\"a\":1}"));
    table_append();

    cr_assert_str_eq(table_values("a"), "1");
    cr_assert_str_eq(table_values("_raw"), "00000000017b2262223a5b7b7d5d2c2261223a317d");
    check_error_has("fields that its schema lacks");
}

Test(table_rows, a_bad_header_or_timestamp_leaves_the_value_alone)
{
    const struct record_header header = {STR("a\xc3"), bytes_of("")};
    table_produce(&(struct record_data){INT64_MAX, bytes_of(NULL), bytes_of("v"), &header, 1});
    table_append();

    cr_assert_str_eq(table_values("_value"), "v");
    cr_assert_str_eq(table_values("_raw"), "-");
    cr_assert_str_eq(table_values("_timestamp"), "-");
    cr_assert_str_eq(table_values("_headers.element.key"), "a\xef\xbf\xbd");
    check_error_has("9223372036854775807 ms. A header's key is not UTF-8.");
    cr_assert_eq(table_world.loaded->state->files.items[0].newest_ms, table_world.now_ms);
}

Test(table_rows, a_small_value_that_would_fill_the_memory_is_raw)
{
    enum { FIELDS = 900, ITEMS = ROW_SIZE_MAX / FIELDS };
    struct buf fields = {0}, payload = {0};
    for (int i = 0; i < FIELDS; i++)
        buf_printf(&fields, "%s{'name':'f%d','type':'int'}", i ? "," : "", i);
    int32_t id = table_register(
        SCHEMA_AVRO, avro_text("{'type':'array','items':['null',{'type':'record','name':'R','fields':[%s]}]}",
                               avro_text_take(&fields)));

    buf_put_varint(&payload, ITEMS);
    buf_put_zero(&payload, ITEMS + 1);
    table_produce_payload(id, (struct str){(const char *)payload.data, (int32_t)payload.size});
    table_produce_json(id, "[null]");
    table_append();
    buf_free(&payload);

    cr_assert_str_eq(table_values("value.element.f899"), "- -2");
    check_error_has("bytes in its columns");
}

Test(table_rows, bounds_span_all_pages_and_leave_out_what_was_taken_back)
{
    enum { ROWS = 50, TEXT_SIZE = 200000 };
    int32_t id = table_register_fields("{'name':'n','type':'long'},{'name':'text','type':'string'}");
    for (int i = 0; i < ROWS; i++)
        table_produce_json(id, avro_text("{'n':%d,'text':'%*s'}", i - 10, TEXT_SIZE, ""));
    table_produce_payload(id, STR("\xfe\x7f"));
    table_append();

    const struct table_state_file *file = &table_world.loaded->state->files.items[0];
    const struct table_state_bound *bound = &vec_last(&file->bounds);
    cr_assert_eq(file->rows, ROWS + 1);
    cr_assert_eq(bound->column_id, table_column("n")->id);
    cr_assert(bound->lower == -10 && bound->upper == ROWS - 11 && bound->null_count == 1);
}

Test(table_rows, a_column_with_a_nan_has_no_bounds)
{
    int32_t id = table_register_fields("{'name':'a','type':'float'},{'name':'b','type':'float'}");
    table_produce_json(id, "{'a':-2,'b':'NaN'}");
    table_produce_json(id, "{'a':-1,'b':1}");
    table_append();

    const struct table_state_bound *b = &vec_last(&table_world.loaded->state->files.items[0].bounds),
                                   *a = b - 1;
    cr_assert(bound_is_known(a) && !bound_is_known(b));

    struct buf out = {0};
    bound_put(a, false, &out);
    bound_put(a, true, &out);
    cr_assert_eq(out.size, 10);
    cr_assert_arr_eq(out.data, "\x08\0\0\0\xc0\x08\0\0\x80\xbf", 10);
    buf_free(&out);
}
