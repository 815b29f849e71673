/* encryption.h - when the cluster requires encrypted checkpoints; see metadata/encryption.h. PURE. */
#ifndef BROKER_CONTROLLER_ENCRYPTION_H
#define BROKER_CONTROLLER_ENCRYPTION_H

#include "broker/core/controller/controller.h"

/* Its part of an UpdateTier, whose broker epoch is checked. */
void controller_update_encryption(struct controller *controller, const struct update_tier_request *request);

#endif
