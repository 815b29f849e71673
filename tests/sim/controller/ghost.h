/*
 * ghost.h - processes that should not be there any more, or not yet, speak to a cluster that is well.
 *
 * Real ones rarely get that far: what a dead process has sent is mostly gone before the next one is
 * registered, and no two machines have one id. So a client's machine plays them.
 *
 *   M2  a second process with the id of a broker that is in service is refused
 *   M4  so is all that a broker asks in an earlier epoch, and what a controller says in one
 *   R13 a node of another cluster is told so, and leaves no trace (ghost_stranger.c)
 *   P7  a proposal is refused for the first of its mistakes, in Kafka's order (ghost_proposals.c)
 */
#ifndef TESTS_SIM_GHOST_H
#define TESTS_SIM_GHOST_H

#include "tests/sim/client.h"

void ghost_visit(struct world *world, const struct machine *controller, const struct machine *broker);
void ghost_propose(struct world *world, const struct machine *controller);
/* To every node, and perhaps to one with an empty disk: then the cluster has to get well again. */
void ghost_intrude(struct world *world, const struct machine *controller);

/* ---- for those who play one ---- */

struct ghost {
    struct world *world;
    struct client *client; /* Lends its machine. */
    struct peer peer;
    struct arena arena;
    int16_t key;
    bool answered;
    int16_t error; /* Of the last answer. */
};

void ghost_init(struct ghost *ghost, const struct machine *whom, int port);
void ghost_free(struct ghost *ghost);
/* The world goes on until the answer is there. false: a node has dealt with it, and has not said `wanted`. */
bool ghost_is_refused(struct ghost *ghost, struct call call, const void *request, int16_t wanted);

#endif
