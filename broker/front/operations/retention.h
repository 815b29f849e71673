/*
 * retention.h - what a change of configs does to a topic's retention, cleanup policy, tiers and backup.
 *
 * It goes by DescribeConfigs with synonyms, so it also works against Kafka and older nodes. A broker's
 * default counts as if it held at once. Where another broker keeps more, that one holds (metadata/rules.h),
 * and fewer records are deleted.
 *
 * PURE.
 */
#ifndef BROKER_OPERATIONS_RETENTION_H
#define BROKER_OPERATIONS_RETENTION_H

#include "messages.h"

/* The changed resource is a topic, a broker or all brokers. A null value removes a config. */
typedef struct incremental_alter_configs_request_resource config_changes;

struct retention_effect {
    int64_t ms, bytes;  /* The new limits; -1: this one deletes no more than before. */
    bool compacts;      /* The topic becomes compacted. */
    bool was_compacted; /* Then some of its offsets may have no record. */
    bool is_tiered;     /* Then the brokers' disks have only a part of its bytes. */
    bool drops_remote;  /* Its remote segments are deleted. */
    bool drops_backup;  /* Its backup is deleted. */
};

bool retention_may_delete(const config_changes *changes); /* false: no topic's configs need be looked at. */

struct describe_configs_request_resource retention_topic_query(struct arena *arena, struct str topic);
/* Synonyms leave out log.retention.hours and .minutes, so unsetting a topic's retention.ms needs a broker's.
 */
bool retention_needs_broker(const config_changes *changes);
struct describe_configs_request_resource retention_broker_query(struct arena *arena, int32_t broker);

/*
 * The results are those of the two queries, and `broker` may be NULL. false: a value is not known. A value
 * that the cluster is going to reject has no effect.
 */
bool retention_effect_of(const config_changes *changes, const struct describe_configs_response_result *topic,
                         const struct describe_configs_response_result *broker,
                         struct retention_effect *effect);

/* The new iceberg.retention.ms; -1: the topic's table drops no more rows than before. */
int64_t retention_of_table(const config_changes *changes,
                           const struct describe_configs_response_result *topic);

static inline bool retention_deletes(const struct retention_effect *effect)
{
    return effect->ms >= 0 || effect->bytes >= 0 || effect->compacts || effect->drops_remote ||
           effect->drops_backup;
}

#endif
