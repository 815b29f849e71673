/*
 * configs.c - DescribeConfigs and ListConfigResources: every setting with where it comes from.
 *
 * Synonyms stand in order of precedence; the first one is in force (operability: UIs and Terraform
 * compare by source).
 */
#include "broker/base/metadata/deleted_times.h"
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/dynamic_configs.h"
#include "broker/base/metadata/min_isr.h"
#include "broker/base/metadata/rules.h"
#include "broker/front/api/admin/admin_api.h"
#include "broker/front/api/common/access.h"

enum { SYNONYMS_MAX = 1 + 3 * 4 }; /* A topic's value, and each name of the broker's in four places. */

typedef struct describe_configs_response_config config_out;

struct describing {
    const struct admin_api *api;
    const struct request *request;
    struct arena *arena;
    const struct describe_configs_request *asked;
    struct map keys;  /* That are wanted of this resource; none: all of them. */
    struct str topic; /* Empty for another kind of resource. */
    config_out *out;
};

static void add_synonym(struct describing *d, const char *name, const char *value, enum setting_source source)
{
    config_out *out = d->out;
    if (out->synonyms.count == SYNONYMS_MAX || !value)
        return;

    const struct image *image = d->api->view->image;
    if (strcmp(name, MIN_ISR_CONFIG) == 0)
        value = min_isr_shown(image, d->topic, source == SETTING_DEFAULT ? min_isr_fallback(image) : value);
    if (out->synonyms.count == 0) {
        out->config_source = (int8_t)source;
        out->value = arena_str(d->arena, str_of(value));
    }
    out->synonyms.items[out->synonyms.count++] = (struct describe_configs_response_synonym){
        str_of(name), arena_str(d->arena, str_of(value)), (int8_t)source};
}

/*
 * Every place where a broker's option has a value, the strongest first. Its older names (hours for
 * milliseconds) are listed only behind a value of its own: that is how Kafka's tools know it.
 */
static void add_broker_values(struct describing *d, const char *name)
{
    const char *names[3] = {name};
    for (size_t i = 0; i < topic_option_count; i++)
        if (topic_options[i].broker_name && strcmp(topic_options[i].broker_name, name) == 0)
            memcpy(names + 1, topic_options[i].older, sizeof topic_options[i].older);
    int32_t before = d->out->synonyms.count;
    for (enum setting_source source = SETTING_BROKER; source <= SETTING_DEFAULT; source++)
        for (size_t i = 0; i < countof(names) && names[i]; i++)
            if (i == 0 || d->out->synonyms.count > before)
                add_synonym(d, names[i], broker_setting_from(&d->api->view->settings, source, names[i]),
                            source);
}

/* Of a name without a default of its own: listener.name.NAME.OPTION, or an unknown one. */
static void add_given_values(struct describing *d, const char *name)
{
    const struct admin_api *api = d->api;
    add_synonym(d, name, broker_setting_from(&api->view->settings, SETTING_BROKER, name), SETTING_BROKER);
    add_synonym(d, name, broker_setting_from(&api->view->settings, SETTING_ALL_BROKERS, name),
                SETTING_ALL_BROKERS);
    const char *given = map_get_str(&api->runtime->config->values, str_of(name));
    add_synonym(d, name, given ? given : map_get_str(&api->runtime->config->unknown, str_of(name)),
                SETTING_STATIC);
}

/* Where a config is unset here, Kafka describes a default that means the same. NULL: it describes none
 * either. */
static const char *kafka_default(const char *name)
{
    static const char *const defaults[][2] = {
        {"controller.quorum.bootstrap.servers", ""},
        {"controller.quorum.voters", ""},
        {"kafka.metrics.reporters", ""},
        {"listener.security.protocol.map",
         "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT"},
        {"max.connections.per.ip.overrides", ""},
        {"principal.builder.class",
         "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"},
        {"sasl.oauthbearer.expected.audience", ""},
        {"ssl.cipher.suites", ""},
    };
    for (size_t i = 0; i < countof(defaults); i++)
        if (strcmp(name, defaults[i][0]) == 0)
            return defaults[i][1];
    return NULL;
}

static void begin(struct describing *d, const struct option *option, config_out *out)
{
    d->out = out;
    out->name = str_of(option->name);
    out->value = STR_NULL;
    out->config_type = (int8_t)option->type;
    out->is_sensitive = option->type == OPTION_PASSWORD;
    out->read_only = !option_is_dynamic(option);
    out->documentation = d->asked->include_documentation ? str_of(option->doc) : STR_NULL;
    wire_array(d->arena, &out->synonyms, describe_configs_response_synonym, SYNONYMS_MAX);
    out->synonyms.count = 0;
}

static void end(struct describing *d)
{
    if (d->out->is_sensitive) {
        d->out->value = STR_NULL;
        for (int32_t i = 0; i < d->out->synonyms.count; i++)
            d->out->synonyms.items[i].value = STR_NULL;
    }
    if (!d->asked->include_synonyms)
        d->out->synonyms.count = 0;
}

static bool is_wanted(const struct describing *d, struct str name)
{
    return d->keys.count == 0 || map_get_str(&d->keys, name);
}

/* Kafka describes its internal configs of topics and groups only where they are set. */
static bool is_internal(const struct topic_option *option)
{
    return option_is_inert(&option->option) || strcmp(option->name, "streams.acceptable.recovery.lag") == 0 ||
           strcmp(option->name, "streams.task.offset.interval.ms") == 0;
}

/* A mirror or a tool that copies a topic must get the value that holds, whichever broker it asks. */
static void add_value_in_force(struct describing *d, const struct topic_option *option)
{
    const struct settings *settings = &d->api->view->settings;
    const char *value = rule_in_force(settings, option->broker_name);
    const struct cluster_rule *rule = value ? rule_named(str_of(option->broker_name)) : NULL;

    if (rule && rule->scope == RULE_ON_BROKERS &&
        strcmp(value, rule_on_node(settings->image, rule, settings->node_id, d->arena)) != 0)
        add_synonym(d, option->broker_name, value, SETTING_ALL_BROKERS);
}

/* Topics and groups: settings of their own, whose defaults are the broker's. */
static void describe_owned(struct describing *d, const struct describe_configs_request_resource *resource,
                           const struct topic_option *options, size_t option_count,
                           enum setting_source source, struct describe_configs_response_result *result)
{
    const struct admin_api *api = d->api;
    wire_array(d->arena, &result->configs, describe_configs_response_config, (int32_t)option_count);
    result->configs.count = 0;
    d->topic = resource->resource_type == RESOURCE_TOPIC ? resource->resource_name : STR("");
    for (size_t i = 0; i < option_count; i++) {
        const struct topic_option *option = &options[i];
        if (!is_wanted(d, str_of(option->name)))
            continue;
        const char *own =
            image_config(api->view->image, resource->resource_type, resource->resource_name, option->name);
        if (!own && is_internal(option))
            continue;
        begin(d, &option->option, &result->configs.items[result->configs.count++]);
        add_synonym(d, option->name, own, source);
        if (option->broker_name)
            add_value_in_force(d, option);
        if (option->broker_name)
            add_broker_values(d, option->broker_name);
        else if (resource->resource_type == RESOURCE_GROUP)
            add_synonym(d, option->name, option->option.value, SETTING_DEFAULT);
        if (d->out->synonyms.count == 0) {
            char number[NUMBER_TEXT];
            d->out->config_source = SETTING_DEFAULT;
            d->out->value =
                arena_str(d->arena, str_of(config_topic_default(api->runtime->config, option, number)));
            if (resource->resource_type == RESOURCE_GROUP && !option->broker_name)
                d->out->value = STR_NULL; /* It has no default, or that would be a synonym. */
        }
        end(d);
    }
}

static bool is_there(const struct describe_configs_response_result *result, struct str name)
{
    for (int32_t i = 0; i < result->configs.count; i++)
        if (str_eq(result->configs.items[i].name, name))
            return true;
    return false;
}

/* A config of a broker, of one of its listeners, or of an unknown name. `all`: the defaults for all brokers.
 */
static void describe_broker_option(struct describing *d, struct str name, bool all,
                                   struct describe_configs_response_result *result)
{
    static const struct option unknown = {.name = ""}; /* Its type, 0, is UNKNOWN. */
    const char *text = arena_str(d->arena, name).data;
    const char *general = all ? image_config(d->api->view->image, RESOURCE_BROKER, STR(""), text) : NULL;
    if (all && !general)
        return;
    struct dynamic_config config = dynamic_config_of(name);
    bool plain = config.option && str_is(name, config.option->name);
    begin(d, config.option ? config.option : &unknown, &result->configs.items[result->configs.count++]);
    d->out->name = str_of(text);
    d->out->is_sensitive |= !config.option;
    d->out->read_only = !plain || config.effect == DYNAMIC_READ_ONLY; /* Kafka goes by the exact name. */
    if (all)
        add_synonym(d, text, general, SETTING_ALL_BROKERS);
    else if (!plain)
        add_given_values(d, text);
    if (!all && config.option)
        add_broker_values(d, config.option->name);
    if (!all && plain && !config.option->value)
        add_synonym(d, text, kafka_default(text), SETTING_DEFAULT);
    if (d->out->synonyms.count == 0)
        d->out->config_source = SETTING_DEFAULT;
    end(d);
}

/* Kafka fills it in from node.id. */
static void describe_broker_id(struct describing *d, struct describe_configs_response_result *result)
{
    static const struct option broker_id = {
        .name = "broker.id", .type = OPTION_INT, .doc = "Alias of node.id."};
    begin(d, &broker_id, &result->configs.items[result->configs.count++]);
    add_synonym(d, broker_id.name, arena_printf(d->arena, "%d", d->api->runtime->id).data, SETTING_STATIC);
    add_synonym(d, broker_id.name, "-1", SETTING_DEFAULT);
    end(d);
}

static void describe_broker(struct describing *d, const struct describe_configs_request_resource *resource,
                            struct describe_configs_response_result *result)
{
    const struct admin_api *api = d->api;
    bool all = str_empty(resource->resource_name);
    d->topic = STR("");
    const struct config_set *own =
        image_config_set(api->view->image, RESOURCE_BROKER, resource->resource_name);
    const struct config_set *general = image_config_set(api->view->image, RESOURCE_BROKER, STR(""));
    const struct map *places[] = {own ? &own->values : NULL, general ? &general->values : NULL,
                                  &api->runtime->config->values, &api->runtime->config->unknown};
    size_t most = broker_option_total() + 1;
    for (size_t i = 0; i < countof(places); i++)
        most += places[i] ? places[i]->count : 0;
    wire_array(d->arena, &result->configs, describe_configs_response_config, (int32_t)most);
    result->configs.count = 0;
    const struct option *option;
    for (size_t i = 0; (option = broker_option_at(i)); i++)
        if (is_wanted(d, str_of(option->name)))
            describe_broker_option(d, str_of(option->name), all, result);
    if (!all && is_wanted(d, STR("broker.id")))
        describe_broker_id(d, result);
    struct str name;
    char *value;
    for (size_t i = 0; i < countof(places); i++)
        for (size_t at = 0; places[i] && map_next_key(places[i], &at, &name, &value);)
            if (is_wanted(d, name) && !dynamic_is_mark(name) && !is_there(result, name))
                describe_broker_option(d, name, all, result);
}

static void describe_metrics(struct describing *d, const struct describe_configs_request_resource *resource,
                             struct describe_configs_response_result *result)
{
    if (str_empty(resource->resource_name)) {
        result->error_code = KE_INVALID_REQUEST;
        result->error_message = STR("Client metrics subscription name must not be empty");
        return;
    }
    wire_array(d->arena, &result->configs, describe_configs_response_config, (int32_t)metrics_option_count);
    result->configs.count = 0;
    for (size_t i = 0; i < metrics_option_count; i++) {
        const struct option *option = &metrics_options[i];
        if (!is_wanted(d, str_of(option->name)))
            continue;
        begin(d, option, &result->configs.items[result->configs.count++]);
        add_synonym(
            d, option->name,
            image_config(d->api->view->image, RESOURCE_CLIENT_METRICS, resource->resource_name, option->name),
            SETTING_CLIENT_METRICS);
        if (d->out->synonyms.count == 0) {
            d->out->config_source = SETTING_DEFAULT;
            d->out->value = option->value ? str_of(option->value) : STR("");
        }
        end(d);
    }
}

static int16_t check_right(const struct request *request,
                           const struct describe_configs_request_resource *resource, struct str *why)
{
    bool topic = resource->resource_type == RESOURCE_TOPIC, group = resource->resource_type == RESOURCE_GROUP;
    int16_t refused = check_access(request, ACL_DESCRIBE_CONFIGS,
                                   topic   ? ACL_TOPIC
                                   : group ? ACL_GROUP
                                           : ACL_CLUSTER,
                                   topic || group ? resource->resource_name : ACL_CLUSTER_NAME);
    if (refused)
        *why = topic   ? STR("Topic authorization failed.")
               : group ? STR("Group authorization failed.")
                       : STR("Cluster authorization failed.");
    return refused;
}

/* What is wrong with the name of such a resource? */
static int16_t check_name(const struct admin_api *api,
                          const struct describe_configs_request_resource *resource, struct arena *arena,
                          struct str *why)
{
    struct str name = resource->resource_name;
    int32_t id;
    switch (resource->resource_type) {
    case RESOURCE_TOPIC:
        if (image_topic(api->view->image, name))
            return KE_NONE;
        *why = topic_name_fault(name) ? str_of(topic_name_fault(name))
                                      : STR("This server does not host this topic-partition.");
        return topic_name_fault(name) ? KE_INVALID_TOPIC_EXCEPTION : KE_UNKNOWN_TOPIC_OR_PARTITION;
    case RESOURCE_BROKER:
        if (str_empty(name) || (item_number(name, &id) && id == api->runtime->id))
            return KE_NONE;
        *why =
            item_number(name, &id)
                ? arena_printf(arena, "Unexpected broker id, expected %d or empty string, but received %.*s",
                               api->runtime->id, STR_ARG(name))
                : arena_printf(arena, "Broker id must be an integer, but it is: %.*s", STR_ARG(name));
        return KE_INVALID_REQUEST;
    case RESOURCE_GROUP:
        *why = str_empty(name) ? STR("Group name must not be empty") : STR("");
        return str_empty(name) ? KE_INVALID_REQUEST : KE_NONE;
    default: return KE_NONE;
    }
}

static void describe(struct describing *d, const struct describe_configs_request_resource *resource,
                     struct describe_configs_response_result *result)
{
    const struct admin_api *api = d->api;
    map_free(&d->keys);
    for (int32_t i = 0; i < resource->configuration_keys.count; i++)
        map_put_str(&d->keys, resource->configuration_keys.items[i], d);
    result->resource_type = resource->resource_type;
    result->resource_name = resource->resource_name;
    result->error_code = check_right(d->request, resource, &result->error_message);
    if (!result->error_code)
        result->error_code = check_name(api, resource, d->arena, &result->error_message);
    if (result->error_code)
        return;
    switch (resource->resource_type) {
    case RESOURCE_TOPIC:
        describe_owned(d, resource, topic_options, topic_option_count, SETTING_TOPIC, result);
        result->deleted_times =
            arena_str(d->arena, str_of(deleted_times_of(api->view->image, resource->resource_name)));
        return;
    case RESOURCE_BROKER: describe_broker(d, resource, result); return;
    case RESOURCE_GROUP:
        describe_owned(d, resource, group_options, group_option_count, SETTING_GROUP, result);
        return;
    case RESOURCE_CLIENT_METRICS: describe_metrics(d, resource, result); return;
    case RESOURCE_BROKER_LOGGER: describe_loggers(api, resource, d->arena, result); return;
    default:
        result->error_code = KE_INVALID_REQUEST;
        result->error_message =
            arena_printf(d->arena, "Unsupported resource type: %d", resource->resource_type);
    }
}

void handle_describe_configs(struct admin_api *api, struct request *request)
{
    const struct describe_configs_request *asked = request->body;
    if (clients_describe(api, request))
        return;
    struct describe_configs_response *response = wire_new(&request->arena, describe_configs_response);
    struct describing d = {.api = api, .request = request, .arena = &request->arena, .asked = asked};
    wire_array(&request->arena, &response->results, describe_configs_response_result, asked->resources.count);
    for (int32_t i = 0; i < asked->resources.count; i++) {
        if (request_outgrows(request)) {
            map_free(&d.keys);
            return;
        }
        describe(&d, &asked->resources.items[i], &response->results.items[i]);
    }
    map_free(&d.keys);
    request_reply(request, response);
}

/* Topics and brokers always have settings; of the others those are listed that were given some. */
void handle_list_config_resources(struct admin_api *api, struct request *request)
{
    typedef struct list_config_resources_response_config_resource found;
    static const int8_t all[] = {RESOURCE_TOPIC, RESOURCE_BROKER, RESOURCE_BROKER_LOGGER,
                                 RESOURCE_CLIENT_METRICS, RESOURCE_GROUP};
    const struct list_config_resources_request *asked = request->body;
    struct arena *arena = &request->arena;
    struct list_config_resources_response *response = wire_new(arena, list_config_resources_response);
    const struct image *image = api->view->image;
    int32_t count = 0,
            most = (int32_t)(image->topics.count + 2 * image->brokers.count + image->configs.count);
    wire_array(arena, &response->config_resources, list_config_resources_response_config_resource, most);
    found *list = response->config_resources.items;
    bool wanted[RESOURCE_GROUP + 1] = {0};
    wanted[RESOURCE_CLIENT_METRICS] = request->version == 0; /* It was only about these. */
    for (size_t i = 0; i < countof(all); i++)
        wanted[all[i]] |= request->version > 0 && asked->resource_types.count <= 0;
    for (int32_t i = 0; i < asked->resource_types.count; i++) {
        if (!memchr(all, asked->resource_types.items[i], sizeof all)) {
            response->error_code = KE_UNSUPPORTED_VERSION;
            response->config_resources.count = 0;
            request_reply(request, response);
            return;
        }
        wanted[asked->resource_types.items[i]] = true;
    }
    struct topic *topic;
    for (size_t at = 0; wanted[RESOURCE_TOPIC] && image_next_visible(image, &at, &topic);)
        list[count++] = (found){str_of(topic->name), RESOURCE_TOPIC};
    struct image_broker *broker;
    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        for (int8_t type = RESOURCE_BROKER; type <= RESOURCE_BROKER_LOGGER; type = (int8_t)(type * 2))
            if (wanted[type])
                list[count++] = (found){arena_printf(arena, "%d", broker->info.id), type};
    struct config_set *set;
    for (size_t at = 0; map_next(&image->configs, &at, &set);)
        if ((set->type == RESOURCE_GROUP || set->type == RESOURCE_CLIENT_METRICS) && wanted[set->type])
            list[count++] = (found){str_of(set->name), (int8_t)set->type};
    response->config_resources.count = count;
    request_reply(request, response);
}
