/*
 * json_schema_shape.c - the shape of a JSON Schema; see shape.h.
 *
 * A subschema has a shape if it allows one type beside null, by "type", by an "enum" of strings, or through
 * $ref, "oneOf", "anyOf" or "allOf" with one such subschema.
 */
#include "broker/base/schema/json_schema.h"
#include "broker/base/schema/shape.h"

enum { INDIRECTIONS_MAX = 16 };

struct json_shaper {
    struct shape_builder *builder;
    const struct json_schema *schema;
};

static void fill(const struct json_shaper *shaper, struct json_subschema at, struct shape *shape);

static bool is_null_type(const struct doc *type)
{
    return str_is(doc_string(type), "null");
}

static bool is_null_schema(const struct doc *schema)
{
    return is_null_type(doc_get(schema, "type"));
}

/* NULL unless exactly one item of the array is not null by `is_null`. */
static const struct doc *only_item(const struct doc *array, bool (*is_null)(const struct doc *item))
{
    const struct doc *found = NULL;
    for (uint32_t i = 0; doc_is(array, DOC_ARRAY) && i < array->count; i++) {
        if (is_null(&array->items[i]))
            continue;
        if (found)
            return NULL;
        found = &array->items[i];
    }
    return found;
}

/* The subschema that stands for this one. Its `doc` is NULL if there is none. */
static struct json_subschema follow(const struct json_schema *schema, struct json_subschema at)
{
    static const enum json_keyword COMBINERS[] = {KW_ONE_OF, KW_ANY_OF, KW_ALL_OF};

    const struct doc *ref = json_subschema_get(at, KW_REF);
    bool has_own_type = json_subschema_get(at, KW_TYPE) || json_subschema_get(at, KW_PROPERTIES);
    if (ref && (!has_own_type || json_subschema_is_only_ref(at)))
        return json_schema_target(schema, ref);

    for (size_t i = 0; i < countof(COMBINERS) && !has_own_type; i++) {
        const struct doc *only = only_item(json_subschema_get(at, COMBINERS[i]), is_null_schema);
        if (only)
            return json_schema_enter(schema, at, only);
    }
    return (struct json_subschema){0};
}

static bool is_string_enum(const struct doc *values)
{
    for (uint32_t i = 0; doc_is(values, DOC_ARRAY) && i < values->count; i++)
        if (values->items[i].kind != DOC_STRING && values->items[i].kind != DOC_NULL)
            return false;
    return doc_is(values, DOC_ARRAY);
}

static struct str type_of(struct json_subschema at)
{
    const struct doc *type = json_subschema_get(at, KW_TYPE);
    if (type)
        return doc_string(doc_is(type, DOC_ARRAY) ? only_item(type, is_null_type) : type);
    if (json_subschema_get(at, KW_PROPERTIES))
        return STR("object");
    return is_string_enum(json_subschema_get(at, KW_ENUM)) ? STR("string") : STR_NULL;
}

static void fill_object(const struct json_shaper *shaper, struct json_subschema at, struct shape *shape)
{
    const struct doc *properties = json_subschema_get(at, KW_PROPERTIES);
    int32_t count = doc_is(properties, DOC_OBJECT) ? (int32_t)properties->count : 0;

    shape->kind = SHAPE_STRUCT;
    if (!shape_open(shaper->builder, shape, at.doc, count))
        return;

    for (int32_t i = 0; i < count; i++) {
        const struct doc *property = &properties->items[i];
        shape->children[i].key = MEMBER_BY_NAME;
        shape->children[i].name = arena_str(shaper->builder->arena, property->name);
        fill(shaper, json_schema_enter(shaper->schema, at, property), &shape->children[i]);
    }
    shape_close(shaper->builder);
}

static void fill_array(const struct json_shaper *shaper, struct json_subschema at, struct shape *shape)
{
    const struct doc *items = json_subschema_get(at, KW_ITEMS);
    bool has_one_type = doc_is(items, DOC_OBJECT) && !json_subschema_get(at, KW_PREFIX_ITEMS);

    shape->kind = SHAPE_LIST;
    if (!shape_open(shaper->builder, shape, at.doc, has_one_type))
        return;

    fill(shaper, json_schema_enter(shaper->schema, at, items), shape->children);
    shape_close(shaper->builder);
}

static enum shape_kind kind_of_scalar(struct str type, struct str format)
{
    if (str_is(type, "boolean"))
        return SHAPE_BOOLEAN;
    if (str_is(type, "integer"))
        return SHAPE_LONG;
    if (str_is(type, "number"))
        return SHAPE_DOUBLE;
    if (!str_is(type, "string"))
        return SHAPE_JSON;

    if (str_is(format, "date-time"))
        return SHAPE_INSTANT;
    return str_is(format, "date") ? SHAPE_DATE : SHAPE_STRING;
}

static void fill(const struct json_shaper *shaper, struct json_subschema at, struct shape *shape)
{
    shape->kind = SHAPE_JSON;
    for (int i = 0;; i++) {
        struct json_subschema next = follow(shaper->schema, at);
        if (!next.doc)
            break;
        if (i == INDIRECTIONS_MAX)
            return;
        at = next;
    }

    struct str type = type_of(at);
    if (str_is(type, "object"))
        fill_object(shaper, at, shape);
    else if (str_is(type, "array"))
        fill_array(shaper, at, shape);
    else
        shape->kind = kind_of_scalar(type, doc_string(json_subschema_get(at, KW_FORMAT)));
}

void json_schema_shape(struct shape_builder *builder, const struct schema *schema, struct shape *shape)
{
    const struct json_shaper shaper = {builder, (const struct json_schema *)schema};

    /* The references of a schema with a problem are not all resolved. */
    shape->kind = SHAPE_JSON;
    if (!shaper.schema->problem.size)
        fill(&shaper, shaper.schema->root, shape);
}
