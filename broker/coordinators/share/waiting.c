/* waiting.c - see waiting.h. */
#include "broker/coordinators/share/waiting.h"

#include "common/backoff.h"
#include "common/check.h"
#include "common/minmax.h"

/* The two clocks are read one after the other, so their difference varies a little without a jump. */
enum { CLOCK_NOISE_MS = 20 };

enum heap_order { BY_DUE_TIME, BY_OFFSET };

/* ---- heaps ---- */

static int64_t length_of(const struct waiting_range *range)
{
    return range->last - range->first + 1;
}

static bool precedes(const struct waiting_range *a, const struct waiting_range *b, enum heap_order order)
{
    if (order == BY_DUE_TIME && a->due_ms != b->due_ms)
        return a->due_ms < b->due_ms;
    return a->first < b->first;
}

static void heap_push(struct range_heap *heap, struct waiting_range range, enum heap_order order)
{
    size_t at = heap->count;
    vec_push(heap, range);
    heap->records += length_of(&range);

    for (; at > 0 && precedes(&range, &heap->items[(at - 1) / 2], order); at = (at - 1) / 2)
        heap->items[at] = heap->items[(at - 1) / 2];
    heap->items[at] = range;
}

static struct waiting_range heap_pop(struct range_heap *heap, enum heap_order order)
{
    verify(heap->count > 0);
    struct waiting_range top = heap->items[0], moved = heap->items[--heap->count];
    size_t at = 0;
    heap->records -= length_of(&top);

    for (size_t child = 1; child < heap->count; at = child, child = 2 * child + 1) {
        if (child + 1 < heap->count && precedes(&heap->items[child + 1], &heap->items[child], order))
            child++;
        if (!precedes(&heap->items[child], &moved, order))
            break;
        heap->items[at] = heap->items[child];
    }
    heap->items[at] = moved;

    if (heap->count == 0)
        vec_free(heap);
    return top;
}

static void heap_trim(struct range_heap *heap, int64_t offset, enum heap_order order)
{
    struct range_heap old = *heap;
    *heap = (struct range_heap){0};

    for (size_t i = 0; i < old.count; i++) {
        struct waiting_range range = old.items[i];
        if (range.first < offset)
            range.first = offset;
        if (range.first <= range.last)
            heap_push(heap, range, order);
    }
    vec_free(&old);
}

static int64_t lowest_offset(const struct range_heap *heap)
{
    int64_t lowest = INT64_MAX;
    for (size_t i = 0; i < heap->count; i++)
        if (heap->items[i].first < lowest)
            lowest = heap->items[i].first;
    return lowest;
}

static void heap_check(const struct range_heap *heap, enum heap_order order)
{
    int64_t records = 0;
    for (size_t i = 0; i < heap->count; i++) {
        verify(heap->items[i].first <= heap->items[i].last);
        verify(i == 0 || !precedes(&heap->items[i], &heap->items[(i - 1) / 2], order));
        records += length_of(&heap->items[i]);
    }
    verify(records == heap->records);
}

/* ---- due times ---- */

int64_t wait_backoff_ms(const struct wait_rules *rules, int32_t deliveries, uint8_t jitter)
{
    if (deliveries < 1 || rules->backoff_ms == 0)
        return 0;

    int64_t wait_ms = backoff_doubled_ms(deliveries - 1, rules->backoff_ms, rules->backoff_ms_max);
    wait_ms += wait_ms * jitter / UINT8_MAX / 5;
    return min_of(wait_ms, rules->backoff_ms_max);
}

static int64_t due_time_of(const struct wait_rules *rules, const struct waiting_range *range,
                           const struct wait_clock *clock)
{
    if (range->is_delay && rules->has_delay)
        return clock->now_ms + (range->since_ms + rules->delay_ms - clock->wall_ms);

    /* The clock drops the fraction of a millisecond, which one more makes up for. */
    int64_t wait_ms = range->is_delay ? 0 : wait_backoff_ms(rules, range->deliveries, range->jitter);
    return wait_ms > 0 ? wait_round_up(range->since_ms + wait_ms + 1) : clock->now_ms;
}

void waiting_add(struct waiting *waiting, struct waiting_range range, const struct wait_clock *clock)
{
    verify(range.first <= range.last);
    range.due_ms = due_time_of(&waiting->rules, &range, clock);
    if (range.due_ms <= clock->now_ms) {
        range.due_ms = clock->now_ms;
        heap_push(&waiting->due, range, BY_OFFSET);
        return;
    }

    if (waiting->early.count == 0 || range.first < waiting->early_first)
        waiting->early_first = range.first;
    heap_push(&waiting->early, range, BY_DUE_TIME);
}

static bool gives_same_times(const struct wait_rules *a, const struct wait_rules *b)
{
    return a->backoff_ms == b->backoff_ms && a->backoff_ms_max == b->backoff_ms_max &&
           a->has_delay == b->has_delay && a->delay_ms == b->delay_ms;
}

static void set_all_due_times(struct waiting *waiting, const struct wait_clock *clock)
{
    struct range_heap old = waiting->early;
    waiting->early = (struct range_heap){0};
    waiting->wall_offset_ms = clock->wall_ms - clock->now_ms;

    for (size_t i = 0; i < old.count; i++)
        waiting_add(waiting, old.items[i], clock);
    vec_free(&old);
}

void waiting_advance(struct waiting *waiting, const struct wait_rules *rules, const struct wait_clock *clock)
{
    int64_t jump_ms = clock->wall_ms - clock->now_ms - waiting->wall_offset_ms;
    bool is_outdated =
        !gives_same_times(&waiting->rules, rules) || jump_ms > CLOCK_NOISE_MS || jump_ms < -CLOCK_NOISE_MS;
    waiting->rules = *rules;
    if (is_outdated)
        set_all_due_times(waiting, clock);

    bool has_moved_first = false;
    while (waiting_next_due_ms(waiting) <= clock->now_ms) {
        struct waiting_range range = heap_pop(&waiting->early, BY_DUE_TIME);
        has_moved_first |= range.first == waiting->early_first;
        heap_push(&waiting->due, range, BY_OFFSET);
    }
    if (has_moved_first)
        waiting->early_first = lowest_offset(&waiting->early);
}

/* ---- the rest ---- */

void waiting_free(struct waiting *waiting)
{
    vec_free(&waiting->early);
    vec_free(&waiting->due);
    *waiting = (struct waiting){0};
}

struct waiting_range waiting_take_due(struct waiting *waiting)
{
    return heap_pop(&waiting->due, BY_OFFSET);
}

int64_t waiting_trim(struct waiting *waiting, int64_t offset)
{
    int64_t before = waiting_records(waiting);
    if (waiting_first_offset(waiting) >= offset)
        return 0;

    heap_trim(&waiting->early, offset, BY_DUE_TIME);
    heap_trim(&waiting->due, offset, BY_OFFSET);
    waiting->early_first = lowest_offset(&waiting->early);
    return before - waiting_records(waiting);
}

int64_t waiting_first_offset(const struct waiting *waiting)
{
    int64_t first = waiting->early.count ? waiting->early_first : INT64_MAX;
    if (waiting->due.count && waiting->due.items[0].first < first)
        return waiting->due.items[0].first;
    return first;
}

int64_t waiting_next_due_ms(const struct waiting *waiting)
{
    return waiting->early.count ? waiting->early.items[0].due_ms : INT64_MAX;
}

void waiting_check(const struct waiting *waiting)
{
    heap_check(&waiting->early, BY_DUE_TIME);
    heap_check(&waiting->due, BY_OFFSET);
    verify(waiting->early.count == 0 || waiting->early_first == lowest_offset(&waiting->early));
}
