/*
 * replication.h - what this broker asks of other nodes for its replicas: followers fetch from their
 * leaders, leaders propose ISR changes, and corrupt batches are fetched again.
 *
 * OWNER: an event loop. Each has one.
 */
#ifndef BROKER_REPLICATION_REPLICATION_H
#define BROKER_REPLICATION_REPLICATION_H

#include "broker/core/cluster/view.h"
#include "broker/core/replica/replicas.h"

/* What has rotted on disk is replaced here, one place at a time: see mend.c. */
struct mender {
    struct timer timer; /* Looks what is to be done. */
    bool busy;
    struct uuid topic_id; /* The partition in hand... */
    int32_t index;
    uint64_t number;
    struct rot rot;
    struct id_list asked; /* ...and whom it was asked of; the last one is `source`. */
    int32_t source;
    bool unfit; /* Somebody had good records there, but not the same. */
};

enum { MISSED_LEADERS = 64 };

struct replication {
    struct runtime *runtime;
    struct cluster_view *view;
    struct peers *peers;
    struct replicas *replicas;
    struct loop *loop;       /* A data loop's has fetchers only, for the partitions that it owns. */
    struct quorum *quorum;   /* For its connection to the controller. */
    struct map fetchers;     /* Leader's id and a number -> struct fetcher. */
    int64_t missed_until_ms; /* No fetcher misses its leader after this. Atomic. */
    int64_t leaders_missed_until_ms[MISSED_LEADERS]; /* The same by the leader's id, modulo. Atomic. */
    int64_t queued_ms, tried_ms; /* Of the fetcher that has waited longest for the throttle. Atomic. */
    struct mender mender;
};

/* ---- fetcher.c ---- */
void fetcher_on_role(struct replication *replication, struct partition *partition);
void fetchers_configure(struct replication *replication); /* num.replica.fetchers may have changed. */
void fetchers_free(struct replication *replication);
/*
 * Is it likely that this leader is gone, and the controller about to say so? This node followed it, has lost
 * the connection and gets no other one. That is true for a quarter of a second at most, and not again before
 * the leader has answered. For any loop: it covers the fetchers of all loops.
 */
bool fetchers_miss(const struct replication *replication, int32_t leader_id);
bool fetchers_miss_any(const struct replication *replication);
void fetchers_readdress(struct replication *replication); /* Brokers may have moved. */
void fetcher_flushed(struct replicas *replicas, struct partition *partition);

/* ---- isr_report.c ---- */
void isr_report(struct replication *replication);

/* ---- mend.c ---- */
void mender_init(struct replication *replication);
void mender_on_rot(struct replication *replication);
void mender_free(struct replication *replication);

void replication_check(const struct replication *replication); /* Its invariants; see node_check(). */

#endif
