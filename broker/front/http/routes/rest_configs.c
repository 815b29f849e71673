/* rest_configs.c - the configs of topics, brokers and groups; see openapi/configs.json. */
#include "broker/core/controller/config_request.h"
#include "broker/front/http/admin.h"
#include "broker/front/http/routes/rest_routes.h"
#include "broker/front/http/routes/rest_topics.h"
#include "broker/front/operations/config_names.h"
#include "messages.h"

#include <jansson.h>
#include <stdlib.h>

typedef struct describe_configs_response_config described;

struct resource {
    int8_t type;
    struct str name;
    int32_t broker; /* That answers for it. */
};

/* `operation`: whoever may not do that does not learn which brokers exist. */
static struct resource broker_resource(struct rest_call *call, enum acl_operation operation)
{
    struct resource resource = {RESOURCE_BROKER, STR(""), REST_ANY_BROKER};
    int64_t id = -1;
    if (str_is(call->params[0], "default"))
        return resource;
    if (!rest_parse_int(call->params[0], &id) || id < 0 || id > INT32_MAX)
        rest_fail(call, 400, "INVALID_REQUEST", "the broker must be an id, or default for all brokers");
    else if (rest_authorize(call, operation, ACL_CLUSTER, ACL_CLUSTER_NAME) &&
             !image_broker(call->admin->view->image, (int32_t)id))
        rest_fail(call, 404, "BROKER_ID_NOT_REGISTERED", "broker %lld is not registered", (long long)id);
    resource.name = arena_printf(&call->arena, "%lld", (long long)id);
    resource.broker = (int32_t)id;
    return resource;
}

/* ---- reading ---- */

static const char *source_name(int8_t source)
{
    switch (source) {
    case SETTING_TOPIC: return "DYNAMIC_TOPIC_CONFIG";
    case SETTING_BROKER: return "DYNAMIC_BROKER_CONFIG";
    case SETTING_ALL_BROKERS: return "DYNAMIC_DEFAULT_BROKER_CONFIG";
    case SETTING_STATIC: return "STATIC_BROKER_CONFIG";
    case SETTING_DEFAULT: return "DEFAULT_CONFIG";
    case SETTING_GROUP: return "DYNAMIC_GROUP_CONFIG";
    default: return "UNKNOWN";
    }
}

/* Not from the synonyms: the default of retention.ms stands there in hours. */
static struct str default_of(const described *config, int8_t type)
{
    if (config->config_source == SETTING_DEFAULT || config->is_sensitive)
        return config->value;
    const struct topic_option *own = type == RESOURCE_TOPIC   ? topic_option(config->name)
                                     : type == RESOURCE_GROUP ? group_option(config->name)
                                                              : NULL;
    if (own && (own->option.value || !own->broker_name))
        return own->option.value ? str_of(own->option.value) : STR("");
    const struct option *option = broker_option(own ? str_of(own->broker_name) : config->name);
    return option ? str_of(option->value) : STR_NULL;
}

static int by_name(const void *a, const void *b)
{
    return str_cmp(((const described *)a)->name, ((const described *)b)->name);
}

static void reply_configs(struct rest_call *call)
{
    const struct describe_configs_response *response = rest_require(call, call->state);
    if (!response || !rest_has_results(call, response->results.count, 1))
        return;
    const struct describe_configs_response_result *result = response->results.items;
    if (rest_fails_with(call, result->error_code, result->error_message))
        return;
    if (result->configs.count > 0)
        qsort(result->configs.items, (size_t)result->configs.count, sizeof(described), by_name);
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "configs");
    for (int32_t i = 0; i < result->configs.count; i++) {
        const described *config = &result->configs.items[i];
        json_out_object(&call->out, NULL);
        json_out_str(&call->out, "name", config->name);
        json_out_str(&call->out, "value", config->value);
        json_out_str(&call->out, "default", default_of(config, result->resource_type));
        json_out_text(&call->out, "source", source_name(config->config_source));
        json_out_bool(&call->out, "sensitive", config->is_sensitive);
        json_out_bool(&call->out, "readOnly", config->read_only);
        json_out_str(&call->out, "doc", config->documentation);
        json_out_end(&call->out);
    }
    json_out_end(&call->out);
    json_out_end(&call->out);
    rest_reply(call, 200);
}

static void describe(struct rest_call *call, struct resource resource)
{
    struct describe_configs_request_resource asked = {resource.type, resource.name, {NULL, -1}};
    struct describe_configs_request request = {.resources = {&asked, 1}, .include_documentation = true};
    call->state = rest_ask(call, resource.broker, API_DESCRIBE_CONFIGS, 4, &request);
    rest_then(call, reply_configs);
}

/* ---- changing ---- */

static void reply_altered(struct rest_call *call)
{
    const struct incremental_alter_configs_response *response = rest_require(call, call->state);
    if (response && rest_has_results(call, response->responses.count, 1) &&
        !rest_fails_with(call, response->responses.items->error_code,
                         response->responses.items->error_message))
        rest_reply(call, 204);
}

static config_changes read_changes(struct rest_call *call, struct resource resource, const char *members)
{
    config_changes asked = {.resource_type = resource.type, .resource_name = resource.name};
    rest_allow_parameters(call, "");
    rest_allow_members(call, call->body, members);
    json_t *configs = rest_member(call, call->body, "configs", true);
    size_t count = json_object_size(configs);
    if (count == 0 || count > REST_CONFIGS_MAX)
        rest_fail(call, 400, "INVALID_REQUEST", "configs must be an object with 1 to %d strings or nulls",
                  REST_CONFIGS_MAX);
    if (call->ended)
        return asked;
    wire_array(&call->arena, &asked.configs, incremental_alter_configs_request_config, (int32_t)count);
    struct incremental_alter_configs_request_config *change = asked.configs.items;
    for (void *at = json_object_iter(configs); at; at = json_object_iter_next(configs, at), change++) {
        const json_t *value = json_object_iter_value(at);
        change->name = rest_key(call, at);
        change->config_operation = json_is_null(value) ? OP_DELETE : OP_SET;
        change->value = json_is_null(value) ? STR_NULL : rest_value_str(call, value, "a config's value");
    }
    return asked;
}

/* The cluster itself rejects the unknown configs of topics and groups, but without a suggestion. */
static void check_names(struct rest_call *call, const config_changes *changes)
{
    for (int32_t i = 0; i < changes->configs.count && !call->ended; i++) {
        if (changes->configs.items[i].config_operation == OP_DELETE)
            continue;

        const char *name = arena_str(&call->arena, changes->configs.items[i].name).data;
        const char *mistake = config_names_check(changes->resource_type, name, &call->arena);
        if (mistake)
            rest_fail(call, 400, "INVALID_CONFIG", "%s", mistake);
    }
}

static void alter(struct rest_call *call, struct resource resource)
{
    config_changes asked = read_changes(call, resource, "configs,dryRun");
    struct incremental_alter_configs_request request = {.resources = {&asked, 1}};
    request.validate_only = rest_member_bool(call, call->body, "dryRun", false);
    check_names(call, &asked);
    if (call->ended)
        return;

    call->state = rest_ask(call, resource.broker, API_INCREMENTAL_ALTER_CONFIGS, 1, &request);
    rest_then(call, reply_altered);
}

/* ---- the routes ---- */

static void describe_topic(struct rest_call *call)
{
    describe(call, (struct resource){RESOURCE_TOPIC, call->params[0], REST_ANY_BROKER});
}

static void alter_topic(struct rest_call *call)
{
    alter(call, (struct resource){RESOURCE_TOPIC, call->params[0], REST_ANY_BROKER});
}

static void preview_topic(struct rest_call *call)
{
    const struct resource topic = {RESOURCE_TOPIC, call->params[0], REST_ANY_BROKER};
    config_changes changes = read_changes(call, topic, "configs");
    if (!call->ended && rest_topic_for(call, ACL_DESCRIBE_CONFIGS, topic.name))
        rest_preview_deletion(call, changes);
}

static void describe_group(struct rest_call *call)
{
    describe(call, (struct resource){RESOURCE_GROUP, call->params[0], REST_ANY_BROKER});
}

static void alter_group(struct rest_call *call)
{
    alter(call, (struct resource){RESOURCE_GROUP, call->params[0], REST_ANY_BROKER});
}

static void describe_broker(struct rest_call *call)
{
    describe(call, broker_resource(call, ACL_DESCRIBE_CONFIGS));
}

static void alter_broker(struct rest_call *call)
{
    alter(call, broker_resource(call, ACL_ALTER_CONFIGS));
}

static void preview_broker(struct rest_call *call)
{
    config_changes changes = read_changes(call, broker_resource(call, ACL_DESCRIBE_CONFIGS), "configs");
    if (!call->ended && rest_authorize(call, ACL_DESCRIBE_CONFIGS, ACL_CLUSTER, ACL_CLUSTER_NAME))
        rest_preview_deletion(call, changes);
}

const struct rest_route rest_config_routes[] = {
    {"GET", "/v1/topics/{topic}/configs", describe_topic},
    {"PATCH", "/v1/topics/{topic}/configs", alter_topic},
    {"POST", "/v1/topics/{topic}/configs/preview", preview_topic},
    {"GET", "/v1/groups/{group}/configs", describe_group},
    {"PATCH", "/v1/groups/{group}/configs", alter_group},
    {"GET", "/v1/brokers/{id}/configs", describe_broker},
    {"PATCH", "/v1/brokers/{id}/configs", alter_broker},
    {"POST", "/v1/brokers/{id}/configs/preview", preview_broker},
    {0},
};
