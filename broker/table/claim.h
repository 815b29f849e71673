/*
 * claim.h - renews the claim of metadata/table_claim.h, and says whether a table's files may be deleted.
 *
 * The broker that deletes dropped tables does this. Once a period it VISITS the store: it writes the
 * metadata's claim as an empty object, lists all claims, and deletes the earlier ones. Two copies of a
 * cluster that write at once list afterwards, so at least one sees the other. Then it asks the controller for
 * the next claim.
 *
 * A copy that has only just been made has the newest claim. So a broker renews a claim from before its own
 * start only after three periods in which nobody else has.
 *
 * OWNER: struct tables. THREAD: the control loop; the job has `visit` to itself.
 */
#ifndef BROKER_TABLE_CLAIM_H
#define BROKER_TABLE_CLAIM_H

#include "broker/metadata/table_claim.h"
#include "broker/metadata/tables.h"
#include "common/store.h"
#include "common/timers.h"

#define TABLE_CLAIMS_FOLDER "_claims/"

struct tables;

struct claim_visit {
    struct store *store;
    char folder[STORE_KEY_MAX]; /* It ends with a slash. */
    struct table_claim claim;   /* The metadata's. It is all zero if the visit only lists. */
    int64_t begun_ms;

    /* The result: */
    enum err err;
    struct buf why;
    bool has_own, has_foreign;
    uint64_t others_sum;      /* It changes with each claim of another generation. */
    int64_t others_period_ms; /* The longest among those. 0: there are none. */
};

struct claimer { /* Times are monotonic. */
    struct timer timer;
    struct job job;
    struct claim_visit visit;
    bool is_needed; /* This broker has to visit the store. */
    bool is_busy;   /* It waits for the job or for the controller. */

    struct table_claim seen; /* The last claim that a visit has found to be the newest... */
    int64_t seen_ms;         /* ...and when the first such visit ended. */
    uint64_t others_sum;
    int64_t others_ms;      /* When the first visit with that sum ended. -1: there was no visit. */
    int64_t quiet_until_ms; /* Until then the last visit shows that no other generation is renewed. */
    bool has_live_other;

    char *trouble; /* Why the last visit has failed, or NULL. */
    int64_t trouble_ms;
};

int64_t claim_period_ms(const struct tables *tables); /* For the next claim. */

/* After each review of the metadata. `is_needed`: it has a table that needs the claim, or a look at others.
 */
void claim_refresh(struct tables *tables, bool is_needed);
/* Returns false if the files have to stay for the time being. `why` may be NULL. */
bool claim_allows_deleting(const struct tables *tables, const struct table_record *record, struct buf *why);

void claim_free(struct claimer *claimer);
void claim_check(const struct tables *tables);

#endif
