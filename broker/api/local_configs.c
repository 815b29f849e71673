/*
 * local_configs.c - settings that one broker answers for: the levels of its log, its own directories and
 * keys.
 *
 * IncrementalAlterConfigs goes to the controller. What only this broker can do or judge is taken out before,
 * and the two answers are put together again. Levels last as long as the process (KIP-412).
 */
#include "broker/api/api.h"

#include "common/providers.h"

#include <stdio.h>
#include <strings.h>

#define ROOT "root" /* The log as a whole. */

/* Log4j's, as tools send them. There is nothing below DEBUG here, and nothing above ERROR. */
static const struct {
    const char *name;
    enum log_level level;
} levels[] = {{"ERROR", LOG_ERROR}, {"WARN", LOG_WARN},   {"INFO", LOG_INFO},
              {"DEBUG", LOG_DEBUG}, {"FATAL", LOG_ERROR}, {"TRACE", LOG_DEBUG}};

static int16_t check_broker(const struct node *node, struct str name, struct arena *arena, struct str *why)
{
    char id[16];
    snprintf(id, sizeof id, "%d", node->id);
    if (str_is(name, id))
        return KE_NONE;
    *why = str_empty(name) ? STR("Broker id must not be empty")
                           : arena_printf(arena, "Unexpected broker id, expected %d but received %.*s",
                                          node->id, STR_ARG(name));
    return KE_INVALID_REQUEST;
}

/* ---- the levels of the log ---- */

void describe_loggers(const struct node *node, const struct describe_configs_request_resource *asked,
                      struct arena *arena, struct describe_configs_response_result *result)
{
    enum { DYNAMIC_BROKER_LOGGER = 6 };
    result->error_code = check_broker(node, asked->resource_name, arena, &result->error_message);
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
        out->value = str_of(levels[log_level_of(&node->logger, name)].name);
        out->config_source = DYNAMIC_BROKER_LOGGER;
    }
    result->configs.count = count;
}

enum { OP_SET, OP_DELETE };
typedef struct incremental_alter_configs_request_config change;
typedef struct incremental_alter_configs_request_resource resource;

static int16_t change_level(struct logger *logger, const change *asked, bool validate_only,
                            struct arena *arena, struct str *why)
{
    size_t part = 0, level = 0;
    while (part < log_part_count && !str_is(asked->name, log_parts[part]))
        part++;
    bool root = str_is(asked->name, ROOT);
    if (part == log_part_count && !root) {
        *why = arena_printf(arena, "Logger %.*s does not exist!", STR_ARG(asked->name));
        return KE_INVALID_CONFIG;
    }
    if (asked->config_operation != OP_SET && (asked->config_operation != OP_DELETE || root)) {
        *why = asked->config_operation == OP_DELETE
                   ? STR("Removing the log level of the root logger is not allowed")
                   : STR("A log level can be set or deleted, and nothing else.");
        return KE_INVALID_REQUEST;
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
    log_event(logger, LOG_INFO, "config", "another log level", "part=%s to=%s", name,
              log_level_name(log_level_of(logger, name)));
    return KE_NONE;
}

/* All of the changes or none. */
static int16_t change_levels(struct node *node, const resource *asked, bool validate_only,
                             struct arena *arena, struct str *why)
{
    int16_t error = check_broker(node, asked->resource_name, arena, why);
    for (int pass = 0; pass < 2 && !error && !(pass && validate_only); pass++)
        for (int32_t i = 0; i < asked->configs.count && !error; i++)
            error = change_level(&node->logger, &asked->configs.items[i], pass == 0, arena, why);
    return error;
}

/* ---- directories: nobody else knows their names ---- */

static int16_t check_dirs(const struct node *node, const resource *asked, struct arena *arena,
                          struct str *why)
{
    for (int32_t i = 0; i < asked->configs.count; i++) {
        const change *config = &asked->configs.items[i];
        const char *at = str_empty(config->value) ? NULL : arena_str(arena, config->value).data;
        struct str item;
        while (str_is(config->name, "cordoned.log.dirs") && list_next(&at, &item))
            if (!str_is(item, "*") && !dirs_named(node, item)) {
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

static int16_t check_keys(const struct request *request, const resource *asked, struct arena *arena,
                          struct str *why)
{
    const struct node *node = request->server->owner;
    const struct map *now = request->key == API_ALTER_CONFIGS ? NULL : node_own_settings(node, node->image);
    struct map then = {0};
    struct buf reason = {0};
    struct str name;
    char *value;
    /* Who may not change them shall not learn which files there are. */
    if (!node->try_keys || !changes_keys(asked) ||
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
    bool good = node->try_keys(node->keys, &then, &reason);
    if (!good)
        *why = arena_str(arena, (struct str){(char *)reason.data, (int32_t)reason.size});
    buf_free(&reason);
    map_free(&then);
    return good ? KE_NONE : KE_INVALID_REQUEST;
}

/* The controller need not have the same providers. */
static int16_t check_references(const struct node *node, const resource *asked, struct arena *arena,
                                struct str *why)
{
    for (int32_t i = 0; i < asked->configs.count; i++)
        if (providers_are_meant(config_text(node->config, "config.providers"),
                                asked->configs.items[i].value)) {
            *why = arena_printf(arena, "%.*s: " PROVIDERS_TOO_LATE, STR_ARG(asked->configs.items[i].name));
            return KE_INVALID_CONFIG;
        }
    return KE_NONE;
}

static int32_t count_own(const struct node *node, const resource *list, int32_t count)
{
    char id[16];
    int32_t own = 0;
    snprintf(id, sizeof id, "%d", node->id);
    for (int32_t i = 0; i < count; i++)
        own += list[i].resource_type == RESOURCE_BROKER && str_is(list[i].resource_name, id);
    return own;
}

/* What nobody else can judge. `times`: how often this broker is named; to look at keys takes its time. */
static int16_t check_own(const struct request *request, const resource *asked, int32_t times,
                         struct arena *arena, struct str *why)
{
    const struct node *node = request->server->owner;
    if (!count_own(node, asked, 1))
        return KE_NONE;
    if (times > 1) {
        *why = STR("Duplicate resource.");
        return KE_INVALID_REQUEST;
    }
    int16_t error = check_references(node, asked, arena, why);
    if (!error)
        error = check_dirs(node, asked, arena, why);
    return error ? error : check_keys(request, asked, arena, why);
}

/* ---- the old request, which replaces all that was set ---- */

static resource as_changes(const struct alter_configs_request_resource *from, struct arena *arena)
{
    resource to = {.resource_type = from->resource_type, .resource_name = from->resource_name};
    wire_array(arena, &to.configs, incremental_alter_configs_request_config, from->configs.count);
    for (int32_t i = 0; i < from->configs.count; i++)
        to.configs.items[i] = (change){from->configs.items[i].name, OP_SET, from->configs.items[i].value};
    return to;
}

bool local_configs_refuse(struct node *node, struct request *request)
{
    const struct alter_configs_request *asked = request->body;
    struct arena *arena = &request->arena;
    struct str why;
    int16_t error = KE_NONE;
    for (int32_t i = 0, times = 0; i < asked->resources.count && !error; i++) {
        resource one = as_changes(&asked->resources.items[i], arena);
        times += count_own(node, &one, 1);
        error = check_own(request, &one, times, arena, &why);
    }
    if (!error)
        return false;
    struct alter_configs_response *response = wire_new(arena, alter_configs_response);
    wire_array(arena, &response->responses, alter_configs_response_response, asked->resources.count);
    for (int32_t i = 0; i < asked->resources.count; i++)
        response->responses.items[i] = (struct alter_configs_response_response){
            error, why, asked->resources.items[i].resource_type, asked->resources.items[i].resource_name};
    request_reply(request, response);
    return true;
}

/* ---- taking apart and putting together ---- */

struct taken { /* What was asked in all, and which part of the answer is there already. */
    int32_t count;
    struct incremental_alter_configs_response_response *results;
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

bool local_configs_take(struct node *node, struct request *request)
{
    struct incremental_alter_configs_request *asked = request->body;
    struct arena *arena = &request->arena;
    struct taken *taken = arena_zalloc(arena, sizeof *taken);
    int32_t left = 0, own = count_own(node, asked->resources.items, asked->resources.count);
    /* To turn a controller's own knobs takes more, in Kafka. */
    enum acl_operation operation = request->conn->controller ? ACL_CLUSTER_ACTION : ACL_ALTER_CONFIGS;
    taken->count = asked->resources.count;
    taken->results = arena_zalloc(arena, ((size_t)taken->count + 1) * sizeof *taken->results);
    taken->here = arena_zalloc(arena, (size_t)taken->count + 1);
    for (int32_t i = 0; i < taken->count; i++) {
        const resource one = asked->resources.items[i];
        struct incremental_alter_configs_response_response *result = &taken->results[i];
        result->resource_type = one.resource_type;
        result->resource_name = one.resource_name;
        result->error_message = STR_NULL;
        if (one.resource_type == RESOURCE_BROKER_LOGGER &&
            !may(request, operation, ACL_CLUSTER, ACL_CLUSTER_NAME))
            result->error_code = KE_CLUSTER_AUTHORIZATION_FAILED;
        else if (one.resource_type == RESOURCE_BROKER_LOGGER)
            result->error_code =
                change_levels(node, &one, asked->validate_only, arena, &result->error_message);
        else if (one.resource_type == RESOURCE_BROKER)
            result->error_code = check_own(request, &one, own, arena, &result->error_message);
        taken->here[i] = result->error_code || one.resource_type == RESOURCE_BROKER_LOGGER;
        if (!taken->here[i])
            asked->resources.items[left++] = one;
    }
    request->context = taken;
    asked->resources.count = left;
    if (left > 0 || taken->count == 0)
        return false;
    request_reply(request, local_configs_join(request, NULL));
    return true;
}

const void *local_configs_join(struct request *request,
                               const struct incremental_alter_configs_response *others)
{
    const struct taken *taken = request->context;
    struct incremental_alter_configs_response *response =
        wire_new(&request->arena, incremental_alter_configs_response);
    int32_t next = 0;
    for (int32_t i = 0; i < taken->count; i++)
        if (!taken->here[i] && others && next < others->responses.count)
            taken->results[i] = others->responses.items[next++];
    response->responses.items = taken->results;
    response->responses.count = taken->count;
    return response;
}
