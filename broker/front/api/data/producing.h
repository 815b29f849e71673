/*
 * producing.h - what the files of Produce share.
 *
 * THE WAY OF A BATCH. It may have to wait at each of these places, in this order:
 *
 *     produce_review.c       for a helper, if its records take long to look at
 *     produce_validation.c   for the schema registry, if it names a schema id that this loop does not know
 *     produce_posted.c       for the loop that owns its partition, if that is another; the rest happens there
 *     txn_guard.c            for the coordinator, if it is the first of a transaction
 *     produce_append.c       appended, for the replicas
 *
 * Wherever it waits, what its client has sent later for that partition does not pass it.
 */
#ifndef BROKER_API_DATA_PRODUCING_H
#define BROKER_API_DATA_PRODUCING_H

#include "broker/front/api/common/txn_guard.h"
#include "broker/front/api/data/produce_api.h"

struct validating;

struct reviewing {    /* A batch whose records are looked at before it is appended. */
    struct job job;   /* First. */
    struct list link; /* In api->reviews. */
    enum { REVIEW_DUE, REVIEW_TOO_LONG, REVIEW_DONE } state;
    struct produced *produced;
    struct record_batch batch;
    struct review review;
    int64_t begin_ns;              /* When a helper got it. */
    struct validating *validating; /* NULL: its schema ids are not validated. */
};

struct posted_batch {        /* See produce_posted.c. */
    struct job job, timeout; /* Each goes to the owner and comes back. */
    struct produced *produced;
    struct produce_api *owner;
    int from;
    uint64_t pin, conn;
    int16_t error;
    /* The owner's. */
    int waits;
    int64_t newcomer;
    struct append_result *rejected; /* Owned. NULL: it was not. */
    /* The connection's loop's. */
    bool holds_close, timed_out, is_back;
};

struct produced {            /* One partition of a request. */
    struct commit_wait wait; /* First. */
    struct txn_guard guard;
    struct reviewing *reviewing; /* NULL: it needs none of that. */
    struct posted_batch *posted; /* NULL: its partition is on this loop. */
    struct producing *producing;
    const struct produce_request_partition *asked;
    struct produce_response_partition *result;
    struct uuid topic_id;
    int64_t producer_id; /* Of the written batch, whose bytes may be dropped while it waits. -1: none. */
    int32_t sequence;
    int16_t producer_epoch;
};

struct producing {
    struct request *request;
    struct produce_response *response;
    int waiting;
    int copied;                          /* Of those that wait, so many are in the log and being copied, */
    int reviews;                         /* and so many with helpers, or about to be. */
    int64_t unpacked;                    /* Bytes so far, other than by helpers. */
    const struct txn_guard *first_guard; /* NULL: none has asked a coordinator. */
    struct str user;                     /* Who pays for helpers, even if he has gone by then. */
    bool started;                        /* All partitions have been tried, or posted. */
    bool has_writer; /* Of the batches that were posted, one is of this transactional producer: */
    struct txn_producer_id writer;
    bool expired; /* It has waited too long, or the client is gone. */
    int32_t wait_count;
    struct produced *waits;
};

static inline struct produce_api *producing_api(const struct producing *producing)
{
    return produce_api_of(producing->request);
}

/* ---- produce_posted.c ---- */

/* For the connection's loop. With an `error` the owner only records that the batch was rejected. */
void produced_post(struct produced *produced, struct partition *partition, int16_t error);
void produced_post_timeout(struct produced *produced);

/* For the owner: one thing that it waited for has ended. After the last one it is posted back. */
void posted_batch_end_wait(struct produced *produced);

#endif
