/* tier_state.c - see tier_state.h. */
#include "common/tier_state.h"

enum { FIELDS = 19, INDEX_BYTES_MAX = 1 << 28 };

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

void tier_state_print(const struct tier_state *state, struct buf *out)
{
    const struct remote_segment *head = &state->head;
    const int64_t fields[FIELDS] = {state->version,
                                    state->start,
                                    state->first_sequence,
                                    state->first_base,
                                    state->first_bytes_before,
                                    head->sequence,
                                    head->base,
                                    head->end,
                                    head->stable_end,
                                    head->size,
                                    head->bytes_before,
                                    head->max_timestamp,
                                    head->uploaded_ms,
                                    (int64_t)head->generation,
                                    (int64_t)head->id,
                                    head->leader_epoch,
                                    head->last_epoch,
                                    head->index_size,
                                    head->index_crc};
    for (size_t i = 0; i < FIELDS; i++)
        buf_printf(out, "%s%lld", i ? " " : "", (long long)fields[i]);
}

static bool take_number(struct str text, int32_t *at, int64_t *number)
{
    bool negative = *at < text.size && text.data[*at] == '-';
    int32_t first = *at += negative;
    *number = 0;
    for (; *at < text.size && text.data[*at] != ' '; ++*at) {
        int digit = text.data[*at] - '0';
        if (digit < 0 || digit > 9 || __builtin_mul_overflow(*number, 10, number) ||
            __builtin_add_overflow(*number, negative ? -digit : digit, number))
            return false;
    }
    return (*at)++ > first;
}

bool tier_state_parse(struct str text, struct tier_state *state)
{
    int64_t f[FIELDS];
    int32_t at = 0;
    for (size_t i = 0; i < FIELDS; i++)
        if (!take_number(text, &at, &f[i]))
            return false;
    *state = (struct tier_state){.version = f[0],
                                 .start = f[1],
                                 .first_sequence = f[2],
                                 .first_base = f[3],
                                 .first_bytes_before = f[4],
                                 .head = {.sequence = f[5],
                                          .base = f[6],
                                          .end = f[7],
                                          .stable_end = f[8],
                                          .size = f[9],
                                          .bytes_before = f[10],
                                          .max_timestamp = f[11],
                                          .uploaded_ms = f[12],
                                          .generation = (uint64_t)f[13],
                                          .id = (uint64_t)f[14],
                                          .leader_epoch = (int32_t)f[15],
                                          .last_epoch = (int32_t)f[16],
                                          .index_size = (int32_t)f[17],
                                          .index_crc = (uint32_t)f[18]}};
    const struct remote_segment *head = &state->head;
    if (at != text.size + 1 || !is_count(state->version) || state->start < 0 || state->first_base < 0 ||
        !is_count(state->first_bytes_before))
        return false;
    if (head->sequence == 0)
        return head->end == 0 && head->size == 0 && head->bytes_before == 0 && state->first_bytes_before == 0;
    return remote_segment_is_valid(head) && state->first_sequence > 0 &&
           state->first_sequence <= head->sequence + 1 && state->first_base <= state->start &&
           tier_size(state) >= 0;
}
