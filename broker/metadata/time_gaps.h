/*
 * time_gaps.h - time that the cluster has not seen pass, and that does not count towards retention.
 *
 * WHY. When most clocks step ahead, or are corrected after being behind, records look older than they are.
 * A downtime of the whole cluster looks the same. Either leaves a gap between two recorded times
 * (clock_record.h), which is taken off the age of the records from before it.
 *
 * LIMITS. A step within the recording interval can go unnoticed. All gaps together count as a day at most; a
 * longer one needs the operator's confirmation, and is no gap then. Beyond TIME_GAPS_MAX the two oldest count
 * as one, at the later one's time.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_TIME_GAPS_H
#define BROKER_METADATA_TIME_GAPS_H

#include "broker/metadata/clock_record.h"

enum { TIME_GAPS_MAX = 16, TIME_GAPS_MS_MAX = 24 * 60 * 60 * 1000 };

struct time_gaps {
    int64_t recorded_ms; /* 0: no time is recorded. */
    int64_t ran_ms;      /* The running time at recorded_ms. */
    size_t count;
    struct time_gap {
        int64_t end_ms, length_ms;
    } items[TIME_GAPS_MAX]; /* The newest is first. */
};

struct time_gaps image_time_gaps(const struct image *image);
void time_gaps_print(const struct time_gaps *gaps, struct buf *out); /* The value of CLOCKS_KEY_GAPS. */

void time_gaps_record(struct time_gaps *gaps, int64_t wall_ms);
/* How much longer this retention lasts at `wall_ms`. It includes a gap that is not recorded yet. */
int64_t time_gaps_delay_ms(const struct time_gaps *gaps, int64_t wall_ms, int64_t retention_ms);
/* How long the cluster has run, from an arbitrary zero. A step can take a recording interval off it. */
int64_t time_gaps_ran_ms(const struct time_gaps *gaps, int64_t wall_ms);

#endif
