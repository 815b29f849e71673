/* protobuf_schema_test.c - parsing and printing .proto files and descriptors, and their limits. */
#include "broker/base/schema/proto_wire.h"
#include "common/crypto.h"
#include "tests/unit/registry/protobuf_tools.h"

#include <criterion/criterion.h>

TestSuite(protobuf_schema, .fini = protobuf_finish);

static const char *stored(const char *text)
{
    return protobuf_print(protobuf_new(text), SCHEMA_FORM_STORED);
}

static const char *normalized(const char *text)
{
    return protobuf_print(protobuf_new(text), SCHEMA_FORM_NORMALIZED);
}

static const char *serialized(const char *text)
{
    return protobuf_print(protobuf_new(text), SCHEMA_FORM_SERIALIZED);
}

static void expect_refusal(const char *text, enum err err, const char *part)
{
    const char *reason = protobuf_refusal(text, err);
    cr_expect(strstr(reason, part), "%s", reason);
}

static const char *repeat(const char *text, int count)
{
    struct buf all = {0};
    for (int i = 0; i < count; i++)
        buf_put(&all, text, strlen(text));
    return protobuf_take(&all);
}

static const char *base64_take(struct buf *bytes)
{
    struct buf text = {0};
    buf_put_base64(&text, bytes->data, bytes->size);
    buf_free(bytes);
    return protobuf_take(&text);
}

static const char ORDER[] =
    "\xef\xbb\xbf// An order.\r\nsyntax = 'proto3'; /* of */ package shop;\r\n"
    "enum State { OPEN = 0; DONE = 2 [deprecated = true]; HELD = 1; }\n"
    "option java_package = \"a\" '.b'; option go_package = \"c\";\n"
    "import public \"google/type/money.proto\"; import \"google/protobuf/empty.proto\";\n"
    "message Order { message Line {} oneof pay { string card = 9; bool cash = 3; }\n"
    "  map<string, Line> lines = 2; optional State state = 1 [json_name = 's', deprecated = true];\n"
    "  reserved 20 to max, 4; reserved 'old'; }\n"
    "service Shop { rpc Put (stream Order) returns (google.protobuf.Empty) {} }";

Test(protobuf_schema, stores_the_layout_of_confluent)
{
    cr_expect_str_eq(stored(ORDER), PROTO3
                     "package shop;\n\n"
                     "import \"google/protobuf/empty.proto\";\nimport public \"google/type/money.proto\";\n\n"
                     "option java_package = \"a.b\";\noption go_package = \"c\";\n\n"
                     "message Order {\n  reserved 20 to max, 4;\n  reserved \"old\";\n\n"
                     "  map<string, Line> lines = 2;\n"
                     "  optional State state = 1 [\n    deprecated = true,\n    json_name = \"s\"\n  ];\n\n"
                     "  oneof pay {\n    string card = 9;\n    bool cash = 3;\n  }\n\n"
                     "  message Line {}\n}\n"
                     "enum State {\n  OPEN = 0;\n  DONE = 2 [deprecated = true];\n  HELD = 1;\n}\n\n"
                     "service Shop {\n  rpc Put (stream Order) returns (google.protobuf.Empty);\n}\n");
    cr_expect(str_is(schema_name(protobuf_new(ORDER)), "shop.Order"));
    cr_expect_eq(schema_name(protobuf_new("enum E { A = 1; }")).size, 0);
}

Test(protobuf_schema, normalizes_order_and_names)
{
    cr_expect_str_eq(
        normalized(ORDER),
        PROTO3 "package shop;\n\n"
               "import \"google/protobuf/empty.proto\";\nimport public \"google/type/money.proto\";\n\n"
               "option go_package = \"c\";\noption java_package = \"a.b\";\n\n"
               "message Order {\n  reserved 4;\n  reserved 20 to max;\n  reserved \"old\";\n\n"
               "  optional .shop.State state = 1 [\n    deprecated = true,\n    json_name = \"s\"\n  ];\n"
               "  map<string, .shop.Order.Line> lines = 2;\n\n"
               "  oneof pay {\n    bool cash = 3;\n    string card = 9;\n  }\n\n"
               "  message Line {}\n}\n"
               "enum State {\n  OPEN = 0;\n  HELD = 1;\n  DONE = 2 [deprecated = true];\n}\n\n"
               "service Shop {\n  rpc Put (stream .shop.Order) returns (.google.protobuf.Empty);\n}\n");
    cr_expect_str_eq(normalized(serialized(ORDER)), normalized(ORDER));
    cr_expect_str_eq(normalized(stored(serialized(ORDER))), normalized(ORDER));
}

Test(protobuf_schema, stores_the_entries_of_a_descriptor_as_messages)
{
    cr_expect_str_eq(stored(serialized(PROTO3 "message M { map<int32, bool> by_id = 1; }")),
                     PROTO3 "\nmessage M {\n  repeated .M.ByIdEntry by_id = 1;\n\n"
                            "  message ByIdEntry {\n    option map_entry = true;\n  \n"
                            "    int32 key = 1;\n"
                            "    bool value = 2;\n  }\n}\n");
}

Test(protobuf_schema, keeps_proto2_through_a_descriptor)
{
    const char *text =
        "syntax = 'proto2'; import weak 'google/protobuf/any.proto';"
        "message M { required bytes b = 1 [default = '\\0\\xff\\'']; optional float f = 2 [default = 1.10f];"
        "  repeated group Item = 3 { optional string s = 1 [default = '\\u00e9\\ud83d\\ude00\\t']; }"
        "  optional E e = 4 [default = option]; extensions 100 to 199, 300;"
        "  enum E { option allow_alias = true; A = 1; option = 1; reserved 5 to max, 'B'; }"
        "  extend M { optional int64 x = 100 [default = -0x10]; } }"
        "extend M { repeated sint32 y = 101 [packed = true]; }";
    const char *expected =
        "\nimport weak \"google/protobuf/any.proto\";\n\nmessage M {\n"
        "  required bytes b = 1 [default = \"\\000\\377\\'\"];\n"
        "  optional float f = 2 [default = 1.1];\n  optional .M.E e = 4 [default = option];\n\n"
        "  repeated group Item = 3 {\n"
        "    optional string s = 1 [default = \"\xc3\xa9\xf0\x9f\x98\x80\\t\"];\n  }\n\n"
        "  extensions 100 to 199;\n  extensions 300;\n\n"
        "  extend .M {\n    optional int64 x = 100 [default = -16];\n  }\n\n"
        "  enum E {\n    reserved 5 to max;\n    reserved \"B\";\n    option allow_alias = true;\n"
        "    A = 1;\n    option = 1;\n  }\n}\n\n"
        "extend .M {\n  repeated sint32 y = 101 [packed = true];\n}\n";
    cr_expect_str_eq(normalized(text), expected);
    cr_expect_str_eq(normalized(stored(serialized(text))), expected);
}

Test(protobuf_schema, keeps_options_that_are_not_declared)
{
    const char *text =
        PROTO3 "import 'validate.proto'; option (a.b).c = { z: [1, -inf] y < x: 'w' > [e.f]: G };";
    cr_expect_str_eq(stored(text),
                     PROTO3 "\nimport \"validate.proto\";\n\noption (a.b).c = {\n"
                            "  z: [\n    1,\n    -inf\n  ],\n  y: {\n    x: \"w\"\n  },\n  [e.f]: G\n};\n");
    cr_expect_str_eq(stored(serialized(text)), PROTO3);
}

Test(protobuf_schema, stores_a_repeated_key_as_a_list)
{
    static const char *const cases[][2] = {
        {"k: 1 z: 0 k: 2", "k: [1, 2] z: 0"},
        {"k: [1] k: 2 k: [3, 4] k: []", "k: [1, 2, 3, 4]"},
        {"m { k: 'a' k: 'b' } m { k: 'c' }", "m: [{ k: ['a', 'b'] }, { k: 'c' }]"},
        {"[k]: A k: B [k]: C", "[k]: [A, C] k: B"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        const char *repeated = protobuf_text(PROTO3 "option (o) = { %s };", cases[i][0]);
        const char *listed = protobuf_text(PROTO3 "option (o) = { %s };", cases[i][1]);
        cr_expect_str_eq(stored(repeated), stored(listed));
        cr_expect_str_eq(normalized(repeated), normalized(listed));
    }

    const char *deep = "k: 1 k: 2";
    for (int i = 1; i < SCHEMA_DEPTH_MAX; i++)
        deep = protobuf_text("m {} m { %s }", deep);
    const char *text = stored(protobuf_text(PROTO3 "option (o) = { %s };", deep));
    cr_expect_str_eq(stored(text), text);
}

Test(protobuf_schema, a_descriptor_has_only_a_json_name_that_was_written)
{
    const char *text = PROTO3 "message M { int32 a_b = 1; int32 c_d = 2 [json_name = 'cD']; }";
    cr_expect_str_eq(stored(serialized(text)), stored(text));
}

Test(protobuf_schema, merges_declared_options)
{
    const char *text =
        PROTO3 "import 'confluent/meta.proto'; message M { bytes d = 1 [(confluent.field_meta).tags = 'PII',"
               "(.confluent.field_meta) = { params { key: 'scale' value: '2' } doc: 'x' }]; }";
    cr_expect(strstr(normalized(text),
                     "[(confluent.field_meta) = {\n    doc: \"x\",\n    params: {\n"
                     "      key: \"scale\",\n      value: \"2\"\n    },\n    tags: \"PII\"\n  }];"));
    cr_expect(strstr(stored(serialized(text)),
                     "params: [\n      {\n        value: \"2\",\n        key: \"scale\""));
    cr_expect_str_eq(normalized(serialized(text)), normalized(text));
}

Test(protobuf_schema, resolves_names_in_references_and_built_in_files)
{
    const char *imported = serialized(PROTO3 "package a.b; message T { enum E { X = 0; } } message U {}");
    const char *text =
        PROTO3 "package a.c; import 'a.proto'; message U {}"
               "message M { b.T.E e = 1; U u = 2; google.type.Date d = 3; confluent.type.Decimal n = 4; }";
    cr_expect(strstr(
        protobuf_print(protobuf_parse(text, imported, SCHEMA_NEW), SCHEMA_FORM_NORMALIZED),
        "  .a.b.T.E e = 1;\n  .a.c.U u = 2;\n  .google.type.Date d = 3;\n  .confluent.type.Decimal n = 4;"));
    cr_expect(str_is(schema_name(protobuf_parse("import public 'a.proto';", imported, SCHEMA_NEW)), "a.b.T"));
    expect_refusal(text, ERR_INVALID,
                   "line 2: the type b.T.E is not defined, and the import \"a.proto\" is missing");
}

Test(protobuf_schema, says_what_is_wrong_and_where)
{
    static const char *const CASES[][2] = {
        {"edition = \"2023\";", "line 1: editions are not supported"},
        {"syntax = \"proto4\";", "must be \"proto3\" or \"proto2\", not \"proto4\""},
        {"package a;\r\n" PROTO3, "line 2: syntax must be the first"},
        {"package a; package b;", "more than one package"},
        {"// nothing", "the schema is empty"},
        {"garbage", "neither a .proto file nor a FileDescriptorProto"},
        {"{\"type\": \"string\"}", "expected message, enum, import"},
        {"/* open\n", "line 1: a comment does not end"},
        {"import \"a\n\";", "a string does not end"},
        {"message \x1b[2J", "but found '\\x1b'"},
        {"message M { int32 a = 1; }", "does not begin with syntax = \"proto3\""},
        {"message M { optional int32 a = 1 [default = 2147483648]; }", "default of the field a does not fit"},
        {"message M { optional bool a = 1 [json_name = 5]; }", "json_name must be a string"},
        {PROTO3 "message M {\n int32 a = 1\n}", "line 4: expected ';', but found '}'"},
        {PROTO3 "message M { int32 a = 1;", "expected '}', but the file ends"},
        {PROTO3 "message M { required int32 a = 1; }", "proto3 has no required"},
        {PROTO3 "message M { optional group G = 1 {} }", "proto3 has no groups"},
        {PROTO3 "message M { int32 a = 0; }", "must be from 1 to 536870911"},
        {PROTO3 "message M { int32 a = 4294967297; }", "does not fit into 32 bits"},
        {PROTO3 "message M { int32 a = 1; bool b = 1; }", "a and b of M have the same number 1"},
        {PROTO3 "message M { int32 a = 1; bool a = 2; }", "two fields named a"},
        {PROTO3 "message M { reserved 1 to 9, 2; bool a = 5; }", "reserved number 5"},
        {PROTO3 "message M { reserved 'a'; bool a = 5; }", "reserved name"},
        {PROTO3 "message M { reserved 9 to 1; }", "range from 9 is empty"},
        {PROTO3 "message M { N a = 1; }", "line 2: the type N is not defined"},
        {PROTO3 "message M { map<float, M> a = 1; }", "key of a map must be"},
        {PROTO3 "message M { repeated map<bool, M> a = 1; }", "a map cannot have a label"},
        {PROTO3 "message M { oneof o { repeated bool a = 1; } }", "oneof cannot be repeated"},
        {PROTO3 "message M { oneof o {} }", "oneof o has no fields"},
        {PROTO3 "message M { oneof o { M a = 1; } oneof o { M b = 2; } }", "two oneofs named o"},
        {PROTO3 "message M { option map_entry = true; }", "only the fields key = 1 and value = 2"},
        {PROTO3 "message M { option map_entry = true; bool key = 1; bool value = 2; } message N { M m = 1; }",
         "can only be the type of a repeated field"},
        {PROTO3 "message M {} enum M { A = 0; }", "M is defined twice"},
        {PROTO3 "enum E {}", "enum E has no values"},
        {PROTO3 "enum E { A = 0; A = 1; }", "two values named A"},
        {PROTO3 "enum E { A = 0; reserved 0; }", "reserved number 0"},
        {PROTO3 "enum E { A = 0; reserved 'A'; }", "has a reserved name"},
    };
    for (size_t i = 0; i < countof(CASES); i++)
        expect_refusal(CASES[i][0], ERR_INVALID, CASES[i][1]);
}

Test(protobuf_schema, refuses_descriptors_that_no_text_stands_for)
{
    const struct {
        struct str bytes;
        const char *reason;
    } cases[] = {
        {STR("\x62\x08"
             "editions"),
         "editions are not supported"},
        {STR("\x62\x01x"), "syntax of the descriptor"},
        {STR("\x12\x02.a"), "begins with a dot"},
        {STR("\x22\x05\x0a\x03M{}"), "invalid name \"M{}\""},
        {STR("\x22\x09\x0a\x01M"), "neither a .proto file nor"},
        {STR("\x20\x01"), "neither a .proto file nor"},
        {STR("\x52\x01\x00"), "marks an import"},
        {STR("\x42\x01\x0a"), "an option of the descriptor cannot be read"},
        {STR("\x22\x0a\x0a\x01M\x12\x05\x0a\x01x\x28\x63"), "unknown type 99"},
        {STR("\x22\x0c\x0a\x01M\x12\x07\x0a\x01x\x28\x05\x48\x00"), "oneof that does not exist"},
        {STR("\x22\x0d\x0a\x01M\x12\x08\x0a\x01x\x28\x05\x3a\x01]"), "invalid default"},
        {STR("\x22\x0d\x0a\x01M\x12\x08\x0a\x01m\x28\x0a\x32\x01M"), "group m needs a message"},
        {STR("\x22\x05\x0a\x01M\x4a\x00"), "range from 0 is empty"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct buf bytes = {0};
        buf_put_str(&bytes, cases[i].bytes);
        expect_refusal(base64_take(&bytes), ERR_INVALID, cases[i].reason);
    }
}

Test(protobuf_schema, opens_what_only_another_registry_accepts)
{
    const char *text =
        PROTO3 "package my-shop;\n\nmessage M {\n  Missing a = 1;\n  int32 b = 2;\n  bool c = 2;\n}\n";
    const struct schema *schema = protobuf_parse(text, NULL, SCHEMA_STORED);
    cr_expect_str_eq(protobuf_print(schema, SCHEMA_FORM_STORED), text);
    cr_expect_str_eq(protobuf_decode(schema, "00 0a00 1005"),
                     "{\"b\":5,\"@unknown\":[{\"number\":1,\"bytes\":\"\"}]}");
    cr_expect_str_eq(protobuf_encode(schema, "", "{\"a\":{}}"),
                     "invalid: Field 'a': its type Missing is not defined.");
}

/* Each size takes three bytes, so that it is known before the contents are written. */
static const char *nested_descriptor(int depth)
{
    struct buf bytes = {0};
    for (int level = 0; level < depth; level++) {
        uint32_t size = (uint32_t)(depth - level) * 7 - 4;
        const uint8_t head[] = {level ? 0x1a : 0x22,
                                (uint8_t)(size | 0x80),
                                (uint8_t)(size >> 7 | 0x80),
                                (uint8_t)(size >> 14),
                                0x0a,
                                1,
                                'M'};
        buf_put(&bytes, head, sizeof head);
    }
    return base64_take(&bytes);
}

Test(protobuf_schema, limits_the_depth)
{
    const char *deepest =
        protobuf_text("%s%s", repeat("message M {", SCHEMA_DEPTH_MAX), repeat("}", SCHEMA_DEPTH_MAX));
    cr_expect_str_eq(stored(nested_descriptor(SCHEMA_DEPTH_MAX)), stored(deepest));

    expect_refusal(nested_descriptor(SCHEMA_DEPTH_MAX + 1), ERR_LIMIT, "nested more than 100 levels");
    expect_refusal(nested_descriptor(20000), ERR_LIMIT, "nested more than 100 levels");
    expect_refusal(repeat("message M {", 20000), ERR_LIMIT, "nested more than 100 levels");
    expect_refusal(protobuf_text("message M {%s", repeat("optional group G = 1 {", 20000)), ERR_LIMIT,
                   "nested more");
    expect_refusal(protobuf_text("option a = %s", repeat("{a", 20000)), ERR_LIMIT, "an option is nested");
    expect_refusal(protobuf_text("option a = %s", repeat("[", 20000)), ERR_LIMIT, "an option is nested");
    expect_refusal(protobuf_text("option a%s", repeat(".a", 20000)), ERR_LIMIT, "an option is nested");
    expect_refusal(repeat("e3t7", 20000), ERR_INVALID,
                   "neither a .proto file nor"); /* Groups that never end. */
}

Test(protobuf_schema, limits_what_grows_when_it_is_printed)
{
    const char *name = repeat("n", 1000);
    expect_refusal(protobuf_text("message %s%s {}", name, name), ERR_LIMIT, "more than 1024 bytes");
    expect_refusal(protobuf_text("package %s.%s;", name, name), ERR_LIMIT, "more than 1024 bytes");
    expect_refusal(protobuf_text("package %s; message %s {}", name, name), ERR_LIMIT, "a full name has more");
    expect_refusal(protobuf_text("message M { extensions 1%s [(a) = '%s']; }", repeat(",1", 1000), name),
                   ERR_LIMIT, "bytes of memory");

    struct buf text = {0};
    buf_printf(&text, PROTO3 "package %s; message M {", name);
    for (int i = 1; i <= 1100; i++)
        buf_printf(&text, "M f%d = %d;", i, i);
    buf_printf(&text, "}");
    expect_refusal(protobuf_take(&text), ERR_LIMIT, "when it is normalized");
}
