/* json_schema.c - JSON Schema as a format of schema.h. A record is JSON text. */
#include "broker/base/schema/json_schema.h"

#include "broker/base/schema/avro.h"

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

static bool visit_value(const struct doc *doc, struct schema_visitor *visitor, const struct avro_path *path,
                        struct avro_error *error)
{
    static const enum value_kind KINDS[] = {
        [DOC_NULL] = VALUE_NULL,     [DOC_FALSE] = VALUE_BOOLEAN, [DOC_TRUE] = VALUE_BOOLEAN,
        [DOC_NUMBER] = VALUE_NUMBER, [DOC_STRING] = VALUE_STRING, [DOC_ARRAY] = VALUE_LIST,
        [DOC_OBJECT] = VALUE_RECORD};
    const struct schema_value value = {
        .kind = KINDS[doc->kind], .integer = doc->kind == DOC_TRUE, .text = doc->text};
    if (!visitor->value(visitor, &value))
        return avro_relay_refusal(error, path, visitor);
    if (value.kind < VALUE_RECORD)
        return true;

    for (uint32_t i = 0; i < doc->count; i++) {
        const struct avro_path inner = {path, doc->kind == DOC_OBJECT ? doc->items[i].name : STR_NULL, i};
        if (doc->kind == DOC_OBJECT && !visitor->member(visitor, MEMBER_BY_NAME, inner.name))
            return avro_relay_refusal(error, &inner, visitor);
        if (!visit_value(&doc->items[i], visitor, &inner, error))
            return false;
    }
    return visitor->end(visitor, value.kind) || avro_relay_refusal(error, path, visitor);
}

enum err json_visit(const struct doc *value, struct schema_visitor *visitor, struct buf *why)
{
    struct avro_error error = {.why = why};
    visit_value(value, visitor, NULL, &error);
    return error.err;
}

/* The record is not validated. */
static enum err visit(const struct schema *schema, struct str payload, struct schema_visitor *visitor,
                      struct buf *why)
{
    struct arena arena = {0};
    enum err err = OK;
    (void)schema;

    const struct doc *value = schema_parse_record(payload, &arena, &err, why);
    if (value)
        err = json_visit(value, visitor, why);

    arena_free(&arena);
    return err;
}

static enum err encode(const struct schema *base, const struct schema_input *input, struct buf *out,
                       struct buf *why)
{
    const struct json_schema *schema = json_schema_of(base);
    if (schema->problem.size) {
        buf_printf(why, "The stored schema cannot validate records. %.*s",
                   STR_ARG(buf_text(&schema->problem)));
        return ERR_INVALID;
    }

    enum err err = json_schema_validate(schema, input->parsed, why);
    if (!err)
        doc_print(input->parsed, DOC_AS_WRITTEN, out);
    return err;
}

const struct schema_format json_schema_format = {.parse = parse,
                                                 .free = free_schema,
                                                 .print = print,
                                                 .name = name,
                                                 .compare = json_schema_compare,
                                                 .visit = visit,
                                                 .encode = encode};
