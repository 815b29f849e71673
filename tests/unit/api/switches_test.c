/* switches_test.c - settings that few ever turn do what they say. */
#include "protocol/record_batch.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

static int32_t told;

static void begin(const char *settings)
{
    struct create_topics_request_topic made = {
        .name = STR("t"), .num_partitions = 1, .replication_factor = 1};
    lab_begin_with(1, settings);
    lab_ask(1, API_CREATE_TOPICS, 7,
            &(struct create_topics_request){.timeout_ms = 1000, .topics = {&made, 1}}, NULL);
}

TestSuite(switches, .fini = lab_end);

static void take_deleted(const void *body)
{
    told = ((const struct delete_topics_response *)body)->responses.items[0].error_code;
}

Test(switches, delete_topic_enable)
{
    struct str name = STR("t");
    begin("delete.topic.enable=false\n");
    lab_ask(1, API_DELETE_TOPICS, 5,
            &(struct delete_topics_request){.topic_names = {&name, 1}, .timeout_ms = 1000}, take_deleted);
    cr_expect_eq(told, KE_TOPIC_DELETION_DISABLED);
}

static void take_size(const void *body)
{
    told = ((const struct fetch_response *)body)->topics.items[0].partitions.items[0].records.size;
}

Test(switches, fetch_max_bytes)
{
    static const uint8_t value[500];
    struct batch_writer writer = {0};
    struct buf batch = {0};
    begin("fetch.max.bytes=2000\n");
    batch_add(&writer,
              &(struct record_data){.timestamp = 1, .key = {NULL, -1}, .value = {value, sizeof value}});
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, &batch);
    struct produce_request_partition written = {0, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic into = {.name = STR("t"), .partitions = {&written, 1}};
    for (int i = 0; i < 10; i++)
        lab_ask(1, API_PRODUCE, 9,
                &(struct produce_request){
                    .transactional_id = STR_NULL, .acks = 1, .timeout_ms = 1000, .topics = {&into, 1}},
                NULL);
    struct fetch_request_partition read = {
        .current_leader_epoch = -1, .last_fetched_epoch = -1, .partition_max_bytes = 100000};
    struct fetch_request_topic from = {.topic = STR("t"), .partitions = {&read, 1}};
    lab_ask(1, API_FETCH, 12,
            &(struct fetch_request){
                .replica_id = -1, .session_epoch = -1, .max_bytes = 100000, .topics = {&from, 1}},
            take_size);
    cr_expect_eq(told, 2000);
    buf_free(&writer.records);
    buf_free(&batch);
}

static void take_altered(const void *body)
{
    told = ((const struct alter_configs_response *)body)->responses.items[0].error_code;
}

Test(switches, cordoned_log_dirs_by_the_old_request)
{
    struct alter_configs_request_config config = {STR("cordoned.log.dirs"), STR("/nowhere")};
    struct alter_configs_request_resource broker = {4, STR("1"), {&config, 1}};
    begin("");
    lab_ask(1, API_ALTER_CONFIGS, 2, &(struct alter_configs_request){.resources = {&broker, 1}},
            take_altered);
    cr_expect_eq(told, KE_INVALID_REQUEST);
    config.value = STR("/data");
    lab_ask(1, API_ALTER_CONFIGS, 2, &(struct alter_configs_request){.resources = {&broker, 1}},
            take_altered);
    cr_expect_eq(told, KE_NONE);
}
