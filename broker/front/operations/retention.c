/* retention.c - see retention.h. */
#include "broker/front/operations/retention.h"

#include "broker/base/metadata/settings.h"
#include "broker/base/metadata/tables.h"

#include <stdlib.h>

#define TIERED_KEY "remote.storage.enable"

enum retention_key { KEY_MS, KEY_BYTES, KEY_POLICY, KEYS };
enum { VALUE_TEXT = 64 };

static const char *const key_names[KEYS] = {"retention.ms", "retention.bytes", "cleanup.policy"};

typedef struct describe_configs_response_config described;

struct value {
    struct str text; /* Null: it is not known. */
    int64_t unit;    /* Of a number. It is above 1 for the older names of log.retention.ms. */
};

struct policy {
    int64_t ms, bytes; /* -1: there is no limit, or the policy lacks `delete`. */
    bool compacts;
};

static const struct topic_option *option_of(enum retention_key key)
{
    return topic_option(str_of(key_names[key]));
}

/* ---- the change ---- */

static const struct incremental_alter_configs_request_config *find_change(const config_changes *changes,
                                                                          const char *name)
{
    for (int32_t i = 0; i < changes->configs.count; i++)
        if (str_is(changes->configs.items[i].name, name))
            return &changes->configs.items[i];
    return NULL;
}

static const struct incremental_alter_configs_request_config *change_of(const config_changes *changes,
                                                                        enum retention_key key)
{
    const char *name =
        changes->resource_type == RESOURCE_TOPIC ? key_names[key] : option_of(key)->broker_name;
    if (changes->resource_type != RESOURCE_TOPIC && changes->resource_type != RESOURCE_BROKER)
        return NULL;
    return find_change(changes, name);
}

static enum setting_source source_of(const config_changes *changes)
{
    if (changes->resource_type == RESOURCE_TOPIC)
        return SETTING_TOPIC;
    return str_empty(changes->resource_name) ? SETTING_ALL_BROKERS : SETTING_BROKER;
}

bool retention_may_delete(const config_changes *changes)
{
    for (enum retention_key key = 0; key < KEYS; key++)
        if (change_of(changes, key) && !str_is(change_of(changes, key)->value, "-1"))
            return true;
    return changes->resource_type == RESOURCE_TOPIC && find_change(changes, TABLE_RETENTION);
}

bool retention_needs_broker(const config_changes *changes)
{
    return change_of(changes, KEY_MS) && change_of(changes, KEY_MS)->value.size < 0;
}

/* ---- the queries ---- */

struct describe_configs_request_resource retention_topic_query(struct arena *arena, struct str topic)
{
    static const char *const others[] = {TIERED_KEY, TABLE_ENABLE, TABLE_RETENTION};
    enum { COUNT = KEYS + countof(others) };

    struct str *names = arena_alloc(arena, COUNT * sizeof *names);
    for (enum retention_key key = 0; key < KEYS; key++)
        names[key] = str_of(key_names[key]);
    for (size_t i = 0; i < countof(others); i++)
        names[KEYS + i] = str_of(others[i]);

    return (struct describe_configs_request_resource){RESOURCE_TOPIC, topic, {names, COUNT}};
}

struct describe_configs_request_resource retention_broker_query(struct arena *arena, int32_t broker)
{
    const struct topic_option *option = option_of(KEY_MS);
    struct str *names = arena_alloc(arena, countof(option->older) * sizeof *names);
    for (size_t i = 0; i < countof(option->older); i++)
        names[i] = str_of(option->older[i]);

    return (struct describe_configs_request_resource){
        RESOURCE_BROKER, arena_printf(arena, "%d", broker), {names, countof(option->older)}};
}

/* ---- values ---- */

static const described *find_config(const struct describe_configs_response_result *result, const char *name)
{
    for (int32_t i = 0; result && !result->error_code && i < result->configs.count; i++)
        if (str_is(result->configs.items[i].name, name))
            return &result->configs.items[i];
    return NULL;
}

static int64_t unit_of(const struct topic_option *option, struct str name)
{
    for (size_t i = 0; i < countof(option->older); i++)
        if (option->older[i] && str_is(name, option->older[i]))
            return option->older_unit[i];
    return 1;
}

/* What holds once the value from this source is gone. */
static struct value fallback_of(const described *config, enum setting_source source,
                                const struct describe_configs_response_result *broker)
{
    const struct topic_option *option = topic_option(config->name);

    for (int32_t i = 0; i < config->synonyms.count; i++) {
        const struct describe_configs_response_synonym *synonym = &config->synonyms.items[i];
        if (synonym->source > (int8_t)source)
            return (struct value){synonym->value, unit_of(option, synonym->name)};
    }

    for (size_t i = 0; i < countof(option->older) && option->older[i]; i++) {
        const described *older = find_config(broker, option->older[i]);
        if (older && older->value.size >= 0)
            return (struct value){older->value, option->older_unit[i]};
    }
    return (struct value){STR_NULL, 1};
}

static struct value value_after(const config_changes *changes, enum retention_key key,
                                const described *config,
                                const struct describe_configs_response_result *broker)
{
    const struct incremental_alter_configs_request_config *change = change_of(changes, key);
    enum setting_source source = source_of(changes);
    bool is_overridden = config->config_source == SETTING_TOPIC && source != SETTING_TOPIC;
    bool is_absent = change && change->value.size < 0 && config->config_source > (int8_t)SETTING_ALL_BROKERS;

    if (!change || is_overridden || is_absent)
        return (struct value){config->value, 1};
    return change->value.size >= 0 ? (struct value){change->value, 1} : fallback_of(config, source, broker);
}

static bool parse_limit(struct value value, int64_t *limit)
{
    char text[VALUE_TEXT], *end;
    text_join(text, sizeof text, value.text, "");

    long long number = strtoll(text, &end, 10);
    if (end == text || end[strspn(end, " \t\r\n")])
        return false;

    if (number < 0 || __builtin_mul_overflow(number, value.unit, limit))
        *limit = -1;
    return true;
}

/* false: the cluster rejects one of the values. */
static bool parse_policy(const struct value values[KEYS], struct policy *policy)
{
    char text[VALUE_TEXT];
    const char *at = text;
    bool deletes = false;
    struct str item;

    *policy = (struct policy){0};
    text_join(text, sizeof text, values[KEY_POLICY].text, "");
    while (list_next(&at, &item)) {
        if (!str_is(item, "delete") && !str_is(item, "compact"))
            return false;
        deletes |= str_is(item, "delete");
        policy->compacts |= str_is(item, "compact");
    }

    if (!parse_limit(values[KEY_MS], &policy->ms) || !parse_limit(values[KEY_BYTES], &policy->bytes))
        return false;
    if (!deletes)
        policy->ms = policy->bytes = -1;
    return true;
}

static int64_t if_stricter(int64_t before, int64_t after)
{
    return before < 0 || after < before ? after : -1;
}

bool retention_effect_of(const config_changes *changes, const struct describe_configs_response_result *topic,
                         const struct describe_configs_response_result *broker,
                         struct retention_effect *effect)
{
    struct value old_values[KEYS], new_values[KEYS];
    struct policy before, after;
    *effect = (struct retention_effect){.ms = -1, .bytes = -1};

    for (enum retention_key key = 0; key < KEYS; key++) {
        const described *config = find_config(topic, key_names[key]);
        if (!config || config->value.size < 0)
            return false;

        old_values[key] = (struct value){config->value, 1};
        new_values[key] = value_after(changes, key, config, broker);
        if (new_values[key].text.size < 0)
            return false;
    }

    if (!parse_policy(old_values, &before))
        return false;
    if (!parse_policy(new_values, &after))
        return true;

    const described *tiered = find_config(topic, TIERED_KEY);
    *effect = (struct retention_effect){.ms = if_stricter(before.ms, after.ms),
                                        .bytes = if_stricter(before.bytes, after.bytes),
                                        .compacts = after.compacts && !before.compacts,
                                        .was_compacted = before.compacts,
                                        .is_tiered = tiered && str_is_any_case(tiered->value, "true")};
    return true;
}

/* A topic whose iceberg.enable is set, also to false, may have a table. */
int64_t retention_of_table(const config_changes *changes,
                           const struct describe_configs_response_result *topic)
{
    const struct incremental_alter_configs_request_config *change = find_change(changes, TABLE_RETENTION);
    const described *enable = find_config(topic, TABLE_ENABLE), *old = find_config(topic, TABLE_RETENTION);
    int64_t before = -1, after = -1;
    if (!change || !old || !enable || enable->config_source != SETTING_TOPIC)
        return -1;

    bool is_valid = parse_limit((struct value){old->value, 1}, &before) &&
                    parse_limit((struct value){change->value, 1}, &after) && after >= TABLE_RETENTION_MS_MIN;
    return is_valid ? if_stricter(before, after) : -1;
}
