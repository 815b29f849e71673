/* quotas.c - `cairn quota set`, `list` and `delete`. */
#include "broker/front/operations/names.h"
#include "broker/front/operations/quota_use.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"

#include <math.h>
#include <stdlib.h>

enum { USAGE = 2, REPORT_MS = 2000, PARTS = 3, MATCH_EXACT = 0, MATCH_DEFAULT = 1 };

static const struct {
    const char *type, *option, *default_option;
} parts[PARTS] = {{"user", "--user", "--default-user"},
                  {"client-id", "--client-id", "--default-client-id"},
                  {"ip", "--ip", "--default-ip"}};

/* ---- listing ---- */

/* Null: the entity has no such part. Empty, which no name is: the default. */
static struct str part_of(const quota_entry *entry, int part)
{
    for (int32_t i = 0; i < entry->entity.count; i++)
        if (str_is(entry->entity.items[i].entity_type, parts[part].type))
            return entry->entity.items[i].entity_name.size < 0 ? STR("") : entry->entity.items[i].entity_name;
    return STR_NULL;
}

static void put_amount(struct table *table, struct str key, double amount)
{
    bool is_bytes = str_is(key, "producer_byte_rate") || str_is(key, "consumer_byte_rate");

    if (!table->json && isnan(amount))
        table_text(table, STR("unknown"));
    else if (!table->json && is_bytes)
        table_size(table, amount < (double)INT64_MAX ? (int64_t)amount : INT64_MAX);
    else
        table_real(table, amount);
}

static void put_entry(struct table *table, const struct quota_uses *uses, const quota_entry *entry)
{
    for (int32_t i = 0; i < entry->values.count; i++) {
        struct str key = entry->values.items[i].key;
        struct quota_use use = quota_use_of(uses, entry, key);
        for (int part = 0; part < PARTS; part++) {
            struct str name = part_of(entry, part);
            table_text(table, name.size == 0 && !table->json ? STR("<default>") : name);
        }

        table_text(table, key);
        put_amount(table, key, entry->values.items[i].value);
        put_amount(table, key, use.total);
        put_amount(table, key, use.busiest);
        put_amount(table, STR(""), use.throttled);
    }
}

static void ask_for_use(struct client *client, struct arena *arena, struct quota_uses *uses)
{
    static const bool is_stopped = false;
    const struct describe_cluster_response *cluster = cluster_brokers(client, false, arena);

    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        const struct patience patience = {&is_stopped, client_now(client) + REPORT_MS};
        int32_t id = cluster->brokers.items[i].broker_id;
        void *response = NULL;

        client->patience = &patience;
        enum err err =
            client_ask(client, id, API_DESCRIBE_CLIENT_QUOTAS, 1, &quota_use_request, arena, &response);
        client->patience = NULL;
        quota_uses_add(uses, id, err ? NULL : response);
    }
}

int cli_quota_list(const struct args *args)
{
    struct table table = table_of(args, "user client_id ip quota limit use busiest_broker throttled");
    struct client *client = client_open(args);
    struct arena arena = {0};
    struct quota_uses uses = {0};
    struct describe_client_quotas_response *all =
        client_must_ask(client, ANY_BROKER, API_DESCRIBE_CLIENT_QUOTAS, 1,
                        &(struct describe_client_quotas_request){0}, &arena);
    int status = client_complain("quotas", STR(""), all->error_code, all->error_message);

    if (all->entries.count > 0)
        ask_for_use(client, &arena, &uses);
    for (int32_t i = 0; i < all->entries.count; i++)
        put_entry(&table, &uses, &all->entries.items[i]);
    table_print(&table);

    for (size_t i = 0; i < uses.silent.count; i++, status = 1)
        (void)fprintf(stderr, "cairn: broker %d has not reported, so the use on it is missing\n",
                      uses.silent.items[i]);
    quota_uses_free(&uses);
    arena_free(&arena);
    client_close(client);
    return status;
}

/* ---- changing ---- */

static _Noreturn void exit_misused(const char *problem)
{
    (void)fprintf(stderr, "cairn: %s\n", problem);
    exit(USAGE);
}

/* The controller checks how the parts are combined. */
static struct alter_client_quotas_request_entry read_entity(const struct args *args, struct arena *arena)
{
    struct alter_client_quotas_request_entry entry = {0};
    entry.entity.items = arena_alloc(arena, PARTS * sizeof *entry.entity.items);
    (void)arg_json(args);

    for (int part = 0; part < PARTS; part++) {
        const char *name = arg_text(args, parts[part].option, NULL);
        bool is_default = arg_flag(args, parts[part].default_option);
        if (name && is_default)
            exit_misused(
                arena_printf(arena, "give %s or %s, not both", parts[part].option, parts[part].default_option)
                    .data);

        struct str entity = str_of(name);
        if (name && strcmp(parts[part].type, "user") == 0)
            (void)str_take_prefix(&entity, "User:");
        if (name || is_default)
            entry.entity.items[entry.entity.count++] =
                (struct alter_client_quotas_request_entity){str_of(parts[part].type), entity};
    }

    if (entry.entity.count == 0)
        exit_misused("say whose quota is meant: --user, --client-id, --ip, or one of --default-*");
    return entry;
}

static int alter(const struct args *args, struct client *client,
                 struct alter_client_quotas_request_entry *entry, struct arena *arena)
{
    const struct alter_client_quotas_response *response =
        client_must_ask(client, ANY_BROKER, API_ALTER_CLIENT_QUOTAS, 1,
                        &(struct alter_client_quotas_request){.entries = {entry, 1}}, arena);
    const struct alter_client_quotas_response_entry *result = client_first(response->entries);
    struct table table = table_of(args, "quota limit");

    for (int32_t i = 0; i < entry->ops.count && !result->error_code; i++) {
        table_text(&table, entry->ops.items[i].key);
        put_amount(&table, STR(""), entry->ops.items[i].remove ? NAN : entry->ops.items[i].value);
    }
    table_print_if_json(&table);
    return client_complain("quota", STR(""), result->error_code, result->error_message);
}

int cli_quota_set(const struct args *args)
{
    struct arena arena = {0};
    struct alter_client_quotas_request_entry entry = read_entity(args, &arena);
    const char *operand = NULL;

    entry.ops.items = arena_alloc(&arena, (size_t)args->argc * sizeof *entry.ops.items);
    for (int at = 0; (operand = arg_operand(args, &at));) {
        const char *equals = strchr(operand, '=');
        char *end = NULL;
        double value = equals ? strtod(equals + 1, &end) : 0;
        if (!equals || *end || !isfinite(value) || value <= 0)
            exit_misused("a quota is KEY=NUMBER with a number above 0, such as producer_byte_rate=1048576");
        entry.ops.items[entry.ops.count++] =
            (struct alter_client_quotas_request_op){{operand, (int32_t)(equals - operand)}, value, false};
    }

    const char *mistake = names_check_quota(&entry);
    if (mistake)
        exit_misused(mistake);

    struct client *client = client_open(args);
    int status = alter(args, client, &entry, &arena);
    arena_free(&arena);
    client_close(client);
    return status;
}

static const struct describe_client_quotas_response *
describe(struct client *client, const struct alter_client_quotas_request_entry *entry, struct arena *arena)
{
    struct describe_client_quotas_request_component components[PARTS];
    for (int32_t i = 0; i < entry->entity.count; i++) {
        struct str name = entry->entity.items[i].entity_name;
        components[i] = (struct describe_client_quotas_request_component){
            entry->entity.items[i].entity_type, (int8_t)(name.size < 0 ? MATCH_DEFAULT : MATCH_EXACT), name};
    }

    return client_must_ask(client, ANY_BROKER, API_DESCRIBE_CLIENT_QUOTAS, 1,
                           &(struct describe_client_quotas_request){
                               .components = {components, entry->entity.count}, .strict = true},
                           arena);
}

/* Adds the deletion of each quota that the operands name, or of all. false: one of them is not set. */
static bool plan_deletion(const struct args *args, const quota_entry *set,
                          struct alter_client_quotas_request_entry *entry, struct arena *arena)
{
    int32_t named = 0;
    for (int at = 0; arg_operand(args, &at);)
        named++;

    entry->ops.items = arena_alloc(arena, (size_t)set->values.count * sizeof *entry->ops.items);
    for (int32_t i = 0; i < set->values.count; i++) {
        const char *key = NULL;
        bool is_meant = named == 0;
        for (int at = 0; !is_meant && (key = arg_operand(args, &at));)
            is_meant = str_is(set->values.items[i].key, key);
        if (is_meant)
            entry->ops.items[entry->ops.count++] =
                (struct alter_client_quotas_request_op){set->values.items[i].key, 0, true};
    }
    return entry->ops.count >= named;
}

int cli_quota_delete(const struct args *args)
{
    struct arena arena = {0};
    struct alter_client_quotas_request_entry entry = read_entity(args, &arena);
    struct client *client = client_open(args);
    const struct describe_client_quotas_response *set = describe(client, &entry, &arena);
    int status = 1;

    if (set->error_code)
        client_complain("quota", STR(""), set->error_code, set->error_message);
    else if (set->entries.count != 1 || !plan_deletion(args, set->entries.items, &entry, &arena))
        (void)fprintf(stderr, "cairn: no such quota is set; `cairn quota list` shows those that are\n");
    else
        status = alter(args, client, &entry, &arena);

    arena_free(&arena);
    client_close(client);
    return status;
}
