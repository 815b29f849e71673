/* retention.c - see retention.h. */
#include "broker/front/operations/retention.h"

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/settings.h"
#include "broker/base/metadata/tables.h"

#include <stdlib.h>

#define TIERED_KEY "remote.storage.enable"
#define DELETE_ON_DISABLE_KEY "remote.log.delete.on.disable"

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
                                                                        const char *topic_key)
{
    const char *broker_key = topic_option(str_of(topic_key))->broker_name;
    if (changes->resource_type == RESOURCE_TOPIC)
        return find_change(changes, topic_key);
    return changes->resource_type == RESOURCE_BROKER && broker_key ? find_change(changes, broker_key) : NULL;
}

static bool is_true(struct str value)
{
    return str_is_any_case(str_trim(value), "true");
}

static bool may_switch_off(const config_changes *changes, const char *topic_key)
{
    return change_of(changes, topic_key) && !is_true(change_of(changes, topic_key)->value);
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
        if (change_of(changes, key_names[key]) && !str_is(change_of(changes, key_names[key])->value, "-1"))
            return true;
    if (may_switch_off(changes, TIERED_KEY) || may_switch_off(changes, BACKUP_ENABLE))
        return true;
    return changes->resource_type == RESOURCE_TOPIC && find_change(changes, TABLE_RETENTION);
}

bool retention_needs_broker(const config_changes *changes)
{
    return change_of(changes, key_names[KEY_MS]) && change_of(changes, key_names[KEY_MS])->value.size < 0;
}

/* ---- the queries ---- */

struct describe_configs_request_resource retention_topic_query(struct arena *arena, struct str topic)
{
    static const char *const others[] = {TIERED_KEY, DELETE_ON_DISABLE_KEY, BACKUP_ENABLE, TABLE_ENABLE,
                                         TABLE_RETENTION};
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

static struct value value_after(const config_changes *changes, const char *key, const described *config,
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

static bool is_on(const struct describe_configs_response_result *topic, const char *key)
{
    const described *config = find_config(topic, key);
    return config && is_true(config->value);
}

/* These configs are false unless something sets them. A value that is no boolean changes nothing. */
static bool will_be_on(const config_changes *changes, const struct describe_configs_response_result *topic,
                       const char *key)
{
    const described *config = find_config(topic, key);
    struct str value = config ? value_after(changes, key, config, NULL).text : STR_NULL;
    if (value.size < 0 || str_is_any_case(str_trim(value), "false"))
        return false;
    return is_true(value) || is_on(topic, key);
}

/* A tiered topic has no backup besides its remote segments, and an internal one no config for it. */
static void add_remote_effects(const config_changes *changes,
                               const struct describe_configs_response_result *topic,
                               struct retention_effect *effect)
{
    effect->is_tiered = is_on(topic, TIERED_KEY);
    effect->drops_remote = effect->is_tiered && !will_be_on(changes, topic, TIERED_KEY) &&
                           will_be_on(changes, topic, DELETE_ON_DISABLE_KEY);

    bool has_backup =
        is_on(topic, BACKUP_ENABLE) && !effect->is_tiered && !topic_is_internal(topic->resource_name);
    effect->drops_backup = has_backup && !will_be_on(changes, topic, BACKUP_ENABLE);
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
        new_values[key] = value_after(changes, key_names[key], config, broker);
        if (new_values[key].text.size < 0)
            return false;
    }

    if (!parse_policy(old_values, &before))
        return false;
    if (!parse_policy(new_values, &after))
        return true;

    *effect = (struct retention_effect){.ms = if_stricter(before.ms, after.ms),
                                        .bytes = if_stricter(before.bytes, after.bytes),
                                        .compacts = after.compacts && !before.compacts,
                                        .was_compacted = before.compacts};
    add_remote_effects(changes, topic, effect);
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
