/*
 * snapshot.h - the state at one moment, for a job that exports it.
 *
 * Printing all schemas takes too long for the control loop. A snapshot shares their texts with the state.
 * PURE. THREAD: it is taken on the control loop. Any one thread may then use and free it.
 */
#ifndef BROKER_REGISTRY_SNAPSHOT_H
#define BROKER_REGISTRY_SNAPSHOT_H

#include "broker/services/registry/state.h"

struct registry_snapshot;

struct registry_snapshot *registry_snapshot_take(const struct registry_state *state);
void registry_snapshot_free(struct registry_snapshot *snapshot); /* It may be NULL. */

/* Visits the records of registry_state_export(), with the versions last. */
void registry_snapshot_export(const struct registry_snapshot *snapshot,
                              void (*visit)(void *context, const struct registry_record *record),
                              void *context);

#endif
