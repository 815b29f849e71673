/* search_test.c - SearchRecords against a plain scan of what was produced, and the parameter `from`. */
#define _GNU_SOURCE

#include "broker/front/http/routes/records_cursor.h"
#include "broker/node/node.h"
#include "common/job_lanes.h"
#include "common/prng.h"
#include "protocol/record_filter.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <time.h>

enum { OFFSETS_MAX = 2000, PRODUCERS = 3, TEXT_MAX = 12 };

struct field {
    char text[TEXT_MAX];
    int32_t size; /* -1: null. */
};

static struct produced {
    struct field key, value, name, header; /* No name: no header. */
    enum { PLAIN, OPEN, ABORTED, MARKER } kind;
    int producer;
} records[OFFSETS_MAX];

static struct {
    struct prng prng;
    char topic[16];
    int64_t start, end;
    int32_t sequences[PRODUCERS];
} model;

static int32_t draw(int64_t limit)
{
    return (int32_t)prng_below(&model.prng, (uint64_t)limit);
}

static struct field draw_field(int32_t size_max, int null_one_in)
{
    struct field field = {.size = draw(null_one_in) ? draw(size_max + 1) : -1};
    for (int32_t i = 0; i < field.size; i++)
        field.text[i] = "ab\002"[draw(3)]; /* The last is also how a record encodes a size of 1. */
    return field;
}

static struct bytes bytes_of(const struct field *field)
{
    return (struct bytes){(const uint8_t *)field->text, field->size};
}

/* ---- the log ---- */

static void take_produced(const void *body)
{
    const struct produce_response *response = body;
    cr_assert_eq(response->topics.items[0].partitions.items[0].error_code, KE_NONE);
    cr_assert_eq(response->topics.items[0].partitions.items[0].base_offset, model.end);
}

/* `producer` -1: outside of transactions. */
static void produce(int producer, int32_t count)
{
    struct batch_writer writer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct buf batch = {0};
    for (int32_t i = 0; i < count; i++) {
        struct produced *record = &records[model.end + i];
        *record = (struct produced){.kind = producer < 0 ? PLAIN : OPEN, .producer = producer};
        record->key = draw_field(2, 4);
        record->value = draw_field(TEXT_MAX, 8);
        record->name = draw_field(2, 2);
        record->header = draw_field(3, 4);
        const struct record_header header = {{record->name.text, record->name.size},
                                             bytes_of(&record->header)};
        batch_add(&writer, &(struct record_data){model.end + i, bytes_of(&record->key),
                                                 bytes_of(&record->value), &header, record->name.size >= 0});
    }
    if (producer >= 0) {
        meta = (struct batch_meta){.attributes = BATCH_TRANSACTIONAL,
                                   .producer_id = producer,
                                   .base_sequence = model.sequences[producer]};
        model.sequences[producer] += count;
    }
    meta.attributes |= (int16_t)(draw(3) ? CODEC_NONE : draw(CODEC_COUNT));
    batch_finish(&writer, &meta, &batch);
    struct produce_request_partition partition = {0, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic topic = {.name = str_of(model.topic), .partitions = {&partition, 1}};
    lab_ask(1, API_PRODUCE, 9,
            &(struct produce_request){producer < 0 ? STR_NULL : STR("x"), -1, 1000, {&topic, 1}},
            take_produced);
    model.end += count;
    buf_free(&writer.records);
    buf_free(&batch);
}

static void end_transaction(int producer, bool commits)
{
    int32_t index = 0;
    struct write_txn_markers_request_topic topic = {.name = str_of(model.topic),
                                                    .partition_indexes = {&index, 1}};
    struct write_txn_markers_request_marker marker = {
        .producer_id = producer, .transaction_result = commits, .topics = {&topic, 1}};
    lab_ask(1, API_WRITE_TXN_MARKERS, 1, &(struct write_txn_markers_request){{&marker, 1}}, NULL);
    for (int64_t i = 0; i < model.end; i++)
        if (records[i].kind == OPEN && records[i].producer == producer)
            records[i].kind = commits ? PLAIN : ABORTED;
    records[model.end++] = (struct produced){.kind = MARKER};
}

static int64_t stable_offset(void)
{
    int64_t offset = 0;
    while (offset < model.end && records[offset].kind != OPEN)
        offset++;
    return offset;
}

static void make_log(uint64_t seed)
{
    memset(&model, 0, sizeof model);
    model.prng.state = seed;
    snprintf(model.topic, sizeof model.topic, "t%d", (int)seed);
    struct create_topics_request_config config = {STR("segment.bytes"),
                                                  seed % 2 ? STR("2000") : STR("1000000")};
    struct create_topics_request_topic topic = {
        .name = str_of(model.topic), .num_partitions = 1, .replication_factor = 1, .configs = {&config, 1}};
    lab_ask(1, API_CREATE_TOPICS, 7,
            &(struct create_topics_request){.timeout_ms = 1000, .topics = {&topic, 1}}, NULL);
    lab_wait_ms(100);
    for (int64_t end = 100 + draw(700); model.end < end;) {
        int producer = draw(2 * PRODUCERS) - PRODUCERS;
        produce(producer < 0 ? -1 : producer, 1 + draw(draw(4) ? 5 : 30));
        if (producer >= 0 && draw(2))
            end_transaction(producer, draw(2));
    }
    model.start = draw(stable_offset() / 2 + 1);
    struct delete_records_request_partition cut = {0, model.start};
    struct delete_records_request_topic deleted = {str_of(model.topic), {&cut, 1}};
    lab_ask(1, API_DELETE_RECORDS, 2, &(struct delete_records_request){{&deleted, 1}, 1000}, NULL);
}

/* ---- the plain scan ---- */

static bool holds(const struct field *field, struct bytes part)
{
    for (int32_t at = 0; at + part.size <= field->size; at++)
        if (memcmp(field->text + at, part.data, (size_t)part.size) == 0)
            return true;
    return false;
}

static bool equals(const struct field *field, struct bytes wanted)
{
    return wanted.size < 0 || (wanted.size == field->size && holds(field, wanted));
}

static struct search_records_request asked;

static bool is_wanted(int64_t offset)
{
    const struct produced *record = &records[offset];
    bool has_header = record->name.size >= 0, committed = asked.isolation_level;
    if (offset < model.start || record->kind == MARKER ||
        (committed && (record->kind != PLAIN || offset >= stable_offset())))
        return false;
    return equals(&record->key, asked.key) &&
           (asked.header_name.size < 0 ||
            (equals(&record->name, asked.header_name) && equals(&record->header, asked.header_value))) &&
           (asked.contains.size <= 0 || holds(&record->key, asked.contains) ||
            holds(&record->value, asked.contains) ||
            (has_header && (holds(&record->name, asked.contains) || holds(&record->header, asked.contains))));
}

static void check_field(const struct field *field, struct bytes got, int32_t size)
{
    cr_assert_eq(size, field->size);
    cr_assert_eq(got.size, size < asked.max_field_bytes ? size : asked.max_field_bytes);
    cr_assert(got.size <= 0 || memcmp(got.data, field->text, (size_t)got.size) == 0);
}

static bool is_complete;
static int64_t found_count;

/* Its records are exactly those between where it began and `next_offset`. */
static void check_response(const void *body)
{
    const struct search_records_response *response = body;
    int64_t next = response->next_offset, step = asked.backwards ? -1 : 1;
    int64_t end = asked.end_offset < response->end_offset ? asked.end_offset : response->end_offset;
    int64_t begin = asked.begin_offset > model.start ? asked.begin_offset : model.start;
    int32_t count = 0;
    cr_assert_eq(response->error_code, KE_NONE);
    cr_assert_eq(response->begin_offset, model.start);
    cr_assert_eq(response->end_offset, asked.isolation_level ? stable_offset() : model.end);
    cr_assert_leq(response->records.count, asked.max_records);
    cr_assert(begin >= end || (asked.backwards ? next >= begin && next < end : next > begin && next <= end));
    for (int64_t at = asked.backwards ? end - 1 : begin; asked.backwards ? at >= next : at < next;
         at += step) {
        if (!is_wanted(at))
            continue;
        cr_assert_lt(count, response->records.count, "offset %lld is missing", (long long)at);
        const struct search_records_response_record *got = &response->records.items[count++];
        cr_assert(got->offset == at && got->timestamp == at &&
                  got->headers.count == (records[at].name.size >= 0));
        check_field(&records[at].key, got->key, got->key_size);
        check_field(&records[at].value, got->value, got->value_size);
        if (got->headers.count)
            check_field(&records[at].header, got->headers.items[0].value, got->headers.items[0].value_size);
    }
    cr_assert_eq(count, response->records.count);
    found_count += count;
    is_complete = asked.backwards ? next <= begin : next >= end;
    *(asked.backwards ? &asked.end_offset : &asked.begin_offset) = next;
}

static void search_at_random(void)
{
    const struct field none = {.size = -1}, contains = draw_field(5, 3);
    const struct field key = draw(4) ? none : draw_field(2, 100), name = draw(4) ? none : draw_field(1, 100);
    const struct field header = name.size < 0 ? none : draw_field(1, 2);
    asked = (struct search_records_request){.topic = str_of(model.topic),
                                            .contains = bytes_of(&contains),
                                            .key = bytes_of(&key),
                                            .header_name = bytes_of(&name),
                                            .header_value = bytes_of(&header),
                                            .max_time_ms = 1000};
    asked.begin_offset = draw(2) ? 0 : draw(model.end + 5);
    asked.end_offset = draw(2) ? INT64_MAX : draw(model.end + 5);
    asked.backwards = draw(2);
    asked.isolation_level = draw(3) > 0;
    for (is_complete = false; !is_complete;) {
        asked.max_records = 1 + draw(draw(2) ? 5 : 500);
        asked.max_bytes = 1 + draw(draw(4) ? 100000 : 500);
        asked.max_field_bytes = 1 + draw(2 * TEXT_MAX);
        asked.max_scan_bytes = draw(2) ? INT64_MAX : 1 + draw(3000);
        lab_ask(1, API_SEARCH_RECORDS, 0, &asked, check_response);
        node_check(lab_node(1));
    }
}

#define SETTINGS "transaction.partition.verification.enable=false\n"

Test(search, finds_what_a_plain_scan_finds)
{
    lab_begin_with(1, SETTINGS);
    for (uint64_t seed = 1; seed <= 12; seed++) {
        make_log(seed);
        for (int i = 0; i < 40; i++)
            search_at_random();
    }
    cr_expect_gt(found_count, 5000);
    lab_end();
}

Test(search, the_check_of_a_whole_batch_agrees_with_memmem)
{
    struct record_filter filter = RECORD_FILTER_ALL;
    int found = 0;
    for (int i = 0; i < 5000; i++) {
        size_t size = (size_t)draw(1500), part_size = 1 + (size_t)draw(draw(2) ? 8 : 80);
        uint8_t *data = mem_alloc(size + 1), part[80];
        int letters = 2 + draw(20);
        for (size_t at = 0; at < size + part_size; at++)
            *(at < size ? &data[at + 1] : &part[at - size]) = (uint8_t)(120 + draw(letters));
        if (part_size <= size && draw(2))
            memcpy(data + 1 + (draw(4) ? (size_t)draw((int64_t)(size - part_size) + 1) : size - part_size),
                   part, part_size);
        filter.contains = (struct bytes){part, (int32_t)part_size};
        bool is_there = memmem(data + 1, size, part, part_size) != NULL;
        cr_assert_eq(record_filter_may_pass(&filter, data + 1, size), is_there, "case %d", i);
        found += is_there;
        mem_free(data);
    }
    cr_expect(found > 1000 && found < 4000);
}

Test(search, contains_finds_what_json_has_escaped)
{
    static const struct {
        const char *stored, *wanted;
        bool is_found;
    } cases[] = {{"Z\\u00fcrich", "Zürich", true},  {"Z\\u00FCrich", "ü", true},
                 {"Z\\u00fcrich", "\\u00fc", true}, {"\\ud83d\\ude00", "😀", true},
                 {"a\\u003cb", "a<b", true},        {"\\\\\\u00fc", "ü", true},
                 {"Z\\\\u00fcrich", "ü", false},    {"\\u00f", "ü", false},
                 {"\\ud83d\\u00fc\\", "ü", true},   {"\\u00gc\\ud83d", "ü", false}};

    for (size_t i = 0; i < countof(cases); i++) {
        struct record_filter filter = RECORD_FILTER_ALL;
        filter.contains = (struct bytes){(const uint8_t *)cases[i].wanted, (int32_t)strlen(cases[i].wanted)};
        struct record record = {
            .value = {(const uint8_t *)cases[i].stored, (int32_t)strlen(cases[i].stored)}};
        cr_assert_eq(record_filter_passes(&filter, &record), cases[i].is_found, "case %zu", i);
        cr_assert(record_filter_may_pass(&filter, record.value.data, (size_t)record.value.size));
    }
}

static struct search_records_response last;

static void keep_response(const void *body)
{
    last = *(const struct search_records_response *)body;
}

static struct search_records_request request_for_all(void)
{
    const struct bytes none = {NULL, -1};
    return (struct search_records_request){.topic = str_of(model.topic),
                                           .end_offset = INT64_MAX,
                                           .contains = none,
                                           .key = none,
                                           .header_name = none,
                                           .header_value = none,
                                           .max_records = 10000,
                                           .max_bytes = 1 << 20,
                                           .max_field_bytes = 100,
                                           .max_scan_bytes = INT64_MAX,
                                           .max_time_ms = 1000};
}

Test(search, shows_nothing_above_the_high_watermark)
{
    int32_t brokers[] = {1, 2};
    struct create_topics_request_assignment assignment = {0, {brokers, 2}};
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = -1, .replication_factor = -1, .assignments = {&assignment, 1}};
    struct batch_writer writer = {0};
    struct buf batch = {0};
    lab_begin(3);
    lab_ask(1, API_CREATE_TOPICS, 7,
            &(struct create_topics_request){.timeout_ms = 1000, .topics = {&topic, 1}}, NULL);
    lab_wait_ms(100);
    model.topic[0] = 't';
    produce(-1, 3);
    lab_hang(2, true);
    batch_add(&writer, &(struct record_data){.key = {NULL, -1}, .value = {NULL, -1}});
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, &batch);
    struct produce_request_partition partition = {0, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic produced = {.name = STR("t"), .partitions = {&partition, 1}};
    lab_ask(1, API_PRODUCE, 9, &(struct produce_request){STR_NULL, 1, 1000, {&produced, 1}}, take_produced);
    asked = request_for_all();
    for (int backwards = 0; backwards < 2; backwards++) {
        asked.backwards = backwards;
        lab_ask(1, API_SEARCH_RECORDS, 0, &asked, keep_response);
        cr_expect(last.end_offset == 3 && last.records.count == 3);
    }
    lab_hang(2, false);
    lab_wait_ms(100);
    lab_ask(1, API_SEARCH_RECORDS, 0, &asked, keep_response);
    cr_expect_eq(last.records.count, 4);
    lab_ask(2, API_SEARCH_RECORDS, 0, &asked, keep_response);
    cr_expect_eq(last.error_code, KE_NOT_LEADER_OR_FOLLOWER);
    buf_free(&writer.records);
    buf_free(&batch);
    lab_end();
}

/* ---- a job that does not end by itself ---- */

static struct env_ops holding_ops;
static struct job *held;
static void (*submit_at_once)(struct env *env, struct job *job);

static void hold_search(struct env *env, struct job *job)
{
    if (job->lane != &job_lane_low && job->lane != &job_lane_idle) {
        submit_at_once(env, job);
        return;
    }
    cr_assert_null(held);
    held = job;
}

static void hold_search_jobs(void)
{
    lab_begin_with(1, SETTINGS);
    make_log(1);
    holding_ops = *lab_env(1)->ops;
    submit_at_once = holding_ops.submit;
    holding_ops.submit = hold_search;
    lab_env(1)->ops = &holding_ops;
    asked = request_for_all();
}

/* true: the search has gone on with another job. */
static bool release_job(void)
{
    struct job *job = held;
    cr_assert_not_null(job);
    held = NULL;
    submit_at_once(lab_env(1), job);
    lab_wait_ms(10);
    node_check(lab_node(1));
    return held != NULL;
}

Test(search, responds_without_progress_when_the_disk_hangs)
{
    hold_search_jobs();
    lab_ask(1, API_SEARCH_RECORDS, 0, &asked, keep_response);
    cr_expect(last.error_code == KE_NONE && last.next_offset == model.start && last.records.count == 0);
    cr_expect(!release_job());
    lab_end();
}

Test(search, stops_when_its_connection_closes)
{
    struct buf frame = {0}, response = {0};
    hold_search_jobs();
    buf_put_u32(&frame, 0);
    buf_put_u16(&frame, (uint16_t)wire_key_swap(API_SEARCH_RECORDS));
    buf_put_zero(&frame, 2 + 4 + 2 + 1); /* Version, correlation id, client id, tags. */
    wire_encode(wire_apis[API_SEARCH_RECORDS].request, 0, &asked, &frame, NULL);
    put_be32(frame.data, (uint32_t)frame.size - 4);
    struct tube *tube = lab_dial(LAB_CLIENTS);
    cr_assert(lab_say(tube, frame.data, frame.size, 10, &response));
    cr_expect_eq(held->lane, &job_lane_low);
    cr_assert(release_job());
    cr_expect_eq(held->lane, &job_lane_idle);
    lab_hang_up(tube);
    lab_wait_ms(10);
    cr_expect(!release_job());
    cr_expect_eq(response.size, 0);
    buf_free(&frame);
    buf_free(&response);
    lab_end();
}

/* ---- from ---- */

Test(search, from_reads_the_times_that_libc_writes)
{
    struct records_from from;
    for (int i = 0; i < 5000; i++) {
        time_t seconds = (time_t)(prng_below(&model.prng, 10000000000) + 86400), local = seconds - 5400;
        struct tm parts;
        char text[64];
        strftime(text, sizeof text, i % 2 ? "%Y-%m-%dT%H:%M:%S.25Z" : "%Y-%m-%dT%H:%M:%S.250999-01:30",
                 gmtime_r(i % 2 ? &seconds : &local, &parts));
        cr_assert(records_from_parse(str_of(text), 0, &from), "%s", text);
        cr_assert(from.kind == FROM_TIME && from.value == (int64_t)seconds * 1000 + 250, "%s", text);
    }
    cr_expect(records_from_parse(STR("-15m"), 1000000, &from) && from.value == 100000);
    cr_expect(records_from_parse(STR("2026"), 0, &from) && from.kind == FROM_OFFSET && from.value == 2026);
    static const char *const wrong[] = {
        "", "-5", "@", "1x", "2026-02-29", "2026-00-01", "2026-01-31T24:00", "9223372036854775808", "Latest"};
    for (size_t i = 0; i < countof(wrong); i++)
        cr_expect(!records_from_parse(str_of(wrong[i]), 0, &from), "%s", wrong[i]);
}
