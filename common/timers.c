/* timers.c - a binary heap; see timers.h. */
#include "common/timers.h"

#include "common/check.h"

static bool sooner(const struct timer_entry *a, const struct timer_entry *b)
{
    return a->at_ms != b->at_ms ? a->at_ms < b->at_ms : a->number < b->number;
}

static void place(struct timer_entry *heap, struct timer_entry entry, size_t at)
{
    heap[at] = entry;
    entry.timer->place = at + 1;
}

/* Puts `entry` where it belongs, starting from the free place `at`. */
static void settle(struct timers *timers, struct timer_entry entry, size_t at)
{
    struct timer_entry *heap = timers->heap.items;
    size_t count = timers->heap.count, child;
    for (; at > 0 && sooner(&entry, &heap[(at - 1) / 2]); at = (at - 1) / 2)
        place(heap, heap[(at - 1) / 2], at);
    for (; (child = at * 2 + 1) < count; at = child) {
        if (child + 1 < count && sooner(&heap[child + 1], &heap[child]))
            child++;
        if (!sooner(&heap[child], &entry))
            break;
        place(heap, heap[child], at);
    }
    place(heap, entry, at);
}

static void take_out(struct timers *timers, size_t at)
{
    struct timer_entry last = vec_last(&timers->heap);
    if (at < --timers->heap.count)
        settle(timers, last, at);
}

void timer_cancel(struct timers *timers, struct timer *timer)
{
    if (!timer->place)
        return;
    size_t at = timer->place - 1;
    verify(timers->heap.items[at].timer == timer);
    timer->place = 0;
    take_out(timers, at);
}

void timer_set(struct timers *timers, struct timer *timer, int64_t at_ms)
{
    verify(timer->fire != NULL);
    timer->at_ms = at_ms;
    /* One that is set to the past again and again would stay in front of all others. */
    struct timer_entry entry = {at_ms > timers->fired_ms ? at_ms : timers->fired_ms, timers->next_number++,
                                timer};
    size_t at = 0;
    if (timer->place) {
        at = timer->place - 1;
    } else if (timers->gap) {
        timers->gap = false;
    } else {
        at = timers->heap.count;
        vec_push(&timers->heap, entry);
    }
    settle(timers, entry, at);
}

static void close_gap(struct timers *timers)
{
    if (timers->gap)
        take_out(timers, 0);
    timers->gap = false;
}

/* They fire in the same order, and still say what they were set to. */
static void put_off(struct timers *timers, int64_t until_ms)
{
    while (timers->heap.items[0].at_ms < until_ms)
        settle(timers, (struct timer_entry){until_ms, timers->next_number++, timers->heap.items[0].timer}, 0);
}

void timers_fire(struct timers *timers, int64_t now_ms)
{
    enum { SLEPT_MS = 500, LISTEN_MS = 100 };
    close_gap(timers);
    if (!timers->heap.count || timers->heap.items[0].at_ms > now_ms)
        return;
    timers->fired_ms = now_ms;
    bool slept = timers->listens && now_ms - timers->heap.items[0].at_ms > SLEPT_MS;
    timers->listened = slept && !timers->listened; /* Once is enough: one may be set anew to what it was. */
    if (timers->listened) {
        put_off(timers, now_ms + LISTEN_MS);
        return;
    }
    /* What is set while firing waits for the next call, or a timer of 0 ms would never let go. */
    uint64_t limit = timers->next_number;
    while (timers->heap.count && timers->heap.items[0].at_ms <= now_ms &&
           timers->heap.items[0].number < limit) {
        struct timer *timer = timers->heap.items[0].timer;
        timer->place = 0;
        timers->heap.items[0] = (struct timer_entry){.at_ms = INT64_MIN}; /* Nothing goes in front of it. */
        timers->gap = true;
        timer->fire(timer);
        close_gap(timers);
    }
}

int64_t timers_next(const struct timers *timers)
{
    int64_t next = INT64_MAX;
    for (size_t i = timers->gap; i <= 2 * (size_t)timers->gap && i < timers->heap.count; i++)
        if (timers->heap.items[i].at_ms < next)
            next = timers->heap.items[i].at_ms;
    return next;
}
