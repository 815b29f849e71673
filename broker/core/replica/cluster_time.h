/*
 * cluster_time.h - the time that several nodes agree on, and how a node uses it.
 *
 * WHY. A clock that is ahead makes all records look old. One that is behind writes timestamps that look old
 * to the other nodes. So no single clock decides either.
 *
 * The clocks of a majority give a range: they have all reached its earliest time, and none of another
 * majority has passed its latest. With an odd number of clocks both are the median. A node keeps the last
 * range running on its monotonic clock, and moves it only as far as a new range demands. So where two clocks
 * disagree, the one that has not jumped holds.
 *
 * Deletion goes by the earliest time, and timestamps by the latest. The node's own clock counts too while it
 * is within a day of them, but only in the direction that keeps more.
 *
 * An offset is a wall clock time minus the time of this node's monotonic clock.
 *
 * PURE. THREAD: the control loop writes, and any loop reads. safety/clocks.c collects the clocks.
 */
#ifndef BROKER_REPLICA_CLUSTER_TIME_H
#define BROKER_REPLICA_CLUSTER_TIME_H

#include "broker/core/replica/cut_clock.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define EARLIEST_UNKNOWN INT64_MIN
#define LATEST_UNKNOWN INT64_MAX

enum {
    CLOCK_TOLERANCE_MS = 30 * 1000,         /* A clock that differs by more is reported. */
    CLOCK_IGNORED_MS = 24 * 60 * 60 * 1000, /* A clock that differs by more delays no deletion. */
};

enum time_source {
    TIME_OWN,     /* The cluster has one node, or is below CAIRN_NODE_CHECKS. */
    TIME_PENDING, /* The node has not read the metadata that tells which of the other two holds. */
    TIME_AGREED,
};

struct time_range {
    int64_t earliest_ms, latest_ms; /* Offsets. */
};

struct cluster_time {
    _Atomic enum time_source source;
    _Atomic int64_t earliest_ms, latest_ms; /* Offsets. */
    /* Below CAIRN_NODE_CHECKS: the offset of the controller's clock when it last changed this broker's state.
     */
    _Atomic int64_t controller_ms;
    int64_t start_ms; /* When the node started, by its monotonic clock. */
    struct cut_clock cut;
};

struct clock_reading {
    int64_t now_ms, wall_ms; /* Of this node's monotonic clock and its wall clock. */
};

void cluster_time_init(struct cluster_time *time, int64_t now_ms);

/* Sorts the offsets. The range is unknown unless there are `majority` of them, and at least two. */
struct time_range time_range_of(int64_t *offsets, size_t count, size_t majority);
void cluster_time_take(struct cluster_time *time, struct time_range range);

static inline bool cluster_time_is_known(const struct cluster_time *time)
{
    return time->earliest_ms != EARLIEST_UNKNOWN;
}

/* The time by which data is old, since 1970. It is 0, so that nothing is, while no time is known. */
int64_t cluster_time_for_deletion(const struct cluster_time *time, struct clock_reading own);
/* The time for the timestamps that this node writes. */
int64_t cluster_time_for_stamps(const struct cluster_time *time, struct clock_reading own);
/*
 * The time for what a restore compares, which must be neither early nor late. Where clocks disagree it is the
 * earlier one, unless that is before `reached_ms`, a time that the cluster has had already.
 */
int64_t cluster_time_for_cut(const struct cluster_time *time, struct clock_reading own, int64_t reached_ms);
/* How far the node's own clock is ahead of the range, or behind it if negative. 0: within the tolerance. */
int64_t cluster_time_error_ms(const struct cluster_time *time, struct clock_reading own);

#endif
