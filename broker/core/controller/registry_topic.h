/* registry_topic.h - the controller keeps _schemas fit for the schema registry that manages it. PURE. */
#ifndef BROKER_CONTROLLER_REGISTRY_TOPIC_H
#define BROKER_CONTROLLER_REGISTRY_TOPIC_H

#include "broker/base/metadata/registry_topic.h"
#include "broker/core/controller/tiers.h"

#define REGISTRY_MANAGED_REFUSAL                                                                \
    "This could lose schemas that records refer to. To do it anyway, first delete the topic's " \
    "config " REGISTRY_MANAGED "."

/* For a topic that is created or altered. Returns Kafka's error code. */
int16_t controller_check_registry(const struct controller *controller, const struct topic_configs *configs,
                                  int32_t partition_count, struct buf *why);

/* Before a topic's checked configs are decided. */
void controller_prepare_registry(struct controller *controller, const struct topic_configs *configs);

#endif
