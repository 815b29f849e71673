/*
 * ghost.h - processes that should not be there any more, or not yet, speak to a cluster that is well.
 *
 * Real ones rarely get that far: what a dead process has sent is mostly gone before the next one is
 * registered, and no two machines have one id. So a client's machine plays them.
 *
 *   M2  a second process with the id of a broker that is in service is refused
 *   M4  so is all that a broker asks in an earlier epoch, and what a controller says in one
 */
#ifndef TESTS_SIM_GHOST_H
#define TESTS_SIM_GHOST_H

#include "tests/sim/world.h"

void ghost_visit(struct world *world, const struct machine *controller, const struct machine *broker);

#endif
