/*
 * fence.h - whether this broker may write to the store and delete in it, by the claims of
 * metadata/tier_claim.h.
 *
 * Every broker lists the claims once a period, and one broker makes the next claim. Each listing sets the
 * state:
 *
 *   - OWN: the store has the metadata's claim, or the one before.
 *   - UNSURE: it has a later one, as the metadata may lag. If that lasts, OTHER_COPY.
 *   - OTHER_STORE: it has neither.
 *   - UNSURE: the metadata has no claim, until claim 0 is committed.
 *
 * A generation of a release without claims belongs to another copy if its checkpoints are ahead of the
 * metadata.
 *
 * A LEASE protects a running cluster from a snapshot of its disks, which has the present claim. A process
 * deletes nothing until it has seen a claim that was made after its start. It makes that claim itself only if
 * the present one was released by a shutdown, or has not been renewed for three periods.
 *
 * A copy that runs while the original is stopped gets the lease. Only HOLDS (policies/store_holds.h)
 * protect that original.
 *
 * A SHUTDOWN may stop the controllers before every broker has the last claim. If that claim's seal shows that
 * this cluster made it, a stopping broker still writes its last uploads and checkpoints. It deletes nothing.
 *
 * OTHER_COPY ends when the other copy has made no claim for long: this cluster then takes a new generation,
 * and only reads the old one. That is safe even if the other copy comes back.
 *
 * OWNER: struct remote_store. THREAD: the control loop.
 */
#ifndef BROKER_REMOTE_FENCE_H
#define BROKER_REMOTE_FENCE_H

#include "broker/services/remote/claims.h"
#include "common/timers.h"

struct remote_store;

enum fence_state { FENCE_UNSURE, FENCE_OWN, FENCE_OTHER_COPY, FENCE_OTHER_STORE };

struct fence_view { /* What this process knows of one generation. Times are monotonic. */
    uint64_t generation;
    enum fence_state state;
    bool has_lease;
    bool only_lags;             /* The last listing had unknown claims, and this cluster made them. */
    bool has_compared;          /* The checkpoints in the store were found to be of this metadata. */
    int64_t first_number;       /* Of the metadata's claim when this process began to watch it. */
    struct tier_claim claim;    /* The metadata's. */
    int64_t claim_ms;           /* Since when the metadata has it. */
    struct tier_claim proposed; /* The last claim that this process has drawn. */
    bool must_write;            /* The next visit writes the metadata's claim, or the proposed claim 0. */
    enum claim_match match;     /* Of the last listing that succeeded. */
    struct tier_claim found;    /* The listed claim that gave that result. */
    int64_t found_ms;           /* Since when the listings and the metadata have not changed. */
    int64_t listed_ms;          /* When that listing began. */
    int64_t due_ms;             /* Of the next visit. */
    bool has_changes;           /* Segments or brokers have changed since the claim was made. */

    uint64_t inherited_sum; /* See struct claims_visit. */
    int64_t inherited_ms;   /* Since when the listings give that sum. */
    bool inherited_is_idle, inherited_is_live;
};

struct fence {
    struct timer tick;
    struct fence_view view;
    bool is_visiting, is_asking, has_released;
    bool awaits_upgrade; /* A node runs a release without claims, so none is made yet. */
    struct buf problem;  /* Ends with a NUL, or is empty. */

    /* The job's, while it is visiting: */
    struct claims_visit visit;
    struct tier_claim visit_claim; /* The metadata's when the visit began. */
    bool visit_searches;           /* It looks for the cluster's segments, if there are any. */
};

void fence_refresh(struct remote_store *remote); /* The generation or the claim may have changed. */
bool fence_may_write(const struct remote_store *remote);
bool fence_has_lease(const struct remote_store *remote);  /* Local segments may be deleted. */
bool fence_may_delete(const struct remote_store *remote); /* Objects may be deleted. */
bool fence_made_claim(const struct remote_store *remote); /* This broker has made the metadata's claim. */
/* For a shutdown: lets the next process go on without waiting for the lease. Call it until it returns true.
 */
bool fence_release(struct remote_store *remote);
void fence_free(struct remote_store *remote);
void fence_check(const struct remote_store *remote);

#endif
