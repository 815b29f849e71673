/*
 * proto_scan.h - the fields of an encoded message, in the order of their numbers.
 *
 * WHY. On the wire a field may occur several times and in any order. The last scalar counts, messages are
 * merged, lists are joined, and of a oneof only the last member counts. A scan notes the position of each
 * occurrence and sorts them, so that those of one field form a run. Nothing is copied.
 *
 * The runs of the open messages are a stack: close a message before its parent. After an error, all runs are
 * empty. PURE.
 */
#ifndef BROKER_SCHEMA_PROTO_SCAN_H
#define BROKER_SCHEMA_PROTO_SCAN_H

#include "broker/base/schema/proto_wire.h"
#include "common/vec.h"

enum { PROTO_OCCURRENCES_MAX = 1000000 }; /* In the open messages. A packed list counts as one. */

struct proto_scan {
    struct str in;             /* All messages lie in it. */
    VEC(uint64_t) occurrences; /* The sort key in the upper half, and the position in `in` in the lower. */
    size_t skipped;            /* Bytes of groups, whose end can only be found by reading them. */
    enum err err;
    const char *reason;
};

struct proto_run {
    size_t first, end;
};

static inline bool proto_run_is_empty(struct proto_run run)
{
    return run.first == run.end;
}

/* These open a message: one that is in `bytes`, or the merger of all that are in `parts`. */
struct proto_run proto_scan_open(struct proto_scan *scan, const struct proto_message *message,
                                 struct str bytes);
struct proto_run proto_scan_merge(struct proto_scan *scan, const struct proto_message *message,
                                  struct proto_run parts);
void proto_scan_close(struct proto_scan *scan, struct proto_run message);

/* Takes the next field's run off `rest`. NULL: what remains in `rest` are the unknown fields. */
const struct proto_field *proto_scan_field(const struct proto_scan *scan, const struct proto_message *message,
                                           struct proto_run *rest, struct proto_run *run);

bool proto_is_unknown(const struct proto_message *message, const struct proto_wire *wire);

struct proto_wire proto_scan_at(struct proto_scan *scan, size_t index);
struct proto_wire proto_scan_last(struct proto_scan *scan, struct proto_run run); /* Zero for an empty run. */

/* Steps through the items of a repeated field, packed or not. Start with only `run` set. */
struct proto_items {
    struct proto_run run;
    struct cursor packed;
};

bool proto_scan_item(struct proto_scan *scan, const struct proto_field *field, struct proto_items *items,
                     struct proto_wire *item);

#endif
