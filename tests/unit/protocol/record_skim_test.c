/* record_skim_test.c - the fast path of records_check() accepts only what the record reader accepts. */
#include "protocol/record_skim.h"

#include "common/mem.h"
#include "protocol/record_iter.h"

#include <criterion/criterion.h>

enum { VALUE_MAX = 1 << 20 };

static void make_batch(int32_t value_size, struct buf *out)
{
    static const uint8_t value[VALUE_MAX];
    struct batch_writer writer = {0};
    struct record_header headers[] = {{STR("h"), {value, 2}}, {STR(""), {NULL, -1}}};
    batch_add(&writer, &(struct record_data){.timestamp = 1000,
                                             .key = {value, 3},
                                             .value = {value, value_size},
                                             .headers = headers,
                                             .header_count = 2});
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, out);
    buf_free(&writer.records);
}

/* On a copy of the exact size, so that a sanitizer sees a read past the end. */
static bool skims(const struct buf *bytes, size_t size, struct record_fields *fields)
{
    uint8_t *copy = mem_copy(bytes->data + BATCH_HEADER, size - BATCH_HEADER);
    const uint8_t *end = copy + (size - BATCH_HEADER);
    bool whole = record_skim(copy, end, fields) == end;
    mem_free(copy);
    return whole;
}

static void check_reader_agrees(const struct buf *bytes, const struct record_fields *fields)
{
    struct record_batch batch;
    struct record_iter iter;
    struct record record;
    struct record_header header;
    cr_assert_eq(batch_view(bytes->data, bytes->size, &batch), OK);
    cr_assert_eq(record_iter_init(&iter, &batch, VALUE_MAX), OK);
    cr_assert(record_next(&iter, &record));
    cr_assert_eq(record.timestamp, 1000 + fields->timestamp_delta);
    cr_assert_eq(record.offset, fields->offset_delta);
    cr_assert_eq(record.key.size, fields->key_size < 0 ? -1 : fields->key_size);
    while (record_next_header(&record, &header))
        cr_assert_geq(header.key.size, 0);
    cr_assert_not(record.headers.bad);
    record_iter_free(&iter);
}

Test(record_skim, takes_lengths_of_up_to_three_bytes)
{
    const int32_t sizes[] = {-1, 0, 63, 64, 8191, 8192, VALUE_MAX - 100, VALUE_MAX};
    for (size_t i = 0; i < countof(sizes); i++) {
        struct buf bytes = {0};
        struct record_fields fields;
        make_batch(sizes[i], &bytes);
        cr_assert_eq(skims(&bytes, bytes.size, &fields), sizes[i] < VALUE_MAX, "size %d", sizes[i]);
        if (sizes[i] < VALUE_MAX)
            check_reader_agrees(&bytes, &fields);
        buf_free(&bytes);
    }
}

Test(record_skim, accepts_no_truncated_or_malformed_record)
{
    struct buf bytes = {0};
    struct record_fields fields;
    int rejected = 0;
    make_batch(70, &bytes);
    for (size_t at = BATCH_HEADER; at < bytes.size; at++) {
        cr_assert_not(skims(&bytes, at, &fields), "truncated at %zu", at);
        uint8_t original = bytes.data[at];
        for (int byte = 0; byte < 256; byte++) {
            bytes.data[at] = (uint8_t)byte;
            if (!skims(&bytes, bytes.size, &fields))
                rejected++;
            else if (fields.offset_delta == 0) /* records_check() rejects the others. */
                check_reader_agrees(&bytes, &fields);
        }
        bytes.data[at] = original;
    }
    cr_expect_gt(rejected, 2000); /* Ten bytes hold lengths and counts. */
    buf_free(&bytes);
}
