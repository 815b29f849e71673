/* encryption.c - see encryption.h. */
#include "broker/base/metadata/encryption.h"

#include "broker/base/metadata/levels.h"
#include "common/config.h"

bool image_requires_encryption(const struct image *image)
{
    return image_config(image, RESOURCE_BACKUP, STR(""), ENCRYPTION_KEY_REQUIRED) != NULL;
}

bool image_has_encrypting_brokers(const struct image *image)
{
    return image_config(image, RESOURCE_BACKUP, STR(""), ENCRYPTION_KEY_BROKERS) != NULL;
}

bool image_expects_encryption(const struct image *image)
{
    return image_checks_nodes(image) && image_has_encrypting_brokers(image);
}

bool image_broker_encrypts(const struct image *image, int32_t broker_id)
{
    const char *at = image_config(image, RESOURCE_BACKUP, STR(""), ENCRYPTION_KEY_BROKERS);
    struct str item;
    int32_t id;

    while (at && list_next(&at, &item))
        if (item_number(item, &id) && id == broker_id)
            return true;
    return false;
}

static int32_t lowest_broker(const struct image *image, bool needs_key)
{
    const struct image_broker *broker;
    int32_t lowest = -1;

    for (size_t at = 0; map_next(&image->brokers, &at, &broker);) {
        const struct meta_broker *info = &broker->info;
        if (info->fenced || info->in_shutdown || (lowest >= 0 && info->id > lowest))
            continue;
        if (!needs_key || image_broker_encrypts(image, info->id))
            lowest = info->id;
    }
    return lowest;
}

int32_t image_checkpoint_broker(const struct image *image)
{
    bool is_required = image_requires_encryption(image);
    int32_t id = lowest_broker(image, is_required || image_expects_encryption(image));
    return id >= 0 || is_required ? id : lowest_broker(image, false);
}
