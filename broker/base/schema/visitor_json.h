/*
 * visitor_json.h - the visitor that prints values as JSON.
 *
 * Bytes are base64, and Avro's logical types are the strings of avro_logical.h. A time that has no such text
 * is shown as its number. A union's value stands alone if no other branch takes that kind of JSON value.
 * Otherwise it is wrapped as in Avro's JSON encoding, {"long": 1}, so that avro_encode.c finds the same
 * branch again. PURE.
 */
#ifndef BROKER_SCHEMA_VISITOR_JSON_H
#define BROKER_SCHEMA_VISITOR_JSON_H

#include "broker/base/schema/visitor.h"

struct json_visitor {
    struct schema_visitor visitor; /* First. */
    enum schema_type format;
    struct buf *out;
    size_t out_size_max;
    bool needs_comma;

    /* The rest is for Avro's unions. An object's only key is null unless it has exactly one. */
    int object_count, union_count; /* Of those that are open. */
    struct str only_keys[SCHEMA_DEPTH_MAX];
    struct str last_only_key; /* Of the object that ended last. */
    size_t union_starts[SCHEMA_DEPTH_MAX + 1];
};

/* It appends one value to `out`, and refuses more than SCHEMA_DECODED_MAX bytes. */
void json_visitor_init(struct json_visitor *json, enum schema_type format, struct buf *out);

#endif
