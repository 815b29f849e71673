/* decommission.h - what keeps partitions off a broker that is being removed. PURE. */
#ifndef BROKER_CONTROLLER_DECOMMISSION_H
#define BROKER_CONTROLLER_DECOMMISSION_H

#include "broker/controller/controller.h"

/* cordoned.log.dirs=* counts at once, also for a broker that is down and cannot report it. */
bool decommission_is_cordoned(const struct image *image, const struct meta_broker *broker);

/* UnregisterBroker. It is rejected while the broker has the only replica of a partition. */
void decommission_unregister(struct controller *controller, const struct unregister_broker_request *request,
                             struct arena *arena, struct unregister_broker_response *response);

#endif
