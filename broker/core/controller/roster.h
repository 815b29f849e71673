/*
 * roster.h - which controllers there are, and where they listen (KIP-919).
 *
 * WHY. The quorum knows its voters, by one address each. Clients also come by other listeners, and look for
 * controllers that have no vote. quorum/enrol.c says who gets in here, and for how long.
 *
 * It is kept as settings, which versions that know nothing of it carry along: of RESOURCE_CONTROLLER
 * "listeners", with a node's id as the key and "NAME://host:port,..." as the value.
 */
#ifndef BROKER_CONTROLLER_ROSTER_H
#define BROKER_CONTROLLER_ROSTER_H

#include "broker/core/controller/controller.h"

enum { ROSTER_MAX = 64 }; /* Beyond so many only voters get in. */

#define UNREGISTER_CONTROLLER_NEEDS \
    "Unregistering a controller needs metadata.version 4.4-IV2; see kafka-features upgrade."

/* Yields Kafka's error code; with one, nothing is decided. */
int16_t roster_enter(struct controller *controller, const struct controller_registration_request *request);
void roster_strike(struct controller *controller, int32_t id); /* With its features and its signing key. */
/* UnregisterController (KIP-1312). As in Kafka, a voter keeps its vote and a running controller registers
 * again. */
void roster_unregister(struct controller *controller, const struct unregister_controller_request *request,
                       struct arena *arena, struct unregister_controller_response *response);

bool roster_has(const struct image *image, int32_t id);
/* Has it just these listeners? */
bool roster_agrees(const struct image *image, const struct controller_registration_request *request);
/* As map_next(). */
bool roster_next(const struct image *image, size_t *at, int32_t *id);
/* false: it has named no such listener. `host` points into the image. */
bool roster_find(const struct image *image, int32_t id, const char *listener, struct str *host,
                 int32_t *port);

#endif
