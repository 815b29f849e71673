/* levels.c - see levels.h. */
#include "broker/base/metadata/levels.h"

#include <stdio.h>
#include <stdlib.h>

bool broker_supports_level(const struct meta_broker *broker, int32_t level)
{
    for (int32_t i = 0; i < broker->feature_count; i++)
        if (str_is(broker->features[i].name, CAIRN_FEATURE))
            return broker->features[i].max >= level;
    return false;
}

bool brokers_support_level(const struct image *image, int32_t level)
{
    const struct image_broker *broker;

    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        if (!broker_supports_level(&broker->info, level))
            return false;
    return true;
}

bool node_is_registered(const struct image *image, int32_t id)
{
    char name[sizeof "-2147483648"];
    snprintf(name, sizeof name, "%d", id);
    return image_broker(image, id) || image_config_set(image, RESOURCE_CONTROLLER, str_of(name));
}

bool node_supports_level(const struct image *image, int32_t id, int32_t level)
{
    const struct meta_broker *broker = image_broker(image, id);
    if (broker)
        return broker_supports_level(broker, level);

    /* A controller's registration has "MIN-MAX": see controller/features.c. */
    char name[sizeof "-2147483648"];
    snprintf(name, sizeof name, "%d", id);
    const char *range = image_config(image, RESOURCE_CONTROLLER, str_of(name), CAIRN_FEATURE);
    const char *dash = range ? strchr(range, '-') : NULL;
    return dash && strtol(dash + 1, NULL, 10) >= level;
}
