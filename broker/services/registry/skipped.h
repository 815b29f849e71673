/*
 * skipped.h - the records of _schemas that give an id a second schema, until the topic has a copy of each.
 *
 * WHY. The leader replaces such a record (state_conflicts.c), and it may be the only one with that schema. So
 * the leader first writes its value again, under a NOOP key that no registry reads:
 *
 *     {"keytype":"NOOP","magic":0,"skipped":"THE RECORD'S KEY"} -> its value
 *
 * PURE.
 */
#ifndef BROKER_REGISTRY_SKIPPED_H
#define BROKER_REGISTRY_SKIPPED_H

#include "broker/services/registry/state.h"
#include "common/map.h"

enum { SKIPPED_BYTES_MAX = 32 << 20, SKIPPED_RECORD_BYTES_MAX = 990000 };

struct skipped_records {
    struct map copies; /* The key of a copy -> struct buf, with its value. */
    size_t bytes;
};

/* For each record of the topic. A later one with the same key replaces a skipped one, as in compaction. */
void skipped_note(struct skipped_records *skipped, const struct registry_record *record, bool is_skipped);

/*
 * Iterates from `*at` = 0 over the copies that are still to be written. They are borrowed. One that exceeds
 * the limits has an empty value, and its record must not be replaced.
 */
bool skipped_next_copy(const struct skipped_records *skipped, size_t *at, struct registry_record *copy);
void skipped_free(struct skipped_records *skipped);

#endif
