/* configs.c - `kafka-configs`: settings of topics, brokers, groups, and quotas of clients. */
#include "broker/tools/cli/kafka/configs.h"

#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/kafka/errors.h"
#include "broker/tools/cli/kafka/props.h"
#include "broker/tools/cli/kafka/tools.h"
#include "broker/tools/client/terminal.h"
#include "common/sort.h"

#include <ctype.h>
#include <stdlib.h>

static const struct flag flags[] = {
    FLAG_BOOTSTRAP,
    FLAG_CONTROLLER,
    FLAG_CONFIG("command-config"),
    {"describe", NULL, "Show settings that were made while the cluster ran"},
    {"alter", NULL, "Change settings"},
    {"all", NULL, "Show all settings, also defaults and those of files"},
    {"entity-type", "TYPE",
     "topics, brokers, broker-loggers, groups, client-metrics, users, clients or ips; users with clients"},
    {"entity-name", "NAME", "Which of them; without it, all"},
    {"entity-default", NULL, "What holds for all of this type that have nothing of their own"},
    {"add-config", "NAME=VALUE,...", "Settings to make; a value with commas stands in []"},
    {"add-config-file", "FILE", "The same from a properties file"},
    {"delete-config", "NAME,...", "Settings that go back to the default"},
    {"topic", "NAME", "--entity-type topics --entity-name NAME, and so the following"},
    {"client", "ID", "A client, by its id"},
    {"user", "NAME", "A user"},
    {"broker", "ID", "A broker"},
    {"ip", "ADDRESS", "An address"},
    {"group", "GROUP", "A group"},
    {"client-metrics", "NAME", "A subscription to metrics of clients"},
    {"client-defaults", NULL, "All clients without quotas of their own, and so the following"},
    {"user-defaults", NULL, "All users"},
    {"broker-defaults", NULL, "All brokers"},
    {"ip-defaults", NULL, "All addresses"},
    {"broker-logger", "ID", "How much each part of a broker writes into its log"},
    {0}};

/* Flags that say both, and the types for which they stand. */
static const struct config_owner shortcuts[] = {{"topics", "topic"},
                                                {"clients", "client"},
                                                {"users", "user"},
                                                {"brokers", "broker"},
                                                {"broker-loggers", "broker-logger"},
                                                {"ips", "ip"},
                                                {"client-metrics", "client-metrics"},
                                                {"groups", "group"},
                                                {"clients", "client-defaults"},
                                                {"users", "user-defaults"},
                                                {"brokers", "broker-defaults"},
                                                {"ips", "ip-defaults"}};

enum {
    RESOURCE_TOPIC = 2,
    RESOURCE_BROKER = 4,
    RESOURCE_LOGGER = 8,
    RESOURCE_METRICS = 16,
    RESOURCE_GROUP = 32
};

static const struct {
    const char *type;
    int8_t resource, source; /* The latter: of settings that were made for just one of them. */
} kinds[] = {{"topics", RESOURCE_TOPIC, 1},
             {"brokers", RESOURCE_BROKER, 2},
             {"broker-loggers", RESOURCE_LOGGER, 6},
             {"client-metrics", RESOURCE_METRICS, 7},
             {"groups", RESOURCE_GROUP, 8}};

enum { SOURCE_ALL_BROKERS = 3 };

_Noreturn void configs_fail(const struct config_command *command, int16_t error, struct str message)
{
    struct arena arena = {0};
    const struct opts *opts = command->admin.opts;
    fprintf(stderr, "Error while executing config command with args '");
    for (int i = 0; i < opts->argc; i++)
        fprintf(stderr, "%s%s", i ? " " : "", opts->argv[i]);
    fprintf(stderr, "'\njava.util.concurrent.ExecutionException: %.*s\n",
            STR_ARG(exception_text(&arena, error, message)));
    exit(1);
}

/* ---- whose ---- */

static bool is_type(const char *type)
{
    for (size_t i = 0; i < countof(shortcuts); i++)
        if (strcmp(shortcuts[i].type, type) == 0)
            return true;
    return false;
}

static void add_owner(struct config_command *command, const char *type)
{
    const struct opts *opts = command->admin.opts;
    if (!is_type(type))
        opts_fail(opts,
                  "Invalid entity type %s, the entity type must be one of topics, clients, users, brokers, "
                  "ips, client-metrics, groups, broker-loggers with a --bootstrap-server argument",
                  type);
    for (int i = 0; i < command->owner_count; i++)
        if (strcmp(command->owners[i].type, type) == 0)
            opts_fail(opts, "Duplicate entity type(s) specified: %s", type);
    bool pair = command->owner_count == 1 &&
                ((strcmp(type, "users") == 0 && strcmp(command->owners[0].type, "clients") == 0) ||
                 (strcmp(type, "clients") == 0 && strcmp(command->owners[0].type, "users") == 0));
    if (command->owner_count && !pair)
        opts_fail(opts, "Only 'users' and 'clients' entity types may be specified together");
    command->owners[command->owner_count++] = (struct config_owner){type, NULL};
}

/* Types and names go together in the order in which they stand. */
static void read_owners(struct config_command *command)
{
    const struct opts *opts = command->admin.opts;
    const char *type;
    int names = 0;
    for (int at = 0; (type = opts_next(opts, "entity-type", &at));)
        add_owner(command, type);
    bool long_way = command->owner_count || opts_has(opts, "entity-name") || opts_has(opts, "entity-default");
    for (size_t i = 0; i < opts->given.count; i++) {
        const struct given *given = &opts->given.items[i];
        bool by_default = strcmp(given->flag->name, "entity-default") == 0;
        if (!by_default && strcmp(given->flag->name, "entity-name") != 0)
            continue;
        if (names == command->owner_count)
            opts_fail(opts, names ? "More entity names specified than entity types"
                                  : "At least one entity type must be specified");
        command->owners[names++].name = by_default ? "" : given->value;
    }
    for (size_t i = 0; i < countof(shortcuts); i++) {
        if (!opts_has(opts, shortcuts[i].name))
            continue;
        const char *name = opts_text(opts, shortcuts[i].name);
        add_owner(command, shortcuts[i].type);
        if (long_way)
            opts_fail(opts, "--entity-{type,name,default} should not be used in conjunction with specific "
                            "entity flags");
        command->owners[command->owner_count - 1].name = name ? name : "";
    }
    if (!command->owner_count)
        opts_fail(opts, "At least one entity type must be specified");
}

static void check_owners(const struct config_command *command)
{
    const struct opts *opts = command->admin.opts;
    const struct config_owner *owner = &command->owners[0];
    bool defaults = strcmp(owner->type, "topics") != 0 && strcmp(owner->type, "groups") != 0 &&
                    strcmp(owner->type, "client-metrics") != 0 && strcmp(owner->type, "broker-loggers") != 0;
    if (strncmp(owner->type, "broker", 6) == 0 && owner->name &&
        (owner->name[strspn(owner->name, "0123456789")] || strtoll(owner->name, NULL, 10) > INT32_MAX))
        opts_fail(opts, "The entity name for %s must be a valid integer broker id, but it is: %s",
                  owner->type, owner->name);
    if (opts_has(opts, "describe") && !defaults && owner->name && !*owner->name)
        opts_fail(opts, "--entity-default must not be specified with --describe of %s", owner->type);
    if (opts_has(opts, "describe") && strcmp(owner->type, "broker-loggers") == 0 && !owner->name)
        opts_fail(opts, "An entity name must be specified with --describe of broker-loggers");
    if (!opts_has(opts, "alter"))
        return;
    if (defaults && !owner->name)
        opts_fail(opts, "An entity-name or default entity must be specified with --alter of users, clients, "
                        "brokers or ips");
    if (!defaults && (!owner->name || !*owner->name))
        opts_fail(opts, "An entity name must be specified with --alter of %s", owner->type);
    if (command->owner_count == 2 && !command->owners[1].name)
        opts_fail(opts, "An entity name must be specified for every entity type");
}

/* ---- which ---- */

static void add_change(struct config_command *command, struct str name, struct str value)
{
    for (int32_t i = 0; i < name.size; i++)
        if (!isalnum((unsigned char)name.data[i]) && !strchr("$._-", name.data[i]))
            opts_fail(command->admin.opts, "Invalid character found for config key: %.*s", STR_ARG(name));
    for (int32_t i = 0; i < command->change_count; i++)
        if (str_eq(command->changes[i].name, name) && command->changes[i].value.size >= 0) {
            command->changes[i].value = value; /* Of two values the later counts. */
            return;
        }
    command->changes[command->change_count++] = (struct config_change){name, value};
}

static struct str trimmed(const char *from, const char *to)
{
    while (from < to && isspace((unsigned char)*from))
        from++;
    while (from < to && isspace((unsigned char)to[-1]))
        to--;
    return (struct str){from, (int32_t)(to - from)};
}

/* "a=1,b=[2,3]" */
static void read_added(struct config_command *command, const char *text)
{
    do {
        const char *end = text;
        int signs = 0;
        for (bool grouped = false; *end && (grouped || *end != ','); end++) {
            grouped = *end == '[' || (grouped && *end != ']');
            signs += !grouped && *end == '=';
        }
        const char *equals = memchr(text, '=', (size_t)(end - text));
        if (signs != 1)
            opts_fail(command->admin.opts,
                      "Invalid entity config: all configs to be added must be in the format "
                      "\"key=val\" or  \"key=[val1,val2]\" to group values which contain commas.");
        char *value = arena_alloc(&command->admin.arena, (size_t)(end - equals));
        size_t size = 0;
        for (const char *at = equals + 1; at < end; at++)
            if (*at != '[' && *at != ']')
                value[size++] = *at;
        add_change(command, trimmed(text, equals), trimmed(value, value + size));
        text = end + (*end == ',');
    } while (*text);
}

static void read_changes(struct config_command *command)
{
    const struct opts *opts = command->admin.opts;
    const char *added = opts_text(opts, "add-config"), *file = opts_text(opts, "add-config-file"), *gone;
    struct props props;
    if (!opts_has(opts, "alter"))
        return;
    if (added && file)
        opts_fail(opts, "Only one of --add-config or --add-config-file must be specified");
    if (!added && !file && !opts_has(opts, "delete-config"))
        opts_fail(opts,
                  "At least one of --add-config, --add-config-file, or --delete-config must be specified "
                  "with --alter");
    props_read(&props, opts, file ? "add-config-file" : NULL, NULL, &command->admin.arena);
    size_t most = props.items.count + 1 + (added ? strlen(added) : 0);
    for (int at = 0; (gone = opts_next(opts, "delete-config", &at));)
        most += strlen(gone) + 1;
    command->changes = arena_alloc(&command->admin.arena, most * sizeof *command->changes);
    for (int at = 0; (gone = opts_next(opts, "delete-config", &at));)
        for (const char *end; *gone; gone = end + (*end == ',')) {
            end = gone + strcspn(gone, ",");
            add_change(command, trimmed(gone, end), STR_NULL);
        }
    for (size_t i = 0; i < props.items.count; i++)
        add_change(command, str_of(props.items.items[i].name), str_of(props.items.items[i].value));
    if (added)
        read_added(command, added);
    props_free(&props);
}

/* ---- settings of topics, brokers and groups ---- */

static void alter(struct config_command *command, int8_t type)
{
    const struct incremental_alter_configs_response_response *result = admin_alter(
        &command->admin, type, str_of(command->owners[0].name), command->changes, command->change_count);
    if (result->error_code)
        configs_fail(command, result->error_code, result->error_message);

    for (int32_t i = 0; type == RESOURCE_BROKER && i < command->change_count; i++) {
        const char *name = arena_str(&command->admin.arena, command->changes[i].name).data;
        if (command->changes[i].value.size >= 0 && (strstr(name, "ssl.") || strstr(name, "sasl.")))
            cli_config_note_effect(name);
    }
}

static int by_name(const void *a, const void *b)
{
    const struct describe_configs_response_config *first = a, *second = b;
    return str_cmp(first->name, second->name);
}

static struct str or_null(struct str value)
{
    return value.size < 0 ? STR("null") : value;
}

static void print_config(const struct describe_configs_response_config *config)
{
    static const char *const sources[] = {"UNKNOWN",
                                          "DYNAMIC_TOPIC_CONFIG",
                                          "DYNAMIC_BROKER_CONFIG",
                                          "DYNAMIC_DEFAULT_BROKER_CONFIG",
                                          "STATIC_BROKER_CONFIG",
                                          "DEFAULT_CONFIG",
                                          "DYNAMIC_BROKER_LOGGER_CONFIG",
                                          "DYNAMIC_CLIENT_METRICS_CONFIG",
                                          "DYNAMIC_GROUP_CONFIG"};
    printf("  %.*s=%.*s sensitive=%s synonyms={", TERMINAL_ARG(config->name),
           TERMINAL_ARG(or_null(config->value)), config->is_sensitive ? "true" : "false");
    for (int32_t i = 0; i < config->synonyms.count; i++) {
        const struct describe_configs_response_synonym *synonym = &config->synonyms.items[i];
        size_t source = synonym->source > 0 && synonym->source < (int)countof(sources) ? synonym->source : 0;
        printf("%s%s:%.*s=%.*s", i ? ", " : "", sources[source], TERMINAL_ARG(synonym->name),
               TERMINAL_ARG(or_null(synonym->value)));
    }
    printf("}\n");
}

static void describe_one(struct config_command *command, size_t kind, const char *name)
{
    struct admin *admin = &command->admin;
    const char *type = kinds[kind].type;
    bool all = opts_has(admin->opts, "all");
    struct describe_configs_request *request = wire_new(&admin->arena, describe_configs_request);
    wire_array(&admin->arena, &request->resources, describe_configs_request_resource, 1);
    request->include_synonyms = true;
    request->resources.items[0].resource_type = kinds[kind].resource;
    request->resources.items[0].resource_name = str_of(name);
    request->resources.items[0].configuration_keys.count = -1;
    if (*name)
        printf("%s configs for %.*s %s are:\n", all ? "All" : "Dynamic", (int)strlen(type) - 1, type, name);
    else
        printf("Default configs for %s in the cluster are:\n", type);
    bool own = kinds[kind].resource == RESOURCE_BROKER || kinds[kind].resource == RESOURCE_LOGGER;
    int32_t broker = own && *name ? atoi(name) : ANY_BROKER;
    const struct describe_configs_response *response =
        admin_ask(admin, broker, API_DESCRIBE_CONFIGS, 4, request);
    const struct describe_configs_response_result *result = client_first(response->results);
    if (result->error_code)
        configs_fail(command, result->error_code, result->error_message);
    sort_array(&result->configs, by_name);
    for (int32_t i = 0; i < result->configs.count; i++)
        if (all ||
            result->configs.items[i].config_source == (*name ? kinds[kind].source : SOURCE_ALL_BROKERS))
            print_config(&result->configs.items[i]);
}

/* All that there are of a kind. */
static struct names list_names(struct config_command *command, size_t kind)
{
    struct admin *admin = &command->admin;
    struct names names = {0};
    if (kinds[kind].resource == RESOURCE_TOPIC)
        return admin_select(admin, admin_topics(admin), NULL, true);
    if (kinds[kind].resource == RESOURCE_BROKER || kinds[kind].resource == RESOURCE_LOGGER) {
        int32_t count = admin->cluster->brokers.count;
        names.items = arena_alloc(&admin->arena, ((size_t)count + 1) * sizeof *names.items);
        for (int32_t i = 0; i < count; i++)
            names.items[names.count++] =
                arena_printf(&admin->arena, "%d", admin->cluster->brokers.items[i].broker_id);
        if (kinds[kind].resource == RESOURCE_BROKER)
            names.items[names.count++] = STR("");
        return names;
    }
    struct list_config_resources_request *request = wire_new(&admin->arena, list_config_resources_request);
    int8_t resource = kinds[kind].resource;
    request->resource_types.items = &resource;
    request->resource_types.count = 1;
    const struct list_config_resources_response *response =
        admin_ask(admin, ANY_BROKER, API_LIST_CONFIG_RESOURCES, 1, request);
    names = resource == RESOURCE_GROUP ? admin_groups(admin) : names;
    struct str *items = arena_alloc(
        &admin->arena, ((size_t)names.count + (size_t)response->config_resources.count + 1) * sizeof *items);
    memcpy(items, names.items ? names.items : items, (size_t)names.count * sizeof *items);
    names.items = items;

    struct map seen = {0};
    for (int32_t i = 0; i < names.count; i++)
        map_put_str(&seen, names.items[i], items);
    for (int32_t i = 0; i < response->config_resources.count; i++) {
        struct str name = response->config_resources.items[i].resource_name;
        if (!map_put_str(&seen, name, items))
            names.items[names.count++] = name;
    }
    map_free(&seen);
    return names;
}

static void describe(struct config_command *command, size_t kind)
{
    const char *type = kinds[kind].type, *name = command->owners[0].name;
    struct names names = {0};
    if (!name || (*name && !opts_has(command->admin.opts, "all")))
        names = list_names(command, kind);
    if (name && *name && !opts_has(command->admin.opts, "all") && !names_have(&names, str_of(name))) {
        printf("The %.*s '%s' doesn't exist and doesn't have dynamic config.\n", (int)strlen(type) - 1, type,
               name);
        return;
    }
    if (name)
        describe_one(command, kind, name);
    for (int32_t i = 0; i < names.count && !name; i++)
        describe_one(command, kind, arena_str(&command->admin.arena, names.items[i]).data);
}

/* ---- the command ---- */

static void apply(struct config_command *command)
{
    bool change = opts_has(command->admin.opts, "alter");
    for (size_t i = 0; i < countof(kinds); i++)
        if (strcmp(kinds[i].type, command->owners[0].type) == 0) {
            if (change)
                alter(command, kinds[i].resource);
            else
                describe(command, i);
            return;
        }
    if (change)
        quotas_alter(command);
    else
        quotas_describe(command);
}

static int run(struct opts *opts)
{
    struct config_command command = {.admin = {.opts = opts}};
    if (opts_has(opts, "alter") + opts_has(opts, "describe") != 1)
        opts_usage(opts, "Command must include exactly one action: --describe, --alter");
    opts_exclude(opts, "describe", "add-config delete-config");
    if (!opts_has(opts, "bootstrap-server") && !opts_has(opts, "bootstrap-controller"))
        opts_fail(opts, "Either --bootstrap-server or --bootstrap-controller must be specified.");
    read_owners(&command);
    check_owners(&command);
    read_changes(&command);
    struct arena read =
        command.admin.arena; /* What was read lives in it, and the next line begins a new one. */
    admin_open(&command.admin, opts);
    apply(&command);
    const struct config_owner *owner = &command.owners[0];
    if (opts_has(opts, "alter") && *owner->name)
        printf("Completed updating config for %.*s %s.\n", (int)strlen(owner->type) - 1, owner->type,
               owner->name);
    else if (opts_has(opts, "alter"))
        printf("Completed updating default config for %s in the cluster.\n", owner->type);
    admin_close(&command.admin);
    arena_free(&read);
    return 0;
}

const struct tool kafka_configs = {
    .name = "kafka-configs", .run = run, .help = "Show and change settings.", .flags = flags};
