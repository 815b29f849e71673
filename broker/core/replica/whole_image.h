/*
 * whole_image.h - all replicas take their state from the image, at a broker's start and after a snapshot.
 *
 * This is one step, so that no request or timer sees some replicas with the old metadata and others with the
 * new. Its time goes mostly to waiting for memory, so the loops here prefetch what they are about to use.
 */
#ifndef BROKER_REPLICA_WHOLE_IMAGE_H
#define BROKER_REPLICA_WHOLE_IMAGE_H

#include "broker/core/replica/assigned.h"
#include "broker/core/replica/configs.h"

/*
 * Gives each replica its state and its configs, creates those that are missing, and removes those that the
 * image does not assign to this broker. At a start it leaves the last to strays_sort_out().
 * Takes `assigned`; with NULL it makes that list itself.
 */
void replicas_update_all(struct replicas *replicas, struct assigned *assigned);

/* The part of replicas_configure() that concerns no single replica. */
void replicas_configure_broker(struct replicas *replicas);

/* ---- replicas.c ---- */

/* The rest of replicas_update(), with all loops paused. `defaults` may be NULL. */
void replicas_apply_update(struct replicas *replicas, const struct replica_update *update,
                           const struct replica_defaults *defaults);

#endif
