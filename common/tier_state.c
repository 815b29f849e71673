/* tier_state.c - see tier_state.h. */
#include "common/tier_state.h"

enum { INDEX_BYTES_MAX = 1 << 28 };

/* Far from overflowing in any sum. */
static bool is_count(int64_t number)
{
    return number >= 0 && number < INT64_MAX / 4;
}

bool remote_segment_is_valid(const struct remote_segment *segment)
{
    return segment->sequence > 0 && is_count(segment->sequence) && segment->base >= 0 &&
           segment->end > segment->base && segment->stable_end <= segment->end && segment->size > 0 &&
           segment->size <= INT32_MAX && is_count(segment->bytes_before) && is_count(segment->uploaded_ms) &&
           segment->leader_epoch >= 0 && segment->index_size >= 0 && segment->index_size <= INDEX_BYTES_MAX;
}

bool tier_state_is_valid(const struct tier_state *state)
{
    const struct remote_segment *head = &state->head;
    if (!is_count(state->version) || state->start < 0 || state->first_base < 0 ||
        !is_count(state->first_bytes_before))
        return false;
    if (head->sequence == 0)
        return head->end == 0 && head->size == 0 && head->bytes_before == 0 && state->first_bytes_before == 0;
    return remote_segment_is_valid(head) && state->first_sequence > 0 &&
           state->first_sequence <= head->sequence + 1 && state->first_base <= state->start &&
           tier_size(state) >= 0;
}
