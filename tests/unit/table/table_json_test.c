/* table_json_test.c - JSON without the wire format, Kafka Connect's types, and Debezium's events. */
#include "tests/unit/table/table_world.h"

#include <criterion/criterion.h>

#define NAMED(field, type, name) "{'field':'" field "','type':'" type "','name':'" name "'}"
#define ID_FIELD "{'field':'id','type':'int32'}"

static void begin(void)
{
    table_world_begin();
    table_world.is_typed = true;
}

TestSuite(table_json, .init = begin, .fini = table_world_end);

static const char *connect_json(const char *fields, const char *payload)
{
    return avro_text("{'schema':{'type':'struct','fields':[%s]},'payload':%s}", fields, payload);
}

static const char *event_json(const char *fields, const char *after)
{
    const char *row = "{'field':'%s','type':'struct','fields':[%s]}";
    return connect_json(avro_text("%s,%s,{'field':'op','type':'string'}", avro_text(row, "before", fields),
                                  avro_text(row, "after", fields)),
                        avro_text("{'before':{'id':99},'after':%s,'op':'u'}", after));
}

Test(table_json, the_latest_json_schema_gives_the_columns)
{
    table_world.value_subject_id =
        table_register(SCHEMA_JSON, "{'properties':{'n':{'type':'integer'},'s':{'type':'string'}}}");
    table_produce_keyed(NULL, " {'n':1,'s':'a'}");
    table_produce_keyed(NULL, "{'n':'one','s':'b'}");
    table_produce_keyed(NULL, "{'n':3,'other':1}");
    table_produce_keyed(NULL, "{'n':");
    table_produce_keyed(NULL, "text");
    table_append();

    cr_assert_str_eq(table_notes(), "");
    cr_assert_str_eq(table_values("n"), "1 - 3 - -");
    cr_assert_str_eq(table_values("s"), "a b - - -");
    cr_assert_str_eq(table_values("_value"), "- {'n':'one','s':'b'} {'n':3,'other':1} {'n': text");
    cr_assert_str_eq(table_values("_raw"), "- - - - -");
    cr_assert_not_null(
        strstr(table_values("_error"), "They are only in _value. The value is not valid JSON"));
}

Test(table_json, the_members_of_connects_json_may_come_in_any_order)
{
    const char *schema = "{'type':'struct','fields':[{'field':'n','type':'int32'}]}";
    table_produce_keyed(NULL, avro_text(" { 'schema' : %s, 'payload' : {'n':1} }", schema));
    table_produce_keyed(NULL, avro_text("{'payload':{'n':2},'schema':%s}", schema));
    table_produce_keyed(NULL, "{'payload':3}");
    table_produce_keyed(NULL, "[4]");
    table_append();

    cr_assert_str_eq(table_values("n"), "1 2 - -");
    cr_assert_str_eq(table_values("_value"), "- - {'payload':3} [4]");
}

Test(table_json, json_stays_text_beside_another_format_and_below_level_9)
{
    table_world.value_subject_id = table_register_fields("{'name':'n','type':'int'}");
    table_produce_keyed(NULL, "{'n':1}");
    table_append();

    table_world.is_typed = false;
    table_world.value_subject_id = table_register(SCHEMA_JSON, "{'properties':{'n':{'type':'integer'}}}");
    table_produce_keyed(NULL, "{'n':2}");
    table_append();

    cr_assert_str_eq(table_columns(), "");
    cr_assert_str_eq(table_values("_value"), "{'n':1} {'n':2}");
}

Test(table_json, the_types_of_connect_and_debezium_become_icebergs)
{
    const char *fields =
        NAMED("day", "int32", "org.apache.kafka.connect.data.Date") "," NAMED("at", "int64", "org.apache.kafka.connect.data.Timestamp") "," NAMED(
            "local", "int64",
            "io.debezium.time.NanoTimestamp") "," NAMED("time", "int32",
                                                        "io.debezium.time.Time") "," NAMED("zoned", "string",
                                                                                           "io.debezium."
                                                                                           "time."
                                                                                           "ZonedTimestam"
                                                                                           "p") ",{'"
                                                                                                "field':'"
                                                                                                "raw','"
                                                                                                "type':'"
                                                                                                "bytes'},"
                                                                                                "{'field'"
                                                                                                ":'price'"
                                                                                                ",'type':"
                                                                                                "'bytes',"
                                                                                                "'name':'"
                                                                                                "org."
                                                                                                "apache."
                                                                                                "kafka."
                                                                                                "connect."
                                                                                                "data."
                                                                                                "Decimal'"
                                                                                                ",'"
                                                                                                "paramete"
                                                                                                "rs':{'"
                                                                                                "scale':'"
                                                                                                "2','"
                                                                                                "connect."
                                                                                                "decimal."
                                                                                                "precisio"
                                                                                                "n':'9'}}"
                                                                                                ","
                                                                                                "{'field'"
                                                                                                ":'any','"
                                                                                                "type':'"
                                                                                                "struct',"
                                                                                                "'name':'"
                                                                                                "io."
                                                                                                "debezium"
                                                                                                ".data."
                                                                                                "Variable"
                                                                                                "ScaleDec"
                                                                                                "imal','"
                                                                                                "fields':"
                                                                                                "[{'"
                                                                                                "field':'"
                                                                                                "scale','"
                                                                                                "type':'"
                                                                                                "int32'},"
                                                                                                "{'field'"
                                                                                                ":'value'"
                                                                                                ",'type':"
                                                                                                "'bytes'}"
                                                                                                "]}";
    table_produce_keyed(
        NULL, connect_json(fields,
                           "{'day':2,'at':3,'local':4000,'time':5,'zoned':'1970-01-01T01:00:00.000006+01:00',"
                           "'raw':'/w==','price':'AQA=','any':{'scale':3,'value':'/w=='}}"));
    table_produce_keyed(NULL, connect_json(fields, "{'price':2.56,'any':null}"));
    table_append();

    cr_assert_str_eq(table_columns(),
                     "day: date, at: timestamptz, local: timestamp, time: long, zoned: timestamptz, "
                     "raw: binary, price: decimal(9, 2), any: string");
    static const char *const VALUES[][2] = {{"day", "2 -"},
                                            {"at", "3000 -"},
                                            {"local", "4 -"},
                                            {"time", "5000 -"},
                                            {"zoned", "6 -"},
                                            {"raw", "ff -"},
                                            {"price", "00010000 00010000"},
                                            {"any", "-0.001 -"},
                                            {"_error", "- -"}};
    for (size_t i = 0; i < countof(VALUES); i++)
        cr_expect_str_eq(table_values(VALUES[i][0]), VALUES[i][1]);
}

Test(table_json, an_event_gives_its_row_and_a_delete_removes_it)
{
    const char *wider = "{'field':'id','type':'int64'},{'field':'s','type':'string'}";
    table_world.mode = TABLE_UPSERTS_DEBEZIUM;
    for (int id = 1; id <= 3; id++)
        table_produce_keyed(connect_json(ID_FIELD, avro_text("{'id':%d}", id)),
                            event_json(ID_FIELD, avro_text("{'id':%d}", id)));
    table_append();

    /* The key's schema changes with the source's column. */
    table_produce_keyed(connect_json("{'field':'id','type':'int64'}", "{'id':1}"),
                        event_json(wider, "{'id':1,'s':'x'}"));
    table_produce_keyed(connect_json(ID_FIELD, "{'id':2}"), event_json(ID_FIELD, "null"));
    table_append();

    cr_assert_str_eq(table_columns(), "id: long, _key_id: long, s: string");
    cr_assert_str_eq(table_live_values("id"), "3 1");
    cr_assert_str_eq(table_live_values("_key_id"), "3 1");
    cr_assert_str_eq(table_live_values("s"), "- x");
}

Test(table_json, an_event_in_avro_has_debeziums_types)
{
    table_world.mode = TABLE_UPSERTS_DEBEZIUM;
    table_register_fields(
        "{'name':'before','type':['null',{'type':'record','name':'V','fields':[{'name':'day','type':"
        "['null',{'type':'int','connect.name':'io.debezium.time.Date'}]}]}]},"
        "{'name':'after','type':['null','V']},{'name':'op','type':'string'}");
    static const struct str EVENTS[] = {{"\0\0\0\0\1\0\2\2\x0e\2c", 11}, {"\0\0\0\0\1\2\2\x0e\0\2d", 11}};
    for (int i = 0; i < 3; i++)
        table_produce(
            &(struct record_data){.key = {(const uint8_t *)(i ? "b" : "a"), 1},
                                  .value = {(const uint8_t *)EVENTS[i / 2].data, EVENTS[i / 2].size}});
    table_append();

    cr_assert_str_eq(table_columns(), "day: date");
    cr_assert_str_eq(table_live_values("day"), "7");
    cr_assert_str_eq(table_live_values("_key"), "61");
}

Test(table_json, an_event_without_a_schema_is_text_and_any_other_value_an_error)
{
    table_world.mode = TABLE_UPSERTS_DEBEZIUM;
    table_produce_keyed("a", "{'after':{'n':1},'op':'c'}");
    table_produce_keyed("b", "{'after':{'n':2},'op':'c'}");
    table_produce_keyed("b", "{'after':null,'op':'d'}");
    table_produce_keyed("c", "{'n':3}");
    table_append();

    cr_assert_str_eq(table_live_values("_value"), "{'n':1} {'n':3}");
    cr_assert_str_eq(table_values("_error"),
                     "- - The value is not a Debezium change event, which has the fields op and after.");
}

Test(table_json, a_key_gets_columns_by_its_schema_or_its_own_members)
{
    const struct bytes framed = {(const uint8_t *)"\0\0\0\0\1\x0e", 6}, value = {(const uint8_t *)"v", 1};
    table_world.mode = TABLE_UPSERTS;
    table_produce_keyed("{'id':1,'shop':'a','none':null}", "v");
    int32_t id = table_register(SCHEMA_AVRO, "'long'");

    /* Without the subject TOPIC-key, these bytes are a key of another type. */
    table_produce(&(struct record_data){.key = framed, .value = value});
    table_append();
    cr_assert_str_eq(table_columns(), "_key_id: long, _key_shop: string");

    table_world.key_subject_id = id;
    table_produce(&(struct record_data){.key = framed, .value = value});
    table_append();
    cr_assert_str_eq(table_live_values("_key_value"), "- 7");
    cr_assert_str_eq(table_live_values("_key_shop"), "a -");
    cr_assert_str_eq(table_live_values("_error"), "- -");
}
