/*
 * ordered_scan.h - steps through a segment's batches for a truncation or a replay, with their true offsets.
 *
 * WHY. No checksum covers a batch's base offset. But if the batch fits exactly between the end of the one
 * before it and the start of the next, it has no other place. Scrubbing repairs the bytes later.
 */
#ifndef STORAGE_ORDERED_SCAN_H
#define STORAGE_ORDERED_SCAN_H

#include "storage/plog.h"

struct ordered_scan {
    struct batch_scan scan;
    int64_t next;        /* Where the last batch has ended. */
    int64_t segment_end; /* Where the next segment begins, or the log ends. */
};

/* It begins at or before the batch that has `offset`. The caller frees `scan` also after an error. */
NODISCARD enum err ordered_scan_begin(struct ordered_scan *self, const struct plog *log, size_t number,
                                      int64_t offset);
NODISCARD enum err ordered_scan_next(struct ordered_scan *self,
                                     struct record_batch *batch); /* As scan_next(). */

#endif
