/* backoff.h - the delay before a retry, which doubles with each failure up to `max_ms`. It has no jitter. */
#ifndef COMMON_BACKOFF_H
#define COMMON_BACKOFF_H

#include "common/minmax.h"

#include <stdint.h>

/* The delay that follows `last_ms`, which is 0 before the first failure. */
static inline int64_t backoff_next_ms(int64_t last_ms, int64_t first_ms, int64_t max_ms)
{
    return min_of(last_ms ? 2 * last_ms : first_ms, max_ms);
}

/* The same, but each delay is also `first_ms` longer: 1, 3, 7 and 15 times the first. */
static inline int64_t backoff_next_steep_ms(int64_t last_ms, int64_t first_ms, int64_t max_ms)
{
    return min_of(2 * last_ms + first_ms, max_ms);
}

/* For a caller that counts the failures instead of keeping the last delay. */
static inline int64_t backoff_doubled_ms(int64_t doublings, int64_t first_ms, int64_t max_ms)
{
    for (; doublings > 0 && first_ms < max_ms; doublings--)
        first_ms *= 2;
    return min_of(first_ms, max_ms);
}

#endif
