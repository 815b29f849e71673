/* protobuf.c - .proto files, descriptors, and records in both directions; see fuzz.h. */
#define _GNU_SOURCE
#include "broker/base/schema/json_doc.h"
#include "broker/base/schema/schema.h"
#include "common/crypto.h"
#include "tests/fuzz/fuzz.h"

static const char RECORDS[] =
    "syntax = 'proto2'; package f; import 'google/protobuf/any.proto'; import 'confluent/type/decimal.proto';"
    "message R {optional sint32 a=1; optional uint64 b=2; optional string c=3; optional bytes d=4;"
    "  repeated float e=5 [packed=true]; repeated double f=6; optional R g=7; repeated E h=8;"
    "  map<string, R> i=9; map<bool, sfixed64> j=10; oneof o {bool k=11; R l=12;}"
    "  repeated group M=13 {required int32 n=1; optional R r=7;} repeated K k_k=14; extensions 15 to max;"
    "  message K {optional google.protobuf.Any a=1; optional google.protobuf.Timestamp t=2;"
    "    optional google.protobuf.Duration d=3; optional google.protobuf.Value v=4;"
    "    optional google.protobuf.FieldMask m=5; optional google.protobuf.Int64Value w=6;"
    "    optional confluent.type.Decimal n=7;}}"
    "enum E {X=0; Y=-1;} extend R {optional fixed32 x=15;}";

static struct str text_of(const struct buf *buf)
{
    return (struct str){buf->data ? (const char *)buf->data : "", (int32_t)buf->size};
}

/* NULL: it is refused, with a reason. */
static struct schema *parse(struct str text, enum schema_origin origin)
{
    const struct schema_source imported = {SCHEMA_PROTOBUF, STR("message A {optional A a=1;}"), NULL, 0};
    const struct schema_reference reference = {STR("a.proto"), &imported};
    const struct schema_source source = {SCHEMA_PROTOBUF, text, &reference, 1};

    struct schema *schema = NULL;
    struct buf why = {0};
    enum err err = schema_parse(&source, origin, &schema, &why);
    verify(!schema == (err != OK));
    verify(!schema == (why.size > 0));
    buf_free(&why);
    return schema;
}

static void check_compatible(const struct schema *reader, const struct schema *writer)
{
    struct schema_comparison comparison = {.reader = reader, .writer = writer};
    struct buf why = {0};
    verify(!schema_compare(&comparison, &why));
    verify(comparison.difference_count == 0);
}

/* What a record decodes to is JSON. If that can be encoded, it decodes to the same again. */
static void check_record(const struct schema *schema, struct str payload)
{
    struct buf json = {0}, encoded = {0}, again = {0}, why = {0};
    enum err err = schema_decode(schema, payload, &json, &why);
    verify((err != OK) == (why.size > 0));

    if (!err && !schema_encode(schema, &(struct schema_input){.json = text_of(&json)}, &encoded, &why)) {
        verify(!schema_decode(schema, text_of(&encoded), &again, &why));
        verify(str_eq(text_of(&json), text_of(&again)));
    } else if (!err && !memmem(json.data, json.size, "\\u0000", 6)) {
        struct arena arena = {0};
        verify(doc_parse(text_of(&json), DOC_STRICT, &arena, &err, &why) || err == ERR_LIMIT);
        arena_free(&arena);
    }

    buf_free(&json);
    buf_free(&encoded);
    buf_free(&again);
    buf_free(&why);
}

/* A printed text is accepted, is printed the same way again, and reads what the original writes. */
static void check_form(const struct schema *schema, enum schema_form form)
{
    struct buf first = {0}, second = {0};
    schema_print(schema, form, &first);
    struct schema *copy = parse(text_of(&first), form == SCHEMA_FORM_STORED ? SCHEMA_NEW : SCHEMA_STORED);
    verify(copy);

    schema_print(copy, form, &second);
    verify(str_eq(text_of(&first), text_of(&second)));
    check_compatible(copy, schema);

    schema_free(copy);
    buf_free(&first);
    buf_free(&second);
}

static void check_schema(struct str text)
{
    struct schema *schema = parse(text, SCHEMA_NEW);
    if (schema) {
        check_form(schema, SCHEMA_FORM_STORED);
        check_form(schema, SCHEMA_FORM_NORMALIZED);
    } else {
        schema = parse(text, SCHEMA_STORED);
    }
    if (!schema)
        return;

    /* A stored schema may break the rules for new ones, and still has to be safe in every use. */
    struct buf out = {0}, why = {0};
    struct schema_comparison comparison = {.reader = schema, .writer = schema};
    schema_print(schema, SCHEMA_FORM_SERIALIZED, &out);
    schema_free(parse(text_of(&out), SCHEMA_STORED));
    schema_print(schema, SCHEMA_FORM_NORMALIZED, &out);
    verify(!schema_compare(&comparison, &why));

    if (!schema_decode(schema, STR("\0\x08\x01\x0a\x02\x08\x01\x12\x00\x1b\x1c"), &out, &why))
        verify(out.data[out.size - 1] != ',');
    if (!schema_encode(schema, &(struct schema_input){.json = STR("{\"a\":{\"a\":1}}")}, &out, &why))
        verify(schema_name(schema).size > 0);

    buf_free(&comparison.differences);
    buf_free(&out);
    buf_free(&why);
    schema_free(schema);
}

void fuzz_protobuf_text(const uint8_t *data, size_t size)
{
    check_schema((struct str){size ? (const char *)data : "", (int32_t)size});
}

void fuzz_protobuf_descriptor(const uint8_t *data, size_t size)
{
    struct buf text = {0};
    buf_put_base64(&text, data, size);
    check_schema(text_of(&text));
    buf_free(&text);
}

/* The input is both a record without its message indexes, and the JSON of one. */
void fuzz_protobuf_record(const uint8_t *data, size_t size)
{
    static struct schema *schema;
    if (!schema)
        schema = parse(STR(RECORDS), SCHEMA_NEW);
    verify(schema);

    struct str input = {size ? (const char *)data : "", (int32_t)size};
    struct buf payload = {0}, json = {0}, why = {0};
    buf_put_u8(&payload, 0);
    buf_put(&payload, data, size);
    check_record(schema, text_of(&payload));
    if (schema_decode(schema, input, &json, &why))
        verify(why.size > 0);

    payload.size = 0;
    if (!schema_encode(schema, &(struct schema_input){.json = input}, &payload, &why))
        check_record(schema, text_of(&payload));

    buf_free(&payload);
    buf_free(&json);
    buf_free(&why);
}
