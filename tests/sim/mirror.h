/*
 * mirror.h - what must hold for the partitions that are mirrored from the source of source.h (L1, L2, L3).
 *
 * The log of such a partition has three parts: the source's batches, the abort markers of the promotion, and
 * what was produced afterwards. The first two are checked here. The third is a history like any other.
 *
 * WHAT DIFFERS in the first two parts. The leader writes in the source's epochs, and its own epoch may rise
 * by more than one. A cut by the mirror lowers the high watermark, or raises it to the source's start offset,
 * and a replica that has not followed the cut may be elected. So from a cut until a leader has heard from all
 * of its ISR again, only what is below the cut counts as committed.
 */
#ifndef TESTS_SIM_MIRROR_H
#define TESTS_SIM_MIRROR_H

#include "tests/sim/source.h"

/* ---- mirror_truth.c ---- */

void mirror_begin(struct world *world); /* Both do nothing if the plan has no mirror. */
void mirror_end(struct world *world);
void mirror_allow_truncation(struct world *world); /* The setting may be in force from now on. */
bool mirror_may_truncate(const struct world *world);

/* Checks the first two parts below the high watermark. true: some of the third is below it too. */
bool mirror_watch(struct world *world, const struct machine *machine, const struct partition *partition,
                  struct history *history);
bool mirror_cut_is_pending(const struct world *world, const struct history *history);
/* The first leader epoch of the third part; 0: the topic was never mirrored; INT32_MAX: it still is. */
int32_t mirror_own_epoch(const struct world *world, const char *topic);
/* Do all replicas have all that the source has? If so, it is checked in full. */
bool mirror_has_caught_up(struct world *world, const struct source_partition *source, struct buf *why);
/* Do all replicas have the same log? If so, it is checked in full. */
bool mirror_replicas_agree(struct world *world, const struct source_partition *source, struct buf *why);

/* ---- clients ---- */

extern const struct role mirror_admin_role, mirror_writer_role;

#endif
