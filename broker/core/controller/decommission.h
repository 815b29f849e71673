/* decommission.h - unregisters a broker without stranding a partition. PURE. */
#ifndef BROKER_CONTROLLER_DECOMMISSION_H
#define BROKER_CONTROLLER_DECOMMISSION_H

#include "broker/core/controller/controller.h"

/* UnregisterBroker. It is rejected while the broker has the only replica of a partition. */
void decommission_unregister(struct controller *controller, const struct unregister_broker_request *request,
                             struct arena *arena, struct unregister_broker_response *response);

#endif
