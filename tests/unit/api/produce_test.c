/* produce_test.c - times, sizes and transactions of what is written; see also api_test.c. */
#include "broker/base/net/header.h"
#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/front/api/data/producing.h"
#include "protocol/record_iter.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

static const int64_t NOW_MS = 1800000000000, HOUR_MS = 3600000; /* When the lab opens. */
static const char log_path[] = "/data/t-0/00000000000000000000.log";

static struct arena arena;
static struct {
    int16_t error, last_error; /* Of the first partition that was named, and of the last. */
    int64_t append_ms;
    uint64_t bad; /* A bit for each record. */
} told;

static void take_created(const void *body)
{
    cr_assert_eq(((const struct create_topics_response *)body)->topics.items[0].error_code, KE_NONE);
}

/* Names and values in turn. */
static void begin(const char *const *settings, int32_t count)
{
    struct create_topics_request_config configs[4];
    for (int32_t i = 0; i < count; i++)
        configs[i] =
            (struct create_topics_request_config){str_of(settings[2 * i]), str_of(settings[2 * i + 1])};
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = 1, .replication_factor = 1, .configs = {configs, count}};
    lab_begin_with(1, "offsets.topic.num.partitions=1\ntransaction.state.log.num.partitions=1\n");
    lab_ask(1, API_CREATE_TOPICS, 5, &(struct create_topics_request){{&topic, 1}, 1000, false}, take_created);
}

static void end(void)
{
    lab_end();
    arena_free(&arena);
}

static struct produce_request_partition batch_of(struct batch_meta meta, const int64_t *times, int count,
                                                 int32_t size)
{
    struct batch_writer writer = {0};
    struct buf batch = {0};
    for (int i = 0; i < count; i++)
        batch_add(&writer, &(struct record_data){.timestamp = times[i],
                                                 .key = {NULL, -1},
                                                 .value = {arena_zalloc(&arena, (size_t)size), size}});
    batch_finish(&writer, &meta, &batch);
    struct str kept = arena_str(&arena, (struct str){(char *)batch.data, (int32_t)batch.size});
    buf_free(&writer.records);
    buf_free(&batch);
    return (struct produce_request_partition){0, {.data = (const uint8_t *)kept.data, .size = kept.size}};
}

static void take_produced(const void *body)
{
    const struct produce_response_topic *topic = &((const struct produce_response *)body)->topics.items[0];
    const struct produce_response_partition *first = &topic->partitions.items[0];
    told.error = first->error_code;
    told.last_error = topic->partitions.items[topic->partitions.count - 1].error_code;
    told.append_ms = first->log_append_time_ms;
    told.bad = 0;
    for (int32_t i = 0; i < first->record_errors.count; i++)
        told.bad |= 1ull << first->record_errors.items[i].batch_index;
}

static int16_t send_all(struct str txn_id, struct produce_request_partition *batches, int32_t count)
{
    struct produce_request_topic topic = {.name = STR("t"), .partitions = {batches, count}};
    lab_ask(1, API_PRODUCE, 12, &(struct produce_request){txn_id, -1, 10000, {&topic, 1}}, take_produced);
    return told.error;
}

static int16_t send_at(const int64_t *times, int count)
{
    struct produce_request_partition batch = batch_of((struct batch_meta)BATCH_META_NONE, times, count, 1);
    return send_all(STR_NULL, &batch, 1);
}

static struct record_batch first_batch(void)
{
    const struct buf *file = lab_file(1, log_path);
    struct record_batch batch;
    cr_assert(!batch_view(file->data, file->size, &batch) && batch_crc_ok(&batch));
    return batch;
}

/* CORRUPT_MESSAGE would make the client try again until its time is over. */
Test(produce, an_empty_batch_is_refused_for_good, .fini = end)
{
    begin(NULL, 0);
    struct produce_request_partition batch = batch_of((struct batch_meta)BATCH_META_NONE, &NOW_MS, 1, 1);
    put_be32((uint8_t *)(uintptr_t)batch.records.data + 23, (uint32_t)-1); /* Its last offset. */
    cr_expect_eq(send_all(STR_NULL, &batch, 1), KE_INVALID_RECORD);
}

/* ---- times ---- */

Test(produce, each_record_of_a_wrong_time_is_named, .fini = end)
{
    begin((const char *[]){"message.timestamp.before.max.ms", "3600000", "message.timestamp.after.max.ms",
                           "60000"},
          2);
    int64_t times[] = {NOW_MS, NOW_MS - 2 * HOUR_MS, NOW_MS - HOUR_MS / 2, NOW_MS + HOUR_MS / 2,
                       -1,     NOW_MS + 50000};
    cr_expect_eq(send_at(times, countof(times)), KE_INVALID_TIMESTAMP);
    cr_expect_eq(told.bad, 1 << 1 | 1 << 3);
    cr_expect_eq(lab_file(1, log_path)->size, 0);
    times[1] = times[3] = NOW_MS;
    cr_expect_eq(send_at(times, countof(times)), KE_NONE);
    cr_expect(told.append_ms == -1 && first_batch().max_timestamp == NOW_MS + 50000);
}

Test(produce, the_brokers_time_takes_the_place_of_any_other, .fini = end)
{
    begin((const char *[]){"message.timestamp.type", "LogAppendTime", "message.timestamp.before.max.ms", "1"},
          2);
    lab_wait_ms(1234);
    int64_t before_ms = NOW_MS + lab_now_ms();
    cr_assert_eq(send_at((int64_t[]){5, 6}, 2), KE_NONE);
    cr_expect(told.append_ms >= before_ms && told.append_ms <= NOW_MS + lab_now_ms());
    cr_expect(first_batch().max_timestamp == told.append_ms &&
              (first_batch().attributes & BATCH_APPEND_TIME));
}

Test(produce, a_segment_rolls_within_its_jitter, .fini = end)
{
    begin((const char *[]){"segment.ms", "100000", "segment.jitter.ms", "90000"}, 2);
    int64_t begin_ms = lab_now_ms(), offset = 0;
    for (; !lab_file(
               1, arena_printf(&arena, "/data/t-0/%020lld.log", (long long)(offset ? offset - 1 : 1)).data) ||
           offset == 1;
         offset++) {
        cr_assert_lt(lab_now_ms() - begin_ms, 100000, "only segment.ms counts");
        cr_assert_eq(send_at((int64_t[]){NOW_MS + lab_now_ms()}, 1), KE_NONE);
        lab_wait_ms(1000);
    }
    cr_expect_geq(lab_now_ms() - begin_ms, 10000);
}

/* ---- sizes ---- */

Test(produce, a_batch_has_to_fit_as_the_topic_packs_it, .fini = end)
{
    struct batch_meta packed = BATCH_META_NONE;
    packed.attributes = CODEC_ZSTD;
    begin((const char *[]){"compression.type", "uncompressed", "max.message.bytes", "2000"}, 2);
    struct produce_request_partition large = batch_of(packed, &NOW_MS, 1, 5000),
                                     small = batch_of(packed, &NOW_MS, 1, 1500);
    cr_assert_lt(large.records.size, 2000);
    cr_expect_eq(send_all(STR_NULL, &large, 1), KE_MESSAGE_TOO_LARGE);
    cr_expect_eq(send_all(STR_NULL, &small, 1), KE_NONE);
    struct record_batch written = first_batch();
    cr_expect(batch_codec(&written) == CODEC_NONE && written.size > 1500);
}

/* ---- transactions ---- */

static struct batch_meta writer;

static void take_coordinator(const void *body)
{
    told.error = ((const struct find_coordinator_response *)body)->error_code;
}

static void await_coordinator(int8_t type)
{
    do {
        lab_ask(1, API_FIND_COORDINATOR, 3,
                &(struct find_coordinator_request){.key = STR("x"), .key_type = type}, take_coordinator);
        lab_wait_ms(100);
    } while (told.error);
}

static void take_producer(const void *body)
{
    const struct init_producer_id_response *response = body;
    told.error = response->error_code;
    writer =
        (struct batch_meta){0, -1, BATCH_TRANSACTIONAL, response->producer_id, response->producer_epoch, 0};
}

static int16_t init(struct str id)
{
    lab_ask(1, API_INIT_PRODUCER_ID, 4, &(struct init_producer_id_request){id, 60000, -1, -1, false, false},
            take_producer);
    return told.error;
}

static void begin_as_writer(void)
{
    begin(NULL, 0);
    await_coordinator(COORDINATOR_TXN);
    cr_assert_eq(init(STR("x")), KE_NONE);
}

/* Under a later epoch it would keep the marker out, and readers would wait behind the transaction for ever.
 */
Test(produce, nothing_plain_gets_into_an_open_transaction, .init = begin_as_writer, .fini = end)
{
    struct produce_request_partition batch = batch_of(writer, &NOW_MS, 1, 1);
    cr_assert_eq(send_all(STR("x"), &batch, 1), KE_NONE);
    writer.attributes = 0;
    writer.producer_epoch += 2;
    batch = batch_of(writer, &NOW_MS, 1, 1);
    cr_expect_eq(send_all(STR_NULL, &batch, 1), KE_INVALID_TXN_STATE);
}

/* Each would be a question to the coordinator, with a copy of the transactional id. */
Test(produce, a_request_is_of_one_producer, .init = begin_as_writer, .fini = end)
{
    enum { COUNT = 1000 };
    static struct produce_request_partition batches[COUNT];
    for (int i = 0; i < COUNT; i++, writer.producer_id++)
        batches[i] = batch_of(writer, &NOW_MS, 1, 1);
    cr_expect_eq(send_all(STR("x"), batches, COUNT), KE_NONE);
    cr_expect_eq(told.last_error, KE_INVALID_PRODUCER_ID_MAPPING);
    cr_expect_lt(lab_file(1, "/data/__transaction_state-0/00000000000000000000.log")->size, 1000,
                 "it was asked about all");
}

static void take_committed(const void *body)
{
    told.error =
        ((const struct txn_offset_commit_response *)body)->topics.items[0].partitions.items[0].error_code;
}

static void take_fetched(const void *body)
{
    told.error = ((const struct offset_fetch_response *)body)->topics.items[0].partitions.items[0].error_code;
}

/* Whoever heard that there is none would begin at an end of the topic. */
Test(produce, the_next_coordinator_knows_of_a_groups_first_offsets_in_an_open_transaction,
     .init = begin_as_writer, .fini = end)
{
    int32_t zero = 0;
    struct txn_offset_commit_request_partition partition = {.committed_offset = 5};
    struct txn_offset_commit_request_topic topic = {.name = STR("t"), .partitions = {&partition, 1}};
    struct offset_fetch_request_topic wanted = {STR("t"), {&zero, 1}};
    await_coordinator(COORDINATOR_GROUP);
    lab_ask(1, API_TXN_OFFSET_COMMIT, 5,
            &(struct txn_offset_commit_request){STR("x"),
                                                STR("g"),
                                                writer.producer_id,
                                                writer.producer_epoch,
                                                -1,
                                                STR(""),
                                                STR_NULL,
                                                {&topic, 1}},
            take_committed);
    cr_assert_eq(told.error, KE_NONE);
    lab_stop(1);
    lab_start(1);
    lab_ask(
        1, API_OFFSET_FETCH, 7,
        &(struct offset_fetch_request){.group_id = STR("g"), .topics = {&wanted, 1}, .require_stable = true},
        take_fetched);
    cr_expect_eq(told.error, KE_UNSTABLE_OFFSET_COMMIT, "%d", told.error);
}

/* ---- the time of helpers ---- */

static struct job *held;
static int32_t pause_ms;

static void hold(struct env *env, struct job *job)
{
    (void)env;
    cr_assert_null(held);
    held = job;
}

/* Sends what takes long to unpack; the helper does not begin. Yields the node's end of the connection. */
static struct conn *occupy_helper(struct tube *tube)
{
    struct batch_meta meta = BATCH_META_NONE;
    meta.attributes = CODEC_GZIP;
    struct produce_request_partition batch = batch_of(meta, &NOW_MS, 1, 1 << 20);
    struct produce_request_topic topic = {.name = STR("t"), .partitions = {&batch, 1}};
    struct buf frame = {0};
    buf_put(&frame, "size", 4);
    header_put(&frame, &(struct request_header){.key = API_PRODUCE, .version = 7, .client_id = STR("c")});
    wire_encode(wire_apis[API_PRODUCE].request, 7, &(struct produce_request){STR_NULL, 0, 10000, {&topic, 1}},
                &frame, NULL);
    put_be32(frame.data, (uint32_t)frame.size - 4);
    const struct env_ops *usual = lab_env(1)->ops;
    struct env_ops holding = *usual;
    holding.submit = hold;
    held = NULL;
    lab_env(1)->ops = &holding;
    lab_say(tube, frame.data, frame.size, 1, &frame);
    lab_env(1)->ops = usual;
    buf_free(&frame);
    cr_assert_not_null(held);
    return container_of(held, struct reviewing, job)->produced->producing->request->conn;
}

static void release_helper(void)
{
    lab_env(1)->ops->submit(lab_env(1), held);
    lab_wait_ms(1);
}

static void take_pause(const void *body)
{
    pause_ms = ((const struct api_versions_response *)body)->throttle_time_ms;
}

static int32_t pause_of(const char *user)
{
    lab_be(user);
    lab_ask(1, API_API_VERSIONS, 1, &(struct api_versions_request){0}, take_pause);
    return pause_ms;
}

Test(produce, who_hangs_up_pays_for_the_helper_all_the_same, .fini = end)
{
    struct alter_client_quotas_request_entity each = {STR("user"), STR_NULL};
    struct alter_client_quotas_request_op limit = {STR("request_percentage"), 1, false};
    struct alter_client_quotas_request_entry entry = {{&each, 1}, {&limit, 1}};
    begin(NULL, 0);
    lab_ask(1, API_ALTER_CLIENT_QUOTAS, 1, &(struct alter_client_quotas_request){{&entry, 1}, false}, NULL);
    struct tube *tube = lab_dial(LAB_CLIENTS);
    conn_set_user(occupy_helper(tube), STR("alice")); /* The first is only to get at the connection. */
    release_helper();
    conn_close(occupy_helper(tube)); /* As when an earlier answer cannot be written. */
    lab_hang_up(tube);
    lab_wait_ms(500);
    cr_expect_eq(pause_of("alice"), 0);
    release_helper();
    cr_expect_gt(pause_of("alice"), 0);
    cr_expect_eq(pause_of("ANONYMOUS"), 0);
}
