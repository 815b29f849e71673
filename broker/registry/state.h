/*
 * state.h - what the records of _schemas add up to: subjects, versions, ids, configs and modes.
 *
 * It changes only by replaying committed records, in Confluent's format. PURE. THREAD: the control loop.
 */
#ifndef BROKER_REGISTRY_STATE_H
#define BROKER_REGISTRY_STATE_H

#include "common/buf.h"

#define REGISTRY_TOPIC "_schemas"

struct registry_state;

struct registry_record {
    struct str key, value; /* A null value is a tombstone. */
};

struct registry_state *registry_state_new(void);
void registry_state_free(struct registry_state *state);

/* false: the record cannot be read and was skipped, and `why` has the reason. */
bool registry_state_apply(struct registry_state *state, int64_t offset, const struct registry_record *record,
                          struct buf *why);

void registry_state_check(const struct registry_state *state);

#endif
