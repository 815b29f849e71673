/* moves.h - tells the checkers when all nodes start in new places at once, as a copy of the disks would. */
#ifndef TESTS_SIM_NODE_MOVES_H
#define TESTS_SIM_NODE_MOVES_H

#include "tests/sim/world.h"

void moves_on_node_start(struct machine *machine); /* Before it has a process. */

#endif
