/* protobuf_tools.c - see protobuf_tools.h. */
#include "tests/unit/registry/protobuf_tools.h"

#include "common/arena.h"
#include "common/vec.h"

#include <criterion/criterion.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

static struct arena arena;
static VEC(struct schema *) schemas;

void protobuf_finish(void)
{
    for (size_t i = 0; i < schemas.count; i++)
        schema_free(schemas.items[i]);
    vec_free(&schemas);
    arena_free(&arena);
}

const char *protobuf_text(const char *format, ...)
{
    va_list args, again;
    va_start(args, format);
    va_copy(again, args);
    size_t size = (size_t)vsnprintf(NULL, 0, format, args) + 1;
    char *text = arena_alloc(&arena, size);
    vsnprintf(text, size, format, again);
    va_end(again);
    va_end(args);
    return text;
}

const char *protobuf_take(struct buf *buf)
{
    const char *text = arena_str(&arena, (struct str){(const char *)buf->data, (int32_t)buf->size}).data;
    buf_free(buf);
    return text;
}

const struct schema *protobuf_parse(const char *text, const char *imported, enum schema_origin origin)
{
    const struct schema_source other = {.type = SCHEMA_PROTOBUF, .text = str_of(imported)};
    const struct schema_reference reference = {STR("a.proto"), &other};
    const struct schema_source source = {SCHEMA_PROTOBUF, str_of(text), &reference, imported != NULL};

    struct schema *schema = NULL;
    struct buf why = {0};
    enum err err = schema_parse(&source, origin, &schema, &why);
    if (err)
        cr_assert_fail("%s\n%.1000s", protobuf_take(&why), text);
    vec_push(&schemas, schema);
    return schema;
}

const struct schema *protobuf_new(const char *text)
{
    return protobuf_parse(text, NULL, SCHEMA_NEW);
}

const char *protobuf_refusal(const char *text, enum err expected)
{
    const struct schema_source source = {.type = SCHEMA_PROTOBUF, .text = str_of(text)};
    struct schema *schema = NULL;
    struct buf why = {0};
    enum err err = schema_parse(&source, SCHEMA_NEW, &schema, &why);
    const char *reason = protobuf_take(&why);

    cr_expect_eq(err, expected, "%s: %.200s", reason, text);
    schema_free(schema);
    return reason;
}

const char *protobuf_print(const struct schema *schema, enum schema_form form)
{
    struct buf out = {0};
    schema_print(schema, form, &out);
    return protobuf_take(&out);
}

const char *protobuf_differences(const struct schema *reader, const struct schema *writer)
{
    struct schema_comparison comparison = {.reader = reader, .writer = writer, .reader_is_new = true};
    struct buf why = {0};
    verify(!schema_compare(&comparison, &why));

    for (size_t i = 0; i + 1 < comparison.differences.size; i++) {
        if (!comparison.differences.data[i])
            comparison.differences.data[i] = ' ';
    }
    return protobuf_take(&comparison.differences);
}

static const char *outcome(enum err err, struct buf *result, struct buf *why)
{
    const char *text = protobuf_take(result), *reason = protobuf_take(why);
    return err ? protobuf_text("%s: %s", err == ERR_LIMIT ? "limit" : "invalid", reason) : text;
}

const char *protobuf_decode(const struct schema *schema, const char *hex)
{
    struct buf payload = {0}, json = {0}, why = {0};
    for (const char *at = hex; *at; at += *at == ' ' ? 1 : 2) {
        if (*at != ' ')
            buf_put_u8(&payload, (uint8_t)strtol((char[]){at[0], at[1], '\0'}, NULL, 16));
    }

    enum err err =
        schema_decode(schema, (struct str){(const char *)payload.data, (int32_t)payload.size}, &json, &why);
    buf_free(&payload);
    return outcome(err, &json, &why);
}

const char *protobuf_encode(const struct schema *schema, const char *message, const char *json)
{
    struct buf payload = {0}, hex = {0}, why = {0};
    enum err err = schema_encode(
        schema, &(struct schema_input){.json = str_of(json), .message = str_of(message)}, &payload, &why);
    for (size_t i = 0; i < payload.size; i++)
        buf_printf(&hex, "%02x", payload.data[i]);

    buf_free(&payload);
    return outcome(err, &hex, &why);
}
