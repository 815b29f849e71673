/* librdkafka_test.c - answers that librdkafka does not get over, though what they say passes. */
#include "broker/base/net/header.h"
#include "broker/front/api/common/leader_hint.h"
#include "broker/front/api/common/txn_guard.h"
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

/* ---- groups ---- */

/* true: the connection stands. */
static bool say(struct tube *tube, int16_t key, int16_t version, const void *body)
{
    struct buf bytes = {0}, answer = {0};
    buf_put_u32(&bytes, 0);
    header_put(&bytes, &(struct request_header){.key = key, .version = version, .client_id = STR_NULL});
    wire_encode(wire_apis[key].request, version, body, &bytes, NULL);
    put_be32(bytes.data, (uint32_t)(bytes.size - 4));
    bool stands = lab_say(tube, bytes.data, bytes.size, 1000, &answer);
    buf_free(&bytes);
    buf_free(&answer);
    return stands;
}

static bool may_fetch_as(const char *name, const char *version)
{
    struct offset_fetch_request_group group = {STR("g"), STR_NULL, -1, {NULL, -1}};
    struct tube *tube = lab_dial(LAB_CLIENTS);
    cr_assert(say(tube, API_API_VERSIONS, 3,
                  &(struct api_versions_request){str_of(name), str_of(version), STR_NULL, -1}));
    bool old = say(tube, API_OFFSET_FETCH, 7,
                   &(struct offset_fetch_request){.group_id = STR("g"), .topics = {NULL, -1}});
    bool stands =
        old && say(tube, API_OFFSET_FETCH, 9, &(struct offset_fetch_request){.groups = {&group, 1}});
    lab_hang_up(tube);
    return stands;
}

/* Told that another broker coordinates its group, it would never read the partitions (its issue 5586). */
Test(librdkafka, looks_for_the_coordinator_only_when_it_is_hung_up_on)
{
    lab_begin(1);
    cr_expect_not(may_fetch_as("librdkafka", "2.0.2"));
    cr_expect_not(may_fetch_as("confluent-kafka-python", "1.7.0-rdkafka-2.0.2"));
    cr_expect(may_fetch_as("apache-kafka-java", "4.3.0"));
    lab_end();
}

/* ---- transactions ---- */

static int16_t error, errors[2];
static struct txn_producer_id producer;

static void take_coordinator(const void *response)
{
    error = ((const struct find_coordinator_response *)response)->coordinators.items[0].error_code;
}

static void take_producer(const void *response)
{
    const struct init_producer_id_response *made = response;
    error = made->error_code;
    producer = (struct txn_producer_id){made->producer_id, made->producer_epoch};
}

static void take_ended(const void *response)
{
    error = ((const struct end_txn_response *)response)->error_code;
}

static void take_added(const void *response)
{
    const struct add_partitions_to_txn_response *added = response;
    for (int32_t i = 0; i < added->results_by_topic_v3_and_below.count; i++)
        errors[i] =
            added->results_by_topic_v3_and_below.items[i].results_by_partition.items[0].partition_error_code;
}

static void init(void)
{
    struct init_producer_id_request request = {.transactional_id = STR("x"),
                                               .transaction_timeout_ms = 1000,
                                               .producer_id = producer.id,
                                               .producer_epoch = producer.epoch};
    lab_ask(1, API_INIT_PRODUCER_ID, 4, &request, take_producer);
    cr_assert_eq(error, KE_NONE);
}

static int16_t end(bool commit)
{
    lab_ask(1, API_END_TXN, 1, &(struct end_txn_request){STR("x"), producer.id, producer.epoch, commit},
            take_ended);
    return error;
}

/* To topic "t", and to another one if it has a name. */
static int16_t add(const char *other)
{
    int32_t zero = 0;
    struct add_partitions_to_txn_request_v3_and_below_topic topics[] = {{STR("t"), {&zero, 1}},
                                                                        {str_of(other), {&zero, 1}}};
    struct add_partitions_to_txn_request request = {.v3_and_below_transactional_id = STR("x"),
                                                    .v3_and_below_producer_id = producer.id,
                                                    .v3_and_below_producer_epoch = producer.epoch,
                                                    .v3_and_below_topics = {topics, other ? 2 : 1}};
    lab_ask(1, API_ADD_PARTITIONS_TO_TXN, 0, &request, take_added);
    return errors[0];
}

static void begin(void)
{
    struct str key = STR("x");
    struct find_coordinator_request find = {.key_type = 1, .coordinator_keys = {&key, 1}};
    struct create_topics_request_topic t = {.name = STR("t"), .num_partitions = 1, .replication_factor = 1};
    lab_begin(1);
    lab_ask(1, API_CREATE_TOPICS, 5, &(struct create_topics_request){{&t, 1}, 1000, false}, NULL);
    for (error = -1; error; lab_wait_ms(100))
        lab_ask(1, API_FIND_COORDINATOR, 4, &find, take_coordinator);
    producer = (struct txn_producer_id){-1, -1};
    init();
}

/* It has asked for partitions and got no answer: were they added? To be told that nothing is open ends it. */
Test(librdkafka, aborts_what_may_not_have_begun)
{
    begin();
    cr_expect_eq(end(false), KE_NONE, "%d", error);
    cr_expect_eq(end(true), KE_INVALID_TXN_STATE);
    cr_expect_eq(add(NULL), KE_NONE);
    cr_expect_eq(end(true), KE_NONE);
    cr_expect_eq(end(false), KE_INVALID_TXN_STATE, "nobody shall think that it was not committed");
    lab_end();
}

Test(librdkafka, aborts_what_took_too_long_and_goes_on)
{
    begin();
    struct txn_producer_id slow = producer;
    cr_assert_eq(add(NULL), KE_NONE);
    lab_wait_ms(5000);
    cr_expect_eq(end(true), KE_INVALID_PRODUCER_EPOCH);
    cr_expect_eq(end(false), KE_INVALID_PRODUCER_ID_MAPPING, "%d", error);
    init();
    cr_expect(producer.id == slow.id && producer.epoch == slow.epoch + 1);
    cr_expect_eq(add(NULL), KE_NONE);
    cr_expect_eq(end(true), KE_NONE);
    slow = producer;
    producer = (struct txn_producer_id){-1, -1};
    init(); /* Another one takes its place. */
    producer = slow;
    cr_expect_eq(end(false), KE_INVALID_PRODUCER_EPOCH);
    lab_end();
}

/* When one topic is not known yet it asks again for all, unless it hears that some were not tried. */
Test(librdkafka, waits_for_a_topic_that_is_new)
{
    begin();
    cr_expect_eq(add("u"), KE_UNKNOWN_TOPIC_OR_PARTITION, "%d", errors[0]);
    cr_expect_eq(errors[1], KE_UNKNOWN_TOPIC_OR_PARTITION);
    cr_expect_eq(add("__transaction_state"), KE_OPERATION_NOT_ATTEMPTED);
    cr_expect_eq(errors[1], KE_TOPIC_AUTHORIZATION_FAILED);
    lab_end();
}

/* ---- leaders ---- */

/* It makes room for each leader that it is told, but passes over those that are none. */
Test(librdkafka, hears_of_no_leader_where_there_is_none)
{
    struct image *image = image_new();
    struct api_common common = {.view = &(struct cluster_view){.image = image}};
    struct request request = {0};
    struct leader_hint hint = {-1, -1};
    struct leader_endpoints endpoints = {0};
    hint_leader(&common, &request, &(struct meta_partition){.leader = -1, .leader_epoch = 5}, &hint,
                &endpoints);
    cr_expect(hint.leader_id == -1 && hint.leader_epoch == -1 && endpoints.count == 0);
    image_free(image);
    arena_free(&request.arena);
}
