/* internal_topics_test.c - when brokers add replicas to an internal topic, and when they leave it alone. */
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

static int32_t replica_count;

static void take_metadata(const void *body)
{
    const struct metadata_response_topic *topic = ((const struct metadata_response *)body)->topics.items;
    replica_count = topic->partitions.count ? topic->partitions.items[0].replica_nodes.count : 0;
}

static int32_t replicas_after_a_while(void)
{
    struct metadata_request_topic topic = {.name = STR("__consumer_offsets")};
    struct metadata_request request = {.topics = {&topic, 1}, .allow_auto_topic_creation = true};
    lab_ask(1, API_METADATA, 9, &request, take_metadata);
    lab_wait_ms(10000);
    lab_ask(1, API_METADATA, 9, &request, take_metadata);
    return replica_count;
}

static void move_to_first_broker(void)
{
    struct alter_partition_reassignments_request_partition move = {0, {(int32_t[]){1}, 1}};
    struct alter_partition_reassignments_request_topic moves = {STR("__consumer_offsets"), {&move, 1}};
    lab_ask(1, API_ALTER_PARTITION_REASSIGNMENTS, 0,
            &(struct alter_partition_reassignments_request){.timeout_ms = 1000, .topics = {&moves, 1}}, NULL);
}

static void restart_first_broker(void)
{
    lab_stop(1);
    lab_start(1);
}

/* The restart is also what repairs a topic that an earlier release left short. */
Test(internal_topics, a_reassignment_to_fewer_replicas_holds_until_the_leader_restarts)
{
    lab_begin_with(3, "offsets.topic.num.partitions=1\n");
    cr_assert_eq(replicas_after_a_while(), 3);
    move_to_first_broker();
    cr_expect_eq(replicas_after_a_while(), 1);
    restart_first_broker();
    cr_expect_eq(replicas_after_a_while(), 3);
    lab_end();
}

Test(internal_topics, no_replica_is_added_that_writes_would_depend_on)
{
    lab_begin_with(2, "offsets.topic.num.partitions=1\nmin.insync.replicas=2\n");
    cr_assert_eq(replicas_after_a_while(), 2);
    move_to_first_broker();
    cr_assert_eq(replicas_after_a_while(), 1);
    restart_first_broker();
    cr_expect_eq(replicas_after_a_while(), 1);
    lab_end();
}

Test(internal_topics, with_a_configured_factor_no_replica_is_added)
{
    lab_begin_with(3, "offsets.topic.num.partitions=1\noffsets.topic.replication.factor=3\n");
    cr_assert_eq(replicas_after_a_while(), 3);
    move_to_first_broker();
    cr_expect_eq(replicas_after_a_while(), 1);
    restart_first_broker();
    cr_expect_eq(replicas_after_a_while(), 1);
    lab_end();
}
