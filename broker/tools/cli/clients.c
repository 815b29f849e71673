/*
 * clients.c - `cairn clients`: what clients tell of themselves (KIP-714).
 *
 * They tell it to any broker, and only what a subscription asks for. The table has the few figures that one
 * looks for first, JSON has all.
 */
#include "broker/base/metadata/image.h"
#include "broker/tools/cli/cli.h"
#include "broker/tools/cli/connect.h"
#include "broker/tools/cli/table.h"
#include "broker/tools/client/cluster.h"
#include "common/config.h"
#include "common/printable.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { NAMES = 3 };

typedef struct describe_configs_response_result client_info;

struct told {
    const client_info *client;
    int32_t broker;
    int64_t silent_ms; /* -1: it has not told anything yet. */
};

struct census {
    VEC(struct told) all;
    struct map by_id; /* Instance id -> place in `all`, plus one. */
};

/* Of producers and consumers, by Java or librdkafka: the first that is there counts, and of several the
 * highest. How long a fetch takes is left out, since it waits for records. */
#define OF_KAFKA(name) "org_apache_kafka_" name
static const char *const figures[][NAMES] = {
    {OF_KAFKA("consumer_fetch_manager_records_lag_max")},
    {OF_KAFKA("producer_request_latency_avg"), OF_KAFKA("producer_node_request_latency_avg")},
    {OF_KAFKA("producer_request_rate"), OF_KAFKA("consumer_request_rate"),
     OF_KAFKA("admin_client_request_rate")},
    {OF_KAFKA("producer_record_error_total")},
};

static struct str value_of(const client_info *client, const char *name)
{
    for (int32_t i = 0; i < client->configs.count; i++)
        if (str_is(client->configs.items[i].name, name))
            return client->configs.items[i].value;
    return STR_NULL;
}

/* NAN: it does not tell. */
static double figure_of(const client_info *client, const char *const names[NAMES])
{
    double most = (double)NAN;
    for (int n = 0; n < NAMES && names[n] && isnan(most); n++)
        for (int32_t i = 0; i < client->configs.count; i++) {
            const struct describe_configs_response_config *config = &client->configs.items[i];
            const char *end = memchr(config->name.data, '{', (size_t)config->name.size);
            struct str name = {config->name.data,
                               end ? (int32_t)(end - config->name.data) : config->name.size};
            if (!str_is(name, names[n]) || str_empty(config->value))
                continue;
            char text[64];
            text_join(text, sizeof text, config->value, "");
            double value = strtod(text, NULL);
            most = isnan(most) || value > most ? value : most;
        }
    return most;
}

/* ---- asking ---- */

static void note(struct census *census, const client_info *client, int32_t broker)
{
    char text[32];
    struct str silent = value_of(client, "silent_ms");
    text_join(text, sizeof text, silent, "");
    const struct told told = {client, broker, str_empty(silent) ? -1 : strtoll(text, NULL, 10)};
    size_t place = (size_t)map_get_str(&census->by_id, client->resource_name);
    if (!place) {
        vec_push(&census->all, told);
        map_put_str(&census->by_id, client->resource_name, (void *)census->all.count);
        return;
    }
    struct told *other = &census->all.items[place - 1]; /* It has moved from one broker to another. */
    if (told.silent_ms >= 0 && (other->silent_ms < 0 || told.silent_ms < other->silent_ms))
        *other = told;
}

static int ask(struct client *client, bool all, struct arena *arena, struct census *census)
{
    const struct describe_cluster_response *cluster = cluster_brokers(client, false, arena);
    struct describe_configs_request *request = wire_new(arena, describe_configs_request);
    wire_array(arena, &request->resources, describe_configs_request_resource, 1);
    struct describe_configs_request_resource *resource = &request->resources.items[0];
    resource->resource_type = RESOURCE_CLIENT;
    resource->configuration_keys.items = arena_alloc(arena, countof(figures) * NAMES * sizeof(struct str));
    resource->configuration_keys.count = all ? -1 : 0;
    for (size_t i = 0; !all && i < countof(figures); i++)
        for (int n = 0; n < NAMES && figures[i][n]; n++)
            resource->configuration_keys.items[resource->configuration_keys.count++] = str_of(figures[i][n]);
    for (int32_t b = 0; b < cluster->brokers.count; b++) {
        int32_t id = cluster->brokers.items[b].broker_id;
        const struct describe_configs_response *response =
            client_must_ask(client, id, API_DESCRIBE_CONFIGS, 4, request, arena);
        for (int32_t i = 0; i < response->results.count; i++) {
            const client_info *info = &response->results.items[i];
            if (client_complain("cannot describe", STR("clients"), info->error_code, info->error_message))
                return 1;
            note(census, info, id);
        }
    }
    return 0;
}

/* ---- telling ---- */

static int by_name(const void *a, const void *b)
{
    struct str one = value_of(((const struct told *)a)->client, "client_id");
    struct str other = value_of(((const struct told *)b)->client, "client_id");
    int32_t shared = one.size < other.size ? one.size : other.size;
    int order = shared > 0 ? memcmp(one.data, other.data, (size_t)shared) : 0;
    return order ? order : one.size - other.size;
}

/* All that it told, as {"name{label=\"value\"}": number}. */
static void put_all(struct table *table, const client_info *client)
{
    struct buf json = {0};
    buf_put_u8(&json, '{');
    for (int32_t i = 0; i < client->configs.count; i++) {
        const struct describe_configs_response_config *config = &client->configs.items[i];
        if (config->config_type != OPTION_DOUBLE)
            continue;
        if (json.size > 1)
            buf_put_u8(&json, ',');
        printable_put_json(&json, config->name);
        buf_printf(&json, ":%.*s", STR_ARG(config->value));
    }
    buf_put_u8(&json, '}');
    table_json(table, (struct str){(char *)json.data, (int32_t)json.size});
    buf_free(&json);
}

static void put_client(struct table *table, const struct told *told)
{
    const client_info *client = told->client;
    if (table->json)
        table_text(table, client->resource_name);
    table_text(table, value_of(client, "client_id"));
    table_text(table, value_of(client, "client_software_name"));
    table_text(table, value_of(client, "client_software_version"));
    table_text(table, value_of(client, "client_source_address"));
    table_int(table, told->broker);
    if (told->silent_ms < 0)
        table_text(table, STR_NULL);
    else
        table_int(table, told->silent_ms);
    for (size_t i = 0; i < countof(figures); i++)
        table_real(table, figure_of(client, figures[i]));
    if (table->json)
        put_all(table, client);
}

int cli_clients(const struct args *args)
{
    struct arena arena = {0};
    struct census census = {.all = {NULL, 0, 0}};
    struct client *client = client_open(args);
    struct table table =
        table_of(args, arg_json(args) ? "instance client software version address broker silent_ms lag "
                                        "produce_ms requests_per_second errors metrics"
                                      : "client software version address broker silent_ms lag produce_ms "
                                        "requests_per_second errors");
    int status = ask(client, table.json, &arena, &census);
    if (census.all.count)
        qsort(census.all.items, census.all.count, sizeof *census.all.items, by_name);
    for (size_t i = 0; i < census.all.count; i++)
        put_client(&table, &census.all.items[i]);
    table_print(&table);
    if (!status && census.all.count == 0)
        fprintf(
            stderr,
            "No client has pushed metrics. To collect all metrics from all clients every 30 seconds, run:\n"
            "  cairn kafka-client-metrics --alter --name all --metrics '*' --interval 30000\n");
    vec_free(&census.all);
    map_free(&census.by_id);
    client_close(client);
    arena_free(&arena);
    return status;
}
