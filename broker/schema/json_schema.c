/* json_schema.c - JSON Schema as a format of schema.h. A record is JSON text, so it is only printed
 * compactly. */
#include "broker/schema/json_schema.h"

static const struct json_schema *json_schema_of(const struct schema *schema)
{
    verify(schema->type == SCHEMA_JSON);
    return (const struct json_schema *)schema;
}

static void free_schema(struct schema *base)
{
    struct json_schema *schema = (struct json_schema *)base;
    struct json_pattern *pattern = NULL;
    for (size_t at = 0; map_next(&schema->patterns, &at, (void *)&pattern);)
        json_pattern_free(pattern);

    map_free(&schema->resources);
    map_free(&schema->anchors);
    map_free(&schema->targets);
    map_free(&schema->patterns);
    buf_free(&schema->problem);
    arena_free(&schema->arena);
    mem_free(schema);
}

static enum err parse(const struct schema_source *source, enum schema_origin origin, struct schema **out,
                      struct buf *why)
{
    struct json_schema *schema = mem_zalloc(sizeof *schema);
    schema->base.type = SCHEMA_JSON;

    struct json_loader loader = {.schema = schema, .links = {JSON_SCHEMA_LINKS_MAX}, .why = why};
    enum err err = json_schema_load(&loader, source);
    if (!err) {
        /* Another registry may have fetched a $ref, or imported the text unchecked. Its records still decode.
         */
        loader.why = origin == SCHEMA_STORED ? &schema->problem : why;
        vec_push(&loader.unchecked, schema->root);
        err = json_schema_check(&loader);
    }

    map_free(&loader.documents);
    map_free(&loader.uris);
    vec_free(&loader.unchecked);
    if (err && !schema->problem.size) {
        free_schema(&schema->base);
        return err;
    }

    *out = &schema->base;
    return OK;
}

static void print(const struct schema *schema, enum schema_form form, struct buf *out)
{
    enum doc_order order = form == SCHEMA_FORM_NORMALIZED ? DOC_SORTED : DOC_AS_WRITTEN;
    doc_print_with(json_schema_of(schema)->root.doc, order, json_decimal_print_stored, out);
}

static struct str name(const struct schema *schema)
{
    const struct doc *title = doc_get(json_schema_of(schema)->root.doc, "title");
    return doc_is(title, DOC_STRING) ? title->text : STR("");
}

/* Without a schema, the record is not validated. */
static enum err reprint(const struct json_schema *schema, struct str text, struct buf *out, struct buf *why)
{
    if (text.size > SCHEMA_DECODED_MAX) {
        buf_printf(why, "The record has %d bytes, and the limit is %d.", text.size, SCHEMA_DECODED_MAX);
        return ERR_LIMIT;
    }

    struct arena arena = {0};
    enum err err = OK;
    const struct doc *value = doc_parse(text, DOC_STRICT, &arena, &err, why);
    if (value && schema)
        err = json_schema_validate(schema, value, why);
    if (value && !err)
        doc_print(value, DOC_AS_WRITTEN, out);

    arena_free(&arena);
    return err;
}

static enum err decode(const struct schema *schema, struct str payload, struct buf *out, struct buf *why)
{
    (void)schema;
    return reprint(NULL, payload, out, why);
}

static enum err encode(const struct schema *base, const struct schema_input *input, struct buf *out,
                       struct buf *why)
{
    const struct json_schema *schema = json_schema_of(base);
    if (schema->problem.size) {
        buf_printf(why, "The stored schema cannot validate records. %.*s",
                   STR_ARG(json_text_of(&schema->problem)));
        return ERR_INVALID;
    }
    return reprint(schema, input->json, out, why);
}

const struct schema_format json_schema_format = {.parse = parse,
                                                 .free = free_schema,
                                                 .print = print,
                                                 .name = name,
                                                 .compare = json_schema_compare,
                                                 .decode = decode,
                                                 .encode = encode};
