/* throttle.h - for event loops that take from a replication throttle at the same time; see throttle.c. */
#ifndef BROKER_REPLICA_THROTTLE_H
#define BROKER_REPLICA_THROTTLE_H

#include "broker/core/replica/replicas.h"

/* A throttle never forgives a debt of this size, which is more than a response to a follower has. */
enum { THROTTLE_DEBT_BYTES = 16 << 20 };

/* Does this copy wait while the rate is used up? A replica that is in sync is only counted. */
static inline bool throttle_holds(const struct partition *partition, enum copying kind, int32_t reader)
{
    return partition->throttled[kind] && (kind == COPY_ASIDE || !ids_has(&partition->state.isr, reader));
}

/* Counts records for a follower. false: another loop has used the rate up, and they must not be sent. */
bool throttle_try_send(struct partition *partition, int32_t follower, int64_t bytes);

#endif
