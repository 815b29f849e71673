/* pace.h - a rate of events, such as log lines, that all event loops share through one atomic number. */
#ifndef BROKER_NET_PACE_H
#define BROKER_NET_PACE_H

#include "common/minmax.h"

#include <stdbool.h>
#include <stdint.h>

struct pace {
    int64_t interval; /* Between two events in the long run, in the unit of the caller's clock. */
    int64_t burst;    /* So many events may happen at once. */
};

/* true: the event may happen, and is counted. `paid_until` begins at zero. */
/* NOLINTNEXTLINE(readability-non-const-parameter): the atomic exchange writes to it. */
static inline bool pace_admits(int64_t *paid_until, int64_t now, struct pace pace)
{
    int64_t before = __atomic_load_n(paid_until, __ATOMIC_RELAXED), after;
    do {
        after = max_of(before, now) + pace.interval;
        if (after > now + pace.burst * pace.interval)
            return false;
    } while (
        !__atomic_compare_exchange_n(paid_until, &before, after, true, __ATOMIC_RELAXED, __ATOMIC_RELAXED));
    return true;
}

#endif
