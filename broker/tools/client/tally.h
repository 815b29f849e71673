/*
 * tally.h - what a client keeps of something that it measures again and again. All zero at first.
 */
#ifndef BROKER_CLIENT_TALLY_H
#define BROKER_CLIENT_TALLY_H

#include <stdint.h>

struct tally {
    int64_t count, sum, max;
};

static inline void tally_add(struct tally *tally, int64_t value)
{
    tally->max = !tally->count || value > tally->max ? value : tally->max;
    tally->sum += value;
    tally->count++;
}

#endif
