/* protobuf_compare_test.c - which changes of a Protobuf schema are compatible. */
#include "common/prng.h"
#include "tests/unit/registry/protobuf_tools.h"

#include <criterion/criterion.h>

TestSuite(protobuf_compare, .fini = protobuf_finish);

static const struct schema *with_body(const char *body)
{
    const char *syntax = strstr(body, "required") || strstr(body, "group") ? "" : PROTO3;
    return protobuf_new(
        protobuf_text("%s enum E { X = 0; } message A {} message B {} message M { %s }", syntax, body));
}

/* An empty rule says that there is no difference. */
static void expect_rule(const char *differences, const char *rule, const char *what)
{
    bool is_expected =
        *rule ? strstr(differences, protobuf_text("errorType:'%s'", rule)) != NULL : !*differences;
    cr_expect(is_expected, "%s: %s", what, differences);
}

Test(protobuf_compare, follows_the_rules_of_confluent)
{
    /* One body, another, the rule that the change breaks, and the rule that the reverse breaks. */
    static const char *const CASES[][4] = {
        {"int32 a = 1;", "E b = 1; string c = 2; reserved 3;", "", ""},
        {"int32 a = 1;", "sint32 a = 1;", "FIELD_SCALAR_KIND_CHANGED", "FIELD_SCALAR_KIND_CHANGED"},
        {"bytes a = 1;", "A a = 1;", "FIELD_KIND_CHANGED", "FIELD_KIND_CHANGED"},
        {"A a = 1;", "B a = 1;", "FIELD_NAMED_TYPE_CHANGED", "FIELD_NAMED_TYPE_CHANGED"},
        {"A a = 1;", "repeated .A a = 1;", "", ""},
        {"int32 a = 1;", "repeated int32 a = 1;", "", ""},
        {"optional bytes a = 1;", "repeated string a = 1;", "", ""},
        {"optional E a = 1;", "repeated E a = 1;", "FIELD_NUMERIC_LABEL_CHANGED",
         "FIELD_NUMERIC_LABEL_CHANGED"},
        {"", "required A a = 1;", "REQUIRED_FIELD_ADDED", "REQUIRED_FIELD_REMOVED"},
        {"oneof o { A a = 1; }", "required A a = 1;", "REQUIRED_FIELD_ADDED", ""},
        {"", "message N {}", "", "MESSAGE_REMOVED"},
        {"", "enum F { Y = 0; } map<bool, A> m = 1;", "", ""},
        {"", "optional group G = 1 {}", "", ""},
        {"optional group G = 1 {}", "G g = 1; message G {}", "FIELD_KIND_CHANGED", "FIELD_KIND_CHANGED"},
        {"map<int32, A> m = 1;", "map<int64, A> n = 1;", "", ""},
        {"map<int32, A> m = 1;", "map<string, A> m = 1;", "FIELD_SCALAR_KIND_CHANGED",
         "FIELD_SCALAR_KIND_CHANGED"},
        {"map<int32, A> m = 1;", "map<int32, B> m = 1;", "FIELD_NAMED_TYPE_CHANGED",
         "FIELD_NAMED_TYPE_CHANGED"},
        {"map<int32, A> m = 1;", "repeated A m = 1;", "FIELD_KIND_CHANGED", "FIELD_KIND_CHANGED"},
        {"map<int32, A> m = 1;",
         "repeated P m = 1; message P { option map_entry = true; int32 key = 1; A value = 2; }", "", ""},
        {"A a = 1;", "oneof o { A a = 1; B b = 2; }", "", ""},
        {"A a = 1; B b = 2;", "oneof o { A a = 1; B b = 2; }", "MULTIPLE_FIELDS_MOVED_TO_ONEOF", ""},
        {"oneof o { A a = 1; } B b = 2;", "oneof o { A a = 1; B b = 2; }", "FIELD_MOVED_TO_EXISTING_ONEOF",
         "ONEOF_FIELD_REMOVED"},
        {"oneof o { A a = 1; }", "oneof o { A a = 1; B b = 2; }", "", "ONEOF_FIELD_REMOVED"},
        {"oneof o { A a = 1; }", "oneof o { B a = 1; }", "FIELD_NAMED_TYPE_CHANGED",
         "FIELD_NAMED_TYPE_CHANGED"},
    };

    for (size_t i = 0; i < countof(CASES); i++) {
        const struct schema *before = with_body(CASES[i][0]), *after = with_body(CASES[i][1]);
        expect_rule(protobuf_differences(after, before), CASES[i][2], CASES[i][1]);
        expect_rule(protobuf_differences(before, after), CASES[i][3], CASES[i][1]);
    }
}

Test(protobuf_compare, names_the_field_and_the_rule)
{
    const struct schema *before = protobuf_new(PROTO3 "package a; message M { message N { int32 id = 7; } }");
    const struct schema *after = protobuf_new(PROTO3 "package b; message M { message N { string id = 7; } }");
    cr_expect_str_eq(
        protobuf_differences(after, before),
        "{errorType:'PACKAGE_CHANGED', description:'The package at path '#/' is 'b' in the new schema, "
        "but 'a' in the old schema'} {errorType:'FIELD_SCALAR_KIND_CHANGED', description:'The field "
        "b.M.N.id at path '#/M/N/7' is string in the new schema, but int32 in the old schema'}");
}

/* Each message has two fields of the next one, so there are 2^count ways to the last. */
static const struct schema *chain(int count, const char *last_type)
{
    struct buf imported = {0};
    buf_printf(&imported, PROTO3 "message Unused { %s a = 1; }", last_type);
    for (int i = 0; i < count; i++)
        buf_printf(&imported, "message C%d { C%d a = 1; C%d b = 2; }", i, i + 1, i + 1);
    buf_printf(&imported, "message C%d { C0 first = 1; %s last = 2; }", count, last_type);
    return protobuf_parse(PROTO3 "import 'a.proto'; message M { C0 c = 1; }", protobuf_take(&imported),
                          SCHEMA_NEW);
}

Test(protobuf_compare, follows_fields_into_references_once)
{
    const struct schema *before = chain(3000, "int32");
    cr_expect_str_eq(protobuf_differences(before, before), "");

    const char *differences = protobuf_differences(chain(3000, "float"), before);
    cr_expect(strstr(differences, "FIELD_SCALAR_KIND_CHANGED', description:'The field C3000.last"), "%s",
              differences);
    cr_expect(strstr(differences, "FIELD_NAMED_TYPE_CHANGED', description:'The field M.c"), "%s",
              differences);
    cr_expect_null(strstr(differences, "Unused"));
}

Test(protobuf_compare, stops_at_the_limit_of_steps)
{
    const struct schema *schema = chain(100, "int32");
    struct schema_comparison comparison = {
        .reader = schema, .writer = schema, .steps = SCHEMA_STEPS_MAX - 10};
    struct buf why = {0};
    cr_expect_eq(schema_compare(&comparison, &why), ERR_LIMIT);
    cr_expect_lt(comparison.steps, SCHEMA_STEPS_MAX + 20);
    cr_expect_eq(comparison.difference_count, 0);
    buf_free(&why);
}

enum { FIELDS = 5 };

/* Each value has the same encoding in all types of its group. */
static const struct scalar {
    const char *name, *value;
    int group;
} SCALARS[] = {
    {"int32", "1", 0},    {"uint64", "1", 0},   {"bool", "true", 0},    {"E", "\"ONE\"", 0},
    {"sint32", "-70", 1}, {"sint64", "-70", 1}, {"string", "\"a\"", 2}, {"bytes", "\"YQ==\"", 2},
    {"fixed32", "9", 3},  {"sfixed32", "9", 3}, {"fixed64", "9", 4},    {"sfixed64", "9", 4},
    {"float", "0.1", 5},  {"double", "0.1", 6},
};

struct drawn {
    const struct scalar *types[FIELDS];
    const struct schema *schema;
    const char *json;
};

/* The fields are declared in a random order. Those whose bits are set in `repeated` are lists. */
static void build(struct drawn *drawn, unsigned repeated, struct prng *prng)
{
    struct buf text = {0}, json = {0};
    buf_printf(&text, PROTO3 "enum E { ZERO = 0; ONE = 1; } message M {");
    for (int i = 0, first = (int)prng_below(prng, FIELDS); i < FIELDS; i++) {
        int index = (first + i) % FIELDS;
        const char *label = prng_below(prng, 2) ? "optional" : "", *value = drawn->types[i]->value;
        buf_printf(&text, "%s %s f_%d = %d;", repeated >> index & 1 ? "repeated" : label,
                   drawn->types[index]->name, index, index * 9 + 1);
        buf_printf(&json, "%s\"f_%d\":%s", i ? "," : "{", i,
                   repeated >> i & 1 ? protobuf_text("[%s,%s]", value, value) : value);
    }

    buf_printf(&text, "}");
    buf_printf(&json, "}");
    drawn->schema = protobuf_new(protobuf_take(&text));
    drawn->json = protobuf_take(&json);
}

Test(protobuf_compare, a_compatible_reader_decodes_what_the_writer_encodes)
{
    int compatible_count = 0;
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct prng prng = {seed};
        struct drawn writer, reader;
        bool is_compatible = true;
        for (int i = 0; i < FIELDS; i++) {
            size_t index = prng_below(&prng, countof(SCALARS));
            writer.types[i] = &SCALARS[index];
            reader.types[i] = &SCALARS[prng_below(&prng, 2) ? index : index ^ 1];
            is_compatible &= writer.types[i]->group == reader.types[i]->group;
        }

        unsigned repeated = (unsigned)prng_next(&prng);
        build(&writer, repeated, &prng);
        build(&reader, repeated, &prng);
        const struct schema *sent = protobuf_new(protobuf_print(reader.schema, SCHEMA_FORM_SERIALIZED));
        cr_assert_str_eq(protobuf_print(sent, SCHEMA_FORM_NORMALIZED),
                         protobuf_print(reader.schema, SCHEMA_FORM_NORMALIZED));

        const char *read = protobuf_decode(sent, protobuf_encode(writer.schema, "", writer.json));
        cr_assert_eq(!*protobuf_differences(sent, writer.schema), is_compatible, "seed %d", (int)seed);
        cr_assert_eq(!strcmp(read, reader.json), is_compatible, "seed %d: %s", (int)seed, read);
        compatible_count += is_compatible;
        protobuf_finish();
    }
    cr_expect(compatible_count > 50 && compatible_count < 250, "%d", compatible_count);
}
