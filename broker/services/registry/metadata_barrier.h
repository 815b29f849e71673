/*
 * metadata_barrier.h - waits until this node has all metadata that was committed before a given moment.
 *
 * WHY. A node that was cut off or paused may not know that a topic exists, or that a partition has another
 * leader. So may the controller that it listens to.
 *
 * HOW. All voters get a DescribeQuorum request. If one leads in some epoch and a majority has no later epoch,
 * no later leader had been elected when the barrier began. So the log of that leader has all that was
 * committed. SPEC: the Raft thesis, section 6.4.
 *
 * OWNER: struct registry. THREAD: the control loop.
 */
#ifndef BROKER_REGISTRY_METADATA_BARRIER_H
#define BROKER_REGISTRY_METADATA_BARRIER_H

#include "common/vec.h"

#include <stdbool.h>
#include <stdint.h>

struct metadata_barrier {
    struct quorum *quorum;
    VEC(struct voter_link *) links;
    uint64_t number;    /* Of the latest beginning. Responses to earlier requests do not count. */
    int64_t end_offset; /* Of the confirmed leader's log; -1: none is confirmed yet. */
    int32_t epoch;      /* Of that leader. */
};

void metadata_barrier_begin(struct metadata_barrier *barrier);

/* true: it is passed. Otherwise ask again after each event, and at `*retry_ms` unless that is INT64_MAX. */
bool metadata_barrier_poll(struct metadata_barrier *barrier, int64_t *retry_ms);

void metadata_barrier_free(struct metadata_barrier *barrier);

#endif
