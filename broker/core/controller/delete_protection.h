/* delete_protection.h - the controller's part of metadata/delete_protection.h. PURE. */
#ifndef BROKER_CONTROLLER_DELETE_PROTECTION_H
#define BROKER_CONTROLLER_DELETE_PROTECTION_H

#include "broker/base/metadata/delete_protection.h"
#include "broker/core/controller/tiers.h"

#define DELETE_PROTECTION_REFUSAL \
    "The topic has " DELETE_PROTECTION "=true. To delete it, first unset that config."

/* For a topic that is created or altered. Returns Kafka's error code. */
int16_t controller_check_delete_protection(const struct controller *controller,
                                           const struct topic_configs *configs, struct buf *why);

#endif
