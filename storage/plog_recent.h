/*
 * plog_recent.h - a log's last two producer snapshots from within a segment, in memory.
 *
 * WHY. A truncation rebuilds the producers from the last snapshot before it. When a leader dies, many logs
 * are truncated at once, so none must read a whole segment. Truncations are short, so two snapshots are
 * enough. Recovery after a crash would not use them, and as files they would make an append wait for the
 * directory.
 *
 * LIMITS. A log takes one after each sixteenth of a segment, with at most 4,096 producers. An idle log has
 * none.
 */
#ifndef STORAGE_PLOG_RECENT_H
#define STORAGE_PLOG_RECENT_H

#include "storage/plog.h"

void plog_recent_take_if_due(struct plog *log); /* After an append. */
/* The latest one at or below this offset, or NULL. */
const struct recent_snapshot *plog_recent_find(const struct plog *log, int64_t most);
void plog_recent_keep(struct plog *log, int64_t first, int64_t last); /* Drops those of other offsets. */
void plog_recent_free(struct plog *log);
/* At a clean shutdown they become files, for a truncation after the restart. */
NODISCARD enum err plog_recent_save(struct plog *log);

#endif
