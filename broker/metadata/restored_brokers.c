/* restored_brokers.c - see restored_brokers.h. */
#include "broker/metadata/restored_brokers.h"

#include "broker/metadata/backups.h"
#include "broker/metadata/registry_topic.h"
#include "broker/metadata/tiers.h"
#include "common/siphash.h"

#include <stdio.h>
#include <stdlib.h>

enum { HEX = 16 };

struct uuid restored_id(uint64_t generation, int32_t node_id, const char *role)
{
    uint64_t hash[2];
    siphash128((const uint64_t[2]){generation, (uint64_t)node_id}, role, strlen(role), hash);
    return uuid_make((const uint8_t *)hash);
}

struct uuid restored_directory_id(uint64_t generation, int32_t node_id, size_t number, bool has_metadata)
{
    char role[NUMBER_TEXT];
    snprintf(role, sizeof role, "%zu", number);
    return restored_id(generation, node_id, has_metadata ? "metadata" : role);
}

bool restored_broker_is_awaited(const struct meta_broker *broker)
{
    return broker && uuid_is_zero(broker->incarnation) && broker->endpoint_count == 1 &&
           str_is(broker->endpoints[0].listener, RESTORED_LISTENER);
}

bool restored_broker_has_directory(const struct image *image, int32_t broker_id, struct uuid directory)
{
    const char *first = image_config(image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_FIRST);
    uint64_t generation = first ? strtoull(first, NULL, HEX) : image_tier_generations(image).ids[0];

    for (size_t number = 0; number < BROKER_DIRECTORIES_MAX; number++)
        if (uuid_eq(directory, restored_directory_id(generation, broker_id, number, false)))
            return true;
    return uuid_eq(directory, restored_directory_id(generation, broker_id, 0, true));
}

/* All other topics come back empty. */
static bool has_restored_records(const struct image *image, struct str name)
{
    return image_is_tiered(image, name) || image_is_backed_up(image, name) ||
           topic_is_registry_managed(image, name) || str_is(name, BACKUP_OFFSETS_TOPIC) ||
           str_is(name, "__share_group_state");
}

static bool is_last_replica(const struct image *image, const struct meta_partition *partition,
                            int32_t broker_id)
{
    if (partition->leader >= 0 || !ids_has(&partition->replicas, broker_id))
        return false;

    for (int32_t i = 0; i < partition->replicas.count; i++) {
        int32_t other = partition->replicas.ids[i];
        bool is_empty = ids_has(&partition->blank, other) || ids_has(&partition->adding, other);
        if (other != broker_id && !is_empty && image_broker(image, other))
            return false;
    }
    return true;
}

const struct meta_partition *restored_broker_last_replica(const struct image *image, int32_t broker_id)
{
    const struct topic *topic;

    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (is_last_replica(image, &topic->partitions[i], broker_id) &&
                has_restored_records(image, str_of(topic->name)))
                return &topic->partitions[i];
    return NULL;
}
