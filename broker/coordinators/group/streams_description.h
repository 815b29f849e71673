/*
 * streams_description.h - the processors, stores and sinks of a Streams application, for tools (KIP-1331).
 *
 * The coordinator needs none of this to assign tasks. It asks one member for the description, and keeps it in
 * memory until the topology changes or the group is deleted. A new coordinator asks again. Kafka does the
 * same with its in-memory plugin.
 *
 * LIMITS. A description has at most TOPOLOGY_BYTES_MAX bytes, and counts as memory of the group (room.h).
 */
#ifndef BROKER_GROUP_STREAMS_DESCRIPTION_H
#define BROKER_GROUP_STREAMS_DESCRIPTION_H

#include "broker/coordinators/group/streams.h"

typedef struct streams_group_topology_description_update_request description_update;

/* Whether this member is to send it. After a yes, no member is asked for a while. */
bool description_request(const struct streams_member *member);

/* Stores what a member of the group has sent. Returns Kafka's error code, and sets `why` with an error. */
int16_t description_store(struct group *group, const description_update *update, const char **why);

/* Sets the description and its status. `out` then points into the group's memory. */
void description_show(const struct group *group, struct streams_group_describe_response_group *out);

void description_forget(struct group *group);

#endif
