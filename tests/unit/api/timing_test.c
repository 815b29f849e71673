/* timing_test.c - how long quotas and failovers take, on the simulated clock. */
#include "protocol/record_batch.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>
#include <stdlib.h>

enum { RECORD_SIZE = 50000 };

static struct {
    int16_t error;
    int32_t throttle_ms, size;
} last;

static void take_created(const void *body)
{
    const struct create_topics_response *response = body;
    last.error = response->topics.items[0].error_code;
    last.throttle_ms = response->throttle_time_ms;
}

static int16_t create(int node, struct create_topics_request_topic topic)
{
    struct create_topics_request request = {.topics = {&topic, 1}, .timeout_ms = 10000};
    lab_ask(node, API_CREATE_TOPICS, 6, &request, take_created);
    return last.error;
}

static struct create_topics_request_topic five_partitions(const char *name)
{
    return (struct create_topics_request_topic){
        .name = str_of(name), .num_partitions = 5, .replication_factor = 1};
}

static void set_quota(const char *key, double value)
{
    struct alter_client_quotas_request_entity entity = {STR("client-id"), STR_NULL};
    struct alter_client_quotas_request_op op = {.key = str_of(key), .value = value};
    struct alter_client_quotas_request_entry entry = {{&entity, 1}, {&op, 1}};
    lab_ask(1, API_ALTER_CLIENT_QUOTAS, 1, &(struct alter_client_quotas_request){.entries = {&entry, 1}},
            NULL);
    lab_wait_ms(100);
}

static void take_produced(const void *body)
{
    const struct produce_response *response = body;
    last.error = response->topics.items[0].partitions.items[0].error_code;
}

static int16_t produce(void)
{
    static uint8_t value[RECORD_SIZE];
    struct batch_writer writer = {0};
    struct buf batch = {0};
    struct batch_meta meta = BATCH_META_NONE;
    batch_add(&writer, &(struct record_data){.timestamp = env_wall(lab_env(1)),
                                             .key = {NULL, -1},
                                             .value = {value, RECORD_SIZE}});
    batch_finish(&writer, &meta, &batch);

    struct produce_request_partition partition = {0, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic topic = {.name = STR("t"), .partitions = {&partition, 1}};
    struct produce_request request = {
        .transactional_id = STR_NULL, .acks = -1, .timeout_ms = 1000, .topics = {&topic, 1}};
    lab_ask(1, API_PRODUCE, 9, &request, take_produced);

    buf_free(&writer.records);
    buf_free(&batch);
    return last.error;
}

static void take_fetched(const void *body)
{
    const struct fetch_response *response = body;
    last.throttle_ms = response->throttle_time_ms;
    last.size = response->topics.count ? response->topics.items[0].partitions.items[0].records.size : 0;
}

static int32_t fetch(void)
{
    struct fetch_request_partition partition = {.partition_max_bytes = 10000000};
    struct fetch_request_topic topic = {.topic = STR("t"), .partitions = {&partition, 1}};
    struct fetch_request request = {
        .replica_id = -1, .max_wait_ms = 30000, .min_bytes = 1, .max_bytes = 10000000, .topics = {&topic, 1}};
    lab_ask(1, API_FETCH, 4, &request, take_fetched);
    return last.size;
}

static void exceed_fetch_quota(const char *settings)
{
    lab_begin_with(1, settings);
    cr_assert_eq(create(1, five_partitions("t")), KE_NONE);
    set_quota("consumer_byte_rate", 1000000);
    for (int i = 0; i < 40; i++)
        cr_assert_eq(produce(), KE_NONE);

    int64_t begin_ms = lab_now_ms();
    cr_assert_gt(fetch(), 900000);
    cr_assert_gt(fetch(), 900000);
    cr_assert_leq(fetch(), 0);
    cr_expect_eq(lab_now_ms(), begin_ms, "the response comes before the pause");

    int32_t pause_ms = last.throttle_ms;
    cr_expect(pause_ms > 850 && pause_ms < 1100, "%d ms", pause_ms);
    cr_assert_gt(fetch(), 900000);
    cr_expect_geq(lab_now_ms() - begin_ms, pause_ms);
    cr_expect_lt(lab_now_ms() - begin_ms, pause_ms + 100);
    lab_end();
}

Test(timing, a_consumer_pauses_for_the_bytes_above_its_quota)
{
    exceed_fetch_quota("quota.window.num=2\nnum.io.threads=1\n");
    exceed_fetch_quota("quota.window.num=2\nnum.io.threads=2\n");
}

Test(timing, a_client_pauses_for_the_partitions_above_its_quota)
{
    lab_begin_with(3, "controller.quota.window.num=1\n");
    set_quota("controller_mutation_rate", 2);

    cr_assert_eq(create(2, five_partitions("first")), KE_NONE);
    cr_expect(last.throttle_ms > 1400 && last.throttle_ms <= 1501, "%d ms", last.throttle_ms);

    cr_assert_eq(create(3, five_partitions("second")), KE_THROTTLING_QUOTA_EXCEEDED);
    cr_expect(last.throttle_ms > 1400 && last.throttle_ms <= 1501, "%d ms", last.throttle_ms);

    lab_wait_ms(last.throttle_ms);
    cr_expect_eq(create(3, five_partitions("second")), KE_NONE);
    lab_end();
}

/* Starts three nodes with long sessions, and a topic whose next leader is node 1. */
static void begin_led_by(int32_t leader)
{
    int32_t ids[] = {leader, 1, 5 - leader};
    struct create_topics_request_assignment assignment = {0, {ids, 3}};
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = -1, .replication_factor = -1, .assignments = {&assignment, 1}};

    lab_begin_with(3, "broker.session.timeout.ms=180000\nadmin.access=full\n");
    cr_assert_eq(create(1, topic), KE_NONE);
    lab_wait_ms(3000);
}

static void expect_short_write_gap(int32_t leader, void (*end)(int node))
{
    begin_led_by(leader);
    int64_t begin_ms = lab_now_ms();
    end(leader);

    while (produce() != KE_NONE && lab_now_ms() - begin_ms < 5000)
        lab_wait_ms(10);
    cr_expect_lt(lab_now_ms() - begin_ms, 5000);
    lab_end();
}

Test(timing, writes_resume_before_the_session_of_a_lost_leader_ends)
{
    for (int32_t leader = 2; leader <= 3; leader++) {
        expect_short_write_gap(leader, lab_kill);
        expect_short_write_gap(leader, lab_stop);
    }
}

static int64_t reported_last_alive_ms(void)
{
    static const char request[] = "GET /v1/failovers HTTP/1.1\r\nHost: localhost\r\n\r\n",
                      key[] = "\"lastAliveMs\":";
    struct buf response = {0};
    struct tube *tube = lab_dial_http(lab_http_parser());
    lab_say(tube, request, strlen(request), 3000, &response);
    lab_hang_up(tube);
    buf_put_u8(&response, 0);

    const char *found = strstr((const char *)response.data, key);
    cr_expect(found, "%s", (const char *)response.data);
    int64_t alive_ms = found ? strtoll(found + strlen(key), NULL, 10) : -1;
    buf_free(&response);
    return alive_ms;
}

Test(timing, a_killed_broker_was_last_alive_shortly_before)
{
    for (int32_t leader = 2; leader <= 3; leader++) {
        begin_led_by(leader);
        int64_t killed_ms = env_wall(lab_env(1));
        lab_kill(leader);
        lab_wait_ms(3000);

        int64_t before_ms = killed_ms - reported_last_alive_ms();
        cr_expect(before_ms >= 0 && before_ms <= 1000, "%lld ms", (long long)before_ms);
        lab_end();
    }
}
