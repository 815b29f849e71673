/* clock_lag.h - how far this machine's clock is behind the cluster's agreed time. THREAD: any. */
#ifndef BROKER_SHELL_CLOCK_LAG_H
#define BROKER_SHELL_CLOCK_LAG_H

#include <stdint.h>

void clock_lag_set(int64_t lag_ms);
int64_t clock_lag_ms(void);

#endif
