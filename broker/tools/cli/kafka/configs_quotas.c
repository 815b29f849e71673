/* configs_quotas.c - `kafka-configs` for users, clients and addresses: their quotas. */
#include "broker/tools/cli/kafka/configs.h"
#include "broker/tools/cli/kafka/numbers.h"
#include "broker/tools/client/terminal.h"

#include <stdlib.h>

enum { MATCH_EXACT, MATCH_DEFAULT, MATCH_ANY };

/* "users" -> "user" */
static struct str entity_of(const char *type)
{
    return strcmp(type, "users") == 0 ? STR("user") : strcmp(type, "ips") == 0 ? STR("ip") : STR("client-id");
}

static const struct describe_client_quotas_response *ask(struct config_command *command)
{
    struct admin *admin = &command->admin;
    struct describe_client_quotas_request *request = wire_new(&admin->arena, describe_client_quotas_request);
    wire_array(&admin->arena, &request->components, describe_client_quotas_request_component,
               command->owner_count);
    request->strict = true;
    for (int i = 0; i < command->owner_count; i++) {
        const char *name = command->owners[i].name;
        request->components.items[i].entity_type = entity_of(command->owners[i].type);
        request->components.items[i].match_type = !name ? MATCH_ANY : *name ? MATCH_EXACT : MATCH_DEFAULT;
        request->components.items[i].match = name && *name ? str_of(name) : STR_NULL;
    }
    const struct describe_client_quotas_response *response =
        admin_ask(admin, ANY_BROKER, API_DESCRIBE_CLIENT_QUOTAS, 1, request);
    if (response->error_code)
        configs_fail(command, response->error_code, response->error_message);
    return response;
}

static void print_entity(const struct describe_client_quotas_response_entry *entry)
{
    static const char *const types[] = {"user", "client-id", "ip"}, *const names[] = {"user-principal",
                                                                                      "client-id", "ip"};
    const char *comma = "";
    for (size_t t = 0; t < countof(types); t++)
        for (int32_t i = 0; i < entry->entity.count; i++) {
            struct str name = entry->entity.items[i].entity_name;
            if (!str_is(entry->entity.items[i].entity_type, types[t]))
                continue;
            if (name.size < 0)
                printf("%sthe default %s", comma, names[t]);
            else
                printf("%s%s '%.*s'", comma, names[t], TERMINAL_ARG(name));
            comma = ", ";
        }
}

void quotas_describe(struct config_command *command)
{
    const struct describe_client_quotas_response *response = ask(command);
    const struct config_owner *owner = &command->owners[0];
    for (int32_t i = 0; i < response->entries.count; i++) {
        const struct describe_client_quotas_response_entry *entry = &response->entries.items[i];
        size_t size = (size_t)entry->values.count + 1;
        struct str *keys = arena_alloc(&command->admin.arena, size * sizeof *keys);
        int32_t *order = arena_alloc(&command->admin.arena, size * sizeof *order);
        for (int32_t v = 0; v < entry->values.count; v++)
            keys[v] = entry->values.items[v].key;
        java_order(keys, entry->values.count, true, order);
        printf("Quota configs for ");
        print_entity(entry);
        printf(" are ");
        for (int32_t v = 0; v < entry->values.count; v++) {
            char text[JAVA_DOUBLE];
            printf("%s%.*s=%s", v ? ", " : "", STR_ARG(keys[order[v]]),
                   java_double(entry->values.items[order[v]].value, text));
        }
        putchar('\n');
    }
    if (command->owner_count == 1 && strcmp(owner->type, "users") == 0 && (!owner->name || *owner->name))
        users_describe(command);
}

static void check_changes(const struct config_command *command)
{
    static const char *const legal[] = {"producer_byte_rate", "consumer_byte_rate", "request_percentage",
                                        "controller_mutation_rate"};
    bool ip = strcmp(command->owners[0].type, "ips") == 0;
    for (int32_t i = 0; i < command->change_count; i++) {
        struct str name = command->changes[i].name;
        bool known = ip && str_is(name, "connection_creation_rate");
        for (size_t l = 0; l < countof(legal) && !ip; l++)
            known |= str_is(name, legal[l]);
        if (!known)
            opts_fail(
                command->admin.opts,
                "Only %s configs can be added for '%s' using --bootstrap-server. Unexpected config names: "
                "%.*s",
                ip ? "connection quota"
                : command->owner_count == 1 && strcmp(command->owners[0].type, "users") == 0
                    ? "quota and SCRAM credential"
                    : "quota",
                command->owners[0].type, STR_ARG(name));
    }
}

/* A quota that is not there cannot go. */
static void check_deleted(struct config_command *command)
{
    const struct describe_client_quotas_response *old = ask(command);
    struct buf missing = {0};
    for (int32_t i = 0; i < command->change_count; i++) {
        const struct config_change *change = &command->changes[i];
        bool found = change->value.size >= 0;
        for (int32_t v = 0; old->entries.count == 1 && v < old->entries.items[0].values.count; v++)
            found |= str_eq(old->entries.items[0].values.items[v].key, change->name);
        if (!found)
            buf_printf(&missing, "%s%.*s", missing.size ? "," : "", STR_ARG(change->name));
    }
    if (missing.size)
        opts_fail(command->admin.opts, "Invalid config(s): %.*s", (int)missing.size, (char *)missing.data);
}

void quotas_alter(struct config_command *command)
{
    struct admin *admin = &command->admin;
    bool user = strcmp(command->owners[0].type, "users") == 0 && command->owner_count == 1;
    if (user && command->change_count > 0 && users_is_password(command->changes[0].name)) {
        users_alter(command);
        return;
    }
    struct alter_client_quotas_request *request = wire_new(&admin->arena, alter_client_quotas_request);
    check_changes(command);
    check_deleted(command);
    wire_array(&admin->arena, &request->entries, alter_client_quotas_request_entry, 1);
    struct alter_client_quotas_request_entry *entry = &request->entries.items[0];
    wire_array(&admin->arena, &entry->entity, alter_client_quotas_request_entity, command->owner_count);
    for (int i = 0; i < command->owner_count; i++) {
        entry->entity.items[i].entity_type = entity_of(command->owners[i].type);
        entry->entity.items[i].entity_name =
            *command->owners[i].name ? str_of(command->owners[i].name) : STR_NULL;
    }
    wire_array(&admin->arena, &entry->ops, alter_client_quotas_request_op, command->change_count);
    for (int32_t i = 0; i < command->change_count; i++) {
        const struct config_change *change = &command->changes[i];
        char *end = "";
        entry->ops.items[i].key = change->name;
        entry->ops.items[i].remove = change->value.size < 0;
        if (change->value.size >= 0)
            entry->ops.items[i].value = strtod(arena_str(&admin->arena, change->value).data, &end);
        if (change->value.size == 0 || *end)
            opts_fail(admin->opts, "Cannot parse quota configuration value for %.*s: %.*s",
                      STR_ARG(change->name), STR_ARG(change->value));
    }
    const struct alter_client_quotas_response *response =
        admin_ask(admin, ANY_BROKER, API_ALTER_CLIENT_QUOTAS, 1, request);
    const struct alter_client_quotas_response_entry *result = client_first(response->entries);
    if (result->error_code)
        configs_fail(command, result->error_code, result->error_message);
}
