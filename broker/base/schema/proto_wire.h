/*
 * proto_wire.h - Protobuf's binary encoding, for records, descriptors and options.
 *
 * WHY NOT protobuf-c. It needs generated code for each message, and its unpack has no limit of depth. PURE.
 * SPEC: protobuf.dev/programming-guides/encoding.
 */
#ifndef BROKER_SCHEMA_PROTO_WIRE_H
#define BROKER_SCHEMA_PROTO_WIRE_H

#include "broker/base/schema/proto_lexer.h"
#include "common/cursor.h"

enum proto_wire_type {
    PROTO_WIRE_VARINT,
    PROTO_WIRE_FIXED64,
    PROTO_WIRE_BYTES,
    PROTO_WIRE_GROUP,
    PROTO_WIRE_GROUP_END,
    PROTO_WIRE_FIXED32,
};

/* One field as it is encoded. */
struct proto_wire {
    int32_t number;
    enum proto_wire_type type;
    uint64_t bits;    /* Of a number. */
    struct str bytes; /* Of a string, a message, a group or a packed list. */
};

static inline struct cursor proto_cursor(struct str bytes)
{
    return cursor_of(bytes.data, bytes.size > 0 ? (size_t)bytes.size : 0);
}

/* false: `in` is at its end, or has become bad. Groups nested more than SCHEMA_DEPTH_MAX deep are bad. */
bool proto_wire_next(struct cursor *in, struct proto_wire *wire);
uint64_t proto_wire_read_bits(struct cursor *in, enum proto_wire_type type);

enum proto_wire_type proto_wire_type_of(enum proto_type type);
bool proto_is_packable(enum proto_type type);

void proto_wire_put_tag(struct buf *out, int32_t number, enum proto_wire_type type);
void proto_wire_put_bits(struct buf *out, enum proto_wire_type type, uint64_t bits);
void proto_wire_put(struct buf *out, const struct proto_wire *wire);
void proto_wire_put_varint(struct buf *out, int32_t number, int64_t value);
void proto_wire_put_bytes(struct buf *out, int32_t number, struct str bytes);

/* A field whose size is not known yet. Its contents are appended between the two calls. */
struct proto_wire_block {
    int32_t number;
    enum proto_wire_type type; /* PROTO_WIRE_BYTES or PROTO_WIRE_GROUP. */
    size_t start;
};

struct proto_wire_block proto_wire_begin(struct buf *out, int32_t number, enum proto_wire_type type);
void proto_wire_end(struct buf *out, struct proto_wire_block block);

/* Between a value and its bits on the wire. An enum is an int32. false: the value does not fit the type. */
bool proto_integer_to_bits(enum proto_type type, struct proto_integer integer, uint64_t *bits);
struct proto_integer proto_integer_of_bits(enum proto_type type, uint64_t bits);
void proto_put_integer(struct buf *out, struct proto_integer integer); /* In decimal. */
uint64_t proto_real_to_bits(enum proto_type type, double real);
double proto_real_of_bits(enum proto_type type, uint64_t bits);

/* Whether the field has the value that a field without presence leaves out. */
bool proto_wire_is_zero(enum proto_type type, const struct proto_wire *wire);

/* Appends the bytes of base64 in either alphabet, with or without padding. false: it is not base64. */
bool proto_read_base64(struct str text, struct buf *out);

#endif
