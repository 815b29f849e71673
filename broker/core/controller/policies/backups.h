/* backups.h - the controller's decisions about the backup; metadata/backups.h has the records. PURE. */
#ifndef BROKER_CONTROLLER_POLICIES_BACKUPS_H
#define BROKER_CONTROLLER_POLICIES_BACKUPS_H

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/cut_topics.h"
#include "broker/core/controller/policies/tiers.h"

/* After a change of a topic that had the role `before`: records the time if it has joined the cut. */
void controller_review_cut_role(struct controller *controller, struct str name, enum cut_role before);

/* Deletes the topic, and has its objects in the store deleted. */
void controller_remove_topic(struct controller *controller, const struct topic *topic);

/* The backup's parts of an UpdateTier, whose broker epoch is checked. */
void controller_update_backups(struct controller *controller, const struct update_tier_request *request);
void controller_update_encryption(struct controller *controller, const struct update_tier_request *request);

#endif
