/*
 * quantiles.h - how long something took, for half of the times, for 99 of 100, and so on.
 *
 * A value costs an addition. What is told is right to an eighth and speaks of the last minute or two, as a
 * figure of the whole life of a process would hide that it has become slow.
 *
 * PURE. THREAD: one thread notes values, and any other may take a copy meanwhile.
 */
#ifndef COMMON_QUANTILES_H
#define COMMON_QUANTILES_H

#include <stdint.h>

enum { QUANTILES_BUCKETS = 256, QUANTILES_MS = 60000 };

struct quantiles {
    uint32_t now[QUANTILES_BUCKETS], before[QUANTILES_BUCKETS]; /* This minute's values and the last one's. */
    int64_t next_ms;                                            /* When a new minute begins. */
    uint64_t count, sum;                                        /* Of all times. */
};

void quantiles_note(struct quantiles *quantiles, uint64_t value, int64_t now_ms);
/* Values that are noted meanwhile may be in some of its numbers and not in others. */
void quantiles_copy(struct quantiles *copy, const struct quantiles *quantiles);
/* To a sum that began as zeroes, all at one time. */
void quantiles_add(struct quantiles *sum, struct quantiles *added, int64_t now_ms);
/* 0 < part < 1. Yields 0 when there were no values lately. */
uint64_t quantiles_at(struct quantiles *quantiles, double part, int64_t now_ms);

#endif
