/*
 * tier_survey.h - which of a partition's remote segments a store still has, for a restore.
 *
 * The list is followed from the newest segment back. Where the index that continues it is lost, the listing
 * gives the nearest earlier one. Segments that were uploaded after the checkpoint count too, if their list
 * leads to the checkpoint's newest segment: only committed records are ever uploaded.
 *
 * It goes by the names and sizes of objects, and reads one index for each page.
 *
 * THREAD: blocks on the store, so it runs in a command.
 */
#ifndef STORAGE_TIER_SURVEY_H
#define STORAGE_TIER_SURVEY_H

#include "storage/tier.h"

struct surveyed_segment {
    struct remote_segment segment;
    bool has_log, has_index; /* The object is there, and is not known to be too short or damaged. */
    bool ends_list;          /* With passes_removed: it had left the list when the next one was uploaded. */
};

struct tier_survey {
    const uint64_t *generations; /* Of the cluster that has uploaded, its own first. */
    int generation_count;
    bool has_checksums; /* Its brokers put an index's checksum into the segment's id, which 1.0.0 does not. */
    bool passes_removed; /* For tier_removed.h. It looks for earlier segments, and not for newer ones. */
    bool passes_gaps;    /* With that, it also looks before offsets that were deleted before their upload. */

    /* The result: */
    VEC(struct surveyed_segment) segments; /* Oldest first. Those that no index names are left out. */
    int64_t unreachable;                   /* Segments after those, which no list connects to them. */
};

/* For access->state, whose head moves to the newest segment that is found. Free `segments` in any case. */
NODISCARD enum err tier_survey(struct tier_access *access, struct tier_survey *survey);

#endif
