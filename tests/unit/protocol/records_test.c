/* records_test.c - record batches: written, read back, checked as a producer's claim, and damaged. */
#include "common/prng.h"
#include "protocol/kafka_error.h"
#include "protocol/record_iter.h"

#include <criterion/criterion.h>
#include <lz4frame.h>
#include <stdio.h>

static const struct record_rules no_rules = {.min_timestamp = INT64_MIN, .max_timestamp = INT64_MAX};

static struct bytes bytes_of(const char *text)
{
    return text ? (struct bytes){(const uint8_t *)text, (int32_t)strlen(text)} : (struct bytes){NULL, -1};
}

static void make(enum codec codec, int32_t count, struct buf *out)
{
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct record_header headers[] = {{STR("h"), bytes_of("v")}, {STR(""), bytes_of(NULL)}};
    for (int32_t i = 0; i < count; i++) {
        char value[200];
        snprintf(value, sizeof value, "value %d %*d", i, i % 150, i);
        batch_add(&writer, &(struct record_data){.timestamp = 1000 + (i % 5) * 7,
                                                 .key = bytes_of(i % 3 ? "key" : NULL),
                                                 .value = bytes_of(i % 4 ? value : NULL),
                                                 .headers = headers,
                                                 .header_count = i % 3});
    }
    meta.attributes = (int16_t)codec;
    batch_finish(&writer, &meta, out);
    buf_free(&writer.records);
}

Test(records, come_back_from_every_codec)
{
    for (int codec = 0; codec < CODEC_COUNT; codec++) {
        struct buf bytes = {0};
        struct record_batch batch;
        struct record_iter iter;
        struct record record;
        struct record_header header;
        struct record_report report;
        make((enum codec)codec, 1000, &bytes);
        batch_stamp(bytes.data, 5000, 7); /* Stands in front of what the checksum covers. */
        cr_assert_eq(batch_view(bytes.data, bytes.size, &batch), OK);
        cr_assert(batch_crc_ok(&batch));
        cr_assert_eq(batch_last_offset(&batch), 5999);
        cr_assert_eq(batch.leader_epoch, 7);
        cr_assert_eq(batch.max_timestamp, 1028);
        cr_assert_eq(record_iter_init(&iter, &batch, 1 << 20), OK);
        for (int32_t i = 0; i < 1000; i++) {
            cr_assert(record_next(&iter, &record));
            cr_assert_eq(record.offset, 5000 + i);
            cr_assert_eq(record.timestamp, 1000 + (i % 5) * 7);
            cr_assert_eq(record.key.size, i % 3 ? 3 : -1);
            cr_assert_eq(record.value.size < 0, i % 4 == 0);
            cr_assert_eq(record.header_count, i % 3);
            if (i % 3 == 2) {
                cr_assert(record_next_header(&record, &header) && str_is(header.key, "h") &&
                          header.value.size == 1);
                cr_assert(record_next_header(&record, &header) && header.key.size == 0 &&
                          header.value.size == -1);
                cr_assert_not(record_next_header(&record, &header));
            }
        }
        cr_assert_not(record_next(&iter, &record));
        cr_assert_not(iter.in.bad);
        record_iter_free(&iter);
        records_check(&batch, &no_rules, 1 << 20, &report);
        cr_assert_eq(report.error, KE_NONE, "%s", report.reason);
        cr_assert_eq(report.max_timestamp, 1028);
        buf_free(&bytes);
    }
}

/* What the checksum protects is its producer's; so a lie with a right checksum has to be found by looking. */
Test(records, a_claim_that_does_not_fit_is_refused)
{
    static const struct {
        int at, size;
        int64_t value;
    } lies[] = {
        {57, 4, 9},                     /* Nine records instead of ten. */
        {57, 4, 11},                    /* Eleven. */
        {57, 4, INT32_MAX}, {61, 1, 2}, /* The first record is a byte long. */
        {61, 1, 0},                     /* Or empty. */
        {61, 1, 1},                     /* Its size is negative. */
        {64, 1, 2},                     /* It says that it is the second. */
        {65, 1, 0x7e},                  /* Its key is longer than itself. */
    };
    for (size_t i = 0; i < countof(lies); i++) {
        struct buf bytes = {0};
        struct record_batch batch;
        struct record_report report;
        make(CODEC_NONE, 10, &bytes);
        for (int b = 0; b < lies[i].size; b++)
            bytes.data[lies[i].at + b] = (uint8_t)(lies[i].value >> (8 * (lies[i].size - 1 - b)));
        cr_assert_eq(batch_view(bytes.data, bytes.size, &batch), OK);
        records_check(&batch, &no_rules, 1 << 20, &report);
        cr_assert_eq(report.error, KE_INVALID_RECORD, "lie %zu", i);
        cr_assert_not_null(report.reason);
        buf_free(&bytes);
    }
}

static int16_t verdict_on(struct buf *bytes)
{
    struct record_batch batch;
    struct record_report report;
    put_be32(bytes->data + 8, (uint32_t)(bytes->size - BATCH_PREFIX));
    cr_assert_eq(batch_view(bytes->data, bytes->size, &batch), OK);
    records_check(&batch, &no_rules, 1 << 20, &report);
    buf_free(bytes);
    return report.error;
}

/* Every Java consumer would stop at it. */
Test(records, a_length_has_five_bytes_and_32_bits_at_most)
{
    const struct {
        struct str key_length;
        int16_t error;
    } cases[] = {{STR("\x81\x80\x80\x80\x00"), KE_NONE},
                 {STR("\x81\x80\x80\x80\x80\x00"), KE_INVALID_RECORD},
                 {STR("\x81\x80\x80\x80\x10"), KE_INVALID_RECORD}};
    for (size_t i = 0; i < countof(cases); i++) {
        struct buf bytes = {0};
        make(CODEC_NONE, 1, &bytes);
        bytes.size = BATCH_HEADER;
        buf_put_varint(&bytes, 5 + cases[i].key_length.size);
        buf_put_zero(&bytes, 3);
        buf_put(&bytes, cases[i].key_length.data, (size_t)cases[i].key_length.size);
        buf_put_zero(&bytes, 2);
        cr_expect_eq(verdict_on(&bytes), cases[i].error, "case %zu", i);
    }
}

/* So it would at this, which is what liblz4 writes unless it is told otherwise. */
Test(records, blocks_of_lz4_must_not_depend_on_each_other)
{
    static uint8_t packed[1 << 20];
    for (int linked = 0; linked < 2; linked++) {
        struct buf bytes = {0};
        LZ4F_preferences_t how = {.frameInfo.blockMode = linked ? LZ4F_blockLinked : LZ4F_blockIndependent};
        make(CODEC_NONE, 2000, &bytes);
        size_t size = LZ4F_compressFrame(packed, sizeof packed, bytes.data + BATCH_HEADER,
                                         bytes.size - BATCH_HEADER, &how);
        bytes.size = BATCH_HEADER;
        buf_put(&bytes, packed, size);
        put_be16(bytes.data + BATCH_ATTRIBUTES_AT, CODEC_LZ4);
        cr_expect_eq(verdict_on(&bytes), linked ? KE_INVALID_RECORD : KE_NONE);
    }
}

Test(records, lengths_of_64_bits_neither_overflow_nor_pass)
{
    struct buf bytes = {0}, record = {0};
    struct record_batch batch;
    struct record_report report;
    struct record_iter iter;
    struct record read;
    make(CODEC_NONE, 1, &bytes);
    bytes.size = BATCH_HEADER;
    buf_put_u8(&record, 0);
    buf_put_varint(&record, INT64_MAX); /* Timestamp, offset, key. */
    buf_put_varint(&record, INT64_MIN);
    buf_put_varint(&record, INT64_MAX);
    buf_put_varint(&bytes, 1); /* Shorter than it is. */
    buf_put(&bytes, record.data, record.size);
    put_be32(bytes.data + 8, (uint32_t)(bytes.size - BATCH_PREFIX));
    put_be64(bytes.data, INT64_MAX - 1);
    cr_assert_eq(batch_view(bytes.data, bytes.size, &batch), OK);
    records_check(&batch, &no_rules, 1 << 20, &report);
    cr_assert_eq(report.error, KE_INVALID_RECORD);
    cr_assert_eq(record_iter_init(&iter, &batch, 1 << 20), OK);
    cr_assert_not(record_next(&iter, &read));
    cr_assert(iter.in.bad);
    record_iter_free(&iter);
    buf_free(&bytes);
    buf_free(&record);
}

Test(records, a_bomb_that_tells_its_size_is_not_unpacked)
{
    struct buf bytes = {0}, record = {0};
    struct record_batch batch;
    struct record_report report;
    make(CODEC_NONE, 1, &bytes);
    bytes.size = BATCH_HEADER;
    buf_put_varint(&record, 1 << 30); /* Nothing follows: whoever looked for it would complain of that. */
    codec_pack(CODEC_GZIP, CODEC_LEVEL_DEFAULT, record.data, record.size, &bytes);
    put_be16(bytes.data + 21, CODEC_GZIP);
    put_be32(bytes.data + 8, (uint32_t)(bytes.size - BATCH_PREFIX));
    cr_assert_eq(batch_view(bytes.data, bytes.size, &batch), OK);
    records_check(&batch, &no_rules, 1 << 20, &report);
    cr_expect(report.error == KE_INVALID_RECORD && strstr(report.reason, "decompressed records exceed"));
    buf_free(&bytes);
    buf_free(&record);
}

Test(records, rules_of_the_topic)
{
    struct buf bytes = {0};
    struct record_batch batch;
    struct record_report report;
    make(CODEC_ZSTD, 10, &bytes);
    cr_assert_eq(batch_view(bytes.data, bytes.size, &batch), OK);
    struct record_rules rules = no_rules;
    rules.keys_required = true;
    records_check(&batch, &rules, 1 << 20, &report);
    cr_assert(report.error == KE_INVALID_RECORD && report.bad.count > 0 && report.bad.first == 0);
    rules = (struct record_rules){.min_timestamp = 1000, .max_timestamp = 1020};
    records_check(&batch, &rules, 1 << 20, &report);
    cr_assert(report.error == KE_INVALID_TIMESTAMP && report.bad.count > 0 && report.bad.first == 3);
    records_check(&batch, &no_rules, 100, &report); /* A bomb, for so small a limit. */
    cr_expect(report.too_many);
    cr_assert_eq(report.error, KE_INVALID_RECORD);
    buf_free(&bytes);
}

Test(records, any_damage_is_noticed)
{
    struct prng prng = {11};
    for (int codec = 0; codec < CODEC_COUNT; codec++) {
        struct buf bytes = {0};
        struct record_batch batch;
        make((enum codec)codec, 20, &bytes);
        for (int round = 0; round < 2000; round++) {
            uint8_t *at = &bytes.data[prng_below(&prng, bytes.size)], old = *at;
            *at ^= (uint8_t)(1 << prng_below(&prng, 8));
            if (batch_view(bytes.data, bytes.size, &batch) == OK) {
                cr_assert(at < bytes.data + BATCH_CRC_AT || !batch_crc_ok(&batch));
                struct record_report report; /* And neither of these may fall over it. */
                struct record_iter iter;
                struct record record;
                records_check(&batch, &no_rules, 1 << 20, &report);
                if (record_iter_init(&iter, &batch, 1 << 20) == OK)
                    while (record_next(&iter, &record))
                        ;
                record_iter_free(&iter);
            }
            *at = old;
        }
        for (size_t size = 0; size < bytes.size; size++)
            cr_assert_eq(batch_view(bytes.data, size, &batch), ERR_RANGE);
        buf_free(&bytes);
    }
}

/* One client's bytes must not change what becomes of the next one's. */
Test(records, a_spare_context_remembers_nothing_of_a_frame_that_was_given_up)
{
    static char text[100000], back[sizeof text];
    struct codec_spare spare = {0};
    struct buf packed = {0};
    for (size_t i = 0; i < sizeof text; i++)
        text[i] = (char)(i * i / 7);
    codec_pack(CODEC_ZSTD, CODEC_LEVEL_DEFAULT, text, sizeof text, &packed);
    for (size_t wanted = 10; wanted <= sizeof text; wanted *= 100) {
        size_t got;
        struct unpacker *broken = unpacker_open(CODEC_ZSTD, packed.data, packed.size / 2, &spare);
        cr_expect_eq(unpacker_read(broken, back, sizeof back, &got), ERR_CORRUPT);
        unpacker_close(broken);
        void *left = spare.zstd;
        struct unpacker *next = unpacker_open(CODEC_ZSTD, packed.data, packed.size, &spare);
        cr_assert_eq(unpacker_read(next, back, wanted, &got), OK);
        cr_expect(got == wanted && memcmp(back, text, got) == 0);
        unpacker_close(next);
        cr_expect(left && spare.zstd == left);
    }
    codec_spare_free(&spare);
    buf_free(&packed);
}
