/* members_test.c - single steps of members of consumer groups, which the crowds of group_test.c seldom take.
 */
#include "broker/coordinators/group/classic_parts.h"
#include "broker/coordinators/group/consumer_protocol.h"
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>

struct told {
    int16_t error;
    int32_t epoch;
    int32_t partitions; /* Of its assignment; -1: it was told none. */
};

/* It reads t, and says that it has the first `owned` of `list`; -1: it says nothing of that. */
static struct told beat(const char *id, const char *instance, int32_t epoch, int32_t *list, int32_t owned)
{
    bool joins = epoch == EPOCH_JOIN;
    struct str topic = STR("t");
    struct consumer_group_heartbeat_request_topic_partition has = {image_topic(group_world.image, topic)->id,
                                                                   {list, owned}};
    struct consumer_group_heartbeat_request body = {.group_id = STR("g"),
                                                    .member_id = str_of(id),
                                                    .member_epoch = epoch,
                                                    .instance_id = str_of(instance),
                                                    .rack_id = STR_NULL,
                                                    .rebalance_timeout_ms = joins ? 30000 : -1,
                                                    .subscribed_topic_names = {&topic, joins ? 1 : -1},
                                                    .subscribed_topic_regex = STR_NULL,
                                                    .server_assignor = STR_NULL,
                                                    .topic_partitions = {&has, joins       ? 0
                                                                               : owned < 0 ? -1
                                                                                           : 1}};
    struct request request = {.key = API_CONSUMER_GROUP_HEARTBEAT, .version = 1, .body = &body};
    consumer_heartbeat(group_world.groups, &request);
    const struct consumer_group_heartbeat_response *response = group_world.reply;
    struct told told = {response->error_code, response->member_epoch, response->assignment ? 0 : -1};
    if (response->assignment && response->assignment->topic_partitions.count)
        told.partitions = response->assignment->topic_partitions.items[0].partitions.count;
    arena_free(&request.arena);
    return told;
}

static void begin(void)
{
    group_world_begin(0);
    group_world_set("group.consumer.assignment.interval.ms", "0");
    group_world_topic("t", 1);
}

TestSuite(members, .init = begin, .fini = group_world_end);

/* He would have taken the second partition, which another one gets. */
Test(members, who_is_on_his_way_to_an_assignment_hears_that_it_is_over)
{
    struct told told = beat("a", NULL, EPOCH_JOIN, NULL, 0);
    group_world_topic("t", 2);
    told = beat("a", NULL, told.epoch, NULL, -1);
    cr_assert_eq(told.partitions, 2);
    cr_assert_eq(beat("b", NULL, EPOCH_JOIN, NULL, 0).error, KE_NONE);
    const struct consumer_member *member = consumer_find(group_find(group_world.groups, STR("g")), STR("a"));
    int32_t stays = member->target.list.items[0].index;
    cr_expect_eq(beat("a", NULL, told.epoch, &stays, 1).partitions, 1);
}

Test(members, a_static_one_comes_back_unnoticed)
{
    int32_t epoch = beat("a", "i", EPOCH_JOIN, NULL, 0).epoch;
    cr_assert_eq(beat("a", "i", EPOCH_LEAVE_STATIC, NULL, -1).error, KE_NONE);
    struct told told = beat("b", "i", EPOCH_JOIN, NULL, 0);
    cr_expect(told.epoch == epoch && told.partitions == 1);
    group_world_fail_over();
    cr_expect_eq(beat("b", "i", epoch, NULL, -1).epoch, epoch);
}

Test(members, what_they_are_given_counts_as_theirs)
{
    group_world_topic("t", 10000);
    cr_assert_eq(beat("a", NULL, EPOCH_JOIN, NULL, 0).partitions, 10000);
    cr_expect_gt(consumer_find(group_find(group_world.groups, STR("g")), STR("a"))->counted, 1000000);
}

/* The names are resolved by heartbeats, and until the next one OffsetDelete took that topic's offsets. */
Test(members, read_a_subscribed_topic_from_its_creation_on)
{
    struct str topic = STR("later");
    struct consumer_group_heartbeat_request body = {.group_id = STR("g"),
                                                    .member_id = STR("a"),
                                                    .member_epoch = EPOCH_JOIN,
                                                    .instance_id = STR_NULL,
                                                    .rack_id = STR_NULL,
                                                    .rebalance_timeout_ms = INT16_MAX,
                                                    .subscribed_topic_names = {&topic, 1},
                                                    .subscribed_topic_regex = STR_NULL,
                                                    .server_assignor = STR_NULL};
    struct request request = {.key = API_CONSUMER_GROUP_HEARTBEAT, .version = 1, .body = &body};
    struct read_topics read = {0};

    consumer_heartbeat(group_world.groups, &request);
    group_world_topic("later", 1);
    group_add_topics(group_find(group_world.groups, STR("g")), &read);

    cr_expect(topic_is_read(&read, topic));
    cr_expect_not(topic_is_read(&read, STR("t")));
    map_free(&read.names);
    arena_free(&request.arena);
}

/* Offsets of a group that seemed to read nothing were let expire. */
Test(members, of_kafka_go_are_understood)
{
    static const uint8_t said[] = {0, 1, 0, 0, 0, 1, 0, 1, 't', 0xff, 0xff, 0xff, 0xff};
    struct arena arena = {0};
    const struct consumer_protocol_subscription *read =
        consumer_subscription_read((struct bytes){said, sizeof said}, &arena);
    cr_expect(read && read->topics.count == 1);
    arena_free(&arena);
}
