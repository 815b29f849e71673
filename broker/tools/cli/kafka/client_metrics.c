/* client_metrics.c - `kafka-client-metrics`: which of their metrics clients send to the brokers (KIP-714). */
#include "broker/tools/cli/kafka/admin.h"
#include "broker/tools/cli/kafka/tools.h"
#include "broker/tools/client/terminal.h"
#include "common/uuid.h"

#include <stdlib.h>

enum { RESOURCE_METRICS = 16 };

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    FLAG_CONFIG("command-config"),
    {"list", NULL, "Print the names of all subscriptions"},
    {"describe", NULL, "Show them"},
    {"alter", NULL, "Make or change one"},
    {"delete", NULL, "Forget one"},
    {"name", "NAME", "Which one"},
    {"generate-name", NULL, "A new one, with a random name"},
    {"interval", "MS", "How often clients send; empty: the default"},
    {"match", "NAME=REGEX,...",
     "Which clients, by client_id, client_instance_id, client_software_name, client_software_version, "
     "client_source_address and client_source_port"},
    {"metrics", "PREFIX,...", "Which metrics, by the beginnings of their names; *: all"},
    {0}};

/* A wrong command line, other than by the names of its flags. */
static _Noreturn void object(const char *why)
{
    fprintf(stderr, "%s\n", why);
    exit(1);
}

/* ---- list and describe ---- */

static struct names all_names(struct admin *admin)
{
    struct names names = {0};
    struct list_config_resources_request *request = wire_new(&admin->arena, list_config_resources_request);
    int8_t type = RESOURCE_METRICS;
    request->resource_types.items = &type;
    request->resource_types.count = 1;
    const struct list_config_resources_response *response =
        admin_ask(admin, ANY_BROKER, API_LIST_CONFIG_RESOURCES, 1, request);
    if (response->error_code)
        opts_refuse(admin->opts, response->error_code, STR_NULL);
    names.items =
        arena_alloc(&admin->arena, ((size_t)response->config_resources.count + 1) * sizeof *names.items);
    for (int32_t i = 0; i < response->config_resources.count; i++)
        names.items[names.count++] = response->config_resources.items[i].resource_name;
    return names;
}

static void list(struct admin *admin)
{
    struct names names = all_names(admin);
    for (int32_t i = 0; i < names.count; i++)
        printf("%s%.*s", i ? "\n" : "", TERMINAL_ARG(names.items[i]));
    putchar('\n');
}

static const struct describe_configs_response_result *settings_of(struct admin *admin, struct str name)
{
    struct describe_configs_request *request = wire_new(&admin->arena, describe_configs_request);
    wire_array(&admin->arena, &request->resources, describe_configs_request_resource, 1);
    request->resources.items[0].resource_type = RESOURCE_METRICS;
    request->resources.items[0].resource_name = name;
    request->resources.items[0].configuration_keys.count = -1;
    const struct describe_configs_response *response =
        admin_ask(admin, ANY_BROKER, API_DESCRIBE_CONFIGS, 4, request);
    const struct describe_configs_response_result *result = client_first(response->results);
    if (result->error_code)
        opts_refuse(admin->opts, result->error_code, result->error_message);
    return result;
}

static void describe(struct admin *admin)
{
    const char *only = opts_text(admin->opts, "name");
    struct names names = all_names(admin);
    if (only && !names_have(&names, str_of(only))) {
        printf("The client metric resource %s doesn't exist and doesn't have dynamic config.\n", only);
        return;
    }
    for (int32_t n = 0; n < names.count; n++) {
        if (only && !str_is(names.items[n], only))
            continue;
        const struct describe_configs_response_result *result = settings_of(admin, names.items[n]);
        int32_t count = result->configs.count;
        struct str *keys = arena_alloc(&admin->arena, ((size_t)count + 1) * sizeof *keys);
        int32_t *order = arena_alloc(&admin->arena, ((size_t)count + 1) * sizeof *order);
        for (int32_t i = 0; i < count; i++)
            keys[i] = result->configs.items[i].name;
        java_order(keys, count, false, order);
        printf("Client metrics configs for %.*s are:\n", TERMINAL_ARG(names.items[n]));
        for (int32_t i = 0; i < count; i++)
            printf("  %.*s=%.*s\n", STR_ARG(keys[order[i]]),
                   TERMINAL_ARG(result->configs.items[order[i]].value));
    }
}

/* ---- changes ---- */

static void alter(struct admin *admin, struct str name, const struct config_change *changes, int32_t count)
{
    const struct incremental_alter_configs_response_response *result =
        admin_alter(admin, RESOURCE_METRICS, name, changes, count);
    if (result->error_code)
        opts_refuse(admin->opts, result->error_code, result->error_message);
}

/* All values of a flag, with commas between them. Null when there is nothing left of it. */
static struct str joined(struct admin *admin, const char *flag)
{
    const char *value;
    struct str all = STR_NULL;
    for (int at = 0; (value = opts_next(admin->opts, flag, &at));)
        if (*value)
            all = all.size < 0 ? str_of(value) : arena_printf(&admin->arena, "%.*s,%s", STR_ARG(all), value);
    return all;
}

static struct str name_for(struct admin *admin)
{
    const char *name = opts_text(admin->opts, "name");
    uint8_t random[16];
    struct env *env = &admin->client->shell.env;
    if (name)
        return str_of(name);
    env->ops->random(env, random, sizeof random);
    return str_of(uuid_print(uuid_make(random), arena_alloc(&admin->arena, UUID_TEXT)));
}

static void set(struct admin *admin)
{
    static const struct {
        const char *flag, *setting;
    } which[] = {{"interval", "interval.ms"}, {"metrics", "metrics"}, {"match", "match"}};
    struct config_change changes[countof(which)];
    struct str name = name_for(admin);
    int32_t count = 0;
    for (size_t i = 0; i < countof(which); i++)
        if (opts_has(admin->opts, which[i].flag))
            changes[count++] = (struct config_change){str_of(which[i].setting), joined(admin, which[i].flag)};
    alter(admin, name, changes, count);
    printf("Altered client metrics config for %.*s.\n", STR_ARG(name));
}

static void forget(struct admin *admin)
{
    struct str name = str_of(opts_text(admin->opts, "name"));
    const struct describe_configs_response_result *result = settings_of(admin, name);
    int32_t count = result->configs.count;
    struct config_change *changes = arena_alloc(&admin->arena, ((size_t)count + 1) * sizeof *changes);
    for (int32_t i = 0; i < count; i++)
        changes[i] = (struct config_change){result->configs.items[i].name, STR_NULL};
    alter(admin, name, changes, count);
    printf("Deleted client metrics config for %.*s.\n", STR_ARG(name));
}

/* ---- the command ---- */

static void check(const struct opts *opts)
{
    const char *interval = opts_text(opts, "interval");
    if (opts_has(opts, "alter") + opts_has(opts, "delete") + opts_has(opts, "describe") +
            opts_has(opts, "list") !=
        1)
        opts_usage(opts, "Command must include exactly one action: --alter, --delete, --describe or --list.");
    if (!opts_has(opts, "bootstrap-server"))
        object("--bootstrap-server must be specified.");
    opts_exclude(opts, "delete", "generate-name interval match metrics");
    opts_exclude(opts, "describe", "generate-name interval match metrics");
    opts_exclude(opts, "list", "name generate-name interval match metrics");
    if (opts_has(opts, "alter") && opts_has(opts, "name") == opts_has(opts, "generate-name"))
        object("One of --name or --generate-name must be specified with --alter.");
    if (interval && interval[strspn(interval, "-0123456789")])
        object("Invalid interval value. Enter an integer, or leave empty to reset.");
    if (opts_has(opts, "delete") && !opts_has(opts, "name"))
        object("A client metrics resource name must be specified with --delete.");
}

static int run(struct opts *opts)
{
    struct admin admin;
    check(opts);
    admin_open(&admin, opts);
    if (opts_has(opts, "list"))
        list(&admin);
    else if (opts_has(opts, "describe"))
        describe(&admin);
    else if (opts_has(opts, "alter"))
        set(&admin);
    else
        forget(&admin);
    admin_close(&admin);
    return 0;
}

const struct tool kafka_client_metrics = {.name = "kafka-client-metrics",
                                          .run = run,
                                          .help = "Choose which metrics clients send.",
                                          .flags = flags,
                                          .failure = "Error while executing client metrics command : ",
                                          .fails_on_stdout = true};
