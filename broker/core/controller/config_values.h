/* config_values.h - which names and values the configs of each type of resource can have. */
#ifndef BROKER_CONTROLLER_CONFIG_VALUES_H
#define BROKER_CONTROLLER_CONFIG_VALUES_H

#include "broker/core/controller/controller.h"

/* A topic config that Kafka 4 has removed: accepted, and not stored. */
bool topic_config_is_retired(struct str key);
/* `name`: of the resource. `value` is not null. Returns a Kafka error code, with its message in `why`. */
int16_t config_value_check(const struct controller *controller, int32_t type, struct str name, struct str key,
                           struct str value, struct buf *why);

#endif
