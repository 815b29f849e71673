/*
 * cleaned.h - what the log cleaner leaves on each replica.
 *
 *   D3  the last tombstone of a key, and each transaction marker, stay for delete.retention.ms
 *   D4  a replica that lacks a tombstone or a marker has none of the records that it ended
 *
 * A whole log is checked, also for C1 and C2, whenever compaction has replaced one of its segments, and when
 * it has copied a part that another replica has compacted.
 */
#ifndef TESTS_SIM_CLEANED_H
#define TESTS_SIM_CLEANED_H

#include "tests/sim/truth.h"

/* Call it after each event loop iteration, when the history has what the replica has committed. */
void cleaned_watch(const struct machine *machine, const struct partition *partition, struct history *history);
/* Advances history->horizon_end by the clock of a machine that has a replica. */
void cleaned_note_clock(const struct machine *machine, struct history *history);
void cleaned_free(struct history *history);

#endif
