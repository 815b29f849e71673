/* sessions_test.c - members of all protocols are silent only if somebody listened. */
#include "broker/coordinators/group/classic_parts.h"
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>

enum { KINDS = 4, SESSION_MS = 45000 };
static const char *const names[KINDS] = {"classic", "consumer", "share", "streams"};

static struct group *find(int kind)
{
    return group_find(group_world.groups, str_of(names[kind]));
}

/* A group of each protocol, with a member that has just been heard. */
static void begin(void)
{
    struct group *groups[KINDS];
    struct arena arena = {0};
    group_world_begin(1);
    for (int kind = 0; kind < KINDS; kind++)
        groups[kind] = group_make(group_world.groups, str_of(names[kind]));
    struct classic_member *classic = classic_add(groups[0], STR("a"));
    classic->session_ms = SESSION_MS;
    classic_heard(classic);
    cr_assert(consumer_make(groups[1]));
    consumer_heard(consumer_add(groups[1], STR("a")));
    share_group_make(groups[2]);
    share_member_heard(share_member_add(groups[2], STR("a")));
    groups[3]->streams = streams_new(groups[3]);
    kept_set(&groups[3]->streams->topology, &streams_group_topology_value_message,
             wire_new(&arena, streams_group_topology_value));
    struct streams_member *streams = streams_add(groups[3], STR("a"));
    kept_set(&streams->info, &streams_group_member_metadata_value_message,
             wire_new(&arena, streams_group_member_metadata_value));
    streams_heard(streams);
    arena_free(&arena);
}

static void expect(bool there, const char *why)
{
    for (int kind = 0; kind < KINDS; kind++) {
        const struct group *group = find(kind);
        cr_expect_eq(group && !group_is_empty(group), there, "%s: %s", names[kind], why);
    }
}

/* What they say is refused then, and that may last. */
Test(sessions, go_on_while_too_few_replicas_are_in_sync)
{
    begin();
    group_world.stuck = true;
    group_world_pass(SESSION_MS + 10000);
    group_world.stuck = false;
    group_world_pass(5000);
    expect(true, "nobody listened");
    group_world_pass(SESSION_MS);
    expect(false, "it was silent");
    group_world_end();
}

/* Its heartbeats wait to be read. */
Test(sessions, go_on_when_the_node_itself_did_nothing)
{
    begin();
    group_world.now_ms += SESSION_MS + 5000;
    group_world_pass(1000);
    expect(true, "nobody listened");
    group_world_pass(SESSION_MS);
    expect(false, "it was silent");
    group_world_end();
}

static int16_t beat_as_consumer(const char *id, int32_t epoch)
{
    struct str topic = STR("t");
    struct consumer_group_heartbeat_request body = {
        .group_id = STR("consumer"),
        .member_id = str_of(id),
        .member_epoch = epoch,
        .instance_id = STR_NULL,
        .rack_id = STR_NULL,
        .rebalance_timeout_ms = epoch ? -1 : 60000,
        .subscribed_topic_names = {&topic, epoch ? -1 : 1},
        .subscribed_topic_regex = STR_NULL,
        .server_assignor = STR_NULL,
        .topic_partitions = {NULL, epoch ? -1 : 0},
    };
    struct request request = {.key = API_CONSUMER_GROUP_HEARTBEAT, .version = 1, .body = &body};
    consumer_heartbeat(group_world.groups, &request);
    const struct consumer_group_heartbeat_response *response = group_world.reply;
    int16_t error = response->error_code;
    cr_expect(error || (response->member_epoch == epoch && !response->assignment));
    arena_free(&request.arena);
    return error;
}

static int16_t beat_as_sharer(const char *id, int32_t epoch)
{
    struct str topic = STR("t");
    struct share_group_heartbeat_request body = {.group_id = STR("share"),
                                                 .member_id = str_of(id),
                                                 .member_epoch = epoch,
                                                 .rack_id = STR_NULL,
                                                 .subscribed_topic_names = {&topic, epoch ? -1 : 1}};
    struct request request = {.key = API_SHARE_GROUP_HEARTBEAT, .version = 1, .body = &body};
    share_heartbeat(group_world.groups, &request);
    const struct share_group_heartbeat_response *response = group_world.reply;
    int16_t error = response->error_code;
    cr_expect(error || (response->member_epoch == epoch && !response->assignment));
    arena_free(&request.arena);
    return error;
}

static int16_t beat_as_thread(const char *id, int32_t epoch)
{
    struct request request = {.key = API_STREAMS_GROUP_HEARTBEAT};
    struct streams_group_heartbeat_request *body = wire_new(&request.arena, streams_group_heartbeat_request);
    struct group *group;
    request.body = body;
    body->group_id = STR("streams");
    body->member_id = str_of(id);
    body->member_epoch = epoch;
    const struct streams_group_heartbeat_response *response =
        streams_heartbeat(group_world.groups, &request, &group);
    int16_t error = response->error_code;
    cr_expect(!group && (error || (response->member_epoch == epoch && response->active_tasks.count < 0)));
    arena_free(&request.arena);
    return error;
}

Test(sessions, who_has_nothing_new_is_not_sent_away_while_nothing_can_be_written)
{
    begin();
    consumer_find(find(1), STR("a"))->epoch = 3;
    share_member_find(find(2), STR("a"))->epoch = 3;
    streams_find(find(3), STR("a"))->epoch = 3;
    streams_find(find(3), STR("a"))->confirmed = true;
    group_world.stuck = true;
    for (int i = 0; i < 10; i++) {
        group_world_pass(SESSION_MS / 2);
        cr_assert_eq(beat_as_consumer("a", 3), KE_NONE);
        cr_assert_eq(beat_as_sharer("a", 3), KE_NONE);
        cr_assert_eq(beat_as_thread("a", 3), KE_NONE);
    }
    cr_expect_eq(beat_as_consumer("b", EPOCH_JOIN), KE_COORDINATOR_NOT_AVAILABLE);
    cr_expect_eq(beat_as_sharer("b", EPOCH_JOIN), KE_COORDINATOR_NOT_AVAILABLE);
    cr_expect_eq(beat_as_consumer("a", 2), KE_COORDINATOR_NOT_AVAILABLE);
    cr_expect_eq(beat_as_thread("a", 2), KE_COORDINATOR_NOT_AVAILABLE);
    group_world_end();
}

/* At COORDINATOR_NOT_AVAILABLE Sarama's call ends with an error, and KafkaJS begins anew with everything. */
Test(sessions, who_joins_while_nothing_can_be_written_looks_for_the_coordinator)
{
    struct request join = {.version = 3}, sync = {.version = 3};
    struct join_group_request wish = {
        .group_id = STR("g"), .session_timeout_ms = SESSION_MS, .group_instance_id = STR_NULL};
    struct sync_group_request share = {
        .group_id = STR("g"), .member_id = STR("m"), .group_instance_id = STR_NULL};
    group_world_begin(0);
    group_make(group_world.groups, STR("g"));
    group_world.stuck = true;
    join.body = &wish;
    classic_join(group_world.groups, &join);
    cr_expect_eq(((const struct join_group_response *)group_world.reply)->error_code, KE_NOT_COORDINATOR);
    sync.body = &share;
    classic_sync(group_world.groups, &sync);
    cr_expect_eq(((const struct sync_group_response *)group_world.reply)->error_code, KE_NOT_COORDINATOR);
    arena_free(&join.arena);
    arena_free(&sync.arena);
    group_world_end();
}
