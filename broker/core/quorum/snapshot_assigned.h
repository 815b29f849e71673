/* snapshot_assigned.h - the job that decodes a fetched snapshot also lists this broker's partitions in it. */
#ifndef BROKER_QUORUM_SNAPSHOT_ASSIGNED_H
#define BROKER_QUORUM_SNAPSHOT_ASSIGNED_H

#include "broker/core/replica/assigned.h"

struct quorum;

/* For quorum_hooks.adopt, and the caller frees it. NULL: no job has made a list of this image. */
struct assigned *snapshot_take_assigned(struct quorum *quorum, const struct image *image);

#endif
