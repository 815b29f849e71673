/*
 * hostile_test.c - requests that once cost a node its memory, minutes of its time, or more.
 *
 * What took minutes still would without its cure: the tests' time-outs stand for ever, not for a speed.
 */
#include "broker/base/quota/quota.h"
#include "broker/coordinators/coordinator/coordinator.h"
#include "protocol/record_batch.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <sys/resource.h>

enum { FOR_EVER_S = 120 };

static struct arena arena;
static int16_t error;

/* Less than such a request took. AddressSanitizer wants more than any machine has. */
static void limit_memory(void)
{
#ifndef __SANITIZE_ADDRESS__
    struct rlimit limit = {1500L << 20, 1500L << 20};
    cr_assert_eq(setrlimit(RLIMIT_AS, &limit), 0);
#endif
}

static struct str number(int32_t i)
{
    return arena_printf(&arena, "t%d", i);
}

static void end(void)
{
    lab_end();
    arena_free(&arena);
}

/* ---- many of one kind in a list ---- */

static struct {
    int16_t error;
    int32_t topics, partitions; /* The latter of the first topic. */
} shared;

static void take_shared(const void *body)
{
    const struct share_fetch_response *response = body;
    shared.error = response->error_code;
    shared.topics = response->responses.count;
    shared.partitions = shared.topics ? response->responses.items[0].partitions.count : 0;
}

Test(hostile, a_share_fetch_of_many_topics_costs_what_it_says)
{
    enum { TOPICS = 12000 };
    struct share_fetch_request request = {
        .group_id = STR("g"), .member_id = STR("m"), .max_records = 1, .max_bytes = 1};
    limit_memory();
    lab_begin(1);
    lab_ask(1, API_SHARE_FETCH, 1, &request, take_shared);
    cr_assert_eq(shared.error, KE_NONE);
    wire_array(&arena, &request.topics, share_fetch_request_topic, TOPICS);
    for (int32_t i = 0; i < TOPICS; i++) {
        struct share_fetch_request_topic *topic = &request.topics.items[i];
        memcpy(topic->topic_id.bytes, &i, sizeof i);
        topic->topic_id.bytes[15] = 1;
        wire_array(&arena, &topic->partitions, share_fetch_request_partition, 1);
        wire_array(&arena, &topic->partitions.items[0].acknowledgement_batches,
                   share_fetch_request_acknowledgement_batche, 1);
    }
    request.share_session_epoch = 1;
    lab_ask(1, API_SHARE_FETCH, 1, &request, take_shared);
    cr_assert(shared.error == KE_NONE && shared.topics == TOPICS && shared.partitions == 1);
    end();
}

static void take_joined(const void *body)
{
    error = ((const struct join_group_response *)body)->error_code;
}

static void take_coordinator(const void *body)
{
    const struct find_coordinator_response *response = body;
    error = response->coordinators.items[response->coordinators.count - 1].error_code;
}

static void await_coordinator(int8_t type, struct str key)
{
    do {
        lab_ask(1, API_FIND_COORDINATOR, 6,
                &(struct find_coordinator_request){.key_type = type, .coordinator_keys = {&key, 1}},
                take_coordinator);
        lab_wait_ms(100);
    } while (error);
}

Test(hostile, a_member_has_a_few_protocols, .timeout = FOR_EVER_S)
{
    enum { PROTOCOLS = 300000 };
    lab_begin(1);
    await_coordinator(COORDINATOR_GROUP, STR("g"));
    struct join_group_request request = {.group_id = STR("g"),
                                         .session_timeout_ms = 10000,
                                         .rebalance_timeout_ms = 10000,
                                         .protocol_type = STR("consumer"),
                                         .group_instance_id = STR_NULL};
    wire_array(&arena, &request.protocols, join_group_request_protocol, PROTOCOLS);
    for (int32_t i = 0; i < PROTOCOLS; i++)
        request.protocols.items[i].name = number(i);
    lab_ask(1, API_JOIN_GROUP, 3, &request, take_joined);
    cr_assert_eq(error, KE_INCONSISTENT_GROUP_PROTOCOL);
    request.protocols.count = 2;
    lab_ask(1, API_JOIN_GROUP, 3, &request, take_joined);
    cr_assert_eq(error, KE_NONE);
    end();
}

static void take_deleted(const void *body)
{
    const struct offset_delete_response *response = body;
    error = response->error_code ? response->error_code
                                 : response->topics.items[0].partitions.items[0].error_code;
}

/* What the members of a group read was looked up for each of the topics that a request names. */
Test(hostile, offsets_of_many_topics_are_deleted_at_once, .timeout = FOR_EVER_S)
{
    enum { TOPICS = 100000 };
    struct consumer_protocol_subscription reads = {0};
    struct offset_delete_request request = {.group_id = STR("g")};
    struct buf metadata = {0};
    wire_array(&arena, &request.topics, offset_delete_request_topic, TOPICS);
    reads.topics.items = arena_alloc(&arena, TOPICS * sizeof(struct str));
    reads.topics.count = TOPICS;
    for (int32_t i = 0; i < TOPICS; i++) {
        reads.topics.items[i] = request.topics.items[i].name = number(i);
        wire_array(&arena, &request.topics.items[i].partitions, offset_delete_request_partition, 1);
    }
    buf_put_u16(&metadata, 0);
    wire_encode(&consumer_protocol_subscription_message, 0, &reads, &metadata, NULL);
    struct join_group_request_protocol protocol = {STR("range"), {metadata.data, (int32_t)metadata.size}};
    struct join_group_request join = {.group_id = STR("g"),
                                      .session_timeout_ms = 10000,
                                      .rebalance_timeout_ms = 10000,
                                      .protocol_type = STR("consumer"),
                                      .group_instance_id = STR_NULL,
                                      .protocols = {&protocol, 1}};
    struct create_topics_request_topic first = {
        .name = number(0), .num_partitions = 1, .replication_factor = 1};
    lab_begin(1);
    lab_ask(1, API_CREATE_TOPICS, 7,
            &(struct create_topics_request){.timeout_ms = 1000, .topics = {&first, 1}}, NULL);
    await_coordinator(COORDINATOR_GROUP, STR("g"));
    lab_ask(1, API_JOIN_GROUP, 3, &join, take_joined);
    cr_assert_eq(error, KE_NONE);
    lab_ask(1, API_OFFSET_DELETE, 0, &request, take_deleted);
    cr_assert_eq(error, KE_GROUP_SUBSCRIBED_TO_TOPIC);
    buf_free(&metadata);
    end();
}

static void take_created(const void *body)
{
    error = ((const struct create_topics_response *)body)->topics.items[0].error_code;
}

Test(hostile, one_request_creates_so_many_partitions, .timeout = FOR_EVER_S)
{
    enum { TOPICS = 500000 };
    lab_begin(1);
    struct create_topics_request request = {.timeout_ms = 1000};
    wire_array(&arena, &request.topics, create_topics_request_topic, TOPICS);
    for (int32_t i = 0; i < TOPICS; i++)
        request.topics.items[i] = (struct create_topics_request_topic){
            .name = number(i), .num_partitions = 1, .replication_factor = 1};
    lab_ask(1, API_CREATE_TOPICS, 7, &request, take_created);
    cr_assert_eq(error, KE_POLICY_VIOLATION);
    request.topics.count = 2;
    request.topics.items[1].num_partitions = 10000;
    lab_ask(1, API_CREATE_TOPICS, 7, &request, take_created);
    cr_assert_eq(error, KE_POLICY_VIOLATION);
    request.topics.items[1].num_partitions = 1;
    lab_ask(1, API_CREATE_TOPICS, 7, &request, take_created);
    cr_assert_eq(error, KE_NONE);
    end();
}

/* ---- answers and records that are larger than what was asked ---- */

static int32_t count;

static void take_metadata(const void *body)
{
    count = ((const struct metadata_response *)body)->topics.count;
}

Test(hostile, a_topic_is_described_once)
{
    enum { TIMES = 1000 };
    lab_begin(1);
    struct create_topics_request_topic topic = {
        .name = STR("t0"), .num_partitions = 1, .replication_factor = 1};
    lab_ask(1, API_CREATE_TOPICS, 7,
            &(struct create_topics_request){.timeout_ms = 1000, .topics = {&topic, 1}}, take_created);
    struct metadata_request request = {0};
    wire_array(&arena, &request.topics, metadata_request_topic, TIMES);
    for (int32_t i = 0; i < TIMES; i++)
        request.topics.items[i].name = number(i % 2);
    lab_ask(1, API_METADATA, 12, &request, take_metadata);
    cr_assert_eq(count, 2);
    end();
}

static int16_t last;

static void take_committed(const void *body)
{
    const struct offset_commit_response *response = body;
    error = response->topics.items[0].partitions.items[0].error_code;
    last =
        response->topics.items[0].partitions.items[response->topics.items[0].partitions.count - 1].error_code;
}

/* Each partition becomes a record that names the group. */
Test(hostile, a_long_name_of_a_group_is_not_written_a_million_times)
{
    enum { PARTITIONS = 200000 };
    char name[20000];
    memset(name, 'g', sizeof name);
    limit_memory();
    lab_begin(1);
    struct create_topics_request_topic made = {
        .name = STR("t0"), .num_partitions = 1, .replication_factor = 1};
    lab_ask(1, API_CREATE_TOPICS, 7,
            &(struct create_topics_request){.timeout_ms = 1000, .topics = {&made, 1}}, take_created);
    struct offset_commit_request_topic topic = {.name = STR("t0")};
    wire_array(&arena, &topic.partitions, offset_commit_request_partition, PARTITIONS);
    struct offset_commit_request request = {.generation_id_or_member_epoch = -1,
                                            .group_instance_id = STR_NULL,
                                            .retention_time_ms = -1,
                                            .topics = {&topic, 1}};
    for (int32_t size = 20000; size >= 1000; size -= 19000) {
        request.group_id = (struct str){name, size};
        await_coordinator(COORDINATOR_GROUP, request.group_id);
        lab_ask(1, API_OFFSET_COMMIT, 9, &request, take_committed);
        cr_assert_eq(error, size > 1000 ? KE_INVALID_GROUP_ID : KE_NONE);
        cr_assert_eq(last, size > 1000 ? KE_INVALID_GROUP_ID : KE_INVALID_COMMIT_OFFSET_SIZE);
    }
    end();
}

static int32_t listed;

static void take_transactions(const void *body)
{
    const struct list_transactions_response *response = body;
    error = response->error_code;
    listed = response->transaction_states.count;
}

static void take_producer(const void *body)
{
    error = ((const struct init_producer_id_response *)body)->error_code;
}

/* Each name may take a pattern a while, and there can be very many names. */
Test(hostile, a_pattern_for_transactions_has_an_end, .timeout = FOR_EVER_S)
{
    enum { TRANSACTIONS = 1200 };
    lab_begin(1);
    for (int32_t i = 0; i < TRANSACTIONS; i++) {
        struct str id = arena_printf(&arena, "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaa%d", i);
        if (i == 0)
            await_coordinator(COORDINATOR_TXN, id);
        lab_ask(1, API_INIT_PRODUCER_ID, 4,
                &(struct init_producer_id_request){.transactional_id = id,
                                                   .transaction_timeout_ms = 1000,
                                                   .producer_id = -1,
                                                   .producer_epoch = -1},
                take_producer);
        cr_assert_eq(error, KE_NONE);
    }
    struct list_transactions_request request = {.duration_filter = -1,
                                                .transactional_id_pattern = STR("a+[0-9]+")};
    lab_ask(1, API_LIST_TRANSACTIONS, 2, &request, take_transactions);
    cr_assert(error == KE_NONE && listed == TRANSACTIONS);
    request.transactional_id_pattern = STR("(a+)+(b|c)");
    lab_ask(1, API_LIST_TRANSACTIONS, 2, &request, take_transactions);
    cr_assert(error == KE_NONE && listed == 0);
    end();
}

static void take_beat(const void *body)
{
    error = ((const struct streams_group_heartbeat_response *)body)->error_code;
}

/* To step from one topic to the next was to pass over all parts that have none. */
Test(hostile, a_topology_of_empty_parts_is_none, .timeout = FOR_EVER_S)
{
    enum { PARTS = 100000, TOPICS = 5000 };
    struct streams_group_heartbeat_request_topology topology = {.epoch = 0};
    struct streams_group_heartbeat_request request = {
        .group_id = STR("g"), .member_id = STR("m"), .rebalance_timeout_ms = 1000, .topology = &topology};
    lab_begin(1);
    await_coordinator(COORDINATOR_GROUP, request.group_id);
    wire_array(&arena, &topology.subtopologies, streams_group_heartbeat_request_subtopology, PARTS);
    struct streams_group_heartbeat_request_subtopology *full = &topology.subtopologies.items[PARTS - 1];
    full->source_topics.items = arena_alloc(&arena, TOPICS * sizeof(struct str));
    full->source_topics.count = TOPICS;
    for (int32_t i = 0; i < TOPICS; i++)
        full->source_topics.items[i] = number(i);
    lab_ask(1, API_STREAMS_GROUP_HEARTBEAT, 0, &request, take_beat);
    cr_assert_eq(error, KE_STREAMS_INVALID_TOPOLOGY, "%s", kafka_error_name(error));
    end();
}

static int32_t found;

static void take_offsets(const void *body)
{
    const struct list_offsets_response_topic *topic =
        &((const struct list_offsets_response *)body)->topics.items[0];
    found = 0;
    for (int32_t i = 0; i < topic->partitions.count; i++)
        found += !topic->partitions.items[i].error_code && topic->partitions.items[i].offset == 0;
}

/* What stands there can take long to unfold. */
Test(hostile, times_are_looked_for_in_many_turns)
{
    enum { PARTITIONS = 200, MOST = 50 };
    struct create_topics_request_topic made = {
        .name = STR("t0"), .num_partitions = PARTITIONS, .replication_factor = 1};
    struct batch_writer writer = {0};
    struct buf batch = {0};
    struct produce_request_topic full = {.name = STR("t0")};
    struct list_offsets_request_topic topic = {.name = STR("t0")};
    lab_begin(1);
    lab_ask(1, API_CREATE_TOPICS, 7,
            &(struct create_topics_request){.timeout_ms = 1000, .topics = {&made, 1}}, take_created);
    batch_add(&writer, &(struct record_data){.timestamp = 1800000000000, .key = {(const uint8_t *)"k", 1}});
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, &batch);
    wire_array(&arena, &full.partitions, produce_request_partition, PARTITIONS);
    wire_array(&arena, &topic.partitions, list_offsets_request_partition, PARTITIONS);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        full.partitions.items[i] =
            (struct produce_request_partition){i, {.data = batch.data, .size = (int32_t)batch.size}};
        topic.partitions.items[i].partition_index = i;
        topic.partitions.items[i].timestamp = 1;
    }
    lab_ask(1, API_PRODUCE, 9, &(struct produce_request){STR_NULL, -1, 1000, {&full, 1}}, NULL);
    lab_most_reads(1);
    lab_ask(1, API_LIST_OFFSETS, 7, &(struct list_offsets_request){.replica_id = -1, .topics = {&topic, 1}},
            take_offsets);
    cr_assert_eq(found, PARTITIONS, "%d", found);
    int64_t most = lab_most_reads(1);
    cr_assert(most > 0 && most < MOST, "%lld", (long long)most);
    buf_free(&writer.records);
    buf_free(&batch);
    end();
}

/* ---- what nobody can read again ---- */

static void take_altered(const void *body)
{
    error = ((const struct alter_client_quotas_response *)body)->entries.items[0].error_code;
}

/* Once all nodes took such a record for damage, and ended, and ended again when they were started. */
Test(hostile, the_longest_name_of_a_quota_does_not_end_the_cluster)
{
    char name[QUOTA_NAME_MAX];
    memset(name, 'n', sizeof name);
    struct str longest = {name, sizeof name};
    struct alter_client_quotas_request_entity entity[] = {{STR("user"), longest},
                                                          {STR("client-id"), longest}};
    struct alter_client_quotas_request_op op = {.key = STR("producer_byte_rate"), .value = 1000};
    struct alter_client_quotas_request_entry entry = {.entity = {entity, 2}, .ops = {&op, 1}};
    struct create_topics_request_topic made = {
        .name = STR("t0"), .num_partitions = 1, .replication_factor = 1};
    lab_begin(1);
    lab_ask(1, API_ALTER_CLIENT_QUOTAS, 1, &(struct alter_client_quotas_request){.entries = {&entry, 1}},
            take_altered);
    cr_assert_eq(error, KE_NONE);
    lab_stop(1);
    lab_start(1);
    lab_ask(1, API_CREATE_TOPICS, 7,
            &(struct create_topics_request){.timeout_ms = 1000, .topics = {&made, 1}}, take_created);
    cr_assert_eq(error, KE_NONE);
    end();
}
