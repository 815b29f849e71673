/* first_topics_test.c - topics that nobody has made: the configuration names them, or a client needs them. */
#include "tests/bench/lab.h"

#include <criterion/criterion.h>

static int16_t told;

static void take_metadata(const void *body)
{
    told = ((const struct metadata_response *)body)->topics.items[0].error_code;
}

static void take_deleted(const void *body)
{
    told = ((const struct delete_topics_response *)body)->responses.items[0].error_code;
}

static bool exists(struct str name)
{
    struct metadata_request_topic topic = {.name = name};
    lab_ask(1, API_METADATA, 9, &(struct metadata_request){.topics = {&topic, 1}}, take_metadata);
    return told == KE_NONE;
}

/* The other one needs more brokers than there are, so the node goes on trying. */
Test(first_topics, one_that_was_deleted_does_not_come_back)
{
    struct str name = STR("one");
    lab_begin_with(1, "create.topics=one:1:1,two:1:3\n");
    lab_wait_ms(5000);
    cr_assert(exists(name));
    cr_assert_not(exists(STR("two")));
    lab_ask(1, API_DELETE_TOPICS, 5,
            &(struct delete_topics_request){.topic_names = {&name, 1}, .timeout_ms = 5000}, take_deleted);
    cr_assert_eq(told, KE_NONE);
    lab_wait_ms(5000);
    cr_expect_not(exists(name));
    lab_end();
}

static int16_t ask_for(struct str name)
{
    struct metadata_request_topic topic = {.name = name};
    struct metadata_request request = {.topics = {&topic, 1}, .allow_auto_topic_creation = true};
    told = -2;
    lab_ask(1, API_METADATA, 9, &request, take_metadata);
    return told;
}

/* kafka-go hands the first error to its user, and does not write the record. */
Test(first_topics, one_that_a_client_needs_is_there_when_he_gets_his_answer)
{
    lab_begin_with(1, "auto.create.topics.enable=true\n");
    cr_expect_eq(ask_for(STR("new")), KE_NONE, "%d", told);
    lab_end();
}

Test(first_topics, a_client_that_comes_first_does_not_make_it_otherwise)
{
    lab_begin_with(1, "auto.create.topics.enable=true\ncreate.topics=early:1:3\n");
    cr_expect_neq(ask_for(STR("early")), KE_NONE);
    cr_expect_not(exists(STR("early")), "it has one replica");
    lab_end();
}

/* These two must not stand beside one another. */
Test(first_topics, one_that_could_not_be_made_before_is_there_when_it_can_be)
{
    struct str other = STR("a.b");
    lab_begin_with(1, "auto.create.topics.enable=true\n");
    cr_assert_eq(ask_for(other), KE_NONE);
    cr_assert_neq(ask_for(STR("a_b")), KE_NONE);
    lab_ask(1, API_DELETE_TOPICS, 5,
            &(struct delete_topics_request){.topic_names = {&other, 1}, .timeout_ms = 5000}, take_deleted);
    cr_assert_eq(told, KE_NONE);
    cr_expect_eq(ask_for(STR("a_b")), KE_NONE, "%d", told);
    lab_end();
}

/* Nobody waits in vain for one that cannot be made. */
Test(first_topics, one_that_cannot_be_made_is_missed_soon)
{
    lab_begin_with(1, "auto.create.topics.enable=true\ndefault.replication.factor=3\n");
    int64_t begun_ms = lab_now_ms();
    cr_expect_eq(ask_for(STR("new")), KE_UNKNOWN_TOPIC_OR_PARTITION, "%d", told);
    cr_expect_eq(ask_for(STR("new")), KE_UNKNOWN_TOPIC_OR_PARTITION, "%d", told);
    cr_expect_lt(lab_now_ms() - begun_ms, 1000);
    lab_end();
}

/* Nor when nobody is there to make it. */
Test(first_topics, one_that_nobody_can_make_is_missed_soon)
{
    struct metadata_request_topic topic = {.name = STR("new")};
    for (int alone = 1; alone <= 3; alone++) { /* One of them is the active controller. */
        lab_begin_with(3, "auto.create.topics.enable=true\n");
        lab_kill(alone % 3 + 1);
        lab_kill((alone + 1) % 3 + 1);
        int64_t begun_ms = lab_now_ms();
        lab_ask(alone, API_METADATA, 9,
                &(struct metadata_request){.topics = {&topic, 1}, .allow_auto_topic_creation = true},
                take_metadata);
        cr_expect_lt(lab_now_ms() - begun_ms, 4500);
        cr_expect_neq(told, KE_NONE);
        lab_end();
    }
}

static void take_coordinator(const void *body)
{
    told = ((const struct find_coordinator_response *)body)->error_code;
}

/* kafka-go leaves its group for five seconds at any error. */
Test(first_topics, the_first_to_look_for_a_coordinator_finds_it)
{
    lab_begin(1);
    for (int8_t type = 0; type < 2; type++) {
        told = -2;
        lab_ask(1, API_FIND_COORDINATOR, 1,
                &(struct find_coordinator_request){.key = STR("g"), .key_type = type}, take_coordinator);
        cr_expect_eq(told, KE_NONE, "%d", told);
    }
    lab_end();
}

Test(first_topics, one_that_is_named_twice_keeps_none_away)
{
    lab_begin_with(1, "create.topics=one:1:1,one:1:1,two:10001:1,three:1:1\n");
    lab_wait_ms(3000);
    cr_expect(exists(STR("one")) && exists(STR("three")));
    lab_end();
}
