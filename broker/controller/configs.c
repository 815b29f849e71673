/* configs.c - settings that are changed while the cluster runs (KIP-226, KIP-339). */
#include "broker/controller/roster.h"
#include "broker/telemetry/subscriptions.h"
#include "common/providers.h"

#include <stdio.h>
#include <stdlib.h>

enum { OP_SET, OP_DELETE, OP_APPEND, OP_SUBTRACT };

/* Removed in Kafka 4, but tools of older versions still send them. */
static const char *const retired[] = {"message.format.version", "message.downconversion.enable",
                                      "message.timestamp.difference.max.ms"};

static bool is_retired(struct str key)
{
    for (size_t i = 0; i < countof(retired); i++)
        if (str_is(key, retired[i]))
            return true;
    return false;
}

void controller_tell_retired(struct controller *controller, struct str topic, struct str key)
{
    for (size_t i = 0; i < countof(retired); i++)
        if (str_is(key, retired[i]) && !(controller->retired_told & 1u << i)) {
            controller->retired_told |= 1u << i;
            log_event(controller->logger, LOG_WARN, "controller",
                      "dropped a setting that Kafka 4 no longer has", "setting=%s topic=%.*s", retired[i],
                      STR_ARG(topic));
        }
}

int16_t controller_check_topic_config(struct str key, struct str value, struct buf *why)
{
    const struct topic_option *option = topic_option(key);
    if (is_retired(key))
        return KE_NONE;
    if (!option) {
        buf_printf(why, "Unknown topic config name: %.*s", STR_ARG(key));
        return KE_INVALID_CONFIG;
    }
    if (value.size < 0) {
        buf_printf(why, "Null value not supported for topic configs: %.*s", STR_ARG(key));
        return KE_INVALID_CONFIG;
    }
    if (!option_check(&option->option, value, why))
        return KE_INVALID_CONFIG;
    return KE_NONE;
}

static int16_t check_group_config(const struct config *config, struct str key, struct str value,
                                  struct buf *why)
{
    static const struct {
        const char *name, *min, *max;
    } limits[] = {{"consumer.session.timeout.ms", "group.consumer.min.session.timeout.ms",
                   "group.consumer.max.session.timeout.ms"},
                  {"consumer.heartbeat.interval.ms", "group.consumer.min.heartbeat.interval.ms",
                   "group.consumer.max.heartbeat.interval.ms"},
                  {"consumer.assignment.interval.ms", "group.consumer.min.assignment.interval.ms",
                   "group.consumer.max.assignment.interval.ms"},
                  {"share.session.timeout.ms", "group.share.min.session.timeout.ms",
                   "group.share.max.session.timeout.ms"},
                  {"share.heartbeat.interval.ms", "group.share.min.heartbeat.interval.ms",
                   "group.share.max.heartbeat.interval.ms"},
                  {"share.assignment.interval.ms", "group.share.min.assignment.interval.ms",
                   "group.share.max.assignment.interval.ms"},
                  {"streams.session.timeout.ms", "group.streams.min.session.timeout.ms",
                   "group.streams.max.session.timeout.ms"},
                  {"streams.heartbeat.interval.ms", "group.streams.min.heartbeat.interval.ms",
                   "group.streams.max.heartbeat.interval.ms"},
                  {"streams.assignment.interval.ms", "group.streams.min.assignment.interval.ms",
                   "group.streams.max.assignment.interval.ms"},
                  {"streams.num.standby.replicas", NULL, "group.streams.max.standby.replicas"},
                  {"share.record.lock.duration.ms", "group.share.min.record.lock.duration.ms",
                   "group.share.max.record.lock.duration.ms"},
                  {"share.delivery.count.limit", "group.share.min.delivery.count.limit",
                   "group.share.max.delivery.count.limit"},
                  {"share.partition.max.record.locks", "group.share.min.partition.max.record.locks",
                   "group.share.max.partition.max.record.locks"}};
    const struct topic_option *option = group_option(key);
    if (!option)
        buf_printf(why, "Unknown group config name: %.*s", STR_ARG(key));
    if (!option || !option_check(&option->option, value, why))
        return KE_INVALID_CONFIG;
    char text[64];
    snprintf(text, sizeof text, "%.*s", STR_ARG(value));
    int64_t number = strtoll(text, NULL, 10);
    if (str_is(key, "share.auto.offset.reset") && !share_reset_parse(text, &number)) {
        buf_printf(why,
                   "Invalid value %s for configuration share.auto.offset.reset: Invalid value `%s` for "
                   "configuration share.auto.offset.reset. The value must be either 'earliest', 'latest' or "
                   "of the format 'by_duration:<PnDTnHnMn.nS>'.",
                   text, text);
        return KE_INVALID_CONFIG;
    }
    for (size_t i = 0; i < countof(limits); i++) {
        if (!str_is(key, limits[i].name))
            continue;
        const char *broken = limits[i].min && number < config_int(config, limits[i].min) ? limits[i].min
                             : number > config_int(config, limits[i].max)                ? limits[i].max
                                                                                         : NULL;
        if (!broken)
            continue;
        buf_printf(why, "%s: %lld is beyond %s, which is %lld", limits[i].name, (long long)number, broken,
                   (long long)config_int(config, broken));
        return KE_INVALID_CONFIG;
    }
    return KE_NONE;
}

/* What would be taken and have no effect, or stop groups for weeks. */
static int16_t check_broker_value(const struct controller *controller, struct str name, struct str key,
                                  struct str value, struct buf *why)
{
    const struct option *option = broker_option(key);
    for (int32_t i = 0; i < key.size; i++)
        if (key.data[i] >= 'A' && key.data[i] <= 'Z') {
            buf_printf(why, "%.*s: a listener is named in lower case here.", STR_ARG(key));
            return KE_INVALID_CONFIG;
        }
    if (str_is(key, "min.insync.replicas") && !str_empty(name) &&
        image_feature(controller->image, "eligible.leader.replicas.version") > 0) {
        buf_printf(why, "Broker-level min.insync.replicas cannot be altered while ELR is enabled.");
        return KE_INVALID_CONFIG;
    }
    if (!option_check(option, value, why) ||
        (str_is(key, "log.retention.ms") && !retention_check(value, why)))
        return KE_INVALID_CONFIG;
    if (!text_ends_with(option->name, ".assignment.interval.ms"))
        return KE_NONE;
    struct str own = str_of(option->name + strlen("group."));
    return group_option(own) ? check_group_config(controller->settings.config, own, value, why) : KE_NONE;
}

/* `name`: of the broker; empty: all of them. */
static int16_t check_broker_config(const struct controller *controller, struct str name, struct str key,
                                   struct str value, struct buf *why)
{
    const struct option *option = broker_option(key);
    if (!option) {
        buf_printf(why, "Unknown broker config name: %.*s", STR_ARG(key));
        return KE_INVALID_CONFIG;
    }
    if (!option_is_dynamic(option)) {
        buf_printf(why, "Cannot update these configs dynamically: %.*s", STR_ARG(key));
        return KE_INVALID_REQUEST;
    }
    if (strncmp(option->name, "ssl.", 4) == 0 && !option_is_key(key)) {
        buf_printf(why,
                   "These security configs can be dynamically updated only per-listener using the listener "
                   "prefix: %.*s",
                   STR_ARG(key));
        return KE_INVALID_REQUEST;
    }
    if ((option_is_key(key) || str_is(key, "cordoned.log.dirs")) && str_empty(name)) {
        buf_printf(why,
                   "Cannot update these configs at default cluster level, broker id must be specified: %.*s",
                   STR_ARG(key));
        return KE_INVALID_REQUEST;
    }
    if (str_is(key, "cordoned.log.dirs") &&
        image_feature(controller->image, "metadata.version") < METADATA_CORDONS) {
        buf_printf(why, "cordoned.log.dirs needs metadata.version %d; see kafka-features upgrade",
                   METADATA_CORDONS);
        return KE_INVALID_CONFIG;
    }
    if (providers_are_meant(config_text(controller->settings.config, "config.providers"), value)) {
        buf_printf(why, "%.*s: " PROVIDERS_TOO_LATE, STR_ARG(key));
        return KE_INVALID_CONFIG;
    }
    return value.size < 0 ? KE_NONE : check_broker_value(controller, name, key, value, why);
}

/* Which clients a subscription means. */
static bool check_match(struct str value, struct buf *why)
{
    char *text = mem_copy_text(value.data, (size_t)value.size);
    struct client_match match;
    bool good = client_match_parse(text, &match, why);
    if (good)
        client_match_free(&match);
    mem_free(text);
    return good;
}

static int16_t check_metrics_config(struct str key, struct str value, struct buf *why)
{
    const struct option *option = metrics_option(key);
    if (!option) {
        buf_printf(why, "Unknown client metrics configuration: %.*s", STR_ARG(key));
        return KE_INVALID_REQUEST;
    }
    if (value.size >= 0 && !option_check(option, value, why)) {
        if (str_is(key, "interval.ms") && value.size > 0 && value.data[0] >= '0' && value.data[0] <= '9') {
            why->size = 0;
            buf_printf(
                why, "Invalid value %.*s for interval.ms, interval must be between 100 and 3600000 (1 hour)",
                STR_ARG(value));
        }
        return KE_INVALID_REQUEST;
    }
    return !str_is(key, "match") || value.size < 0 || check_match(value, why) ? KE_NONE : KE_INVALID_CONFIG;
}

static int16_t check_resource(const struct controller *controller, int32_t type, struct str name,
                              struct buf *why)
{
    switch (type) {
    case RESOURCE_TOPIC:
        if (image_topic(controller->image, name))
            return KE_NONE;
        if (topic_name_fault(name)) {
            buf_printf(why, "%s", topic_name_fault(name));
            return str_empty(name) ? KE_INVALID_REQUEST : KE_INVALID_TOPIC_EXCEPTION;
        }
        buf_printf(why, "The topic '%.*s' does not exist.", STR_ARG(name));
        return KE_UNKNOWN_TOPIC_OR_PARTITION;
    case RESOURCE_BROKER: {
        int32_t id;
        if (str_empty(name))
            return KE_NONE;
        if (name.size >= 16 || !item_number(name, &id)) {
            buf_printf(why, "'%.*s' is not the number of a broker.", STR_ARG(name));
            return KE_INVALID_REQUEST;
        }
        /* What one has left behind can be taken away. */
        if (image_broker(controller->image, id) || ids_has(&controller->voters, id) ||
            roster_has(controller->image, id) || image_config_set(controller->image, type, name))
            return KE_NONE;
        buf_printf(why, "No node with id %d found.", id);
        return KE_BROKER_ID_NOT_REGISTERED;
    }
    case RESOURCE_GROUP:
        if (name.size > 0 && name.size < 250 && !str_has_nul(name))
            return KE_NONE;
        buf_printf(why, "A group's name has 1 to 249 bytes here, and no NUL.");
        return KE_INVALID_REQUEST;
    case RESOURCE_CLIENT_METRICS:
        if (name.size > 0 && name.size < 250 && !str_has_nul(name))
            return KE_NONE;
        buf_printf(why, "Subscription name can't be empty, or longer than 249 bytes");
        return KE_INVALID_REQUEST;
    default: buf_printf(why, "Resources of type %d have no settings here.", type); return KE_INVALID_REQUEST;
    }
}

static int16_t check_value(const struct controller *controller, int32_t type, struct str name, struct str key,
                           struct str value, struct buf *why)
{
    if (value.size > INT16_MAX) { /* A list can grow beyond what messages carry. */
        buf_printf(why, "%.*s: the value would have %d characters; %d are the most", STR_ARG(key), value.size,
                   INT16_MAX);
        return KE_INVALID_CONFIG;
    }
    if (str_has_nul(value)) {
        buf_printf(why, "%.*s: the value has a NUL in it", STR_ARG(key));
        return KE_INVALID_CONFIG;
    }
    switch (type) {
    case RESOURCE_TOPIC: return controller_check_topic_config(key, value, why);
    case RESOURCE_GROUP: return check_group_config(controller->settings.config, key, value, why);
    case RESOURCE_CLIENT_METRICS: return check_metrics_config(key, value, why);
    default: return check_broker_config(controller, name, key, value, why);
    }
}

void controller_set_config(struct controller *controller, int32_t type, struct str name, struct str key,
                           struct str value)
{
    const struct topic_option *topic = type == RESOURCE_TOPIC ? topic_option(key) : NULL;
    const struct option *option = topic                     ? &topic->option
                                  : type == RESOURCE_BROKER ? broker_option(key)
                                                            : NULL;
    if (option && option_is_inert(option) && value.size >= 0)
        log_event(controller->logger, LOG_INFO, "config", "accepted, but it has no effect here",
                  "setting=%.*s of=\"%.*s\"", STR_ARG(key), STR_ARG(name));
    struct meta_record record = {.type = META_CONFIG};
    record.config.type = type;
    record.config.name = name;
    record.config.key = key;
    record.config.value = value;
    controller_decide(controller, &record);
}

/* The list with the items added, unless they are there, or taken out. */
static struct str edit_list(const char *now, const char *items, bool add, struct arena *arena)
{
    struct buf out = {0};
    struct map known = {0}; /* What is there; or what has to go. */
    struct str item;
    while (!add && list_next(&items, &item))
        map_put_str(&known, item, &known);
    while (list_next(&now, &item)) {
        if (!add && map_get_str(&known, item))
            continue;
        buf_printf(&out, "%s%.*s", out.size ? "," : "", STR_ARG(item));
        if (add)
            map_put_str(&known, item, &known);
    }
    while (add && list_next(&items, &item))
        if (!map_put_str(&known, item, &known))
            buf_printf(&out, "%s%.*s", out.size ? "," : "", STR_ARG(item));
    struct str text = arena_str(arena, (struct str){(char *)out.data, (int32_t)out.size});
    map_free(&known);
    buf_free(&out);
    return text;
}

/* NULL: there is none of this name. */
static const struct option *option_of(int32_t type, struct str key)
{
    const struct topic_option *owned = type == RESOURCE_TOPIC   ? topic_option(key)
                                       : type == RESOURCE_GROUP ? group_option(key)
                                                                : NULL;
    return owned                             ? &owned->option
           : type == RESOURCE_BROKER         ? broker_option(key)
           : type == RESOURCE_CLIENT_METRICS ? metrics_option(key)
                                             : NULL;
}

struct str controller_plain_value(int32_t type, struct str key, struct str value, struct arena *arena)
{
    const struct option *option = option_of(type, key);
    if (!option || option->type == OPTION_PASSWORD || value.size > INT16_MAX || str_has_nul(value))
        return value;
    while (value.size > 0 && (uint8_t)value.data[0] <= ' ')
        value = (struct str){value.data + 1, value.size - 1};
    while (value.size > 0 && (uint8_t)value.data[value.size - 1] <= ' ')
        value.size--;
    if (option->type == OPTION_BOOLEAN)
        return str_is_any_case(value, "true")    ? STR("true")
               : str_is_any_case(value, "false") ? STR("false")
                                                 : value;
    return option->type == OPTION_LIST && option->choices && value.size > 0
               ? edit_list("", arena_str(arena, value).data, true, arena)
               : value;
}

struct change {
    struct str key, value;
    int8_t operation;
};

/* What the resource has of this list; its default when nothing was set. */
static const char *list_now(const struct controller *controller, int32_t type, struct str name,
                            const struct option *option, char number[NUMBER_TEXT])
{
    const char *set = image_config(controller->image, type, name, option->name);
    if (set)
        return set;
    return type == RESOURCE_TOPIC ? topic_setting(&controller->settings, name, option->name, number)
                                  : option->value;
}

/* Makes the new value of what is to change, and checks it. */
static int16_t prepare(const struct controller *controller, int32_t type, struct str name,
                       struct change *change, struct arena *arena, struct buf *why)
{
    if (change->operation == OP_DELETE) {
        change->value = STR_NULL;
        return KE_NONE;
    }
    if (change->value.size < 0 || change->operation < OP_SET || change->operation > OP_SUBTRACT) {
        if (change->value.size < 0)
            buf_printf(why, "Null value not supported for : %.*s", STR_ARG(change->key));
        else
            buf_printf(why, "Unknown operations type %d", change->operation);
        return KE_INVALID_REQUEST;
    }
    if (change->operation != OP_SET) {
        /* Kafka does not take the lists of subscriptions for such here. */
        const struct option *option = type == RESOURCE_CLIENT_METRICS ? NULL : option_of(type, change->key);
        if (!option || option->type != OPTION_LIST) {
            buf_printf(why, "Can't %s to key %.*s because its type is not LIST.",
                       change->operation == OP_APPEND ? "append" : "subtract", STR_ARG(change->key));
            return KE_INVALID_CONFIG;
        }
        char number[NUMBER_TEXT];
        change->value =
            edit_list(list_now(controller, type, name, option, number), arena_str(arena, change->value).data,
                      change->operation == OP_APPEND, arena);
    }
    change->value = controller_plain_value(type, change->key, change->value, arena);
    return check_value(controller, type, name, change->key, change->value, why);
}

static int16_t check_right(const struct controller *controller, int32_t type, struct str name,
                           struct buf *why)
{
    bool topic = type == RESOURCE_TOPIC, group = type == RESOURCE_GROUP;
    enum acl_resource resource = topic ? ACL_TOPIC : group ? ACL_GROUP : ACL_CLUSTER;
    if (controller_may(controller, ACL_ALTER_CONFIGS, resource, topic || group ? name : ACL_CLUSTER_NAME))
        return KE_NONE;
    buf_printf(why, "%s authorization failed.", topic ? "Topic" : group ? "Group" : "Cluster");
    return topic   ? KE_TOPIC_AUTHORIZATION_FAILED
           : group ? KE_GROUP_AUTHORIZATION_FAILED
                   : KE_CLUSTER_AUTHORIZATION_FAILED;
}

/* To delete what is not there leaves no trace: it could be anything, a million times. */
static bool is_idle(const struct controller *controller, int32_t type, struct str name,
                    const struct change *change)
{
    const struct config_set *set = image_config_set(controller->image, type, name);
    return is_retired(change->key) ||
           (change->operation == OP_DELETE && !(set && map_get_str(&set->values, change->key)));
}

enum { KEYS_MOST = 1000 }; /* Of one resource. A broker's can name any listener. */

static int16_t check_room(const struct controller *controller, int32_t type, struct str name,
                          const struct change *changes, int32_t count, struct buf *why)
{
    const struct config_set *set = image_config_set(controller->image, type, name);
    size_t more = 0;
    for (int32_t i = 0; i < count; i++)
        more += changes[i].operation != OP_DELETE && !(set && map_get_str(&set->values, changes[i].key));
    bool many = more > 0 && more + (set ? set->values.count : 0) > KEYS_MOST;
    if (!many && !controller_is_full(controller))
        return KE_NONE;
    buf_printf(why, "%s", many ? "There are not so many settings." : TOO_MUCH_TEXT);
    return many ? KE_INVALID_REQUEST : KE_POLICY_VIOLATION;
}

static struct str own_after(const struct controller *controller, int32_t type, struct str name,
                            const char *key, const struct change *changes, int32_t count)
{
    struct str value = str_of(image_config(controller->image, type, name, key));
    for (int32_t i = 0; i < count; i++)
        if (str_is(changes[i].key, key))
            value = changes[i].value;
    return value;
}

/* What this broker, or all of them, would have. NULL: nothing is said. */
static struct str value_after(const struct controller *controller, struct str name, const char *key,
                              const struct change *changes, int32_t count)
{
    struct str value = own_after(controller, RESOURCE_BROKER, name, key, changes, count);
    if (value.size < 0 && !str_empty(name))
        value = str_of(image_config(controller->image, RESOURCE_BROKER, STR(""), key));
    return value.size < 0 ? str_of(config_given(controller->settings.config, key)) : value;
}

/* Nobody could come in to take it back. */
static int16_t check_door(const struct controller *controller, struct str name, const struct change *changes,
                          int32_t count, struct buf *why)
{
    int32_t most;
    struct str said = value_after(controller, name, "max.connections.per.ip", changes, count);
    if (said.size < 0 || !item_number(said, &most) || most > 0 ||
        !str_empty(value_after(controller, name, "max.connections.per.ip.overrides", changes, count)))
        return KE_NONE;
    buf_printf(why, "max.connections.per.ip can be set to zero only if max.connections.per.ip.overrides "
                    "property is set.");
    return KE_INVALID_REQUEST;
}

/* Nothing of a resource changes unless everything that is asked of it is right. */
static int16_t change_resource(struct controller *controller, int32_t type, struct str name,
                               struct change *changes, int32_t count, bool validate_only, struct arena *arena,
                               struct buf *why)
{
    struct map seen = {0};
    int16_t error = check_right(controller, type, name, why);
    if (!error)
        error = check_resource(controller, type, name, why);
    if (!error)
        error = check_room(controller, type, name, changes, count, why);
    for (int32_t i = 0; i < count && !error; i++) {
        bool again = map_put_str(&seen, changes[i].key, changes) != NULL;
        if (again)
            buf_printf(why, "Error due to duplicate config keys: %.*s", STR_ARG(changes[i].key));
        error = again ? KE_INVALID_REQUEST : prepare(controller, type, name, &changes[i], arena, why);
    }
    map_free(&seen);
    if (!error && type == RESOURCE_BROKER)
        error = check_door(controller, name, changes, count, why);
    if (!error && type == RESOURCE_TOPIC)
        error = controller_check_lags(
            own_after(controller, type, name, "min.compaction.lag.ms", changes, count),
            own_after(controller, type, name, "max.compaction.lag.ms", changes, count), why);
    for (int32_t i = 0; i < count && !error && !validate_only; i++) {
        if (type == RESOURCE_TOPIC && changes[i].operation != OP_DELETE)
            controller_tell_retired(controller, name, changes[i].key);
        if (is_idle(controller, type, name, &changes[i]))
            continue;
        controller_set_config(controller, type, name, changes[i].key, changes[i].value);
        controller->review_due |= str_is(changes[i].key, "min.insync.replicas") ||
                                  str_is(changes[i].key, "unclean.leader.election.enable");
    }
    return error;
}

/* Once, however many settings were changed: it looks at all partitions. */
static void end_changes(struct controller *controller, struct map *named)
{
    map_free(named);
    if (controller->review_due)
        controller_review_leaders(controller);
    controller->review_due = false;
}

/* `times`: how often the request names each resource. Yields this one's number. */
static intptr_t *times_of(struct map *times, int8_t type, struct str name, struct arena *arena)
{
    struct str key = arena_printf(arena, "%d %.*s", type, STR_ARG(name));
    intptr_t *count = map_get_str(times, key);
    if (!count)
        map_put_str(times, key, count = arena_zalloc(arena, sizeof *count));
    return count;
}

static struct str take_text(struct buf *why, struct arena *arena)
{
    struct str text =
        why->size ? arena_str(arena, (struct str){(char *)why->data, (int32_t)why->size}) : STR_NULL;
    buf_free(why);
    return text;
}

void controller_change_configs(struct controller *controller,
                               const struct incremental_alter_configs_request *request, struct arena *arena,
                               struct incremental_alter_configs_response *response)
{
    struct map times = {0};
    wire_array(arena, &response->responses, incremental_alter_configs_response_response,
               request->resources.count);
    for (int32_t r = 0; r < request->resources.count; r++)
        ++*times_of(&times, request->resources.items[r].resource_type,
                    request->resources.items[r].resource_name, arena);
    for (int32_t r = 0; r < request->resources.count; r++) {
        const struct incremental_alter_configs_request_resource *asked = &request->resources.items[r];
        struct incremental_alter_configs_response_response *result = &response->responses.items[r];
        struct change *changes = arena_alloc(arena, (size_t)asked->configs.count * sizeof *changes);
        for (int32_t i = 0; i < asked->configs.count; i++)
            changes[i] = (struct change){asked->configs.items[i].name, asked->configs.items[i].value,
                                         asked->configs.items[i].config_operation};
        struct buf why = {0};
        result->resource_type = asked->resource_type;
        result->resource_name = asked->resource_name;
        if (*times_of(&times, asked->resource_type, asked->resource_name, arena) > 1) {
            result->error_code = KE_INVALID_REQUEST;
            result->error_message = STR("Duplicate resource.");
            continue;
        }
        result->error_code = change_resource(controller, asked->resource_type, asked->resource_name, changes,
                                             asked->configs.count, request->validate_only, arena, &why);
        result->error_message = take_text(&why, arena);
    }
    end_changes(controller, &times);
}

/* The older request states the whole set: what it does not name falls back to its default. */
void controller_alter_configs(struct controller *controller, const struct alter_configs_request *request,
                              struct arena *arena, struct alter_configs_response *response)
{
    struct map times = {0};
    wire_array(arena, &response->responses, alter_configs_response_response, request->resources.count);
    for (int32_t r = 0; r < request->resources.count; r++)
        ++*times_of(&times, request->resources.items[r].resource_type,
                    request->resources.items[r].resource_name, arena);
    for (int32_t r = 0; r < request->resources.count; r++) {
        const struct alter_configs_request_resource *asked = &request->resources.items[r];
        struct alter_configs_response_response *result = &response->responses.items[r];
        result->resource_type = asked->resource_type;
        result->resource_name = asked->resource_name;
        if (*times_of(&times, asked->resource_type, asked->resource_name, arena) > 1) {
            result->error_code = KE_INVALID_REQUEST;
            result->error_message = STR("Duplicate resource.");
            continue;
        }
        const struct config_set *set = /* With more keys it is refused, whatever it has. */
            asked->configs.count > 2 * KEYS_MOST
                ? NULL
                : image_config_set(controller->image, asked->resource_type, asked->resource_name);
        size_t most = (size_t)asked->configs.count + (set ? set->values.count : 0);
        struct change *changes = arena_alloc(arena, most * sizeof *changes);
        int32_t count = 0;
        for (int32_t i = 0; i < asked->configs.count; i++)
            changes[count++] =
                (struct change){asked->configs.items[i].name, asked->configs.items[i].value, OP_SET};
        struct str key;
        char *value;
        for (size_t at = 0; set && map_next_key(&set->values, &at, &key, &value);) {
            bool named = false;
            for (int32_t i = 0; i < asked->configs.count; i++)
                named |= str_eq(asked->configs.items[i].name, key);
            if (!named)
                changes[count++] = (struct change){arena_str(arena, key), STR_NULL, OP_DELETE};
        }
        struct buf why = {0};
        result->error_code = change_resource(controller, asked->resource_type, asked->resource_name, changes,
                                             count, request->validate_only, arena, &why);
        result->error_message = take_text(&why, arena);
    }
    end_changes(controller, &times);
}
