/* registry_follow_test.c - how the leader of _schemas loads its own log. */
#include "broker/node/node.h"
#include "broker/registry/parts.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

enum { BATCHES = 16, VALUE_BYTES = 200 * 1024 }; /* Each batch takes a read of its own. */

static void fill_topic(void)
{
    static uint8_t value[VALUE_BYTES];
    struct create_topics_request_topic created = {
        .name = STR(REGISTRY_TOPIC), .num_partitions = 1, .replication_factor = 1};
    lab_ask(1, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&created, 1}}, NULL);
    lab_wait_ms(100);

    struct batch_writer writer = {0};
    struct buf batch = {0};
    batch_add(&writer,
              &(struct record_data){.timestamp = env_wall(lab_env(1)), .value = {value, VALUE_BYTES}});
    batch_finish(&writer, &(struct batch_meta)BATCH_META_NONE, &batch);

    struct produce_request_partition partition = {0, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic topic = {.name = STR(REGISTRY_TOPIC), .partitions = {&partition, 1}};
    struct produce_request request = {
        .transactional_id = STR_NULL, .acks = -1, .timeout_ms = 5000, .topics = {&topic, 1}};
    for (int i = 0; i < BATCHES; i++)
        lab_ask(1, API_PRODUCE, 9, &request, NULL);

    buf_free(&writer.records);
    buf_free(&batch);
}

Test(registry_follow, an_idle_leader_does_not_pause_between_reads)
{
    lab_begin(1);
    struct registry *registry = lab_node(1)->registry;
    registry->is_wanted = true;
    fill_topic();

    follow_reset(registry);
    lab_ask(1, API_METADATA, 1, &(struct metadata_request){0}, NULL); /* It wakes the loop. */
    lab_wait_ms(BATCHES);

    cr_expect(registry->follower.is_loaded);
    cr_expect_eq(registry->follower.next_offset, BATCHES);
    lab_end();
}
