/* backup_state.c - see backup_state.h. */
#include "common/backup_state.h"

#include "common/minmax.h"

int64_t backup_end(const struct backup_state *state)
{
    int64_t base_end = backup_newest_base(state)->end;
    return max_of(state->log.head.end, base_end);
}

int64_t backup_stable_end(const struct backup_state *state)
{
    const struct remote_segment *head = &state->log.head;
    bool has_open_txn = head->stable_end < head->end && head->end == backup_end(state);
    return has_open_txn ? head->stable_end : backup_end(state);
}

int64_t backup_size(const struct backup_state *state)
{
    return tier_size(&state->base.segments) + tier_size(&state->next.segments) + tier_size(&state->log);
}

static bool is_valid(const struct backup_base *base)
{
    return tier_segment_count(&base->segments) == 0 || base->segments.head.end == base->end;
}

static bool has_ordered_offsets(const struct backup_state *state)
{
    int64_t end = backup_end(state);
    return state->start <= end && state->log.start <= end &&
           (!backup_has_next(state) || state->next.end >= state->base.end);
}

bool backup_state_is_valid(const struct backup_state *state)
{
    return tier_state_is_valid(&state->base.segments) && tier_state_is_valid(&state->next.segments) &&
           tier_state_is_valid(&state->log) && is_valid(&state->base) && is_valid(&state->next) &&
           has_ordered_offsets(state);
}
