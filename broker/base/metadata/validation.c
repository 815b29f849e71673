/* validation.c - see validation.h. */
#include "broker/base/metadata/validation.h"

const char *const validation_configs[VALIDATION_CONFIGS] = {
    "confluent.key.schema.validation", "confluent.key.subject.name.strategy",
    "confluent.value.schema.validation", "confluent.value.subject.name.strategy"};

/* `keys` are the two configs for keys, or those for values. */
static enum subject_strategy strategy_of(const struct settings *settings, struct str topic,
                                         const char *const *keys)
{
    char number[NUMBER_TEXT];

    if (!topic_setting_bool(settings, topic, keys[0]))
        return STRATEGY_NONE;

    const char *name = topic_setting(settings, topic, keys[1], number);
    if (text_ends_with(name, ".RecordNameStrategy"))
        return STRATEGY_RECORD;
    return text_ends_with(name, ".TopicRecordNameStrategy") ? STRATEGY_TOPIC_RECORD : STRATEGY_TOPIC;
}

uint8_t topic_validation(const struct settings *settings, struct str topic)
{
    /* Most topics have neither config, and this is asked for each of their partitions. */
    if (!image_config(settings->image, RESOURCE_TOPIC, topic, validation_configs[0]) &&
        !image_config(settings->image, RESOURCE_TOPIC, topic, validation_configs[2]))
        return 0;

    return (uint8_t)(strategy_of(settings, topic, &validation_configs[0]) |
                     strategy_of(settings, topic, &validation_configs[2]) << STRATEGY_BITS);
}

bool is_validation_config(struct str key)
{
    for (size_t i = 0; i < VALIDATION_CONFIGS; i++)
        if (str_is(key, validation_configs[i]))
            return true;
    return false;
}

bool validation_config_is_used(struct str key, struct str value)
{
    return value.size >= 0 && is_validation_config(key) &&
           !str_is_any_case(value, topic_option(key)->option.value);
}

bool image_has_validation_configs(const struct image *image)
{
    const struct config_set *set;

    for (size_t at = 0; map_next(&image->configs, &at, &set);)
        for (size_t i = 0; set->type == RESOURCE_TOPIC && i < VALIDATION_CONFIGS; i++) {
            struct str key = str_of(validation_configs[i]);
            if (validation_config_is_used(key, str_of(map_get_str(&set->values, key))))
                return true;
        }
    return false;
}
