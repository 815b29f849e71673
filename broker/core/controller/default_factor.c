/* default_factor.c - see default_factor.h. */
#include "broker/core/controller/default_factor.h"

#include "broker/base/metadata/balancing.h"
#include "broker/base/metadata/cordons.h"
#include "broker/base/metadata/levels.h"
#include "common/minmax.h"

int32_t default_factor(const struct settings *settings)
{
    int32_t factor = (int32_t)broker_setting_int(settings, DEFAULT_FACTOR_CONFIG);
    if (broker_setting_given(settings, DEFAULT_FACTOR_CONFIG))
        return factor;

    int32_t open = count_open_brokers(settings->image);
    if (open == 0) /* The placement fails, and says why. */
        return 1;
    return min_of(open, factor);
}

int32_t image_growing_factor(const struct image *image, struct str topic)
{
    const char *text = image_config(image, RESOURCE_GROWING_TOPIC, topic, GROWING_FACTOR);
    int32_t factor;
    return text && item_number(str_of(text), &factor) && factor <= REPLICAS_MAX ? factor : 0;
}

void default_factor_mark(struct controller *controller, struct str topic)
{
    const struct settings *settings = &controller->settings;
    bool is_short = default_factor(settings) < broker_setting_int(settings, DEFAULT_FACTOR_CONFIG);

    if (is_short && image_feature(controller->image, CAIRN_FEATURE) >= CAIRN_JOURNAL)
        controller_set_config(controller, RESOURCE_GROWING_TOPIC, topic, STR(GROWING_FACTOR),
                              str_of(broker_setting(settings, DEFAULT_FACTOR_CONFIG)));
}

void default_factor_unmark(struct controller *controller, struct str topic)
{
    if (image_growing_factor(controller->image, topic))
        controller_set_config(controller, RESOURCE_GROWING_TOPIC, topic, STR(GROWING_FACTOR), STR_NULL);
}

void default_factor_review(struct controller *controller, struct str topic)
{
    const struct topic *found = image_topic(controller->image, topic);
    int32_t factor = found ? image_growing_factor(controller->image, topic) : 0;

    for (int32_t i = 0; factor && i < found->partition_count; i++)
        if (meta_target(&found->partitions[i]).count < factor)
            return;
    if (factor)
        default_factor_unmark(controller, topic);
}
