/*
 * cut_shares.h - share groups' start offsets at the cut; see cut.h.
 *
 * The results of records that a group has consumed after the cut may be lost. So a start offset is the lowest
 * since the last checkpoint before the cut. If the group had not read the partition by that checkpoint, no
 * checkpoint tells where it began, and it gets the lowest offset at which it can have begun.
 *
 * A backup's first cuts may be earlier than all checkpoints with share groups. The oldest of those then
 * stands for the cut.
 *
 * PURE.
 */
#ifndef BROKER_RESTORE_CUT_SHARES_H
#define BROKER_RESTORE_CUT_SHARES_H

#include "broker/services/restore/cut.h"

struct cut_shares {
    const struct cut *cut;
    struct arena arena;
    const struct checkpoint_groups **newest; /* By partition of __share_group_state; NULL: there is none. */
    struct map histories;                    /* share_map_key() -> struct share_history */
    int64_t unread_ms;   /* Groups without a start offset from before the cut had not read by this time. */
    struct map uploaded; /* Topic id and partition -> int64_t, how far it was uploaded at that time. */
    int64_t late_ms;     /* The time of the latest checkpoint that stands for an earlier cut; 0: none does. */
};

struct cut_share_start {
    int64_t offset;   /* Negative: the group has not read yet. */
    bool is_estimate; /* It may be before the group's first record. */
};

/* After cut_plan(). `partition_count` is that of __share_group_state. */
void cut_shares_init(struct cut_shares *self, const struct cut *cut, int32_t partition_count);
/* For one of the offsets in `newest`. */
struct cut_share_start cut_shares_start(const struct cut_shares *self,
                                        const struct checkpoint_offset *offset);
void cut_shares_free(struct cut_shares *self);

#endif
