/* checkpoint_shares.h - share groups' start offsets in a broker's state checkpoint. */
#ifndef BROKER_BACKUP_CHECKPOINT_SHARES_H
#define BROKER_BACKUP_CHECKPOINT_SHARES_H

#include "broker/services/checkpoint/checkpoint.h"

struct coordinators;

/* On the control loop, with the share coordinators paused. It adds nothing before CAIRN_BACKUP. */
void checkpoint_add_shares(const struct coordinators *coordinators, const struct image *image,
                           struct tier_checkpoint *state);

#endif
