/* targets_test.c - partitions are shared out at intervals, and members come back when there is something. */
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>

static int32_t next_beat_ms; /* When a member shall come again. */

/* Yields the epoch that the member is told. */
static int32_t beat(const char *id, int32_t epoch)
{
    struct str topic = STR("t");
    bool joins = epoch == EPOCH_JOIN;
    struct consumer_group_heartbeat_request body = {.group_id = STR("g"),
                                                    .member_id = str_of(id),
                                                    .member_epoch = epoch,
                                                    .instance_id = STR_NULL,
                                                    .rack_id = STR_NULL,
                                                    .rebalance_timeout_ms = joins ? 60000 : -1,
                                                    .subscribed_topic_names = {&topic, joins ? 1 : -1},
                                                    .subscribed_topic_regex = STR_NULL,
                                                    .server_assignor = STR_NULL,
                                                    .topic_partitions = {NULL, joins ? 0 : -1}};
    struct request request = {.key = API_CONSUMER_GROUP_HEARTBEAT, .version = 1, .body = &body};
    consumer_heartbeat(group_world.groups, &request);
    const struct consumer_group_heartbeat_response *response = group_world.reply;
    cr_assert_eq(response->error_code, KE_NONE);
    epoch = response->member_epoch;
    next_beat_ms = response->heartbeat_interval_ms;
    arena_free(&request.arena);
    return epoch;
}

Test(targets, are_made_once_for_all_who_come_at_a_time)
{
    group_world_begin(1);
    group_world_set("group.consumer.assignment.interval.ms", "2000");
    group_world_topic("t", 3);
    int32_t a = beat("a", EPOCH_JOIN);
    const struct group *group = group_find(group_world.groups, STR("g"));
    cr_assert_eq(consumer_find(group, STR("a"))->assigned.list.count, 3, "The first one waits for nobody.");
    cr_assert_eq(next_beat_ms, 5000);
    group_world_pass(500);
    int32_t b = beat("b", EPOCH_JOIN);
    group_world_pass(500);
    int32_t c = beat("c", EPOCH_JOIN);
    cr_assert_eq(group->consumer->target_epoch, a);
    cr_assert(b == a && c == a && next_beat_ms == 1001, "They come back when there is something for them.");
    group_world_pass(1000);
    cr_assert_eq(group->consumer->target_epoch, group->consumer->epoch);
    for (const char *id = "abc"; *id; id++)
        cr_assert_eq(consumer_find(group, (struct str){id, 1})->target.list.count, 1);
    cr_assert_eq(beat("b", b), group->consumer->epoch);
    cr_assert_eq(next_beat_ms, 5000);
    group_world_end();
}
