/*
 * record_line.h - a record as one line of JSON, in the format of `cairn consume -o json`.
 *
 * The line loses nothing: bytes that are not UTF-8 are written as base64, under a name that ends in _base64.
 * PURE.
 */
#ifndef BROKER_OPERATIONS_RECORD_LINE_H
#define BROKER_OPERATIONS_RECORD_LINE_H

#include "broker/base/schema/schema_cache.h"
#include "common/buf.h"

struct record_line {
    struct str topic;
    int32_t partition;
    int64_t offset, timestamp;
    struct bytes key, value;
};

struct record_line_header {
    struct bytes name, value;
};

/* A line is begun, gets its headers in order, and is ended. It has no line feed. */
void record_line_begin(struct buf *out, const struct record_line *record);
void record_line_add_header(struct buf *out, struct record_line_header header);
void record_line_end(struct buf *out);

/* Adds to an ended line what `cairn consume --decode` shows of one field. `name` is "key" or "value". */
void record_line_add_decoded(struct buf *out, const char *name, enum schema_outcome outcome,
                             const struct schema_result *result);

#endif
