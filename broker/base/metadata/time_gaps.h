/*
 * time_gaps.h - time that the cluster has not seen pass, and how long deletion by age waits for it.
 *
 * WHY. When most clocks step ahead, records look older than they are. A downtime of the whole cluster looks
 * the same, so nobody can tell whether they are. Either leaves a gap between two recorded times
 * (clock_record.h).
 *
 * THE RULE. A gap is open until the cluster has run for as long. An open gap does not count towards the age
 * of what is older than it, and a closed one counts like any other time. What is newer is never delayed.
 *
 * LIMITS. A step within the recording interval can go unnoticed. Beyond TIME_GAPS_MAX open gaps, the one that
 * is nearest to closing closes at once.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_TIME_GAPS_H
#define BROKER_METADATA_TIME_GAPS_H

#include "broker/base/metadata/clock_record.h"

enum { TIME_GAPS_MAX = 16 };

struct time_gaps {
    int64_t recorded_ms;  /* 0: no time is recorded. */
    int64_t confirmed_ms; /* The operator says that the time up to here has really passed. */
    size_t count;
    struct time_gap {
        int64_t end_ms, length_ms;
    } items[TIME_GAPS_MAX]; /* The newest is first. */
};

struct time_gaps image_time_gaps(const struct image *image);         /* Nothing is confirmed in the result. */
void time_gaps_print(const struct time_gaps *gaps, struct buf *out); /* The value of CLOCKS_KEY_GAPS. */

/* Makes `wall_ms` the recorded time, and leaves the gaps that are open then. */
void time_gaps_record(struct time_gaps *gaps, int64_t wall_ms);
/* How much longer this retention lasts at `wall_ms`. It includes a gap that is not recorded yet. */
int64_t time_gaps_delay_ms(const struct time_gaps *gaps, int64_t wall_ms, int64_t retention_ms);

#endif
