/*
 * copy_lag.h - the configs remote.copy.lag.ms and remote.copy.lag.bytes, which delay a tiered topic's
 * uploads.
 *
 * tier/lag.c applies them to a log. PURE. SPEC: KIP-1241; LogConfig and DynamicLogConfig of Kafka 4.4.
 */
#ifndef BROKER_METADATA_COPY_LAG_H
#define BROKER_METADATA_COPY_LAG_H

#include "broker/base/metadata/settings.h"

struct copy_lag {
    int64_t ms, bytes; /* 0: uploads are not delayed at all. Negative: as much as the local retention. */
};

/* The lag in force for a topic: none if it is backed up. Uploads and the restore's cut both go by it. */
struct copy_lag topic_copy_lag(const struct settings *settings, struct str topic);

static inline bool copy_lag_delays(struct copy_lag lag)
{
    return lag.ms != 0 && lag.bytes != 0;
}

/* A lag, and the local and total retention in the same unit. */
struct copy_lag_keys {
    const char *lag, *local, *total;
};

struct copy_lag_values {
    int64_t lag, local, total;
};

extern const struct copy_lag_keys copy_lag_topic_keys[2];

/* false: the lag exceeds the local retention, and `why` says so. */
bool copy_lag_check(const struct copy_lag_keys *keys, const struct copy_lag_values *values, struct buf *why);

#endif
