/*
 * timers.h - deadlines of one node, soonest first.
 *
 * Timers of the same millisecond fire in the order in which they were set, so that a simulated run
 * repeats itself.
 *
 * LISTENING. A process that did nothing for a while, because it was halted or a disk hung, finds all its
 * timers overdue at once, and has not read yet what came meanwhile. Whoever is judged by them may have been
 * in time. So there is a moment to listen first, if `listens` is set.
 */
#ifndef COMMON_TIMERS_H
#define COMMON_TIMERS_H

#include "common/vec.h"

#include <stdbool.h>
#include <stdint.h>

struct timer {
    void (*fire)(struct timer *timer); /* The timer is no longer set when it is called. */
    int64_t at_ms;
    size_t place; /* In the heap, plus one; 0: not set. */
};

struct timer_entry { /* All that the heap compares stands in the heap. */
    int64_t at_ms;
    uint64_t number; /* Which of the timers set so far. */
    struct timer *timer;
};

struct timers {
    VEC(struct timer_entry) heap;
    uint64_t next_number;
    int64_t fired_ms; /* When some were last due. */
    bool
        gap; /* The first entry is that of a timer which fires now; the next one to be set takes its place. */
    bool listens, listened;
};

void timer_set(struct timers *timers, struct timer *timer, int64_t at_ms); /* Moves one that is set. */
void timer_cancel(struct timers *timers, struct timer *timer);             /* Twice is fine. */
void timers_fire(struct timers *timers, int64_t now_ms);
int64_t timers_next(const struct timers *timers); /* INT64_MAX: none. */

/* Millions of years, and yet it can be added to any time. Kafka's settings say "never" by the largest number.
 */
#define FOR_EVER_MS (INT64_MAX / 4)

static inline int64_t span_of(int64_t ms)
{
    return ms < FOR_EVER_MS ? ms : FOR_EVER_MS;
}

static inline bool timer_is_set(const struct timer *timer)
{
    return timer->place != 0;
}

#endif
