/* record_size_test.c - Produce and the readers of stored batches draw max.decompressed.message.bytes alike.
 */
#include "common/prng.h"
#include "protocol/kafka_error.h"
#include "protocol/record_iter.h"

#include <criterion/criterion.h>

enum { ROUNDS = 300, RECORDS_MAX = 20, VALUE_MAX = 20000 };

/* Returns the size of its largest record, without that record's length. */
static int32_t make_batch(struct prng *prng, enum codec codec, struct buf *out)
{
    static const uint8_t value[VALUE_MAX];
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    uint64_t count = 1 + prng_next(prng) % RECORDS_MAX, most = prng_next(prng) % 2 ? VALUE_MAX : 200;
    int64_t largest = 0;

    for (uint64_t i = 0; i < count; i++) {
        size_t start = writer.records.size;
        batch_add(&writer, &(struct record_data){.key = {NULL, -1},
                                                 .value = {value, (int32_t)(prng_next(prng) % most)}});
        struct cursor in = cursor_of(writer.records.data + start, writer.records.size - start);
        int64_t size = cursor_varint(&in);
        largest = size > largest ? size : largest;
    }

    meta.attributes = (int16_t)codec;
    batch_finish(&writer, &meta, out);
    buf_free(&writer.records);
    return (int32_t)largest;
}

static void expect(const struct record_batch *batch, int32_t limit, bool is_refused, int round)
{
    struct record_rules rules = {.min_timestamp = INT64_MIN, .max_timestamp = INT64_MAX, .record_max = limit};
    struct record_report report;
    struct record_iter iter;

    records_check(batch, &rules, BATCH_UNPACKED_MAX, &report);
    cr_assert_eq(report.error, is_refused ? KE_INVALID_RECORD : KE_NONE, "round %d, limit %d", round, limit);
    cr_assert_not(report.too_many, "round %d, limit %d", round, limit);

    enum err err = record_iter_init_within(&iter, batch, limit);
    cr_assert_eq(err, is_refused ? ERR_RECORD_SIZE : OK, "round %d, limit %d", round, limit);
    record_iter_free(&iter);
}

Test(record_size, the_largest_record_of_a_compressed_batch_decides)
{
    struct prng prng = {44};
    for (int round = 0; round < ROUNDS; round++) {
        enum codec codec = (enum codec)(round % CODEC_COUNT);
        struct buf bytes = {0};
        struct record_batch batch;
        int32_t largest = make_batch(&prng, codec, &bytes);
        cr_assert_eq(batch_view(bytes.data, bytes.size, &batch), OK);

        expect(&batch, 0, false, round);
        expect(&batch, largest, false, round);
        expect(&batch, largest - 1, codec != CODEC_NONE, round);
        buf_free(&bytes);
    }
}
