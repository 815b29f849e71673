/* levels.c - see levels.h. */
#include "broker/metadata/levels.h"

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
