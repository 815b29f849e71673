/*
 * plog_holes.h - segments that were removed by hand with all their files.
 *
 * WHY. A missing first segment would pass for retention, and the other replicas would delete theirs once this
 * one leads. A missing one in a compacted log would pass for compaction. So a file of one byte takes the
 * place of what is missing. That is corruption like any other: it is not served, and another replica repairs
 * it.
 *
 * The log began earlier if its checkpoint says so, and the list of epochs, which Kafka keeps more exactly,
 * does not contradict that. The owner has to sync the checkpoint before it removes the files of a deleted
 * segment. A hole is where a flushed segment ends before the next one begins, and Kafka has not left a gap.
 */
#ifndef STORAGE_PLOG_HOLES_H
#define STORAGE_PLOG_HOLES_H

#include "storage/plog.h"

/* While the log is opened, once it has its segments, its gaps and its list of epochs. */
NODISCARD enum err plog_mark_holes(struct plog *log, const struct plog_how *how);
/* Whether this renamed file of a log is one by which the next start sees that a segment was being deleted. */
bool plog_shows_deletion(const char *garbage);
/* For a sole replica, whose first segments an operator may remove to free space. false: none are missing. */
bool plog_give_up_missing_start(struct plog *log);

#endif
