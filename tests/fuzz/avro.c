/* avro.c - Avro schemas and records; see fuzz.h. An input is a schema, a NUL byte, and a second part. */
#include "broker/base/schema/schema.h"
#include "common/printable.h"
#include "tests/fuzz/fuzz.h"

struct parts {
    struct str first, second;
};

static struct parts split(const uint8_t *data, size_t size)
{
    const char *text = size ? (const char *)data : "", *nul = memchr(text, 0, size);
    int32_t first_size = nul ? (int32_t)(nul - text) : (int32_t)size, skipped = first_size + (nul != NULL);
    return (struct parts){{text, first_size}, {text + skipped, (int32_t)size - skipped}};
}

static struct str text_of(const struct buf *buf)
{
    return (struct str){buf->size ? (const char *)buf->data : "", (int32_t)buf->size};
}

static void check_printable(struct str text)
{
    for (int32_t pos = 0, size = 0; pos < text.size; pos += size) {
        size = printable_size((struct str){text.data + pos, text.size - pos});
        verify(size > 0);
    }
}

/* It frees `why`. */
static enum err checked(enum err err, struct buf *why)
{
    verify(err == OK || err == ERR_INVALID || err == ERR_LIMIT);
    verify((why->size > 0) == (err != OK));
    check_printable(text_of(why));
    buf_free(why);
    return err;
}

/* NULL: it is invalid. `reference` may be NULL. */
static struct schema *parse(struct str text, enum schema_origin origin, const struct str *reference)
{
    struct schema_source referenced = {.type = SCHEMA_AVRO, .text = reference ? *reference : STR("")};
    struct schema_reference link = {STR("first"), &referenced};
    struct schema_source source = {SCHEMA_AVRO, text, &link, reference != NULL};

    struct schema *schema = NULL;
    struct buf why = {0};
    checked(schema_parse(&source, origin, &schema, &why), &why);
    return schema;
}

static void compare(const struct schema *reader, const struct schema *writer)
{
    struct schema_comparison comparison = {.reader = reader, .writer = writer};
    struct buf why = {0};
    checked(schema_compare(&comparison, &why), &why);

    /* Only an alias that names a field of its own record keeps a schema from reading itself. */
    bool is_ambiguous = false;
    for (size_t pos = 0; pos < comparison.differences.size;) {
        const char *text = (const char *)comparison.differences.data + pos;
        struct str difference = {text, (int32_t)strlen(text)};
        check_printable(difference);
        is_ambiguous |= strstr(text, "AMBIGUOUS_FIELD_ALIAS") != NULL;
        pos += (size_t)difference.size + 1;
    }
    verify(implies(reader == writer && comparison.difference_count, is_ambiguous));
    buf_free(&comparison.differences);
}

/* Whatever is valid as a new schema can be stored, in either form. */
static void check_text(struct str text, const struct str *reference)
{
    struct schema *fresh = parse(text, SCHEMA_NEW, reference),
                  *stored = parse(text, SCHEMA_STORED, reference);
    verify(implies(fresh, stored));

    for (int form = SCHEMA_FORM_STORED; stored && form <= SCHEMA_FORM_RESOLVED; form++) {
        struct buf printed = {0};
        schema_print(stored, (enum schema_form)form, &printed);
        if (fresh && form <= SCHEMA_FORM_NORMALIZED) {
            struct schema *again = parse(text_of(&printed), SCHEMA_STORED, reference);
            verify(again && str_eq(schema_name(again), schema_name(fresh)));
            schema_free(again);
        }
        buf_free(&printed);
    }

    if (stored)
        compare(stored, stored);
    schema_free(fresh);
    schema_free(stored);
}

/* The second part is a schema too. It is compared with the first, and may also refer to it. */
void fuzz_avro_schema(const uint8_t *data, size_t size)
{
    struct parts parts = split(data, size);
    check_text(parts.first, NULL);
    check_text(parts.second, &parts.first);

    struct schema *first = parse(parts.first, SCHEMA_STORED, NULL),
                  *second = parse(parts.second, SCHEMA_STORED, NULL);
    if (first && second) {
        compare(first, second);
        compare(second, first);
    }
    schema_free(first);
    schema_free(second);
}

static enum err decode(const struct schema *schema, struct str payload, struct buf *json)
{
    struct buf why = {0};
    return checked(schema_decode(schema, payload, json, &why), &why);
}

static enum err encode(const struct schema *schema, struct str json, struct buf *payload)
{
    struct buf why = {0};
    return checked(schema_encode(schema, &(struct schema_input){.json = json}, payload, &why), &why);
}

/* What was encoded can be decoded, and the result stays the same in another round trip. */
static void check_json(const struct schema *schema, struct str json)
{
    struct buf payload = {0}, shown = {0}, again = {0};
    if (!encode(schema, json, &payload)) {
        enum err err = decode(schema, text_of(&payload), &shown);
        verify(err != ERR_INVALID);

        /* A default may break the rules of its logical type, and then its JSON is refused. */
        payload.size = 0;
        if (!err && !encode(schema, text_of(&shown), &payload)) {
            verify(!decode(schema, text_of(&payload), &again));
            verify(str_eq(text_of(&again), text_of(&shown)));
        }
    }

    buf_free(&payload);
    buf_free(&shown);
    buf_free(&again);
}

/* The second part is tried as a payload and as JSON. */
void fuzz_avro_record(const uint8_t *data, size_t size)
{
    struct parts parts = split(data, size);
    struct schema *schema = parse(parts.first, SCHEMA_STORED, NULL);
    if (!schema)
        return;

    struct buf json = {0};
    if (!decode(schema, parts.second, &json)) {
        check_printable(text_of(&json));
        check_json(schema, text_of(&json));
    }
    check_json(schema, parts.second);

    buf_free(&json);
    schema_free(schema);
}
