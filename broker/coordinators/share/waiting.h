/*
 * waiting.h - the records of a share-partition that wait for a back-off or a delay, and when each is due.
 *
 * A range of records that wait for the same time is in one of two heaps. `early` has those that are not due,
 * by their due time. `due` has those that are, by their offset, until share.h has room to offer them.
 *
 * A back-off runs on the monotonic clock. A delay ends at a time of the wall clock, so its due time here only
 * says when to look again: whoever delivers a record compares its timestamp with the clock of that moment.
 *
 * PURE. OWNER: struct share, by value.
 */
#ifndef BROKER_SHARE_WAITING_H
#define BROKER_SHARE_WAITING_H

#include "common/vec.h"

#include <stdbool.h>
#include <stdint.h>

/* Due times are rounded up to this, so that neighbouring records stay one range and one response. */
enum { WAIT_STEP_MS = 100 };

struct wait_rules {
    int64_t backoff_ms; /* 0: there is no back-off. */
    int64_t backoff_ms_max;
    int64_t delay_ms;
    int32_t records_max; /* With so many records waiting, no new ones are taken in. */
    bool has_delay;
};

struct wait_clock {
    int64_t now_ms, wall_ms;
    uint8_t jitter; /* It is random, and lengthens the back-offs that begin at this time. */
};

struct waiting_range {
    int64_t first, last;
    int64_t since_ms; /* When the back-off began, or for a delay the records' timestamp. */
    int64_t due_ms;   /* By the monotonic clock. */
    int16_t deliveries;
    uint8_t jitter;
    bool is_delay;
};

struct range_heap {
    struct waiting_range *items;
    size_t count, cap;
    int64_t records;
};

struct waiting {
    struct range_heap early, due;
    int64_t early_first;     /* The lowest offset in `early`, unless that is empty. */
    struct wait_rules rules; /* The due times are by these rules and this difference of the clocks. */
    int64_t wall_offset_ms;
};

static inline bool wait_rules_are_on(const struct wait_rules *rules)
{
    return rules->backoff_ms > 0 || rules->has_delay;
}

static inline int64_t waiting_records(const struct waiting *waiting)
{
    return waiting->early.records + waiting->due.records;
}

/* `ms` is not negative, and far from INT64_MAX. */
static inline int64_t wait_round_up(int64_t ms)
{
    return (ms + WAIT_STEP_MS - 1) / WAIT_STEP_MS * WAIT_STEP_MS;
}

/* The wait after so many deliveries. It doubles with each, and `jitter` adds up to a fifth. */
int64_t wait_backoff_ms(const struct wait_rules *rules, int32_t deliveries, uint8_t jitter);

void waiting_free(struct waiting *waiting);

/* Takes new rules and clocks, and moves what has become due. Call it before the first waiting_add(). */
void waiting_advance(struct waiting *waiting, const struct wait_rules *rules, const struct wait_clock *clock);

/* It sets the due time of the range, which must not overlap another. */
void waiting_add(struct waiting *waiting, struct waiting_range range, const struct wait_clock *clock);

struct waiting_range waiting_take_due(struct waiting *waiting); /* The lowest; there has to be one. */

/* Drops the records below `offset`, and returns their number. */
int64_t waiting_trim(struct waiting *waiting, int64_t offset);

int64_t waiting_first_offset(const struct waiting *waiting); /* INT64_MAX: there is none. */
int64_t waiting_next_due_ms(const struct waiting *waiting);  /* Of `early`; INT64_MAX: there is none. */

void waiting_check(const struct waiting *waiting); /* It reads all ranges. */

#endif
