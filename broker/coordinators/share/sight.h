/* sight.h - the batches that one read for a share group has found: read.c, delays.c for their due times,
 * and holes.c for their missing offsets.
 */
#ifndef BROKER_SHARE_SIGHT_H
#define BROKER_SHARE_SIGHT_H

#include "broker/coordinators/share/leader.h"

enum { LOOK_BYTES = 2048 }; /* To read so many through counts as one look. */

struct early_batch { /* By its header, some of its records are not due. */
    size_t index;    /* In sight->found. */
    struct times_source source;
};

struct sight { /* What was read, batch by batch. */
    VEC(struct share_found) found;
    VEC(int32_t) ends;      /* In bytes, of each of them. */
    VEC(int64_t) producers; /* Whose transactions they belong to; -1: to none. */
    VEC(struct early_batch) early;
    share_delays delayed;
    VEC(size_t) sparse; /* Batches from which compaction has removed records, if members have a limit. */
    VEC(struct share_found) holes;
};

/* The latest timestamp that is due by the share's clock; INT64_MAX without a delay. */
int64_t delays_timestamp_max(const struct share *share);

/*
 * Fills sight->delayed from sight->early. It shortens sight->found to the records whose due times are known.
 * If that leaves none, a job wakes the watches later, or the result is the first batch's error.
 */
NODISCARD enum err delays_find(struct share_leader *leader, int64_t from, int32_t *looks,
                               struct sight *sight);

/* Returns the bytes that it has decompressed. A batch that cannot be read to its end has no known holes. */
size_t holes_add(struct sight *sight, const struct record_batch *batch);

/* Fills sight->holes from sight->sparse. Without looks left it shortens sight->found, but not to nothing. */
void holes_find(const struct plog_slice *slice, int32_t *looks, struct sight *sight);

#endif
