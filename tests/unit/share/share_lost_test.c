/* share_lost_test.c - what members and tools of a share group hear while one of its ledgers has no leader. */
#include "common/uuid.h"
#include "protocol/record_batch.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { PARTITIONS = 30 };

static struct uuid topic_id;
static int32_t controller, found, leaders[PARTITIONS];
static int32_t coordinator; /* Of the group. */
static int32_t lost;        /* The only node with some of its ledgers; it is neither of those two. */
static int64_t first, start;
static int16_t error;

static void take_created(const void *body)
{
    topic_id = ((const struct create_topics_response *)body)->topics.items[0].topic_id;
}

static void take_quorum(const void *body)
{
    controller =
        ((const struct describe_quorum_response *)body)->topics.items[0].partitions.items[0].leader_id;
}

static void take_coordinator(const void *body)
{
    const struct find_coordinator_response_coordinator *one =
        ((const struct find_coordinator_response *)body)->coordinators.items;
    found = one->error_code ? -1 : one->node_id;
}

static int32_t find(int8_t type, struct str key)
{
    for (found = -1; found < 0; lab_wait_ms(100))
        lab_ask(1, API_FIND_COORDINATOR, 6,
                &(struct find_coordinator_request){.key_type = type, .coordinator_keys = {&key, 1}},
                take_coordinator);
    return found;
}

static void beat(int32_t epoch)
{
    struct str topic = STR("t");
    struct share_group_heartbeat_request request = {STR("g"), STR("m"), epoch, .rack_id = STR_NULL,
                                                    .subscribed_topic_names = {&topic, epoch < 0 ? -1 : 1}};
    lab_ask(coordinator, API_SHARE_GROUP_HEARTBEAT, 1, &request, NULL);
}

static void begin(void)
{
    struct create_topics_request_topic made = {
        .name = STR("t"), .num_partitions = PARTITIONS, .replication_factor = 3};
    struct describe_quorum_request_partition partition = {0};
    struct describe_quorum_request_topic quorum = {STR("__cluster_metadata"), {&partition, 1}};
    struct incremental_alter_configs_request_config earliest = {STR("share.auto.offset.reset"), 0,
                                                                STR("earliest")};
    struct incremental_alter_configs_request_resource group = {32, STR("g"), {&earliest, 1}};
    lab_begin_with(3, "share.coordinator.state.topic.replication.factor=1\n");
    lab_ask(1, API_DESCRIBE_QUORUM, 1, &(struct describe_quorum_request){{&quorum, 1}}, take_quorum);
    lab_ask(1, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&made, 1}}, take_created);
    lab_ask(1, API_INCREMENTAL_ALTER_CONFIGS, 1,
            &(struct incremental_alter_configs_request){{&group, 1}, false}, NULL);
    coordinator = find(0, STR("g"));
    beat(0);
    lab_wait_ms(3000);
    lost = 1;
    while (lost == controller || lost == coordinator)
        lost++;
}

/* ---- tools ---- */

static void take_altered(const void *body)
{
    const struct alter_share_group_offsets_response *response = body;
    cr_assert_eq(response->error_code, KE_NONE);
    int32_t done = 0, count = response->responses.items[0].partitions.count;
    for (int32_t i = 0; i < count; i++) {
        int16_t code = response->responses.items[0].partitions.items[i].error_code;
        cr_expect(!code || code == KE_COORDINATOR_NOT_AVAILABLE);
        done += !code;
    }
    cr_expect(done > 0 && done < count, "%d of %d", done, count);
}

static void take_removed(const void *body)
{
    const struct delete_share_group_offsets_response *response = body;
    cr_assert_eq(response->error_code, KE_NONE);
    cr_expect_eq(response->responses.items[0].error_code, KE_COORDINATOR_NOT_AVAILABLE);
}

static void take_deleted(const void *body)
{
    error = ((const struct delete_groups_response *)body)->results.items[0].error_code;
}

static void alter(void)
{
    struct alter_share_group_offsets_request_partition places[PARTITIONS] = {{0}};
    struct alter_share_group_offsets_request_topic topic = {STR("t"), {places, PARTITIONS}};
    for (int32_t i = 0; i < PARTITIONS; i++)
        places[i].partition_index = i;
    lab_ask(coordinator, API_ALTER_SHARE_GROUP_OFFSETS, 0,
            &(struct alter_share_group_offsets_request){STR("g"), {&topic, 1}}, take_altered);
}

static int16_t delete_group(void)
{
    struct str name = STR("g");
    lab_ask(coordinator, API_DELETE_GROUPS, 2, &(struct delete_groups_request){{&name, 1}}, take_deleted);
    return error;
}

/* They were never answered. */
Test(share_lost, tools_hear_what_could_not_be_done)
{
    struct delete_share_group_offsets_request_topic topic = {STR("t")};
    begin();
    beat(-1);
    lab_kill(lost);
    int64_t begin_ms = lab_now_ms();
    alter();
    cr_expect_lt(lab_now_ms() - begin_ms, 5000, "Kafka's commands wait no longer");
    begin_ms = lab_now_ms();
    lab_ask(coordinator, API_DELETE_SHARE_GROUP_OFFSETS, 0,
            &(struct delete_share_group_offsets_request){STR("g"), {&topic, 1}}, take_removed);
    cr_expect_lt(lab_now_ms() - begin_ms, 5000);
    begin_ms = lab_now_ms();
    cr_expect_eq(delete_group(), KE_COORDINATOR_NOT_AVAILABLE);
    cr_expect_lt(lab_now_ms() - begin_ms, 5000);
    lab_start(lost);
    lab_wait_ms(5000);
    cr_expect_eq(delete_group(), KE_NONE, "%s", kafka_error_name(error));
    lab_end();
}

/* ---- members ---- */

static void take_leaders(const void *body)
{
    const struct metadata_response_topic *topic = ((const struct metadata_response *)body)->topics.items;
    for (int32_t i = 0; i < topic->partitions.count; i++)
        leaders[topic->partitions.items[i].partition_index] = topic->partitions.items[i].leader_id;
}

/* A partition that the lost node has only the ledger of. */
static int32_t choose(void)
{
    struct metadata_request_topic topic = {.name = STR("t")};
    char id[UUID_TEXT], key[UUID_TEXT + 10];
    lab_ask(controller, API_METADATA, 9, &(struct metadata_request){.topics = {&topic, 1}}, take_leaders);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        snprintf(key, sizeof key, "g:%s:%d", uuid_print(topic_id, id), i);
        if (leaders[i] != lost && find(2, str_of(key)) == lost)
            return i;
    }
    cr_assert_fail("there is none");
    return -1;
}

static void produce(int32_t index)
{
    struct batch_writer writer = {0};
    struct buf batch = {0};
    batch_add(&writer, &(struct record_data){.timestamp = 1800000000000, .key = {(const uint8_t *)"k", 1}});
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, &batch);
    struct produce_request_partition partition = {index, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic topic = {.name = STR("t"), .partitions = {&partition, 1}};
    lab_ask(leaders[index], API_PRODUCE, 12, &(struct produce_request){STR_NULL, -1, 5000, {&topic, 1}},
            NULL);
    buf_free(&writer.records);
    buf_free(&batch);
}

static void take_fetched(const void *body)
{
    const struct share_fetch_response *response = body;
    cr_assert_eq(response->error_code, KE_NONE);
    first = -1;
    error = KE_NONE;
    if (response->responses.count == 0)
        return;
    const struct share_fetch_response_partition *partition = response->responses.items[0].partitions.items;
    error = partition->acknowledge_error_code;
    if (partition->acquired_records.count)
        first = partition->acquired_records.items[0].first_offset;
}

/* One record at most. Accepts the one at `done`; -1: none. */
static void fetch(int32_t index, int32_t epoch, int64_t done)
{
    int8_t accept = 1;
    struct share_fetch_request_acknowledgement_batche batch = {done, done, {&accept, 1}};
    struct share_fetch_request_partition partition = {.partition_index = index,
                                                      .acknowledgement_batches = {&batch, done >= 0}};
    struct share_fetch_request_topic topic = {topic_id, {&partition, 1}};
    lab_ask(leaders[index], API_SHARE_FETCH, 1,
            &(struct share_fetch_request){.group_id = STR("g"),
                                          .member_id = STR("m"),
                                          .share_session_epoch = epoch,
                                          .max_wait_ms = 500,
                                          .min_bytes = 1,
                                          .max_bytes = 1 << 20,
                                          .max_records = 1,
                                          .batch_size = 1,
                                          .topics = {&topic, 1}},
            take_fetched);
}

static void take_ended(const void *body)
{
    const struct share_acknowledge_response *response = body;
    cr_assert_eq(response->error_code, KE_NONE);
    error = response->responses.items[0].partitions.items[0].error_code;
}

enum { ACCEPT = 1, RENEW = 4 };

static void end_delivery(int32_t index, int32_t epoch, int64_t offset, int8_t type)
{
    struct share_acknowledge_request_acknowledgement_batche batch = {offset, offset, {&type, 1}};
    struct share_acknowledge_request_partition partition = {index, {&batch, 1}};
    struct share_acknowledge_request_topic topic = {topic_id, {&partition, 1}};
    lab_ask(leaders[index], API_SHARE_ACKNOWLEDGE, 2,
            &(struct share_acknowledge_request){STR("g"), STR("m"), epoch, type == RENEW, {&topic, 1}},
            take_ended);
}

static void take_start(const void *body)
{
    const struct describe_share_group_offsets_response *response = body;
    start = response->groups.items[0].topics.items[0].partitions.items[0].start_offset;
}

/* Kafka's clients give up after half a minute, and then they know nothing. */
Test(share_lost, members_hear_that_nobody_could_write_it_down)
{
    begin();
    int32_t index = choose();
    produce(index);
    produce(index);
    fetch(index, 0, -1);
    cr_assert_eq(first, 0);
    fetch(index, 1, -1);
    cr_assert_eq(first, 1);
    lab_kill(lost);
    int64_t begin_ms = lab_now_ms();
    end_delivery(index, 2, 0, ACCEPT);
    cr_expect_eq(error, KE_COORDINATOR_NOT_AVAILABLE, "%s", kafka_error_name(error));
    cr_expect_lt(lab_now_ms() - begin_ms, 20000);
    begin_ms = lab_now_ms();
    end_delivery(index, 3, 1, RENEW);
    cr_expect_eq(error, KE_NONE, "%s", kafka_error_name(error));
    cr_expect_lt(lab_now_ms() - begin_ms, 1000, "There is nothing to write down.");
    fetch(index, 4, 1);
    cr_expect_eq(error, KE_COORDINATOR_NOT_AVAILABLE, "%s", kafka_error_name(error));
    cr_expect_lt(lab_now_ms() - begin_ms, 20000);
    lab_start(lost);
    lab_wait_ms(5000);
    struct describe_share_group_offsets_request_topic topic = {STR("t"), {&index, 1}};
    struct describe_share_group_offsets_request_group asked = {STR("g"), {&topic, 1}};
    lab_ask(coordinator, API_DESCRIBE_SHARE_GROUP_OFFSETS, 1,
            &(struct describe_share_group_offsets_request){{&asked, 1}}, take_start);
    cr_expect_eq(start, 2, "It was written down later.");
    lab_end();
}
