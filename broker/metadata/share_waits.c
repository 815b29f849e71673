/* share_waits.c - see share_waits.h. */
#include "broker/metadata/share_waits.h"

bool is_share_wait_config(struct str key)
{
    return str_is(key, SHARE_BACKOFF) || str_is(key, SHARE_BACKOFF_MAX) || str_is(key, SHARE_DELAY) ||
           str_is(key, SHARE_WAITING_MAX);
}

bool group_has_waits(const struct image *image, struct str group)
{
    return image_config(image, RESOURCE_GROUP, group, SHARE_BACKOFF) ||
           image_config(image, RESOURCE_GROUP, group, SHARE_DELAY);
}

bool image_has_share_waits(const struct image *image)
{
    const struct config_set *set;
    for (size_t at = 0; map_next(&image->configs, &at, &set);)
        if (set->type == RESOURCE_GROUP && group_has_waits(image, str_of(set->name)))
            return true;
    return false;
}
