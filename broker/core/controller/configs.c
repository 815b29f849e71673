/*
 * configs.c - settings that are changed while the cluster runs (KIP-226, KIP-339).
 *
 * The order of checks is Kafka's, since it decides which error a client gets: the form of the request
 * (config_request.h), then check_broker() or check_other().
 */
#include "broker/base/config/dynamic_review.h"
#include "broker/base/metadata/copy_lag.h"
#include "broker/base/metadata/dead_letters.h"
#include "broker/core/controller/config_lists.h"
#include "broker/core/controller/config_request.h"
#include "broker/core/controller/controller.h"
#include "broker/core/controller/policy.h"
#include "broker/core/controller/roster.h"

static int16_t check_name(int32_t type, struct str name, struct buf *why)
{
    int32_t id;
    switch (type) {
    case RESOURCE_TOPIC:
        if (!topic_name_fault(name))
            return KE_NONE;
        buf_printf(why, "%s", topic_name_fault(name));
        return str_empty(name) ? KE_INVALID_REQUEST : KE_INVALID_TOPIC_EXCEPTION;
    case RESOURCE_BROKER:
        if (str_empty(name) || (name.size < 16 && item_number(name, &id)))
            return KE_NONE;
        buf_printf(why, "'%.*s' is not a valid broker id.", STR_ARG(name));
        return KE_INVALID_REQUEST;
    case RESOURCE_GROUP:
        if (name.size > 0 && name.size < 250 && !str_has_nul(name))
            return KE_NONE;
        buf_printf(why, "A group name must be 1 to 249 bytes long and contain no NUL character.");
        return KE_INVALID_REQUEST;
    case RESOURCE_CLIENT_METRICS:
        if (name.size > 0 && name.size < 250 && !str_has_nul(name))
            return KE_NONE;
        buf_printf(why, "Subscription name can't be empty, or longer than 249 bytes");
        return KE_INVALID_REQUEST;
    default: buf_printf(why, "Resource type %d does not support configs.", type); return KE_INVALID_REQUEST;
    }
}

static int16_t check_exists(const struct controller *controller, int32_t type, struct str name,
                            struct buf *why)
{
    int32_t id;
    if (type == RESOURCE_TOPIC && !image_topic(controller->image, name)) {
        buf_printf(why, "The topic '%.*s' does not exist.", STR_ARG(name));
        return KE_UNKNOWN_TOPIC_OR_PARTITION;
    }
    /* The configs of a broker that is gone can still be deleted. */
    if (type != RESOURCE_BROKER || !item_number(name, &id) || image_broker(controller->image, id) ||
        ids_has(&controller->voters, id) || roster_has(controller->image, id) ||
        image_config_set(controller->image, type, name))
        return KE_NONE;
    buf_printf(why, "No node with id %d found.", id);
    return KE_BROKER_ID_NOT_REGISTERED;
}

struct str controller_edit_list(const char *list, const char *items, bool append, struct arena *arena)
{
    struct buf out = {0};
    struct map known = {0}; /* What is there; or what has to go. */
    struct str item;
    while (!append && list_next(&items, &item))
        map_put_str(&known, item, &known);
    while (list_next(&list, &item)) {
        if (!append && map_get_str(&known, item))
            continue;
        buf_printf(&out, "%s%.*s", out.size ? "," : "", STR_ARG(item));
        if (append)
            map_put_str(&known, item, &known);
    }
    while (append && list_next(&items, &item))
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
    return option->type == OPTION_LIST && option->choices && value.size > 0 &&
                   !config_list_has_gap(option, value)
               ? controller_edit_list("", arena_str(arena, value).data, true, arena)
               : value;
}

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

/* The changes that a request asks of one resource. */
struct alteration {
    int32_t type;
    struct str name;
    struct config_edit *changes;
    int32_t count;
    bool is_copied; /* By a mirror. */
};

static int16_t check_operations(const struct alteration *asked, struct buf *why)
{
    for (int32_t i = 0; i < asked->count; i++)
        if (asked->changes[i].operation < OP_SET || asked->changes[i].operation > OP_SUBTRACT) {
            buf_printf(why, "Unknown operations type %d", asked->changes[i].operation);
            return KE_INVALID_REQUEST;
        }
    return KE_NONE;
}

/* Gives each change the value that its key would have afterwards: null if it is deleted. */
static int16_t resolve_values(const struct controller *controller, const struct alteration *asked,
                              struct arena *arena, struct buf *why)
{
    int16_t error = check_operations(asked, why);
    for (int32_t i = 0; i < asked->count && !error; i++) {
        struct config_edit *change = &asked->changes[i];
        if (change->operation == OP_APPEND || change->operation == OP_SUBTRACT) {
            /* Kafka takes neither the lists of subscriptions nor those of a listener for such here. */
            const struct option *option =
                asked->type == RESOURCE_CLIENT_METRICS ? NULL : option_of(asked->type, change->key);
            if (!option || option->type != OPTION_LIST ||
                (asked->type == RESOURCE_BROKER && !str_is(change->key, option->name))) {
                buf_printf(why, "Can't %s to key %.*s because its type is not LIST.",
                           change->operation == OP_APPEND ? "append" : "subtract", STR_ARG(change->key));
                return KE_INVALID_CONFIG;
            }
            char number[NUMBER_TEXT];
            while (change->value.size > 0 && change->value.data[change->value.size - 1] == ',')
                change->value.size--; /* Here Kafka drops empty items at the end. */
            if (change->operation == OP_APPEND && config_list_has_gap(option, change->value))
                continue; /* check_values() rejects it. */
            change->value = controller_edit_list(
                list_now(controller, asked->type, asked->name, option, number),
                arena_str(arena, change->value).data, change->operation == OP_APPEND, arena);
        }
        change->value = change->operation == OP_DELETE
                            ? STR_NULL
                            : controller_plain_value(asked->type, change->key, change->value, arena);
    }
    return error;
}

static int16_t check_values(const struct controller *controller, const struct alteration *asked,
                            struct buf *why)
{
    int16_t error = KE_NONE;
    for (int32_t i = 0; i < asked->count && !error; i++)
        if (asked->changes[i].operation != OP_DELETE)
            error = config_value_check(controller, asked->type, asked->name, asked->changes[i].key,
                                       asked->changes[i].value, why);
    return error;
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
                    const struct config_edit *change)
{
    const struct config_set *set = image_config_set(controller->image, type, name);
    return (type == RESOURCE_TOPIC && topic_config_is_retired(change->key)) ||
           (change->operation == OP_DELETE && !(set && map_get_str(&set->values, change->key)));
}

enum { KEYS_MOST = 1000 }; /* Of one resource. A broker's can name any listener. */

static int16_t check_room(const struct controller *controller, int32_t type, struct str name,
                          const struct config_edit *changes, int32_t count, struct buf *why)
{
    const struct config_set *set = image_config_set(controller->image, type, name);
    size_t more = 0;
    for (int32_t i = 0; i < count; i++)
        more += changes[i].operation != OP_DELETE && !(set && map_get_str(&set->values, changes[i].key));
    bool many = more > 0 && more + (set ? set->values.count : 0) > KEYS_MOST;
    if (!many && !controller_is_full(controller))
        return KE_NONE;
    buf_printf(why, "%s", many ? "Too many configs for one resource." : TOO_MUCH_TEXT);
    return many ? KE_INVALID_REQUEST : KE_POLICY_VIOLATION;
}

static struct str own_after(const struct controller *controller, int32_t type, struct str name,
                            const char *key, const struct config_edit *changes, int32_t count)
{
    struct str value = str_of(image_config(controller->image, type, name, key));
    for (int32_t i = 0; i < count; i++)
        if (str_is(changes[i].key, key))
            value = changes[i].value;
    return value;
}

/* What this broker, or all of them, would have. NULL: nothing is said. */
static struct str value_after(const struct controller *controller, struct str name, const char *key,
                              const struct config_edit *changes, int32_t count)
{
    struct str value = own_after(controller, RESOURCE_BROKER, name, key, changes, count);
    if (value.size < 0 && !str_empty(name))
        value = str_of(image_config(controller->image, RESOURCE_BROKER, STR(""), key));
    return value.size < 0 ? str_of(config_given(controller->settings.config, key)) : value;
}

/* Nobody could come in to take it back. */
static int16_t check_door(const struct controller *controller, struct str name,
                          const struct config_edit *changes, int32_t count, struct buf *why)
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

/* Broker configs that depend on the level of a feature. */
static int16_t check_features(const struct controller *controller, const struct alteration *asked,
                              struct buf *why)
{
    for (int32_t i = 0; i < asked->count; i++) {
        struct str key = asked->changes[i].operation == OP_DELETE ? STR_NULL : asked->changes[i].key;
        if (str_is(key, "min.insync.replicas") && !str_empty(asked->name) &&
            image_feature(controller->image, "eligible.leader.replicas.version") > 0) {
            buf_printf(why, "Broker-level min.insync.replicas cannot be altered while ELR is enabled.");
            return KE_INVALID_CONFIG;
        }
        if (str_is(key, "cordoned.log.dirs") &&
            image_feature(controller->image, "metadata.version") < METADATA_CORDONS) {
            buf_printf(why, "cordoned.log.dirs needs metadata.version %d; see kafka-features upgrade",
                       METADATA_CORDONS);
            return KE_INVALID_CONFIG;
        }
    }
    return KE_NONE;
}

/* Of another broker the controller knows the listeners, and takes its own file for the rest. */
static int16_t check_guards(const struct controller *controller, const struct alteration *asked,
                            struct arena *arena, struct buf *why)
{
    const struct config_set *set = image_config_set(controller->image, RESOURCE_BROKER, asked->name);
    struct map after = {0};
    struct dynamic_change change = {
        .file = controller->settings.config, .before = set ? &set->values : NULL, .after = &after};
    struct str key;
    char *value;
    int32_t id;

    if (item_number(asked->name, &id) && id != config_int(change.file, "node.id"))
        change.registered = image_broker(controller->image, id);

    for (size_t at = 0; set && map_next_key(&set->values, &at, &key, &value);)
        map_put_str(&after, key, value);
    for (int32_t i = 0; i < asked->count; i++) {
        const struct config_edit *one = &asked->changes[i];
        if (one->value.size < 0)
            map_remove_str(&after, one->key);
        else
            map_put_str(&after, one->key, (void *)(uintptr_t)arena_str(arena, one->value).data);
    }

    enum err err = dynamic_review_change(&change, why);
    map_free(&after);
    return err ? KE_INVALID_REQUEST : KE_NONE;
}

/* The default that a broker would have for a topic config. The controller takes its own file for the
 * broker's. */
static int64_t topic_default_after(const struct controller *controller, const struct alteration *asked,
                                   const struct topic_option *option)
{
    char number[NUMBER_TEXT];
    struct str value = own_after(controller, RESOURCE_BROKER, asked->name, option->broker_name,
                                 asked->changes, asked->count);
    if (value.size < 0 && !str_empty(asked->name))
        value = str_of(image_config(controller->image, RESOURCE_BROKER, STR(""), option->broker_name));
    if (value.size < 0)
        value = str_of(config_topic_default(controller->settings.config, option, number));
    return config_number(value);
}

static bool sets_key(const struct alteration *asked, const char *key)
{
    for (int32_t i = 0; i < asked->count; i++)
        if (str_is(asked->changes[i].key, key))
            return true;
    return false;
}

/* Only a change of one of its configs is refused, so that a lag in the file cannot block all others. */
static int16_t check_copy_lag(const struct controller *controller, const struct alteration *asked,
                              const struct copy_lag_keys *of_topics, struct buf *why)
{
    const struct topic_option *lag = topic_option(str_of(of_topics->lag));
    const struct topic_option *local = topic_option(str_of(of_topics->local));
    const struct topic_option *total = topic_option(str_of(of_topics->total));
    struct copy_lag_keys keys = {lag->broker_name, local->broker_name, total->broker_name};
    if (!sets_key(asked, keys.lag) && !sets_key(asked, keys.local) && !sets_key(asked, keys.total))
        return KE_NONE;

    struct copy_lag_values values = {.lag = topic_default_after(controller, asked, lag),
                                     .local = topic_default_after(controller, asked, local),
                                     .total = topic_default_after(controller, asked, total)};
    return copy_lag_check(&keys, &values, why) ? KE_NONE : KE_INVALID_REQUEST;
}

/* A Kafka broker validates its configs before it forwards them, so authorization comes late. */
static int16_t check_broker(const struct controller *controller, const struct alteration *asked,
                            struct arena *arena, struct buf *why)
{
    int16_t error = check_name(asked->type, asked->name, why);
    if (!error)
        error = check_exists(controller, asked->type, asked->name, why);
    if (!error)
        error = check_room(controller, asked->type, asked->name, asked->changes, asked->count, why);
    if (!error)
        error = resolve_values(controller, asked, arena, why);
    if (!error)
        error = check_values(controller, asked, why);
    for (size_t i = 0; !error && i < countof(copy_lag_topic_keys); i++)
        error = check_copy_lag(controller, asked, &copy_lag_topic_keys[i], why);
    if (!error)
        error = check_door(controller, asked->name, asked->changes, asked->count, why);
    if (!error)
        error = check_right(controller, asked->type, asked->name, why);
    if (!error)
        error = check_guards(controller, asked, arena, why);
    return error ? error : check_features(controller, asked, why);
}

static int64_t group_number_after(const struct controller *controller, const struct alteration *asked,
                                  const char *key)
{
    struct str value = own_after(controller, RESOURCE_GROUP, asked->name, key, asked->changes, asked->count);
    return value.size < 0 ? group_setting_int(&controller->settings, STR(""), key) : config_number(value);
}

/* Members would time out between two heartbeats. */
static int16_t check_group_sessions(const struct controller *controller, const struct alteration *asked,
                                    struct buf *why)
{
    static const char *const pairs[][2] = {{"consumer.session.timeout.ms", "consumer.heartbeat.interval.ms"},
                                           {"share.session.timeout.ms", "share.heartbeat.interval.ms"},
                                           {"streams.session.timeout.ms", "streams.heartbeat.interval.ms"}};
    for (size_t i = 0; i < countof(pairs); i++) {
        const char *session = pairs[i][0], *heartbeat = pairs[i][1];
        if (!sets_key(asked, session) && !sets_key(asked, heartbeat))
            continue;

        if (group_number_after(controller, asked, session) <=
            group_number_after(controller, asked, heartbeat)) {
            buf_printf(why, "%s must be greater than %s", session, heartbeat);
            return KE_INVALID_CONFIG;
        }
    }
    return KE_NONE;
}

/* A mirror copies the name in any case: without it, the promoted group would drop its rejected records. */
static int16_t check_dead_letters(const struct controller *controller, const struct alteration *asked,
                                  struct buf *why)
{
    struct str name =
        own_after(controller, RESOURCE_GROUP, asked->name, DLQ_TOPIC_NAME, asked->changes, asked->count);
    const char *before = image_config(controller->image, RESOURCE_GROUP, asked->name, DLQ_TOPIC_NAME);
    if (asked->is_copied || str_empty(name) || (before && str_is(name, before)))
        return KE_NONE;

    const char *fault = dead_letter_topic_fault(&controller->settings, name);
    fault = fault ? fault : dead_letter_topic_refusal(&controller->settings, name);
    if (!fault)
        return KE_NONE;

    buf_printf(why, DLQ_TOPIC_NAME ": %.*s cannot take dead letters: %s", STR_ARG(name), fault);
    if (!image_broker(controller->image, controller->settings.node_id))
        buf_printf(why, ". The controller knows only dynamic broker configs, and those in its own file.");
    return KE_INVALID_CONFIG;
}

static struct next_topic altered_topic(const struct controller *controller, const struct alteration *asked)
{
    struct next_topic next = next_topic_of(controller, TOPIC_ALTER_CONFIGS, asked->name);
    next.edits = asked->changes;
    next.edit_count = asked->count;
    return next;
}

/* Kafka's controller authorizes first, and looks last whether a topic exists. */
static int16_t check_other(const struct controller *controller, const struct alteration *asked,
                           struct arena *arena, struct buf *why)
{
    int16_t error = check_right(controller, asked->type, asked->name, why);
    if (!error)
        error = check_room(controller, asked->type, asked->name, asked->changes, asked->count, why);
    if (!error)
        error = resolve_values(controller, asked, arena, why);
    if (!error)
        error = check_name(asked->type, asked->name, why);
    if (!error)
        error = check_values(controller, asked, why);
    if (!error && asked->type == RESOURCE_GROUP)
        error = check_group_sessions(controller, asked, why);
    if (!error && asked->type == RESOURCE_GROUP)
        error = check_dead_letters(controller, asked, why);
    if (asked->type == RESOURCE_GROUP && !asked->is_copied)
        policies_ask(error, controller, check_group, asked->name, asked->changes, asked->count, why);
    if (!error && asked->type == RESOURCE_TOPIC) {
        struct next_topic next = altered_topic(controller, asked);
        struct str message = STR("");
        error = policies_check_topic(controller, &next, arena, &message);
        buf_printf(why, "%.*s", STR_ARG(message));
    }
    return error ? error : check_exists(controller, asked->type, asked->name, why);
}

static void apply(struct controller *controller, const struct alteration *asked, struct arena *arena)
{
    void *notes[POLICIES_MAX] = {0};
    policies_each(row, controller, before_alter)
        notes[row - controller->policies] = (*row)->before_alter(controller, asked->type, asked->name, arena);
    if (asked->type == RESOURCE_TOPIC) {
        struct next_topic next = altered_topic(controller, asked);
        policies_call(controller, prepare_configs, &next);
    }

    for (int32_t i = 0; i < asked->count; i++) {
        const struct config_edit *change = &asked->changes[i];
        if (asked->type == RESOURCE_TOPIC && change->operation != OP_DELETE)
            controller_tell_retired(controller, asked->name, change->key);
        if (is_idle(controller, asked->type, asked->name, change))
            continue;
        controller_set_config(controller, asked->type, asked->name, change->key, change->value);
        controller->review_due |= str_is(change->key, "min.insync.replicas") ||
                                  str_is(change->key, "unclean.leader.election.enable");
    }

    policies_each(row, controller, after_alter)
        (*row)->after_alter(controller, asked->type, asked->name, notes[row - controller->policies]);
    if (asked->type == RESOURCE_TOPIC)
        policies_call(controller, on_topic_configs, asked->name);
}

/* `replace`: the request states the whole set, and what it does not name falls back to its default. */
static struct alteration alteration_of(const struct controller *controller,
                                       const struct incremental_alter_configs_request_resource *resource,
                                       bool replace, struct arena *arena)
{
    struct alteration asked = {.type = resource->resource_type, .name = resource->resource_name};
    const struct config_set *set = /* With more keys it is refused, whatever it has. */
        !replace || resource->configs.count > 2 * KEYS_MOST
            ? NULL
            : image_config_set(controller->image, asked.type, asked.name);
    size_t most = (size_t)resource->configs.count + (set ? set->values.count : 0);
    asked.changes = arena_alloc(arena, most * sizeof *asked.changes);
    for (int32_t i = 0; i < resource->configs.count; i++)
        asked.changes[asked.count++] =
            (struct config_edit){resource->configs.items[i].name, resource->configs.items[i].value,
                                 resource->configs.items[i].config_operation};
    struct str key;
    char *value;
    for (size_t at = 0; set && map_next_key(&set->values, &at, &key, &value);) {
        bool named = false;
        for (int32_t i = 0; i < resource->configs.count; i++)
            named |= str_eq(resource->configs.items[i].name, key);
        if (!named)
            asked.changes[asked.count++] = (struct config_edit){arena_str(arena, key), STR_NULL, OP_DELETE};
    }
    return asked;
}

static const struct policy *owner_of(const struct controller *controller, const config_resource *resource)
{
    policies_each(row, controller, owns_resource)
        if ((*row)->owns_resource(controller, resource))
            return *row;
    return NULL;
}

enum alter_mode { ALTER_INCREMENTAL, ALTER_REPLACE, ALTER_COPY };

/* Nothing of a resource changes unless everything that is asked of it is right. */
static void alter(struct controller *controller, const struct incremental_alter_configs_request *request,
                  enum alter_mode mode, struct arena *arena,
                  struct incremental_alter_configs_response *response)
{
    /* Bounds the work for a client without the right. Kafka validates two: the broker asked, and the
     * defaults. */
    enum { VALIDATED_UNAUTHORIZED_MAX = 2 };
    int32_t brokers = 0;
    bool replace = mode == ALTER_REPLACE;
    config_request_check(request, arena, response);
    for (int32_t r = 0; r < request->resources.count; r++) {
        struct incremental_alter_configs_response_response *result = &response->responses.items[r];
        struct buf why = {0};
        if (result->error_code)
            continue;
        struct alteration asked = alteration_of(controller, &request->resources.items[r], replace, arena);
        asked.is_copied = mode == ALTER_COPY;
        bool broker = asked.type == RESOURCE_BROKER;
        if (broker && ++brokers > VALIDATED_UNAUTHORIZED_MAX)
            result->error_code = check_right(controller, asked.type, asked.name, &why);
        const struct policy *owner = replace ? NULL : owner_of(controller, &request->resources.items[r]);
        if (!result->error_code && owner)
            result->error_code =
                owner->alter_resource(controller, &request->resources.items[r], request->validate_only, &why);
        else if (!result->error_code)
            result->error_code = broker ? check_broker(controller, &asked, arena, &why)
                                        : check_other(controller, &asked, arena, &why);
        if (result->error_code && (why.size || !owner))
            result->error_message = arena_str(arena, (struct str){(char *)why.data, (int32_t)why.size});
        if (!result->error_code && !request->validate_only && !owner)
            apply(controller, &asked, arena);
        buf_free(&why);
    }
    policies_each(row, controller, on_broker_configs)
        if (brokers > 0)
            (*row)->on_broker_configs(controller);
    if (controller->review_due) /* Once, however many settings were changed: it looks at all partitions. */
        controller_review_leaders(controller);
    controller->review_due = false;
}

void controller_change_configs(struct controller *controller,
                               const struct incremental_alter_configs_request *request, struct arena *arena,
                               struct incremental_alter_configs_response *response)
{
    alter(controller, request, ALTER_INCREMENTAL, arena, response);
}

void controller_copy_configs(struct controller *controller,
                             const struct incremental_alter_configs_request *request, struct arena *arena,
                             struct incremental_alter_configs_response *response)
{
    alter(controller, request, ALTER_COPY, arena, response);
}

void controller_alter_configs(struct controller *controller, const struct alter_configs_request *request,
                              struct arena *arena, struct alter_configs_response *response)
{
    struct incremental_alter_configs_request changes = config_request_from_legacy(request, arena);
    struct incremental_alter_configs_response results = {0};
    alter(controller, &changes, ALTER_REPLACE, arena, &results);
    config_response_to_legacy(&results, arena, response);
}
