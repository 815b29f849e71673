/*
 * unclean_client.h - the producer, the consumer and the admin client of unclean.h, in one process.
 *
 * Each has one request in flight at most, and may send the next when the process's timer fires.
 */
#ifndef TESTS_SIM_UNCLEAN_CLIENT_H
#define TESTS_SIM_UNCLEAN_CLIENT_H

#include "tests/sim/replica/unclean.h"

enum { UNCLEAN_CALL_MS = 2000 };

struct unclean_producer {
    bool is_waiting, is_idempotent;
    int64_t id;
    int16_t epoch;
    int32_t sequence;
    int32_t node;              /* Where the last request went. */
    const struct branch *last; /* The last acknowledged batch of this producer epoch, if it is known. */
    int written;               /* The number of batches so far. */
    int tries;                 /* Of the current batch. */
    struct buf batch;          /* It is empty once it is acknowledged. */
};

struct unclean_consumer {
    bool is_waiting;
    bool validates;    /* It asks each new leader by OffsetForLeaderEpoch, and not within its fetches. */
    bool needs_reset;  /* Its position is out of range. */
    int32_t epoch;     /* The leader epoch of its last request. */
    int32_t validated; /* The leader epoch in which its position was last validated. */
    int64_t asked_us;  /* Its last fetch. */
    int64_t position;
    const struct branch *last; /* What it read before its position; NULL: nothing. */
    int64_t paused_until_ms;
};

enum unclean_policy { UNCLEAN_ALWAYS, UNCLEAN_BY_CONFIG, UNCLEAN_BY_REQUEST, UNCLEAN_POLICIES };

struct unclean_admin {
    bool is_waiting, has_created;
    bool has_enabled; /* Its last config change, whatever became of that, set the config to true. */
    bool is_in_doubt; /* A request that allows an election may still arrive, or arrive again. */
    enum unclean_policy policy;
    int64_t asked_ms;
};

struct unclean_client {
    struct client client; /* First. */
    struct unclean *truth;
    struct timer step;
    bool is_refreshing;
    int32_t leader, epoch; /* By its metadata. */
    struct unclean_producer producer;
    struct unclean_consumer consumer;
    struct unclean_admin admin;
};

void unclean_consume(struct unclean_client *self, struct arena *arena);
void unclean_administer(struct unclean_client *self, struct arena *arena);

#endif
