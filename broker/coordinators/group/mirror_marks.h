/*
 * mirror_marks.h - which offset of a mirror's source a group has left behind.
 *
 * WHY. The source keeps the last offset of a group that has moved here, and the mirror delivers it again and
 * again. It must not undo a commit, a reset or a deletion that was made here. So each of those MARKS the
 * partition, and the mirror writes to a marked partition only when the offset changes at the source. A share
 * group's start offset is not stored with the group, so each one that was delivered has a mark.
 *
 * A mark is a record of __consumer_offsets, of a type that Kafka and older versions skip. It outlives its
 * group, and goes when the topic is promoted or deleted, or when neither cluster has the group any more.
 *
 * OWNER: struct groups.
 */
#ifndef BROKER_GROUP_MIRROR_MARKS_H
#define BROKER_GROUP_MIRROR_MARKS_H

#include "broker/coordinators/group/group.h"

/*
 * source_offset: the last that the mirror delivered; -1: none since the partition was marked.
 * copied_offset, of a share group: the start offset that was stored for it; -1: that is under way. It is
 * lower while the records are not here, and is raised only if the group still has group_epoch.
 * Of another group, while source_offset is -1: one more than the offset that it had before; 0: unknown.
 */
typedef struct mirror_mark_value mirror_mark;

const mirror_mark *mirror_mark_find(const struct groups *groups,
                                    struct mirror_mark_key key); /* NULL: none. */
/* It writes a record only for a change, and in any case keeps the mark from expiring. */
void mirror_mark_set(struct groups *groups, struct mirror_mark_key key, mirror_mark value);
void mirror_mark_remove(struct groups *groups, struct mirror_mark_key key);

/* A client commits or deletes this offset. Nothing happens unless the topic is being mirrored. */
void mirror_mark_own(struct group *group, struct str topic, int32_t partition);

void mirror_marks_replay(struct groups *groups, const struct record *record, struct arena *arena);
void mirror_marks_expire(struct groups *groups);
void mirror_marks_free(struct groups *groups);

#endif
