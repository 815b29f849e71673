/* config_request.c - see config_request.h. */
#include "broker/core/controller/config_request.h"

#include "common/map.h"
#include "protocol/kafka_error.h"

typedef struct incremental_alter_configs_request_resource resource;
typedef struct incremental_alter_configs_response_response result;

/* Null: the keys and values are well formed. */
static struct str find_fault(const resource *asked, struct arena *arena)
{
    struct map seen = {0};
    struct str fault = STR_NULL;
    for (int32_t i = 0; i < asked->configs.count && fault.size < 0; i++)
        if (map_put_str(&seen, asked->configs.items[i].name, &seen))
            fault = arena_printf(arena, "Error due to duplicate config keys: %.*s",
                                 STR_ARG(asked->configs.items[i].name));
    map_free(&seen);
    for (int32_t i = 0; i < asked->configs.count && fault.size < 0; i++)
        if (asked->configs.items[i].config_operation != OP_DELETE && asked->configs.items[i].value.size < 0)
            fault = arena_printf(arena, "Null value not supported for : %.*s",
                                 STR_ARG(asked->configs.items[i].name));
    return fault;
}

void config_request_check(const struct incremental_alter_configs_request *request, struct arena *arena,
                          struct incremental_alter_configs_response *response)
{
    struct map seen = {0}; /* Type and name -> result. */
    struct buf key = {0};
    wire_array(arena, &response->responses, incremental_alter_configs_response_response,
               request->resources.count);
    for (int32_t i = 0; i < request->resources.count; i++) {
        const resource *asked = &request->resources.items[i];
        result *out = &response->responses.items[i];
        out->resource_type = asked->resource_type;
        out->resource_name = asked->resource_name;
        key.size = 0;
        buf_printf(&key, "%d %.*s", asked->resource_type, STR_ARG(asked->resource_name));
        result *twin = map_put_str(&seen, (struct str){(char *)key.data, (int32_t)key.size}, out);
        out->error_message = twin ? STR("Each resource must appear at most once.") : find_fault(asked, arena);
        out->error_code = out->error_message.size < 0 ? KE_NONE : KE_INVALID_REQUEST;
        if (twin)
            *twin = *out;
    }
    buf_free(&key);
    map_free(&seen);
}

struct incremental_alter_configs_request
config_request_from_legacy(const struct alter_configs_request *legacy, struct arena *arena)
{
    struct incremental_alter_configs_request request = {.validate_only = legacy->validate_only};
    wire_array(arena, &request.resources, incremental_alter_configs_request_resource,
               legacy->resources.count);
    for (int32_t r = 0; r < legacy->resources.count; r++) {
        const struct alter_configs_request_resource *from = &legacy->resources.items[r];
        resource *to = &request.resources.items[r];
        to->resource_type = from->resource_type;
        to->resource_name = from->resource_name;
        wire_array(arena, &to->configs, incremental_alter_configs_request_config, from->configs.count);
        for (int32_t i = 0; i < from->configs.count; i++)
            to->configs.items[i] = (struct incremental_alter_configs_request_config){
                from->configs.items[i].name, OP_SET, from->configs.items[i].value};
    }
    return request;
}

void config_response_to_legacy(const struct incremental_alter_configs_response *response, struct arena *arena,
                               struct alter_configs_response *legacy)
{
    wire_array(arena, &legacy->responses, alter_configs_response_response, response->responses.count);
    for (int32_t i = 0; i < response->responses.count; i++) {
        const result *from = &response->responses.items[i];
        legacy->responses.items[i] = (struct alter_configs_response_response){
            from->error_code, from->error_message, from->resource_type, from->resource_name};
    }
}
