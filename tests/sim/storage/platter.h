/*
 * platter.h - what a node takes its logs for, and what the disk below them has.
 *
 * A log is read through when it has been opened, and from then on as far as it is said to be flushed. So a
 * missing sync is found when it is left out, and not only if the power happens to fail in the next moment.
 *
 *   S1  what counts as flushed is on the platter, under its name; without write caching all that is
 *       committed is there or in the journal
 *   S2  a log that was opened is whole, correct batches without a hole
 *   S3  it knows their epochs, whatever became of the file that lists them; see spoil.h for the others
 *   S4  it has all that was flushed and committed, or says that it is damaged; a torn end is no damage
 *   S9  a truncation that was flushed, and followed by a round of the journal, is not undone
 *   M5  its directory was never that of another topic
 */
#ifndef TESTS_SIM_PLATTER_H
#define TESTS_SIM_PLATTER_H

#include "tests/sim/truth.h"

void platter_init(struct world *world);
void platter_free(struct world *world);
void platter_watch(struct world *world, const struct machine *machine);   /* After each turn of a node. */
void platter_restart(struct world *world, const struct machine *machine); /* Its process is gone. */
/* Then its journal is corrupted, so only what the segments have is kept. */
void platter_forget(struct world *world, const struct machine *machine);

/* replay.c. I2: the log knows of its producers what its batches say. `gaps`: it is compacted. */
void replay_check(const struct world *world, const struct machine *machine, const struct plog *log,
                  bool gaps);

/*
 * replay_txns.c, for a log that has every batch from offset 0 on. I5: its open and aborted transactions, its
 * last stable offset and its coordinator epochs are those of its batches. The check does not touch the log.
 */
void replay_check_txns(const struct machine *machine, const struct plog *log, int64_t high_watermark);
/* The same for the aborted transactions that a fetch of [from, to) gets. This reads the log's index files. */
void replay_check_fetch(const struct machine *machine, struct plog *log, int64_t from, int64_t to);

#endif
