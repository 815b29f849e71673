/* failover_test.c - clients are not sent back to a leader that has just died. */
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/visits.h"
#include "broker/node/node.h"
#include "protocol/record_batch.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

static int32_t leader;
static struct uuid topic_id;

static void take_created(const void *body)
{
    const struct create_topics_response *response = body;
    cr_assert_eq(response->topics.items[0].error_code, KE_NONE);
    topic_id = response->topics.items[0].topic_id;
}

static void take_leader(const void *body)
{
    const struct metadata_response *response = body;
    cr_assert(response->topics.count == 1 && response->topics.items[0].partitions.count == 1);
    leader = response->topics.items[0].partitions.items[0].leader_id;
}

/* A cluster of three that has the topic "t", led by `first` and copied to the two others. */
static void begin(int32_t first)
{
    int32_t ids[] = {first, first % 3 + 1, (first + 1) % 3 + 1};
    struct create_topics_request_assignment assignment = {0, {ids, 3}};
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = -1, .replication_factor = -1, .assignments = {&assignment, 1}};
    lab_begin(3);
    lab_ask(1, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&topic, 1}}, take_created);
    lab_wait_ms(100); /* Until all have heard of it, and follow. */
}

/* Whom does `node` take for the leader? Yields how long it thought about that. */
static int64_t ask(int node, bool by_name)
{
    struct metadata_request_topic topic = {.name = STR("t")};
    struct metadata_request request = {.topics = {&topic, by_name ? 1 : -1}};
    int64_t begin_ms = lab_now_ms();
    lab_ask(node, API_METADATA, 9, &request, take_leader);
    return lab_now_ms() - begin_ms;
}

Test(failover, who_asks_for_a_dead_leader_hears_of_the_next_one)
{
    for (int32_t first = 1; first <= 3; first++) /* One of them is the active controller, too. */
        for (int by_name = 0; by_name < 2; by_name++) {
            begin(first);
            int other = first % 3 + 1;
            cr_expect_eq(ask(other, by_name), 0, "nothing has happened yet");
            cr_assert_eq(leader, first);
            lab_kill(first);
            ask(other, by_name);
            cr_expect(leader > 0 && leader != first, "%d instead of %d", leader, first);
            lab_end();
        }
}

Test(failover, nobody_waits_for_long_when_nobody_can_decide)
{
    begin(2);
    lab_kill(1);
    lab_kill(2);
    int64_t waited_ms = ask(3, true);
    cr_expect(waited_ms > 0 && waited_ms <= 250, "%lld ms", (long long)waited_ms);
    cr_expect_eq(leader, 2, "nobody has said anything else");
    cr_expect_eq(ask(3, true), 0, "once is enough");
    lab_end();
}

static struct list_offsets_response_partition end;

static void take_end(const void *body)
{
    end = ((const struct list_offsets_response *)body)->topics.items[0].partitions.items[0];
}

static void produce(int node)
{
    struct batch_writer writer = {0};
    struct buf batch = {0};
    struct batch_meta meta = BATCH_META_NONE;
    batch_add(&writer, &(struct record_data){.timestamp = 1, .key = {NULL, -1}, .value = {NULL, -1}});
    batch_finish(&writer, &meta, &batch);
    struct produce_request_partition partition = {0, {.data = batch.data, .size = (int32_t)batch.size}};
    struct produce_request_topic topic = {.name = STR("t"), .partitions = {&partition, 1}};
    lab_ask(node, API_PRODUCE, 9,
            &(struct produce_request){
                .transactional_id = STR_NULL, .acks = -1, .timeout_ms = 1000, .topics = {&topic, 1}},
            NULL);
    buf_free(&writer.records);
    buf_free(&batch);
}

/* It asks the other replicas first. Sarama would give the partition up, and with it the whole group. */
Test(failover, a_new_leader_finds_out_where_the_log_ends_before_it_answers)
{
    struct list_offsets_request_partition partition = {.current_leader_epoch = -1, .timestamp = -1};
    struct list_offsets_request_topic topic = {.name = STR("t"), .partitions = {&partition, 1}};
    for (int32_t first = 1; first <= 3; first++) {
        begin(first);
        produce(first);
        lab_kill(first);
        ask(first % 3 + 1, true);
        lab_ask(leader, API_LIST_OFFSETS, 7,
                &(struct list_offsets_request){.replica_id = -1, .topics = {&topic, 1}}, take_end);
        cr_expect(!end.error_code && end.offset == 1, "error %d, end %lld", end.error_code,
                  (long long)end.offset);
        lab_end();
    }
}

/* How long does node 2 take to stop, when there is no controller that could take anything from it? */
static int64_t stop_alone(const char *settings)
{
    lab_begin_with(3, settings);
    lab_wait_ms(100);
    lab_kill(1);
    lab_kill(3);
    int64_t begin_ms = lab_now_ms();
    lab_stop(2);
    int64_t taken_ms = lab_now_ms() - begin_ms;
    lab_end();
    return taken_ms;
}

Test(failover, a_broker_hands_over_before_it_stops_unless_it_is_told_not_to)
{
    cr_expect_geq(stop_alone(""), 1000);
    cr_expect_lt(stop_alone("controlled.shutdown.enable=false\n"), 500);
}

static int32_t coordinator;
static int16_t error;

static void take_coordinator(const void *body)
{
    coordinator = ((const struct find_coordinator_response *)body)->coordinators.items[0].node_id;
}

static void take_producer(const void *body)
{
    error = ((const struct init_producer_id_response *)body)->error_code;
}

Test(failover, a_coordinator_that_is_relieved_says_so_to_who_waits_for_it)
{
    struct str id = STR("x");
    const struct init_producer_id_request init = {id, 60000, -1, -1, false, false};
    lab_begin_with(3, "transaction.state.log.num.partitions=1\n");
    for (int i = 0; i < 2; i++) {
        lab_ask(1, API_FIND_COORDINATOR, 6,
                &(struct find_coordinator_request){.key_type = 1, .coordinator_keys = {&id, 1}},
                take_coordinator);
        lab_wait_ms(1000);
    }
    lab_ask(coordinator, API_INIT_PRODUCER_ID, 5, &init, take_producer);
    cr_assert_eq(error, KE_NONE);
    int slow = coordinator == 3 ? 2 : 3, next = 6 - slow - coordinator;
    struct alter_partition_reassignments_request_partition move = {0, {(int32_t[]){next, slow}, 2}};
    struct alter_partition_reassignments_request_topic moves = {STR("__transaction_state"), {&move, 1}};
    lab_hang(slow, true); /* Nothing is committed for a while. */
    lab_ask_ahead(coordinator, API_INIT_PRODUCER_ID, 5, &init, take_producer);
    lab_wait_ms(10);
    lab_ask(next, API_ALTER_PARTITION_REASSIGNMENTS, 0,
            &(struct alter_partition_reassignments_request){.timeout_ms = 1000, .topics = {&moves, 1}}, NULL);
    cr_expect_eq(error, KE_NOT_COORDINATOR, "%d", error);
    lab_end();
}

/* ---- leaders that cannot commit ---- */

static struct commit_wait waits[3];
static int16_t wait_errors[3];

static void cancel_second_wait(struct commit_wait *wait, int16_t code)
{
    wait_errors[wait - waits] = code;
    if (wait == &waits[0])
        list_unlink(&waits[1].link);
}

Test(failover, a_wait_that_an_isolated_leader_ends_may_cancel_the_next)
{
    begin(1);
    lab_hang(2, true);
    lab_hang(3, true);
    produce(1);

    for (size_t i = 0; i < countof(waits); i++) {
        waits[i] = (struct commit_wait){.offset = 1, .elsewhere = true, .done = cancel_second_wait};
        partition_wait(replicas_peek(&lab_node(1)->replicas, topic_id, 0), &waits[i]);
    }
    lab_wait_ms(20000);

    cr_expect_eq(wait_errors[0], KE_NOT_LEADER_OR_FOLLOWER);
    cr_expect_eq(wait_errors[1], KE_NONE);
    cr_expect_eq(wait_errors[2], KE_NOT_LEADER_OR_FOLLOWER);
    lab_end();
}

Test(failover, a_stalled_flush_that_a_data_loop_reports_is_passed_on)
{
    begin(1);
    produce(1);
    struct replicas *replicas = &lab_node(1)->replicas;
    struct partition stalled = *replicas_peek(replicas, topic_id, 0);
    stalled.durable = stalled.flushing = true;
    stalled.flushed_end = 0;
    stalled.journal_run = (struct journal_run){0};
    stalled.flushing_ms = env_now(replicas->env) - replicas->lag_ms - 1;
    cr_assert(!replicas->offline_changed);

    partition_review_flush(&stalled);
    cr_expect(replicas->offline_changed);
    lab_end();
}
