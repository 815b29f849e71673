/*
 * blocks.h - data loops that hang, as in a write to a slow disk.
 *
 * In a seed with plan.blocks a loop now and then stands still for up to 15 s, and often for some milliseconds
 * just when it is to be paused. The control loop must never wait for one without a limit (E1, in loops.c).
 */
#ifndef TESTS_SIM_BLOCKS_H
#define TESTS_SIM_BLOCKS_H

#include "tests/sim/world.h"

void blocks_begin(struct world *world);
/* E2 and E3: blocks one loop of a healthy cluster for several sessions, on the quorum leader if it has any.
 */
void blocks_outlast_session(struct world *world, struct machine *leader);

#endif
