/*
 * telemetry.c - GetTelemetrySubscriptions and PushTelemetry (KIP-714): clients send what they know of
 * themselves.
 *
 * Whoever wants to see it asks for it by DescribeConfigs, with a type of resource that Kafka does not have:
 * no request of Kafka hands it out. Each client is a resource, and each thing that is known of it a setting.
 */
#include "broker/base/telemetry/telemetry.h"
#include "broker/base/telemetry/exposition.h"
#include "broker/front/api/admin/admin_api.h"
#include "broker/front/api/common/access.h"

#include <stdio.h>

enum { PORT_TEXT = 8, KEYS_MAX = 32 };

/* Who calls? */
static void note_traits(const struct request *request, struct str traits[TRAITS], char port[PORT_TEXT])
{
    const struct conn *conn = request->conn;
    snprintf(port, PORT_TEXT, "%d", conn->port & 0xffff);
    traits[TRAIT_INSTANCE] = STR_NULL; /* telemetry.c knows it. */
    traits[TRAIT_CLIENT_ID] = request->client_id;
    traits[TRAIT_SOFTWARE] = str_of(conn->software);
    traits[TRAIT_VERSION] = str_of(conn->software_version);
    traits[TRAIT_ADDRESS] = str_of(conn->peer);
    traits[TRAIT_PORT] = conn->port ? str_of(port) : STR_NULL;
}

void handle_get_telemetry_subscriptions(struct admin_api *api, struct request *request)
{
    static const int8_t codecs[] = {CODEC_ZSTD, CODEC_LZ4, CODEC_GZIP, CODEC_SNAPPY}; /* The best first. */
    const struct get_telemetry_subscriptions_request *asked = request->body;
    struct arena *arena = &request->arena;
    struct get_telemetry_subscriptions_response *response =
        wire_new(arena, get_telemetry_subscriptions_response);
    struct str traits[TRAITS];
    char port[PORT_TEXT];
    struct telemetry_caller caller = {asked->client_instance_id, traits, request->conn,
                                      env_now(api->runtime->env)};
    struct wanted wanted = {.id = 0};
    if (uuid_is_zero(caller.id)) {
        uint8_t random[16];
        api->runtime->env->ops->random(api->runtime->env, random, sizeof random);
        caller.id = uuid_make(random);
    }
    note_traits(request, traits, port);
    response->error_code = telemetry_ask(api->telemetry, api->view->image, &caller, &wanted);
    if (!response->error_code) {
        response->client_instance_id = caller.id;
        response->subscription_id = wanted.id;
        response->push_interval_ms = wanted.interval_ms;
        response->telemetry_max_bytes = (int32_t)config_int(api->runtime->config, "telemetry.max.bytes");
        response->accepted_compression_types.items = (int8_t *)(uintptr_t)codecs;
        response->accepted_compression_types.count = countof(codecs);
        /* What it sent last shall be all that one has to know. */
        response->delta_temporality = false;
        response->requested_metrics.count = (int32_t)wanted.metrics.count;
        response->requested_metrics.items = wanted.metrics.items;
    }
    request_reply(request, response);
    vec_free(&wanted.metrics);
}

void handle_push_telemetry(struct admin_api *api, struct request *request)
{
    static const struct uuid one = {{[15] = 1}}; /* Kafka keeps it for itself, as it does zero. */
    const struct push_telemetry_request *sent = request->body;
    struct push_telemetry_response *response = wire_new(&request->arena, push_telemetry_response);
    struct str traits[TRAITS];
    char port[PORT_TEXT];
    const struct telemetry_caller caller = {sent->client_instance_id, traits, request->conn,
                                            env_now(api->runtime->env)};
    const struct telemetry_push push = {sent->subscription_id, sent->terminating, sent->compression_type,
                                        sent->metrics,
                                        config_int(api->runtime->config, "telemetry.max.bytes")};
    note_traits(request, traits, port);
    response->error_code = uuid_is_zero(caller.id) || uuid_eq(caller.id, one)
                               ? KE_INVALID_REQUEST
                               : telemetry_push(api->telemetry, api->view->image, &caller, &push);
    if (response->error_code == KE_TELEMETRY_TOO_LARGE && server_may_complain(api->server))
        log_event(&api->runtime->logger, LOG_WARN, "telemetry",
                  "rejected a client metrics push that is too large; subscribe to fewer metrics or raise "
                  "telemetry.max.bytes",
                  "peer=%s client=\"%.*s\" bytes=%d", request->conn->peer, STR_ARG(request->client_id),
                  sent->metrics.size);
    request_reply(request, response);
}

/* ---- who wants to see it ---- */

typedef struct describe_configs_response_result result_out;
typedef struct describe_configs_response_config config_out;

static void put(result_out *result, struct str name, enum option_type type, struct str value)
{
    config_out *out = &result->configs.items[result->configs.count++];
    out->name = name;
    out->value = value;
    out->config_type = (int8_t)type;
    out->read_only = true;
    out->documentation = STR_NULL;
}

static struct str copy(struct arena *arena, struct buf *text)
{
    struct str str = arena_str(arena, (struct str){(char *)text->data, (int32_t)text->size});
    text->size = 0;
    return str;
}

/* As Prometheus would write it: name{label="value"}. */
static void put_figure(struct arena *arena, struct client_figure *figure, result_out *result)
{
    struct buf name = {0}, labels = {0}, value = {0};
    const char *label, *text;
    while (figure->labels > 0) {
        figure_label(figure, &label, &text);
        label_put(&labels, label, str_of(text));
    }
    buf_printf(&name, labels.size ? "%s{%.*s}" : "%s", figure->name, (int)labels.size, (char *)labels.data);
    number_put(&value, figure->value);
    put(result, copy(arena, &name), OPTION_DOUBLE, copy(arena, &value));
    buf_free(&name);
    buf_free(&labels);
    buf_free(&value);
}

static bool is_wanted(const struct describe_configs_request_resource *asked, const char *name)
{
    for (int32_t i = 0; i < asked->configuration_keys.count; i++)
        if (str_is(asked->configuration_keys.items[i], name))
            return true;
    return asked->configuration_keys.count <= 0;
}

static void describe(const struct telemetry_client *client, int64_t now_ms, struct arena *arena,
                     const struct describe_configs_request_resource *asked, result_out *result)
{
    struct client_figure figure;
    result->resource_type = RESOURCE_CLIENT;
    result->resource_name = arena_str(arena, client->traits[TRAIT_INSTANCE]);
    result->error_message = STR_NULL;
    int32_t wanted = 0;
    for (size_t at = 0; figure_next(&client->figures, &at, &figure);)
        wanted += is_wanted(asked, figure.name);
    wire_array(arena, &result->configs, describe_configs_response_config, TRAITS + 2 + wanted);
    result->configs.count = 0;
    for (int i = TRAIT_INSTANCE + 1; i < TRAITS; i++)
        put(result, str_of(client_traits[i]), OPTION_STRING, arena_str(arena, client->traits[i]));
    if (client->told_ms >= 0)
        put(result, STR("silent_ms"), OPTION_LONG,
            arena_printf(arena, "%lld", (long long)(now_ms - client->told_ms)));
    put(result, STR("left_out"), OPTION_INT, arena_printf(arena, "%d", client->figures.left_out));
    for (size_t at = 0; figure_next(&client->figures, &at, &figure);)
        if (is_wanted(asked, figure.name))
            put_figure(arena, &figure, result);
}

bool clients_describe(struct admin_api *api, struct request *request)
{
    const struct describe_configs_request *asked = request->body;
    struct arena *arena = &request->arena;
    int64_t now_ms = env_now(api->runtime->env);
    if (asked->resources.count != 1 || asked->resources.items[0].resource_type != RESOURCE_CLIENT)
        return false;
    struct describe_configs_response *response = wire_new(arena, describe_configs_response);
    int16_t refused = check_access(request, ACL_DESCRIBE_CONFIGS, ACL_CLUSTER, ACL_CLUSTER_NAME);
    if (asked->resources.items[0].configuration_keys.count > KEYS_MAX) /* Each is held against each figure. */
        refused = KE_INVALID_REQUEST;
    telemetry_sweep(api->telemetry, now_ms);
    wire_array(arena, &response->results, describe_configs_response_result,
               refused ? 1 : (int32_t)api->telemetry->by_id.count);
    response->results.count = 0;
    if (refused)
        response->results.items[response->results.count++].error_code = refused;
    else
        list_each(&api->telemetry->clients, link) {
            if (request_outgrows(request))
                return true;
            describe((const struct telemetry_client *)(const void *)link, now_ms, arena,
                     &asked->resources.items[0], &response->results.items[response->results.count++]);
        }
    request_reply(request, response);
    return true;
}
