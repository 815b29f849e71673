/* created_configs.c - see created_configs.h. */
#include "broker/core/controller/created_configs.h"

#include "broker/base/metadata/min_isr.h"

/* They are in the order of topic_options. */
static struct create_topics_response_config *default_configs(const struct controller *controller,
                                                             int32_t replicas, struct arena *arena)
{
    struct create_topics_response_topic plain = {0};
    wire_array(arena, &plain.configs, create_topics_response_config, (int32_t)topic_option_count);
    for (size_t i = 0; i < topic_option_count; i++) {
        const struct topic_option *option = &topic_options[i];
        struct create_topics_response_config *out = &plain.configs.items[i];
        char number[NUMBER_TEXT];
        out->name = str_of(option->name);
        out->value =
            arena_str(arena, str_of(topic_setting(&controller->settings, STR(""), option->name, number)));
        out->config_source = (int8_t)topic_default_source(&controller->settings, option);
    }

    int32_t min_isr = min_isr_for(min_isr_config(&controller->settings, STR("")), replicas);
    plain.configs.items[topic_option(STR(MIN_ISR_CONFIG)) - topic_options].value =
        arena_printf(arena, "%d", min_isr);
    return plain.configs.items;
}

void created_configs_put(const struct controller *controller, struct created_configs *shared,
                         const struct create_topics_request_topic *asked, struct arena *arena,
                         struct create_topics_response_topic *result)
{
    bool has_spare = result->replication_factor > MIN_ISR_DEFAULT;
    if (!shared->defaults[has_spare])
        shared->defaults[has_spare] = default_configs(controller, result->replication_factor, arena);

    struct create_topics_response_config *defaults = shared->defaults[has_spare];
    result->configs.items = defaults;
    result->configs.count = (int32_t)topic_option_count;
    if (asked->configs.count <= 0)
        return;
    result->configs.items = arena_alloc(arena, topic_option_count * sizeof *defaults);
    memcpy(result->configs.items, defaults, topic_option_count * sizeof *defaults);
    for (int32_t own = 0; own < asked->configs.count; own++) {
        const struct create_topics_request_config *config = &asked->configs.items[own];
        const struct topic_option *option = topic_option(config->name);
        if (!option)
            continue;
        struct create_topics_response_config *out = &result->configs.items[option - topic_options];
        *out = defaults[option - topic_options];
        if (config->value.size >= 0) {
            out->value = config->value;
            out->config_source = SETTING_TOPIC;
        }
    }
}
