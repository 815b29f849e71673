/*
 * faults.h - what goes wrong, and when; and who starts again what has ended.
 *
 * THE PROMISE. README.md says what survives: any loss of processes; a power failure of all machines if each
 * acknowledgement waits for the disk. Without that, records that only page caches hold survive one machine
 * without power as long as the others keep theirs, so here nothing else may die until every replica is in
 * sync again.
 */
#ifndef TESTS_SIM_FAULTS_H
#define TESTS_SIM_FAULTS_H

#include "tests/sim/world.h"

void faults_begin(struct world *world);                          /* Starts all machines, and the trouble. */
void faults_watch(struct world *world, struct machine *machine); /* After each turn of a node. */
void faults_end(struct world *world);      /* Everything is mended, and nothing breaks any more. */
bool faults_may_kill(struct world *world); /* By the promise above, a process may die now. */
/* The same for a replica that loses records. If so, the caller is taken to do that. */
bool faults_may_lose_records(struct world *world);
/* Its process dies, and the next one finds the disk that lay on the shelf, or an empty one. */
void faults_swap_disk(struct world *world, struct machine *machine);
/* The disk is replaced, or there is room again. A directory that was given up wants a new start. */
void faults_mend_disk(struct machine *machine);

void faults_crash(struct machine *machine, bool power);              /* If the promise above allows it. */
void faults_isolate_from_nodes(struct machine *machine, int64_t us); /* Clients still reach it. */
void faults_heal_in(struct world *world, int64_t us);                /* All links. */

#endif
