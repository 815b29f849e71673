/*
 * retention_holds.h - which expired segments the cluster's own readers still need, on a disk or in the store.
 *
 * PURE. broker/core/replica/retention_wait.h has the rule, and collects the holds.
 */
#ifndef STORAGE_RETENTION_HOLDS_H
#define STORAGE_RETENTION_HOLDS_H

#include "common/minmax.h"

#include <stdbool.h>
#include <stdint.h>

enum { RETENTION_HOLDS_MAX = 4 };

struct retention_hold {
    unsigned reader;         /* A bit that stands for it. */
    int64_t offset;          /* It needs the records from this offset on... */
    int64_t since_ms;        /* ...if their timestamp is at least this one, */
    int64_t excess_since_ms; /* or this one in a segment that is beyond retention.bytes. */
};

struct retention_holds {
    int count;
    struct retention_hold items[RETENTION_HOLDS_MAX];
};

struct expired_segment {
    int64_t end, max_timestamp;
    bool is_excess; /* It is beyond retention.bytes. */
};

struct segment_need {
    unsigned readers; /* 0: none needs the segment. */
    int64_t offset;   /* The lowest that any of them needs. */
};

static inline struct segment_need retention_holds_on(const struct retention_holds *holds,
                                                     struct expired_segment segment)
{
    struct segment_need need = {.offset = segment.end};

    for (int i = 0; i < holds->count; i++) {
        const struct retention_hold *hold = &holds->items[i];
        int64_t since_ms = segment.is_excess ? hold->excess_since_ms : hold->since_ms;
        if (hold->offset >= segment.end || segment.max_timestamp < since_ms)
            continue;

        need.readers |= hold->reader;
        need.offset = min_of(hold->offset, need.offset);
    }
    return need;
}

#endif
