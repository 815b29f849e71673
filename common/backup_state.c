/* backup_state.c - see backup_state.h. The text is 13 numbers and three lists, separated by ';'. */
#include "common/backup_state.h"

enum { DIGITS_MAX = 18 };

int64_t backup_end(const struct backup_state *state)
{
    int64_t base_end = backup_newest_base(state)->end;
    return state->log.head.end > base_end ? state->log.head.end : base_end;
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

static void print_base(const struct backup_base *base, struct buf *out)
{
    buf_printf(out, " %lld %lld %lld %lld", (long long)base->end, (long long)base->clean_offset,
               (long long)base->taken_ms, (long long)base->stored_ms);
}

void backup_state_print(const struct backup_state *state, struct buf *out)
{
    const struct tier_state *const lists[] = {&state->base.segments, &state->next.segments, &state->log};

    buf_printf(out, "%lld %lld %lld %lld %lld", (long long)state->version, (long long)state->start,
               (long long)state->start_ms, (long long)state->restarted_ms, (long long)state->kept_epoch);
    print_base(&state->base, out);
    print_base(&state->next, out);

    for (size_t i = 0; i < countof(lists); i++) {
        buf_put_u8(out, ';');
        tier_state_print(lists[i], out);
    }
}

bool backup_take_count(struct str *text, int64_t *count)
{
    int32_t size = 0;
    *count = 0;
    for (; size < text->size && text->data[size] != ' '; size++) {
        char digit = text->data[size];
        if (digit < '0' || digit > '9' || size == DIGITS_MAX)
            return false;
        *count = *count * 10 + (digit - '0');
    }
    if (size == 0)
        return false;

    size += size < text->size;
    *text = (struct str){text->data + size, text->size - size};
    return true;
}

/* After the last part `text` is null. */
static struct str take_part(struct str *text)
{
    const char *end = text->size > 0 ? memchr(text->data, ';', (size_t)text->size) : NULL;
    if (!end) {
        struct str last = text->size > 0 ? *text : STR("");
        *text = STR_NULL;
        return last;
    }

    struct str part = {text->data, (int32_t)(end - text->data)};
    *text = (struct str){end + 1, text->size - part.size - 1};
    return part;
}

static bool take_base(struct str *numbers, struct backup_base *base)
{
    return backup_take_count(numbers, &base->end) && backup_take_count(numbers, &base->clean_offset) &&
           backup_take_count(numbers, &base->taken_ms) && backup_take_count(numbers, &base->stored_ms);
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

bool backup_state_parse(struct str text, struct backup_state *state)
{
    struct str numbers = take_part(&text);
    *state = (struct backup_state){0};

    bool has_numbers =
        backup_take_count(&numbers, &state->version) && backup_take_count(&numbers, &state->start) &&
        backup_take_count(&numbers, &state->start_ms) && backup_take_count(&numbers, &state->restarted_ms) &&
        backup_take_count(&numbers, &state->kept_epoch) && take_base(&numbers, &state->base) &&
        take_base(&numbers, &state->next) && numbers.size == 0;
    bool has_lists = tier_state_parse(take_part(&text), &state->base.segments) &&
                     tier_state_parse(take_part(&text), &state->next.segments) &&
                     tier_state_parse(take_part(&text), &state->log) && text.size < 0;

    return has_numbers && has_lists && is_valid(&state->base) && is_valid(&state->next) &&
           has_ordered_offsets(state);
}
