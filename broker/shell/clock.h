/* clock.h - the system's clocks, for code that has no `env`. THREAD: any. */
#ifndef BROKER_SHELL_CLOCK_H
#define BROKER_SHELL_CLOCK_H

#include <stdint.h>
#include <time.h>

static inline int64_t clock_ms(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* ---- clock_lag.c ---- */

void clock_lag_set(int64_t lag_ms);
int64_t clock_lag_ms(void);

#endif
