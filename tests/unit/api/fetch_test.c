/* fetch_test.c - fetch sessions, and those who would misuse them. */
#include "broker/base/net/header.h"
#include "protocol/record_batch.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

static struct {
    int16_t error;
    int32_t id;
} fetched;

static void take_fetched(const void *body)
{
    const struct fetch_response *response = body;
    fetched.error = response->error_code;
    fetched.id = response->session_id;
}

static void fetch(int16_t version, struct fetch_request request)
{
    request.max_bytes = 1;
    lab_ask(1, API_FETCH, version, &request, take_fetched);
}

/* The name would be that of a request which is long gone when the next one comes. */
Test(fetch, a_session_of_topic_ids_takes_no_names)
{
    struct fetch_request_partition partition = {.partition_max_bytes = 1};
    struct fetch_request_topic topic = {.topic = STR("a-name"), .partitions = {&partition, 1}};
    lab_begin(1);
    fetch(13, (struct fetch_request){.replica_id = -1});
    cr_assert_eq(fetched.error, KE_NONE);
    struct fetch_request next = {
        .replica_id = -1, .session_id = fetched.id, .session_epoch = 1, .topics = {&topic, 1}};
    fetch(12, next);
    cr_assert_eq(fetched.error, KE_FETCH_SESSION_TOPIC_ID_ERROR);
    next.topics.count = 0;
    fetch(13, next);
    cr_assert_eq(fetched.error, KE_NONE);
    lab_end();
}

/* There is room for a single session. */
static void begin_narrow(void)
{
    lab_begin_with(1, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
                      "super.users=User:node\nmax.incremental.fetch.session.cache.slots=1\n");
    lab_be("node");
}

/* Over a connection of its own, without a name. Yields the session's id. */
static int32_t fetch_as_stranger(void)
{
    struct fetch_request request = {.replica_id = 3, .max_bytes = 1};
    struct buf out = {0}, answer = {0};
    struct tube *tube = lab_dial(LAB_CLIENTS);
    buf_put_u32(&out, 0);
    header_put(&out, &(struct request_header){API_FETCH, 13, 1, STR("c"), {0}});
    wire_encode(wire_apis[API_FETCH].request, 13, &request, &out, NULL);
    put_be32(out.data, (uint32_t)(out.size - 4));
    cr_assert(lab_say(tube, out.data, out.size, 1000, &answer));
    struct cursor in = cursor_of(answer.data, answer.size);
    cursor_take(&in, 4 + 4 + 1 + 4 + 2); /* Up to the error. */
    int32_t id = (int32_t)cursor_u32(&in);
    cr_assert_not(in.bad);
    lab_hang_up(tube);
    buf_free(&out);
    buf_free(&answer);
    return id;
}

Test(fetch, who_only_says_that_he_is_a_broker_takes_no_session_away)
{
    begin_narrow();
    fetch(13, (struct fetch_request){.replica_id = 2});
    int32_t id = fetched.id;
    cr_assert_neq(id, 0);
    cr_assert_eq(fetch_as_stranger(), 0);
    fetch(13, (struct fetch_request){.replica_id = 2, .session_id = id, .session_epoch = 1});
    cr_assert_eq(fetched.error, KE_NONE);
    lab_end();
}

Test(fetch, a_follower_takes_its_session_with_it)
{
    begin_narrow();
    fetch(13, (struct fetch_request){.replica_id = 2});
    cr_assert_neq(fetched.id, 0);
    fetch(13, (struct fetch_request){.replica_id = -1});
    cr_assert_eq(fetched.id, 0);
    lab_be("node");
    fetch(13, (struct fetch_request){.replica_id = -1});
    cr_assert_neq(fetched.id, 0);
    lab_end();
}

Test(fetch, a_brokers_id_gives_a_bounded_number_of_sessions)
{
    int opened = 0;
    begin_narrow();
    do
        fetch(13, (struct fetch_request){.replica_id = 1});
    while (fetched.id && ++opened < 1000);
    cr_assert(opened > 64 && opened < 200, "%d", opened);

    lab_be("node"); /* This closes the connection. */
    fetch(13, (struct fetch_request){.replica_id = -1});
    cr_assert_neq(fetched.id, 0);
    lab_end();
}

/* ---- who gets his turn ---- */

enum { PARTITIONS = 3 };

static struct uuid topic_id;
static int32_t served; /* The partition that had something; -1: none. */

static void take_created(const void *body)
{
    topic_id = ((const struct create_topics_response *)body)->topics.items[0].topic_id;
}

static void take_served(const void *body)
{
    const struct fetch_response *response = body;
    fetched.error = response->error_code;
    fetched.id = response->session_id;
    served = -1;
    for (int32_t p = 0; response->topics.count && p < response->topics.items[0].partitions.count; p++) {
        const struct fetch_response_partition *partition = &response->topics.items[0].partitions.items[p];
        cr_assert_eq(partition->error_code, KE_NONE);
        if (partition->records.size > 0)
            served = partition->partition_index;
    }
}

static void produce_into(const char *name, int32_t index)
{
    struct batch_writer writer = {0};
    struct buf batch = {0};
    struct batch_meta meta = BATCH_META_NONE;
    batch_add(&writer,
              &(struct record_data){.timestamp = lab_now_ms(), .key = {NULL, -1}, .value = {NULL, -1}});
    batch_finish(&writer, &meta, &batch);
    struct produce_request_partition partition = {index, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic topic = {.name = str_of(name), .partitions = {&partition, 1}};
    lab_ask(1, API_PRODUCE, 9,
            &(struct produce_request){
                .transactional_id = STR_NULL, .acks = 1, .timeout_ms = 1000, .topics = {&topic, 1}},
            NULL);
    buf_free(&writer.records);
    buf_free(&batch);
}

/* Who has much to catch up with must not take the place of all others in each answer. */
Test(fetch, in_a_session_all_partitions_get_their_turn)
{
    struct create_topics_request_topic new = {
        .name = STR("t"), .num_partitions = PARTITIONS, .replication_factor = 1};
    struct fetch_request_partition partitions[PARTITIONS] = {0};
    struct fetch_request_topic topic = {.topic = STR_NULL, .partitions = {partitions, PARTITIONS}};
    lab_begin(1);
    lab_ask(1, API_CREATE_TOPICS, 7, &(struct create_topics_request){.timeout_ms = 1000, .topics = {&new, 1}},
            take_created);
    topic.topic_id = topic_id;
    for (int32_t p = 0; p < PARTITIONS; p++) {
        for (int i = 0; i < 4; i++)
            produce_into("t", p);
        partitions[p] = (struct fetch_request_partition){.partition = p,
                                                         .current_leader_epoch = -1,
                                                         .last_fetched_epoch = -1,
                                                         .log_start_offset = -1,
                                                         .partition_max_bytes = 1};
    }
    struct fetch_request request = {.replica_id = -1, .max_bytes = 1, .min_bytes = 1, .topics = {&topic, 1}};
    int times[PARTITIONS] = {0};
    for (int32_t i = 0; i < 2 * PARTITIONS; i++) { /* Room is for one batch each time. */
        lab_ask(1, API_FETCH, 13, &request, take_served);
        cr_assert(fetched.error == KE_NONE && served >= 0);
        times[served]++;
        partitions[served].fetch_offset++;
        request.session_id = fetched.id;
        request.session_epoch = i + 1;
        topic.partitions.items = &partitions[served]; /* It alone has changed. */
        topic.partitions.count = 1;
    }
    for (int32_t p = 0; p < PARTITIONS; p++)
        cr_expect_eq(times[p], 2, "partition %d had %d turns", p, times[p]);
    lab_end();
}

/* ---- who lacks the end ---- */

static int16_t from[2]; /* Node 1 and 2. */

static void take_first(const void *body)
{
    from[0] = ((const struct fetch_response *)body)->topics.items[0].partitions.items[0].error_code;
}

static void take_second(const void *body)
{
    from[1] = ((const struct fetch_response *)body)->topics.items[0].partitions.items[0].error_code;
}

/* The leader may have it. KafkaJS starts over at OFFSET_OUT_OF_RANGE, whoever says so. */
Test(fetch, only_a_leader_knows_that_there_is_no_such_offset)
{
    struct create_topics_request_topic new = {.name = STR("t"), .num_partitions = 1, .replication_factor = 2};
    struct fetch_request_partition partition = {.fetch_offset = 5,
                                                .current_leader_epoch = -1,
                                                .last_fetched_epoch = -1,
                                                .log_start_offset = -1,
                                                .partition_max_bytes = 1};
    struct fetch_request_topic topic = {.topic = STR("t"), .partitions = {&partition, 1}};
    struct fetch_request request = {
        .replica_id = -1, .session_epoch = -1, .max_bytes = 1, .min_bytes = 1, .topics = {&topic, 1}};
    lab_begin(2);
    lab_ask(1, API_CREATE_TOPICS, 5, &(struct create_topics_request){.timeout_ms = 1000, .topics = {&new, 1}},
            NULL);
    lab_wait_ms(1000);
    lab_ask(1, API_FETCH, 12, &request, take_first);
    lab_ask(2, API_FETCH, 12, &request, take_second);
    bool first = from[0] == KE_OFFSET_OUT_OF_RANGE;
    cr_expect_eq(from[!first], KE_OFFSET_OUT_OF_RANGE, "%d", from[!first]);
    cr_expect_eq(from[first], KE_OFFSET_NOT_AVAILABLE, "%d", from[first]);
    lab_end();
}

static int32_t record_bytes;

static void take_size(const void *body)
{
    const struct fetch_response_partition *partition =
        &((const struct fetch_response *)body)->topics.items[0].partitions.items[0];
    cr_assert_eq(partition->error_code, KE_NONE);
    record_bytes = partition->records.size;
}

/* kafka-replica-verification says -2, to be answered by followers as well. */
Test(fetch, who_inspects_replicas_sees_only_what_is_committed)
{
    struct create_topics_request_assignment assignment = {0, {(int32_t[]){1, 2, 3}, 3}};
    struct create_topics_request_topic new = {
        .name = STR("t"), .num_partitions = -1, .replication_factor = -1, .assignments = {&assignment, 1}};
    struct fetch_request_partition partition = {
        .current_leader_epoch = -1, .log_start_offset = -1, .partition_max_bytes = 1000};
    struct fetch_request_topic topic = {.topic = STR("t"), .partitions = {&partition, 1}};
    struct fetch_request request = {
        .replica_id = -2, .session_epoch = -1, .max_bytes = 1000, .topics = {&topic, 1}};
    lab_begin(3);
    lab_ask(1, API_CREATE_TOPICS, 5, &(struct create_topics_request){.timeout_ms = 1000, .topics = {&new, 1}},
            NULL);
    lab_wait_ms(1000);
    lab_hang(3, true);
    produce_into("t", 0);
    lab_wait_ms(10);
    for (int node = 1; node <= 2; node++) {
        lab_ask(node, API_FETCH, 10, &request, take_size);
        cr_expect_leq(record_bytes, 0, "node %d", node);
    }
    lab_hang(3, false);
    lab_wait_ms(1000);
    for (int node = 1; node <= 2; node++) {
        lab_ask(node, API_FETCH, 10, &request, take_size);
        cr_expect_gt(record_bytes, 0, "node %d", node);
    }
    lab_end();
}

/* ---- when there is less than he wants ---- */

static int32_t topic_count;

static void take_topics(const void *body)
{
    topic_count = ((const struct fetch_response *)body)->topics.count;
    take_size(body);
}

/* Of t-0, t-1 and u-0, for a second. Yields how long it took. */
static int64_t fetch_much(int32_t partition_bytes)
{
    struct fetch_request_partition partitions[2];
    for (int32_t p = 0; p < 2; p++)
        partitions[p] = (struct fetch_request_partition){.partition = p,
                                                         .current_leader_epoch = -1,
                                                         .last_fetched_epoch = -1,
                                                         .partition_max_bytes = partition_bytes};
    struct fetch_request_topic topics[] = {{.topic = STR("t"), .partitions = {partitions, 2}},
                                           {.topic = STR("u"), .partitions = {partitions, 1}}};
    int64_t begin_ms = lab_now_ms();
    lab_ask(1, API_FETCH, 12,
            &(struct fetch_request){.replica_id = -1,
                                    .session_epoch = -1,
                                    .max_bytes = 1000,
                                    .min_bytes = 1000,
                                    .max_wait_ms = 1000,
                                    .topics = {topics, 2}},
            take_topics);
    return lab_now_ms() - begin_ms;
}

/* Sarama forgets the first of two. */
Test(fetch, a_topic_stands_once_in_an_answer_that_has_waited)
{
    lab_begin_with(1, "create.topics=t:2:1,u:1:1\n");
    lab_wait_ms(2000);
    produce_into("t", 1);
    produce_into("u", 0);
    cr_expect_geq(fetch_much(1000), 1000);
    cr_expect_eq(topic_count, 2);
    lab_end();
}

Test(fetch, nobody_waits_at_the_end_of_an_old_segment)
{
    lab_begin_with(1, "create.topics=t:2:1,u:1:1\nlog.roll.ms=1000\n");
    for (int i = 0; i < 2; i++) {
        lab_wait_ms(2000);
        produce_into("t", 0);
    }
    cr_expect_lt(fetch_much(1000), 1000);
    lab_end();
}

Test(fetch, nor_in_the_middle_of_one)
{
    lab_begin_with(1, "create.topics=t:2:1,u:1:1\nlog.roll.ms=1000\n");
    for (int i = 0; i < 41; i++) {
        lab_wait_ms(i == 40 ? 2000 : 0);
        produce_into("t", 0);
    }
    cr_expect_lt(fetch_much(100), 1000);
    cr_expect_gt(record_bytes, 0);
    lab_end();
}

/* ---- sessions that were left behind ---- */

static void open_large_session(void)
{
    enum { MANY = 3000 };
    static struct fetch_request_partition partitions[MANY];
    for (int32_t p = 0; p < MANY; p++)
        partitions[p].partition = p;
    struct fetch_request_topic topic = {.topic_id = {{7}}, .partitions = {partitions, MANY}};
    fetch(13, (struct fetch_request){.replica_id = -1, .topics = {&topic, 1}});
}

Test(fetch, sessions_that_nobody_uses_give_their_memory_back)
{
    lab_begin_with(1, "socket.request.max.bytes=1000000\nqueued.max.request.bytes=16000000\n");
    int opened = 0;
    for (open_large_session(); fetched.id; open_large_session())
        cr_assert_lt(++opened, 100, "there is no limit");
    cr_assert_gt(opened, 0);
    lab_wait_ms(121000);
    open_large_session();
    cr_expect_neq(fetched.id, 0);
    lab_end();
}
