/*
 * slowness.h - a healthy cluster is as quick as its network and disks allow.
 *
 *   P19 without faults, most records are committed within a few round trips and syncs of their append
 *
 * WHY. P15 waits as long as anything makes progress. A missed wake-up that a timeout repairs passes that.
 */
#ifndef TESTS_SIM_SLOWNESS_H
#define TESTS_SIM_SLOWNESS_H

#include "tests/sim/truth.h"

/* Lets the clients of a recovered cluster work for a while. false: the seed has no aimed faults. */
bool slowness_measure(struct world *world);
void slowness_watch(struct world *world, const struct history *history, int64_t log_end); /* Of a leader. */

#endif
