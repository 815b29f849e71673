/* connect_shape.c - see connect_shape.h. */
#include "broker/base/schema/connect_shape.h"

#include "broker/base/schema/avro_logical.h"
#include "common/minmax.h"

#define CONNECT "org.apache.kafka.connect.data."
#define DEBEZIUM "io.debezium.time."

enum { MILLIS = 3, MICROS = 6, NANOS = 9, DECIMAL_BASE = 10 };

/* Types that are an integer in Connect. A time of day is SHAPE_LONG. */
static const struct {
    const char *name;
    enum shape_kind kind;
    int32_t digits;
} TIMES[] = {
    {CONNECT "Date", SHAPE_DATE, 0},
    {CONNECT "Time", SHAPE_LONG, MILLIS},
    {CONNECT "Timestamp", SHAPE_INSTANT, MILLIS},
    {DEBEZIUM "Date", SHAPE_DATE, 0},
    {DEBEZIUM "Time", SHAPE_LONG, MILLIS},
    {DEBEZIUM "MicroTime", SHAPE_LONG, MICROS},
    {DEBEZIUM "NanoTime", SHAPE_LONG, NANOS},
    {DEBEZIUM "Timestamp", SHAPE_LOCAL_TIMESTAMP, MILLIS},
    {DEBEZIUM "MicroTimestamp", SHAPE_LOCAL_TIMESTAMP, MICROS},
    {DEBEZIUM "NanoTimestamp", SHAPE_LOCAL_TIMESTAMP, NANOS},
};

static const struct {
    const char *name;
    enum shape_kind kind;
} SCALARS[] = {
    {"boolean", SHAPE_BOOLEAN}, {"int8", SHAPE_INT},      {"int16", SHAPE_INT},
    {"int32", SHAPE_INT},       {"int64", SHAPE_LONG},    {"float", SHAPE_FLOAT},
    {"double", SHAPE_DOUBLE},   {"string", SHAPE_STRING}, {"bytes", SHAPE_BYTES},
};

/* ---- names ---- */

/* Connect's parameters are strings. Returns `absent` unless this one is a small whole number. */
static int32_t parameter_of(const struct doc *parameters, const char *name, int32_t absent)
{
    struct str text = doc_string(doc_get(parameters, name));
    int32_t number = 0;
    for (int32_t i = 0; i < text.size; i++) {
        if (!char_is_digit(text.data[i]) || number > AVRO_DECIMAL_DIGITS_MAX)
            return absent;
        number = number * DECIMAL_BASE + text.data[i] - '0';
    }
    return text.size > 0 && number <= AVRO_DECIMAL_DIGITS_MAX ? number : absent;
}

static void make_decimal(struct shape *shape, const struct doc *parameters)
{
    int32_t scale = parameter_of(parameters, "scale", -1);
    int32_t precision = parameter_of(parameters, "connect.decimal.precision", SHAPE_DIGITS_MAX);
    precision = max_of(precision, scale);
    if (scale < 0 || precision < 1)
        return;

    bool is_too_long = precision > SHAPE_DIGITS_MAX;
    shape->form = FORM_UNSCALED;
    shape->form_digits = scale;
    shape->kind = is_too_long ? SHAPE_STRING : SHAPE_DECIMAL;
    shape->precision = is_too_long ? 0 : precision;
    shape->scale = is_too_long ? 0 : scale;
}

void connect_shape_refine(struct shape *shape, struct str name, const struct doc *parameters)
{
    bool is_integer = (shape->kind == SHAPE_INT || shape->kind == SHAPE_LONG) && !shape->is_time_of_day;
    for (size_t i = 0; is_integer && i < countof(TIMES); i++) {
        if (str_is(name, TIMES[i].name)) {
            shape->kind = TIMES[i].kind;
            shape->is_time_of_day = shape->kind == SHAPE_LONG;
            shape->form = FORM_TICKS;
            shape->form_digits = TIMES[i].digits;
        }
    }

    if (shape->kind == SHAPE_STRING && str_is(name, DEBEZIUM "ZonedTimestamp"))
        shape->kind = SHAPE_INSTANT;
    if ((shape->kind == SHAPE_BYTES || shape->kind == SHAPE_DOUBLE) && str_is(name, CONNECT "Decimal"))
        make_decimal(shape, parameters);

    /* No decimal type holds every scale, and its digits as text lose nothing. */
    if (shape->kind == SHAPE_STRUCT && str_is(name, "io.debezium.data.VariableScaleDecimal")) {
        shape->kind = SHAPE_STRING;
        shape->form = FORM_WITH_SCALE;
        shape->child_count = 0;
    }
}

/* ---- JsonConverter's schemas ---- */

static void fill(struct shape_builder *builder, const struct doc *schema, struct shape *shape);

static void fill_struct(struct shape_builder *builder, const struct doc *schema, struct shape *shape)
{
    const struct doc *fields = doc_get(schema, "fields");
    shape->kind = SHAPE_STRUCT;
    shape->type_name = STR(SHAPE_JSON_OBJECT);
    if (!shape_open(builder, shape, schema, doc_is(fields, DOC_ARRAY) ? (int32_t)fields->count : 0))
        return;

    for (int32_t i = 0; i < shape->child_count; i++) {
        struct str name = doc_string(doc_get(&fields->items[i], "field"));
        shape->children[i].key = MEMBER_BY_NAME;
        shape->children[i].name = arena_str(builder->arena, name.size < 0 ? STR("") : name);
        fill(builder, &fields->items[i], &shape->children[i]);
    }
    shape_close(builder);
}

/* A map is an object or a list of pairs, depending on its keys, so it stays JSON text. */
static void fill(struct shape_builder *builder, const struct doc *schema, struct shape *shape)
{
    struct str type = doc_string(doc_get(schema, "type"));
    shape->kind = SHAPE_JSON;
    for (size_t i = 0; i < countof(SCALARS); i++)
        if (str_is(type, SCALARS[i].name))
            shape->kind = SCALARS[i].kind;

    if (shape->kind == SHAPE_BYTES) {
        shape->form = FORM_BASE64;
    } else if (str_is(type, "struct")) {
        fill_struct(builder, schema, shape);
    } else if (str_is(type, "array") && shape_open(builder, shape, schema, 1)) {
        shape->kind = SHAPE_LIST;
        fill(builder, doc_get(schema, "items"), shape->children);
        shape_close(builder);
    }

    connect_shape_refine(shape, doc_string(doc_get(schema, "name")), doc_get(schema, "parameters"));
}

struct shape *connect_shape(const struct doc *schema, struct arena *arena, struct buf *why)
{
    struct shape_builder builder = {.arena = arena};
    struct shape *shape = arena_zalloc(arena, sizeof *shape);
    fill(&builder, schema, shape);
    return shape_finish(&builder, shape, why);
}

/* ---- keys ---- */

enum shape_kind shape_kind_of_json(const struct doc *value)
{
    int64_t integer;
    switch (value->kind) {
    case DOC_NULL: return SHAPE_KINDS;
    case DOC_FALSE:
    case DOC_TRUE: return SHAPE_BOOLEAN;
    case DOC_NUMBER: return doc_int64(value, &integer) ? SHAPE_LONG : SHAPE_JSON;
    case DOC_STRING: return SHAPE_STRING;
    default: return SHAPE_JSON;
    }
}

struct shape *shape_of_json_key(const struct doc *object, struct arena *arena)
{
    struct shape *shape = arena_zalloc(arena, (1 + SHAPE_KEY_MEMBERS_MAX) * sizeof *shape);
    *shape = (struct shape){.kind = SHAPE_STRUCT, .type_name = STR(SHAPE_JSON_OBJECT), .children = shape + 1};

    for (uint32_t i = 0; i < object->count && i < SHAPE_KEY_MEMBERS_MAX; i++) {
        const struct doc *member = &object->items[i];
        if (member->kind != DOC_NULL)
            shape->children[shape->child_count++] = (struct shape){.kind = shape_kind_of_json(member),
                                                                   .key = MEMBER_BY_NAME,
                                                                   .name = arena_str(arena, member->name)};
    }
    return shape->child_count > 0 ? shape : NULL;
}
