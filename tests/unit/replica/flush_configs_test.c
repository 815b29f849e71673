/* flush_configs_test.c - which configs make a replica flush, and when. */
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/partition.h"
#include "broker/node/node.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

#define CACHING "log.write.caching=true\n"

static void take_created(const void *body)
{
    const struct create_topics_response *response = body;
    cr_assert_eq(response->topics.items[0].error_code, KE_NONE);
}

static void expect_flushes(const char *configs, bool before_commit, int64_t after_ms)
{
    lab_begin_with(1, configs);
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = 1, .replication_factor = 1};
    lab_ask(1, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&topic, 1}}, take_created);
    lab_wait_ms(100);

    const struct partition *partition = replicas_peek_named(&lab_node(1)->replicas, STR("t"), 0);
    cr_assert_not_null(partition);
    cr_expect_eq(partition->durable, before_commit, "%s", configs);
    cr_expect_eq(partition->flush_after_ms, after_ms, "%s", configs);
    lab_end();
}

Test(flush_configs, flush_intervals_matter_only_with_write_caching)
{
    expect_flushes("log.flush.interval.ms=5000\n", true, INT64_MAX);
    expect_flushes(CACHING "log.flush.interval.ms=5000\n", false, 5000);
    expect_flushes(CACHING "log.flush.interval.messages=1\n", true, INT64_MAX);
}

Test(flush_configs, a_tombstone_is_flushed_before_other_replicas_can_remove_it)
{
    expect_flushes(CACHING "log.cleanup.policy=compact\nlog.cleaner.delete.retention.ms=0\n", true,
                   INT64_MAX);
    expect_flushes(CACHING "log.cleanup.policy=compact\nlog.cleaner.delete.retention.ms=59999\n", true,
                   INT64_MAX);
    expect_flushes(CACHING "log.cleanup.policy=compact\nlog.cleaner.delete.retention.ms=60000\n", false,
                   30000);
    expect_flushes(CACHING "log.cleaner.delete.retention.ms=0\n", false, INT64_MAX);
}
