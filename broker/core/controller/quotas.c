/* quotas.c - AlterClientQuotas: who may use how much; see quota/quota.h. */
#include "broker/base/quota/quota.h"
#include "broker/core/controller/controller.h"
#include "common/address.h"

#include <stdio.h>

typedef struct alter_client_quotas_request_entry asked_entry;

int16_t controller_spend(struct controller *controller, int32_t partitions, struct str *message)
{
    struct allowance *allowance = &controller->allowance;
    if (!allowance->rate)
        return KE_NONE;
    if (allowance->strict && rate_wait_ms(allowance->rate, allowance->now_ms) > 0) {
        *message = STR("The throttling quota has been exceeded.");
        return KE_THROTTLING_QUOTA_EXCEEDED;
    }
    rate_take(allowance->rate, partitions, allowance->now_ms);
    return KE_NONE;
}

/* `spelt`: room for its address. */
static const char *read_entity(const asked_entry *entry, struct quota_entity *entity,
                               char spelt[ADDRESS_TEXT])
{
    *entity = (struct quota_entity){.user = STR_NULL, .client_id = STR_NULL, .ip = STR_NULL};
    for (int32_t i = 0; i < entry->entity.count; i++) {
        struct str type = entry->entity.items[i].entity_type, name = entry->entity.items[i].entity_name;
        bool user = str_is(type, "user"), client = str_is(type, "client-id"), ip = str_is(type, "ip");
        struct str *to = user ? &entity->user : client ? &entity->client_id : &entity->ip;
        bool *any = user ? &entity->any_user : client ? &entity->any_client_id : &entity->any_ip;
        if (!user && !client && !ip)
            return "The quota entity type must be user, client-id or ip.";
        if (*any || to->size >= 0)
            return "Invalid client quota entity: duplicate entity type.";
        if (name.size == 0 || name.size > (ip ? 64 : QUOTA_NAME_MAX) || str_has_nul(name) ||
            (name.size > 0 && memchr(name.data, '\n', (size_t)name.size)))
            return "A quota entity name must not be empty or too long, or contain a newline or NUL "
                   "character.";
        *to = ip && name.size > 0 ? address_spell(name, spelt) : name;
        if (to->size == 0)
            return "An ip entity must be an IP address; host names are not resolved.";
        *any = name.size < 0;
    }
    bool ip = entity->any_ip || entity->ip.size >= 0;
    bool other =
        entity->any_user || entity->user.size >= 0 || entity->any_client_id || entity->client_id.size >= 0;
    if (!ip && !other)
        return "Invalid empty client quota entity.";
    return ip && other ? "An ip entity cannot be combined with a user or client-id entity." : NULL;
}

static bool may_be_broken(int kind)
{
    return kind == QUOTA_REQUEST || kind == QUOTA_MUTATION;
}

static const char *check_op(const struct quota_entity *entity, struct str key, double value, bool remove)
{
    bool ip = entity->any_ip || entity->ip.size >= 0;
    for (int kind = 0; kind < QUOTA_KINDS; kind++)
        if (str_is(key, quota_keys[kind]))
            return ip != (kind == QUOTA_CONNECT)
                       ? "This quota key is not valid for the entity type: connection_creation_rate is for "
                         "ip entities, the other keys are for user and client-id entities."
                   : !remove && !(value > 0 && value <= (double)INT64_MAX)
                       ? "A quota value must be greater than 0 and less than 2^63."
                   : !remove && !may_be_broken(kind) && value < (double)INT64_MAX &&
                           value != (double)(int64_t)value
                       ? "The value of this quota must be a whole number."
                       : NULL;
    return "Unknown quota key.";
}

static bool has_key_twice(const asked_entry *entry)
{
    for (int32_t i = 0; i < entry->ops.count; i++)
        for (int32_t other = 0; other < i; other++)
            if (str_eq(entry->ops.items[i].key, entry->ops.items[other].key))
                return true;
    return false;
}

/* How often a request names each entity, however it spells it. */
static void count_entities(const struct alter_client_quotas_request *request, struct map *times)
{
    struct quota_entity entity;
    char text[QUOTA_ENTITY_MAX], spelt[ADDRESS_TEXT];
    for (int32_t i = 0; i < request->entries.count; i++)
        if (!read_entity(&request->entries.items[i], &entity, spelt)) {
            struct str name = quota_entity_print(&entity, text);
            map_put_str(times, name, (void *)((intptr_t)map_get_str(times, name) + 1));
        }
}

static void alter_one(struct controller *controller, const asked_entry *entry, const struct map *times,
                      bool validate_only, struct alter_client_quotas_response_entry *out)
{
    char spelt[ADDRESS_TEXT];
    struct quota_entity entity;
    char text[QUOTA_ENTITY_MAX];
    if (!controller_may(controller, ACL_ALTER_CONFIGS, ACL_CLUSTER, ACL_CLUSTER_NAME)) {
        out->error_code = KE_CLUSTER_AUTHORIZATION_FAILED;
        out->error_message = STR("Cluster authorization failed.");
        return;
    }
    const char *wrong = entry->ops.count > QUOTA_KINDS || has_key_twice(entry)
                            ? "Duplicate quota key, or more keys than there are quota types."
                            : read_entity(entry, &entity, spelt);
    if (!wrong && (intptr_t)map_get_str(times, quota_entity_print(&entity, text)) > 1)
        wrong = "Duplicate quota entity in the request.";
    for (int32_t i = 0; i < entry->ops.count && !wrong; i++)
        wrong =
            check_op(&entity, entry->ops.items[i].key, entry->ops.items[i].value, entry->ops.items[i].remove);
    if (wrong) {
        out->error_code = KE_INVALID_REQUEST;
        out->error_message = str_of(wrong);
        return;
    }
    for (int32_t i = 0; i < entry->ops.count && !validate_only; i++) {
        char value[40];
        snprintf(value, sizeof value, "%.17g", entry->ops.items[i].value);
        struct meta_record record = {.type = META_CONFIG};
        record.config.type = RESOURCE_QUOTA;
        record.config.name = quota_entity_print(&entity, text);
        record.config.key = entry->ops.items[i].key;
        record.config.value = entry->ops.items[i].remove ? STR_NULL : str_of(value);
        controller_decide(controller, &record);
    }
}

void controller_alter_quotas(struct controller *controller, const struct alter_client_quotas_request *request,
                             struct arena *arena, struct alter_client_quotas_response *response)
{
    struct map times = {0};
    count_entities(request, &times);
    wire_array(arena, &response->entries, alter_client_quotas_response_entry, request->entries.count);
    for (int32_t i = 0; i < request->entries.count; i++) {
        const asked_entry *entry = &request->entries.items[i];
        struct alter_client_quotas_response_entry *out = &response->entries.items[i];
        wire_array(arena, &out->entity, alter_client_quotas_response_entity, entry->entity.count);
        for (int32_t e = 0; e < entry->entity.count; e++)
            out->entity.items[e] = (struct alter_client_quotas_response_entity){
                entry->entity.items[e].entity_type, entry->entity.items[e].entity_name};
        alter_one(controller, entry, &times, request->validate_only, out);
    }
    map_free(&times);
}
