/*
 * renamed_offsets.h - a group's offsets follow their topic when it is deleted or undeleted.
 *
 * __consumer_offsets has an offset under its topic's name, and the value has the topic's id. An offset is
 * misplaced while its topic has another name. It moves by one batch: a copy, and a tombstone.
 *
 * That has to wait while the coordinator cannot write, or while a transaction has an offset for the same
 * partition: of two records the later one counts, so the copy would override the transaction. Meanwhile the
 * offset is found by its topic's id, and a commit that would overwrite or overtake it is told to retry.
 *
 * OWNER: struct groups.
 */
#ifndef BROKER_GROUP_RENAMED_OFFSETS_H
#define BROKER_GROUP_RENAMED_OFFSETS_H

#include "broker/coordinators/group/group.h"

/* The image has renamed the topics that were `before`. */
void groups_topics_renamed(struct coordinators *coordinators, const struct former_topics *before);
void renamed_offsets_loaded(struct groups *groups);
void renamed_offsets_free(struct groups *groups);

/* Moves those of the group that can be moved, and writes the batch in hand if there are any. */
void renamed_offsets_move(struct group *group);

struct misplaced_offsets { /* Of one partition. NULL: there is none. */
    const struct group_offset *committed, *pending;
};

struct misplaced_offsets renamed_offsets_find(const struct group *group, struct str topic, int32_t partition);
bool renamed_offsets_block_commit(const struct group *group, const struct topic *topic, int32_t partition);

/* Does it belong to a deleted topic, or wait to be moved? Then it does not expire. */
bool renamed_offsets_keep(const struct group *group, const struct group_offset *offset);
/* The same, or it was left under a reserved name. Then no client gets it by the name that it has. */
bool renamed_offsets_hide(const struct group *group, const struct group_offset *offset);
/* Is it one of these topics, which the image no longer has? */
bool offset_is_of_gone_topic(const struct group *group, const struct group_offset *offset,
                             const struct former_topics *gone);

#endif
