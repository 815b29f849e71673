/*
 * local_configs.c - settings that one broker answers for: the levels of its log, its own directories and
 * keys.
 *
 * [Incremental]AlterConfigs goes to the controller. What only this broker can do or judge is taken out
 * before, and the two answers are put together again. Levels last as long as the process (KIP-412).
 */
#include "broker/base/metadata/resources.h"
#include "broker/core/cluster/dirs.h"
#include "broker/core/cluster/security.h"
#include "broker/core/controller/config_request.h"
#include "broker/core/replica/ownership.h"
#include "broker/front/api/admin/admin_api.h"
#include "broker/front/api/admin/audit_changes.h"
#include "broker/front/api/common/access.h"
#include "common/providers.h"

#include <stdio.h>

#define ROOT "root" /* The log as a whole. */

/* Log4j's, as tools send them. There is nothing below DEBUG here, and nothing above ERROR. */
static const struct {
    const char *name;
    enum log_level level;
} levels[] = {{"ERROR", LOG_ERROR}, {"WARN", LOG_WARN},   {"INFO", LOG_INFO},
              {"DEBUG", LOG_DEBUG}, {"FATAL", LOG_ERROR}, {"TRACE", LOG_DEBUG}};

static int16_t check_broker(const struct admin_api *api, struct str name, struct arena *arena,
                            struct str *why)
{
    char id[16];
    snprintf(id, sizeof id, "%d", api->runtime->id);
    if (str_is(name, id))
        return KE_NONE;
    *why = str_empty(name) ? STR("Broker id must not be empty")
                           : arena_printf(arena, "Unexpected broker id, expected %d but received %.*s",
                                          api->runtime->id, STR_ARG(name));
    return KE_INVALID_REQUEST;
}

/* ---- the levels of the log ---- */

void describe_loggers(const struct admin_api *api, const struct describe_configs_request_resource *asked,
                      struct arena *arena, struct describe_configs_response_result *result)
{
    enum { DYNAMIC_BROKER_LOGGER = 6 };
    result->error_code = check_broker(api, asked->resource_name, arena, &result->error_message);
    if (result->error_code)
        return;
    wire_array(arena, &result->configs, describe_configs_response_config, (int32_t)log_part_count + 1);
    int32_t count = 0;
    for (size_t i = 0; i <= log_part_count; i++) {
        const char *name = i == log_part_count ? ROOT : log_parts[i];
        bool wanted = asked->configuration_keys.count <= 0;
        for (int32_t k = 0; k < asked->configuration_keys.count; k++)
            wanted |= str_is(asked->configuration_keys.items[k], name);
        if (!wanted)
            continue;
        struct describe_configs_response_config *out = &result->configs.items[count++];
        out->name = str_of(name);
        out->value = str_of(levels[log_level_of(&api->runtime->logger, name)].name);
        out->config_source = DYNAMIC_BROKER_LOGGER;
    }
    result->configs.count = count;
}

typedef struct incremental_alter_configs_request_config change;
typedef struct incremental_alter_configs_request_resource resource;

static int16_t change_level(struct logger *logger, const change *asked, bool validate_only,
                            struct arena *arena, struct str *why)
{
    size_t part = 0, level = 0;
    while (part < log_part_count && !str_is(asked->name, log_parts[part]))
        part++;
    bool root = str_is(asked->name, ROOT);
    if (asked->config_operation != OP_SET && (asked->config_operation != OP_DELETE || root)) {
        *why = asked->config_operation == OP_DELETE
                   ? STR("Removing the log level of the root logger is not allowed")
                   : STR("A log level supports only the SET and DELETE operations.");
        return KE_INVALID_REQUEST;
    }
    if (part == log_part_count && !root) {
        *why = arena_printf(arena, "Logger %.*s does not exist!", STR_ARG(asked->name));
        return KE_INVALID_CONFIG;
    }
    while (asked->config_operation == OP_SET && level < countof(levels) &&
           !str_is(asked->value, levels[level].name))
        level++;
    if (level == countof(levels)) {
        *why =
            arena_printf(arena,
                         "Cannot set the log level of %.*s to %.*s as it is not a supported log level. Valid "
                         "log levels are FATAL, ERROR, WARN, INFO, DEBUG, TRACE",
                         STR_ARG(asked->name), STR_ARG(asked->value));
        return KE_INVALID_CONFIG;
    }
    if (validate_only)
        return KE_NONE;
    if (root)
        logger->level = levels[level].level;
    else
        log_part_set(logger, part, asked->config_operation == OP_SET ? &levels[level].level : NULL);
    const char *name = root ? ROOT : log_parts[part];
    log_event(logger, LOG_INFO, "config", "changed the log level", "part=%s to=%s", name,
              log_level_name(log_level_of(logger, name)));
    return KE_NONE;
}

/* All of the changes or none. */
static int16_t change_levels(struct admin_api *api, const resource *asked, bool validate_only,
                             struct arena *arena, struct str *why)
{
    int16_t error = check_broker(api, asked->resource_name, arena, why);
    if (!error && !validate_only)
        replicas_pause_all(api->replicas); /* Data loops log by these levels too. */
    for (int pass = 0; pass < 2 && !error && !(pass && validate_only); pass++)
        for (int32_t i = 0; i < asked->configs.count && !error; i++)
            error = change_level(&api->runtime->logger, &asked->configs.items[i], pass == 0, arena, why);
    return error;
}

static void audit_levels(const struct request *request, const resource *asked)
{
    for (int32_t i = 0; i < asked->configs.count; i++) {
        const change *one = &asked->configs.items[i];
        const struct meta_record record = {
            .type = META_CONFIG,
            .config = {RESOURCE_BROKER_LOGGER, asked->resource_name, one->name,
                       one->config_operation == OP_SET ? one->value : STR_NULL}};
        audit_change(request, &record);
    }
}

/* ---- directories: nobody else knows their names ---- */

static int16_t check_dirs(const struct admin_api *api, const resource *asked, struct arena *arena,
                          struct str *why)
{
    for (int32_t i = 0; i < asked->configs.count; i++) {
        const change *config = &asked->configs.items[i];
        const char *at = str_empty(config->value) ? NULL : arena_str(arena, config->value).data;
        struct str item;
        while (str_is(config->name, "cordoned.log.dirs") && list_next(&at, &item))
            if (!str_is(item, "*") && !dirs_named(api->log_dirs, item)) {
                *why = arena_printf(
                    arena,
                    "Invalid entry in cordoned.log.dirs: %.*s. All cordoned log dirs must be entries "
                    "of log.dirs or log.dir.",
                    STR_ARG(item));
                return KE_INVALID_REQUEST;
            }
    }
    return KE_NONE;
}

/* ---- keys: only this broker can read their files ---- */

static bool changes_keys(const resource *asked)
{
    for (int32_t i = 0; i < asked->configs.count; i++)
        if (option_is_key(asked->configs.items[i].name))
            return true;
    return false;
}

/* AlterConfigs deletes the configs that it does not name. */
static bool drops_keys(const struct request *request)
{
    const struct cluster_view *view = admin_api_of(request)->view;
    const struct map *own = request->key == API_ALTER_CONFIGS ? node_own_settings(view, view->image) : NULL;
    struct str name;
    char *value;

    for (size_t at = 0; own && map_next_key(own, &at, &name, &value);)
        if (option_is_key(name))
            return true;
    return false;
}

static int16_t check_keys(const struct request *request, const resource *asked, struct arena *arena,
                          struct str *why)
{
    const struct admin_api *api = admin_api_of(request);
    const struct map *now =
        request->key == API_ALTER_CONFIGS ? NULL : node_own_settings(api->view, api->view->image);
    struct map then = {0};
    struct buf reason = {0};
    struct str name;
    char *value;
    /* Who may not change them shall not learn which files there are. */
    if (!api->auth->try_keys || !(changes_keys(asked) || drops_keys(request)) ||
        !may(request, ACL_ALTER_CONFIGS, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return KE_NONE;
    for (size_t at = 0; now && map_next_key(now, &at, &name, &value);)
        map_put_str(&then, name, value);
    for (int32_t i = 0; i < asked->configs.count; i++) {
        const change *config = &asked->configs.items[i];
        if (config->config_operation == OP_DELETE)
            map_remove_str(&then, config->name);
        else if (config->value.size >= 0)
            map_put_str(&then, config->name, (void *)(uintptr_t)arena_str(arena, config->value).data);
    }
    bool good = api->auth->try_keys(api->auth->keys, &then, &reason);
    if (!good)
        *why = arena_str(arena, (struct str){(char *)reason.data, (int32_t)reason.size});
    buf_free(&reason);
    map_free(&then);
    return good ? KE_NONE : KE_INVALID_REQUEST;
}

/* The controller need not have the same providers. */
static int16_t check_references(const struct admin_api *api, const resource *asked, struct arena *arena,
                                struct str *why)
{
    for (int32_t i = 0; i < asked->configs.count; i++)
        if (providers_are_meant(config_text(api->runtime->config, "config.providers"),
                                asked->configs.items[i].value)) {
            *why = arena_printf(arena, "%.*s: " PROVIDERS_TOO_LATE, STR_ARG(asked->configs.items[i].name));
            return KE_INVALID_CONFIG;
        }
    return KE_NONE;
}

/* What nobody else can judge. */
static int16_t check_own(const struct request *request, const resource *asked, struct arena *arena,
                         struct str *why)
{
    const struct admin_api *api = admin_api_of(request);
    char id[16];
    snprintf(id, sizeof id, "%d", api->runtime->id);
    if (!str_is(asked->resource_name, id))
        return KE_NONE;
    int16_t error = check_references(api, asked, arena, why);
    if (!error)
        error = check_dirs(api, asked, arena, why);
    return error ? error : check_keys(request, asked, arena, why);
}

/* ---- taking apart and putting together ---- */

typedef struct incremental_alter_configs_response_response outcome;

struct taken { /* A result for each resource, and which of them are final without the controller. */
    struct incremental_alter_configs_response response;
    bool *here;
};

bool local_configs_alone(const struct request *request)
{
    const struct incremental_alter_configs_request *asked = request->body;
    if (request->key != API_INCREMENTAL_ALTER_CONFIGS || asked->resources.count < 1)
        return false;
    for (int32_t i = 0; i < asked->resources.count; i++)
        if (asked->resources.items[i].resource_type != RESOURCE_BROKER_LOGGER)
            return false;
    return true;
}

/* true: `result` is final, and the resource does not go to the controller. */
static bool take(struct request *request, resource *asked, bool validate_only, outcome *result)
{
    struct arena *arena = &request->arena;
    int8_t type = asked->resource_type;
    if (result->error_code)
        return true;
    if (type == RESOURCE_BROKER_LOGGER && request->key == API_INCREMENTAL_ALTER_CONFIGS) {
        /* To turn a controller's own knobs takes more, in Kafka. */
        enum acl_operation operation = request->conn->controller ? ACL_CLUSTER_ACTION : ACL_ALTER_CONFIGS;
        result->error_code =
            may(request, operation, ACL_CLUSTER, ACL_CLUSTER_NAME)
                ? change_levels(admin_api_of(request), asked, validate_only, arena, &result->error_message)
                : KE_CLUSTER_AUTHORIZATION_FAILED;
        if (!result->error_code && !validate_only)
            audit_levels(request, asked);
        return true;
    }
    if (type == RESOURCE_BROKER) {
        result->error_code = check_own(request, asked, arena, &result->error_message);
        if (!result->error_code)
            result->error_code = listener_configs_check(request, asked, &result->error_message);
    } else if (resource_row(type).export != EXPORT_CONFIG) {
        result->error_code = KE_INVALID_REQUEST;
        result->error_message = arena_printf(arena, "Unknown resource type %d", type);
    }
    return result->error_code != KE_NONE;
}

bool local_configs_take(struct request *request)
{
    struct arena *arena = &request->arena;
    struct alter_configs_request *legacy = request->key == API_ALTER_CONFIGS ? request->body : NULL;
    struct incremental_alter_configs_request converted, *asked = legacy ? &converted : request->body;
    struct taken *taken = arena_zalloc(arena, sizeof *taken);
    int32_t left = 0;
    if (legacy)
        converted = config_request_from_legacy(legacy, arena);
    int32_t count = asked->resources.count;
    config_request_check(asked, arena, &taken->response);
    taken->here = arena_zalloc(arena, (size_t)count + 1);
    for (int32_t i = 0; i < count; i++) {
        taken->here[i] = take(request, &asked->resources.items[i], asked->validate_only,
                              &taken->response.responses.items[i]);
        if (taken->here[i])
            continue;
        if (legacy) {
            legacy->resources.items[left] = legacy->resources.items[i];
            listener_configs_to_legacy(&asked->resources.items[i], arena, &legacy->resources.items[left]);
        }
        asked->resources.items[left++] = asked->resources.items[i];
    }
    request->context = taken;
    asked->resources.count = left;
    if (legacy)
        legacy->resources.count = left;
    if (left > 0 || count == 0)
        return false;
    request_reply(request, local_configs_join(request, NULL));
    return true;
}

const void *local_configs_join(struct request *request, const void *others)
{
    struct taken *taken = request->context;
    const struct alter_configs_response *legacy = request->key == API_ALTER_CONFIGS ? others : NULL;
    const struct incremental_alter_configs_response *incremental = legacy ? NULL : others;
    int32_t count = legacy ? legacy->responses.count : incremental ? incremental->responses.count : 0;
    for (int32_t i = 0, next = 0; i < taken->response.responses.count && next < count; i++) {
        outcome *result = &taken->response.responses.items[i];
        if (taken->here[i])
            continue;
        result->error_code =
            legacy ? legacy->responses.items[next].error_code : incremental->responses.items[next].error_code;
        result->error_message = legacy ? legacy->responses.items[next].error_message
                                       : incremental->responses.items[next].error_message;
        /* A Kafka broker answers so for every id but its own. Here any broker forwards for any other that
         * exists. */
        if (result->error_code == KE_BROKER_ID_NOT_REGISTERED)
            result->error_code = KE_INVALID_REQUEST;
        next++;
    }
    if (request->key != API_ALTER_CONFIGS)
        return &taken->response;
    struct alter_configs_response *response = wire_new(&request->arena, alter_configs_response);
    config_response_to_legacy(&taken->response, &request->arena, response);
    return response;
}
