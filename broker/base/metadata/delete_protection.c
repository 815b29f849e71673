/* delete_protection.c - see delete_protection.h. */
#include "broker/base/metadata/delete_protection.h"

bool topic_is_delete_protected(const struct image *image, struct str topic)
{
    return str_is_any_case(str_of(image_config(image, RESOURCE_TOPIC, topic, DELETE_PROTECTION)), "true");
}

bool image_has_delete_protection(const struct image *image)
{
    const struct topic *topic;

    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        if (topic_is_delete_protected(image, str_of(topic->name)))
            return true;
    return false;
}
