/* share_fetch_test.c - what a member of a share group may cost the node that it reads from. */
#include "broker/base/net/header.h"
#include "broker/coordinators/coordinator/coordinator.h"
#include "protocol/record_batch.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>
#include <stdio.h>

static struct uuid topic_id;
static struct init_producer_id_response producer;
static int16_t error;
static int64_t first; /* That the member got; -1: nothing. */

static void take_created(const void *body)
{
    topic_id = ((const struct create_topics_response *)body)->topics.items[0].topic_id;
}

static void take_producer(const void *body)
{
    producer = *(const struct init_producer_id_response *)body;
}

static void take_produced(const void *body)
{
    error = ((const struct produce_response *)body)->topics.items[0].partitions.items[0].error_code;
}

static void take_ended(const void *body)
{
    error = ((const struct end_txn_response *)body)->error_code;
}

static void take_fetched(const void *body)
{
    const struct share_fetch_response *response = body;
    cr_assert_eq(response->error_code, KE_NONE);
    first = -1;
    if (response->responses.count && response->responses.items[0].partitions.items[0].acquired_records.count)
        first = response->responses.items[0].partitions.items[0].acquired_records.items[0].first_offset;
}

static void take_begun(const void *body)
{
    const struct initialize_share_group_state_response *response = body;
    error = response->results.items[0].partitions.items[0].error_code;
}

static void take_altered(const void *body)
{
    error = ((const struct incremental_alter_configs_response *)body)->responses.items[0].error_code;
}

static void read_committed_only(void)
{
    enum { GROUP = 32 };
    struct incremental_alter_configs_request_config config = {STR("share.isolation.level"), 0,
                                                              STR("read_committed")};
    struct incremental_alter_configs_request_resource group = {GROUP, STR("g"), {&config, 1}};
    lab_ask(1, API_INCREMENTAL_ALTER_CONFIGS, 1,
            &(struct incremental_alter_configs_request){{&group, 1}, false}, take_altered);
    cr_assert_eq(error, KE_NONE);
}

/* Creates the topic where the coordinator keeps its state. */
static void want_coordinator(int8_t type, struct str key)
{
    lab_ask(1, API_FIND_COORDINATOR, 6,
            &(struct find_coordinator_request){.key_type = type, .coordinator_keys = {&key, 1}}, NULL);
    lab_wait_ms(1000);
}

/* The group will read from the first record on. */
static void begin_group(void)
{
    char id[UUID_TEXT], key[UUID_TEXT + 10];
    snprintf(key, sizeof key, "g:%s:0", uuid_print(topic_id, id));
    want_coordinator(COORDINATOR_SHARE, str_of(key));
    struct initialize_share_group_state_request_partition partition = {0};
    struct initialize_share_group_state_request_topic topic = {topic_id, {&partition, 1}};
    error = KE_NOT_COORDINATOR;
    for (int node = 1; error == KE_NOT_COORDINATOR; node++)
        lab_ask(node, API_INITIALIZE_SHARE_GROUP_STATE, 0,
                &(struct initialize_share_group_state_request){STR("g"), {&topic, 1}}, take_begun);
    cr_assert_eq(error, KE_NONE);
}

static void begin(void)
{
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = 1, .replication_factor = 1};
    lab_begin_with(1, "share.coordinator.state.topic.min.isr=1\n");
    lab_ask(1, API_CREATE_TOPICS, 7,
            &(struct create_topics_request){.timeout_ms = 1000, .topics = {&topic, 1}}, take_created);
    want_coordinator(COORDINATOR_TXN, STR("x"));
    lab_ask(1, API_INIT_PRODUCER_ID, 5,
            &(struct init_producer_id_request){STR("x"), 60000, -1, -1, false, false}, take_producer);
    cr_assert_eq(producer.error_code, KE_NONE);
    begin_group();
    read_committed_only();
}

/* One record in a batch. `sequence` -1: outside of any transaction. */
static void produce(int32_t sequence)
{
    struct batch_writer writer = {0};
    struct buf batch = {0};
    struct batch_meta meta = BATCH_META_NONE;
    if (sequence >= 0)
        meta = (struct batch_meta){
            0, -1, BATCH_TRANSACTIONAL, producer.producer_id, producer.producer_epoch, sequence};
    batch_add(&writer, &(struct record_data){.timestamp = 1800000000000, .key = {(const uint8_t *)"k", 1}});
    batch_finish(&writer, &meta, &batch);
    struct produce_request_partition partition = {0, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic topic = {.name = STR("t"), .partitions = {&partition, 1}};
    lab_ask(1, API_PRODUCE, 12,
            &(struct produce_request){sequence < 0 ? STR_NULL : STR("x"), -1, 5000, {&topic, 1}},
            take_produced);
    cr_assert_eq(error, KE_NONE);
    buf_free(&writer.records);
    buf_free(&batch);
}

static struct share_fetch_request fetch_as(const char *member, int32_t epoch)
{
    static struct share_fetch_request_partition partition;
    static struct share_fetch_request_topic topic;
    topic = (struct share_fetch_request_topic){topic_id, {&partition, 1}};
    return (struct share_fetch_request){.group_id = STR("g"),
                                        .member_id = str_of(member),
                                        .share_session_epoch = epoch,
                                        .max_wait_ms = 20000,
                                        .min_bytes = 1,
                                        .max_bytes = 1 << 20,
                                        .max_records = 500,
                                        .batch_size = 500,
                                        .topics = {&topic, 1}};
}

static void fetch(void)
{
    struct share_fetch_request request = fetch_as("m", 0);
    lab_ask(1, API_SHARE_FETCH, 1, &request, take_fetched);
}

/* Or whoever aborts a long transaction would hold up everybody else. */
Test(share_fetch, a_long_way_to_the_next_record_is_gone_in_many_turns)
{
    enum { ABORTED = 5000, MOST = 1500 };
    begin();
    for (int32_t i = 0; i < ABORTED; i++)
        produce(i);
    lab_ask(1, API_END_TXN, 5,
            &(struct end_txn_request){STR("x"), producer.producer_id, producer.producer_epoch, false},
            take_ended);
    cr_assert_eq(error, KE_NONE);
    lab_wait_ms(1); /* The marker follows the answer. Time goes on here when nothing is left to do. */
    produce(-1);
    lab_most_reads(1);
    int64_t begun_ms = lab_now_ms();
    fetch();
    cr_assert_eq(first, ABORTED + 1, "got %lld", (long long)first); /* Behind the marker. */
    cr_assert_lt(lab_now_ms() - begun_ms, 20000);
    int64_t most = lab_most_reads(1);
    cr_assert_lt(most, MOST, "%lld reads in one turn", (long long)most);
    lab_end();
}

/* Sends it over a connection that can be ended. Yields how many bytes came back within a second. */
static size_t say(struct tube *tube, struct share_fetch_request request)
{
    struct buf out = {0}, answer = {0};
    buf_put_u32(&out, 0);
    header_put(&out, &(struct request_header){API_SHARE_FETCH, 1, 1, STR("c"), {0}});
    wire_encode(wire_apis[API_SHARE_FETCH].request, 1, &request, &out, NULL);
    put_be32(out.data, (uint32_t)(out.size - 4));
    cr_assert(lab_say(tube, out.data, out.size, 1000, &answer));
    size_t size = answer.size;
    buf_free(&out);
    buf_free(&answer);
    return size;
}

/* Who waited for more when he died got back what he had just given up, and kept it for half a minute. */
Test(share_fetch, who_has_gone_takes_nothing_with_him)
{
    begin();
    lab_punctual = true;
    produce(-1);
    struct tube *tube = lab_dial(LAB_CLIENTS);
    cr_assert_gt(say(tube, fetch_as("gone", 0)), 100); /* With the record. */
    cr_assert_eq(say(tube, fetch_as("gone", 1)), 0);
    lab_hang_up(tube);
    fetch();
    cr_assert_eq(first, 0);
    lab_end();
}

static void take_acknowledged(const void *body)
{
    const struct share_acknowledge_response_partition *partition =
        &((const struct share_acknowledge_response *)body)->responses.items[0].partitions.items[0];
    error = partition->error_code;
    cr_expect_eq(partition->current_leader.leader_id, -1, "0 could be taken for a broker");
}

/* That raises the leader's epoch, though the leader stays. */
Test(share_fetch, records_stay_with_who_has_them_when_a_follower_goes)
{
    struct create_topics_request_assignment assignment = {0, {(int32_t[]){1, 2}, 2}};
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = -1, .replication_factor = -1, .assignments = {&assignment, 1}};
    lab_begin_with(
        2, "share.coordinator.state.topic.min.isr=1\nshare.coordinator.state.topic.num.partitions=1\n");
    lab_ask(1, API_CREATE_TOPICS, 7,
            &(struct create_topics_request){.timeout_ms = 1000, .topics = {&topic, 1}}, take_created);
    begin_group();
    produce(-1);
    fetch();
    cr_assert_eq(first, 0);
    struct alter_partition_reassignments_request_partition move = {0, {(int32_t[]){1}, 1}};
    struct alter_partition_reassignments_request_topic moves = {STR("t"), {&move, 1}};
    lab_ask(1, API_ALTER_PARTITION_REASSIGNMENTS, 0,
            &(struct alter_partition_reassignments_request){.timeout_ms = 1000, .topics = {&moves, 1}}, NULL);
    lab_wait_ms(1000);
    struct share_acknowledge_request_acknowledgement_batche batch = {0, 0, {(int8_t[]){1}, 1}};
    struct share_acknowledge_request_partition partition = {0, {&batch, 1}};
    struct share_acknowledge_request_topic acknowledged = {topic_id, {&partition, 1}};
    lab_ask(1, API_SHARE_ACKNOWLEDGE, 1,
            &(struct share_acknowledge_request){.group_id = STR("g"),
                                                .member_id = STR("m"),
                                                .share_session_epoch = 1,
                                                .topics = {&acknowledged, 1}},
            take_acknowledged);
    cr_expect_eq(error, KE_NONE, "%d", error);
    lab_end();
}
