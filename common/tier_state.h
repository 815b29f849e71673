/*
 * tier_state.h - what the metadata keeps of a partition's remote segments: the newest one, and where the list
 * of them begins. The list itself is in the store (storage/tier_index.h), so this has a constant size.
 */
#ifndef COMMON_TIER_STATE_H
#define COMMON_TIER_STATE_H

#include "common/buf.h"

struct remote_segment {
    int64_t sequence;      /* Counts a partition's segments from 1. */
    int64_t base, end;     /* It has the offsets [base, end). Its first batch may begin earlier. */
    int64_t stable_end;    /* First offset of the oldest transaction that has not ended by `end`, or `end`. */
    int64_t size;          /* Of its batches. */
    int64_t bytes_before;  /* The sizes of all earlier ones. */
    int64_t max_timestamp; /* -1: no record has one. */
    int64_t uploaded_ms;   /* Since 1970. */
    uint64_t generation, id; /* With `base` and `leader_epoch` they name its objects. */
    int32_t leader_epoch;    /* In which it was uploaded. */
    int32_t last_epoch;      /* Of its last batch. */
    int32_t index_size;      /* Of its index without the producer snapshot... */
    uint32_t index_crc;      /* ...and the CRC-32C of that. */
};

struct tier_state {
    int64_t version; /* Rises with each change but one of `start` alone. 0: there has been none. */
    int64_t start;   /* The log start offset, of both tiers. It never falls. */
    /* The oldest segment that is still in the list: */
    int64_t first_sequence, first_base, first_bytes_before;
    struct remote_segment head; /* The newest; all zero: none. It stays here after it has left the list. */
};

static inline int64_t tier_segment_count(const struct tier_state *state)
{
    return state->head.sequence ? state->head.sequence + 1 - state->first_sequence : 0;
}

static inline int64_t tier_size(const struct tier_state *state)
{
    return state->head.bytes_before + state->head.size - state->first_bytes_before;
}

/* Does the store have this offset? */
static inline bool tier_covers(const struct tier_state *state, int64_t offset)
{
    return tier_segment_count(state) > 0 && offset >= state->start && offset < state->head.end;
}

bool remote_segment_is_valid(const struct remote_segment *segment);
bool tier_state_is_valid(const struct tier_state *state);

#endif
