/* restored_brokers.c - see restored_brokers.h. */
#include "broker/base/metadata/restored_brokers.h"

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

bool restored_brokers_are_awaited(const struct image *image)
{
    const struct image_broker *broker;

    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        if (restored_broker_is_awaited(&broker->info))
            return true;
    return false;
}

const char *source_directory_key(struct uuid directory, char key[SOURCE_DIRECTORY_KEY])
{
    char id[UUID_TEXT];
    snprintf(key, SOURCE_DIRECTORY_KEY, TIER_KEY_SOURCE_DIRECTORY "%s", uuid_print(directory, id));
    return key;
}
