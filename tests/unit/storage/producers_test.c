/* producers_test.c - each batch stands in the log once, whatever is sent twice; see producers.h. */
#include "common/crc32c.h"
#include "common/prng.h"
#include "protocol/kafka_error.h"
#include "storage/producers.h"

#include <criterion/criterion.h>

static struct record_batch make_batch(int16_t epoch, int32_t sequence, int32_t records, int64_t offset)
{
    return (struct record_batch){.producer_id = 7,
                                 .producer_epoch = epoch,
                                 .base_sequence = sequence,
                                 .base_offset = offset,
                                 .last_offset_delta = records - 1,
                                 .max_timestamp = 1000 + offset};
}

/* ---- rules ---- */

struct step {
    int16_t epoch;
    int32_t sequence, records;
    int16_t error;
    int64_t duplicate; /* Its last offset; -1: it is new. */
};

/* What is allowed is also appended, with the next offsets. */
static void follow(const struct step *steps, size_t count)
{
    struct producers producers = {0};
    int64_t end = 100;
    for (size_t i = 0; i < count; i++) {
        const struct step *step = &steps[i];
        const struct producer_batch *duplicate;
        struct ended_txn ended;
        struct record_batch batch = make_batch(step->epoch, step->sequence, step->records, end);
        cr_assert_eq(producers_check(&producers, &batch, &duplicate), step->error, "step %zu", i);
        cr_assert_eq(duplicate ? duplicate->last_offset : -1, step->duplicate, "step %zu", i);
        if (!step->error && !duplicate) {
            cr_assert(!producers_note(&producers, &batch, 1, &ended));
            end += step->records;
        }
    }
    producers_clear(&producers);
}

Test(producers, sequences_follow_each_other)
{
    static const struct step steps[] =
        {
            {0, 5, 5, KE_NONE, -1}, /* What it wrote before may have expired. */
            {0, 10, 3, KE_NONE, -1},
            {0, 14, 1, KE_OUT_OF_ORDER_SEQUENCE_NUMBER, -1},
            {0, 10, 3, KE_NONE, 107},
            {0, 5, 5, KE_NONE, 104},
            {0, 5, 4, KE_OUT_OF_ORDER_SEQUENCE_NUMBER, -1}, /* Not the batch that it was. */
            {0, 13, 1, KE_NONE, -1},
            {1, 14, 1, KE_OUT_OF_ORDER_SEQUENCE_NUMBER, -1}, /* An epoch begins with zero. */
            {1, 0, 1, KE_NONE, -1},
            {0, 13, 1, KE_INVALID_PRODUCER_EPOCH, -1},
            {1, 0, 1, KE_NONE, 109},
            {1, 1, 1, KE_NONE, -1},
        };
    follow(steps, countof(steps));
}

Test(producers, sequences_begin_anew_after_the_last_number)
{
    static const struct step steps[] = {{0, INT32_MAX - 2, 2, KE_NONE, -1},
                                        {0, INT32_MAX, 3, KE_NONE, -1}, /* MAX, 0, 1 */
                                        {0, INT32_MAX, 3, KE_NONE, 104},
                                        {0, 2, 1, KE_NONE, -1},
                                        {0, INT32_MAX - 2, 2, KE_NONE, 101}};
    follow(steps, countof(steps));
}

/* One that was held up on its way must not end the next transaction. */
Test(producers, a_marker_ends_what_was_written_before_its_epoch)
{
    struct producers producers = {0};
    struct ended_txn ended;
    struct record_batch batch = make_batch(4, 0, 1, 100);
    batch.attributes = BATCH_TRANSACTIONAL;
    cr_assert_eq(producers_check_marker(&producers, 7, 5, true, 1), KE_NONE, "nobody knows it");
    cr_assert(!producers_note(&producers, &batch, 1, &ended));
    cr_assert_eq(producers_check_marker(&producers, 7, 3, false, 1), KE_INVALID_PRODUCER_EPOCH);
    cr_assert_eq(producers_check_marker(&producers, 7, 4, false, 1), KE_NONE, "as older clients have it");
    cr_assert_eq(producers_check_marker(&producers, 7, 4, true, 1), KE_INVALID_PRODUCER_EPOCH);
    cr_assert_eq(producers_check_marker(&producers, 7, 5, true, 1), KE_NONE);
    producers_clear(&producers);
}

/* Readers stop looking there for what was aborted: it must not stay behind when nobody has open transactions.
 */
Test(producers, what_has_ended_is_stable)
{
    struct producers producers = {0};
    struct buf bytes = {0};
    struct ended_txn ended;
    for (int64_t offset = 100; offset < 106; offset += 2) {
        struct record_batch batch = make_batch(0, (int32_t)(offset - 100) / 2, 1, offset), marker;
        batch.attributes = BATCH_TRANSACTIONAL;
        cr_assert(!producers_note(&producers, &batch, 1, &ended));
        bytes.size = 0;
        txn_marker_write(7, 0, (struct txn_marker){.commit = false}, 1, &bytes);
        batch_stamp(bytes.data, offset + 1, 1);
        cr_assert_eq(batch_view(bytes.data, bytes.size, &marker), OK);
        cr_assert(producers_note(&producers, &marker, 1, &ended));
        cr_assert_eq(ended.stable_offset, offset + 2);
        cr_assert_eq(producers_first_unstable(&producers), 100, "none of them is replicated");
    }
    buf_free(&bytes);
    producers_clear(&producers);
}

/* ---- a producer that sends again what it does not hear of ---- */

enum { WAITING = 5, BATCHES = 300 };

static void reload(struct producers *producers)
{
    struct buf bytes = {0};
    producers_save(producers, &bytes);
    producers_clear(producers);
    cr_assert_eq(producers_load(producers, bytes.data, bytes.size), OK);
    buf_free(&bytes);
}

static void send_all(uint64_t seed)
{
    struct producers producers = {0};
    struct prng prng = {seed};
    int64_t end = 0, places[BATCHES];
    int next = 0, waiting[WAITING], count = 0, written = 0;
    int32_t first = (int32_t)prng_below(&prng, 2) ? INT32_MAX - 100 : 0; /* It wraps on the way. */
    while (next < BATCHES || count) {
        bool again = count && (next == BATCHES || count == WAITING || next - waiting[0] >= PRODUCER_WINDOW ||
                               prng_below(&prng, 2));
        size_t which = again ? (size_t)prng_below(&prng, (uint64_t)count) : (size_t)count++;
        if (!again)
            waiting[which] = next++;
        int number = waiting[which];
        const struct producer_batch *duplicate;
        struct ended_txn ended;
        struct record_batch batch =
            make_batch(0, (int32_t)(((int64_t)first + 2 * number) & INT32_MAX), 2, end);
        if (prng_below(&prng, 4) == 0 || (written == 0 && number > 0))
            continue; /* The request is lost, or partition_append() refused it: nothing else can be missing.
                       */
        int16_t error = producers_check(&producers, &batch, &duplicate);
        cr_assert_eq(error, number > written ? KE_OUT_OF_ORDER_SEQUENCE_NUMBER : KE_NONE, "seed %llu, %d",
                     (unsigned long long)seed, number);
        if (error)
            continue;
        cr_assert_eq(!duplicate, number == written, "seed %llu, %d", (unsigned long long)seed, number);
        if (duplicate) {
            cr_assert_eq(duplicate->last_offset - duplicate->offset_delta, places[number]);
        } else {
            producers_note(&producers, &batch, 1, &ended);
            places[written++] = end;
            end += 2 + (int64_t)prng_below(&prng, 2);
        }
        if (prng_below(&prng, 10) == 0)
            reload(&producers);     /* Another leader, or the same one started anew. */
        if (prng_below(&prng, 4)) { /* The answer arrives. */
            count--;
            memmove(waiting + which, waiting + which + 1, ((size_t)count - which) * sizeof waiting[0]);
        }
    }
    cr_assert_eq(written, BATCHES);
    producers_clear(&producers);
}

Test(producers, each_batch_is_written_once_and_in_order)
{
    for (uint64_t seed = 0; seed < 200; seed++)
        send_all(seed);
}

Test(producers, who_copies_old_records_is_not_old)
{
    struct producers producers = {0};
    struct ended_txn ended;
    struct record_batch batch = make_batch(0, 0, 1, 0);
    producers_note(&producers, &batch, 5000, &ended);
    producers_expire(&producers, INT64_MAX, 5000);
    cr_assert_not_null(producers_find(&producers, 7));
    producers_expire(&producers, INT64_MAX, 5001);
    cr_assert_null(producers_find(&producers, 7));
    producers_clear(&producers);
}

/* ---- snapshots ---- */

Test(producers, the_snapshot_is_kafkas)
{
    static const uint8_t line[] = {
        0, 0, 0, 0,  0, 0, 0, 7,  /* Producer id */
        0, 3,                     /* Its epoch */
        0, 0, 0, 11,              /* The last sequence */
        0, 0, 0, 0,  0, 0, 0, 51, /* The last offset */
        0, 0, 0, 1,               /* Less the first one's */
        0, 0, 0, 0,  0, 0, 4, 26, /* Timestamp */
        0, 0, 0, 9,               /* The coordinator's epoch */
        0, 0, 0, 0,  0, 0, 0, 50, /* Where its transaction begins */
    };
    uint8_t file[10 + sizeof line] = {0, 1};
    struct producers producers = {0};
    put_be32(file + 6, 1);
    memcpy(file + 10, line, sizeof line);
    put_be32(file + 2, crc32c(0, file + 6, sizeof file - 6));
    cr_assert_eq(producers_load(&producers, file, sizeof file), OK);
    const struct producer *producer = producers_find(&producers, 7);
    cr_assert(producer->epoch == 3 && producer->coordinator_epoch == 9 && producer->txn_first_offset == 50);
    cr_assert(producer->batch_count == 1 && producer->batches[0].first_sequence == 10);
    cr_assert_eq(producers_first_unstable(&producers), 50);
    struct buf bytes = {0};
    producers_save(&producers, &bytes);
    cr_assert_arr_eq(bytes.data, file, sizeof file);
    buf_free(&bytes);
    producers_clear(&producers);
    file[12] ^= 1;
    cr_assert_eq(producers_load(&producers, file, sizeof file), ERR_CORRUPT);
    producers_clear(&producers);
}

Test(producers, a_snapshot_line_without_an_epoch_is_skipped)
{
    struct producers producers = {0};
    struct producer line = {.id = 5, .epoch = -1, .coordinator_epoch = -1, .txn_first_offset = -1};
    struct ended_txn ended;
    struct record_batch batch = make_batch(0, 0, 1, 0); /* Of producer 7. */
    map_put_int(&producers.by_id, line.id, mem_copy(&line, sizeof line));
    producers_note(&producers, &batch, 1, &ended);

    reload(&producers);
    cr_assert_eq(producers.by_id.count, 1);
    cr_assert_eq(producers_find(&producers, 7)->batch_count, 1);
    producers_clear(&producers);
}
