/*
 * mirror.h - what must hold for the partitions that are mirrored from the source of source.h (L1 to L6).
 *
 * The log of such a partition has three parts: the source's batches, the abort markers of the promotion, and
 * what was produced afterwards. The first two are checked here. The third is a history like any other.
 *
 * WHAT DIFFERS in the first two parts. The leader writes in the source's epochs, and its own epoch may rise
 * by more than one. A cut by the mirror lowers the high watermark, or raises it to the source's start offset,
 * and a replica that has not followed the cut may be elected. So from a cut until a leader has heard from all
 * of its ISR again, only what is below the cut counts as committed.
 *
 *   L1  a replica's committed batches are the source's at the same offsets, from one history and with no
 *       gaps but the source's; byte for byte, unless the log cleaner here has removed records. The mirror's
 *       own markers are only in the source's gaps. A partition is cut, stops or moves its start only for a
 *       reason at the source. Once it has caught up, it has the source's transaction outcomes and last value
 *       of each key. Before a cut, the checkpoints come down to where the log will end
 *   L2  after a promotion no transaction of the source is open; after a planned one the log is the source's,
 *       and no record that the source has was aborted
 *   L5  a read_committed consumer, and the remote store, get the source's batches without a gap, none of an
 *       open transaction, and each with the outcome that the source or a forced promotion gave it
 *
 * In `a` seeds the mirror runs beside the other load, and its topics take part in tiered storage, retention,
 * compaction and reassignment. With `promotion` they are promoted during the faults, and a group and a
 * transactional producer go on here; without it, after the faults. P15 includes that a mirror catches up and
 * that its promotion ends.
 */
#ifndef TESTS_SIM_MIRROR_H
#define TESTS_SIM_MIRROR_H

#include "tests/sim/mirror/source.h"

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

/* Does a leader of this epoch append the source's batches? */
bool mirror_copies_in(const struct world *world, const char *topic, int32_t leader_epoch);

struct mirror_extent {   /* Of the first part. */
    int64_t highest_end; /* That any replica has had. */
    int64_t copied_end;  /* Where the second part begins; INT64_MAX: nothing is committed there yet. */
    int64_t own_start;   /* The same, after the markers with which a forced promotion aborts transactions. */
    bool was_cut;
};
struct mirror_extent mirror_extent(const struct world *world, const struct source_partition *source);

struct mirror_read { /* A batch that a read_committed consumer gets, or that is in the remote store. */
    const char *who;
    int64_t from; /* It is the first one from this offset on. */
    const struct record_batch *batch;
    bool hidden;      /* Its transaction is listed as aborted. */
    bool skips_empty; /* It begins a response, which leaves out empty batches before it: read_empty.c. */
};
/* false: the batch is not of the first two parts of a mirrored partition, and was not checked. */
bool mirror_check_read(const struct world *world, struct place place, const struct mirror_read *read);
/* Until the promotion only the source's start offset deletes records. false: retention has to justify it. */
bool mirror_check_start(const struct world *world, struct place place, int64_t start);

/* ---- clients ---- */

extern const struct role mirror_admin_role, mirror_writer_role, mirror_consumer_role, mirror_txns_role;
const struct role *mirror_role(const struct machine *machine); /* NULL: it has another client. */

/* NULL: it is not created here yet. */
const struct meta_partition *mirror_partition(const struct world *world,
                                              const struct source_partition *source);
/* The latest broker that has led the key's partition of that topic; 0: none. */
int32_t mirror_coordinator(const struct world *world, const char *internal_topic, struct str key);
/* L3: a producer here was told that this batch is at `offset`. */
void mirror_acknowledged(struct world *world, struct place place, int64_t offset, const struct buf *bytes);

/* ---- last_values.c ---- */

/* For a replica that has the source's present history up to its end. */
void last_values_check(const struct machine *machine, struct plog *log,
                       const struct source_partition *source);

/* ---- final_gap.c ---- */

/* `end` is a replica's log end offset, which mirror_extent() does not include yet. */
void final_gap_check(const struct world *world, const struct source_partition *source, int64_t end,
                     const struct mirrored_topic *topic);

#endif
