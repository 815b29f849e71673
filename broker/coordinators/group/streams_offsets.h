/*
 * streams_offsets.h - how far a member of a streams group has restored its tasks' changelogs.
 *
 * Members report this in their heartbeats, and StreamsGroupDescribe shows it. As in Kafka it is kept in
 * memory only. A report for which the groups have no memory left (room.h) is dropped, and so is one of more
 * than TASKS_MAX tasks: the member goes on without it.
 */
#ifndef BROKER_GROUP_STREAMS_OFFSETS_H
#define BROKER_GROUP_STREAMS_OFFSETS_H

#include "broker/coordinators/group/streams.h"

/* A list that the heartbeat leaves out stays as it was. */
void task_offsets_store(struct streams_member *member, const struct streams_group_heartbeat_request *beat);

/* `out` then points into the member's memory. */
void task_offsets_show(const struct streams_member *member,
                       struct streams_group_describe_response_member *out);

#endif
