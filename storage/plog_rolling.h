/*
 * plog_rolling.h - the files of a roll, which an event loop does not wait for.
 *
 * THE PREPARED SEGMENT. A segment is named after its first offset, which is known only at the roll. So when
 * the active segment OFFSET.log is half full or half as old as segment.ms, a background thread creates the
 * empty file OFFSET.next.tmp. The roll appends to that file at once, and renames it later (plog_changes.h).
 * If the process crashes in between, the next start renames it by the offset of its first batch.
 *
 * THE CLOSED SEGMENT. Its indexes, and the producer snapshot at its end, are written after the roll. The log
 * keeps their contents in memory meanwhile, so that it can repeat a write that fails.
 */
#ifndef STORAGE_PLOG_ROLLING_H
#define STORAGE_PLOG_ROLLING_H

#include "storage/plog.h"

void plog_prepare_segment(struct plog *log); /* At most once for each active segment. */
/* For a roll that can wait: begins what it needs. false: plog_roll() would wait for the disk. */
bool plog_prepare_roll(struct plog *log);
bool plog_roll_needs_flush(const struct plog *log); /* Of the active segment, after a truncation. */
/* Gives `next` its file: the prepared one, or else a new one. On an error the log is unchanged. */
NODISCARD enum err plog_begin_segment(struct plog *log, struct segment *next);
/* Before the active segment is dropped, and at a clean shutdown. No change may be pending. */
NODISCARD enum err plog_drop_prepared(struct plog *log);
void plog_drop_prepared_later(struct plog *log);

bool plog_is_prepared_name(const char *name);
/*
 * For a log that is being opened, whose last listed segment begins at `last_base` (-1: it has none). *base
 * is that of the segment that the file has become, or -1 if it has no records of this log and is set aside.
 */
NODISCARD enum err plog_recover_prepared(struct plog *log, const struct plog_how *how, const char *name,
                                         int64_t last_base, int64_t *base);

/* After a roll: writes the files of the segment before the active one. */
void plog_close_segment(struct plog *log, bool with_producers);
/* The same for indexes that were rebuilt. They are not synced: their digest shows if a power failure tears
 * them. */
void plog_save_rebuilt_index(struct plog *log, struct segment *segment);
/* For recovery. On a full disk the indexes stay in memory, and are written before the next flush ends. */
NODISCARD enum err plog_save_closed_index(struct plog *log, struct segment *segment);
void plog_rewrite_closed(struct plog *log); /* All that no flush has synced, after a failed write. */

/* The three steps of a flush, for those files and for each .txnindex that is not written yet. */
void plog_closed_begin_flush(const struct plog *log, struct plog_flush *flush);
NODISCARD enum err plog_closed_sync(const struct plog_flush *flush);
void plog_closed_end_flush(struct plog *log, const struct plog_flush *flush); /* Only if it succeeded. */

#endif
