/*
 * aimed.h - faults that wait for a moment at which a mistake would show.
 *
 * WHY. A leader is between an append and its commit for a millisecond, so random faults rarely meet it there.
 *
 *   leaders.c   deposes, isolates or crashes a leader at such a moment
 *   prober.c    then reads from that leader and from the next one
 *   moves.c     degrades a running reassignment, and undoes changes that a broker has missed
 *   interruptions.c   stops a broker, fails a log directory or cancels a move between two steps of a commit
 */
#ifndef TESTS_SIM_AIMED_H
#define TESTS_SIM_AIMED_H

#include "tests/sim/client.h"

/* ---- leaders.c ---- */

void aimed_begin(struct world *world);
void aimed_end(struct world *world);
void aimed_watch(struct machine *machine); /* After each iteration of a node's loop. */
void aimed_on_call(struct world *world, int from, int to, int16_t key);

/* ---- prober.c ---- */

extern const struct role prober_role;

void prober_follow(struct world *world, const struct history *history, int32_t old_leader);
void prober_watch(struct world *world); /* It looks for the next leader. */

/* ---- moves.c ---- */

void aimed_moves_begin(struct world *world);
void aimed_moves_end(struct world *world);
/* A partition that is being moved and is below its minimum ISR. NULL: there is none, or the feature is off.
 */
const struct meta_partition *aimed_degraded_move(const struct world *world);
void aimed_moves_on_request(struct world *world, int16_t key); /* Of a client. */
/* Asks for another replica in the ISR to lead. false: there is none. */
bool aimed_elect_another(struct world *world, struct place place);
/* Sends AlterPartitionReassignments. Without replicas it cancels the move. */
void aimed_reassign(struct world *world, int32_t node, const char *name, struct meta_partition wanted);

/* ---- interruptions.c ---- */

enum { STEP_STORE_PUT = -1, STEP_TABLE_PUT = -2 }; /* In place of an API key. */

void interruptions_begin(struct world *world);
void interruptions_end(struct world *world);
void interruptions_watch(const struct machine *machine); /* After each iteration of a node's loop. */
void interruptions_on_call(struct world *world, int from, int to, int16_t key);

#endif
