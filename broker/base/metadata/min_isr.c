/* min_isr.c - see min_isr.h. */
#include "broker/base/metadata/min_isr.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/rules.h"

#include <stdlib.h>

const char *min_isr_fallback(const struct image *image)
{
    return image && image_feature(image, CAIRN_FEATURE) >= CAIRN_JOURNAL ? MIN_ISR_UNSET_TEXT : "1";
}

int32_t min_isr_config(const struct settings *settings, struct str topic)
{
    const struct image *image = settings->image;
    const char *value = image ? image_config(image, RESOURCE_TOPIC, topic, MIN_ISR_CONFIG) : NULL;
    if (!value)
        value = rule_in_force(settings, MIN_ISR_CONFIG);
    if (!value)
        value = broker_setting_given(settings, MIN_ISR_CONFIG);
    if (!value)
        value = min_isr_fallback(image);

    return strcmp(value, MIN_ISR_UNSET_TEXT) == 0 ? MIN_ISR_UNSET : (int32_t)strtoll(value, NULL, 10);
}

int32_t min_isr_needed(const struct settings *settings, const struct topic *topic,
                       const struct meta_partition *partition)
{
    return min_isr_of(min_isr_config(settings, str_of(topic->name)), partition);
}

const char *min_isr_shown(const struct image *image, struct str topic, const char *value)
{
    _Static_assert(MIN_ISR_DEFAULT == 2, "the text below is that number");
    if (strcmp(value, MIN_ISR_UNSET_TEXT) != 0)
        return value;

    const struct topic *found = image_topic(image, topic);
    bool needs_default = found == NULL;
    for (int32_t i = 0; !needs_default && i < found->partition_count; i++)
        needs_default = min_isr_of(MIN_ISR_UNSET, &found->partitions[i]) == MIN_ISR_DEFAULT;
    return needs_default ? "2" : "1";
}
