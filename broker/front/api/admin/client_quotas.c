/* client_quotas.c - DescribeClientQuotas. */
#include "broker/base/quota/meters.h"
#include "broker/front/api/admin/admin_api.h"
#include "common/address.h"

#include <stdlib.h>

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
        out->values.items[out->values.count++] = (struct describe_client_quotas_response_value){
            .key = arena_str(arena, key), .value = strtod(value, NULL)};
}

/* `meter` is NULL if the quota may have been used, and has found no room for one. */
static void put_use(const struct meter *meter, int64_t now_ms,
                    struct describe_client_quotas_response_entry *out)
{
    for (int32_t i = 0; i < out->values.count; i++) {
        struct describe_client_quotas_response_value *value = &out->values.items[i];
        value->use = -1;
        for (enum quota_kind kind = 0; meter && kind < QUOTA_KINDS; kind++)
            if (str_is(value->key, quota_keys[kind])) {
                value->use = meter_in_quota_unit(kind, tally_rate(&meter->used[kind], now_ms));
                value->throttled = tally_rate(&meter->throttled_ms[kind], now_ms) / 1000;
            }
    }
}

static bool is_in_use(const struct meter *meter, int64_t now_ms)
{
    for (int kind = 0; kind < QUOTA_KINDS; kind++)
        if (tally_rate(&meter->used[kind], now_ms) > 0 || tally_rate(&meter->throttled_ms[kind], now_ms) > 0)
            return true;
    return false;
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
        *why = STR("The quota entity type must be user, client-id or ip.");
        if (!str_is(type, "user") && !str_is(type, "client-id") && !str_is(type, "ip"))
            return str_empty(type) ? KE_INVALID_REQUEST : KE_UNSUPPORTED_VERSION;
        ip |= str_is(type, "ip");
    }
    *why = has_twin(asked) ? STR("Duplicate filter component entity type")
           : ip && asked->components.count > 1
               ? STR("An ip filter component cannot be combined with a user or client-id component.")
               : STR("");
    return why->size > 0 ? KE_INVALID_REQUEST : KE_NONE;
}

void handle_describe_client_quotas(struct admin_api *api, struct request *request)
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
               (int32_t)api->view->image->quota_count);
    response->entries.count = 0;
    response->has_use = asked->only_use;

    int64_t now = env_now(api->runtime->env);
    bool overflows = is_in_use(&api->meters->quotas.overflow, now);
    for (size_t at = 0; map_next(&api->view->image->configs, &at, &set);) {
        struct quota_entity entity;
        if (set->type != RESOURCE_QUOTA)
            continue;
        const struct meter *meter = meter_find(&api->meters->quotas, str_of(set->name));
        if (asked->only_use && !meter && !overflows)
            continue;

        quota_entity_parse(str_of(set->name), &entity);
        if (!part_fits(asked, "user", entity.user, entity.any_user) ||
            !part_fits(asked, "client-id", entity.client_id, entity.any_client_id) ||
            !part_fits(asked, "ip", entity.ip, entity.any_ip))
            continue;

        struct describe_client_quotas_response_entry *out =
            &response->entries.items[response->entries.count++];
        describe(set, &entity, arena, out);
        if (asked->only_use)
            put_use(meter, now, out);
    }
    request_reply(request, response);
}
