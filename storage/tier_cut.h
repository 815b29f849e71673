/*
 * tier_cut.h - a partition's remote segments as a restored cluster takes them over.
 *
 * THE RULE. Every uploaded record stays. A transaction stays committed only if its marker's timestamp is
 * below the cut. All markers of a transaction have the same timestamp, so each partition decides alike.
 *
 * Objects never change. So the list ends before the first record of a transaction that has to be aborted, and
 * the rest, the TAIL, is copied into a local log with abort markers.
 *
 * LOST OBJECTS. A list cannot have a hole. So it also ends before a segment that lacks an object, and what is
 * left of the later segments is copied too, at its offsets. A transaction that is open where records are lost
 * is aborted, as its marker may be among them.
 *
 * THREAD: blocks on the store, so it runs in a command.
 */
#ifndef STORAGE_TIER_CUT_H
#define STORAGE_TIER_CUT_H

#include "storage/tier_end.h"
#include "storage/tier_survey.h"

enum tier_loss_kind { LOSS_OLDEST, LOSS_MIDDLE, LOSS_NEWEST, LOSS_INDEX };

struct tier_loss {
    enum tier_loss_kind kind;      /* LOSS_INDEX costs no record. */
    int64_t from, to;              /* Offsets. */
    struct surveyed_segment cause; /* The newest segment among them; all zero: no index names it. */
};

/* Each lists consecutive segments. One whose head has index_size 0 is a single segment without its index. */
typedef VEC(struct tier_state) tier_runs;

struct tier_cut {
    int64_t cut_ms;
    int64_t producers_kept_ms; /* producer.id.expiration.ms of the uploads; 0: not known. */
    bool after_gaps; /* The partition begins after its last incomplete segment, so that less is copied. */
    struct tier_survey survey; /* Its generations are the caller's. */
    /* The result: */
    struct tier_state kept; /* For the metadata. */
    struct tier_state tail; /* Lists the segments after those; all zero: there are none. */
    tier_runs later;        /* What is copied after the tail, from the first incomplete segment on. */
    int64_t end;            /* Of the last segment that is restored. */
    bool lacks_markers;     /* The newest segments are lost, and may have had parts of transactions. */
    VEC(struct tier_loss) losses;
};

/* For access->state. No result lists a missing object. Free the cut in any case. */
NODISCARD enum err tier_plan_cut(struct tier_access *access, struct tier_cut *cut);
void tier_cut_free(struct tier_cut *cut);

typedef VEC(int64_t) producer_list;

struct tier_tail {
    struct tier_state kept;
    int64_t cut_ms;
    int32_t leader_epoch;     /* For the markers that are appended; above all in the segments. */
    tier_runs later;          /* Borrowed. */
    producer_list committing; /* Borrowed. Transactions of these that stay open are committed instead. */
    bool is_backup; /* Nothing is kept in the store, and each run counts only from its `start` on. */
    const struct tier_end *end; /* Of a restore to a time, which lacks no object; otherwise NULL. */
    /* The result: */
    int64_t aborted;  /* Transactions. */
    bool local_fault; /* The error is of the log, not of the store. */
};

/*
 * access->state is the `tail` of a cut. The log is empty, or has what an interrupted call has copied of a
 * backup without gaps. The result is the same on every replica.
 */
NODISCARD enum err tier_copy_tail(struct tier_access *access, struct tier_tail *tail, struct plog *log);

#endif
