/* shard_record.h - a coordinator's record that may have a header. coordinator.c implements it. */
#ifndef BROKER_COORDINATOR_SHARD_RECORD_H
#define BROKER_COORDINATOR_SHARD_RECORD_H

#include "broker/coordinators/coordinator/coordinator.h"

struct shard_record {
    const struct wire_message *key_type, *value_type;
    const void *key;
    const void *value;                  /* NULL: it is a tombstone. */
    int16_t version;                    /* Of the value. */
    const struct record_header *header; /* NULL: it has none. */
};

/* As coordinator_put(). */
int64_t coordinator_put_record(struct shard *shard, const struct shard_record *record);

#endif
