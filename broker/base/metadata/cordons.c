/* cordons.c - see cordons.h. */
#include "broker/base/metadata/cordons.h"

#include <stdio.h>

enum { REFUSING_LEVEL = 31 }; /* The metadata.version 4.4-IV0. */

bool broker_has_cordon_config(const struct image *image, int32_t id)
{
    char name[sizeof "-2147483648"];
    snprintf(name, sizeof name, "%d", id);
    const char *dirs = image_config(image, RESOURCE_BROKER, str_of(name), CORDON_CONFIG);
    return dirs && strcmp(dirs, "*") == 0;
}

bool broker_is_cordoned(const struct image *image, const struct meta_broker *broker)
{
    return broker->cordoned || broker->removing || broker_has_cordon_config(image, broker->id);
}

int32_t count_open_brokers(const struct image *image)
{
    struct image_broker *broker;
    int32_t count = 0;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        count += !broker_is_cordoned(image, &broker->info);
    return count;
}

const char *cordon_refusal(const struct image *image, int32_t id, struct arena *arena)
{
    const struct meta_broker *broker = image_broker(image, id);
    if (!broker || !broker_is_cordoned(image, broker) ||
        image_feature(image, "metadata.version") < REFUSING_LEVEL)
        return NULL;

    const char *why = broker->removing
                          ? "it is being removed. Choose another broker, or cancel the removal."
                          : "all its log directories are cordoned. Choose another broker, or change its "
                            "cordoned.log.dirs.";
    return arena_printf(arena, "The manual partition assignment includes broker %d, but %s", id, why).data;
}
