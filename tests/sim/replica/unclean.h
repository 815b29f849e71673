/*
 * unclean.h - a partition whose unclean elections lose committed records, and what must still hold (U1 to
 * U5).
 *
 * WHY. The other checkers know one history for each partition. This one's is a tree: each batch that a leader
 * appends has the last batch of that leader's log as its parent, and a branch is a batch with its ancestors.
 * A batch counts as committed once a client was told so.
 *
 * The topic has the seed's configs and faults, a client of its own (unclean_client.h), and no struct history.
 * For truth_end() and truth_batch() its history is the branch of its latest leader.
 *
 * The topic is u0, and needs three brokers. Its followers are isolated while records are committed, and then
 * its ISR is. The election is allowed from the start, by a config change, or by ElectLeaders. It has no
 * transactions or groups.
 */
#ifndef TESTS_SIM_UNCLEAN_H
#define TESTS_SIM_UNCLEAN_H

#include "tests/sim/client.h"

#define UNCLEAN_TOPIC "u0"

struct branch {
    struct committed batch;      /* The last one. */
    const struct branch *parent; /* NULL: the leader had no earlier records. */
    uint32_t key;                /* The checksum of the key that all of its records have. */
};

struct unclean_epoch {
    int32_t leader;  /* By the committed metadata. 0: that is not known yet; -1: there is none. */
    bool is_unclean; /* The leader was neither in the ISR nor eligible. */
    bool has_begun;  /* The leader was seen with its log, so the rest is known. */
    bool is_checked;
    int64_t begin, end;             /* The leader's log end offset at first, and now. */
    const struct branch *tip;       /* The leader's log. */
    int64_t watermark;              /* The leader's, as last seen. */
    const struct branch *committed; /* The longest that a client was told of in this epoch. */
};

struct unclean_replica { /* As of its node's last iteration. */
    const struct plog *log;
    uint64_t number;
    uint32_t changes;
    int32_t epoch;
    int64_t end;
    const struct branch *tip;
    int64_t watermark;
    int64_t committed_end; /* Of its last batch below that. Compaction can leave a gap in between. */
};

struct unclean {
    struct world *world;
    struct place place;
    VEC(struct branch *) branches;
    VEC(struct unclean_epoch *) epochs;
    struct unclean_replica replicas[MACHINES_MAX + 1];
    int64_t highest_start; /* Of any replica's log: records below it were deleted, or are in the store. */
    int64_t expired_end;   /* The highest start that retention has rightly given a log. */
    int replica_count, min_isr;
    bool may_be_enabled; /* By the client's requests, unclean.leader.election.enable may be true. */
    bool may_be_asked;   /* Its ElectLeaders request may still take effect. */
    bool has_lost;       /* An election has lost committed records. */

    /* The outage that unclean_outage.c is causing. */
    struct timer step;
    enum { OUTAGE_NONE, OUTAGE_FOLLOWERS, OUTAGE_ISR } outage;
    struct id_list isolated;
    int64_t outage_until_us;
    int64_t lacked_offset; /* The isolated followers do not have this one. */
};

/* ---- unclean_truth.c ---- */

void unclean_begin(struct world *world);
void unclean_end(struct world *world);
bool unclean_is_at(const struct world *world, struct place place);
const struct meta_partition *unclean_state(const struct unclean *unclean); /* NULL: it is not created yet. */
struct unclean_epoch *unclean_epoch(struct unclean *unclean, int32_t epoch);
const struct unclean_epoch *unclean_latest(struct unclean *unclean); /* That has begun, if any has. */
const struct committed *unclean_batch(struct unclean *unclean, int64_t offset); /* Of that epoch, or NULL. */

const struct branch *branch_at(const struct branch *tip, int64_t offset); /* NULL: it has no batch there. */
bool branch_has(const struct branch *tip, const struct branch *part);
/* The branch that ends in this batch, which `who` has. NULL: compaction has left no record in it. */
const struct branch *unclean_identify(const struct unclean *unclean, const struct record_batch *batch,
                                      const char *who);
/* May the offsets from `from` up to the last batch of `branch` be missing? */
bool unclean_may_skip(const struct unclean *unclean, const struct branch *branch, int64_t from);

/* The record is committed, and not applied. */
void unclean_note_partition(const struct world *world, const struct meta_partition *next);
void unclean_note_leader(const struct machine *machine, const struct partition *partition);
void unclean_appended(const struct machine *machine, const struct record_batch *batch);
void unclean_watch(const struct machine *machine, const struct partition *partition);
void unclean_restart(const struct world *world, const struct machine *machine);
void unclean_committed(struct unclean *unclean, int32_t epoch, const struct branch *branch);
/* A replica has this batch after the cluster has recovered. */
void unclean_check_final(struct unclean *unclean, const struct record_batch *batch, const char *who);

/* ---- unclean_outage.c ---- */

void unclean_outages_begin(struct unclean *unclean);
bool unclean_ending(struct world *world); /* Causes one more outage. false: the seed has none. */

/* ---- unclean_client.c ---- */

extern const struct role unclean_role;

#endif
