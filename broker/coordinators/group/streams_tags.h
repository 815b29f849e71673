/*
 * streams_tags.h - the client tags that streams.rack.aware.assignment.tags asks of a streams group's members.
 *
 * As in Kafka 4.4, whose sticky assignor does not read tags either, a member that lacks one is only told so.
 */
#ifndef BROKER_GROUP_STREAMS_TAGS_H
#define BROKER_GROUP_STREAMS_TAGS_H

#include "broker/coordinators/group/streams.h"

/* The detail of the status MISSING_CLIENT_TAGS; NULL: the member has all of them. */
const char *streams_missing_tags(const struct streams_member *member, struct arena *arena);

#endif
