/* clock_lag.c - how far this machine's clock is behind the cluster's agreed time. THREAD: any. */
#include "broker/shell/clock.h"

#include "common/minmax.h"

#include <time.h>

/* The agreed time minus the monotonic clock's, so that a corrected clock has no lag at once. 0: no lag. */
static _Atomic int64_t agreed_offset_ms;

static int64_t own_offset_ms(void)
{
    struct timespec wall, now;
    clock_gettime(CLOCK_REALTIME, &wall);
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)(wall.tv_sec - now.tv_sec) * 1000 + (wall.tv_nsec - now.tv_nsec) / 1000000;
}

void clock_lag_set(int64_t lag_ms)
{
    agreed_offset_ms = lag_ms > 0 ? own_offset_ms() + lag_ms : 0;
}

int64_t clock_lag_ms(void)
{
    int64_t offset_ms = agreed_offset_ms;
    int64_t lag_ms = offset_ms ? offset_ms - own_offset_ms() : 0;
    return max_of(lag_ms, 0);
}
