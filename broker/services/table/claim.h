/*
 * claim.h - renews the claim of metadata/table_claim.h, and says whether a table may be written or deleted.
 *
 * A broker VISITS the store: it writes the metadata's claim as an empty object, lists all claims, and deletes
 * the earlier ones. Two copies of a cluster that write at once list afterwards, so at least one sees the
 * other. Then it asks the controller for the next claim. The broker with the lowest id does so once a period,
 * any other if that is late, and all of them at once for a broker that has started.
 *
 * A copy that has only just been made has the newest claim. So a broker renews a claim from before its own
 * start only after three periods in which nobody else has.
 *
 * The copy that starts first keeps the tables, and it need not be the original. So a cluster that gives them
 * up leaves its lost claim in the store. While that is there, the generation is SHARED, and the other copy
 * deletes no file of its tables (objects.h).
 *
 * Before it drops an inherited table, a broker WATCHES the store. The other generations have to be quiet for
 * ten periods, which is longer than a restart takes.
 *
 * OWNER: struct tables. THREAD: the control loop; the job has `visit` to itself.
 */
#ifndef BROKER_TABLE_CLAIM_H
#define BROKER_TABLE_CLAIM_H

#include "broker/services/table/objects.h"
#include "common/timers.h"

#define TABLE_CLAIMS_FOLDER "_claims/"

struct tables;

struct claim_visit {
    struct store_visit base;
    struct claim_place place;
    bool renews;             /* false: it only lists. */
    struct table_claim lost; /* It is written first, unless it is all zero. */

    /* The result: */
    bool has_own, has_foreign;
    uint64_t others_sum;      /* It changes with each claim of another generation. */
    int64_t others_period_ms; /* The longest among those. 0: there are none. */
    bool is_compared;         /* The controller is asked to renew the claim, or to give it up. */
};

struct claim_watch {
    bool is_on, has_begun;
    uint64_t sum;     /* Of its first visit... */
    int64_t begun_ms; /* ...and when that ended. */
    bool has_live_other;
    int64_t quiet_until_ms; /* Until then the last visit shows that no other generation is renewed. */
};

struct claimer { /* Times are monotonic. */
    struct timer timer;
    struct claim_visit visit;
    bool renews;  /* The cluster has a claim, on this broker's store. */
    bool is_busy; /* It waits for the job or for the controller. */

    struct table_claim claim; /* The metadata's... */
    int64_t claim_ms;         /* ...and since when. */
    bool has_hurried;         /* A visit has been made for it because a broker has started. */
    int64_t seen_ms;          /* Since when all visits have found it to be the newest, or -1. */
    int64_t made_number;      /* Of the last claim that was made at this broker's request. */

    struct table_claim lost; /* The metadata's, if it belongs in this broker's store. */
    int64_t lost_ms;         /* When the cluster gave its tables up at this broker's request, or 0. */

    struct claim_watch watch;
    char *trouble; /* Why the last visit has failed, or NULL. */
    int64_t trouble_ms;
};

enum claim_verdict {
    CLAIM_ALLOWS,
    CLAIM_WAITS,
    CLAIM_FAILS,  /* See the claimer's `trouble`. */
    CLAIM_FORBIDS /* The drop has to be cancelled. */
};

int64_t claim_period_ms(const struct tables *tables); /* For the next claim. */

/* After the metadata has changed. `watches`: this broker has files of an inherited table to delete. */
void claim_refresh(struct tables *tables, bool watches);
enum claim_verdict claim_verdict_on(const struct tables *tables, const struct table_record *record);

void claim_locate(const struct tables *tables, struct claim_place *place);

void claim_free(struct claimer *claimer);
void claim_check(const struct tables *tables);

#endif
