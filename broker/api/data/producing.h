/*
 * producing.h - what the three files of Produce share.
 *
 * THE WAY OF A BATCH. It may have to wait at each of these places, in this order:
 *
 *     produce_line.c     for the next round of the shards, if there are several
 *     produce_review.c   for a helper, if its records take long to look at; then in line again
 *     txn_guard.c        for the coordinator, if it is the first of a transaction
 *     produce.c          appended, for the replicas
 *
 * Wherever it waits, what its client has sent later for that partition does not pass it.
 */
#ifndef BROKER_API_DATA_PRODUCING_H
#define BROKER_API_DATA_PRODUCING_H

#include "broker/api/api.h"

struct reviewing {    /* A batch whose records are looked at before it is appended. */
    struct job job;   /* First. */
    struct list link; /* In node->reviews. */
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

static inline struct node *producing_node(const struct producing *producing)
{
    return producing->request->server->owner;
}

/* ---- produce.c ---- */

struct partition *produced_partition(const struct produced *produced); /* NULL: it is not here any more. */
void produced_resume(struct produced *produced);                       /* It has waited, and goes on. */
/* These two are for any shard. The first says whether the second would come too early. */
bool produced_needs_guard(const struct produced *produced, const struct partition *partition);
int16_t produced_write(const struct produced *produced, struct partition *partition,
                       struct append_result *appended);
void produced_conclude(struct produced *produced, struct partition *partition, int16_t error,
                       const struct append_result *appended); /* What the node has to do after that. */
/* Something of it waits no more, or all has been handed in. It may be answered, and gone, afterwards. */
void producing_go_on(struct producing *producing);

/* ---- produce_review.c ---- */

bool reviewing_is_needless(const struct produced *produced, const struct partition *partition);
void reviewing_begin(struct produced *produced, const struct partition *partition); /* If it needs one. */
/* On that shard. true: its records have been looked at, or need not be. */
bool reviewing_is_quick(const struct produced *produced, int shard);
void reviewing_hand_over(struct produced *produced);
bool reviewing_withdraw(struct produced *produced); /* false: it does not wait for a helper to be free. */

/* ---- produce_line.c ---- */

bool line_is_for(const struct request *request);
void line_join(struct produced *produced);
void line_call_back(struct producing *producing); /* Those `behind` it. */
void line_keep_short(struct node *node);

#endif
