/* cordons.h - which brokers get no new replicas (KIP-1066). PURE. */
#ifndef BROKER_METADATA_CORDONS_H
#define BROKER_METADATA_CORDONS_H

#include "broker/base/metadata/settings.h"

#define CORDON_CONFIG "cordoned.log.dirs"

/* Whether the broker has cordoned.log.dirs=* as a dynamic config. */
bool broker_has_cordon_config(const struct image *image, int32_t id);

/* That config counts at once, also for a broker that is down and cannot report it. */
bool broker_is_cordoned(const struct image *image, const struct meta_broker *broker);
int32_t count_open_brokers(const struct image *image); /* Registered and not cordoned. They may be down. */

/*
 * Why a manual assignment may not put a new replica on this broker, or NULL if it may. It may on a cordoned
 * one until metadata.version is that of Kafka 4.4.
 */
const char *cordon_refusal(const struct image *image, int32_t id, struct arena *arena);

#endif
