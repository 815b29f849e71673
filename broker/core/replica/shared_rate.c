/* shared_rate.c - see shared_rate.h. */
#include "broker/core/replica/shared_rate.h"

#include "common/minmax.h"

enum { MS_PER_S = 1000, WAIT_MS_MAX = 1000000000 };

static const double PER_MS_MIN = 1e-6; /* Stands for a rate of 0. */

static double clamp(const struct shared_rate *rate, double paid_ms, int64_t now_ms)
{
    double least = (double)now_ms - rate->saved_ms, most = (double)now_ms + rate->debt_ms_max;
    if (paid_ms < least)
        return least;
    return min_of(paid_ms, most);
}

void shared_rate_set(struct shared_rate *rate, const struct shared_rate_limit *limit, int64_t now_ms)
{
    bool first = rate->per_ms <= PER_MS_MIN;
    double debt = (clamp(rate, rate->paid_ms, now_ms) - (double)now_ms) * rate->per_ms;
    rate->per_ms = limit->per_second / MS_PER_S;
    rate->per_ms = max_of(rate->per_ms, PER_MS_MIN);
    rate->saved_ms = limit->saved_s * MS_PER_S;
    rate->debt_ms_max = limit->debt_max / rate->per_ms;
    rate->paid_ms = clamp(rate, (double)now_ms + (first ? -rate->saved_ms : debt / rate->per_ms), now_ms);
}

void shared_rate_take(struct shared_rate *rate, double amount, int64_t now_ms)
{
    double before, after;
    __atomic_load(&rate->paid_ms, &before, __ATOMIC_RELAXED);
    do
        after = clamp(rate, clamp(rate, before, now_ms) + amount / rate->per_ms, now_ms);
    while (!__atomic_compare_exchange(&rate->paid_ms, &before, &after, true, __ATOMIC_RELAXED,
                                      __ATOMIC_RELAXED));
}

bool shared_rate_try_take(struct shared_rate *rate, double amount, int64_t now_ms)
{
    double before, after;
    __atomic_load(&rate->paid_ms, &before, __ATOMIC_RELAXED);
    do {
        if (before > (double)now_ms)
            return false;
        after = clamp(rate, clamp(rate, before, now_ms) + amount / rate->per_ms, now_ms);
    } while (!__atomic_compare_exchange(&rate->paid_ms, &before, &after, true, __ATOMIC_RELAXED,
                                        __ATOMIC_RELAXED));
    return true;
}

int64_t shared_rate_wait_ms(const struct shared_rate *rate, int64_t now_ms)
{
    double paid_ms;
    __atomic_load(&rate->paid_ms, &paid_ms, __ATOMIC_RELAXED);
    double ms = paid_ms > (double)now_ms ? paid_ms - (double)now_ms + 1 : 0;
    return ms < WAIT_MS_MAX ? (int64_t)ms : WAIT_MS_MAX;
}
