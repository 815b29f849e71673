/* unpack_test.c - batches whose records are compressed in several parts. The verdicts are Kafka 4.3's. */
#include "common/prng.h"
#include "protocol/kafka_error.h"
#include "protocol/record_iter.h"

#include <criterion/criterion.h>

enum { COUNT = 50 };

static struct buf plain, payload, bytes;
static struct record_batch batch;

static void begin(void)
{
    struct batch_writer writer = {0};
    for (int32_t i = 0; i < COUNT; i++)
        batch_add(&writer, &(struct record_data){
                               .timestamp = i, .key.size = -1, .value = {(const uint8_t *)"value", 5}});
    plain = writer.records;
}

static void end(void)
{
    buf_free(&plain);
    buf_free(&payload);
    buf_free(&bytes);
}

TestSuite(unpack, .init = begin, .fini = end);

static void add_part(enum codec codec, size_t from, size_t to)
{
    codec_pack(codec, CODEC_LEVEL_DEFAULT, plain.data + from, to - from, &payload);
}

/* Turns the payload into `batch`, which claims COUNT records, and returns the leader's verdict. */
static int16_t finish(enum codec codec)
{
    static const struct record_rules rules = {.min_timestamp = INT64_MIN, .max_timestamp = INT64_MAX};
    struct batch_writer writer = {.records = payload, .count = COUNT, .last_offset_delta = COUNT - 1};
    struct record_report report;
    bytes.size = 0;
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, &bytes);
    payload.size = 0;
    put_be16(bytes.data + BATCH_ATTRIBUTES_AT, (uint16_t)codec);
    cr_assert_eq(batch_view(bytes.data, bytes.size, &batch), OK);
    records_check(&batch, &rules, BATCH_UNPACKED_MAX, &report);
    return report.error;
}

static bool reads_whole(size_t limit)
{
    struct record_iter iter;
    struct record record;
    int32_t count = 0;
    enum err err = record_iter_init(&iter, &batch, limit);
    while (!err && record_next(&iter, &record) && record.timestamp == count)
        count++;
    record_iter_free(&iter);
    return count == COUNT;
}

Test(unpack, parts_may_end_anywhere_and_be_empty)
{
    static const enum codec codecs[] = {CODEC_GZIP, CODEC_SNAPPY, CODEC_ZSTD};
    struct prng prng = {34};
    for (int round = 0; round < 300; round++) {
        enum codec codec = codecs[round % 3];
        bool surplus = round % 4 == 0;
        for (size_t from = 0, to; from < plain.size; from = to) {
            to = from + (prng_below(&prng, 4) ? prng_below(&prng, plain.size - from + 1) : 0);
            add_part(codec, from, to);
        }
        add_part(codec, 0, surplus ? 1 + prng_below(&prng, plain.size) : 0);
        cr_assert_eq(finish(codec), surplus ? KE_INVALID_RECORD : KE_NONE, "round %d", round);
        cr_assert(reads_whole(BATCH_UNPACKED_MAX), "round %d", round);
    }
}

Test(unpack, lz4_ends_with_its_first_frame)
{
    add_part(CODEC_LZ4, 0, 100);
    add_part(CODEC_LZ4, 100, plain.size);
    cr_expect_eq(finish(CODEC_LZ4), KE_INVALID_RECORD);
    add_part(CODEC_LZ4, 0, plain.size);
    add_part(CODEC_LZ4, 0, 100);
    cr_expect_eq(finish(CODEC_LZ4), KE_NONE);
    cr_expect(reads_whole(plain.size));
}

Test(unpack, trailing_bytes_are_ignored_where_kafka_ignores_them)
{
    static const struct {
        enum codec codec;
        int zeros;
        bool accepted;
    } cases[] = {{CODEC_GZIP, 1, true},     {CODEC_GZIP, 40, true}, {CODEC_SNAPPY, 3, true},
                 {CODEC_SNAPPY, 40, false}, {CODEC_LZ4, 40, true},  {CODEC_ZSTD, 40, false}};
    for (size_t i = 0; i < countof(cases); i++) {
        add_part(cases[i].codec, 0, plain.size);
        buf_put_zero(&payload, (size_t)cases[i].zeros);
        cr_expect_eq(finish(cases[i].codec) == KE_NONE, cases[i].accepted, "case %zu", i);
    }
}

/* Older releases accepted such batches, so logs can hold them. */
Test(unpack, a_stored_gzip_batch_is_readable_whatever_follows_its_records)
{
    add_part(CODEC_GZIP, 0, plain.size);
    add_part(CODEC_GZIP, 0, plain.size);
    payload.size -= 10;
    cr_expect_eq(finish(CODEC_GZIP), KE_INVALID_RECORD);
    cr_expect(reads_whole(BATCH_UNPACKED_MAX));
    add_part(CODEC_GZIP, 0, plain.size);
    add_part(CODEC_GZIP, 0, plain.size);
    cr_expect_eq(finish(CODEC_GZIP), KE_INVALID_RECORD);
    cr_expect(reads_whole(plain.size), "The surplus is beyond the limit.");
    add_part(CODEC_GZIP, 0, 100);
    add_part(CODEC_GZIP, 100, plain.size);
    payload.size -= 10;
    cr_expect_eq(finish(CODEC_GZIP), KE_INVALID_RECORD);
    cr_expect_not(reads_whole(BATCH_UNPACKED_MAX), "Records are in the damaged member.");
}
