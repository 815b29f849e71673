/* spread_test.c - what a tool was told by one broker it finds at all others. */
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

static int32_t controller;
static bool moves;

static void take_quorum(const void *body)
{
    controller =
        ((const struct describe_quorum_response *)body)->topics.items[0].partitions.items[0].leader_id;
}

static void take_moved(const void *body)
{
    const struct alter_partition_reassignments_response *response = body;
    int16_t error = response->responses.items[0].partitions.items[0].error_code;
    cr_assert_eq(error, KE_NONE, "%s", kafka_error_name(error));
}

static void take_moving(const void *body)
{
    moves = ((const struct list_partition_reassignments_response *)body)->topics.count > 0;
}

static void find_controller(void)
{
    struct describe_quorum_request_partition partition = {0};
    struct describe_quorum_request_topic topic = {STR("__cluster_metadata"), {&partition, 1}};
    lab_ask(1, API_DESCRIBE_QUORUM, 1, &(struct describe_quorum_request){{&topic, 1}}, take_quorum);
}

static void create_on(int32_t id)
{
    struct create_topics_request_assignment assignment = {0, {&id, 1}};
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = -1, .replication_factor = -1, .assignments = {&assignment, 1}};
    lab_ask(1, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&topic, 1}}, NULL);
}

static void move_to(int32_t id)
{
    struct alter_partition_reassignments_request_partition move = {0, {&id, 1}};
    struct alter_partition_reassignments_request_topic topic = {STR("t"), {&move, 1}};
    struct alter_partition_reassignments_request request = {.topics = {&topic, 1}};
    lab_ask(controller, API_ALTER_PARTITION_REASSIGNMENTS, 0, &request, take_moved);
}

static void look(void)
{
    struct list_partition_reassignments_request request = {.topics = {NULL, -1}};
    lab_ask(controller, API_LIST_PARTITION_REASSIGNMENTS, 0, &request, take_moving);
}

/* Whoever asks it next would find the replicas where they were. */
Test(spread, news_of_moves_waits_for_a_broker_that_lags)
{
    lab_begin(3);
    find_controller();
    int32_t slow = controller % 3 + 1, other = slow % 3 + 1;
    create_on(controller);
    look();
    cr_assert_not(moves);
    int64_t begin_ms = lab_now_ms();
    lab_hang(slow, true);
    move_to(other);
    cr_expect_gt(lab_now_ms(), begin_ms, "the answer came before the news");
    lab_hang(slow, false);
    lab_wait_ms(5000);
    move_to(controller);
    lab_hang(slow, true);
    lab_wait_ms(50); /* It arrives. */
    begin_ms = lab_now_ms();
    look();
    cr_expect_not(moves);
    cr_expect_gt(lab_now_ms(), begin_ms, "nothing moves any more, and not everybody knows");
    lab_end();
}

static void take_topic(const void *body)
{
    cr_expect_neq(((const struct metadata_response *)body)->topics.items[0].error_code,
                  KE_UNKNOWN_TOPIC_OR_PARTITION);
}

/* Nobody waits for it any more once it is fenced. Clients give up on a topic that is said not to be there. */
Test(spread, a_broker_that_was_fenced_while_it_hung_denies_no_topic)
{
    struct metadata_request_topic topic = {.name = STR("t")};
    struct create_topics_request_topic other = {
        .name = STR("u"), .num_partitions = 1, .replication_factor = 1};
    lab_begin(3);
    find_controller();
    cr_assert_eq(controller, 1, "node 1 stands first");
    lab_ask(2, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&other, 1}}, NULL);
    lab_hang(2, true); /* It has only just asked the controller. */
    create_on(controller);
    lab_ask_ahead(2, API_METADATA, 12, &(struct metadata_request){.topics = {&topic, 1}}, take_topic);
    lab_wait_ms(10);
    lab_hang(2, false);
    find_controller();
    lab_end();
}

static void take_name(const void *body)
{
    const struct list_partition_reassignments_response *response = body;
    cr_assert_eq(response->topics.count, 1);
    cr_expect(str_is(response->topics.items[0].name, "t"));
}

/* The answer was put into words when it left, and by then the name that it had pointed to was gone. */
Test(spread, an_answer_that_waits_outlives_its_topic)
{
    lab_begin(3);
    find_controller();
    int32_t slow = controller % 3 + 1, other = slow % 3 + 1;
    struct alter_partition_reassignments_request_partition move = {0, {&slow, 1}};
    struct alter_partition_reassignments_request_topic moved = {STR("t"), {&move, 1}};
    struct delete_topics_request_topic gone = {.name = STR("t")};
    create_on(controller);
    lab_hang(slow, true);
    lab_ask_ahead(other, API_ALTER_PARTITION_REASSIGNMENTS, 0,
                  &(struct alter_partition_reassignments_request){.topics = {&moved, 1}}, take_moved);
    lab_ask_ahead(other, API_LIST_PARTITION_REASSIGNMENTS, 0,
                  &(struct list_partition_reassignments_request){.topics = {NULL, -1}}, take_name);
    lab_ask(other, API_DELETE_TOPICS, 6, &(struct delete_topics_request){.topics = {&gone, 1}}, NULL);
    lab_end();
}

static int32_t coordinator;

static void take_coordinator(const void *body)
{
    const struct find_coordinator_response_coordinator *found =
        ((const struct find_coordinator_response *)body)->coordinators.items;
    coordinator = found->error_code ? -1 : found->node_id;
}

static void take_share(const void *body)
{
    const struct describe_share_group_offsets_response *response = body;
    cr_assert_eq(response->groups.items[0].error_code, KE_NONE);
    cr_assert_eq(response->groups.items[0].topics.count, 1);
    cr_expect(str_is(response->groups.items[0].topics.items[0].topic_name, "t"));
}

/* The group "g" reads "t", and its ledgers are with all nodes. Yields one that nobody else needs. */
static int32_t share_t(const char *settings)
{
    struct str group = STR("g"), topic = STR("t");
    struct create_topics_request_topic made = {.name = topic, .num_partitions = 30, .replication_factor = 3};
    lab_begin_with(3, settings);
    find_controller();
    lab_ask(1, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&made, 1}}, NULL);
    for (coordinator = -1; coordinator < 0; lab_wait_ms(100))
        lab_ask(1, API_FIND_COORDINATOR, 4,
                &(struct find_coordinator_request){.coordinator_keys = {&group, 1}}, take_coordinator);
    struct share_group_heartbeat_request beat = {group, STR("m"), .rack_id = STR_NULL,
                                                 .subscribed_topic_names = {&topic, 1}};
    lab_ask(coordinator, API_SHARE_GROUP_HEARTBEAT, 1, &beat, NULL);
    lab_wait_ms(3000);
    int32_t spare = 1;
    while (spare == controller || spare == coordinator)
        spare++;
    return spare;
}

static void describe_share(void (*take)(const void *response))
{
    struct describe_share_group_offsets_request_group asked = {.group_id = STR("g"), .topics = {NULL, -1}};
    lab_ask_ahead(coordinator, API_DESCRIBE_SHARE_GROUP_OFFSETS, 1,
                  &(struct describe_share_group_offsets_request){{&asked, 1}}, take);
}

Test(spread, a_share_group_is_described_although_its_topic_goes_meanwhile)
{
    struct delete_topics_request_topic gone = {.name = STR("t")};
    lab_hang(share_t(""), true);
    describe_share(take_share);
    lab_ask(controller, API_DELETE_TOPICS, 6, &(struct delete_topics_request){.topics = {&gone, 1}}, NULL);
    lab_end();
}

static void take_half(const void *body)
{
    const struct describe_share_group_offsets_response *response = body;
    cr_assert_eq(response->groups.items[0].topics.count, 1);
    int32_t known = 0, count = response->groups.items[0].topics.items[0].partitions.count;
    for (int32_t i = 0; i < count; i++) {
        int16_t error = response->groups.items[0].topics.items[0].partitions.items[i].error_code;
        cr_expect(!error || error == KE_COORDINATOR_NOT_AVAILABLE);
        known += !error;
    }
    cr_expect(known > 0 && known < count, "%d of %d", known, count);
}

/* It was waited for until it came back, and nobody heard of the others. */
Test(spread, a_ledger_without_a_leader_hides_no_other)
{
    lab_kill(share_t("share.coordinator.state.topic.replication.factor=1\n"));
    int64_t begin_ms = lab_now_ms();
    describe_share(take_half);
    find_controller();
    cr_expect_lt(lab_now_ms() - begin_ms, 5000, "Kafka's command waits no longer");
    lab_end();
}
