/* coordinator_check_test.c - node_check() stops a node whose controller or coordinators are corrupt. */
#include "broker/coordinators/group/group.h"
#include "broker/coordinators/txn/txn.h"
#include "broker/core/controller/controller.h"
#include "broker/node/node.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>
#include <criterion/redirect.h>
#include <signal.h>

static struct str topic = {"t", 1};

static void *first_of(const struct map *map)
{
    void *value;
    cr_assert(map_next(map, &(size_t){0}, &value));
    return value;
}

static struct shard *shard_of(enum coordinator_type type)
{
    return first_of(&lab_node(1)->coordinators.shards[type]);
}

static struct group *group_of(const char *id)
{
    return group_find(shard_of(COORDINATOR_GROUP)->state, str_of(id));
}

static struct consumer_member *consumer_of(const char *id)
{
    return consumer_find(group_of("consumer"), str_of(id));
}

static struct txn *txn_of(const char *id)
{
    return txn_find(shard_of(COORDINATOR_TXN)->state, str_of(id));
}

static struct controller *controller(void)
{
    return lab_node(1)->quorum.controller;
}

static struct meta_partition *partition(void)
{
    return image_topic(controller()->image, topic)->partitions;
}

static void cancel(struct timer *timer)
{
    timer_cancel(lab_node(1)->coordinators.timers, timer);
}

/* ---- a node with a group of each protocol, and transactions ---- */

static void join_consumer(struct str id)
{
    struct consumer_group_heartbeat_request request = {.group_id = STR("consumer"),
                                                       .member_id = id,
                                                       .instance_id = id,
                                                       .rack_id = STR_NULL,
                                                       .rebalance_timeout_ms = 10000,
                                                       .subscribed_topic_names = {&topic, 1},
                                                       .subscribed_topic_regex = STR_NULL,
                                                       .server_assignor = STR_NULL};
    lab_ask(1, API_CONSUMER_GROUP_HEARTBEAT, 1, &request, NULL);
}

static void join_streams(struct str id)
{
    struct streams_group_heartbeat_request_subtopology part = {.subtopology_id = STR("0"),
                                                               .source_topics = {&topic, 1}};
    struct streams_group_heartbeat_request_topology topology = {.subtopologies = {&part, 1}};
    struct streams_group_heartbeat_request request = {.group_id = STR("streams"),
                                                      .member_id = id,
                                                      .instance_id = STR_NULL,
                                                      .rack_id = STR_NULL,
                                                      .process_id = id,
                                                      .rebalance_timeout_ms = 10000,
                                                      .topology = &topology,
                                                      .client_tags = {NULL, -1},
                                                      .task_offsets = {NULL, -1},
                                                      .task_end_offsets = {NULL, -1}};
    lab_ask(1, API_STREAMS_GROUP_HEARTBEAT, 0, &request, NULL);
}

static void join_groups(void)
{
    struct join_group_request_protocol protocol = {.name = STR("range")};
    struct join_group_request classic = {.group_id = STR("classic"),
                                         .session_timeout_ms = 30000,
                                         .rebalance_timeout_ms = 30000,
                                         .member_id = STR(""),
                                         .group_instance_id = STR("a"),
                                         .protocol_type = STR("other"),
                                         .protocols = {&protocol, 1}};
    struct share_group_heartbeat_request share = {STR("share"), STR("a"), .rack_id = STR_NULL,
                                                  .subscribed_topic_names = {&topic, 1}};

    lab_ask(1, API_JOIN_GROUP, 5, &classic, NULL);
    lab_ask(1, API_SHARE_GROUP_HEARTBEAT, 1, &share, NULL);
    join_consumer(STR("a"));
    join_consumer(STR("b"));
    join_streams(STR("a"));
    join_streams(STR("b"));

    group_commit(group_of("classic"),
                 &(struct commit){.topic = topic, .metadata = STR(""), .expire_ms = -1, .producer_id = -1});
    coordinator_write(shard_of(COORDINATOR_GROUP));
}

static void begin(void)
{
    struct create_topics_request_topic made = {.name = topic, .num_partitions = 2, .replication_factor = 1};
    struct txn *txn;

    lab_begin_with(1, "offsets.topic.num.partitions=1\ntransaction.state.log.num.partitions=1\n"
                      "share.coordinator.state.topic.num.partitions=1\ngroup.initial.rebalance.delay.ms=0\n"
                      "group.streams.initial.rebalance.delay.ms=0\n");
    lab_ask(1, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&made, 1}}, NULL);
    for (int type = COORDINATOR_GROUP; type <= COORDINATOR_TXN; type++)
        lab_ask(1, API_FIND_COORDINATOR, 6,
                &(struct find_coordinator_request){.key_type = (int8_t)type, .coordinator_keys = {&topic, 1}},
                NULL);
    lab_wait_ms(2000);
    join_groups();

    struct shard *shard = shard_of(COORDINATOR_TXN);
    cr_assert_eq(txn_init(shard->state, &(struct txn_init){STR("idle"), 60000, -1, -1, 1}, &txn), KE_NONE);
    cr_assert_eq(txn_init(shard->state, &(struct txn_init){STR("open"), 60000, -1, -1, 2}, &txn), KE_NONE);
    txn_add_partition(txn, topic, 0);
    coordinator_write(shard);
    lab_wait_ms(500);
}

Test(coordinator_check, passes_the_node_that_the_other_tests_damage)
{
    begin();
    cr_assert_eq(group_of("classic")->classic.state, CLASSIC_COMPLETING);
    cr_assert_eq(consumer_of("a")->assigned.list.count, 2);
    node_check(lab_node(1));
    lab_end();
}

Test(coordinator_check, a_share_member_that_waits_leaves_no_records_for_the_next_transaction)
{
    struct share_group_heartbeat_request request = {STR("waits"), STR("a"), .rack_id = STR_NULL,
                                                    .subscribed_topic_names = {&topic, 1}};

    begin();
    shard_of(COORDINATOR_SHARE)->loading = true;
    lab_ask_ahead(1, API_SHARE_GROUP_HEARTBEAT, 1, &request, NULL);
    lab_wait_ms(10);
    cr_assert(!list_empty(&group_of("waits")->share->callers));
    cr_expect_eq(shard_of(COORDINATOR_GROUP)->batch.count, 0);

    shard_of(COORDINATOR_SHARE)->loading = false;
    join_consumer(STR("c"));
    lab_end();
}

#define BROKEN(what, damage)                                                             \
    Test(coordinator_check, stops_##what, .init = cr_redirect_stderr, .signal = SIGABRT) \
    {                                                                                    \
        begin();                                                                         \
        damage;                                                                          \
        node_check(lab_node(1));                                                         \
    }

BROKEN(state_of_another_leader_epoch, shard_of(COORDINATOR_TXN)->leader_epoch++)
BROKEN(an_unwritten_record, txn_record(txn_of("idle")))
BROKEN(a_failed_write_without_a_reload, shard_of(COORDINATOR_GROUP)->lost = true)
BROKEN(a_write_beyond_the_log, shard_of(COORDINATOR_GROUP)->last_offset++)

BROKEN(a_transaction_without_a_timeout, cancel(&txn_of("open")->timer))
BROKEN(a_commit_without_markers, txn_of("open")->state = TXN_PREPARE_COMMIT; cancel(&txn_of("open")->timer))
BROKEN(a_marker_before_the_decision,
       ((struct txn_partition *)first_of(&txn_of("open")->partitions))->marking = true)
BROKEN(a_shared_producer_id, txn_of("open")->producer_id = txn_of("idle")->producer_id)
BROKEN(an_early_producer_id, txn_of("open")->next_id = 3)

BROKEN(a_rebalance_without_a_timeout, cancel(&group_of("classic")->classic.phase))
BROKEN(a_group_without_a_leader, group_of("classic")->classic.leader = NULL)
BROKEN(a_visible_pending_offset,
       ((struct group_offset *)first_of(&group_of("classic")->offsets))->pending = true)
BROKEN(a_partition_with_two_owners, pset_copy(&consumer_of("b")->assigned, &consumer_of("a")->assigned))
BROKEN(a_partition_in_two_targets, pset_copy(&consumer_of("b")->target, &consumer_of("a")->target))
BROKEN(a_stale_owner, consumer_of("a")->assigned.list.count--)
BROKEN(a_lost_static_member, map_remove_str(&group_of("consumer")->consumer->instances, STR("a")))
BROKEN(a_member_ahead_of_its_group, consumer_of("a")->epoch += 10)
BROKEN(a_task_with_two_owners, tasks_copy(&streams_find(group_of("streams"), STR("b"))->assigned,
                                          &streams_find(group_of("streams"), STR("a"))->assigned))
BROKEN(a_member_without_a_session, cancel(&share_member_find(group_of("share"), STR("a"))->session))
BROKEN(miscounted_memory, lab_node(1)->coordinators.told_bytes++)

BROKEN(an_unwritten_decision, controller_take_producer_ids(controller(), 1))
BROKEN(a_broker_without_a_session, map_remove_int(&controller()->live, 1))
BROKEN(a_leader_outside_the_isr, partition()->isr.count = 0)
BROKEN(an_isr_beyond_the_replicas, ids_add(&partition()->isr, 2))
BROKEN(an_eligible_replica_in_the_isr, ids_add(&partition()->eligible, 1))
BROKEN(a_topic_missing_from_the_index, map_remove_int(&controller()->looks, (int64_t)topic_look(topic)))
