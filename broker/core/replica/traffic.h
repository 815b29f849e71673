/*
 * traffic.h - what came and went with this broker's replicas, by topic, for those who watch it.
 *
 * The numbers only grow. They belong to the topic's name and go when this broker has nothing of it any more;
 * `gone` then has them, so that the sum of all still grows.
 */
#ifndef BROKER_REPLICA_TRAFFIC_H
#define BROKER_REPLICA_TRAFFIC_H

#include "common/map.h"
#include "protocol/kafka_error.h"

enum tier_operation { TIER_COPY, TIER_FETCH, TIER_DELETE, TIER_RESUME, TIER_OPERATIONS };

struct tier_counts { /* Of requests to the remote store, since the start. Atomic. */
    uint64_t requests, errors, bytes;
};

struct topic_traffic {
    uint64_t partitions; /* That share this... */
    uint64_t report;     /* ...and the last report that tells of it: two numbers for ourselves. */
    uint64_t records_in, bytes_in, bytes_out;
    uint64_t produces, fetches; /* Of partitions: a request may name many. */
    uint64_t failed_produces, failed_fetches;
    uint64_t replica_records_in, replica_bytes_in, replica_bytes_out;
    struct tier_counts remote[TIER_OPERATIONS]; /* Not in any sum: struct remote_store has the broker's. */
};

struct traffics {
    struct map topics; /* Name -> struct topic_traffic */
    struct topic_traffic gone;
};

/* The partitions of a topic are on several loops. So its numbers are atomic. */
static inline void traffic_count(uint64_t *number, uint64_t amount)
{
    __atomic_add_fetch(number, amount, __ATOMIC_RELAXED);
}

static inline uint64_t traffic_read(const uint64_t *number)
{
    return __atomic_load_n(number, __ATOMIC_RELAXED);
}

static inline struct tier_counts tier_counts_read(const struct tier_counts *counts)
{
    return (struct tier_counts){traffic_read(&counts->requests), traffic_read(&counts->errors),
                                traffic_read(&counts->bytes)};
}

struct topic_traffic *traffic_join(struct traffics *traffics, struct str topic);
void traffic_leave(struct traffics *traffics, struct str topic);
void traffic_add(struct topic_traffic *sum, const struct topic_traffic *traffic);

/* As in Kafka: clients that have to look for the leader are no failure, nor are disks, which have an alarm of
 * their own. */
bool traffic_is_failure(int16_t error);

#endif
