/*
 * tier_cut.h - a partition's remote segments as a restored cluster takes them over.
 *
 * THE RULE. Every uploaded record stays. A transaction stays committed only if its marker's timestamp is
 * below the cut. All markers of a transaction have the same timestamp, so each partition decides alike.
 *
 * Objects never change. So the list ends before the first record of a transaction that has to be aborted, and
 * the rest, the TAIL, is copied into a local log with abort markers.
 *
 * THREAD: blocks on the store, so it runs in a command.
 */
#ifndef STORAGE_TIER_CUT_H
#define STORAGE_TIER_CUT_H

#include "storage/tier.h"

struct tier_cut {
    int64_t cut_ms;
    int64_t producers_kept_ms; /* producer.id.expiration.ms of the uploads; 0: not known. */
    /* The result: */
    struct tier_state kept; /* For the metadata. */
    struct tier_state tail; /* Lists the segments after those; all zero: there are none. */
    int64_t unreachable;    /* Objects that are left out because a later segment is missing. */
};

/* For access->state. Its oldest segments may have been deleted since; neither result lists a missing one. */
NODISCARD enum err tier_plan_cut(struct tier_access *access, struct tier_cut *cut);

struct tier_tail {
    struct tier_state kept;
    int64_t cut_ms;
    int32_t leader_epoch; /* For the markers that are appended; above all in the segments. */
    /* The result: */
    int64_t aborted;  /* Transactions. */
    bool local_fault; /* The error is of the log, not of the store. */
};

/* access->state is the `tail` of a cut, and the log is empty. The result is the same on every replica. */
NODISCARD enum err tier_copy_tail(struct tier_access *access, struct tier_tail *tail, struct plog *log);

#endif
