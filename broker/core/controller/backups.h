/* backups.h - the controller's decisions about the backup; metadata/backups.h has the records. PURE. */
#ifndef BROKER_CONTROLLER_BACKUPS_H
#define BROKER_CONTROLLER_BACKUPS_H

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/cut_topics.h"
#include "broker/core/controller/tiers.h"

/* The rules for a topic's own remote.backup.enable. Yields Kafka's error code. */
int16_t controller_check_backup(const struct controller *controller, const struct topic_configs *configs,
                                struct buf *why);
/* Before a topic's checked configs are decided: prepares the cluster for its first backup. */
void controller_prepare_backup(struct controller *controller, const struct topic_configs *configs);
/* After they were, of a topic that is not backed up any more: it loses its objects. */
void controller_end_backup(struct controller *controller, struct str name);
/* After a broker is gone, or a topic's own config. The cluster's backup ends if nothing asks for it any more.
 */
void controller_review_backups(struct controller *controller);

/* After a change of a topic that had the role `before`: records the time if it has joined the cut. */
void controller_review_cut_role(struct controller *controller, struct str name, enum cut_role before);

/* The same for a change of the brokers' defaults: one call before it, and one after it that frees the list.
 */
typedef VEC(struct uuid) topics_outside_cut;
topics_outside_cut controller_list_outside_cut(const struct controller *controller);
void controller_review_outside_cut(struct controller *controller, topics_outside_cut *outside);

/* Deletes the topic, and has its objects in the store deleted. */
void controller_remove_topic(struct controller *controller, const struct topic *topic);

/* The backup's part of an UpdateTier, whose broker epoch is checked. */
void controller_update_backups(struct controller *controller, const struct update_tier_request *request);

#endif
