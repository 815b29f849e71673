/*
 * configs.h - the topic configs that a replica keeps in its own fields and in those of its log.
 *
 * WHY. A config that a topic does not set is looked up in four more places. Doing that for every config of
 * every replica takes a third of a second with 30,000 replicas. So a pass over many replicas reads the
 * defaults once, and each replica reads only what its topic sets.
 */
#ifndef BROKER_REPLICA_CONFIGS_H
#define BROKER_REPLICA_CONFIGS_H

#include "broker/core/replica/partition.h"

enum { REPLICA_CONFIG_COUNT = 26 };

union config_value {
    int64_t number;
    double ratio;
};

/* They are valid as long as the image does not change. */
struct replica_defaults {
    union config_value values[REPLICA_CONFIG_COUNT];
    bool keys_required;
    bool proves_old, proves_fresh; /* log.scrub.on.read */
};

void replica_defaults_read(const struct settings *settings, struct replica_defaults *defaults);
/* Does what partition_configure() does. With NULL it reads the defaults itself. */
void partition_configure_with(struct partition *partition, const struct replica_defaults *defaults);

#endif
