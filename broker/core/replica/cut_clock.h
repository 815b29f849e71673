/*
 * cut_clock.h - the time that a restore compares never goes back.
 *
 * WHY. A checkpoint says that a partition is uploaded until some time. If the clocks are then set back, that
 * also covers records that are yet to be written, and a restore would leave them out.
 *
 * So a node keeps a lower bound for replicas_cut_time(). It takes every time that the node has gone by, that
 * the store or the metadata has, or that another node's bound has reached. The bound runs on at half speed:
 * events keep their order, and the clocks catch up after twice their step.
 *
 * PURE. THREAD: the control loop writes, and any loop reads.
 */
#ifndef BROKER_REPLICA_CUT_CLOCK_H
#define BROKER_REPLICA_CUT_CLOCK_H

#include <stdint.h>

#define WALL_MS_MAX (INT64_C(1) << 53) /* Sums and differences of such times do not overflow. */

struct cut_clock {
    _Atomic int64_t base_ms; /* The bound at the monotonic clock's zero. 0: there is none. */
};

static inline int64_t cut_clock_bound(const struct cut_clock *clock, int64_t now_ms)
{
    int64_t base_ms = clock->base_ms;
    return base_ms ? base_ms + now_ms / 2 : 0;
}

static inline void cut_clock_raise(struct cut_clock *clock, int64_t now_ms, int64_t reached_ms)
{
    if (reached_ms > cut_clock_bound(clock, now_ms) && reached_ms < WALL_MS_MAX)
        clock->base_ms = reached_ms - now_ms / 2;
}

#endif
