/*
 * streams_static.h - members of a streams group that have a group.instance.id.
 *
 * A static member that stops leaves with the epoch EPOCH_LEAVE_STATIC, and keeps its tasks until its session
 * times out. The member that joins with the same instance id by then takes its place without a rebalance.
 */
#ifndef BROKER_GROUP_STREAMS_STATIC_H
#define BROKER_GROUP_STREAMS_STATIC_H

#include "broker/coordinators/group/streams.h"

/* Returns NULL if no member has this instance id, if it is null, or if the group is not a streams group. */
struct streams_member *static_member_find(const struct group *group, struct str instance_id);

/* Whether the heartbeat may use its instance id. Returns Kafka's error code, and sets `why` with an error. */
int16_t static_member_check(const struct group *group, const struct streams_group_heartbeat_request *beat,
                            const char **why);

void static_member_leave(struct streams_member *member);

/* Frees `old`, and returns a member with the new id that has its metadata and its target assignment. */
struct streams_member *static_member_replace(struct streams_member *old, struct str id);

#endif
