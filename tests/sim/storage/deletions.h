/*
 * deletions.h - which committed records may be gone, and whether each local deletion has a reason.
 *
 * The reasons are the plan's configs, the requests that clients have sent, the bytes on a disk and the clock
 * of its machine. A log start offset counts as an excuse for other checkers only after it has passed D1.
 * tier.h checks the start of a tiered topic, and mirror.h that of a mirrored one.
 *
 * DeleteRecords may name any committed offset, also inside a batch or an open transaction. Reassignments may
 * overlap. Topics whose offsets a transaction commits are not deleted.
 */
#ifndef TESTS_SIM_DELETIONS_H
#define TESTS_SIM_DELETIONS_H

#include "tests/sim/truth.h"

/* ---- for other checkers ---- */

/* Records below this offset may have expired, or a client has asked to delete them. */
int64_t deletions_start(const struct world *world, struct place place);
/* The largest offset that any client has sent in DeleteRecords for a partition of this name, or 0. */
int64_t deletions_requested(const struct world *world, struct place place);
/* When a client first sent one; now, if none has. */
int64_t deletions_first_request_us(const struct world *world, const struct history *history);
/* The record is below deletions_start(), compaction may have removed it, or its topic may be deleted. */
bool deletions_may_lack(const struct world *world, struct place place, int64_t offset);

/* ---- events ---- */

void deletions_begin(struct world *world);
void deletions_end(struct world *world);
void deletions_on_request(struct world *world, int16_t key, const void *request);
/* The record is committed, and brokers_image() does not have it yet. */
void deletions_on_metadata(struct world *world, const struct meta_record *record);
/* From here on, each directory that the machine renames for deletion is checked. */
void deletions_watch_disk(struct machine *machine);
/* Runs the product's retention, and checks what it has deleted. */
void deletions_retain(const struct machine *machine, struct partition *partition,
                      void (*retain)(struct partition *partition));
/* Call it after each event loop iteration, before the replica is compared with the history. */
void deletions_watch(const struct machine *machine, const struct partition *partition,
                     struct history *history);

#endif
