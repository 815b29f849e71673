/* tier_epochs.h - where a leader epoch ends in the remote segments. THREAD: as in tier.h. */
#ifndef STORAGE_TIER_EPOCHS_H
#define STORAGE_TIER_EPOCHS_H

#include "storage/tier.h"

/*
 * As epochs_end_of(), for an epoch before that of the last remote batch. The offset is at least the log start
 * offset. If the index that has it is lost, it is the end of that segment.
 */
NODISCARD enum err tier_find_epoch_end(struct tier_walk *walk, int32_t epoch, struct epoch_start *end);

#endif
