/*
 * publishing.h - a starting broker that has caught up with the metadata gives it to its replicas.
 *
 * With a large image, listing the broker's partitions, publishing, and the first heartbeat each get a loop
 * iteration. The replicas change only in the second. If a partition changes before that, the list is dropped
 * and made again in the same iteration as the publishing.
 */
#ifndef BROKER_LIFECYCLE_PUBLISHING_H
#define BROKER_LIFECYCLE_PUBLISHING_H

#include "broker/core/lifecycle/lifecycle.h"

/* Takes the next step, if one is due. true: the heartbeat has to wait for the next iteration. */
bool publishing_step(struct registration *registration);

#endif
