/*
 * claims.h - the claims (metadata/tier_claim.h) as objects. Only their keys count:
 *
 *     CLUSTER/GENERATION/claims/CLAIM.NONCE
 *     CLUSTER/GENERATION/claims/CLAIM.NONCE.released   a broker has shut down while this was the newest
 *
 * The nonce lets any broker repeat a write without overwriting an object.
 *
 * THREAD: claims_visit() blocks on the store, so it runs in a job.
 */
#ifndef BROKER_REMOTE_CLAIMS_H
#define BROKER_REMOTE_CLAIMS_H

#include "broker/base/metadata/tier_claim.h"
#include "broker/services/checkpoint/checkpoint.h"
#include "storage/tier.h"

struct claims_visit {
    struct store_visit base;
    struct tier_place place;
    struct tier_generations generations;
    struct tier_claim write; /* Is written first, unless it is CLAIM_NONE. */
    uint64_t nonce;
    bool releases;
    bool watches_inherited;
    char newest_key[STORE_KEY_MAX]; /* Of the cluster's latest upload, to look for; empty: none. */
    VEC(int32_t) brokers;           /* Whose newest state checkpoints are read. */
    struct map deleted;             /* Its keys are the topic ids whose objects the metadata has given up. */

    /* The result: */
    VEC(struct checkpoint_partition) partitions; /* Of those checkpoints. */
    struct checkpoint_stamp stamp;               /* Of the one with the latest metadata. */
    uint64_t rounds;                             /* Grows while those brokers write checkpoints. */
    bool needs_deleted; /* They list a segment of one of those topics, and the store has it. */
    claim_list listed;
    struct tier_claim released;  /* The newest that is. */
    bool has_objects;            /* Of any of the generations. Known only with `newest_key`. */
    bool has_newest;             /* The store has `newest_key`. */
    uint64_t inherited_sum;      /* Changes with each claim on another generation. */
    int64_t inherited_period_ms; /* The longest among those claims; 0: there are none. */
};

/* "CLUSTER/GENERATION/claims/" and the claim, unless that is NULL. */
void claims_key(const struct claims_visit *visit, uint64_t generation, const struct tier_claim *claim,
                char key[STORE_KEY_MAX]);
/* Writes, lists, and deletes the claims that the written one has outdated. The job is `base.job`. */
void claims_visit(struct job *job);
/* Before the visit: has it read the checkpoints that claims_visit_is_ahead() compares. */
void claims_visit_compare(struct claims_visit *visit, const struct image *image);
/* Do the checkpoints that were read show a history that has gone further than this metadata? */
bool claims_visit_is_ahead(const struct claims_visit *visit, const struct image *image);
void claims_visit_free(struct claims_visit *visit);

#endif
