/*
 * offset_lookup.h - partition_find_offset() for the control loop, without pausing the partition's data loop.
 *
 * The earliest and latest offsets come from the published figures. A search by time is a message to the
 * owner.
 */
#ifndef BROKER_REPLICA_OFFSET_LOOKUP_H
#define BROKER_REPLICA_OFFSET_LOOKUP_H

#include "broker/core/replica/replicas.h"

bool offset_is_published(int64_t timestamp);
/* For such a timestamp. Yields Kafka's error code. */
int16_t partition_peek_offset(const struct partition *partition, const struct offset_want *want,
                              struct plog_time *found);
bool partition_peek_unsure(const struct partition *partition); /* See partition_is_unsure(). */

struct offset_lookup {
    struct offset_want want;
    void (*done)(struct job *job); /* Gets `job`, on the control loop. */

    bool is_found; /* Otherwise the disk is being read or the partition has changed: ask again. */
    int16_t error;
    struct plog_time found;

    struct job job;
    struct replicas *replicas;
    struct partition_key key;
    int loop;
};

/* For a partition of a data loop that is not tiered. The caller has set `want` and `done`. */
void offset_lookup_post(struct offset_lookup *lookup, const struct partition *partition);

#endif
