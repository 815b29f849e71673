/* matches_test.c - subscriptions by pattern: what they cost a turn of the node, and what holds meanwhile. */
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { MANY = MATCH_TURN_STEPS + 1 }; /* More than a turn has steps for, so all of it is left to helpers. */

static void begin(int topics)
{
    char name[64];
    group_world_begin(1);
    for (int i = 0; i < topics; i++) {
        snprintf(name, sizeof name, "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa%d", i);
        group_world_topic(name, 1);
    }
    group_world.steps = 0;
}

static const struct consumer_member *find(const char *id)
{
    return consumer_find(group_find(group_world.groups, STR("g")), str_of(id));
}

/* Yields how many partitions it has after that. */
static size_t beat(const char *id, const char *regex)
{
    int32_t epoch = regex ? EPOCH_JOIN : find(id)->epoch;
    struct consumer_group_heartbeat_request body = {.group_id = STR("g"),
                                                    .member_id = str_of(id),
                                                    .member_epoch = epoch,
                                                    .instance_id = STR_NULL,
                                                    .rack_id = STR_NULL,
                                                    .rebalance_timeout_ms = regex ? 60000 : -1,
                                                    .subscribed_topic_names = {NULL, -1},
                                                    .subscribed_topic_regex = str_of(regex),
                                                    .server_assignor = STR_NULL,
                                                    .topic_partitions = {NULL, regex ? 0 : -1}};
    struct request request = {.key = API_CONSUMER_GROUP_HEARTBEAT, .version = 1, .body = &body};
    consumer_heartbeat(group_world.groups, &request);
    cr_assert_eq(((const struct consumer_group_heartbeat_response *)group_world.reply)->error_code, KE_NONE);
    arena_free(&request.arena);
    return find(id)->assigned.list.count;
}

static void help(void)
{
    while (group_world_help())
        ;
}

Test(matches, of_a_few_topics_are_there_at_once)
{
    begin(100);
    cr_assert_eq(beat("a", "a+1."), 10);
    cr_assert_null(group_world.jobs);
    group_world_topic("a123", 1);
    group_world_topic("a12", 1);
    cr_assert_eq(beat("a", NULL), 11);
    group_world_end();
}

Test(matches, never_hold_up_a_turn)
{
    static const char *const patterns[] = {"(a+)+[bc]", "(a*)*[bc]", "(?:a|a?)+[bc]", "(.*)(.*)(.*)(.*)[bc]"};
    enum { MOST = MATCH_TURN_STEPS + 1 };
    char id[] = "a";
    begin(MATCH_TURN_STEPS - 1);
    for (size_t i = 0; i < countof(patterns); i++, id[0]++)
        beat(id, patterns[i]);
    cr_expect(group_world.steps > 0 && group_world.steps <= MOST, "%lld steps", (long long)group_world.steps);
    beat("z", "a+1.");
    for (int turn = 0; !find("z")->match->made; turn++) {
        cr_assert_lt(turn, 10, "It waits for a piece of each, not for their end.");
        group_world.steps = 0;
        cr_assert(group_world_help());
        cr_expect_leq(group_world.steps, MOST);
    }
    cr_assert_eq(beat("z", NULL), 10);
    help();
    for (id[0] = 'a'; find(id); id[0]++)
        cr_expect(find(id)->match->made && find(id)->match->found.count == 0 && beat(id, NULL) == 0);
    group_world_end();
}

Test(matches, take_down_many_names_in_many_turns)
{
    begin(2 * MATCH_TURN_TOPICS + 1);
    beat("a", "a+1.");
    for (int turn = 1; turn < 3; turn++) {
        cr_assert_null(group_world.jobs, "turn %d", turn);
        group_world_topic(turn == 1 ? "a12" : "a13", 1);
        timers_fire(&group_world.timers, group_world.now_ms);
    }
    cr_assert_not_null(group_world.jobs);
    help();
    cr_assert_eq(beat("a", NULL), 10);
    for (int turn = 1; turn < 3; turn++) /* Topics have come since, so it begins anew. */
        help();
    cr_assert_eq(beat("a", NULL), 12);
    group_world_end();
}

Test(matches, that_were_found_hold_until_there_are_others)
{
    begin(MANY);
    cr_assert_eq(beat("a", "a+1."), 0);
    help();
    cr_assert_eq(beat("a", NULL), 10);
    int32_t epoch = find("a")->epoch;
    group_world_fail_over();
    cr_assert(beat("a", NULL) == 10 && find("a")->epoch == epoch, "Nobody knows yet what it matches.");
    struct read_topics read = {0};
    group_add_topics(find("a")->group, &read);
    cr_assert(topic_is_read(&read, STR("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa12")));
    help();
    cr_assert(beat("a", NULL) == 10 && find("a")->epoch == epoch, "It is what it was.");
    group_world_topic("a12", 1);
    cr_assert_eq(beat("a", NULL), 10);
    group_world_topic("a13", 1); /* While a helper looks at those before. */
    help();
    cr_assert_eq(beat("a", NULL), 12);
    group_world_end();
}

Test(matches, that_nobody_wants_any_more_are_given_up)
{
    begin(MANY);
    beat("a", "(a+)+[bc]");
    beat("b", "(a+)+[cd]");
    consumer_remove(consumer_find(find("a")->group, STR("a")));
    cr_assert(group_world_help() && group_world.coordinators.matches->working == find("b")->match);
    group_world_end(); /* With a helper at work. */
}

/* franz-go joins its patterns so. Who misses a topic must at least find out why. */
Test(matches, that_take_too_long_for_one_name_are_complained_of)
{
    char name[250] = "";
    begin(1);
    beat("a", ".*(?:(?:.*-one)|(?:.*-two)|(?:.*0)).*");
    help();
    cr_assert_eq(group_world.coordinators.matches->quiet_until_ms, 0);
    group_world_topic(memset(name, 'b', sizeof name - 1), 1);
    group_world_pass(1000);
    beat("a", NULL);
    help();
    cr_expect_eq(find("a")->match->found.count, 1);
    cr_expect_gt(group_world.coordinators.matches->quiet_until_ms, 0);
    group_world_end();
}
