/* txn_search_test.c - the search for missed markers, on random histories that are compacted as Kafka does. */
#include "broker/services/mirror/txn_search.h"

#include "common/prng.h"

#include <criterion/criterion.h>

enum { PRODUCERS = 3, OFFSETS = 40, SEEDS = 3000 };

struct entry { /* A batch of one offset. */
    int producer, marker_at;
    bool commit, removed;
};

static int draw(struct prng *prng, int below)
{
    return (int)(prng_next(prng) % (uint64_t)below);
}

/* From the end backwards, so that each record knows its marker. The last batch stays. */
static void make_history(struct prng *prng, struct entry log[OFFSETS])
{
    int markers[PRODUCERS] = {0};
    for (int at = OFFSETS - 1; at >= 0; at--) {
        int producer = draw(prng, PRODUCERS);
        if (!markers[producer] || draw(prng, 3) == 0) {
            markers[producer] = at;
            log[at] = (struct entry){producer, at, draw(prng, 2), at < OFFSETS - 1 && draw(prng, 2)};
        } else {
            log[at] = log[markers[producer]];
            log[at].removed |= draw(prng, 2) == 0;
        }
    }
}

static void put_batch(const struct entry *log, int at, struct buf *out)
{
    struct batch_writer writer = {0};
    size_t pos = out->size;
    batch_add(&writer, &(struct record_data){0});
    if (log[at].marker_at == at)
        txn_marker_write(log[at].producer, 0, (struct txn_marker){log[at].commit, 0}, 1, out);
    else
        batch_finish(&writer,
                     &(struct batch_meta){.attributes = BATCH_TRANSACTIONAL, .producer_id = log[at].producer},
                     out);
    batch_stamp(out->data + pos, at, 0);
    buf_free(&writer.records);
}

static void copy_prefix(const struct entry *log, int end, struct producers *producers)
{
    for (int at = 0; at < end; at++) {
        struct buf bytes = {0};
        struct record_batch batch;
        put_batch(log, at, &bytes);
        verify(batch_view(bytes.data, bytes.size, &batch) == OK);
        producers_note(producers, &batch, 0, &(struct ended_txn){0});
        buf_free(&bytes);
    }
}

static void answer(struct txn_search *search, const struct entry *log, int batches)
{
    struct fetch_response_aborted_transaction aborted[OFFSETS];
    struct fetch_response_partition response = {
        .high_watermark = OFFSETS, .last_stable_offset = OFFSETS, .aborted_transactions = {aborted, 0}};
    struct buf bytes = {0};
    for (int at = (int)search->next; at < OFFSETS && batches > 0; at++) {
        if (log[at].removed)
            continue;
        put_batch(log, at, &bytes);
        batches--;
        if (!log[at].commit && search->phase == SEARCH_OUTCOMES)
            aborted[response.aborted_transactions.count++] =
                (struct fetch_response_aborted_transaction){log[at].producer, at};
    }

    response.records = (struct records){.data = bytes.data, .size = (int32_t)bytes.size};
    verify(txn_search_take(search, &response, false));
    buf_free(&bytes);
}

static bool is_right(const struct txn_end *txn, const struct entry *log, int end)
{
    const struct entry *first = &log[txn->first_offset], *marker = &log[txn->marker_offset];
    bool has_record = false, right = txn->marker_offset >= end;
    for (int at = (int)txn->first_offset; at < end; at++)
        has_record |= log[at].producer == first->producer && !log[at].removed;

    /* Its marker also ends the producer's records before it. */
    for (int at = end; at < txn->marker_offset; at++)
        right &= log[at].removed || log[at].producer != first->producer || log[at].commit == txn->commit;
    return right && txn->commit == (has_record && first->commit) &&
           (marker->removed || (marker->marker_at == txn->marker_offset &&
                                marker->producer == first->producer && marker->commit == txn->commit));
}

/* Yields how many markers have to be written. */
static int check_search(const struct txn_search *search, const struct entry *log, uint64_t seed)
{
    bool taken[OFFSETS] = {0}, is_ambiguous = false;
    int written = 0;
    for (size_t i = 0; i < search->txns.count; i++) {
        const struct txn_end *txn = &search->txns.items[i];
        is_ambiguous |= txn->remains == REMAINS_NONE && !log[log[txn->first_offset].marker_at].removed;
    }

    for (size_t i = 0; i < search->txns.count; i++) {
        const struct txn_end *txn = &search->txns.items[i];
        if (txn->marker_offset < 0 && is_ambiguous)
            continue;
        if (txn->marker_offset < 0 || taken[txn->marker_offset] || !is_right(txn, log, (int)search->end))
            cr_assert_fail("seed %d, producer %d", (int)seed, (int)txn->producer_id);
        taken[txn->marker_offset] = true;
        written += log[txn->marker_offset].removed;
    }
    return written;
}

Test(txn_search, each_open_transaction_gets_the_outcome_that_the_sources_consumers_see)
{
    int written = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct prng prng = {seed};
        struct entry log[OFFSETS];
        struct producers producers = {0};
        int end = 1 + draw(&prng, OFFSETS - 2);
        make_history(&prng, log);
        copy_prefix(log, end, &producers);

        if (producers.open.count) {
            struct txn_search *search = txn_search_new(&producers, 0, end);
            while (search->phase != SEARCH_DONE)
                answer(search, log, 1 + draw(&prng, 6));
            written += check_search(search, log, seed);
            txn_search_free(search);
        }
        producers_clear(&producers);
    }
    cr_assert_gt(written, SEEDS / 2);
}
