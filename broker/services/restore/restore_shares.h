/*
 * restore_shares.h - share groups; see plan.h.
 *
 * A share group returns without members, with a start offset for each partition that it has read. Which later
 * records were acknowledged is lost, so they are delivered again.
 */
#ifndef BROKER_RESTORE_RESTORE_SHARES_H
#define BROKER_RESTORE_RESTORE_SHARES_H

#include "broker/services/restore/plan.h"

#define SHARE_STATE_TOPIC "__share_group_state"

/* After the group offsets. Sets locals.shares, and gives locals.groups an entry for each share group. */
void restore_shares_choose(struct restore_draft *draft);

struct share_records { /* Where keys and values go. */
    void (*put)(void *context, const struct buf *key, const struct buf *value);
    void *context;
};

/* The records of one partition of __share_group_state, and those of one of __consumer_offsets. */
void restore_shares_put_states(const struct restore_plan *plan, const struct checkpoint_groups *shares,
                               struct share_records to);
void restore_shares_put_groups(const struct restore_plan *plan, int32_t index, struct share_records to);

#endif
