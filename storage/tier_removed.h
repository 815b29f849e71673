/*
 * tier_removed.h - the segments that have left a partition's list, and that the store still has.
 *
 * An index names only the segments that were in the list at its upload. Where that ends, the store's listing
 * gives the segment before: its sequence, end offset and bytes lead up to the next one.
 *
 * THREAD: blocks on the store, so it runs in a command.
 */
#ifndef STORAGE_TIER_REMOVED_H
#define STORAGE_TIER_REMOVED_H

#include "storage/tier_cut.h"

struct tier_removed {
    int64_t from;                /* Nothing before this offset is wanted. */
    const uint64_t *generations; /* As in struct tier_survey. */
    int generation_count;
    bool passes_gaps; /* It also takes the complete segments before those that the store lacks. */

    /* The result: */
    int64_t start;                 /* At least `from`. The store has all up to the list, except the gaps. */
    bool is_whole;                 /* No segment of the partition has ever had the offsets before `start`. */
    struct surveyed_segment cause; /* The one before `start`, which lacks an object; all zero: not known. */
    VEC(struct tier_loss) gaps;    /* Those that were passed, newest first. Free them in any case. */
};

/* For access->state. Appends the runs from `start` up to its first_base, oldest first. */
NODISCARD enum err tier_find_removed(struct tier_access *access, struct tier_removed *removed,
                                     tier_runs *runs);

#endif
