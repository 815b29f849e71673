/* api_test.c - what a broker does with requests and records that it cannot take. */
#include "broker/base/metadata/image.h"
#include "broker/base/net/header.h"
#include "protocol/record_batch.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

/* ---- requests ---- */

static bool say(int16_t key, int16_t version, size_t zeros, struct buf *answer)
{
    struct buf request = {0};
    struct tube *tube = lab_dial(LAB_CLIENTS);
    buf_put_u32(&request, (uint32_t)(10 + zeros));
    buf_put_u16(&request, (uint16_t)key);
    buf_put_u16(&request, (uint16_t)version);
    buf_put_u32(&request, 77);
    buf_put_u16(&request, UINT16_MAX); /* No client id. */
    buf_put_zero(&request, zeros);
    bool stands = lab_say(tube, request.data, request.size, 100, answer);
    lab_hang_up(tube);
    buf_free(&request);
    return stands;
}

Test(api, a_version_from_the_future_is_told_the_last_one)
{
    struct buf answer = {0};
    struct arena arena = {0};
    void *body;
    lab_begin(1);
    cr_assert(say(API_API_VERSIONS, 99, 1, &answer));
    cr_assert_eq(get_be32(answer.data + 4), 77);
    struct cursor in = cursor_of(answer.data + 8, answer.size - 8);
    cr_assert_eq(wire_decode(&api_versions_response_message, 0, &in, &arena, &body), OK);
    const struct api_versions_response *versions = body;
    cr_assert(versions->error_code == KE_UNSUPPORTED_VERSION && versions->api_keys.count == 1);
    cr_assert_eq(versions->api_keys.items[0].api_key, API_API_VERSIONS);
    arena_free(&arena);
    buf_free(&answer);
    lab_end();
}

static int16_t codes[8];

static void take_configs(const void *body)
{
    const struct describe_configs_response *response = body;
    for (int32_t i = 0; i < response->results.count; i++)
        codes[i] = response->results.items[i].error_code;
}

static void take_producers(const void *body)
{
    const struct describe_producers_response *response = body;
    for (int32_t i = 0; i < response->topics.count; i++)
        codes[i] = response->topics.items[i].partitions.items[0].error_code;
}

Test(api, administrators_hear_what_is_wrong_with_a_name)
{
    const struct {
        int8_t type;
        struct str name;
        int16_t error;
    } cases[] = {{RESOURCE_TOPIC, STR("a/b"), KE_INVALID_TOPIC_EXCEPTION},
                 {RESOURCE_TOPIC, STR("a"), KE_UNKNOWN_TOPIC_OR_PARTITION},
                 {RESOURCE_BROKER, STR("one"), KE_INVALID_REQUEST},
                 {RESOURCE_BROKER, STR("2"), KE_INVALID_REQUEST},
                 {RESOURCE_BROKER, STR("1"), KE_NONE},
                 {RESOURCE_GROUP, STR(""), KE_INVALID_REQUEST},
                 {RESOURCE_GROUP, STR("g"), KE_NONE}};
    struct describe_configs_request_resource resources[countof(cases)] = {0};
    struct describe_configs_request request = {.resources = {resources, countof(cases)}};
    for (size_t i = 0; i < countof(cases); i++) {
        resources[i].resource_type = cases[i].type;
        resources[i].resource_name = cases[i].name;
    }
    lab_begin(1);
    lab_ask(1, API_DESCRIBE_CONFIGS, 4, &request, take_configs);
    for (size_t i = 0; i < countof(cases); i++)
        cr_expect_eq(codes[i], cases[i].error, "%zu: %d", i, codes[i]);
    int32_t index = 0;
    struct describe_producers_request_topic topics[] = {{STR("a/b"), {&index, 1}}, {STR("a"), {&index, 1}}};
    lab_ask(1, API_DESCRIBE_PRODUCERS, 0, &(struct describe_producers_request){.topics = {topics, 2}},
            take_producers);
    cr_expect(codes[0] == KE_INVALID_TOPIC_EXCEPTION && codes[1] == KE_UNKNOWN_TOPIC_OR_PARTITION);
    lab_end();
}

Test(api, who_makes_no_sense_is_hung_up_on)
{
    struct buf answer = {0};
    lab_begin(1);
    cr_assert(say(API_API_VERSIONS, 0, 0, &answer));
    answer.size = 0;
    cr_expect_not(say(API_VOTE, 0, 10, &answer), "This is no listener for controllers.");
    cr_expect_not(say(1234, 0, 0, &answer));
    cr_expect_not(say(API_METADATA, 99, 4, &answer));
    cr_expect_not(say(API_METADATA, 1, 3, &answer), "Half a number.");
    cr_assert_eq(answer.size, 0);
    cr_expect(say(API_METADATA, 1, 5, &answer), "What is behind a request is nobody's business.");
    cr_expect_gt(answer.size, 0);
    buf_free(&answer);
    lab_end();
}

/* ---- offsets ---- */

static int16_t error;
static struct txn_offset_commit_request in_txn;

static void take_coordinator(const void *response)
{
    error = ((const struct find_coordinator_response *)response)->coordinators.items[0].error_code;
}

static void take_committed(const void *response)
{
    error = ((const struct offset_commit_response *)response)->topics.items[0].partitions.items[0].error_code;
}

static void take_txn_committed(const void *response)
{
    error =
        ((const struct txn_offset_commit_response *)response)->topics.items[0].partitions.items[0].error_code;
}

static void take_producer(const void *response)
{
    const struct init_producer_id_response *producer = response;
    error = producer->error_code;
    in_txn.producer_id = producer->producer_id;
    in_txn.producer_epoch = producer->producer_epoch;
}

static void take_offset(const void *response)
{
    const struct offset_fetch_response_partition *offset =
        &((const struct offset_fetch_response *)response)->topics.items[0].partitions.items[0];
    cr_assert_eq(offset->committed_offset, 5);
    cr_assert(str_is(offset->metadata, "one\xc0\x80two"), "%.*s", STR_ARG(offset->metadata));
}

/* Of a group (0) or a transaction (1): its topic has to be made first. */
static void find_coordinator(int8_t type, struct str key)
{
    struct find_coordinator_request request = {.key_type = type, .coordinator_keys = {&key, 1}};
    for (error = -1; error; lab_wait_ms(100))
        lab_ask(1, API_FIND_COORDINATOR, 4, &request, take_coordinator);
}

static void begin_with_t(void)
{
    struct create_topics_request_topic t = {.name = STR("t"), .num_partitions = 1, .replication_factor = 1};
    lab_begin(1);
    lab_ask(1, API_CREATE_TOPICS, 5, &(struct create_topics_request){{&t, 1}, 1000, false}, NULL);
}

/* Kafka takes a NUL wherever a text is free, and counts characters. Here it stands as C0 80, see wire.h. */
Test(offsets, a_client_may_write_what_it_likes_beside_them)
{
    struct str group = STR("g\xc0\x80h");
    struct offset_commit_request_partition partition = {0, 5, -1, STR("one\xc0\x80two")};
    struct offset_commit_request_topic topic = {.name = STR("t"), .partitions = {&partition, 1}};
    struct offset_commit_request commit = {.group_id = group,
                                           .generation_id_or_member_epoch = -1,
                                           .group_instance_id = STR_NULL,
                                           .topics = {&topic, 1}};
    int32_t zero = 0;
    struct offset_fetch_request_topic wanted = {STR("t"), {&zero, 1}};
    char text[3 * 4096 + 1];
    begin_with_t();
    find_coordinator(0, group);
    lab_ask(1, API_OFFSET_COMMIT, 7, &commit, take_committed);
    cr_assert_eq(error, KE_NONE);
    lab_ask(1, API_OFFSET_FETCH, 1, &(struct offset_fetch_request){.group_id = group, .topics = {&wanted, 1}},
            take_offset);
    for (size_t i = 0; i < sizeof text; i++)
        text[i] = "\xe2\x82\xac"[i % 3]; /* The sign of the euro. */
    partition.committed_metadata = (struct str){text, 3 * 4096};
    lab_ask(1, API_OFFSET_COMMIT, 7, &commit, take_committed);
    cr_assert_eq(error, KE_NONE);
    text[3 * 4096] = 'x';
    partition.committed_metadata.size++;
    lab_ask(1, API_OFFSET_COMMIT, 7, &commit, take_committed);
    cr_assert_eq(error, KE_OFFSET_METADATA_TOO_LARGE);
    lab_end();
}

static void take_refused(const void *response)
{
    const struct offset_fetch_response *fetched = response;
    cr_assert(fetched->topics.count == 1 && fetched->topics.items[0].partitions.count == 1);
    error = fetched->topics.items[0].partitions.items[0].error_code;
}

/* kafka-go takes a partition that is not there for one without an offset, and reads it from the start. */
Test(offsets, old_clients_hear_for_each_partition_that_nobody_knows_them_here)
{
    int32_t zero = 0;
    struct offset_fetch_request_topic wanted = {STR("t"), {&zero, 1}};
    begin_with_t();
    lab_ask(1, API_OFFSET_FETCH, 1,
            &(struct offset_fetch_request){.group_id = STR("g"), .topics = {&wanted, 1}}, take_refused);
    cr_expect_eq(error, KE_NOT_COORDINATOR, "%d", error);
    lab_end();
}

static void take_synced(const void *response)
{
    error = ((const struct sync_group_response *)response)->error_code;
}

static void take_groups(const void *response)
{
    error = ((const struct list_groups_response *)response)->error_code;
}

static void take_count(const void *response)
{
    const struct offset_fetch_response *fetched = response;
    error =
        fetched->error_code ? fetched->error_code : fetched->topics.items[0].partitions.items[0].error_code;
}

/* Any word but a few ends Kafka's clients, and "loading" is none of them. */
Test(groups, who_asks_for_his_share_while_a_shard_loads_joins_again)
{
    int32_t zero = 0;
    struct offset_fetch_request_topic wanted = {STR("t"), {&zero, 1}};
    enum { COUNT = 300, TEXT = 4096 };
    static char text[TEXT];
    static struct offset_commit_request_partition partitions[COUNT];
    struct offset_commit_request_topic topic = {.name = STR("t"), .partitions = {partitions, COUNT}};
    struct offset_commit_request commit = {.group_id = STR("g"),
                                           .generation_id_or_member_epoch = -1,
                                           .group_instance_id = STR_NULL,
                                           .topics = {&topic, 1}};
    memset(text, 'x', sizeof text);
    for (int i = 0; i < COUNT; i++) /* The log is long enough for some turns. */
        partitions[i] = (struct offset_commit_request_partition){0, i, -1, {text, TEXT}};
    begin_with_t();
    find_coordinator(0, commit.group_id);
    for (int i = 0; i < 30; i++)
        lab_ask(1, API_OFFSET_COMMIT, 7, &commit, take_committed);
    cr_assert_eq(error, KE_NONE);
    lab_stop(1);
    lab_start(1);
    lab_ask(1, API_SYNC_GROUP, 3,
            &(struct sync_group_request){
                .group_id = commit.group_id, .member_id = STR("m"), .group_instance_id = STR_NULL},
            take_synced);
    cr_expect_eq(error, KE_REBALANCE_IN_PROGRESS, "%d", error);
    lab_ask(1, API_LIST_GROUPS, 4, &(struct list_groups_request){0}, take_groups);
    cr_expect_eq(error, KE_COORDINATOR_LOAD_IN_PROGRESS, "it has loaded too fast: %d", error);
    lab_ask(1, API_OFFSET_FETCH, 2,
            &(struct offset_fetch_request){.group_id = commit.group_id, .topics = {&wanted, 1}}, take_count);
    cr_expect_eq(error, KE_NONE, "Sarama and kafka-go would have to begin anew: %d", error);
    lab_end();
}

Test(offsets, a_transaction_takes_them_in)
{
    struct txn_offset_commit_request_partition partition = {0, 5, -1, STR("")};
    struct txn_offset_commit_request_topic topic = {.name = STR("t"), .partitions = {&partition, 1}};
    struct init_producer_id_request producer = {.transactional_id = STR("x"),
                                                .transaction_timeout_ms = 1000,
                                                .producer_id = -1,
                                                .producer_epoch = -1};
    begin_with_t();
    find_coordinator(0, STR("g"));
    find_coordinator(1, STR("x"));
    lab_ask(1, API_INIT_PRODUCER_ID, 4, &producer, take_producer);
    cr_assert_eq(error, KE_NONE);
    in_txn.transactional_id = STR("x");
    in_txn.group_id = STR("g");
    in_txn.generation_id = -1;
    in_txn.group_instance_id = STR_NULL;
    in_txn.topics.items = &topic;
    in_txn.topics.count = 1;
    lab_ask(1, API_TXN_OFFSET_COMMIT, 5, &in_txn, take_txn_committed);
    cr_expect_eq(error, KE_NONE);
    lab_end();
}

/* ---- records ---- */

static int16_t produced;

static void take(const void *response)
{
    produced = ((const struct produce_response *)response)->topics.items[0].partitions.items[0].error_code;
}

struct change { /* Of a good batch. */
    size_t at;  /* 0: none. */
    uint8_t value;
    bool signed_again, twice;
    int16_t attributes;
    int64_t producer_id;
    int32_t sequence; /* 0: it has none. */
};

static int16_t produce(struct change change)
{
    struct batch_writer writer = {0};
    struct buf bytes = {0};
    struct batch_meta meta = BATCH_META_NONE;
    meta.attributes = change.attributes;
    meta.producer_id = change.producer_id ? change.producer_id : -1;
    if (change.sequence) {
        meta.base_sequence = change.sequence;
        meta.producer_epoch = 0;
    }
    for (int i = 0; i < 3; i++)
        batch_add(&writer,
                  &(struct record_data){.timestamp = 1800000000000, .key = {(const uint8_t *)"k", 1}});
    batch_finish(&writer, &meta, &bytes);
    if (change.at)
        bytes.data[change.at] = change.value;
    if (change.signed_again)
        batch_set_times(bytes.data, 1800000000000, false);
    if (change.twice) {
        buf_reserve(&bytes, bytes.size);
        buf_put(&bytes, bytes.data, bytes.size);
    }
    struct produce_request_partition partition = {0, {.data = bytes.data, .size = (int32_t)bytes.size}};
    struct produce_request_topic topic = {.name = STR("t"), .partitions = {&partition, 1}};
    struct produce_request request = {STR_NULL, -1, 1000, {&topic, 1}};
    lab_ask(1, API_PRODUCE, 9, &request, take);
    buf_free(&writer.records);
    buf_free(&bytes);
    return produced;
}

static void begin_transaction(const char *id)
{
    find_coordinator(1, str_of(id));
    lab_ask(1, API_INIT_PRODUCER_ID, 4,
            &(struct init_producer_id_request){.transactional_id = str_of(id),
                                               .transaction_timeout_ms = 1000,
                                               .producer_id = -1,
                                               .producer_epoch = -1},
            take_producer);
    cr_assert_eq(error, KE_NONE);
}

/* Ids of producers are easily guessed. While the coordinator was asked about one of them, all who named it
 * got the same answer. */
Test(produce, nobody_spoils_the_transaction_of_another)
{
    struct batch_writer writer = {0};
    struct buf batch = {0}, said = {0}, answer = {0};
    struct batch_meta meta = BATCH_META_NONE;
    struct arena arena = {0};
    void *body;
    begin_with_t();
    begin_transaction("theirs");
    begin_transaction("ours");
    meta.attributes = BATCH_TRANSACTIONAL;
    meta.producer_id = in_txn.producer_id;
    meta.producer_epoch = in_txn.producer_epoch;
    meta.base_sequence = 0;
    batch_add(&writer, &(struct record_data){.timestamp = 1800000000000, .key = {(const uint8_t *)"k", 1}});
    batch_finish(&writer, &meta, &batch);
    struct produce_request_partition partition = {0, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic topic = {.name = STR("t"), .partitions = {&partition, 1}};
    struct produce_request request = {STR("theirs"), -1, 1000, {&topic, 1}};
    struct tube *tube = lab_dial(LAB_CLIENTS);
    buf_put_u32(&said, 0);
    header_put(&said, &(struct request_header){API_PRODUCE, 12, 1, STR("x"), {0}});
    wire_encode(&produce_request_message, 12, &request, &said, NULL);
    put_be32(said.data, (uint32_t)said.size - 4);
    lab_say(tube, said.data, said.size, 0, &answer);
    request.transactional_id = STR("ours");
    lab_ask(1, API_PRODUCE, 12, &request, take);
    cr_expect_eq(produced, KE_NONE, "%s", kafka_error_name(produced));
    cr_assert(lab_say(tube, "", 0, 1000, &answer));
    struct cursor in = cursor_of(answer.data + 9, answer.size - 9);
    cr_assert_eq(wire_decode(&produce_response_message, 12, &in, &arena, &body), OK);
    take(body);
    cr_expect_eq(produced, KE_INVALID_PRODUCER_ID_MAPPING, "%s", kafka_error_name(produced));
    lab_hang_up(tube);
    arena_free(&arena);
    buf_free(&writer.records);
    buf_free(&batch);
    buf_free(&said);
    buf_free(&answer);
    lab_end();
}

static void take_added(const void *response)
{
    const struct add_partitions_to_txn_response *added = response;
    error = added->results_by_topic_v3_and_below.items[0].results_by_partition.items[0].partition_error_code;
}

/* Markers would be written where coordinators keep what they know. */
static void take_offsets_added(const void *response)
{
    error = ((const struct add_offsets_to_txn_response *)response)->error_code;
}

/* Nobody has looked for the coordinator of a group yet, which makes the topic of the offsets. */
Test(txns, may_bring_the_first_offsets_of_a_cluster)
{
    begin_with_t();
    begin_transaction("ours");
    struct add_offsets_to_txn_request request = {.transactional_id = STR("ours"),
                                                 .producer_id = in_txn.producer_id,
                                                 .producer_epoch = in_txn.producer_epoch,
                                                 .group_id = STR("g")};
    lab_ask(1, API_ADD_OFFSETS_TO_TXN, 3, &request, take_offsets_added);
    cr_expect_eq(error, KE_NONE);
    lab_end();
}

Test(txns, clients_do_not_put_topics_of_the_cluster_into_them)
{
    int32_t zero = 0;
    struct add_partitions_to_txn_request_v3_and_below_topic topic = {STR("__transaction_state"), {&zero, 1}};
    begin_with_t();
    begin_transaction("ours");
    struct add_partitions_to_txn_request request = {.v3_and_below_transactional_id = STR("ours"),
                                                    .v3_and_below_producer_id = in_txn.producer_id,
                                                    .v3_and_below_producer_epoch = in_txn.producer_epoch,
                                                    .v3_and_below_topics = {&topic, 1}};
    lab_ask(1, API_ADD_PARTITIONS_TO_TXN, 3, &request, take_added);
    cr_expect_eq(error, KE_TOPIC_AUTHORIZATION_FAILED);
    topic.name = STR("t");
    lab_ask(1, API_ADD_PARTITIONS_TO_TXN, 3, &request, take_added);
    cr_expect_eq(error, KE_NONE);
    lab_end();
}

static void create(const char *name, const char *value)
{
    struct create_topics_request_config config = {str_of(name), str_of(value)};
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = 1, .replication_factor = 1, .configs = {&config, name != NULL}};
    lab_ask(1, API_CREATE_TOPICS, 5, &(struct create_topics_request){{&topic, 1}, 1000, false}, NULL);
}

Test(produce, says_what_is_wrong_with_a_batch)
{
    lab_begin(1);
    create(NULL, NULL);
    cr_expect_eq(produce((struct change){0}), KE_NONE);
    cr_expect_eq(produce((struct change){.at = 62, .value = 0xff}), KE_CORRUPT_MESSAGE,
                 "The checksum is wrong.");
    cr_expect_eq(produce((struct change){.at = 16, .value = 1}), KE_INVALID_RECORD, "An older magic.");
    cr_expect_eq(produce((struct change){.at = 10, .value = 0x7f}), KE_CORRUPT_MESSAGE,
                 "It is longer than it is.");
    cr_expect_eq(produce((struct change){.twice = true}), KE_INVALID_RECORD, "There can be one batch only.");
    cr_expect_eq(produce((struct change){.at = 60, .value = 4, .signed_again = true}), KE_INVALID_RECORD,
                 "4 records?");
    cr_expect_eq(produce((struct change){.attributes = BATCH_CONTROL}), KE_INVALID_RECORD);
    cr_expect_eq(produce((struct change){.producer_id = 7}), KE_INVALID_RECORD, "It has no sequence.");
    lab_end();
}

/* It has written there before, and the topic was deleted and made anew since. Each batch has 3 records. */
Test(produce, who_goes_on_where_nobody_knows_him_is_sent_back_once)
{
    lab_begin(1);
    create(NULL, NULL);
    cr_expect_eq(produce((struct change){.producer_id = 7, .sequence = 30}), KE_NOT_ENOUGH_REPLICAS);
    cr_expect_eq(produce((struct change){.producer_id = 7, .sequence = 33}), KE_NOT_ENOUGH_REPLICAS);
    cr_expect_eq(produce((struct change){.producer_id = 7, .sequence = 30}), KE_NONE);
    cr_expect_eq(produce((struct change){.producer_id = 7, .sequence = 33}), KE_NONE);
    cr_expect_eq(produce((struct change){.producer_id = 7, .sequence = 39}), KE_OUT_OF_ORDER_SEQUENCE_NUMBER);
    lab_end();
}

Test(produce, the_broker_stamps_and_repacks_as_the_topic_wants_it)
{
    lab_begin(1);
    create("message.timestamp.type", "LogAppendTime");
    cr_expect_eq(produce((struct change){0}), KE_NONE);
    lab_end();
    lab_begin(1);
    create("compression.type", "gzip");
    cr_expect_eq(produce((struct change){.attributes = CODEC_ZSTD}), KE_NONE);
    cr_expect_eq(produce((struct change){0}), KE_NONE);
    lab_end();
}

static void take_latest(const void *response)
{
    const struct list_offsets_response_partition *latest =
        &((const struct list_offsets_response *)response)->topics.items[0].partitions.items[0];
    cr_expect_eq(latest->error_code, KE_NONE);
    cr_expect_eq(latest->offset, latest->timestamp < 0 ? -1 : 0, "The first of those that are equally late.");
    produced = latest->timestamp == 1800000000000;
}

Test(offsets, the_latest_record_is_found)
{
    enum { MAX_TIMESTAMP = -3 };
    struct list_offsets_request_partition partition = {0, -1, MAX_TIMESTAMP};
    struct list_offsets_request_topic topic = {STR("t"), {&partition, 1}};
    struct list_offsets_request request = {.replica_id = -1, .topics = {&topic, 1}};
    begin_with_t();
    lab_ask(1, API_LIST_OFFSETS, 7, &request, take_latest);
    cr_expect_not(produced, "There is none.");
    cr_assert_eq(produce((struct change){0}), KE_NONE);
    cr_assert_eq(produce((struct change){0}), KE_NONE);
    lab_ask(1, API_LIST_OFFSETS, 7, &request, take_latest);
    cr_expect(produced);
    lab_end();
}
