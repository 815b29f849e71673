/* share_parts.h - what the files behind share.h and share_waits.h use of each other. */
#ifndef BROKER_SHARE_SHARE_PARTS_H
#define BROKER_SHARE_SHARE_PARTS_H

#include "broker/coordinators/share/share_waits.h"

/* The state of a run whose records have moved to share->waiting. share_settle() removes it. */
enum { SHARE_MOVED = -1 };

static inline bool share_is_finished(const struct share_batch *batch)
{
    return batch->state == SHARE_ACKNOWLEDGED || batch->state == SHARE_ARCHIVED;
}

static inline int64_t share_length(const struct share_batch *batch)
{
    return batch->last - batch->first + 1;
}

/* ---- share.c ---- */

size_t share_run_at(const struct share *share, int64_t offset); /* The first that ends there or later. */
/* Cuts the runs at the borders of [first, last]. Those within it go from the result to `end`. */
size_t share_cut_out(struct share *share, int64_t first, int64_t last, size_t *end);
void share_settle(struct share *share);             /* It ends each change. */
int64_t share_in_flight(const struct share *share); /* The records of the unfinished runs. */

/* ---- share_merge.c ---- */

/* Appends [first, last] with the state and count of `batch`, and extends the last one where it can. */
void share_push(share_batches *batches, struct share_batch batch, int64_t first, int64_t last);

/* ---- share_waits.c ---- */

/* The run is AVAILABLE. After a delivery its back-off begins; otherwise it is due. */
void share_back_off(struct share *share, struct share_run *run, int64_t now_ms);
void share_delay(struct share *share, const struct share_want *want); /* Its delayed records wait. */
void share_offer_due(struct share *share);                            /* Due records become runs. */

bool share_takes_in(const struct share *share); /* May it go on at `end`? */
/* The offset before which new records of `found` are taken in. */
int64_t share_intake_end(const struct share *share, const struct share_want *want,
                         const struct share_found *found, size_t count);

#endif
