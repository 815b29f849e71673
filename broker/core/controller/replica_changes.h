/* replica_changes.h - a change to all partitions that have a replica on one broker. */
#ifndef BROKER_CONTROLLER_REPLICA_CHANGES_H
#define BROKER_CONTROLLER_REPLICA_CHANGES_H

#include "broker/core/controller/controller.h"

struct leaderless { /* Those of the partitions that have no leader afterwards. */
    int64_t count;
    struct uuid first_topic_id;
    int32_t first_index;
};

/* Returns whether it has changed `next`. It must not change a config. */
typedef bool replica_change(struct controller *controller, struct meta_partition *next, int32_t id);

/* Shows `change` each partition with a replica on the broker, and settles those that it has changed. */
struct leaderless controller_each_replica(struct controller *controller, int32_t id, replica_change *change);

#endif
