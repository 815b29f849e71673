/* settings.c - see settings.h. */
#include "broker/base/metadata/settings.h"

#include "broker/base/metadata/min_isr.h"
#include "broker/base/metadata/rules.h"

#include "common/duration.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

const char *broker_setting_from(const struct settings *settings, enum setting_source source, const char *name)
{
    char id[16] = "";
    switch (source) {
    case SETTING_BROKER:
    case SETTING_ALL_BROKERS:
        if (!settings->image || settings->image->broker_configs == 0)
            return NULL;
        if (source == SETTING_BROKER)
            snprintf(id, sizeof id, "%d", settings->node_id);
        return image_config(settings->image, RESOURCE_BROKER, str_of(id), name);
    case SETTING_STATIC: return config_given(settings->config, name);
    case SETTING_DEFAULT: return config_option(settings->config, name)->value;
    default: return NULL;
    }
}

enum setting_source topic_default_source(const struct settings *settings, const struct topic_option *option)
{
    enum setting_source source = option->broker_name ? SETTING_BROKER : SETTING_DEFAULT;
    while (source < SETTING_DEFAULT && !broker_setting_from(settings, source, option->broker_name))
        source++;
    return source;
}

static const char *dynamic_value(const struct settings *settings, const char *name)
{
    const char *value = broker_setting_from(settings, SETTING_BROKER, name);
    return value ? value : broker_setting_from(settings, SETTING_ALL_BROKERS, name);
}

const char *broker_setting_given(const struct settings *settings, const char *name)
{
    const char *value = dynamic_value(settings, name);
    return value ? value : config_given(settings->config, name);
}

const char *broker_setting(const struct settings *settings, const char *name)
{
    const char *value = dynamic_value(settings, name);
    return value ? value : config_text(settings->config, name);
}

int64_t broker_setting_int(const struct settings *settings, const char *name)
{
    const char *value = broker_setting(settings, name);
    return value ? strtoll(value, NULL, 10) : 0;
}

bool broker_setting_bool(const struct settings *settings, const char *name)
{
    const char *value = broker_setting(settings, name);
    return value && strcasecmp(value, "true") == 0;
}

int64_t listener_own_int(const struct settings *settings, const char *listener, const char *name,
                         int64_t none)
{
    char own[OPTION_NAME_MAX];
    listener_option_name(listener, name, own);
    const char *value = dynamic_value(settings, own);
    value = value ? value : config_given(settings->config, own);
    return value ? strtoll(value, NULL, 10) : none;
}

int64_t listener_setting_int(const struct settings *settings, const char *listener, const char *name)
{
    return listener_own_int(settings, listener, name, broker_setting_int(settings, name));
}

static const char *topic_value(const struct settings *settings, struct str topic, const char *name,
                               bool is_shared, char number[NUMBER_TEXT])
{
    const struct topic_option *option = topic_option(str_of(name));
    verify(option != NULL);
    const char *value = settings->image ? image_config(settings->image, RESOURCE_TOPIC, topic, name) : NULL;
    if (!value && option->broker_name && is_shared)
        value = rule_in_force(settings, option->broker_name);
    if (!value && option->broker_name)
        value = dynamic_value(settings, option->broker_name);
    return value ? value : config_topic_default(settings->config, option, number);
}

const char *topic_setting(const struct settings *settings, struct str topic, const char *name,
                          char number[NUMBER_TEXT])
{
    if (strcmp(name, MIN_ISR_CONFIG) != 0)
        return topic_value(settings, topic, name, true, number);

    int32_t config = min_isr_config(settings, topic);
    snprintf(number, NUMBER_TEXT, "%d", config);
    return config == MIN_ISR_UNSET ? min_isr_shown(settings->image, topic, MIN_ISR_UNSET_TEXT) : number;
}

bool topic_requires_keys(const struct settings *settings, struct str topic)
{
    char number[NUMBER_TEXT];
    const char *at = topic_value(settings, topic, "cleanup.policy", false, number);
    struct str found;
    while (list_next(&at, &found))
        if (str_is(found, "compact"))
            return true;
    return topic_setting_has(settings, topic, "cleanup.policy", "compact");
}

int64_t topic_setting_int(const struct settings *settings, struct str topic, const char *name)
{
    char number[NUMBER_TEXT];
    return strtoll(topic_setting(settings, topic, name, number), NULL, 10);
}

bool topic_setting_bool(const struct settings *settings, struct str topic, const char *name)
{
    char number[NUMBER_TEXT];
    return strcasecmp(topic_setting(settings, topic, name, number), "true") == 0;
}

bool topic_setting_has(const struct settings *settings, struct str topic, const char *name, const char *item)
{
    char number[NUMBER_TEXT];
    const char *at = topic_setting(settings, topic, name, number);
    struct str found;
    while (list_next(&at, &found))
        if (str_is(found, item))
            return true;
    return false;
}

const char *group_setting(const struct settings *settings, struct str group, const char *name)
{
    const struct topic_option *option = group_option(str_of(name));
    verify(option != NULL);
    const char *value = settings->image ? image_config(settings->image, RESOURCE_GROUP, group, name) : NULL;
    return value                 ? value
           : option->broker_name ? broker_setting(settings, option->broker_name)
                                 : option->option.value;
}

int64_t group_setting_int(const struct settings *settings, struct str group, const char *name)
{
    return strtoll(group_setting(settings, group, name), NULL, 10);
}

bool share_reset_parse(const char *text, int64_t *back_ms)
{
    static const char by_duration[] = "by_duration:";
    size_t size = sizeof by_duration - 1;
    *back_ms = strcmp(text, "latest") == 0 ? -1 : -2;
    if (*back_ms == -1 || strcmp(text, "earliest") == 0)
        return true;
    return strncmp(text, by_duration, size) == 0 && duration_parse(text + size, back_ms) && *back_ms >= 0;
}

const char *topic_name_fault(struct str name)
{
    if (str_empty(name))
        return "Topic name is invalid: the empty string is not allowed";
    if (str_is(name, ".") || str_is(name, ".."))
        return "Topic name is invalid: '.' and '..' are not allowed";
    if (name.size > TOPIC_NAME_MAX)
        return "Topic name is invalid: it is longer than 249 characters";
    for (int32_t i = 0; i < name.size; i++) {
        char c = name.data[i];
        if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
              c == '_' || c == '-'))
            return "Topic name is invalid: it contains one or more characters other than ASCII "
                   "alphanumerics, '.', '_' and '-'";
    }
    return NULL;
}

bool topic_is_internal(struct str name)
{
    return str_is(name, "__consumer_offsets") || str_is(name, "__transaction_state") ||
           str_is(name, "__share_group_state");
}
