/* registry_ids.c - see registry_ids.h. */
#include "broker/base/metadata/registry_ids.h"

#include "broker/base/metadata/tiers.h"
#include "common/config.h"
#include "common/siphash.h"

int32_t image_registry_id(const struct image *image, const char *key)
{
    const char *text = image_config(image, RESOURCE_CONTROLLER, STR(REGISTRY_IDS), key);
    int32_t id = 0;

    return text && item_number(str_of(text), &id) ? id : 0;
}

int32_t image_registry_fork(const struct image *image)
{
    static const uint64_t no_secret[2];
    const char *recorded = image_config(image, RESOURCE_CONTROLLER, STR(REGISTRY_IDS), REGISTRY_IDS_KEY_FORK);
    const char *restored = image_config(image, RESOURCE_TIER_CLUSTER, STR(""), TIER_KEY_RESTORED);
    if (!recorded && !restored)
        return 0;

    struct buf events = {0};
    uint64_t hash[2];
    buf_printf(&events, "%s %s", recorded ? recorded : "", restored ? restored : "");
    siphash128(no_secret, events.data, events.size, hash);
    buf_free(&events);

    return (int32_t)(hash[0] % INT32_MAX) + 1;
}
