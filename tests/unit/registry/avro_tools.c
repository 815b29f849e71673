/* avro_tools.c - see avro_tools.h. */
#include "tests/unit/registry/avro_tools.h"

#include "common/arena.h"
#include "common/vec.h"

#include <criterion/criterion.h>
#include <stdarg.h>
#include <stdio.h>

static struct arena texts;
static VEC(struct schema *) schemas;

void avro_tools_free(void)
{
    for (size_t i = 0; i < schemas.count; i++)
        schema_free(schemas.items[i]);
    mem_free((void *)schemas.items);
    memset(&schemas, 0, sizeof schemas);
    arena_free(&texts);
}

static char *copy_replacing(struct str text, char from, char to)
{
    char *copy = arena_zalloc(&texts, (size_t)text.size + 1);
    for (int32_t i = 0; i < text.size; i++) {
        copy[i] = text.data[i];
        if (copy[i] == from)
            copy[i] = to;
    }
    return copy;
}

struct str avro_with_quotes(const char *text)
{
    return str_of(copy_replacing(str_of(text), '\'', '"'));
}

const char *avro_text_take(struct buf *buf)
{
    const char *text = copy_replacing((struct str){(const char *)buf->data, (int32_t)buf->size}, '"', '\'');
    buf_free(buf);
    return text;
}

const char *avro_text(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    size_t size = (size_t)vsnprintf(NULL, 0, format, arguments) + 1;
    va_end(arguments);

    char *text = arena_alloc(&texts, size);
    va_start(arguments, format);
    vsnprintf(text, size, format, arguments);
    va_end(arguments);
    return text;
}

static struct avro_result result_of(enum err err, struct buf *out, struct buf *why)
{
    cr_assert_eq(why->size > 0, err != OK);
    struct avro_result result = {err, avro_text_take(err ? why : out), NULL};
    buf_free(out);
    buf_free(why);
    return result;
}

struct avro_result avro_try_parse(const char *text, enum schema_origin origin, const char *const *references)
{
    struct schema_source sources[8];
    struct schema_reference list[countof(sources)];
    size_t count = 0;
    for (; references && references[count]; count++) {
        sources[count] =
            (struct schema_source){.type = SCHEMA_AVRO, .text = avro_with_quotes(references[count])};
        list[count] = (struct schema_reference){str_of(avro_text("r%zu", count)), &sources[count]};
    }

    struct schema_source source = {SCHEMA_AVRO, avro_with_quotes(text), list, count};
    struct schema *schema = NULL;
    struct buf out = {0}, why = {0};
    struct avro_result result = result_of(schema_parse(&source, origin, &schema, &why), &out, &why);

    schemas.items = mem_grow((void *)schemas.items, &schemas.cap, schemas.count + 1, sizeof(struct schema *));
    result.schema = schemas.items[schemas.count++] = schema;
    return result;
}

struct schema *avro_new(const char *text)
{
    struct avro_result result = avro_try_parse(text, SCHEMA_NEW, NULL);
    cr_assert_eq(result.err, OK, "%.300s: %s", text, result.text);
    return result.schema;
}

const char *avro_printed(const struct schema *schema, enum schema_form form)
{
    struct buf out = {0};
    schema_print(schema, form, &out);
    return avro_text_take(&out);
}

struct avro_result avro_try_compare(const struct schema *reader, const struct schema *writer)
{
    struct schema_comparison comparison = {.reader = reader, .writer = writer, .reader_is_new = true};
    struct buf why = {0};
    enum err err = schema_compare(&comparison, &why);

    for (size_t i = 0; i < comparison.differences.size; i++) {
        if (!comparison.differences.data[i])
            comparison.differences.data[i] = '\n';
    }
    return result_of(err, &comparison.differences, &why);
}

static int hex_value(char digit)
{
    return digit <= '9' ? digit - '0' : digit - 'a' + 10;
}

struct avro_result avro_try_decode(const struct schema *schema, const char *hex)
{
    size_t size = strlen(hex) / 2;
    char *payload = mem_alloc(size);
    for (size_t i = 0; i < size; i++)
        payload[i] = (char)(hex_value(hex[2 * i]) * 16 + hex_value(hex[2 * i + 1]));

    struct buf out = {0}, why = {0};
    enum err err = schema_decode(schema, (struct str){payload, (int32_t)size}, &out, &why);
    mem_free(payload);
    return result_of(err, &out, &why);
}

struct avro_result avro_try_encode(const struct schema *schema, const char *json)
{
    struct buf out = {0}, hex = {0}, why = {0};
    enum err err = schema_encode(schema, &(struct schema_input){.json = avro_with_quotes(json)}, &out, &why);
    for (size_t i = 0; !err && i < out.size; i++)
        buf_printf(&hex, "%02x", out.data[i]);

    buf_free(&out);
    return result_of(err, &hex, &why);
}
