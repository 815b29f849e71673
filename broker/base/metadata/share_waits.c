/* share_waits.c - see share_waits.h. */
#include "broker/base/metadata/share_waits.h"

#include "broker/base/metadata/levels.h"
#include "common/minmax.h"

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

int32_t image_level_of_queues(const struct image *image)
{
    const struct config_set *set;
    int32_t level = 0;

    for (size_t at = 0; map_next(&image->configs, &at, &set);) {
        if (set->type != RESOURCE_GROUP)
            continue;
        if (map_get_str(&set->values, STR(SHARE_MEMBER_RECORDS)))
            return CAIRN_JOURNAL;
        if (group_has_waits(image, str_of(set->name)))
            level = CAIRN_NODE_CHECKS;
    }
    return level;
}

struct share_waits group_waits(const struct settings *settings, struct str group)
{
    return (struct share_waits){.delay_ms = group_setting_int(settings, group, SHARE_DELAY),
                                .backoff_ms = group_setting_int(settings, group, SHARE_BACKOFF),
                                .backoff_ms_max = group_setting_int(settings, group, SHARE_BACKOFF_MAX),
                                .lock_ms = group_setting_int(settings, group, SHARE_LOCK),
                                .deliveries = group_setting_int(settings, group, SHARE_DELIVERIES)};
}

int64_t share_waits_longest_ms(struct share_waits waits)
{
    int64_t backoff_ms = waits.backoff_ms;
    if (waits.delay_ms < 0 && backoff_ms <= 0)
        return 0;

    int64_t backoff_ms_max = max_of(waits.backoff_ms_max, backoff_ms);
    int64_t wait_ms = max_of(waits.delay_ms, 0) + waits.lock_ms;

    /* Each back-off is counted twice, which covers its random part. */
    for (int64_t i = 1; backoff_ms > 0 && i < waits.deliveries; i++) {
        backoff_ms = min_of(2 * backoff_ms, backoff_ms_max);
        wait_ms += backoff_ms + waits.lock_ms;
    }
    return wait_ms;
}

int64_t group_longest_wait_ms(const struct settings *settings, struct str group)
{
    return share_waits_longest_ms(group_waits(settings, group));
}
