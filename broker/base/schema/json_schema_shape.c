/*
 * json_schema_shape.c - the shape of a JSON Schema; see shape.h.
 *
 * A subschema has a shape if it allows one type beside null. It may say so by "type", "const" or "enum", or
 * through $ref, "allOf", and "oneOf" or "anyOf" whose subschemas agree. An object has the properties of all
 * the subschemas that may apply to it.
 */
#include "broker/base/schema/connect_shape.h"
#include "broker/base/schema/json_schema.h"

/* A schema's subschemas may refer to each other in any way, so the visits for one shape are counted. */
enum { INDIRECTIONS_MAX = 16, VISITS_MAX = 2000 };

/* Sets of these say which values a subschema allows. Every integer is a number too. */
enum {
    ALLOWS_BOOLEAN = 1 << 0,
    ALLOWS_INTEGER = 1 << 1,
    ALLOWS_FRACTION = 1 << 2,
    ALLOWS_STRING = 1 << 3,
    ALLOWS_ARRAY = 1 << 4,
    ALLOWS_OBJECT = 1 << 5,
    ALLOWS_NUMBER = ALLOWS_INTEGER | ALLOWS_FRACTION,
    ALLOWS_ALL = (1 << 6) - 1,
};

struct json_shaper {
    struct shape_builder *builder;
    const struct json_schema *schema;
    int visits;
};

typedef VEC(struct json_subschema) subschema_list;

static void fill(struct json_shaper *shaper, struct json_subschema at, struct shape *shape);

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

/* ---- the type ---- */

static unsigned allowed_by_name(const struct doc *type)
{
    static const struct {
        const char *name;
        unsigned allowed;
    } TYPES[] = {{"boolean", ALLOWS_BOOLEAN}, {"integer", ALLOWS_INTEGER}, {"number", ALLOWS_NUMBER},
                 {"string", ALLOWS_STRING},   {"array", ALLOWS_ARRAY},     {"object", ALLOWS_OBJECT}};

    for (size_t i = 0; i < countof(TYPES); i++)
        if (str_is(doc_string(type), TYPES[i].name))
            return TYPES[i].allowed;
    return 0;
}

static unsigned allowed_by_value(const struct doc *value)
{
    int64_t integer;
    switch (value->kind) {
    case DOC_NULL: return 0;
    case DOC_NUMBER: return doc_int64(value, &integer) ? ALLOWS_INTEGER : ALLOWS_NUMBER;
    case DOC_STRING: return ALLOWS_STRING;
    case DOC_ARRAY: return ALLOWS_ARRAY;
    case DOC_OBJECT: return ALLOWS_OBJECT;
    default: return ALLOWS_BOOLEAN;
    }
}

static unsigned allowed_by_items(const struct doc *array, unsigned (*allowed_by)(const struct doc *item))
{
    unsigned allowed = 0;
    for (uint32_t i = 0; i < array->count; i++)
        allowed |= allowed_by(&array->items[i]);
    return allowed;
}

static unsigned allowed_by_own_keywords(struct json_subschema at)
{
    const struct doc *type = json_subschema_get(at, KW_TYPE), *values = json_subschema_get(at, KW_ENUM);
    if (type)
        return doc_is(type, DOC_ARRAY) ? allowed_by_items(type, allowed_by_name) : allowed_by_name(type);
    if (json_subschema_get(at, KW_PROPERTIES))
        return ALLOWS_OBJECT;
    if (json_subschema_get(at, KW_CONST))
        return allowed_by_value(json_subschema_get(at, KW_CONST));
    return doc_is(values, DOC_ARRAY) ? allowed_by_items(values, allowed_by_value) : ALLOWS_ALL;
}

static unsigned allowed_by(struct json_shaper *shaper, struct json_subschema at, int depth)
{
    const struct doc *ref = json_subschema_get(at, KW_REF);
    unsigned allowed = json_subschema_is_only_ref(at) ? ALLOWS_ALL : allowed_by_own_keywords(at);
    if (allowed != ALLOWS_ALL || depth == INDIRECTIONS_MAX || ++shaper->visits > VISITS_MAX)
        return allowed;
    if (ref)
        return allowed_by(shaper, json_schema_target(shaper->schema, ref), depth + 1);

    const struct doc *all = json_subschema_get(at, KW_ALL_OF);
    for (uint32_t i = 0; doc_is(all, DOC_ARRAY) && i < all->count; i++)
        allowed &= allowed_by(shaper, json_schema_enter(shaper->schema, at, &all->items[i]), depth + 1);

    const struct doc *any = json_subschema_get(at, KW_ONE_OF);
    any = any ? any : json_subschema_get(at, KW_ANY_OF);
    if (allowed != ALLOWS_ALL || !doc_is(any, DOC_ARRAY))
        return allowed;

    /* Alternatives that are objects or arrays may differ in any way, so they stay JSON text. */
    allowed = 0;
    for (uint32_t i = 0; i < any->count; i++)
        allowed |= allowed_by(shaper, json_schema_enter(shaper->schema, at, &any->items[i]), depth + 1);
    return allowed & (ALLOWS_OBJECT | ALLOWS_ARRAY) ? ALLOWS_ALL : allowed;
}

/* ---- objects ---- */

/* Appends the subschemas of all properties. Each one's `doc` has the property's name. */
static void gather_properties(struct json_shaper *shaper, struct json_subschema at, int depth,
                              subschema_list *properties)
{
    static const enum json_keyword OF_SEVERAL[] = {KW_ALL_OF, KW_ONE_OF, KW_ANY_OF, KW_DEPENDENT_SCHEMAS,
                                                   KW_DEPENDENCIES};
    if (!doc_is(at.doc, DOC_OBJECT) || depth == INDIRECTIONS_MAX || ++shaper->visits > VISITS_MAX)
        return;

    const struct json_schema *schema = shaper->schema;
    const struct doc *ref = json_subschema_get(at, KW_REF), *own = json_subschema_get(at, KW_PROPERTIES);
    bool has_keywords = !json_subschema_is_only_ref(at);
    for (uint32_t i = 0; has_keywords && doc_is(own, DOC_OBJECT) && i < own->count; i++)
        if (properties->count <= (size_t)2 * SHAPE_COUNT_MAX)
            vec_push(properties, json_schema_enter(schema, at, &own->items[i]));

    if (ref)
        gather_properties(shaper, json_schema_target(schema, ref), depth + 1, properties);
    if (!has_keywords)
        return;

    for (size_t k = 0; k < countof(OF_SEVERAL); k++) {
        const struct doc *several = json_subschema_get(at, OF_SEVERAL[k]);
        for (uint32_t i = 0; several && i < several->count; i++)
            gather_properties(shaper, json_schema_enter(schema, at, &several->items[i]), depth + 1,
                              properties);
    }
    if (json_subschema_get(at, KW_IF)) {
        gather_properties(shaper, json_schema_enter(schema, at, json_subschema_get(at, KW_THEN)), depth + 1,
                          properties);
        gather_properties(shaper, json_schema_enter(schema, at, json_subschema_get(at, KW_ELSE)), depth + 1,
                          properties);
    }
}

/* Of several subschemas for one name, the first that names a type counts. */
static void keep_each_name_once(struct json_shaper *shaper, subschema_list *properties)
{
    struct map by_name = {0};
    size_t kept = 0;

    for (size_t i = 0; i < properties->count; i++) {
        struct json_subschema property = properties->items[i];
        struct json_subschema *first = map_get_str(&by_name, property.doc->name);
        shaper->visits = 0;
        if (!first) {
            properties->items[kept] = property;
            map_put_str(&by_name, property.doc->name, &properties->items[kept++]);
        } else if (allowed_by(shaper, *first, 0) == ALLOWS_ALL) {
            *first = property;
        }
    }

    properties->count = kept;
    map_free(&by_name);
}

static void fill_object(struct json_shaper *shaper, struct json_subschema at, struct shape *shape)
{
    subschema_list properties = {0};
    shaper->visits = 0;
    gather_properties(shaper, at, 0, &properties);
    keep_each_name_once(shaper, &properties);

    shape->kind = SHAPE_STRUCT;
    shape->type_name = STR(SHAPE_JSON_OBJECT);
    if (shape_open(shaper->builder, shape, at.doc, (int32_t)properties.count)) {
        for (size_t i = 0; i < properties.count; i++) {
            shape->children[i].key = MEMBER_BY_NAME;
            shape->children[i].name = arena_str(shaper->builder->arena, properties.items[i].doc->name);
            fill(shaper, properties.items[i], &shape->children[i]);
        }
        shape_close(shaper->builder);
    }
    vec_free(&properties);
}

/* ---- other types ---- */

static void fill_array(struct json_shaper *shaper, struct json_subschema at, struct shape *shape)
{
    const struct doc *items = json_subschema_get(at, KW_ITEMS);
    bool has_one_type = doc_is(items, DOC_OBJECT) && !json_subschema_get(at, KW_PREFIX_ITEMS);

    shape->kind = SHAPE_LIST;
    if (!shape_open(shaper->builder, shape, at.doc, has_one_type))
        return;

    fill(shaper, json_schema_enter(shaper->schema, at, items), shape->children);
    shape_close(shaper->builder);
}

static enum shape_kind kind_of_scalar(unsigned allowed, struct str format)
{
    switch (allowed) {
    case ALLOWS_BOOLEAN: return SHAPE_BOOLEAN;
    case ALLOWS_INTEGER: return SHAPE_LONG;
    case ALLOWS_NUMBER: return SHAPE_DOUBLE;
    case ALLOWS_STRING: break;
    default: return SHAPE_JSON;
    }

    if (str_is(format, "date-time"))
        return SHAPE_INSTANT;
    return str_is(format, "date") ? SHAPE_DATE : SHAPE_STRING;
}

static void fill(struct json_shaper *shaper, struct json_subschema at, struct shape *shape)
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

    shaper->visits = 0;
    unsigned allowed = allowed_by(shaper, at, 0);
    if (allowed == ALLOWS_OBJECT)
        fill_object(shaper, at, shape);
    else if (allowed == ALLOWS_ARRAY)
        fill_array(shaper, at, shape);
    else
        shape->kind = kind_of_scalar(allowed, doc_string(json_subschema_get(at, KW_FORMAT)));

    if (shaper->builder->knows_connect)
        connect_shape_refine(shape, doc_string(doc_get(at.doc, "title")),
                             doc_get(at.doc, "connect.parameters"));
}

void json_schema_shape(struct shape_builder *builder, const struct schema *schema, struct shape *shape)
{
    struct json_shaper shaper = {.builder = builder, .schema = (const struct json_schema *)schema};

    /* The references of a schema with a problem are not all resolved. */
    shape->kind = SHAPE_JSON;
    if (!shaper.schema->problem.size)
        fill(&shaper, shaper.schema->root, shape);
}
