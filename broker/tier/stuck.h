/*
 * stuck.h - why a partition makes no progress with the remote store, whether it is tiered or backed up.
 *
 * THREAD: the control loop. It pauses no other.
 */
#ifndef BROKER_TIER_STUCK_H
#define BROKER_TIER_STUCK_H

#include "protocol/tier_stuck.h"

struct partition;

/* NULL: it is not stuck, or it does not use the store. */
const char *tiers_why_stuck(const struct partition *partition, enum tier_stuck what);

#endif
