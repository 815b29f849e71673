/*
 * plog_holes.h - segments that were removed by hand with all their files.
 *
 * WHY. A missing first segment would pass for retention, and the other replicas would delete theirs once this
 * one leads. A missing one in a compacted log would pass for compaction. So a file of one byte takes the
 * place of what is missing. That is corruption like any other: it is not served, and another replica repairs
 * it.
 *
 * The log began earlier if segment_range.h says so, or else the checkpoint of a clean shutdown. The list of
 * epochs, which Kafka and earlier releases keep too, must not contradict that. A hole is where a flushed
 * segment ends before the next one begins, and Kafka has not left a gap. Above the recovery point it is not
 * known which records a hole had, so such a log does not open.
 */
#ifndef STORAGE_PLOG_HOLES_H
#define STORAGE_PLOG_HOLES_H

#include "storage/plog.h"

/* While its segments are listed, for a `base` that has an index and no `.log`, before the segment
 * `following`. */
NODISCARD enum err plog_add_missing(struct plog *log, const struct plog_how *how, int64_t base,
                                    int64_t following);
/* While the log is opened, once it has its segments, its gaps and its list of epochs. */
NODISCARD enum err plog_mark_holes(struct plog *log, const struct plog_how *how);
bool plog_is_hole(struct plog *log, size_t number); /* Whether that segment is such a file. */

/* These two log what they find. The second is for a segment that does not reach the next one. */
bool plog_lacks_last_segment(const struct plog *log, const struct plog_how *how);
bool plog_lacks_segment_after(const struct plog *log, size_t number);

/* For a sole replica, whose first segments an operator may remove to free space. false: none are missing. */
bool plog_give_up_missing_start(struct plog *log);
/* That leaves a file `START.END.removed`. If those segments are back, this lowers the checkpoint's `start`.
 */
NODISCARD enum err plog_take_back_start(struct plog *log, int64_t *start);

#endif
