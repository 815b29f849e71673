/*
 * tier_expiry.h - how much of a tiered partition may be deleted (O4, O5).
 *
 * The limits are computed from the plan's broker configs, the committed topic configs, the DeleteRecords
 * requests that clients sent, the batches on the disks and the machines' clocks. They go by batches, so they
 * hold for any size of segments. They never decrease, because a deletion may take effect long after it was
 * due.
 *
 * A node may go by any configs from those that it had applied when it was last seen to the latest ones.
 */
#ifndef TESTS_SIM_TIER_EXPIRY_H
#define TESTS_SIM_TIER_EXPIRY_H

#include "tests/sim/truth.h"

struct tier_expiry; /* Of one partition. */

struct tier_expiry *tier_expiry_new(const struct world *world, struct place place);
void tier_expiry_free(struct tier_expiry *expiry);

void tier_expiry_on_config(struct tier_expiry *expiry); /* A change is committed, and not applied yet. */
/* A client has asked for the records below `offset` to be deleted. */
void tier_expiry_permit(struct tier_expiry *expiry, int64_t offset);
/* An unclean election may have lost the batches from `offset` on. */
void tier_expiry_truncate(struct tier_expiry *expiry, int64_t offset);
/* After each iteration of the replica's node. */
void tier_expiry_watch(struct tier_expiry *expiry, const struct machine *machine,
                       const struct partition *partition);

/* May the records below `offset` be deleted without having been uploaded? */
bool tier_expiry_may_skip_upload(const struct tier_expiry *expiry, int64_t offset);
void tier_expiry_check_start(const struct tier_expiry *expiry, int64_t start);                 /* O4 */
void tier_expiry_check_local(const struct tier_expiry *expiry, const struct machine *machine); /* O5 */

#endif
