/*
 * share_mirror.h - the start offsets that a mirror delivers for a share group.
 *
 * A start offset is stored when the group has none, when it has changed at the source, and when the last one
 * had to stay below the source's and nobody here has used the group since. See mirror_marks.h.
 */
#ifndef BROKER_GROUP_SHARE_MIRROR_H
#define BROKER_GROUP_SHARE_MIRROR_H

#include "broker/coordinators/group/group.h"

/* The caller keeps it until `done`. */
struct share_mirror {
    struct groups *groups;
    const struct commit_mirror_offsets_request_group *sent; /* All its partitions are being mirrored. */
    /*
     * Called once, perhaps at once. KE_NOT_COORDINATOR: the shard is being freed. KE_GROUP_ID_NOT_FOUND: the
     * group here is of another type. KE_NON_EMPTY_GROUP: its members keep a start offset from being stored.
     */
    void (*done)(struct share_mirror *self, int16_t error);
};

void share_mirror_take(struct share_mirror *self); /* The shard must be writable. */

#endif
