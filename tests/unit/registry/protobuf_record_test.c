/* protobuf_record_test.c - Protobuf records as JSON, and back. */
#include "tests/unit/registry/protobuf_tools.h"

#include <criterion/criterion.h>

TestSuite(protobuf_record, .fini = protobuf_finish);

static const struct schema *record(void)
{
    return protobuf_new(
        PROTO3 "package p; enum E { X = 0; Y = 1; }"
               "message R { int64 big_id = 1; uint64 u = 2; string s = 3; bytes b = 4; repeated sint32 n = 5;"
               "  R r = 6; map<int32, E> m = 7; oneof o { bool x = 8; R y = 9; } optional float f = 10;"
               "  repeated R rs = 11; map<bool, R> t = 12; message In { double d = 1; } } message Second {}");
}

static const struct schema *holding(const char *type)
{
    return protobuf_new(protobuf_text(PROTO3 "message M { %s v = 1; }", type));
}

static void expect_both(const struct schema *schema, const char *json, const char *hex)
{
    cr_expect_str_eq(protobuf_encode(schema, "", json), hex);
    cr_expect_str_eq(protobuf_decode(schema, hex), json);
}

static void expect_part(const char *text, const char *part)
{
    cr_expect(strstr(text, part), "%s", text);
}

Test(protobuf_record, has_declared_names_and_exact_numbers)
{
    const struct schema *schema = record();
    expect_both(schema, "{\"big_id\":-9223372036854775808,\"u\":18446744073709551615}",
                "00088080808080808080800110ffffffffffffffffff01");
    expect_both(schema, "{\"s\":\"\\u001b\",\"b\":\"/w==\",\"n\":[-1,1]}", "001a011b2201ff2a020102");
    expect_both(schema, "{\"m\":{\"0\":\"X\",\"5\":7},\"x\":false,\"f\":0.0}",
                "003a04080010003a040805100740005500000000");
    expect_both(schema, "{\"f\":\"-Infinity\",\"t\":{\"true\":{}}}", "0055000080ff620408011200");
    cr_expect_str_eq(
        protobuf_encode(schema, "",
                        "{\"u\":1.5e1,\"bigId\":\"7\",\"b\":\"_w\",\"s\":\"\",\"r\":null,\"f\":\"1\"}"),
        "000807100f2201ff550000803f");
}

Test(protobuf_record, merges_repeated_occurrences)
{
    const struct schema *schema = record();
    cr_expect_str_eq(protobuf_decode(schema, "00 0801 1001 0802 1000 2a00"), "{\"big_id\":2}");
    cr_expect_str_eq(protobuf_decode(schema, "00 2802 2a020406 2808"), "{\"n\":[1,2,3,4]}");
    cr_expect_str_eq(protobuf_decode(schema, "00 320408011001 32020802"), "{\"r\":{\"big_id\":2,\"u\":1}}");
    cr_expect_str_eq(protobuf_decode(schema, "00 3a020801 3a00 3a0410010801"),
                     "{\"m\":{\"1\":\"Y\",\"0\":\"X\"}}");
    cr_expect_str_eq(protobuf_decode(schema, "00 4a020801 4001 4a021001 4a021a00"), "{\"y\":{\"u\":1}}");
}

Test(protobuf_record, keeps_unknown_fields)
{
    const struct schema *schema = record();
    expect_both(schema,
                "{\"u\":1,\"@unknown\":[{\"number\":15,\"varint\":150},{\"number\":1,\"fixed32\":1},"
                "{\"number\":14,\"group\":\"CAE=\"},{\"number\":7,\"bytes\":\"GAE=\"},{\"number\":13,"
                "\"fixed64\":2}]}",
                "0010017896010d01000000730801743a021801690200000000000000");
    expect_part(protobuf_encode(schema, "", "{\"@unknown\":[{\"number\":3,\"bytes\":\"/w==\"}]}"),
                "use its name");
    expect_part(protobuf_encode(schema, "", "{\"@unknown\":[{\"number\":20,\"group\":\"/w==\"}]}"),
                "expected a number, and");
}

Test(protobuf_record, has_groups_extensions_and_required_fields)
{
    const struct schema *schema =
        protobuf_new("message M { repeated group G = 1 { required int32 id = 1; } repeated bool b = 2;"
                     "  extensions 9; } extend M { optional int32 x = 9; }");
    expect_both(schema, "{\"g\":[{\"id\":0}],\"b\":[true,false],\"[x]\":0}", "000b08000c100110004800");
    cr_expect_str_eq(protobuf_encode(schema, "", "{\"g\":[{}]}"),
                     "invalid: Field 'g[0].id': it is required, but missing.");
    expect_part(protobuf_decode(schema, "00 0b 14"), "cut off or malformed");
}

Test(protobuf_record, begins_with_message_indexes)
{
    const struct schema *schema = record();
    cr_expect_str_eq(protobuf_encode(schema, "p.Second", "{}"), "0202");
    cr_expect_str_eq(protobuf_encode(schema, "R.In", "{\"d\":2}"), "040000090000000000000040");
    cr_expect_str_eq(protobuf_decode(schema, "040000 090000000000000040"), "{\"d\":2.0}");
    cr_expect_str_eq(protobuf_decode(schema, "040004 090000000000000040"),
                     "{\"d\":2.0}"); /* After two maps. */
    cr_expect_str_eq(protobuf_decode(schema, "0200 1001"), "{\"u\":1}");

    expect_part(protobuf_decode(schema, ""), "does not begin with Protobuf's message indexes");
    expect_part(protobuf_decode(schema, "01"), "does not begin with Protobuf's message indexes");
    expect_part(protobuf_decode(schema, "040006"), "message index 3, but p.R has no such message");
    expect_part(protobuf_decode(schema, "0204"), "message index 2, but the schema has no such message");
    expect_part(protobuf_encode(schema, "p.Third", "{}"), "The schema has no message p.Third");
    expect_part(protobuf_encode(protobuf_new("enum E { A = 1; }"), "", "{}"), "The schema has no message");
}

Test(protobuf_record, shows_well_known_types)
{
    static const char *const CASES[][3] = {
        {"google.protobuf.Timestamp", "\"1970-01-01T00:00:01.000000002Z\"", "0408011002"},
        {"google.protobuf.Timestamp", "\"1969-12-31T23:59:59.500Z\"", "1108ffffffffffffffffff011080cab5ee01"},
        {"google.protobuf.Timestamp", "{\"nanos\":1000000000}", "06108094ebdc03"},
        {"google.protobuf.Duration", "\"-0.000001s\"", "0b1098f8ffffffffffffff01"},
        {"google.protobuf.Int32Value", "0", "00"},
        {"google.protobuf.BoolValue", "{\"@unknown\":[{\"number\":2,\"varint\":1}]}", "021001"},
        {"google.protobuf.FieldMask", "\"a,bC\"", "080a01610a03625f63"},
        {"google.protobuf.FieldMask", "{\"paths\":[\"A\"]}", "030a0141"},
        {"google.protobuf.Value", "null", "020800"},
        {"google.protobuf.Struct", "{\"a\":[true]}", "0d0a0b0a0161120632040a022001"},
        {"google.protobuf.Any", "{\"@type\":\"x/M\",\"v\":{}}", "090a03782f4d12020a00"},
        {"google.protobuf.Any", "{\"type_url\":\"x/N\",\"value\":\"AQ==\"}", "080a03782f4e120101"},
        {"confluent.type.Decimal", "\"-12.50\"", "080a02fb1e10041802"},
    };
    for (size_t i = 0; i < countof(CASES); i++)
        expect_both(holding(CASES[i][0]), protobuf_text("{\"v\":%s}", CASES[i][1]),
                    protobuf_text("000a%s", CASES[i][2]));

    const struct schema *any = holding("google.protobuf.Any");
    const char *json = "{\"v\":{\"@type\":\"x/google.protobuf.Duration\",\"value\":\"0s\"}}";
    cr_expect_str_eq(protobuf_decode(any, protobuf_encode(any, "", json)), json);
    cr_expect_str_eq(
        protobuf_encode(holding("google.protobuf.Timestamp"), "", "{\"v\":\"1970-01-01T01:00:01+01:00\"}"),
        "000a020801");
    expect_part(protobuf_decode(holding("google.protobuf.Value"), "000a023801"),
                "Value has an unknown field");
    expect_both(protobuf_new(PROTO3 "package google.protobuf; message Timestamp { string s = 1; }"),
                "{\"s\":\"a\"}", "000a0161");
}

Test(protobuf_record, refuses_values_of_another_type)
{
    static const char *const CASES[][2] = {
        {"int32", "2147483648"},
        {"uint64", "-1"},
        {"uint64", "18446744073709551616"},
        {"int64", "1.5"},
        {"int64", "\"x\""},
        {"float", "1e39"},
        {"double", "\"inf\""},
        {"bool", "\"true\""},
        {"string", "1"},
        {"bytes", "\"a\""},
        {"M", "[]"},
        {"repeated M", "{}"},
        {"repeated M", "[null]"},
        {"map<bool, M>", "{\"1\":{}}"},
        {"map<bool, M>", "[]"},
        {"google.type.Month", "\"SPRING\""},
        {"google.protobuf.Duration", "\"1\""},
        {"google.protobuf.Duration", "\"0.0000000001s\""},
        {"google.protobuf.Timestamp", "\"2026-02-30T00:00:00Z\""},
        {"google.protobuf.Timestamp", "\"2026-01-31T12:30:05\""},
        {"google.protobuf.FieldMask", "\"a,,b\""},
        {"google.protobuf.Any", "{\"@type\":\"x/N\"}"},
        {"confluent.type.Decimal", "\"1.2.3\""},
    };
    for (size_t i = 0; i < countof(CASES); i++) {
        const char *error =
            protobuf_encode(holding(CASES[i][0]), "", protobuf_text("{\"v\":%s}", CASES[i][1]));
        expect_part(error, "invalid: Field 'v");
        expect_part(error, "expected");
    }
}

Test(protobuf_record, errors_name_the_field)
{
    const struct schema *schema = record();
    cr_expect_str_eq(protobuf_decode(schema, "00 5a00 5a031a01ff"),
                     "invalid: Field 'rs[1].s': the string is not UTF-8.");
    expect_part(protobuf_decode(schema, "00 32032a0180"),
                "Field 'r.n': the record cannot be read, because a packed list");
    expect_part(protobuf_decode(schema, "00 1a0561"), "a field is cut off");
    cr_expect_str_eq(protobuf_encode(schema, "", "{\"r\":{\"z\":1}}"),
                     "invalid: Field 'r.z': p.R has no such field.");
    expect_part(protobuf_encode(schema, "", "{\"x\":true,\"y\":{}}"), "are in one oneof");
    expect_part(protobuf_encode(schema, "", "{\"big_id\":1,\"bigId\":1}"), "are the same field");
    expect_part(protobuf_encode(schema, "", "{"), "Invalid JSON");
}

static const char *repeat(const char *text, int count)
{
    struct buf all = {0};
    for (int i = 0; i < count; i++)
        buf_put(&all, text, strlen(text));
    return protobuf_take(&all);
}

Test(protobuf_record, limits_depth_and_size)
{
    const struct schema *schema = record();
    const char *deepest =
        protobuf_text("%s{}%s", repeat("{\"r\":", SCHEMA_DEPTH_MAX - 1), repeat("}", SCHEMA_DEPTH_MAX - 1));
    const char *hex = protobuf_encode(schema, "", deepest) + 2;
    cr_expect_str_eq(protobuf_decode(schema, protobuf_text("00%s", hex)), deepest);

    unsigned size = (unsigned)strlen(hex) / 2;
    expect_part(protobuf_decode(schema, protobuf_text("0032%02x%02x%s", (size & 127) | 128, size >> 7, hex)),
                "limit: ");
    expect_part(protobuf_encode(schema, "", protobuf_text("{\"r\":%s}", deepest)), "limit: ");
    expect_part(protobuf_decode(schema, protobuf_text("00%s", repeat("7b", 100000))), "malformed");

    /* Each of the 20,000 bytes stands for a name of 1,000. */
    schema = protobuf_new(
        protobuf_text(PROTO3 "enum E { %s = 0; } message M { repeated E e = 1; }", repeat("N", 1000)));
    expect_part(protobuf_decode(schema, protobuf_text("000aa09c01%s", repeat("00", 20000))), "bytes as JSON");
}
