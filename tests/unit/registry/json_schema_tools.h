/* json_schema_tools.h - JSON Schemas for tests. In their texts, ' stands for ". */
#ifndef TESTS_UNIT_JSON_SCHEMA_TOOLS_H
#define TESTS_UNIT_JSON_SCHEMA_TOOLS_H

#include "broker/base/schema/json_schema.h"

#include <criterion/criterion.h>

#define IN_DRAFT_4 "'$schema':'http://json-schema.org/draft-04/schema#',"
#define IN_2019 "'$schema':'https://json-schema.org/draft/2019-09/schema',"
#define IN_2020 "'$schema':'https://json-schema.org/draft/2020-12/schema',"

/* Holds all texts of one test. */
static struct arena texts;

static inline void free_texts(void)
{
    arena_free(&texts);
}

/* It frees `buf`. */
static inline const char *text_take(struct buf *buf)
{
    const char *text = arena_str(&texts, buf_text(buf)).data;
    buf_free(buf);
    return text;
}

static inline struct str quoted(const char *text)
{
    struct str copy = arena_str(&texts, str_of(text));
    for (char *at = strchr(copy.data, '\''); at; at = strchr(at, '\''))
        *at = '"';
    return copy;
}

static inline struct schema *parse_source(const struct schema_source *source, enum schema_origin origin)
{
    struct schema *schema = NULL;
    struct buf why = {0};
    enum err err = schema_parse(source, origin, &schema, &why);
    cr_assert(!err && !why.size, "%.300s: %s", source->text.data, text_take(&why));
    return schema;
}

static inline struct schema *parse_text(const char *text)
{
    return parse_source(&(struct schema_source){.type = SCHEMA_JSON, .text = quoted(text)}, SCHEMA_NEW);
}

/* Empty if the value is valid. A limit's message begins with "Limit: ". */
static inline const char *validation_error(const struct schema *schema, const char *value)
{
    struct buf out = {0}, why = {0};
    enum err err = schema_encode(schema, &(struct schema_input){.json = quoted(value)}, &out, &why);
    cr_assert_eq(err != OK, why.size > 0);
    buf_free(&out);
    return arena_printf(&texts, "%s%s", err == ERR_LIMIT ? "Limit: " : "", text_take(&why)).data;
}

/* `count` definitions d0, d1, ..., in whose `body` each @ refers to the next one, and then `last`. */
static inline const char *chain_of(int count, const char *body, const char *last)
{
    struct buf text = {0};
    buf_printf(&text, "{'$ref':'#/definitions/d0','definitions':{");
    for (int i = 0; i < count; i++) {
        buf_printf(&text, "'d%d':", i);
        for (const char *at = body; *at; at++) {
            if (*at == '@')
                buf_printf(&text, "{'$ref':'#/definitions/d%d'}", i + 1);
            else
                buf_put_u8(&text, (uint8_t)*at);
        }
        buf_put_u8(&text, ',');
    }

    buf_printf(&text, "'d%d':%s}}", count, last);
    return text_take(&text);
}

#endif
