/*
 * listener_configs.h - a broker checks the changes to its own listeners before it forwards them to the
 * controller, and adds their marks. See cluster/listener_plan.h.
 */
#ifndef BROKER_API_ADMIN_LISTENER_CONFIGS_H
#define BROKER_API_ADMIN_LISTENER_CONFIGS_H

#include "broker/front/api/admin/admin_api.h"

/*
 * For a resource of the type BROKER, of either AlterConfigs request. Returns a Kafka error code, with `why`.
 * On success `resource` may have more configs, and SET in the place of APPEND and SUBTRACT.
 */
int16_t listener_configs_check(struct request *request,
                               struct incremental_alter_configs_request_resource *resource, struct str *why);

/* Gives the resource of an AlterConfigs request the configs of the one that was checked in its place. */
void listener_configs_to_legacy(const struct incremental_alter_configs_request_resource *checked,
                                struct arena *arena, struct alter_configs_request_resource *legacy);

#endif
