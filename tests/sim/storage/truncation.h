/*
 * truncation.h - one log that is truncated, grows again and is truncated again, dozens of times.
 *
 * WHY. Truncation rebuilds the producer state from a snapshot. A file that describes truncated records does
 * harm only after the log has grown past it and is truncated again, with no segment roll in between to
 * supersede it. A simulated cluster rarely does that to one replica, so this drives the storage layer the way
 * a follower does: idempotent and transactional batches, truncations, flushes, clean restarts, and crashes
 * and power failures at any disk operation. After each truncation and restart the log is compared with a
 * replay of its batches (I2, I5).
 *
 *   S9  a power failure may undo a truncation, but never joins truncated records to those that came later
 */
#ifndef TESTS_SIM_TRUNCATION_H
#define TESTS_SIM_TRUNCATION_H

#include "tests/sim/world.h"

void truncation_run(struct world *world); /* If the plan asks for it. It uses a machine of its own. */

#endif
