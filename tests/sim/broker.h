/*
 * broker.h - a node as a process of the simulated world: what broker/node/server/server.c is on Linux.
 */
#ifndef TESTS_SIM_BROKER_H
#define TESTS_SIM_BROKER_H

#include "broker/node/node.h"
#include "tests/sim/world.h"

enum { BROKER_PORT = 9092, CONTROLLER_PORT = 9093 };

void broker_settings(const struct machine *machine, struct buf *out); /* Its file. */
void broker_start(struct machine *machine);
struct node *broker_node(const struct machine *machine); /* NULL: no node lives there. */
void broker_stop(struct machine *machine);               /* SIGTERM. */

#endif
