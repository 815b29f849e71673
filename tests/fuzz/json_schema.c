/* json_schema.c - JSON Schemas, and records that are validated by them; see fuzz.h. Each line is one text. */
#include "broker/base/schema/json_schema.h"
#include "common/printable.h"
#include "tests/fuzz/fuzz.h"

static struct str take_line(struct str *rest)
{
    const char *end = rest->size > 0 ? memchr(rest->data, '\n', (size_t)rest->size) : NULL;
    struct str line = {rest->data, end ? (int32_t)(end - rest->data) : rest->size};
    int32_t size = line.size + (end != NULL);
    *rest = (struct str){rest->data + size, rest->size - size};
    return line;
}

/* It frees `why`. */
static void check_result(enum err err, struct buf *why)
{
    verify(err == OK || err == ERR_INVALID || err == ERR_LIMIT);
    verify((err != OK) == (why->size > 0));
    for (struct str rest = buf_text(why); rest.size > 0;) {
        int32_t size = printable_size(rest);
        verify(size > 0);
        rest = (struct str){rest.data + size, rest.size - size};
    }
    buf_free(why);
}

/* Unless `referred` is empty, it is the reference "r". */
static struct schema *parse(struct str text, struct str referred, enum schema_origin origin)
{
    const struct schema_source other = {.type = SCHEMA_JSON, .text = referred};
    const struct schema_source source = {SCHEMA_JSON, text, &(struct schema_reference){STR("r"), &other},
                                         referred.size > 0};
    struct schema *schema = NULL;
    struct buf why = {0};
    check_result(schema_parse(&source, origin, &schema, &why), &why);
    return schema;
}

/* The number of differences, or -1 if there is no verdict within a small part of the usual steps. */
static int compare(const struct schema *writer, const struct schema *reader, bool is_lenient)
{
    struct schema_comparison comparison = {
        .reader = reader, .writer = writer, .is_lenient = is_lenient, .steps = SCHEMA_STEPS_MAX - 20000};
    struct buf why = {0};
    enum err err = schema_compare(&comparison, &why);
    check_result(err, &why);
    buf_free(&comparison.differences);
    return err ? -1 : comparison.difference_count;
}

/* The stored form is printed the same way again, and is compatible with the original. */
static void check_printing(const struct schema *schema, struct str referred)
{
    struct buf first = {0}, second = {0};
    schema_print(schema, SCHEMA_FORM_STORED, &first);
    struct schema *copy = parse(buf_text(&first), referred, SCHEMA_NEW);
    verify(copy);

    schema_print(copy, SCHEMA_FORM_STORED, &second);
    verify(str_eq(buf_text(&first), buf_text(&second)));
    verify(compare(schema, copy, false) <= 0);

    schema_free(copy);
    buf_free(&first);
    buf_free(&second);
}

/* The lines are a new schema, a stored one, and their reference. */
void fuzz_json_schema(const uint8_t *data, size_t size)
{
    struct str rest = {size ? (const char *)data : "", (int32_t)size};
    struct str first = take_line(&rest), second = take_line(&rest);
    struct schema *newer = parse(first, rest, SCHEMA_NEW), *older = parse(second, rest, SCHEMA_STORED);

    if (newer)
        check_printing(newer, rest);
    if (newer && older) {
        verify(compare(older, newer, false) != 0 || compare(older, newer, true) <= 0);
        compare(newer, older, true);
    }
    schema_free(newer);
    schema_free(older);
}

/* The lines are a schema, a record, and a reference. */
void fuzz_json_record(const uint8_t *data, size_t size)
{
    struct str rest = {size ? (const char *)data : "", (int32_t)size};
    struct str text = take_line(&rest), record = take_line(&rest);
    struct schema *schema = parse(text, rest, SCHEMA_STORED);
    if (!schema)
        return;

    struct buf encoded = {0}, decoded = {0}, why = {0};
    enum err err = schema_encode(schema, &(struct schema_input){.json = record}, &encoded, &why);
    check_result(err, &why);
    check_result(schema_decode(schema, record, &decoded, &why), &why);
    verify(err || str_eq(buf_text(&encoded), buf_text(&decoded)));

    buf_free(&encoded);
    buf_free(&decoded);
    schema_free(schema);
}
