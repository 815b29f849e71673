/* recreated_topic_test.c - a transaction's requests between brokers do not reach another topic of that name.
 */
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

static const struct uuid other_id = {{7}};
static struct uuid topic_id;
static struct init_producer_id_response producer;
static int16_t last_error;
static int32_t first_partition;

static void take_created(const void *body)
{
    topic_id = ((const struct create_topics_response *)body)->topics.items[0].topic_id;
}

static void take_producer(const void *body)
{
    producer = *(const struct init_producer_id_response *)body;
}

static void begin(void)
{
    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = 1, .replication_factor = 1};
    lab_begin(1);
    lab_ask(1, API_CREATE_TOPICS, 7, &(struct create_topics_request){.topics = {&topic, 1}}, take_created);
    lab_ask(1, API_FIND_COORDINATOR, 1, &(struct find_coordinator_request){.key = STR("x"), .key_type = 1},
            NULL);
    lab_wait_ms(2000);

    lab_ask(1, API_INIT_PRODUCER_ID, 1,
            &(struct init_producer_id_request){.transactional_id = STR("x"), .transaction_timeout_ms = 60000},
            take_producer);
    cr_assert_eq(producer.error_code, KE_NONE);
}

TestSuite(recreated_topic, .init = begin, .fini = lab_end);

static void take_added(const void *body)
{
    const struct add_partitions_to_txn_response *response = body;
    last_error = response->results_by_transaction.items[0]
                     .topic_results.items[0]
                     .results_by_partition.items[0]
                     .partition_error_code;
}

static int16_t add(struct uuid id, bool verify_only)
{
    struct add_partitions_to_txn_request_topic topic = {STR("t"), {&first_partition, 1}, id};
    struct add_partitions_to_txn_request_transaction txn = {
        STR("x"), producer.producer_id, producer.producer_epoch, verify_only, {&topic, 1}};

    lab_ask(1, API_ADD_PARTITIONS_TO_TXN, 5,
            &(struct add_partitions_to_txn_request){.transactions = {&txn, 1}}, take_added);
    return last_error;
}

static void take_marked(const void *body)
{
    const struct write_txn_markers_response *response = body;
    last_error = response->markers.items[0].topics.items[0].partitions.items[0].error_code;
}

static int16_t mark(struct uuid id)
{
    struct write_txn_markers_request_topic topic = {STR("t"), {&first_partition, 1}, id};
    struct write_txn_markers_request_marker marker = {.producer_id = producer.producer_id,
                                                      .topics = {&topic, 1}};

    lab_ask(1, API_WRITE_TXN_MARKERS, 2, &(struct write_txn_markers_request){.markers = {&marker, 1}},
            take_marked);
    return last_error;
}

Test(recreated_topic, a_coordinator_adds_and_verifies_only_the_topic_that_it_knows)
{
    cr_expect_eq(add(other_id, false), KE_UNKNOWN_TOPIC_OR_PARTITION);
    cr_expect_eq(add(topic_id, false), KE_NONE);

    cr_expect_eq(add(other_id, true), KE_UNKNOWN_TOPIC_OR_PARTITION);
    cr_expect_eq(add(topic_id, true), KE_NONE);
    cr_expect_eq(add(UUID_ZERO, true), KE_NONE);
}

Test(recreated_topic, a_leader_writes_no_marker_that_is_for_another_topic)
{
    cr_expect_eq(mark(other_id), KE_UNKNOWN_TOPIC_OR_PARTITION);
    cr_expect_eq(mark(topic_id), KE_NONE);
    cr_expect_eq(mark(UUID_ZERO), KE_NONE);
}
