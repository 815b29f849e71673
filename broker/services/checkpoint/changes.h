/*
 * changes.h - the rounds in which something changed that `cairn restore --at` takes back.
 *
 * WHY. With a long delete delay a broker keeps only some rounds, and with a backup the metadata differs in
 * each. A restore to a time needs the topics, configs, users, ACLs and schemas of that time. So the objects
 * from just before and just after each change of these stay too.
 *
 * PURE. OWNER: struct checkpoint_writer.
 */
#ifndef BROKER_CHECKPOINT_CHANGES_H
#define BROKER_CHECKPOINT_CHANGES_H

#include "broker/services/checkpoint/checkpoint.h"

struct checkpoint_changes {
    int64_t
        inherited_sequence; /* Up to here the objects are of earlier processes, whose changes are unknown. */
    VEC(int64_t) sequences; /* Of the latest rounds with a change, oldest first. */
    bool has_checksum;      /* This process has written metadata... */
    uint32_t checksum;      /* ...and the part of the last that a restore takes back had this checksum. */
};

void checkpoint_changes_add(struct checkpoint_changes *changes, int64_t sequence);
/* After the round has written this image. Adds the round unless the last image had the same content. */
void checkpoint_changes_compare(struct checkpoint_changes *changes, int64_t sequence,
                                const struct image *image);
/* Has the object to stay for the delay? `successor` is the sequence of the next one of its kind. */
bool checkpoint_changes_need(const struct checkpoint_changes *changes, const struct checkpoint_name *name,
                             int64_t successor);

#endif
