/*
 * maintenance.h - a broker in maintenance leads only where no other replica in the ISR can.
 *
 * It stays in the ISR, so nothing is less replicated until it is stopped. PURE.
 */
#ifndef BROKER_CONTROLLER_MAINTENANCE_H
#define BROKER_CONTROLLER_MAINTENANCE_H

#include "broker/core/controller/controller.h"

bool maintenance_has(const struct image *image, int32_t broker_id);
/* After an election: if the leader is in maintenance, another replica in the ISR takes over. */
void maintenance_spare_leader(const struct controller *controller, struct meta_partition *next);

/* The broker must be registered, and the cluster at CAIRN_BALANCER. `until_ms` is since 1970. */
void maintenance_begin(struct controller *controller, int32_t broker_id, int64_t until_ms);
void maintenance_end(struct controller *controller, int32_t broker_id); /* Its leaders return. */

#endif
