/* batch_ids_test.c - the pass over a batch finds exactly the schema ids that its records name. */
#include "broker/base/schema/schema_id.h"
#include "broker/front/api/data/batch_ids.h"
#include "common/prng.h"
#include "protocol/kafka_error.h"
#include "protocol/record_iter.h"

#include <criterion/criterion.h>

enum { NUMBERS = 6, FIELD_MAX = 3000, HEADERS_MAX = 4, NONE = -1 };

struct sample {
    struct prng prng;
    struct batch_writer writer;
    bool has_invalid; /* Whether a field may lack an id. */
    /* What the pass has to find. The odd numbers are GUIDs. */
    int32_t first_records[RECORD_PARTS][NUMBERS];
    int32_t first_invalid[RECORD_PARTS];
};

static int32_t draw(struct sample *sample, int32_t count)
{
    return (int32_t)(prng_next(&sample->prng) % (uint64_t)count);
}

/* The ids differ only in their last byte, and so do the GUIDs. */
static int32_t put_id(uint8_t *bytes, int32_t number)
{
    int32_t size = number % 2 ? 1 + SCHEMA_GUID_SIZE : SCHEMA_ID_SIZE;

    memset(bytes, 0, (size_t)size);
    bytes[0] = (uint8_t)(number % 2);
    bytes[size - 1] = (uint8_t)number;
    return size;
}

/* `number` is NONE for a field that is null or has no id. */
static struct bytes make_field(struct sample *sample, uint8_t bytes[FIELD_MAX], int32_t *number)
{
    int32_t kind = draw(sample, 200);
    int32_t size = put_id(bytes, *number = draw(sample, 4) ? 0 : draw(sample, NUMBERS));
    int32_t payload = draw(sample, draw(sample, 8) ? 3 : FIELD_MAX - size);

    memset(bytes + size, 'x', (size_t)payload);
    if (kind >= 20 || (kind < 2 && !sample->has_invalid))
        return (struct bytes){bytes, size + payload};

    *number = NONE;
    if (kind == 0)
        return (struct bytes){bytes, draw(sample, size)};
    bytes[0] = 2;
    return kind == 1 ? (struct bytes){bytes, size} : (struct bytes){NULL, -1};
}

static void add_record(struct sample *sample, int32_t index)
{
    static const char *const names[] = {SCHEMA_KEY_HEADER, SCHEMA_VALUE_HEADER, SCHEMA_VALUE_HEADER "s", ""};
    uint8_t bytes[RECORD_PARTS + HEADERS_MAX][FIELD_MAX];
    struct record_header headers[HEADERS_MAX];
    struct bytes fields[RECORD_PARTS];
    int32_t own[RECORD_PARTS], named[RECORD_PARTS], header_count = draw(sample, HEADERS_MAX + 1);

    for (int part = 0; part < RECORD_PARTS; part++) {
        fields[part] = make_field(sample, bytes[part], &own[part]);
        named[part] = own[part];
    }
    for (int32_t i = 0; i < header_count; i++) {
        int32_t name = draw(sample, countof(names)), number;
        headers[i] =
            (struct record_header){str_of(names[name]), make_field(sample, bytes[RECORD_PARTS + i], &number)};
        if (name < RECORD_PARTS)
            named[name] = headers[i].value.size < 0 ? own[name] : number;
    }

    for (int part = 0; part < RECORD_PARTS; part++) {
        int32_t *first =
            named[part] == NONE ? &sample->first_invalid[part] : &sample->first_records[part][named[part]];
        if (fields[part].size >= 0 && *first == NONE)
            *first = index;
    }
    batch_add(&sample->writer, &(struct record_data){.key = fields[RECORD_KEY],
                                                     .value = fields[RECORD_VALUE],
                                                     .headers = headers,
                                                     .header_count = header_count});
}

static struct record_report check(struct batch_writer *writer, enum codec codec, struct batch_ids *ids)
{
    struct record_rules rules = {
        .min_timestamp = INT64_MIN, .max_timestamp = INT64_MAX, .judge = &ids->judge};
    struct batch_meta meta = BATCH_META_NONE;
    struct record_report report;
    struct record_batch batch;
    struct buf bytes = {0};

    meta.attributes = (int16_t)codec;
    batch_finish(writer, &meta, &bytes);
    cr_assert_eq(batch_view(bytes.data, bytes.size, &batch), OK);
    records_check(&batch, &rules, BATCH_UNPACKED_MAX, &report);
    buf_free(&bytes);
    buf_free(&writer->records);
    return report;
}

static void check_ids(const struct sample *sample, const struct batch_ids *ids)
{
    size_t expected = 0;

    for (int part = 0; part < RECORD_PARTS; part++)
        for (int number = 0; ids->judge.wants[part] && number < NUMBERS; number++)
            expected += sample->first_records[part][number] != NONE;
    cr_assert_eq(ids->ids.count, expected);

    for (size_t i = 0; i < ids->ids.count; i++) {
        const struct named_id *id = &ids->ids.items[i];
        cr_assert_eq(id->first_record, sample->first_records[id->part][id->head.bytes[id->head.size - 1]]);
    }
}

Test(batch_ids, are_those_that_the_records_name_in_every_codec)
{
    int refused = 0;

    for (uint64_t seed = 0; seed < 300; seed++) {
        struct sample sample = {.prng = {seed}, .has_invalid = seed % 4 == 0, .first_invalid = {NONE, NONE}};
        int32_t first_invalid = INT32_MAX;
        struct batch_ids ids;

        memset(sample.first_records, NONE, sizeof sample.first_records);
        for (int32_t i = 0, count = 1 + draw(&sample, 120); i < count; i++)
            add_record(&sample, i);
        batch_ids_init(&ids, seed % 3 != 0, seed % 3 != 1);
        struct record_report report = check(&sample.writer, (enum codec)(seed % CODEC_COUNT), &ids);

        for (int part = 0; part < RECORD_PARTS; part++)
            if (ids.judge.wants[part] && sample.first_invalid[part] != NONE &&
                sample.first_invalid[part] < first_invalid)
                first_invalid = sample.first_invalid[part];
        cr_assert_eq(report.error, first_invalid == INT32_MAX ? KE_NONE : KE_INVALID_RECORD, "seed %d",
                     (int)seed);
        if (report.error)
            cr_assert_eq(report.bad.first, first_invalid, "seed %d", (int)seed);
        else
            check_ids(&sample, &ids);
        refused += report.error != KE_NONE;
        batch_ids_free(&ids);
    }
    cr_assert_gt(refused, 10);
}

Test(batch_ids, have_a_limit)
{
    struct batch_writer writer = {0};
    struct batch_ids ids;
    uint8_t value[SCHEMA_ID_SIZE] = {0};

    for (uint32_t i = 0; i < 2 * BATCH_IDS_MAX + 1; i++) {
        put_be32(value + 1, i < 2 * BATCH_IDS_MAX ? i * 7 % BATCH_IDS_MAX : BATCH_IDS_MAX);
        batch_add(&writer, &(struct record_data){.key = {NULL, -1}, .value = {value, sizeof value}});
    }
    batch_ids_init(&ids, true, true);
    struct record_report report = check(&writer, CODEC_NONE, &ids);

    cr_assert_eq(report.error, KE_INVALID_RECORD);
    cr_assert_eq(report.bad.first, 2 * BATCH_IDS_MAX);
    cr_assert_not_null(strstr(report.reason, "more than 1000"));
    cr_assert_eq(ids.ids.count, BATCH_IDS_MAX);
    batch_ids_free(&ids);
}
