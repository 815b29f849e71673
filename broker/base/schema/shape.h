/*
 * shape.h - the type of the values that a visitor gets for a schema, as a finite tree.
 *
 * What has no fixed shape is SHAPE_JSON: a type inside of itself, an object without declared properties, a
 * record without fields, and a container below SHAPE_DEPTH_MAX. Any value may be null. PURE.
 */
#ifndef BROKER_SCHEMA_SHAPE_H
#define BROKER_SCHEMA_SHAPE_H

#include "broker/base/schema/schema.h"
#include "common/arena.h"

enum {
    SHAPE_DEPTH_MAX = 16,   /* Containers inside of each other. */
    SHAPE_COUNT_MAX = 1000, /* Shapes in one tree. */
    SHAPE_DIGITS_MAX = 38,  /* A decimal with a higher precision is a string. */
};

/* The numbers are stored, as the types of a table's columns. */
enum shape_kind {
    SHAPE_BOOLEAN,
    SHAPE_INT,
    SHAPE_LONG,
    SHAPE_FLOAT,
    SHAPE_DOUBLE,
    SHAPE_DECIMAL,
    SHAPE_DATE,
    SHAPE_INSTANT,
    SHAPE_LOCAL_TIMESTAMP,
    SHAPE_STRING,
    SHAPE_BYTES,
    SHAPE_JSON,
    SHAPE_STRUCT,
    SHAPE_LIST,
    SHAPE_MAP, /* Its keys are strings. */
    SHAPE_KINDS,
};

/* How Kafka Connect writes a value that a format has no type for. */
enum shape_form {
    FORM_PLAIN,
    FORM_TICKS,      /* A date or time is an integer, with `form_digits` of them after the seconds. */
    FORM_BASE64,     /* Bytes are a string. */
    FORM_UNSCALED,   /* A decimal of the scale `form_digits` is a number, bytes, or bytes in base64. */
    FORM_WITH_SCALE, /* A decimal is a record of its scale and such bytes. */
};

#define SHAPE_JSON_OBJECT "{}" /* The type name of each object in JSON. */
#define SHAPE_BRANCH_MARK '#'  /* The identity of a union's branch is this and its type's full name. */

struct shape {
    enum shape_kind kind;
    int32_t precision, scale; /* Of a decimal. */
    bool is_time_of_day;      /* Of a long: it counts microseconds. */
    enum shape_form form;
    int32_t form_digits;

    /* Of a struct. */
    bool is_union; /* Its members are the branches of an Avro union. */
    struct str type_name;
    const struct str *type_aliases;
    int32_t type_alias_count;

    int32_t schema_id; /* Of the root, if its user sets it. */

    /* Of a member of a struct. */
    int32_t key; /* As the visitor gets it. The keys of a struct's members ascend. */
    struct str name;
    struct str identity; /* Protobuf's "MESSAGE#NUMBER", which outlasts a new name; a branch's; or empty. */
    const struct str *aliases;
    int32_t alias_count;
    bool has_zero;        /* If the record lacks it, it is zero or empty, and not null. */
    struct str zero_text; /* The zero of a string. */

    struct shape *children; /* The members of a struct, or the one shape of a list's or a map's values. */
    int32_t child_count;
};

struct shape_request {
    const struct schema *schema;
    struct str payload; /* It matters only for Protobuf's message indexes. */
    bool knows_connect; /* The names of connect_shape.h count. */
};

/* The shape lives in `arena`, and does not point into the schema. NULL: `why` has the reason. */
struct shape *schema_shape(const struct shape_request *request, struct arena *arena, struct buf *why);

/* ---- for the three formats ---- */

struct shape_builder {
    struct arena *arena;
    bool knows_connect;
    int32_t count;
    int depth;
    const void *open[SHAPE_DEPTH_MAX]; /* The types of the containers around the present shape. */
};

/*
 * Makes `shape` a container with `child_count` children, to be filled before shape_close(). false: it is
 * SHAPE_JSON instead, or there are too many shapes.
 */
bool shape_open(struct shape_builder *builder, struct shape *shape, const void *type, int32_t child_count);
void shape_close(struct shape_builder *builder);
/* Returns the root, or NULL as schema_shape() does. */
struct shape *shape_finish(const struct shape_builder *builder, struct shape *root, struct buf *why);

void avro_shape(struct shape_builder *builder, const struct schema *schema, struct shape *shape);
void json_schema_shape(struct shape_builder *builder, const struct schema *schema, struct shape *shape);
void proto_shape(struct shape_builder *builder, const struct schema *schema, struct str payload,
                 struct shape *shape);

#endif
