/*
 * tier_end.h - where a partition ends when it is restored to a time.
 *
 * A transaction that was committed by the time can have records and its marker after records that are later
 * (tier_committed.h has the rule). So the restored log has two limits. Between them only the batches of
 * transactions stay, and the offsets of the others are gaps.
 *
 *     [ all batches ............ ][ transactions only ... commit ][ nothing ...
 *                                 late                            end
 *
 * THREAD: what takes a struct tier_access blocks on the store, so it runs in a command.
 */
#ifndef STORAGE_TIER_END_H
#define STORAGE_TIER_END_H

#include "protocol/record_batch.h"
#include "storage/tier.h"

struct tier_end {
    int64_t late; /* The first record that is later than the time, or `end`. */
    int64_t end;  /* The offset after the last record or marker that counts. */
};

/* Does the batch stay as it is? */
bool tier_end_keeps(const struct tier_end *end, const struct record_batch *batch);
/* For a batch that does not: appends a batch of its records before `late`, if it has any. */
NODISCARD enum err tier_end_put_rest(const struct tier_end *end, const struct record_batch *batch,
                                     struct buf *out);

struct offset_span {
    int64_t from, to; /* The second is not part of it. */
};

/* Lists the segments of access->state that have these offsets. `part` is all zero if none has. */
NODISCARD enum err tier_list_span(struct tier_access *access, struct offset_span span,
                                  struct tier_state *part);

#endif
