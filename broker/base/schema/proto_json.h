/*
 * proto_json.h - the JSON form of a Protobuf record, for proto_decode.c and proto_encode.c.
 *
 * It is the proto3 JSON mapping (protobuf.dev/programming-guides/json), with these differences:
 *
 *   - Fields have their declared names. The names in camel case are read too.
 *   - 64-bit integers are exact numbers. Strings are read too.
 *   - confluent.type.Decimal is a string such as "12.50", like an Avro decimal.
 *   - Unknown fields are kept: "@unknown": [{"number": 9, "varint": 150}, {"number": 10, "bytes": "AQI="}].
 *   - A well-known type that has no text, such as an Any of an unknown type, is an object with its fields.
 *
 * Decimals and the errors that name a field are shared with Avro. PURE.
 */
#ifndef BROKER_SCHEMA_PROTO_JSON_H
#define BROKER_SCHEMA_PROTO_JSON_H

#include "broker/base/schema/avro.h"
#include "broker/base/schema/proto_wire.h"

#define PROTO_UNKNOWN_KEY "@unknown"
#define PROTO_TYPE_KEY "@type"

enum { PROTO_TEXT_PARTS = 3 };

/* The key of an unknown field's value. NULL for PROTO_WIRE_GROUP_END. */
const char *proto_wire_key(enum proto_wire_type type);

bool proto_timestamp_is_valid(int64_t seconds, int32_t nanos); /* Its year is from 1 to 9999. */

/* A Timestamp, a Duration or a Decimal, from its fields. false: it has no text, and nothing is appended. */
bool proto_text_put(enum proto_known known, const struct proto_wire parts[PROTO_TEXT_PARTS], struct buf *out);

/* Appends the encoded fields of one of these, or of a FieldMask. false: the text is invalid. */
bool proto_text_read(enum proto_known known, struct str text, struct buf *out);

/* Appends one path of a FieldMask in camel case. false: that could not be reversed. */
bool proto_mask_put(struct str path, struct buf *out);

/* Also with a fraction of zeros or an exponent. false: it is no integer, or needs more than 64 bits. */
bool proto_json_integer(struct str text, struct proto_integer *integer);

/* The message that the URL in an Any names, or NULL. */
const struct proto_message *proto_any_type(const struct proto_schema *schema, struct str url);

static inline bool proto_is_null_enum(const struct proto_field *field)
{
    return field->enumeration && str_is(field->enumeration->full_name, "google.protobuf.NullValue");
}

static inline struct avro_path proto_path_to(const struct avro_path *parent, struct str name)
{
    return (struct avro_path){.parent = parent, .name = name};
}

static inline struct avro_path proto_path_at(const struct avro_path *parent, int64_t index)
{
    return (struct avro_path){.parent = parent, .name = STR_NULL, .index = index};
}

#endif
