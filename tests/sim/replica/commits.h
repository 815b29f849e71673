/*
 * commits.h - whether what a leader calls committed is so (P2).
 *
 * WHY. The history grows by the leaders' high watermarks. So each step of one is compared at once with the
 * files of the replicas that the committed metadata counts on, whatever the leader believes of them.
 */
#ifndef TESTS_SIM_COMMITS_H
#define TESTS_SIM_COMMITS_H

#include "tests/sim/truth.h"

/* Call it when a leader's high watermark has advanced, after the other checkers of its iteration. */
void commits_check(const struct machine *leader, const struct partition *partition);

#endif
