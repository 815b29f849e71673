/* table_columns_test.c - how a table's columns follow the schemas of its records, and their limits. */
#include "broker/services/table/format/column_names.h"
#include "common/prng.h"
#include "tests/unit/table/table_world.h"

#include <criterion/criterion.h>

#define FIELD(name, type) "{'name':'" name "','type':'" type "'}"
#define DECIMAL(digits) "{'name':'d','type':{'type':'bytes','logicalType':'decimal'," digits "}}"

TestSuite(table_columns, .init = table_world_begin, .fini = table_world_end);

static void append_avro(const char *fields, const char *json)
{
    table_produce_json(table_register_fields(fields), json);
    table_append();
}

static void append_protobuf(const char *fields, const char *json)
{
    table_produce_json(
        table_register(SCHEMA_PROTOBUF, avro_text("syntax = 'proto3'; message M { %s }", fields)), json);
    table_append();
}

/* A record of `count` integers, all 0. */
static void append_wide(const char *prefix, int count)
{
    static const char ZEROS[2 * COLUMNS_MAX];
    struct buf fields = {0};
    for (int i = 0; i < count; i++)
        buf_printf(&fields, "%s{'name':'%s%d','type':'int'}", i ? "," : "", prefix, i);

    table_produce_payload(table_register_fields(avro_text_take(&fields)), (struct str){ZEROS, count});
    table_append();
}

Test(table_columns, a_new_field_is_null_in_earlier_rows_and_a_removed_one_in_later_rows)
{
    append_avro(FIELD("a", "int"), "{'a':1}");
    append_avro(FIELD("b", "string") "," FIELD("a", "int"), "{'a':2,'b':'x'}");
    append_avro(FIELD("b", "string"), "{'b':'y'}");

    cr_assert_str_eq(table_columns(), "a: int, b: string");
    cr_assert_str_eq(table_values("a"), "1 2 -");
    cr_assert_str_eq(table_values("b"), "- x y");
    cr_assert_eq(table_world.loaded->state->schema_id, 2);
}

Test(table_columns, a_column_is_widened_and_never_narrowed)
{
    const char *narrow = FIELD("i", "int") "," FIELD("f", "float") "," DECIMAL("'precision':2,'scale':1");
    append_avro(narrow, "{'i':-1,'f':0.5,'d':'-0.1'}");
    int32_t last_id = table_world.loaded->state->last_column_id;

    append_avro(FIELD("i", "long") "," FIELD("f", "double") "," DECIMAL("'precision':4,'scale':1"),
                "{'i':5000000000,'f':1e300,'d':'25.6'}");
    append_avro(narrow, "{'i':-3,'f':1.5,'d':'-0.2'}");

    cr_assert_str_eq(table_columns(), "i: long, f: double, d: decimal(4, 1)");
    cr_assert_eq(table_world.loaded->state->last_column_id, last_id);
    cr_assert_str_eq(table_values("i"), "-1 5000000000 -3");
    cr_assert_str_eq(table_values("f"), "0.5 1e+300 1.5");
    cr_assert_str_eq(table_values("d"), "ff 0100 fffe");
}

Test(table_columns, the_newest_type_has_the_name_and_the_old_type_keeps_its_column)
{
    append_avro(FIELD("a", "int"), "{'a':1}");
    append_avro(FIELD("a", "string"), "{'a':'x'}");
    append_avro(FIELD("a", "double"), "{'a':2.5}");
    append_avro(FIELD("a", "int"), "{'a':4}");

    cr_assert_str_eq(table_columns(), "a_2: int, a_3: string, a: double");
    cr_assert_str_eq(table_values("a_2"), "1 - - 4");
    cr_assert_str_eq(table_values("a_3"), "- x - -");
    cr_assert_str_eq(table_notes(), "a lacks a_2; a lacks a_3");
}

Test(table_columns, below_level_9_a_decimal_with_a_larger_scale_gets_another_column)
{
    append_avro(DECIMAL("'precision':4,'scale':1"), "{'d':'1.0'}");
    append_avro(DECIMAL("'precision':4,'scale':2"), "{'d':'1.00'}");

    cr_assert_str_eq(table_columns(), "d_2: decimal(4, 1), d: decimal(4, 2)");
    cr_assert_str_eq(table_values("d"), "- 0064");
    cr_assert_eq(table_world.loaded->state->mode, TABLE_APPENDS);
}

Test(table_columns, names_that_clash_get_a_suffix)
{
    append_avro(FIELD("id", "int") "," FIELD("ID", "int") "," FIELD("id_2", "int") "," FIELD(
                    "_offset", "long") "," FIELD("_file", "int"),
                "{'id':1,'ID':2,'id_2':3,'_offset':4,'_file':5}");

    cr_assert_str_eq(table_columns(), "id: int, ID_3: int, id_2: int, _offset_2: long, _file_2: int");
    cr_assert_str_eq(table_values("_offset"), "0");
    cr_assert_str_eq(table_values("_offset_2"), "4");
    cr_assert_str_eq(table_values("id_2"), "3");
}

Test(table_columns, punctuation_in_a_name_becomes_an_underscore)
{
    int32_t id = table_register(SCHEMA_JSON, "{'type':'object','properties':{'a.b':{'type':'boolean'},"
                                             "'a b':{'type':'string'}}}");
    table_produce_json(id, "{'a.b':true,'a b':'x'}");
    table_append();

    bool is_first = table_column("a_b")->kind == SHAPE_BOOLEAN;
    cr_assert_str_eq(table_values(is_first ? "a_b" : "a_b_2"), "true");
    cr_assert_str_eq(table_values(is_first ? "a_b_2" : "a_b"), "x");
}

Test(table_columns, a_name_that_needs_no_change_displaces_one_that_does)
{
    const char *form = "{'type':'object','properties':{'a.b':{'type':'string'}%s}}";
    table_produce_json(table_register(SCHEMA_JSON, avro_text(form, "")), "{'a.b':'x'}");
    table_produce_json(table_register(SCHEMA_JSON, avro_text(form, ",'a_b':{'type':'string'}")),
                       "{'a.b':'y','a_b':'z'}");
    table_append();

    cr_assert_str_eq(table_values("a_b"), "- z");
    cr_assert_str_eq(table_values("a_b_2"), "x y");
}

static void append_type(const char *name, const char *fields, const char *json)
{
    table_produce_json(
        table_register(SCHEMA_AVRO, avro_text("{'type':'record','name':'%s','fields':[%s]}", name, fields)),
        json);
    table_append();
}

Test(table_columns, a_rename_in_one_record_type_leaves_the_others_alone)
{
    append_type("Order", FIELD("name", "string"), "{'name':'pen'}");
    append_type("Shop", FIELD("name", "string"), "{'name':'Acme'}");
    append_type("Order", "{'name':'product','type':'string','aliases':['name']}", "{'product':'ink'}");
    append_type("Shop", FIELD("name", "string"), "{'name':'Bolt'}");

    cr_assert_str_eq(table_values("name"), "pen Acme - Bolt");
    cr_assert_str_eq(table_values("product"), "- - ink -");
    cr_assert_str_eq(table_notes(), "product lacks name");
}

Test(table_columns, a_former_name_in_one_record_type_is_free_for_another)
{
    append_type("Order", FIELD("name", "string"), "{'name':'pen'}");
    append_type("Order", "{'name':'product','type':'string','aliases':['name']}", "{'product':'ink'}");
    append_type("Shop", FIELD("name", "string"), "{'name':'Acme'}");

    cr_assert_str_eq(table_values("product"), "pen ink -");
    cr_assert_str_eq(table_values("name"), "- - Acme");
    cr_assert_str_eq(table_notes(), "");
}

Test(table_columns, another_record_type_takes_no_name_away)
{
    table_world.is_typed = true;
    append_type("Order", FIELD("id", "int"), "{'id':1}");
    append_type("Shop", FIELD("id", "double"), "{'id':0.5}");

    cr_assert_str_eq(table_columns(), "id: int, id_2: double");
    cr_assert_str_eq(table_notes(), "id lacks id_2");
}

Test(table_columns, a_branch_is_followed_by_its_full_name)
{
    const char *branch = "{'type':'record','name':'%s.Made','fields':[{'name':'n','type':'int'}]}";
    const char *a = avro_text(branch, "a"), *b = avro_text(branch, "b"), *c = avro_text(branch, "c");
    table_produce_json(table_register(SCHEMA_AVRO, avro_text("[%s,%s]", a, b)), "{'b.Made':{'n':1}}");
    int32_t id = table_register(SCHEMA_AVRO, avro_text("[%s,%s,%s]", c, a, b));
    table_produce_json(id, "{'b.Made':{'n':2}}");
    table_produce_json(id, "{'c.Made':{'n':3}}");
    table_append();

    cr_assert_str_eq(table_values("Made_2.n"), "1 2 -");
    cr_assert_str_eq(table_values("Made_3.n"), "- - 3");
    cr_assert_str_eq(table_notes(), "");
}

Test(table_columns, a_time_of_day_shares_no_column_with_a_number)
{
    append_avro(FIELD("t", "long"), "{'t':7}");
    append_avro("{'name':'t','type':{'type':'int','logicalType':'time-millis'}}", "{'t':7}");

    cr_assert_str_eq(table_values("t"), "- 7000");
    cr_assert_str_eq(table_values("t_2"), "7 -");
}

Test(table_columns, a_json_schema_may_give_types_and_properties_in_many_ways)
{
    int32_t id = table_register(
        SCHEMA_JSON,
        "{'allOf':[{'$ref':'#/definitions/Base'},{'properties':{'kind':{'const':'a'},'n':{'enum':[1,2]}}}],"
        "'if':{'required':['n']},'then':{'properties':{'word':{'oneOf':[{'const':'x'},{'const':'y'}]}}},"
        "'definitions':{'Base':{'type':'object','properties':{'kind':{},'x':{'type':['integer','number']}}}}"
        "}");
    table_produce_json(id, "{'kind':'a','n':2,'word':'y','x':1}");
    table_append();

    cr_assert_str_eq(table_columns(), "kind: string, x: double, n: long, word: string");
    cr_assert_str_eq(table_values("kind"), "a");
    cr_assert_str_eq(table_values("_error"), "-");
}

Test(table_columns, an_alias_renames_a_column_once)
{
    append_avro(FIELD("old", "int"), "{'old':1}");
    int32_t id = table_column("old")->id;
    append_avro("{'name':'new','type':'int','aliases':['old']}", "{'new':2}");
    append_avro(FIELD("old", "int"), "{'old':3}");

    cr_assert_str_eq(table_columns(), "new: int");
    cr_assert_eq(table_column("new")->id, id);
    cr_assert_str_eq(table_values("new"), "1 2 3");
}

Test(table_columns, a_name_that_only_changes_its_case_keeps_its_column)
{
    append_avro(FIELD("userid", "int"), "{'userid':1}");
    append_avro(FIELD("userId", "int"), "{'userId':2}");
    cr_assert_str_eq(table_columns(), "userId: int");
    cr_assert_str_eq(table_values("userId"), "1 2");

    append_avro(FIELD("USERID", "string"), "{'USERID':'3'}");
    cr_assert_str_eq(table_values("USERID"), "- - 3");
    cr_assert_str_eq(table_values("USERID_2"), "1 2 -");
    cr_assert_str_eq(table_notes(), "USERID lacks USERID_2");
}

Test(table_columns, a_protobuf_field_is_followed_by_its_number)
{
    append_protobuf("int32 a = 1;", "{'a':1}");
    append_protobuf("int32 b = 1; int32 a = 2;", "{'b':2,'a':20}");
    append_protobuf("int32 a = 1;", "{'a':3}");

    cr_assert_str_eq(table_columns(), "b: int, a: int");
    cr_assert_str_eq(table_values("b"), "1 2 3");
    cr_assert_str_eq(table_values("a"), "- 20 -");
}

Test(table_columns, structs_in_lists_and_maps_evolve)
{
    const char *form =
        "{'name':'l','type':{'type':'array','items':{'type':'record','name':'I','fields':[%s]}}},"
        "{'name':'m','type':{'type':'map','values':'I'}}";
    append_avro(avro_text(form, FIELD("x", "int")), "{'l':[{'x':1},{'x':2}],'m':{}}");
    append_avro(avro_text(form, FIELD("x", "long") "," FIELD("y", "string")),
                "{'l':[],'m':{'k':{'x':3,'y':'z'}}}");
    append_avro(avro_text(form, FIELD("x", "int")), "{'l':[{'x':4},{'x':5}],'m':{}}");

    cr_assert_str_eq(table_columns(),
                     "l: list<struct<x: long, y: string>>, m: map<string, struct<x: long, y: string>>");
    cr_assert_str_eq(table_values("l.element.x"), "1,2 -1 4,5");
    cr_assert_str_eq(table_values("l.element.y"), "- -1 -3,-3");
    cr_assert_str_eq(table_values("m.key"), "-1 k -1");
    cr_assert_str_eq(table_values("m.value.y"), "- z -1");
}

Test(table_columns, what_is_nested_too_deeply_is_json_text)
{
    const char *type = "'int'", *json = "7", *path = "value";
    for (int depth = 0; depth < SHAPE_DEPTH_MAX + 2; depth++) {
        type = avro_text("{'type':'array','items':%s}", type);
        json = avro_text("[%s]", json);
    }
    table_produce_json(table_register(SCHEMA_AVRO, type), json);
    table_append();

    for (int depth = 0; depth < SHAPE_DEPTH_MAX; depth++)
        path = avro_text("%s.element", path);
    cr_assert_str_eq(table_values(path), "[[7]]");
    cr_assert_str_eq(table_values("_error"), "-");
}

Test(table_columns, a_type_inside_of_itself_is_json_text)
{
    append_avro(FIELD("n", "int") ",{'name':'rest','type':{'type':'array','items':'R'}}",
                "{'n':1,'rest':[{'n':2,'rest':[]}]}");

    cr_assert_str_eq(table_columns(), "n: int, rest: list<string>");
    cr_assert_str_eq(table_values("rest.element"), "{'n':2,'rest':[]}");
}

Test(table_columns, a_schema_that_would_make_too_many_columns_changes_none)
{
    table_append();
    int room = COLUMNS_MAX - table_world.loaded->columns->count;
    append_wide("a", room - 1);
    append_wide("b", 2);
    cr_assert_eq(table_world.loaded->columns->count, COLUMNS_MAX - 1);

    append_wide("c", 1);
    cr_assert_eq(table_world.loaded->columns->count, COLUMNS_MAX);
    cr_assert_str_eq(table_values("c0"), "- - 0");
    cr_assert_str_eq(table_values("_raw"), "- 00000000020000 -");
    cr_assert_str_eq(table_values("_error"),
                     "- With this schema the table would have more than 1000 columns. -");
}

Test(table_columns, a_schema_with_too_many_fields_gives_no_columns)
{
    append_wide("a", SHAPE_COUNT_MAX + 1);

    cr_assert_str_eq(table_columns(), "");
    cr_assert_str_eq(table_values("_error"), "The schema has more than 1000 fields, counting nested ones.");
}

/* ---- random schemas ---- */

static const char *random_type(struct prng *prng, int depth);

static const char *random_record(struct prng *prng, int depth)
{
    static const char *const NAMES[] = {"a", "A", "b", "a_2", "_key"};
    struct buf fields = {0};

    for (size_t i = 0; i < countof(NAMES); i++)
        if (prng_below(prng, 2))
            buf_printf(&fields, "%s{'name':'%s','aliases':['%s'],'type':%s}", fields.size ? "," : "",
                       NAMES[i], NAMES[prng_below(prng, countof(NAMES))], random_type(prng, depth + 1));
    return avro_text("{'type':'record','name':'R%llx','fields':[%s]}", (unsigned long long)prng_next(prng),
                     avro_text_take(&fields));
}

static const char *random_type(struct prng *prng, int depth)
{
    static const char *const LEAVES[] = {"'int'",    "'long'",   "'float'",
                                         "'double'", "'string'", "['int','bytes']"};
    size_t choice = prng_below(prng, countof(LEAVES) + (depth < 3 ? 3 : 0));

    switch (choice) {
    case countof(LEAVES): return random_record(prng, depth);
    case countof(LEAVES) + 1: return avro_text("{'type':'array','items':%s}", random_type(prng, depth + 1));
    case countof(LEAVES) + 2: return avro_text("{'type':'map','values':%s}", random_type(prng, depth + 1));
    default: return LEAVES[choice];
    }
}

struct known_column {
    bool is_known, is_present;
    int32_t parent_id;
    enum shape_kind kind;
};

static void check_children(const struct column *parent, struct known_column *known)
{
    for (const struct column *column = parent->first_child; column; column = column->next) {
        struct known_column *was = &known[column->id];
        bool is_wider = (was->kind == SHAPE_INT && column->kind == SHAPE_LONG) ||
                        (was->kind == SHAPE_FLOAT && column->kind == SHAPE_DOUBLE);
        cr_assert(!was->is_present, "two columns have the id %d", column->id);
        cr_assert(!was->is_known ||
                  (was->parent_id == parent->id && (was->kind == column->kind || is_wider)));
        *was = (struct known_column){true, true, parent->id, column->kind};

        for (const struct column *other = column->next; other; other = other->next)
            cr_assert(strcasecmp(column->name.data, other->name.data) != 0, "%s", table_columns());
        check_children(column, known);
    }
}

Test(table_columns, a_field_id_keeps_its_place_and_its_type_for_ever)
{
    struct known_column known[COLUMNS_MAX + 1] = {0};
    struct prng prng = {74};

    for (int version = 0; version < 100; version++) {
        table_produce_payload(table_register(SCHEMA_AVRO, random_record(&prng, 0)), STR(""));
        table_append();
        check_children(table_world.loaded->columns->root, known);

        for (int32_t id = 1; id <= COLUMNS_MAX; id++) {
            cr_assert_eq(known[id].is_present, id <= table_world.loaded->state->last_column_id);
            known[id].is_present = false;
        }
    }
    cr_assert_gt(table_world.loaded->columns->count, 100);
}

Test(table_columns, a_name_that_is_not_utf8_clashes_only_with_itself)
{
    cr_assert(column_names_clash(STR("id"), STR("ID")));
    cr_assert(column_names_clash(STR("id\xff"), STR("id\xff")));
    cr_assert_not(column_names_clash(STR("id\xff"), STR("id")));
}
