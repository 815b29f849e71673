/*
 * deleted_topics.h - the controller keeps deleted topics for a while; see metadata/deleted_topics.h.
 *
 *   visible --DeleteTopics--> deleted --AlterDeletedTopic--> visible, under its own name or another one
 *   deleted --> gone: when its time has passed, on request, for a full disk, or above DELETED_PARTITIONS_MAX
 *   visible --> gone: an internal or a mirrored topic, or any topic while deleted.topic.retention.ms is 0
 *
 * PURE.
 */
#ifndef BROKER_CONTROLLER_POLICIES_DELETED_TOPICS_H
#define BROKER_CONTROLLER_POLICIES_DELETED_TOPICS_H

#include "broker/base/metadata/deleted_topics.h"
#include "broker/core/controller/policies/policies.h"

/* ---- deleted_topics.c ---- */

void controller_keep_deleted_by_default(struct controller *controller); /* For a new cluster. */

/* Why this topic could not be undeleted after its deletion; NULL: it could. */
const char *controller_why_not_kept(const struct controller *controller, const struct topic *topic);
/* Of a visible topic, after all checks. The pointer is no longer valid afterwards. */
void controller_delete_topic(struct controller *controller, const struct topic *topic);
void controller_delete_permanently(struct controller *controller, const struct topic *topic,
                                   const char *reason);

/* Why deleting `replaced` would cost a deleted topic for lack of room; empty: it would not. */
struct str controller_why_no_room(const struct controller *controller, const struct topic *replaced,
                                  int32_t freed_partitions, struct arena *arena);

void controller_describe_deleted(const struct controller *controller, struct arena *arena,
                                 struct describe_deleted_topics_response *response);

/* ---- undelete.c ---- */

void controller_alter_deleted(struct controller *controller,
                              const struct alter_deleted_topic_request *request, struct arena *arena,
                              struct alter_deleted_topic_response *response);

#endif
