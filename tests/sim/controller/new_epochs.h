/*
 * new_epochs.h - the changes that must begin a leader epoch.
 *
 *   P18 a batch of metadata that removes a replica, or ends a topic's backup or tiering, begins a leader
 * epoch
 *
 * WHY. A broker that catches up by a snapshot does not see a change that was undone. Without a new epoch it
 * would keep what it knew of the replica, or go on from objects that are being deleted.
 */
#ifndef TESTS_SIM_NEW_EPOCHS_H
#define TESTS_SIM_NEW_EPOCHS_H

#include "broker/base/metadata/image.h"
#include "tests/sim/truth.h"

struct epoch_before {
    struct place place;
    int32_t leader_epoch;
    struct id_list replicas;
    bool is_backed_up, is_tiered;
};

struct epochs_before {
    VEC(struct epoch_before) partitions;
};

struct epochs_before new_epochs_note(const struct image *image);
void new_epochs_check(const struct world *world, struct epochs_before *before,
                      const struct image *image); /* It frees them. */

#endif
