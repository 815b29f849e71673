/*
 * restorable.h - keeps an empty or outdated replica from taking the place of records that `cairn restore` can
 * bring back. The backup follows the leader, so it would lose them too. PURE.
 */
#ifndef BROKER_CONTROLLER_RESTORABLE_H
#define BROKER_CONTROLLER_RESTORABLE_H

#include "broker/controller/controller.h"

/* It is the broker's first registration in a restored cluster, and has no directory of the restore. */
bool restorable_is_skipped(const struct image *image, const struct broker_registration_request *request);
/* true: the registration has to wait for a restore of that broker. The reason is logged. */
bool restorable_rejects(struct controller *controller, const struct broker_registration_request *request);

/* Its leader has a new disk, although it has a backup. Only an unclean election allows that. */
bool restorable_is_emptied(const struct controller *controller, const struct meta_partition *partition);
/* After a broker has registered with new disks: logs if that keeps a partition offline. */
void restorable_log_offline(const struct controller *controller, int32_t broker_id);
/* With each heartbeat. If the broker has lost one of its disks, only its logs show which replicas were there.
 */
void restorable_review_logs(struct controller *controller, const struct live_broker *live);

#endif
