/*
 * shared_rate.h - a rate like that of common/rate.h, which several event loops take from at the same time.
 *
 * Its whole state is one number, the time at which all that was taken is paid for, so one compare-and-swap
 * changes it.
 */
#ifndef BROKER_REPLICA_SHARED_RATE_H
#define BROKER_REPLICA_SHARED_RATE_H

#include <stdbool.h>
#include <stdint.h>

struct shared_rate {
    double per_ms;
    double saved_ms;    /* What is not used is saved up for so long. */
    double debt_ms_max; /* A debt beyond this is forgiven. */
    double paid_ms;     /* Atomic. */
};

struct shared_rate_limit {
    double per_second, saved_s, debt_max;
};

/* While no other loop uses it. The first time all is there that can be saved up; later a debt stays. */
void shared_rate_set(struct shared_rate *rate, const struct shared_rate_limit *limit, int64_t now_ms);
void shared_rate_take(struct shared_rate *rate, double amount,
                      int64_t now_ms); /* Negative: it is given back. */
/* false: there is a debt, and nothing is taken. Of several loops only one can cause a debt this way. */
bool shared_rate_try_take(struct shared_rate *rate, double amount, int64_t now_ms);
int64_t shared_rate_wait_ms(const struct shared_rate *rate, int64_t now_ms); /* 0: there is no debt. */

#endif
