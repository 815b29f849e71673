/* pending_offsets.h - the offsets that open transactions would commit. offsets.c implements it. */
#ifndef BROKER_GROUP_PENDING_OFFSETS_H
#define BROKER_GROUP_PENDING_OFFSETS_H

#include "broker/coordinators/group/group.h"

/* Writes a tombstone for each of the group's. The transactions stay open, and commit none of them. */
void pending_offsets_forget(struct group *group);
/* The group's offsets in the next transaction that has any, keyed like group->offsets. NULL: no more. */
const struct map *pending_offsets_next(const struct group *group, size_t *at);
/* Adds the groups that have any to `found`, by their ids. */
void pending_offsets_list_groups(const struct groups *groups, struct map *found);

/* Writes a committed offset again under another name of its topic. */
void group_copy_offset(struct group *group, const struct group_offset *offset, struct str topic);

#endif
