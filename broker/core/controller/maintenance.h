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

/* The brokers that are to be stopped together. */
struct maintenance_scope {
    int32_t broker_id; /* It counts only if `rack` is empty. */
    struct str rack;
};

bool maintenance_covers(const struct image *image, struct maintenance_scope scope, int32_t broker_id);
/* The cluster must be at CAIRN_BALANCER. `until_ms` is since 1970. */
void maintenance_begin(struct controller *controller, struct maintenance_scope scope, int64_t until_ms);
/* Their leaders return. Returns false if none of them was in maintenance. */
bool maintenance_end(struct controller *controller, struct maintenance_scope scope);

#endif
