/*
 * places.h - since when this cluster is known to be no copy of another one's disks.
 *
 * A copy that runs while the original is stopped finds no other claim in the stores.
 * It differs from the original only in where it runs. A broker's PLACE is a checksum of its machine's boot,
 * its metadata directory and its listeners. If it is unknown, each start counts as another place.
 *
 * The controller's SOLE OFFSET is an offset in the metadata log from which on all records are this cluster's
 * own decisions. A broker proves its registration to be one by a heartbeat. If it has the place that was
 * recorded for it, it also proves the offset that was recorded with it. So the offset stays through restarts
 * in the same place, and through reboots and moves of one broker after another. It rises when all have a new
 * place at once.
 *
 * While the cluster has tables or topics in the remote store, each broker has one Config record of
 * RESOURCE_STORE_HOLDS. PURE.
 */
#ifndef BROKER_CONTROLLER_PLACES_H
#define BROKER_CONTROLLER_PLACES_H

#include "broker/controller/controller.h"

void places_on_heartbeat(struct controller *controller, const struct broker_heartbeat_request *request);
void places_review(struct controller *controller); /* After the first table or topic in the store. */
void places_forget(struct controller *controller, int32_t broker_id);

#endif
