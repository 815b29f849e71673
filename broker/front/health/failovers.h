/*
 * failovers.h - what happened when a broker was fenced or shut down, read from the metadata records.
 *
 * The times are those of the records, so every node that has applied them has the same history. A node adds
 * one figure of its own: for how long it had heard nothing from the broker.
 *
 * PURE. OWNER: struct node_report. INVARIANTS: failovers_check().
 */
#ifndef BROKER_HEALTH_FAILOVERS_H
#define BROKER_HEALTH_FAILOVERS_H

#include "broker/base/metadata/image.h"
#include "common/vec.h"

enum { FAILOVERS_KEPT = 32 };

struct takeover {
    int32_t broker, partitions;
    int64_t at_ms; /* Of the last of them. */
};

struct failover { /* Times are since 1970; -1: it has not happened. */
    int32_t broker;
    int64_t offset; /* Of the batch with which it began. With `broker`, its identity on all nodes. */
    bool controlled;
    int64_t begin_ms, fenced_ms, returned_ms;
    int64_t silent_ms;  /* From its last sign of life until this node applied the fencing; -1: not known. */
    int32_t partitions; /* That it led: those of `takeovers`, and the offline ones. */
    int32_t offline;
    int32_t followed; /* ISRs that it left as a follower. */
    VEC(struct takeover) takeovers;
};

struct failovers {                        /* All zero at first. */
    struct failover list[FAILOVERS_KEPT]; /* A ring. */
    uint64_t count;                       /* In all. */
    struct map offline;                   /* Topic id and index -> the number of its failover, from 1. */
};

/* `image` does not have the record yet. Returns the failover if the record fences a broker that has failed.
 */
struct failover *failovers_on_record(struct failovers *failovers, const struct image *image,
                                     const struct meta_record *record, int64_t decided_ms);
void failovers_free(struct failovers *failovers);
void failovers_check(const struct failovers *failovers);

static inline size_t failovers_kept(const struct failovers *failovers)
{
    return failovers->count < FAILOVERS_KEPT ? (size_t)failovers->count : FAILOVERS_KEPT;
}

#endif
