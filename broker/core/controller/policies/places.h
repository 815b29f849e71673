/*
 * places.h - notices when all brokers have moved at once, as they have in a copy of the cluster's disks.
 *
 * A broker's PLACE is a checksum of its machine's boot, its metadata directory and its listeners. If it is
 * unknown, each start counts as another place. While the cluster uses a store, each broker's place is one
 * Config record of RESOURCE_STORE_HOLDS.
 *
 * If the first heartbeat that a controller gets has a new place, it assumes a MOVE (store_holds.h). It takes
 * that back when another broker turns out to have stayed. So a restart in place is no move, nor are reboots
 * of one broker after another. Releases that record no places leave only the listeners to compare.
 *
 * PURE.
 */
#ifndef BROKER_CONTROLLER_POLICIES_PLACES_H
#define BROKER_CONTROLLER_POLICIES_PLACES_H

#include "broker/core/controller/policies/policies.h"

#define PLACES_NAME "places" /* The key is a broker's id. The text begins with its place. */

void places_review(struct controller *controller); /* After the first use of a store. */

#endif
