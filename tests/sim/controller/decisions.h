/*
 * decisions.h - whether the controller may do to a partition what it does.
 *
 * WHY. Nodes take in many records in one turn, and so hide the states between. Here the committed metadata is
 * read once more, and each state of a partition is compared with the one before it: who may join those in
 * sync (P6, P7), how the epochs go on (P8), and who may lead (P12).
 *
 * Only the topic of unclean.h may have unclean elections, and its elections are checked there.
 */
#ifndef TESTS_SIM_DECISIONS_H
#define TESTS_SIM_DECISIONS_H

#include "broker/node/node.h"
#include "tests/sim/truth.h"

void decisions_init(struct world *world);
void decisions_free(struct world *world);
void decisions_note(const struct world *world, const struct record_batch *batch); /* It is committed. */
void decisions_watch(const struct world *world, const struct node *node); /* After each of its turns. */
void decisions_restart(const struct world *world, const struct machine *machine); /* Its process is gone. */
/* A crashed replica leads as a complete one, because it had flushed all. P3 checks that it is complete. */
bool decisions_trust_flushed(const struct meta_partition *old, const struct meta_partition *next);
/* A replica that joins the ISR may lead at once: its leader is moved away, or stays in sync in maintenance.
 */
bool decisions_hand_over(const struct image *image, const struct meta_partition *old,
                         const struct meta_partition *next);
/* As it is committed; NULL: it is gone, or that is not known at the moment. */
const struct meta_partition *decisions_partition(const struct world *world, struct place place);

#endif
