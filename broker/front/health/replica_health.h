/*
 * replica_health.h - when metrics and the HTTP API count a partition or a replica as lacking.
 *
 * A reassignment alone makes nothing under-replicated: the replicas that it adds are not expected in the ISR.
 *
 * PURE. SPEC: KIP-352.
 */
#ifndef BROKER_HEALTH_REPLICA_HEALTH_H
#define BROKER_HEALTH_REPLICA_HEALTH_H

#include "broker/base/metadata/meta_record.h"

static inline bool is_under_replicated(const struct meta_partition *partition)
{
    return partition->isr.count < partition->replicas.count - partition->adding.count;
}

/* `id` is one of the partition's replicas. */
static inline bool is_out_of_sync(const struct meta_partition *partition, int32_t id)
{
    return !ids_has(&partition->isr, id) && !ids_has(&partition->adding, id);
}

#endif
