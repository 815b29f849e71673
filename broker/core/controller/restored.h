/*
 * restored.h - which brokers a restored cluster admits.
 *
 * A directory from before the restore has other records at the same offsets and epochs, so it may not even
 * follow. A broker that has skipped the restore has to stay restorable while it has a last replica. PURE.
 */
#ifndef BROKER_CONTROLLER_RESTORED_H
#define BROKER_CONTROLLER_RESTORED_H

#include "broker/core/controller/controller.h"

/* It is the broker's first registration in a restored cluster, and has no directory of the restore. */
bool restored_is_skipped(const struct image *image, const struct broker_registration_request *request);
/* true: the registration has to wait for a restore of that broker. The reason is logged. */
bool restored_rejects(struct controller *controller, const struct broker_registration_request *request);

#endif
