/* rest_quotas.c - lists and changes client quotas; see openapi/security.json. */
#include "broker/front/http/routes/rest_cluster.h"
#include "broker/front/http/routes/rest_routes.h"
#include "broker/front/operations/names.h"
#include "broker/front/operations/quota_use.h"
#include "messages.h"

#include <jansson.h>

#define QUOTA_KEYS                                                                       \
    "producer_byte_rate,consumer_byte_rate,request_percentage,controller_mutation_rate," \
    "connection_creation_rate"

static const struct {
    const char *member, *type;
} entity_types[] = {{"user", "user"}, {"clientId", "client-id"}, {"ip", "ip"}};

struct listing {
    struct rest_answer *quotas;
    struct rest_answers uses;
};

static void put_use(struct json_out *out, const struct quota_uses *uses, const quota_entry *entry)
{
    json_out_object(out, "use");
    for (int32_t i = 0; i < entry->values.count; i++) {
        struct quota_use use = quota_use_of(uses, entry, entry->values.items[i].key);
        json_out_key(out, entry->values.items[i].key);
        json_out_object(out, NULL);
        json_out_real(out, "total", use.total);
        json_out_real(out, "busiestBroker", use.busiest);
        json_out_real(out, "throttled", use.throttled);
        json_out_end(out);
    }
    json_out_end(out);
}

static void put_quota(struct json_out *out, const struct quota_uses *uses, const quota_entry *entry)
{
    json_out_object(out, NULL);
    json_out_object(out, "entity");
    for (size_t t = 0; t < countof(entity_types); t++)
        for (int32_t i = 0; i < entry->entity.count; i++)
            if (str_is(entry->entity.items[i].entity_type, entity_types[t].type))
                json_out_str(out, entity_types[t].member, entry->entity.items[i].entity_name);
    json_out_end(out);
    json_out_object(out, "values");
    for (int32_t i = 0; i < entry->values.count; i++) {
        json_out_key(out, entry->values.items[i].key);
        json_out_real(out, NULL, entry->values.items[i].value);
    }
    json_out_end(out);
    put_use(out, uses, entry);
    json_out_end(out);
}

static void reply_quotas(struct rest_call *call)
{
    const struct listing *listing = call->state;
    const struct describe_client_quotas_response *response = listing->quotas->response;
    struct quota_uses uses = {0};
    for (size_t i = 0; i < listing->uses.count; i++)
        if (listing->uses.items[i]->err != ERR_MISSING)
            quota_uses_add(&uses, listing->uses.items[i]->broker, listing->uses.items[i]->response);

    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "quotas");
    for (int32_t i = 0; i < response->entries.count; i++)
        put_quota(&call->out, &uses, &response->entries.items[i]);
    json_out_end(&call->out);
    json_out_ints(&call->out, "unreachable", uses.silent.items, (int32_t)uses.silent.count);
    json_out_end(&call->out);

    quota_uses_free(&uses);
    rest_reply(call, 200);
}

static void ask_for_use(struct rest_call *call)
{
    struct listing *listing = call->state;
    const struct describe_client_quotas_response *response = rest_require(call, listing->quotas);
    if (!response || rest_fails_with(call, response->error_code, response->error_message))
        return;

    if (response->entries.count > 0)
        listing->uses = rest_ask_all(call, API_DESCRIBE_CLIENT_QUOTAS, 1, &quota_use_request);
    rest_then(call, reply_quotas);
}

static void list_quotas(struct rest_call *call)
{
    struct listing *listing = call->state = arena_zalloc(&call->arena, sizeof *listing);
    listing->quotas = rest_ask(call, REST_ANY_BROKER, API_DESCRIBE_CLIENT_QUOTAS, 1,
                               &(struct describe_client_quotas_request){0});
    rest_then(call, ask_for_use);
}

static void reply_altered(struct rest_call *call)
{
    const struct alter_client_quotas_response *response = rest_require(call, call->state);
    if (response && rest_has_results(call, response->entries.count, 1) &&
        !rest_fails_with(call, response->entries.items->error_code, response->entries.items->error_message))
        rest_reply(call, 204);
}

static void read_entity(struct rest_call *call, struct alter_client_quotas_request_entry *entry)
{
    json_t *entity = rest_member(call, call->body, "entity", true);
    rest_allow_members(call, entity, "user,clientId,ip");
    entry->entity.items = arena_alloc(&call->arena, countof(entity_types) * sizeof *entry->entity.items);
    for (size_t t = 0; t < countof(entity_types); t++)
        if (json_object_get(entity, entity_types[t].member)) /* Null is the default entity. */
            entry->entity.items[entry->entity.count++] = (struct alter_client_quotas_request_entity){
                str_of(entity_types[t].type), rest_member_str(call, entity, entity_types[t].member, false)};
}

static void read_values(struct rest_call *call, struct alter_client_quotas_request_entry *entry)
{
    json_t *values = rest_member(call, call->body, "values", true);
    rest_allow_members(call, values, QUOTA_KEYS);
    if (json_object_size(values) == 0)
        rest_fail(call, 400, "INVALID_REQUEST", "values needs at least one of: " QUOTA_KEYS);
    if (call->ended)
        return;
    wire_array(&call->arena, &entry->ops, alter_client_quotas_request_op, (int32_t)json_object_size(values));
    struct alter_client_quotas_request_op *op = entry->ops.items;
    for (void *at = json_object_iter(values); at; at = json_object_iter_next(values, at), op++) {
        const json_t *value = json_object_iter_value(at);
        if (!json_is_null(value) && !json_is_number(value))
            rest_fail(call, 400, "INVALID_REQUEST", "%s must be a number, or null to remove the quota",
                      json_object_iter_key(at));
        *op = (struct alter_client_quotas_request_op){rest_key(call, at), json_number_value(value),
                                                      json_is_null(value)};
    }
}

static void alter_quotas(struct rest_call *call)
{
    struct alter_client_quotas_request_entry entry = {0};
    struct alter_client_quotas_request request = {.entries = {&entry, 1}};
    rest_allow_parameters(call, "");
    rest_allow_members(call, call->body, "entity,values,dryRun");
    read_entity(call, &entry);
    read_values(call, &entry);
    const char *mistake = call->ended ? NULL : names_check_quota(&entry);
    if (mistake)
        rest_fail(call, 400, "INVALID_REQUEST", "%s", mistake);

    request.validate_only = rest_member_bool(call, call->body, "dryRun", false);
    call->state = rest_ask(call, REST_ANY_BROKER, API_ALTER_CLIENT_QUOTAS, 1, &request);
    rest_then(call, reply_altered);
}

const struct rest_route rest_quota_routes[] = {
    {"GET", "/v1/quotas", list_quotas},
    {"PATCH", "/v1/quotas", alter_quotas},
    {0},
};
