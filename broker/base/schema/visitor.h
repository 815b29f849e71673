/*
 * visitor.h - a decoded record as a series of typed values, the same for all three formats.
 *
 * A value is a scalar, or begins a container that end() closes. In a record or a map, member() precedes each
 * value. The value of an Avro union stands between branch() and end_branch().
 *
 * Strings and names are UTF-8, and are borrowed for the call. PURE.
 */
#ifndef BROKER_SCHEMA_VISITOR_H
#define BROKER_SCHEMA_VISITOR_H

#include "broker/base/schema/schema.h"

struct avro_type;
struct doc;

enum value_kind {
    VALUE_NULL,
    VALUE_BOOLEAN,  /* In `integer`. */
    VALUE_INTEGER,  /* In `integer`. */
    VALUE_UNSIGNED, /* The bits of `integer`. */
    VALUE_FLOAT,    /* In `real`. */
    VALUE_DOUBLE,   /* In `real`. */
    VALUE_NUMBER,   /* Of JSON, in `text` as it was written. A NUL byte follows it. */
    VALUE_STRING,   /* In `text`. */
    VALUE_BYTES,    /* In `text`. */
    VALUE_DECIMAL,  /* Of the Avro type `type`. `text` is a big-endian two's complement. */
    VALUE_TIME,     /* A date, time or timestamp of the Avro type `type`, in `integer`. */
    VALUE_INSTANT,  /* Seconds since 1970 in `integer`, and `nanos`. The year is from 1 to 9999. */
    VALUE_RECORD,
    VALUE_LIST,
    VALUE_MAP,
};

struct schema_value {
    enum value_kind kind;
    int32_t nanos;
    int64_t integer;
    double real;
    struct str text;
    const struct avro_type *type;
};

/* A member's key is an Avro field's index or a Protobuf field's number. Other members have only a name. */
enum { MEMBER_BY_NAME = -1 };

/* Each function returns false to end the decoding, after visitor_refuse(). */
struct schema_visitor {
    bool (*value)(struct schema_visitor *visitor, const struct schema_value *value);
    bool (*member)(struct schema_visitor *visitor, int32_t key, struct str name);
    bool (*end)(struct schema_visitor *visitor, enum value_kind kind);
    bool (*branch)(struct schema_visitor *visitor, const struct avro_type *type, int32_t index);
    bool (*end_branch)(struct schema_visitor *visitor, const struct avro_type *type, int32_t index);

    enum err err;
    char reason[160];
};

/* The reason is the end of a sentence about the present field. It returns false. */
bool visitor_refuse(struct schema_visitor *visitor, enum err err, const char *format, ...) PRINTF(3, 4);

/* `payload` and the errors are those of schema_decode(). After an error, containers may be left open. */
NODISCARD enum err schema_visit(const struct schema *schema, struct str payload,
                                struct schema_visitor *visitor, struct buf *why);
/* The same for JSON that is parsed. */
NODISCARD enum err json_visit(const struct doc *value, struct schema_visitor *visitor, struct buf *why);

#endif
