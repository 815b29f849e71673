/*
 * lag.h - whether a topic's copy lag (metadata/copy_lag.h) holds back a partition's next upload.
 *
 * A segment may be uploaded when its latest record is older than the lag in time, or when the segments after
 * it are as large as the lag in bytes. The active segment is judged like any other, so it goes only once the
 * partition has been quiet for that long. Records that a restore has taken from the store never wait.
 *
 * THREAD: the control loop. SPEC: KIP-1241; RLMCopyTask.isEligibleForUpload() of Kafka 4.4.
 */
#ifndef BROKER_TIER_LAG_H
#define BROKER_TIER_LAG_H

#include "broker/core/replica/tiered.h"

/* Of the upload that would begin at `base`. The partition's loop must be paused. */
bool lag_holds_back(struct partition *partition, int64_t base);
/* Is the last answer still true for a log of `size` bytes with the same segments? It needs no pause. */
bool lag_still_holds(const struct partition *partition, int64_t size);

#endif
