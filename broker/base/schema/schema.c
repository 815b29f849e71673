/* schema.c - see schema.h. It checks the limits that all formats share, and passes each call on. */
#include "broker/base/schema/format.h"
#include "broker/base/schema/json_doc.h"

#include "broker/base/schema/visitor_json.h"
#include "common/map.h"
#include "common/minmax.h"
#include "common/utf8.h"

#include <stdarg.h>
#include <stdio.h>

enum { DESCRIPTION_MAX = 1000 };

static const char *const TYPE_NAMES[SCHEMA_TYPES] = {"AVRO", "JSON", "PROTOBUF"};
static const struct schema_format *const FORMATS[SCHEMA_TYPES] = {&avro_format, &json_schema_format,
                                                                  &protobuf_format};

const char *schema_type_name(enum schema_type type)
{
    return TYPE_NAMES[type];
}

bool schema_type_parse(struct str name, enum schema_type *type)
{
    for (int i = 0; i < SCHEMA_TYPES; i++) {
        if (str_is(name, TYPE_NAMES[i])) {
            *type = (enum schema_type)i;
            return true;
        }
    }
    return false;
}

struct reference_walk {
    enum schema_type type;
    struct map heights; /* The address of a source -> the longest chain of references below it. */
    int height_of[SCHEMA_REFERENCES_MAX + 1];
    size_t count, size;
    struct buf *why;
};

static enum err count_source(struct reference_walk *walk, const struct schema_source *source)
{
    if (source->text.size > SCHEMA_TEXT_MAX) {
        buf_printf(walk->why, "A schema has %d bytes, and the limit is %d.", source->text.size,
                   SCHEMA_TEXT_MAX);
        return ERR_LIMIT;
    }

    walk->size += (size_t)max_of(source->text.size, 0);
    if (walk->size > SCHEMA_TOTAL_MAX) {
        buf_printf(walk->why, "The schema and its references have more than %d bytes.", SCHEMA_TOTAL_MAX);
        return ERR_LIMIT;
    }

    if (++walk->count > SCHEMA_REFERENCES_MAX + 1 || source->reference_count > SCHEMA_REFERENCES_MAX) {
        buf_printf(walk->why, "The schema refers to more than %d other schemas.", SCHEMA_REFERENCES_MAX);
        return ERR_LIMIT;
    }
    return OK;
}

static enum err refuse_depth(const struct reference_walk *walk)
{
    buf_printf(walk->why, "The references form a cycle, or a chain of more than %d.", SCHEMA_DEPTH_MAX);
    return ERR_LIMIT;
}

static enum err walk_source(struct reference_walk *walk, const struct schema_source *source, int depth,
                            int *height)
{
    const int *known = map_get_int(&walk->heights, (int64_t)(intptr_t)source);
    *height = known ? *known : 0;
    if (depth + *height > SCHEMA_DEPTH_MAX)
        return refuse_depth(walk);
    if (known)
        return OK;

    size_t index = walk->count;
    enum err err = count_source(walk, source);
    for (size_t i = 0; !err && i < source->reference_count; i++) {
        const struct schema_reference *reference = &source->references[i];
        if (reference->source->type != walk->type) {
            buf_printf(walk->why, "The reference \"%.*s\" is of type %s, but the schema is of type %s.",
                       STR_ARG(utf8_front(reference->name, DESCRIPTION_MAX)),
                       TYPE_NAMES[reference->source->type], TYPE_NAMES[walk->type]);
            return ERR_INVALID;
        }

        int below = 0;
        err = walk_source(walk, reference->source, depth + 1, &below);
        if (below >= *height)
            *height = below + 1;
    }
    if (err)
        return err;

    walk->height_of[index] = *height;
    map_put_int(&walk->heights, (int64_t)(intptr_t)source, &walk->height_of[index]);
    return OK;
}

enum err schema_parse(const struct schema_source *source, enum schema_origin origin, struct schema **schema,
                      struct buf *why)
{
    struct reference_walk walk = {.type = source->type, .why = why};
    int height = 0;
    enum err err = walk_source(&walk, source, 0, &height);
    map_free(&walk.heights);

    *schema = NULL;
    return err ? err : FORMATS[source->type]->parse(source, origin, schema, why);
}

void schema_free(struct schema *schema)
{
    if (schema)
        FORMATS[schema->type]->free(schema);
}

void schema_print(const struct schema *schema, enum schema_form form, struct buf *out)
{
    FORMATS[schema->type]->print(schema, form, out);
}

struct str schema_name(const struct schema *schema)
{
    return FORMATS[schema->type]->name(schema);
}

void schema_add_difference(struct schema_comparison *comparison, struct schema_difference difference)
{
    if (comparison->difference_count >= SCHEMA_DIFFERENCES_MAX)
        return;

    /* Clients match Confluent's layout of a difference. The conversion stops at a NUL byte. */
    comparison->difference_count++;
    buf_printf(&comparison->differences, "{errorType:'%s', description:'%.*s'}", difference.rule,
               STR_ARG(utf8_front(difference.description, DESCRIPTION_MAX)));
    buf_put_u8(&comparison->differences, 0);
}

enum err schema_compare(struct schema_comparison *comparison, struct buf *why)
{
    if (comparison->reader->type != comparison->writer->type) {
        schema_add_difference(
            comparison, (struct schema_difference){"SCHEMA_TYPE_CHANGED",
                                                   STR("Incompatible because of different schema type")});
        return OK;
    }

    FORMATS[comparison->reader->type]->compare(comparison);
    if (comparison->steps <= SCHEMA_STEPS_MAX)
        return OK;

    buf_printf(why, "The schemas are too complex to compare in %d steps.", SCHEMA_STEPS_MAX);
    return ERR_LIMIT;
}

enum err schema_decode(const struct schema *schema, struct str payload, struct buf *out, struct buf *why)
{
    struct json_visitor json;
    json_visitor_init(&json, schema->type, out);
    return schema_visit(schema, payload, &json.visitor, why);
}

enum err schema_visit(const struct schema *schema, struct str payload, struct schema_visitor *visitor,
                      struct buf *why)
{
    return FORMATS[schema->type]->visit(schema, payload, visitor, why);
}

bool visitor_refuse(struct schema_visitor *visitor, enum err err, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(visitor->reason, sizeof visitor->reason, format, arguments);
    va_end(arguments);

    visitor->err = err;
    return false;
}

const struct doc *schema_parse_record(struct str text, struct arena *arena, enum err *err, struct buf *why)
{
    if (text.size <= SCHEMA_DECODED_MAX)
        return doc_parse(text, DOC_STRICT, arena, err, why);

    buf_printf(why, "The record has %d bytes, and the limit is %d.", text.size, SCHEMA_DECODED_MAX);
    *err = ERR_LIMIT;
    return NULL;
}

enum err schema_encode(const struct schema *schema, const struct schema_input *input, struct buf *out,
                       struct buf *why)
{
    struct arena arena = {0};
    struct schema_input whole = *input;
    enum err err = OK;
    if (!whole.parsed)
        whole.parsed = schema_parse_record(input->json, &arena, &err, why);
    if (!err)
        err = FORMATS[schema->type]->encode(schema, &whole, out, why);

    arena_free(&arena);
    return err;
}
