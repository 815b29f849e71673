/*
 * replaced_topics.h - a group's members join again when an undeleted topic takes the place of their topic.
 *
 * A consumer keeps its position for as long as it has a partition of the same name. In the undeleted topic it
 * would skip records, and commit over the offsets that have just returned. So the coordinator removes it, as
 * after a session timeout: its commits are rejected, and it begins again at the group's offsets.
 */
#ifndef BROKER_GROUP_REPLACED_TOPICS_H
#define BROKER_GROUP_REPLACED_TOPICS_H

#include "broker/coordinators/group/group.h"

/* The image has undeleted this topic. */
void groups_topic_undeleted(struct coordinators *coordinators, const struct topic *topic);

#endif
