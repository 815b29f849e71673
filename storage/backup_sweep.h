/*
 * backup_sweep.h - compares a partition's objects with its backup, and deletes those that it does not list.
 *
 * The caller is the leader, has every state of earlier leader epochs, and has no upload under way. So an
 * object that the state does not list never will be listed, unless it is of a later leader epoch.
 *
 * THREAD: blocks on the store, so it runs in a job.
 */
#ifndef STORAGE_BACKUP_SWEEP_H
#define STORAGE_BACKUP_SWEEP_H

#include "common/backup_state.h"
#include "storage/tier.h"

struct backup_sweep {
    struct backup_state state;
    const uint64_t *generations; /* The cluster's own, and those whose objects it may delete. */
    int generation_count;
    int32_t leader_epoch;
    bool removes;          /* Otherwise it only looks for the listed objects... */
    int64_t removes_below; /* ...and deletes those of its own generation that begin before this offset. */

    int64_t removed; /* The result. */
};

/* An error of tier_is_loss(): a listed object is missing or too short, and nothing was deleted. */
NODISCARD enum err backup_sweep(struct tier_access *access, struct backup_sweep *sweep);

#endif
