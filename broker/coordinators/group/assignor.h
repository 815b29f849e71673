/*
 * assignor.h - who should read what (KIP-848): the assignors that run in the coordinator.
 *
 * uniform  everybody gets as many partitions as the others, and keeps what he has wherever that allows it
 * range    of each topic, neighbours stay together, so that topics partitioned alike can be joined
 * shared   like uniform, but nobody goes without: several may have the same partition (KIP-932's `simple`)
 *
 * PURE.
 */
#ifndef BROKER_GROUP_ASSIGNOR_H
#define BROKER_GROUP_ASSIGNOR_H

#include "broker/coordinators/group/partition_set.h"

struct assign_topic {
    struct uuid id;
    int32_t partitions;
};

struct assign_member {
    const char *id, *instance_id;      /* Members are sorted by the latter, then by the former. */
    const struct assign_topic *topics; /* That it subscribes to, sorted by id. */
    size_t topic_count;
    struct partition_set target; /* In: as it was. Out: as it should be. */
};

void assign_uniform(struct assign_member *members, size_t count);
void assign_range(struct assign_member *members, size_t count);
void assign_shared(struct assign_member *members, size_t count);

#endif
