/*
 * configs.c - `cairn config list|get|set|unset|explain`: settings of topics, groups, brokers and all brokers.
 *
 * Names are checked by our own table first, since it can say what may have been meant; whether a value is
 * right is for the cluster to say.
 */
#include "broker/base/metadata/dynamic_configs.h"
#include "broker/base/metadata/image.h"
#include "broker/front/operations/config_names.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/confirm_deletion.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"
#include "common/config.h"

#include <stdio.h>

struct owner { /* Whose settings they are. */
    int8_t type;
    const char *name;
    int32_t broker; /* Who knows them; ANY_BROKER: everybody. */
};

static int times_given(const struct args *args, const char *option)
{
    int count = 0;
    for (int at = 0; arg_next(args, option, &at);)
        count++;
    return count;
}

static bool find_owner(const struct args *args, struct owner *owner)
{
    const char *topic = arg_text(args, "--topic", NULL), *group = arg_text(args, "--group", NULL),
               *broker = arg_text(args, "--broker", NULL);
    bool all = arg_flag(args, "--all-brokers");
    if (times_given(args, "--topic") + times_given(args, "--group") + times_given(args, "--broker") + all !=
        1) {
        fprintf(stderr, "cairn: specify exactly one of --topic, --group, --broker and --all-brokers\n");
        return false;
    }
    if (broker)
        *owner =
            (struct owner){RESOURCE_BROKER, broker, (int32_t)arg_number("--broker", broker, 0, INT32_MAX)};
    else
        *owner = (struct owner){topic   ? RESOURCE_TOPIC
                                : group ? RESOURCE_GROUP
                                        : RESOURCE_BROKER,
                                topic   ? topic
                                : group ? group
                                        : "",
                                ANY_BROKER};
    return true;
}

/* ---- names ---- */

void cli_config_note_effect(const char *name)
{
    const char *effect = config_names_static_effect(name);
    if (effect)
        fprintf(stderr, "cairn: %s %s\n", name, effect);
}

/* Other tools can store a broker config under any name. */
static bool is_stored(const struct args *args, const struct owner *owner, const char *name)
{
    struct arena arena = {0};
    struct client *client = client_open(args);
    struct describe_configs_request_resource resource = {owner->type, str_of(owner->name), {NULL, -1}};
    bool found = false;

    cluster_brokers(client, false, &arena);
    const struct describe_configs_response *response = client_must_ask(
        client, client_peer(client, owner->broker) ? owner->broker : ANY_BROKER, API_DESCRIBE_CONFIGS, 4,
        &(struct describe_configs_request){.resources = {&resource, 1}}, &arena);
    const struct describe_configs_response_result *result = client_first(response->results);
    for (int32_t i = 0; i < result->configs.count; i++)
        found |= str_is(result->configs.items[i].name, name);

    client_close(client);
    arena_free(&arena);
    return found;
}

/* The `listeners` of all brokers as one list, or NULL if a broker does not tell. */
static const char *all_listeners(struct client *client, struct arena *arena)
{
    const struct describe_cluster_response *cluster = cluster_brokers(client, false, arena);
    struct str key = STR("listeners");
    const char *list = "";

    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        int32_t id = cluster->brokers.items[i].broker_id;
        struct describe_configs_request_resource resource = {
            RESOURCE_BROKER, arena_printf(arena, "%d", id), {&key, 1}};
        const struct describe_configs_request request = {.resources = {&resource, 1}};
        void *answer = NULL;
        if (client_ask(client, id, API_DESCRIBE_CONFIGS, 4, &request, arena, &answer))
            return NULL;

        const struct describe_configs_response *response = answer;
        const struct describe_configs_response_result *result = client_first(response->results);
        if (result->configs.count != 1 || str_empty(result->configs.items->value))
            return NULL;
        list = arena_printf(arena, "%s%.*s,", list, STR_ARG(result->configs.items->value)).data;
    }
    return list;
}

static void note_unknown_listeners(struct client *client, const struct config_change *changes, int32_t count,
                                   struct arena *arena)
{
    const char *listeners = NULL;
    for (int32_t i = 0; i < count; i++) {
        const char *name = arena_str(arena, changes[i].name).data;
        if (!config_names_listener(name, arena) || config_names_note(RESOURCE_BROKER, name, arena))
            continue;

        listeners = listeners ? listeners : all_listeners(client, arena);
        if (!listeners)
            return;

        const char *note = config_names_listener_note(name, listeners, arena);
        if (note)
            fprintf(stderr, "cairn: %s\n", note);
    }
}

enum operands { TO_GET, TO_SET, TO_UNSET };

/* Checks the operands up to an equals sign, which only those to set have. */
static bool check_names(const struct args *args, const struct owner *owner, enum operands operands)
{
    struct arena arena = {0};
    const char *word;
    bool good = true, with_value = operands == TO_SET;

    for (int at = 0; (word = arg_operand(args, &at));) {
        size_t size = strcspn(word, "=");
        const char *name = arena_str(&arena, (struct str){word, (int32_t)size}).data;
        const char *mistake = config_names_check(owner->type, name, &arena);
        const char *note = with_value ? config_names_note(owner->type, name, &arena) : NULL;
        bool may_be_stored = operands == TO_UNSET && owner->type == RESOURCE_BROKER;

        if (with_value != (word[size] == '=')) {
            fprintf(stderr,
                    with_value ? "cairn: expected NAME=VALUE, not %s\n"
                               : "cairn: expected a config name without a value, not %s=...\n",
                    name);
            good = false;
        } else if (mistake && !(may_be_stored && is_stored(args, owner, name))) {
            fprintf(stderr, "cairn: %s\n", mistake);
            good = false;
        } else if (note) {
            fprintf(stderr, "cairn: %s\n", note);
        }
    }
    arena_free(&arena);
    return good;
}

/* ---- list and get ---- */

static struct str source_name(int8_t source)
{
    static const char *const names[] = {"unknown", "topic",  "broker", "all brokers", "server.properties",
                                        "default", "logger", "client", "group"};
    return str_of(names[source > 0 && source < (int8_t)countof(names) ? source : 0]);
}

enum { SOURCE_DEFAULT = 5 };

static int show(const struct args *args, bool all)
{
    struct owner owner;
    struct arena arena = {0};
    struct table table = table_of(args, "name value source");
    if (!find_owner(args, &owner) || !check_names(args, &owner, TO_GET))
        return 2;
    struct client *client = client_open(args);
    struct describe_configs_request *request = wire_new(&arena, describe_configs_request);
    wire_array(&arena, &request->resources, describe_configs_request_resource, 1);
    struct describe_configs_request_resource *resource = &request->resources.items[0];
    resource->resource_type = owner.type;
    resource->resource_name = str_of(owner.name);
    resource->configuration_keys.count = 0;
    resource->configuration_keys.items = arena_alloc(&arena, ((size_t)args->argc + 1) * sizeof(struct str));
    const char *name;
    for (int at = 0; (name = arg_operand(args, &at));)
        resource->configuration_keys.items[resource->configuration_keys.count++] = str_of(name);
    if (resource->configuration_keys.count == 0)
        resource->configuration_keys.count = -1;
    cluster_brokers(client, true, &arena);
    if (owner.broker != ANY_BROKER && !client_peer(client, owner.broker)) {
        fprintf(stderr, "cairn: broker %d is not registered; `cairn cluster describe` lists the brokers\n",
                owner.broker);
        return 1;
    }
    const struct describe_configs_response *response =
        client_must_ask(client, owner.broker, API_DESCRIBE_CONFIGS, 4, request, &arena);
    const struct describe_configs_response_result *result = client_first(response->results);
    int status = client_complain("cannot describe the configs of", resource->resource_name,
                                 result->error_code, result->error_message);
    for (int32_t i = 0; i < result->configs.count; i++) {
        const struct describe_configs_response_config *config = &result->configs.items[i];
        if (!all && config->config_source == SOURCE_DEFAULT)
            continue;
        table_text(&table, config->name);
        table_text(&table, config->is_sensitive ? STR("(hidden)") : config->value);
        table_text(&table, source_name(config->config_source));
    }
    if (!status)
        table_print(&table);
    client_close(client);
    arena_free(&arena);
    return status;
}

int cli_config_list(const struct args *args)
{
    return show(args, arg_flag(args, "--defaults"));
}

int cli_config_get(const struct args *args)
{
    return show(args, true);
}

/* ---- set and unset ---- */

/* What goes has no value. Passwords do not get into the logs of scripts. */
static void put_change(struct table *table, int8_t type, const struct config_change *change)
{
    const struct option *option = type == RESOURCE_BROKER ? broker_option(change->name) : NULL;
    bool hidden = option && option->type == OPTION_PASSWORD && change->value.size >= 0;
    table_text(table, change->name);
    table_text(table, hidden ? STR("(hidden)") : change->value);
}

static int change(const struct args *args, bool set)
{
    struct owner owner;
    struct arena arena = {0};
    if (!find_owner(args, &owner) || !check_names(args, &owner, set ? TO_SET : TO_UNSET))
        return 2;
    struct config_change *changes = arena_alloc(&arena, ((size_t)args->argc + 1) * sizeof *changes);
    int32_t count = 0;
    const char *word;
    for (int at = 0; (word = arg_operand(args, &at));) {
        int32_t size = (int32_t)strcspn(word, "=");
        changes[count++] = (struct config_change){{word, size}, set ? str_of(word + size + 1) : STR_NULL};
    }
    struct client *client = client_open(args);
    if (!confirm_deletion(
            args, client,
            config_request(&arena, owner.type, str_of(owner.name), changes, count)->resources.items)) {
        client_close(client);
        arena_free(&arena);
        return 1;
    }

    /* Only the broker itself can check its listeners and stores, so its address is needed. */
    bool is_local = false;
    for (int32_t i = 0; owner.broker != ANY_BROKER && i < count; i++)
        is_local |= dynamic_config_of(changes[i].name).per_broker;
    if (is_local)
        cluster_brokers(client, false, &arena);

    const struct incremental_alter_configs_response_response *result =
        cluster_alter(client, &arena, owner.type, str_of(owner.name), changes, count);
    int status = client_complain("cannot alter the configs of",
                                 *owner.name || owner.type != RESOURCE_BROKER ? str_of(owner.name)
                                                                              : STR("all brokers"),
                                 result->error_code, result->error_message);
    if (set && !status && owner.type == RESOURCE_BROKER)
        note_unknown_listeners(client, changes, count, &arena);

    struct table table = table_of(args, "name value");
    for (int32_t i = 0; i < count && !status; i++)
        put_change(&table, owner.type, &changes[i]);
    table_print_if_json(&table);
    client_close(client);
    arena_free(&arena);
    return status;
}

int cli_config_set(const struct args *args)
{
    return change(args, true);
}

int cli_config_unset(const struct args *args)
{
    return change(args, false);
}

/* ---- explain ---- */

static void put_range(struct table *table, const struct option *option)
{
    struct buf text = {0};
    if (option->choices)
        buf_printf(&text, "%s", option->choices);
    else if (option->max == INT32_MAX || option->max == INT64_MAX)
        buf_printf(&text, "%lld or more", (long long)option->min);
    else if (option->min || option->max)
        buf_printf(&text, "%lld to %lld", (long long)option->min, (long long)option->max);
    table_text(table, text.size ? (struct str){(char *)text.data, (int32_t)text.size} : STR("any"));
    buf_free(&text);
}

static void explain(struct table *table, int8_t type, const struct topic_option *owned,
                    const struct option *option)
{
    static const char *const types[] = {"",     "boolean", "string", "int",   "short",
                                        "long", "double",  "list",   "class", "password"};
    const struct config nothing = {0};
    char number[NUMBER_TEXT];
    table_text(table, str_of(option->name));
    table_text(table, type == RESOURCE_TOPIC   ? STR("topics")
                      : type == RESOURCE_GROUP ? STR("groups")
                                               : STR("brokers"));
    table_text(table, str_of(option->doc));
    table_text(table, str_of(types[option->type]));
    table_text(table, str_of(owned ? config_topic_default(&nothing, owned, number) : option->value));
    table_text(table, owned ? str_of(owned->broker_name) : STR_NULL);
    put_range(table, option);
    table_text(table, option_is_inert(option) ? STR("without effect here")
                      : type == RESOURCE_BROKER && dynamic_needs_mark(str_of(option->name))
                          ? STR("per broker, when a listener is opened")
                      : option->scope == OPTION_STATIC
                          ? STR("read-only: in server.properties, with a restart")
                      : type == RESOURCE_TOPIC ? STR("per topic")
                      : type == RESOURCE_GROUP ? STR("per group")
                                               : STR("per broker or cluster-wide"));
}

/* All settings of this name; a null one: all that there are. */
static bool explain_named(struct table *table, const char *name)
{
    static const int8_t types[] = {RESOURCE_TOPIC, RESOURCE_GROUP, RESOURCE_BROKER};
    struct guess guess = {0};
    size_t before = table->cells.count;
    for (size_t t = 0; t < countof(types); t++) {
        const struct topic_option *owned;
        const struct option *option;
        for (size_t i = 0; config_names_at(types[t], i, &owned, &option); i++) {
            if (!name || strcmp(option->name, name) == 0)
                explain(table, types[t], owned, option);
            else
                guess_try_option(&guess, name, option);
        }
    }
    if (table->cells.count > before)
        return true;

    struct arena arena = {0};
    fprintf(stderr, "cairn: %s\n", config_names_unknown(name, "", &guess, &arena));
    arena_free(&arena);
    return false;
}

/* Asks nobody: the table is part of the program. */
int cli_config_explain(const struct args *args)
{
    struct table table = table_of(args, "name of meaning type default default_from range scope");
    int at = 0;
    const char *name = arg_operand(args, &at);
    table.tall = true;
    bool good = explain_named(&table, name);
    while (name && (name = arg_operand(args, &at)))
        good &= explain_named(&table, name);
    table_print(&table);
    return !good;
}
