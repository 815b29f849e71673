/* quotas.c - quotas applied, and DescribeClientQuotas, DescribeUserScramCredentials. */
#include "broker/api/api.h"
#include "common/address.h"

#include <stdlib.h>

enum { SHORT_PAUSE_MS = 1000 };

struct rate *request_quota_as(struct node *node, const struct request *request, struct str user,
                              enum quota_kind kind)
{
    struct str client_id = request->client_id.size < 0 ? STR("") : request->client_id;
    struct quota_user who = {user, client_id, STR_NULL};
    return quota_of(&node->quotas, node->view.image, kind, &who, env_now(node->runtime.env));
}

struct rate *request_quota(struct node *node, const struct request *request, enum quota_kind kind)
{
    return request_quota_as(node, request, request_user(request), kind);
}

int32_t throttle(struct node *node, const struct request *request, enum quota_kind kind, double amount)
{
    struct rate *rate = request_quota(node, request, kind);
    int64_t now = env_now(node->runtime.env);
    if (!rate)
        return 0;
    rate_take(rate, amount, now);
    return (int32_t)rate_wait_ms(rate, now);
}

void charge_time(struct node *node, struct rate *rate, int64_t begin_ns)
{
    enum { NS_PER_PERCENT = 10000000 };
    double used = (double)(env_now_ns(node->runtime.env) - begin_ns) / NS_PER_PERCENT;
    /* Nothing takes a second: the node was halted, or a disk hung. The client cannot help that. */
    rate_take(rate, used < 100 ? used : 100, env_now(node->runtime.env));
    if (rate->left < -rate->most) /* His pauses are short, so he would never pay it off. */
        rate->left = -rate->most;
}

int64_t fetch_bytes_max(struct node *node, const struct request *request)
{
    int64_t most = config_int(node->runtime.config, "fetch.max.bytes");
    const struct rate *rate = request_quota(node, request, QUOTA_FETCH);
    if (!rate || rate->most >= (double)most)
        return most;
    return rate->most < 1 ? 1 : (int64_t)rate->most; /* The first batch comes whole. */
}

static int32_t *throttle_time_of(const struct request *request, void *response)
{
    const struct wire_struct *fields = wire_apis[request->key].response->fields;
    for (uint32_t i = 0; i < fields->field_count; i++)
        if (strcmp(fields->fields[i].name, "throttle_time_ms") == 0)
            return (int32_t *)(void *)((char *)response + fields->fields[i].offset);
    return NULL;
}

/*
 * KIP-219: the answer leaves at once and says how long the client has to pause, and nothing is read from him
 * until then. Whoever passed the request on does that, not the controller.
 */
void throttle_reply(struct request *request, void *response)
{
    struct node *node = request->server->owner;
    if (node->view.image->quota_count == 0 || !request->conn || request->conn->controller ||
        request->of_broker)
        return;
    int32_t *told = throttle_time_of(request, response), ms = throttle(node, request, QUOTA_REQUEST, 0);
    ms = ms < SHORT_PAUSE_MS ? ms : SHORT_PAUSE_MS;
    if (told && *told > ms)
        ms = *told;
    else if (told)
        *told = ms;
    conn_throttle(request->conn, ms);
}

/* Whoever comes too often from one address hears nothing for a while, and then that he has to come again. */
void throttle_connection(struct conn *conn)
{
    struct node *node = conn->server->owner;
    int64_t now = env_now(node->runtime.env);
    char spelt[ADDRESS_TEXT];
    const struct quota_user who = {STR_NULL, STR_NULL, address_spell(str_of(conn->peer), spelt)};
    struct rate *rate =
        conn->controller ? NULL : quota_of(&node->quotas, node->view.image, QUOTA_CONNECT, &who, now);
    if (!rate)
        return;
    rate_take(rate, 1, now);
    int64_t ms = rate_wait_ms(rate, now);
    if (ms <= 0)
        return;
    rate_take(rate, -1, now);
    conn_close_later(conn, ms < SHORT_PAUSE_MS ? ms : SHORT_PAUSE_MS);
}

/* ---- DescribeClientQuotas ---- */

enum { MATCH_EXACT, MATCH_DEFAULT, MATCH_ANY };

/* Is this part of an entity what the filter wants? */
static bool part_fits(const struct describe_client_quotas_request *asked, const char *type, struct str name,
                      bool any)
{
    bool there = any || name.size >= 0;
    for (int32_t i = 0; i < asked->components.count; i++) {
        const struct describe_client_quotas_request_component *component = &asked->components.items[i];
        char spelt[ADDRESS_TEXT];
        struct str match = strcmp(type, "ip") == 0 && !str_empty(component->match)
                               ? address_spell(component->match, spelt)
                               : component->match;
        if (str_is(component->entity_type, type))
            return there &&
                   (component->match_type == MATCH_ANY || (component->match_type == MATCH_DEFAULT && any) ||
                    (component->match_type == MATCH_EXACT && !any && str_eq(match, name)));
    }
    return !there || !asked->strict;
}

static void put_part(struct describe_client_quotas_response_entry *out, const char *type, struct str name,
                     bool any)
{
    if (any || name.size >= 0)
        out->entity.items[out->entity.count++] =
            (struct describe_client_quotas_response_entity){str_of(type), any ? STR_NULL : name};
}

static void describe(const struct config_set *set, const struct quota_entity *entity, struct arena *arena,
                     struct describe_client_quotas_response_entry *out)
{
    struct str key;
    char *value;
    wire_array(arena, &out->entity, describe_client_quotas_response_entity, 3);
    out->entity.count = 0;
    put_part(out, "user", entity->user, entity->any_user);
    put_part(out, "client-id", entity->client_id, entity->any_client_id);
    put_part(out, "ip", entity->ip, entity->any_ip);
    wire_array(arena, &out->values, describe_client_quotas_response_value, (int32_t)set->values.count);
    out->values.count = 0;
    for (size_t at = 0; map_next_key(&set->values, &at, &key, &value);)
        out->values.items[out->values.count++] =
            (struct describe_client_quotas_response_value){arena_str(arena, key), strtod(value, NULL)};
}

static bool has_twin(const struct describe_client_quotas_request *asked)
{
    enum { TYPES = 3 };
    bool twin = asked->components.count > TYPES;
    for (int32_t i = 0; i < asked->components.count && !twin; i++)
        for (int32_t other = 0; other < i; other++)
            twin |=
                str_eq(asked->components.items[i].entity_type, asked->components.items[other].entity_type);
    return twin;
}

static int16_t check_filter(const struct describe_client_quotas_request *asked, struct str *why)
{
    bool ip = false;
    for (int32_t i = 0; i < asked->components.count; i++) {
        struct str type = asked->components.items[i].entity_type;
        *why = STR("Quotas are of a user, a client-id or an ip.");
        if (!str_is(type, "user") && !str_is(type, "client-id") && !str_is(type, "ip"))
            return str_empty(type) ? KE_INVALID_REQUEST : KE_UNSUPPORTED_VERSION;
        ip |= str_is(type, "ip");
    }
    *why = has_twin(asked) ? STR("Duplicate filter component entity type")
           : ip && asked->components.count > 1
               ? STR("An ip has quotas by itself, not with a user or a client-id.")
               : STR("");
    return why->size > 0 ? KE_INVALID_REQUEST : KE_NONE;
}

void handle_describe_client_quotas(struct node *node, struct request *request)
{
    const struct describe_client_quotas_request *asked = request->body;
    struct arena *arena = &request->arena;
    struct describe_client_quotas_response *response = wire_new(arena, describe_client_quotas_response);
    struct config_set *set;
    response->error_code = check_filter(asked, &response->error_message);
    if (response->error_code) {
        request_reply(request, response);
        return;
    }
    wire_array(arena, &response->entries, describe_client_quotas_response_entry,
               (int32_t)node->view.image->quota_count);
    response->entries.count = 0;
    for (size_t at = 0; map_next(&node->view.image->configs, &at, &set);) {
        struct quota_entity entity;
        if (set->type != RESOURCE_QUOTA)
            continue;
        quota_entity_parse(str_of(set->name), &entity);
        if (part_fits(asked, "user", entity.user, entity.any_user) &&
            part_fits(asked, "client-id", entity.client_id, entity.any_client_id) &&
            part_fits(asked, "ip", entity.ip, entity.any_ip))
            describe(set, &entity, arena, &response->entries.items[response->entries.count++]);
    }
    request_reply(request, response);
}
