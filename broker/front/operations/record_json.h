/*
 * record_json.h - reads a record from a JSON object, for the HTTP API and for `cairn produce --input json`.
 *
 * The members are key, value, headers, partition and timestamp. Bytes are a string, {"base64": "..."} or
 * null, and a member that is missing is null. Headers are a list of {name, value}, or an object.
 *
 * PURE.
 */
#ifndef BROKER_OPERATIONS_RECORD_JSON_H
#define BROKER_OPERATIONS_RECORD_JSON_H

#include "broker/base/schema/json_doc.h"
#include "protocol/record_batch.h"

struct record_json {
    struct arena *arena; /* It receives decoded bytes, the list of headers and the error. */
    /*
     * This accepts all that `cairn consume -o json` prints: topic and offset, which are ignored; key_base64,
     * value_base64 and name_base64; any timestamp; and any number of headers.
     */
    bool accepts_consumed;

    /* The caller sets the timestamp and the partition that apply if the object has none. */
    struct record_data record; /* It points into the object and into the arena. */
    int32_t partition;

    struct str error;        /* It may quote the input, unescaped. */
    bool has_unknown_member; /* The error is about a member that no record has. */
};

/* Returns false if the object is no record, and `error` says why. It does not use `object->sorted`. */
NODISCARD bool record_json_read(struct record_json *reader, const struct doc *object);

#endif
