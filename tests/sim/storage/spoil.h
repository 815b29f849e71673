/*
 * spoil.h - files that go bad while their node is down.
 *
 * All this is done to a cluster that is well, and it has to become so again. What the next process makes of
 * its logs is for platter.h to judge.
 */
#ifndef TESTS_SIM_SPOIL_H
#define TESTS_SIM_SPOIL_H

#include "tests/sim/truth.h"

/*
 * S3: a node ends, in order or not, and comes back to indexes, lists of epochs, snapshots of producers and
 * watermarks that are missing or wrong. It has to find every record all the same.
 */
void spoil_derived(struct world *world, struct machine *machine);
/* S4: it is killed, and a bit flips below a recovery point. false: there is no such place, or no other copy.
 */
bool spoil_flushed(struct world *world, struct machine *machine);
/* P3: all are killed, and it loses the directory of a replica. Whoever is back last, it must not lead that.
 */
void spoil_directory(struct world *world, struct machine *machine);

/* Ends its node, which stays down until broker_start(). */
void spoil_take_down(struct world *world, struct machine *machine, bool in_order);
/* What the next process will find in the checkpoint of that log directory; 0: nothing. */
int64_t spoil_recovery_point(const struct machine *machine, const char *dir, const char *topic,
                             int32_t index);
/* Is the recovery point or the high watermark there? After a power failure the log could pass for corrupt. */
bool spoil_is_checkpointed_beyond_end(const struct machine *machine, const struct partition *partition);

#endif
