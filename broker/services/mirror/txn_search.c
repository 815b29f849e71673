/* txn_search.c - see txn_search.h. */
#include "broker/services/mirror/txn_search.h"

#include "common/minmax.h"

#include <stdlib.h>

static void begin_txn(struct txn_search *search, size_t index)
{
    search->current = index;
    if (index == search->txns.count || search->start >= search->end) {
        search->phase = SEARCH_MARKERS;
        search->next = search->end;
        return;
    }

    int64_t first = search->txns.items[index].first_offset;
    search->next = max_of(first, search->start);
}

static void index_txns(struct txn_search *search)
{
    for (size_t i = 0; i < search->txns.count; i++)
        map_put_int(&search->by_producer, search->txns.items[i].producer_id, &search->txns.items[i]);
}

struct txn_search *txn_search_new(const struct producers *producers, int64_t start, int64_t end)
{
    struct txn_search *search = mem_alloc(sizeof *search);
    verify(producers->open.count > 0);
    *search = (struct txn_search){.start = start, .end = end};

    for (size_t i = 0; i < producers->open.count; i++)
        vec_push(&search->txns, ((struct txn_end){.producer_id = producers->open.items[i].producer_id,
                                                  .first_offset = producers->open.items[i].first_offset,
                                                  .next_batch = INT64_MAX,
                                                  .marker_offset = -1}));
    index_txns(search);
    begin_txn(search, 0);
    return search;
}

void txn_search_free(struct txn_search *search)
{
    if (!search)
        return;

    vec_free(&search->txns);
    vec_free(&search->unused_offsets);
    map_free(&search->by_producer);
    mem_free(search);
}

const struct txn_end *txn_search_find(const struct txn_search *search, const struct open_txn *txn)
{
    if (!search || search->phase != SEARCH_DONE)
        return NULL;

    const struct txn_end *end = map_get_int(&search->by_producer, txn->producer_id);
    return end && end->first_offset == txn->first_offset ? end : NULL;
}

/* ---- OUTCOMES ---- */

static bool is_aborted(const struct fetch_response_partition *answer, const struct record_batch *batch)
{
    for (int32_t i = 0; i < answer->aborted_transactions.count; i++)
        if (answer->aborted_transactions.items[i].producer_id == batch->producer_id &&
            answer->aborted_transactions.items[i].first_offset <= batch_last_offset(batch))
            return true;
    return false;
}

static bool take_outcome(struct txn_search *search, const struct fetch_response_partition *answer,
                         bool is_last)
{
    struct txn_end *txn = &search->txns.items[search->current];
    struct bytes rest = {answer->records.data, answer->records.size};
    struct record_batch batch;
    int64_t from = search->next;

    while (txn->remains != REMAINS_RECORDS && search->next < search->end &&
           source_next_batch(&rest, answer->high_watermark, &batch)) {
        if (batch_next_offset(&batch) <= search->next)
            continue;
        search->next = batch_next_offset(&batch);
        if (batch.producer_id != txn->producer_id || batch.base_offset >= search->end)
            continue;
        txn->remains = batch.count ? REMAINS_RECORDS : REMAINS_EMPTY_BATCH;
        txn->commit = batch.count && !is_aborted(answer, &batch);
    }

    if (txn->remains != REMAINS_RECORDS && search->next < search->end && !is_last)
        return search->next > from;
    begin_txn(search, search->current + 1);
    return true;
}

/* ---- MARKERS ---- */

static void note_gap(struct txn_search *search, int64_t end)
{
    for (int64_t at = search->next; at < end && search->unused_offsets.count < search->txns.count; at++)
        vec_push(&search->unused_offsets, at);
}

static void note_batch(struct txn_search *search, const struct record_batch *batch)
{
    struct txn_end *txn = map_get_int(&search->by_producer, batch->producer_id);
    struct txn_marker marker = {0};
    note_gap(search, batch->base_offset);
    search->next = batch_next_offset(batch);
    if (!txn || txn->saw_marker)
        return;

    if (txn->next_batch == INT64_MAX)
        txn->next_batch = batch->base_offset;
    txn->saw_marker = batch_is_emptied_marker(batch) ||
                      ((batch->attributes & BATCH_CONTROL) && txn_marker_read(batch, &marker));
    if (!txn->saw_marker)
        return;

    /* An empty batch keeps its marker from being removed. */
    if (txn->remains == REMAINS_EMPTY_BATCH)
        txn->commit = marker.commit;
    if (txn->commit == marker.commit || batch->count == 0)
        txn->marker_offset = batch->base_offset;
}

static bool knows_enough(const struct txn_search *search)
{
    bool has_room = search->unused_offsets.count == search->txns.count;
    for (size_t i = 0; i < search->txns.count; i++) {
        const struct txn_end *txn = &search->txns.items[i];
        bool can_be_aborted =
            txn->remains == REMAINS_NONE && has_room && txn->next_batch > vec_last(&search->unused_offsets);
        if (!txn->saw_marker && !can_be_aborted)
            return false;
    }
    return true;
}

static int by_next_batch(const void *a, const void *b)
{
    const struct txn_end *left = a, *right = b;
    if (left->next_batch != right->next_batch)
        return left->next_batch < right->next_batch ? -1 : 1;
    return (left->first_offset > right->first_offset) - (left->first_offset < right->first_offset);
}

/* The transaction whose producer writes again first gets the first unused offset. */
static void place_markers(struct txn_search *search)
{
    qsort(search->txns.items, search->txns.count, sizeof search->txns.items[0], by_next_batch);
    index_txns(search);

    for (size_t i = 0, used = 0; i < search->txns.count && used < search->unused_offsets.count; i++) {
        struct txn_end *txn = &search->txns.items[i];
        if (txn->marker_offset < 0 && search->unused_offsets.items[used] < txn->next_batch)
            txn->marker_offset = search->unused_offsets.items[used++];
    }
    search->phase = SEARCH_DONE;
}

static bool take_markers(struct txn_search *search, const struct fetch_response_partition *answer,
                         bool is_last)
{
    struct bytes rest = {answer->records.data, answer->records.size};
    struct record_batch batch;
    int64_t from = search->next;

    while (source_next_batch(&rest, answer->high_watermark, &batch))
        if (batch_next_offset(&batch) > search->next)
            note_batch(search, &batch);
    if (is_last)
        note_gap(search, answer->high_watermark);

    if (!is_last && search->next < answer->high_watermark && !knows_enough(search))
        return search->next > from;
    place_markers(search);
    return true;
}

bool txn_search_take(struct txn_search *search, const struct fetch_response_partition *answer, bool is_last)
{
    verify(search->phase != SEARCH_DONE);
    if (answer->last_stable_offset >= 0 && answer->last_stable_offset <= search->end) {
        search->is_uncompacted = true;
        search->phase = SEARCH_DONE;
        return true;
    }

    return search->phase == SEARCH_OUTCOMES ? take_outcome(search, answer, is_last)
                                            : take_markers(search, answer, is_last);
}
