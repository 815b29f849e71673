/*
 * throttles.h - sets client quotas and replication throttles, and measures the bytes that really move.
 *
 * The rates are near the planned load. They are raised when the faults end, and never removed.
 *
 *   K4  a consumer that is over its quota gets no records; a producer is told to pause until it is within it
 *   K5  replicas outside the ISR get no more than the leader's and the follower's throttled rate
 */
#ifndef TESTS_SIM_THROTTLES_H
#define TESTS_SIM_THROTTLES_H

#include "tests/sim/calls.h"

enum { QUOTA_WINDOWS = 2 }; /* quota.window.num; each lasts a second. */

/* The first client that calls this sets the rates, if the seed has throttles. It must not die. */
void throttles_start(struct client *client);
void throttles_free(struct world *world);
void throttles_watch(const struct machine *machine); /* After each iteration of a node. */
void throttles_check(const struct seen_call *call, const void *response); /* Of Produce or Fetch. */

#endif
