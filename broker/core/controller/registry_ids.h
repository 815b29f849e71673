/* registry_ids.h - the controller records what metadata/registry_ids.h describes. PURE. */
#ifndef BROKER_CONTROLLER_REGISTRY_IDS_H
#define BROKER_CONTROLLER_REGISTRY_IDS_H

#include "broker/core/controller/controller.h"

/* Call it when _schemas is deleted, begins or ceases to be managed, or gets a leader by an accepted data
 * loss. */
void controller_fork_registry(struct controller *controller);

/* A broker reports the highest id by IncrementalAlterConfigs, on the set that holds it. */
bool controller_is_id_report(const struct incremental_alter_configs_request_resource *resource);

/* It needs ClusterAction, and refuses to lower the id. Returns Kafka's error code. */
int16_t controller_take_id_report(struct controller *controller,
                                  const struct incremental_alter_configs_request_resource *resource,
                                  bool validate_only);

#endif
