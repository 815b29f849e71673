/*
 * producing.h - what the four files of Produce share.
 *
 * THE WAY OF A BATCH. It may have to wait at each of these places, in this order:
 *
 *     produce_line.c     for the next round of the shards, if there are several
 *     produce_review.c   for a helper, if its records take long to look at; then in line again
 *     txn_guard.c        for the coordinator, if it is the first of a transaction
 *     produce_append.c   appended, for the replicas
 *
 * Wherever it waits, what its client has sent later for that partition does not pass it.
 */
#ifndef BROKER_API_DATA_PRODUCING_H
#define BROKER_API_DATA_PRODUCING_H

#include "broker/api/common/txn_guard.h"
#include "broker/api/data/produce_api.h"
#include "broker/replica/replicas.h"

struct reviewing {    /* A batch whose records are looked at before it is appended. */
    struct job job;   /* First. */
    struct list link; /* In api->reviews. */
    enum { REVIEW_DUE, REVIEW_TOO_LONG, REVIEW_DONE } state;
    struct produced *produced;
    struct record_batch batch;
    struct review review;
    int64_t begin_ns; /* When a helper got it. */
};

struct produced {            /* One partition of a request. */
    struct commit_wait wait; /* First. */
    struct txn_guard guard;
    struct reviewing *reviewing; /* NULL: it needs none of that. */
    struct producing *producing;
    const struct produce_request_partition *asked;
    struct produce_response_partition *result;
    struct uuid topic_id;
};

struct producing {
    struct request *request;
    struct produce_response *response;
    int waiting;
    int copied;                          /* Of those that wait, so many are in the log and being copied... */
    int lined;                           /* ...so many are in line, or `behind` another request... */
    int reviews;                         /* ...and so many with helpers, or about to be. */
    struct list behind;                  /* What came later on the same connection, and waits for those. */
    int64_t unpacked;                    /* Bytes so far, other than by helpers. Shards add to it. */
    const struct txn_guard *first_guard; /* NULL: none has asked a coordinator. */
    struct str user;                     /* Who pays for helpers, even if he has gone by then. */
    bool lines_up;
    bool started; /* All partitions have been tried. */
    bool expired; /* It has waited too long, or the client is gone. */
    int32_t wait_count;
    struct produced *waits;
};

static inline struct produce_api *producing_api(const struct producing *producing)
{
    return produce_api_of(producing->request);
}

#endif
