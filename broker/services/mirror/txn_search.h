/*
 * txn_search.h - where and how the transactions that are open in a copy have ended at the source.
 *
 * WHY. A gap after the copy's end may have had a marker. Without it the transaction would never end, or its
 * producer's next marker would end it, perhaps with the other outcome. So the source is read before that gap
 * is passed:
 *
 *     OUTCOMES  With read_committed, for each transaction up to its first record that the source still has.
 *        v      If none is left it counts as aborted, since no consumer of the source gets any of it.
 *     MARKERS   From the copy's end, up to the next marker of each producer.
 *        v
 *     DONE      A transaction whose next marker has another outcome, or that has none, gets an offset in a
 *               gap before its producer's next batch. The copy writes a marker there.
 *
 * Kafka's cleaner removes a marker only after all records of its transaction, and none from the last stable
 * offset on.
 *
 * PURE, and it trusts no response.
 */
#ifndef BROKER_MIRROR_TXN_SEARCH_H
#define BROKER_MIRROR_TXN_SEARCH_H

#include "broker/services/mirror/source_read.h"

enum txn_remains { REMAINS_NONE, REMAINS_EMPTY_BATCH, REMAINS_RECORDS };

struct txn_end {
    int64_t producer_id, first_offset;
    enum txn_remains remains; /* What the source has of the part that was copied. */
    bool commit;
    int64_t
        next_batch; /* The offset of its producer's first batch after the copy; INT64_MAX: none was seen. */
    bool saw_marker;
    int64_t marker_offset; /* Where its marker belongs; -1: no offset was found. */
};

struct txn_search {
    enum { SEARCH_OUTCOMES, SEARCH_MARKERS, SEARCH_DONE } phase;
    int64_t start, end;  /* The source's log start offset, and the copy's end offset. */
    int64_t next;        /* The offset to read from. */
    bool is_uncompacted; /* The source's last stable offset is not after `end`, so no marker is missing. */
    VEC(struct txn_end) txns;
    struct map by_producer;
    size_t current;              /* The transaction whose outcome is read. */
    VEC(int64_t) unused_offsets; /* The first ones from `end` on, one for each transaction at most. */
};

struct txn_search *txn_search_new(const struct producers *producers, int64_t start, int64_t end);
void txn_search_free(struct txn_search *search); /* It may be NULL. */

/* Takes the response for `next`. `is_last`: no batch follows those in it. false: it was of no use. */
bool txn_search_take(struct txn_search *search, const struct fetch_response_partition *answer, bool is_last);
/* NULL: the search is NULL or not done, or was not for this transaction. */
const struct txn_end *txn_search_find(const struct txn_search *search, const struct open_txn *txn);

/* Compaction has left only the header of a marker. Cairn serves that without the control attribute. */
static inline bool batch_is_emptied_marker(const struct record_batch *batch)
{
    return batch->count == 0 && batch->producer_id >= 0 &&
           ((batch->attributes & BATCH_CONTROL) ||
            (!(batch->attributes & BATCH_TRANSACTIONAL) && batch->base_sequence < 0));
}

#endif
