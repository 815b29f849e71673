/* mirror_log_test.c - a log that takes a source's batches (mirrored.c) and is promoted (plog_promotion.c). */
#include "broker/core/replica/mirrored.h"
#include "broker/core/replica/replicas.h"
#include "common/prng.h"
#include "protocol/kafka_error.h"
#include "tests/unit/disk.h"

#include <criterion/criterion.h>

enum { LEADER_EPOCH = 50, PRODUCER = 7 };

static const struct logger quiet;
static struct plog_config config;
static struct log_dir dir;
static struct topic_traffic traffic;
static struct replicas replicas;
static struct partition partition;

static void open_log(int64_t start_offset)
{
    struct plog_how how = {
        .disk = dir.disk, .logger = &quiet, .dir = "/t-0", .config = &config, .start_offset = start_offset};
    cr_assert_eq(plog_open(&how, &partition.log), OK);
}

static void begin(uint64_t seed, int64_t segment_bytes)
{
    config = (struct plog_config){
        .segment_bytes = segment_bytes, .segment_ms = INT64_MAX, .segment_index_bytes = 1 << 20};
    dir = (struct log_dir){.disk = disk_begin(seed), .logger = &quiet, .room = INT64_MAX};
    partition = (struct partition){.replicas = &replicas,
                                   .dir = &dir,
                                   .traffic = &traffic,
                                   .role = PARTITION_LEADER,
                                   .mirror.phase = PHASE_COPYING,
                                   .state.leader_epoch = LEADER_EPOCH};
    list_init(&replicas.touched);
    open_log(0);
}

static void end(void)
{
    plog_close(partition.log);
    disk_end();
}

static struct record_batch put_batch(struct buf *out, struct batch_meta meta, int count)
{
    struct batch_writer writer = {0};
    struct record_batch batch;
    size_t at = out->size;
    for (int i = 0; i < count; i++)
        batch_add(&writer, &(struct record_data){.key = {NULL, -1}, .value = {(uint8_t *)"value", 5}});
    batch_finish(&writer, &meta, out);
    buf_free(&writer.records);
    cr_assert_eq(batch_view(out->data + at, out->size - at, &batch), OK);
    return batch;
}

/* ---- mirrored_append() ---- */

struct source_log {
    struct buf bytes;
    VEC(struct record_batch) batches; /* Their `data` is not valid. */
    VEC(size_t) positions;            /* Of each, and the end. */
};

static void draw_source(struct prng *prng, struct source_log *source)
{
    static const uint64_t gaps[] = {1, 1, 1, 1, 1, 100, 1ULL << 31, 1ULL << 34};
    struct batch_meta meta = BATCH_META_NONE;
    meta.base_offset = (int64_t)prng_below(prng, 1000);
    for (int i = 0; i < 40; i++) {
        vec_push(&source->positions, source->bytes.size);
        vec_push(&source->batches, put_batch(&source->bytes, meta, 1 + (int)prng_below(prng, 8)));
        meta.base_offset = batch_next_offset(&vec_last(&source->batches));
        meta.base_offset += prng_below(prng, 20)
                                ? (int64_t)prng_below(prng, gaps[prng_below(prng, countof(gaps))])
                                : INT32_MAX - 10 + (int64_t)prng_below(prng, 20);
        meta.leader_epoch += prng_below(prng, 8) == 0;
    }
    vec_push(&source->positions, source->bytes.size);
}

/* A response from batch `next` or the one before, perhaps cut short, perhaps with a flipped bit. Yields the
 * next batch after it. */
static size_t offer(struct prng *prng, const struct source_log *source, size_t next)
{
    const size_t *at = source->positions.items;
    size_t first = next - (next && prng_below(prng, 4) == 0), expected = next;
    size_t size = 1 + prng_below(prng, prng_below(prng, 2) ? 400 : 4000),
           left = source->bytes.size - at[first];
    size_t spoiled = next + prng_below(prng, 30), limited = next + prng_below(prng, 30);
    size = size < left ? size : left;
    struct source_batches batches = {
        .data = mem_copy(source->bytes.data + at[first], size), .size = size, .limit = INT64_MAX};
    if (limited < source->batches.count)
        batches.limit = batch_last_offset(&source->batches.items[limited]);
    while (expected < source->batches.count && at[expected + 1] <= at[first] + size && expected < limited)
        expected++;
    bool spoils = spoiled < expected;
    if (spoils) {
        size_t covered = at[spoiled + 1] - at[spoiled] - BATCH_HEADER;
        batches.data[at[spoiled] - at[first] + BATCH_HEADER + prng_below(prng, covered)] ^= 1;
        expected = spoiled;
    }
    mirrored_append(&partition, &batches, 0);
    cr_assert_eq(batches.stop, spoils ? SOURCE_CORRUPT : SOURCE_TAKEN, "%s", err_text(batches.err));
    cr_assert_eq(batches.taken_size, at[expected] - at[next]);
    if (expected)
        cr_assert_eq(partition.log->end_offset, batch_next_offset(&source->batches.items[expected - 1]));
    mem_free(batches.data);
    return expected;
}

/* A consumer gets each batch as the source has it, and between them only empty ones. */
static void check_copy(const struct source_log *source, int64_t start)
{
    struct plog *log = partition.log;
    struct buf bytes = {0};
    size_t index = 0;
    cr_assert_eq(log->start_offset, start);
    for (int64_t offset = start; offset < log->end_offset; bytes.size = 0) {
        struct record_batch batch;
        cr_assert_eq(
            plog_read_into(log, &(struct plog_want){offset, log->end_offset, 1, true, false}, &bytes), OK);
        cr_assert_eq(batch_view(bytes.data, bytes.size, &batch), OK);
        cr_assert_gt(batch_next_offset(&batch), offset);
        offset = batch_next_offset(&batch);
        if (batch.count == 0)
            continue;
        cr_assert_eq(batch.size, source->batches.items[index].size);
        cr_assert_arr_eq(batch.data, source->bytes.data + source->positions.items[index], (size_t)batch.size);
        index++;
    }
    cr_assert_eq(index, source->batches.count);
    buf_free(&bytes);
}

Test(mirror_log, any_responses_give_the_sources_log_also_after_a_restart)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct prng prng = {seed};
        struct source_log source = {0};
        begin(seed, prng_below(&prng, 2) ? 300 : 1 << 20);
        draw_source(&prng, &source);
        const struct record_batch *first = &source.batches.items[0];
        int64_t start = first->base_offset + (int64_t)prng_below(&prng, (uint64_t)first->count);
        start = prng_below(&prng, 3) ? start : (int64_t)prng_below(&prng, (uint64_t)start + 1);
        cr_assert_eq(plog_restart(partition.log, start), OK);
        for (size_t next = 0; next < source.batches.count;)
            next = offer(&prng, &source, next);
        check_copy(&source, start);
        plog_close(partition.log);
        open_log(start);
        check_copy(&source, start);
        end();
        buf_free(&source.bytes);
        vec_free(&source.batches);
        vec_free(&source.positions);
    }
}

static enum source_stop offer_one(int64_t offset, int32_t epoch, int magic)
{
    struct buf bytes = {0};
    struct batch_meta meta = BATCH_META_NONE;
    meta.leader_epoch = epoch;
    put_batch(&bytes, meta, 3);
    batch_stamp(bytes.data, offset, epoch);
    bytes.data[16] = (uint8_t)magic;
    struct source_batches batches = {.data = bytes.data, .size = bytes.size, .limit = INT64_MAX};
    mirrored_append(&partition, &batches, 0);
    buf_free(&bytes);
    return batches.stop;
}

Test(mirror_log, a_batch_that_does_not_continue_the_log_is_refused)
{
    begin(1, 1 << 20);
    cr_assert_eq(offer_one(0, 5, 2), SOURCE_TAKEN);
    cr_expect_eq(offer_one(2, 5, 2), SOURCE_OTHER_LOG);
    cr_expect_eq(offer_one(3, 4, 2), SOURCE_OTHER_LOG);
    cr_expect_eq(offer_one(3, LEADER_EPOCH + 1, 2), SOURCE_NEW_EPOCH);
    cr_expect_eq(offer_one(3, 5, 1), SOURCE_OLD_FORMAT);
    cr_expect_eq(offer_one(1LL << 50, 5, 2), SOURCE_CORRUPT);
    cr_expect_eq(offer_one(INT64_MAX - 1, 5, 2), SOURCE_CORRUPT);
    cr_expect_eq(partition.log->end_offset, 3);
    cr_expect_eq(offer_one(3, -1, 2), SOURCE_TAKEN);
    cr_expect_eq(epochs_at(&partition.log->epochs, 5), 5, "one without an epoch gets the last one");
    end();
}

/* Epoch 6 may have begun anywhere from 3 to 20, and a follower from before a truncation has epoch 5 there. */
Test(mirror_log, a_follower_in_sync_that_has_skipped_ahead_goes_back_only_to_the_end)
{
    struct buf bytes = {0};
    struct read_result result;
    struct read_want want = {
        .offset = 101, .replica_start = 101, .replica_id = 2, .leader_epoch = -1, .last_epoch = -1};
    begin(1, 1 << 20);
    put_batch(&bytes, (struct batch_meta)BATCH_META_NONE, 11);
    mirrored_append(&partition, &(struct source_batches){.data = bytes.data, .size = bytes.size, .limit = 11},
                    0);
    partition.state.replicas = (struct id_list){.count = 2, .ids = {1, 2}};

    partition_read(&partition, &want, 0, &result);
    cr_assert_eq(result.error, KE_OFFSET_OUT_OF_RANGE);
    cr_assert_eq(result.start_offset, 0);

    partition.state.isr = partition.state.replicas;
    partition_read(&partition, &want, 0, &result);
    cr_assert_eq(result.error, KE_OFFSET_OUT_OF_RANGE);
    cr_assert_eq(result.start_offset, 11);
    buf_free(&bytes);
    end();
}

Test(mirror_log, a_follower_that_ends_in_the_gap_before_an_epoch_truncates_to_its_start)
{
    static const struct {
        int64_t offset, common;
    } cases[] = {{0, 20}, {3, 20}, {4, 3}, {12, 3}, {20, 3}, {21, 20}};
    begin(1, 1 << 20);
    cr_assert_eq(offer_one(0, 5, 2), SOURCE_TAKEN);
    cr_assert_eq(offer_one(20, 6, 2), SOURCE_TAKEN);
    struct read_want want = {.last_epoch = 5, .replica_id = 2};
    for (size_t i = 0; i < countof(cases); i++) {
        want.offset = cases[i].offset;
        cr_expect_eq(mirrored_common_end(&partition, &want, 20), cases[i].common, "from %d",
                     (int)want.offset);
    }
    want.offset = 12;
    partition.mirror.phase = PHASE_LOCAL;
    cr_expect_eq(mirrored_common_end(&partition, &want, 20), 20, "it was never mirrored");
    cr_assert_eq(plog_set_promotion(partition.log, LEADER_EPOCH), OK);
    cr_expect_eq(mirrored_common_end(&partition, &want, 20), 3, "the follower has missed the promotion");
    want.replica_id = -1;
    cr_expect_eq(mirrored_common_end(&partition, &want, 20), 20, "a consumer may stand anywhere");
    end();
}

/* This replica was copied after compaction had removed all records of the first epochs. */
Test(mirror_log, a_follower_that_ends_in_a_gap_at_the_start_keeps_none_of_it)
{
    begin(1, 1 << 20);
    cr_assert_eq(offer_one(20, 6, 2), SOURCE_TAKEN);
    partition.mirror.phase = PHASE_LOCAL;

    struct read_want want = {.offset = 12, .last_epoch = 5, .replica_id = 2};
    cr_expect_eq(mirrored_common_end(&partition, &want, 20), 0);

    want.replica_id = -1;
    cr_expect_eq(mirrored_common_end(&partition, &want, 20), 20, "a consumer may stand anywhere");
    end();
}

/* ---- plog_promotion.c ---- */

enum { PROMOTED = 10 };

static void append(int32_t epoch, int64_t producer_id, int32_t sequence)
{
    struct buf bytes = {0};
    put_batch(&bytes, (struct batch_meta){partition.log->end_offset, epoch, 0, producer_id, 0, sequence}, 1);
    cr_assert_eq(plog_append(partition.log, bytes.data, bytes.size, 0), OK);
    buf_free(&bytes);
}

/* Where the log has PRODUCER's batch with this sequence number; -1: it would be appended. */
static int64_t duplicate_at(int32_t sequence)
{
    struct buf bytes = {0};
    const struct producer_batch *duplicate = NULL;
    struct record_batch batch = put_batch(&bytes, (struct batch_meta){0, 0, 0, PRODUCER, 0, sequence}, 1);
    cr_assert_eq(producers_check(&partition.log->producers, &batch, &duplicate), KE_NONE);
    buf_free(&bytes);
    return duplicate ? duplicate->last_offset : -1;
}

/* As a node does: the metadata comes after the logs. */
static void restart(bool clean)
{
    if (clean)
        cr_assert_eq(plog_save(partition.log), OK);
    plog_close(partition.log);
    open_log(0);
    partition.log->producers_provisional = true;
    cr_assert_eq(plog_set_promotion(partition.log, PROMOTED), OK);
}

Test(mirror_log, the_sources_producers_are_forgotten_and_new_ones_are_not)
{
    for (int way = 0; way < 16; way++) {
        bool leads = way & 1, clean = way & 2, rolls = way & 4, other_first = way & 8;
        begin(1, rolls ? 1 : 1 << 20);
        append(3, PRODUCER, 0);
        append(3, PRODUCER, 1);
        cr_assert_eq(plog_set_promotion(partition.log, PROMOTED), OK);
        if (leads)
            plog_begin_epoch(partition.log, PROMOTED);
        if (other_first) {
            append(PROMOTED, PRODUCER + 1, 0);
            restart(clean);
        }
        if (leads || other_first)
            cr_expect_eq(duplicate_at(0), -1, "way %d", way);
        append(PROMOTED, PRODUCER, 0);
        for (int round = 0; round < 3; round++) {
            cr_expect_eq(duplicate_at(0), 2 + other_first, "way %d, round %d", way, round);
            cr_expect_eq(duplicate_at(1), -1, "way %d, round %d", way, round);
            restart(clean);
            plog_begin_epoch(partition.log, PROMOTED + 1 + round);
        }
        end();
    }
}

Test(mirror_log, a_truncation_to_the_promotion_does_not_bring_them_back)
{
    begin(1, 1 << 20);
    append(3, PRODUCER, 0);
    cr_assert_eq(plog_set_promotion(partition.log, PROMOTED), OK);
    append(PROMOTED, PRODUCER, 0);
    cr_assert_eq(plog_cut_end(partition.log, 1), OK);
    plog_begin_epoch(partition.log, PROMOTED + 2);
    cr_expect_eq(duplicate_at(0), -1);
    end();
}

/* The snapshot is from before the promotion, and the list of epochs no longer shows that. */
Test(mirror_log, deleting_the_sources_records_does_not_bring_them_back)
{
    begin(1, 1 << 20);
    append(3, PRODUCER, 0);
    append(3, PRODUCER, 1);
    cr_assert_eq(plog_set_promotion(partition.log, PROMOTED), OK);
    append(PROMOTED, PRODUCER + 1, 0);
    append(PROMOTED, PRODUCER, 0);
    append(PROMOTED, PRODUCER + 1, 1);
    plog_cut_start(partition.log, 3);
    plog_close(partition.log);
    open_log(3);
    cr_assert_eq(plog_set_promotion(partition.log, PROMOTED), OK);
    cr_expect_eq(duplicate_at(0), 3);
    cr_expect_eq(duplicate_at(1), -1);
    end();
}

/* As local retention does in a tiered log, whose records are still in the store. */
Test(mirror_log, deleting_records_of_after_the_promotion_keeps_their_producers)
{
    begin(1, 1);
    append(3, PRODUCER, 0);
    cr_assert_eq(plog_set_promotion(partition.log, PROMOTED), OK);
    append(PROMOTED, PRODUCER, 0);

    plog_begin_epoch(partition.log, PROMOTED + 1);
    plog_cut_start(partition.log, 2);
    append(PROMOTED + 1, PRODUCER + 1, 0);
    cr_expect_eq(duplicate_at(0), 1);
    end();
}
