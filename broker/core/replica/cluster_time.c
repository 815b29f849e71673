/* cluster_time.c - see cluster_time.h. */
#include "broker/core/replica/cluster_time.h"

#include "common/bugs.h"
#include "common/minmax.h"
#include "common/sort.h"

#include <stdlib.h>

/* Clocks count whole milliseconds, so an offset can gain one on each node that it passes. */
enum { ROUNDING_MS = 10 };

/* Two clocks that are off by this in opposite directions stay within the default margin of a restore. */
enum { CUT_TOLERANCE_MS = 4000 };

void cluster_time_init(struct cluster_time *time, int64_t now_ms)
{
    time->source = TIME_PENDING;
    time->earliest_ms = EARLIEST_UNKNOWN;
    time->latest_ms = LATEST_UNKNOWN;
    time->controller_ms = LATEST_UNKNOWN;
    time->start_ms = now_ms;
}

struct time_range time_range_of(int64_t *offsets, size_t count, size_t majority)
{
    size_t needed = max_of(majority, 2);
    if (count < needed)
        return (struct time_range){EARLIEST_UNKNOWN, LATEST_UNKNOWN};

    qsort(offsets, count, sizeof offsets[0], sort_by_int64);
    return (struct time_range){offsets[count - needed], offsets[needed - 1]};
}

static int64_t move_into(struct time_range range, int64_t offset_ms)
{
    if (offset_ms < range.earliest_ms)
        return range.earliest_ms;
    return min_of(offset_ms, range.latest_ms);
}

void cluster_time_take(struct cluster_time *time, struct time_range range)
{
    time->earliest_ms = move_into(range, time->earliest_ms);
    time->latest_ms = move_into(range, time->latest_ms);
}

int64_t cluster_time_for_deletion(const struct cluster_time *time, struct clock_reading own)
{
    int64_t earliest_ms = time->earliest_ms;
    if (earliest_ms == EARLIEST_UNKNOWN)
        return 0;

    int64_t agreed_ms = own.now_ms + earliest_ms;
    bool own_is_earlier = own.wall_ms < agreed_ms && own.wall_ms >= agreed_ms - CLOCK_IGNORED_MS;
    if (own_is_earlier || has_bug(BUG_OWN_CLOCK))
        return own.wall_ms;
    return llabs(own.wall_ms - agreed_ms) > CLOCK_TOLERANCE_MS ? agreed_ms - ROUNDING_MS : agreed_ms;
}

int64_t cluster_time_for_stamps(const struct cluster_time *time, struct clock_reading own)
{
    int64_t latest_ms = time->latest_ms, own_ms = own.wall_ms - own.now_ms;
    int64_t least_ms = latest_ms == LATEST_UNKNOWN ? time->earliest_ms : latest_ms;

    bool is_usable = own_ms + CLOCK_TOLERANCE_MS >= least_ms && own_ms - CLOCK_IGNORED_MS <= latest_ms;
    return is_usable ? own.wall_ms : own.now_ms + least_ms;
}

int64_t cluster_time_for_cut(const struct cluster_time *time, struct clock_reading own, int64_t reached_ms)
{
    int64_t stamp_ms = cluster_time_for_stamps(time, own), earliest_ms = time->earliest_ms;
    if (earliest_ms == EARLIEST_UNKNOWN)
        return stamp_ms;

    int64_t latest_ms = time->latest_ms;
    if (stamp_ms - own.now_ms - CUT_TOLERANCE_MS > latest_ms)
        stamp_ms = own.now_ms + latest_ms;

    int64_t agreed_ms = own.now_ms + earliest_ms;
    if (stamp_ms + CUT_TOLERANCE_MS < agreed_ms)
        stamp_ms = agreed_ms;

    bool is_disputed = stamp_ms - CLOCK_IGNORED_MS > agreed_ms;
    bool may_be_recorded = latest_ms == LATEST_UNKNOWN;
    if (!is_disputed || (!may_be_recorded && agreed_ms + CLOCK_TOLERANCE_MS < reached_ms))
        return stamp_ms;

    /* A time that goes on from the recorded one is late. */
    return max_of(agreed_ms, reached_ms);
}

int64_t cluster_time_error_ms(const struct cluster_time *time, struct clock_reading own)
{
    int64_t own_ms = own.wall_ms - own.now_ms;
    int64_t error_ms = own_ms - move_into((struct time_range){time->earliest_ms, time->latest_ms}, own_ms);
    return llabs(error_ms) > CLOCK_TOLERANCE_MS ? error_ms : 0;
}
