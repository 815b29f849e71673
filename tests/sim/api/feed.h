/*
 * feed.h - records of the partitions that a client wants, from their leaders or a replica in its rack.
 *
 * Whatever comes must be committed, in order and without a gap.
 *
 * With follower-fetching there are three racks, and a consumer stays with a follower for 8 s or until an
 * error. P5, P11 and T2 hold there too.
 */
#ifndef TESTS_SIM_FEED_H
#define TESTS_SIM_FEED_H

#include "tests/sim/api/feed_session.h"

struct lane { /* Of a partition; stands first in what known->state points to. */
    struct known *known;
    int64_t next;  /* Offset to be read next; -1: it is not wanted now. */
    int32_t epoch; /* Of the leader that wrote the record before. */
    int64_t retry_ms;
    int32_t follower;          /* That the leader has redirected it to; 0: none. */
    int64_t follower_until_ms; /* When it returns to the leader. */
    int64_t passed_to;         /* The start offset that it last skipped to; 0: none. */
};

struct feed {
    struct client *client;
    bool fetching[MACHINES_MAX + 1]; /* From each node. */
    struct feed_session sessions[MACHINES_MAX + 1];
    bool committed_only;
    void (*on_batch)(struct feed *feed, struct lane *lane,
                     const struct record_batch *batch); /* May be NULL. */
};

void feed_turn(struct feed *feed); /* Asks each broker that is not being asked. */
struct lane *feed_find(const struct client *client, struct uuid topic_id, int32_t index);

#endif
