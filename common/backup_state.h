/*
 * backup_state.h - what the metadata keeps of the backup of a partition that is not tiered.
 *
 * A backup is a BASE and a LOG, and each is a list of remote segments (tier_state.h). The log has every batch
 * as it was written. A base is a copy of the local log before some offset, as compaction and retention had
 * left it at one time. A restore takes the base, and the log from the base's end on.
 *
 * Compaction removes a record because of a later one, which a restore with an earlier cut would abort. So a
 * base serves only cuts after its time. A newer one waits as `next` until no restore needs the old one:
 *
 *     [ base ][ log ................. ]  -->  [ base ][ log ................. ]  -->  [ base      ][ log ...
 * ] [ next      ]
 */
#ifndef COMMON_BACKUP_STATE_H
#define COMMON_BACKUP_STATE_H

#include "common/tier_state.h"

struct backup_base {
    struct tier_state segments; /* There are none if all records before `end` were deleted. */
    int64_t end;
    int64_t clean_offset; /* How far the local log was compacted. */
    int64_t taken_ms;     /* When the local log was like this; 0: it has always been. */
    int64_t stored_ms;    /* When its upload ended. */
};

static inline int64_t backup_base_start(const struct backup_base *base)
{
    return tier_segment_count(&base->segments) ? base->segments.start : base->end;
}

struct backup_state {     /* Times are since 1970. */
    int64_t version;      /* Rises with each change. 0: there has been none. */
    int64_t start;        /* The log start offset. */
    int64_t start_ms;     /* It was reached before this time. */
    int64_t restarted_ms; /* When the backup began again, if the earlier objects are still kept; or 0. */
    int64_t kept_epoch;   /* Objects of lower leader epochs have records that the partition has lost. */
    struct backup_base base;
    struct backup_base next; /* All zero: there is none. */
    struct tier_state log;
};

static inline bool backup_has_next(const struct backup_state *state)
{
    return state->next.taken_ms > 0;
}

static inline const struct backup_base *backup_newest_base(const struct backup_state *state)
{
    return backup_has_next(state) ? &state->next : &state->base;
}

int64_t backup_end(const struct backup_state *state); /* The offset after its last batch. */
/* The first offset of the oldest transaction whose marker it lacks, or its end. */
int64_t backup_stable_end(const struct backup_state *state);
int64_t backup_size(const struct backup_state *state); /* Of the batches in all three lists. */
bool backup_state_is_valid(const struct backup_state *state);

#endif
