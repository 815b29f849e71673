/* registry_ids.c - see registry_ids.h. */
#include "broker/core/controller/registry_ids.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/registry_ids.h"

#include <stdio.h>

static void set_number(struct controller *controller, const char *key, int64_t number)
{
    char text[sizeof "-9223372036854775808"];

    snprintf(text, sizeof text, "%lld", (long long)number);
    controller_set_config(controller, RESOURCE_CONTROLLER, STR(REGISTRY_IDS), str_of(key), str_of(text));
}

void controller_fork_registry(struct controller *controller)
{
    if (!image_checks_nodes(controller->image))
        return;

    set_number(controller, REGISTRY_IDS_KEY_FLOOR,
               image_registry_id(controller->image, REGISTRY_IDS_KEY_HIGHEST));
    set_number(controller, REGISTRY_IDS_KEY_FORK, controller->image->next_offset);
}

bool controller_is_id_report(const struct incremental_alter_configs_request_resource *resource)
{
    return resource->resource_type == RESOURCE_CONTROLLER && str_is(resource->resource_name, REGISTRY_IDS);
}

int16_t controller_take_id_report(struct controller *controller,
                                  const struct incremental_alter_configs_request_resource *resource,
                                  bool validate_only)
{
    const struct incremental_alter_configs_request_config *config = resource->configs.items;
    int32_t id = 0;

    if (!controller_may(controller, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return KE_CLUSTER_AUTHORIZATION_FAILED;
    if (!image_checks_nodes(controller->image))
        return KE_UNSUPPORTED_VERSION;
    if (resource->configs.count != 1 || !str_is(config->name, REGISTRY_IDS_KEY_HIGHEST) ||
        str_empty(config->value) || !item_number(config->value, &id))
        return KE_INVALID_REQUEST;

    int32_t known_id = image_registry_id(controller->image, REGISTRY_IDS_KEY_HIGHEST);
    if (id == 0 || id < known_id)
        return KE_INVALID_CONFIG;

    if (!validate_only && id > known_id)
        set_number(controller, REGISTRY_IDS_KEY_HIGHEST, id);
    return KE_NONE;
}
