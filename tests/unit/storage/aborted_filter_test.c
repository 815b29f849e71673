/* aborted_filter_test.c - a read_committed reader sees exactly the batches that were not aborted. */
#include "common/prng.h"
#include "storage/aborted_filter.h"

#include <criterion/criterion.h>

enum { PRODUCERS = 4, BATCHES = 200, NONE = -1 };

struct logged {
    struct record_batch batch;
    bool is_shown;
};

struct random_log {
    struct prng prng;
    VEC(struct logged) batches;
    aborted_list aborted;
    int64_t end_offset;
    int64_t first_offsets[PRODUCERS]; /* Of each open transaction, or NONE. */
    bool will_abort[PRODUCERS];
};

static void add_batch(struct random_log *log, int producer, int16_t attributes, bool is_shown)
{
    int32_t delta = attributes & BATCH_CONTROL ? 0 : (int32_t)prng_below(&log->prng, 3);
    const struct record_batch batch = {.base_offset = log->end_offset,
                                       .last_offset_delta = delta,
                                       .attributes = attributes,
                                       .producer_id = producer};

    vec_push(&log->batches, ((struct logged){batch, is_shown}));
    log->end_offset += delta + 1;
}

static void end_transaction(struct random_log *log, int producer)
{
    if (log->first_offsets[producer] == NONE)
        return;

    if (log->will_abort[producer])
        vec_push(&log->aborted, ((struct aborted_txn){.producer_id = producer,
                                                      .first_offset = log->first_offsets[producer],
                                                      .last_offset = log->end_offset}));
    add_batch(log, producer, BATCH_TRANSACTIONAL | BATCH_CONTROL, false);
    log->first_offsets[producer] = NONE;
}

static void add_to_transaction(struct random_log *log, int producer)
{
    if (log->first_offsets[producer] == NONE) {
        log->first_offsets[producer] = log->end_offset;
        log->will_abort[producer] = prng_below(&log->prng, 2);
    }
    add_batch(log, producer, BATCH_TRANSACTIONAL, !log->will_abort[producer]);
}

static void fill(struct random_log *log)
{
    for (int producer = 0; producer < PRODUCERS; producer++)
        log->first_offsets[producer] = NONE;

    while (log->batches.count < BATCHES) {
        int producer = (int)prng_below(&log->prng, PRODUCERS);
        switch (prng_below(&log->prng, 4)) {
        case 0: end_transaction(log, producer); break;
        case 1: add_batch(log, prng_below(&log->prng, 2) ? producer : NONE, 0, true); break;
        default: add_to_transaction(log, producer);
        }
    }

    for (int producer = 0; producer < PRODUCERS; producer++)
        end_transaction(log, producer);
}

/* A broker lists the transactions that end in the fetched range or after it, in the order of their markers.
 */
static void check_fetch(const struct random_log *log, size_t first)
{
    aborted_list listed = {0};
    for (size_t i = 0; i < log->aborted.count; i++)
        if (log->aborted.items[i].last_offset >= log->batches.items[first].batch.base_offset)
            vec_push(&listed, log->aborted.items[i]);

    struct aborted_filter filter = aborted_filter_of(&listed);
    for (size_t i = first; i < log->batches.count; i++)
        if (aborted_filter_shows(&filter, &log->batches.items[i].batch) != log->batches.items[i].is_shown)
            cr_assert_fail("batch %zu of a fetch from batch %zu", i, first);

    aborted_filter_free(&filter);
    vec_free(&listed);
}

Test(aborted_filter, a_fetch_from_any_batch_shows_what_was_not_aborted)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct random_log log = {.prng = {seed}};
        fill(&log);
        cr_assert_gt(log.aborted.count, 0);

        for (size_t first = 0; first < log.batches.count; first++)
            check_fetch(&log, first);
        vec_free(&log.batches);
        vec_free(&log.aborted);
    }
}
