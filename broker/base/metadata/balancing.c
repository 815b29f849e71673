/* balancing.c - see balancing.h. */
#include "broker/base/metadata/balancing.h"

#include "broker/base/metadata/fields.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define PREFIX "balancer."
#define CONFLUENT "confluent."

enum { THROTTLE_NONE = -1, THROTTLE_DEFAULT = -2 };

/* ---- configs ---- */

static bool has_prefix(struct str key, struct str prefix)
{
    return key.size > prefix.size && memcmp(key.data, prefix.data, (size_t)prefix.size) == 0;
}

bool is_balancer_config(struct str key)
{
    return (has_prefix(key, STR(PREFIX)) || has_prefix(key, STR(CONFLUENT PREFIX))) && broker_option(key);
}

/* Confluent's balancer runs on a broker, so its users' files have these keys on the wrong nodes. */
bool balancer_config_ignores(const struct config *config, const char *name, struct buf *why)
{
    const char *roles = config_text(config, "process.roles");
    if (!has_prefix(str_of(name), STR(CONFLUENT PREFIX)))
        return false;

    const char *own = name + strlen(CONFLUENT);
    if (config_given(config, own))
        buf_printf(why, "%s is set too, and counts instead", own);
    else if (roles && !strstr(roles, "controller") && strcmp(own, PREFIX "throttle.bytes.per.second") != 0)
        buf_printf(why, "the balancer runs on the active controller; set this in the controllers' files");
    else
        return false;
    return true;
}

/* An older release has stored any value under these names, so each is checked again. */
static const char *valid_value(const struct settings *settings, enum setting_source source, const char *name)
{
    const char *value = broker_setting_from(settings, source, name);
    struct buf why = {0};
    bool is_valid = value && option_check(config_option(settings->config, name), str_of(value), &why);

    buf_free(&why);
    return is_valid ? value : NULL;
}

static const char *value_of(const struct settings *settings, const char *name, bool has_alias)
{
    static const enum setting_source sources[] = {SETTING_ALL_BROKERS, SETTING_STATIC};
    char alias[OPTION_NAME_MAX];
    snprintf(alias, sizeof alias, CONFLUENT "%s", name);

    for (size_t i = 0; i < countof(sources); i++) {
        const char *value = valid_value(settings, sources[i], name);
        if (!value && has_alias)
            value = valid_value(settings, sources[i], alias);
        if (value)
            return value;
    }
    return broker_setting_from(settings, SETTING_DEFAULT, name);
}

static int64_t throttle_of(const struct settings *settings)
{
    const struct option *option = config_option(settings->config, PREFIX "throttle.bytes.per.second");
    int64_t rate = fields_number(value_of(settings, option->name, true));

    if (rate == THROTTLE_DEFAULT)
        return fields_number(option->value);
    return rate == THROTTLE_NONE || rate > option->min ? rate : option->min;
}

struct balancer_settings balancer_settings_of(const struct settings *settings)
{
    const char *trigger = value_of(settings, PREFIX "heal.uneven.load.trigger", true);
    return (struct balancer_settings){
        .is_enabled = strcasecmp(value_of(settings, PREFIX "enable", true), "true") == 0,
        .evens_any_load = strcmp(trigger, "ANY_UNEVEN_LOAD") == 0,
        .threshold_ms = fields_number(value_of(settings, PREFIX "heal.broker.failure.threshold.ms", true)),
        .rack_threshold_ms =
            fields_number(value_of(settings, PREFIX "heal.rack.failure.threshold.ms", false)),
        .uneven_bytes_min = fields_number(value_of(settings, PREFIX "uneven.min.bytes", false)),
        .throttle_bytes = throttle_of(settings),
        .disk_load_max = strtod(value_of(settings, PREFIX "disk.max.load", true), NULL),
        .moves_max = (int32_t)fields_number(value_of(settings, PREFIX "max.moves.per.broker", false)),
        .excluded_names = value_of(settings, PREFIX "exclude.topic.names", true),
        .excluded_prefixes = value_of(settings, PREFIX "exclude.topic.prefixes", true)};
}

/* ---- reassignments ---- */

const char *move_reason_name(enum move_reason reason)
{
    static const char *const names[MOVE_REASONS] = {"manual", "repair", "remove", "replication",
                                                    "disk",   "rack",   "balance"};
    verify(reason < MOVE_REASONS);
    return names[reason];
}

struct id_list meta_target(const struct meta_partition *partition)
{
    struct id_list target = partition->replicas;
    for (int32_t i = 0; i < partition->removing.count; i++)
        ids_remove(&target, partition->removing.ids[i]);
    return target;
}

/* The stored order only sorts, so a wrong one can neither add a replica nor drop one. */
struct id_list meta_origin(const struct meta_partition *partition)
{
    const struct id_list *replicas = &partition->replicas;
    struct id_list origin = {0};

    for (int32_t i = 0; i < partition->former_count; i++)
        if (partition->former_order[i] < replicas->count)
            ids_add(&origin, replicas->ids[partition->former_order[i]]);
    for (int32_t i = 0; i < replicas->count; i++)
        ids_add(&origin, replicas->ids[i]);

    for (int32_t i = 0; i < partition->adding.count; i++)
        ids_remove(&origin, partition->adding.ids[i]);
    return origin;
}

/* ---- marks ---- */

bool image_has_balancer_flag(const struct image *image, const char *key)
{
    return image_config(image, RESOURCE_BALANCER, STR(""), key) != NULL;
}

int32_t image_wanted_factor(const struct image *image, struct str topic)
{
    const char *text = image_config(image, RESOURCE_BALANCER, topic, BALANCER_FACTOR);
    int32_t factor;
    return text && item_number(str_of(text), &factor) && factor <= REPLICAS_MAX ? factor : 0;
}

bool image_has_balancer_marks(const struct image *image)
{
    const struct image_broker *broker;
    const struct config_set *set;
    const struct topic *topic;

    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        if (broker->info.removing || broker->info.repairs_held_until_ms)
            return true;
    for (size_t at = 0; map_next(&image->configs, &at, &set);)
        if (set->type == RESOURCE_BALANCER)
            return true;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (topic->partitions[i].move_reason != MOVE_MANUAL)
                return true;
    return false;
}
