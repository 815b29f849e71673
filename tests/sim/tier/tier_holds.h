/* tier_holds.h - what a cluster that may be a copy of its disks must leave in the store (O7). */
#ifndef TESTS_SIM_TIER_HOLDS_H
#define TESTS_SIM_TIER_HOLDS_H

#include "tests/sim/truth.h"

/* In a seed with a store. */
void tier_holds_begin(struct world *world);
void tier_holds_end(struct world *world);

void tier_holds_on_move(const struct world *world); /* All nodes are about to start in new places. */
/* The record is committed, and not applied. `referenced` has the keys that the metadata refers to. */
void tier_holds_on_metadata(const struct world *world, const struct meta_record *record,
                            const struct map *referenced);
void tier_holds_check_removal(const struct world *world, const char *key, int machine);

/* Both need a cluster that is well. */
void tier_holds_shorten_retention(struct world *world);
void tier_holds_await_end(struct world *world); /* By themselves, or by the operator's command. */

#endif
