/* room_test.c - nobody fills the memory of a broker with groups; see broker/coordinators/group/room.h. */
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { KB = 1024, MB = 1024 * KB, MANY = 100000, ANSWER_MAX = 200 };

static int16_t error;
static char member_id[ANSWER_MAX];
static int32_t generation;

static void take(struct request *request, const void *response)
{
    const struct join_group_response *joined = response;
    const struct sync_group_response *synced = response;
    if (request->key == API_SYNC_GROUP) {
        error = synced->error_code;
        return;
    }
    error = joined->error_code;
    generation = joined->generation_id;
    snprintf(member_id, sizeof member_id, "%.*s", STR_ARG(joined->member_id));
}

static struct request *ask(int16_t key, int16_t version, void *body)
{
    struct request *request = mem_zalloc(sizeof *request);
    *request = (struct request){.key = key, .version = version, .body = body};
    group_world.on_reply = take;
    return request;
}

/* Of a member that says so many bytes of itself. `error` is -2 when there is no answer yet. */
static struct request *join(const char *group, int32_t size, int32_t session_ms)
{
    static uint8_t metadata[2 * MB];
    struct join_group_request_protocol protocol = {STR("range"), {metadata, size}};
    struct join_group_request body = {.group_id = str_of(group),
                                      .session_timeout_ms = session_ms,
                                      .rebalance_timeout_ms = session_ms,
                                      .group_instance_id = STR_NULL,
                                      .protocol_type = STR("consumer"),
                                      .protocols = {&protocol, 1}};
    struct request *request = ask(API_JOIN_GROUP, 3, &body);
    error = -2;
    classic_join(group_world.groups, request);
    return request;
}

static void end(struct request *request)
{
    arena_free(&request->arena);
    mem_free(request);
}

/* How many groups somebody can make whose members say so much, and what they take. */
static int fill(int32_t size, struct request **requests)
{
    char name[20];
    for (int i = 0; i < MANY; i++) {
        snprintf(name, sizeof name, "%d-%d", size, i);
        requests[i] = join(name, size, 1800000);
        if (error == KE_NOT_COORDINATOR)
            return i;
        cr_assert_eq(error, -2);
    }
    cr_assert(false, "there is no limit");
    return 0;
}

Test(room, has_an_end_for_large_members_and_for_small_ones)
{
    static struct request *large[MANY], *small[MANY];
    group_world_begin(0);
    group_world.budget.most = 64 * MB;
    int larges = fill(500 * KB, large);
    cr_assert(larges > 16 && larges < 33, "%d", larges);
    int smalls = fill(100, small);
    cr_assert(smalls > 2000, "%d", smalls);
    cr_assert_leq(group_world.coordinators.told_bytes, 32 * MB);
    group_world_pass(3 * 1800000); /* Nobody is heard any more. */
    cr_assert_eq(group_world.coordinators.told_bytes, 0);
    struct request *again = join("again", 500 * KB, 10000);
    cr_assert_eq(error, -2);
    group_world_end();
    for (int i = 0; i <= larges; i++)
        end(large[i]);
    for (int i = 0; i <= smalls; i++)
        end(small[i]);
    end(again);
}

Test(room, a_classic_group_fits_into_a_record)
{
    static uint8_t bytes[2 * MB];
    group_world_begin(0);
    struct request *requests[] = {join("g", 2 * MB, 10000), join("g", 600 * KB, 10000), NULL, NULL};
    cr_assert_eq(error, -2);
    requests[2] = join("g", 600 * KB, 10000);
    cr_assert_eq(error, KE_GROUP_MAX_SIZE_REACHED);
    group_world_pass(5000);
    cr_assert_eq(error, KE_NONE);
    struct sync_group_request_assignment assignment = {str_of(member_id), {bytes, 600 * KB}};
    struct sync_group_request sync = {.group_id = STR("g"),
                                      .generation_id = generation,
                                      .member_id = str_of(member_id),
                                      .group_instance_id = STR_NULL,
                                      .protocol_type = STR_NULL,
                                      .protocol_name = STR_NULL,
                                      .assignments = {&assignment, 1}};
    size_t written = group_world.batches.count;
    requests[3] = ask(API_SYNC_GROUP, 3, &sync);
    classic_sync(group_world.groups, requests[3]);
    cr_assert_eq(error, KE_UNKNOWN_SERVER_ERROR);
    cr_assert_eq(group_world.batches.count, written);
    group_world_end();
    for (size_t i = 0; i < countof(requests); i++)
        end(requests[i]);
}

Test(room, what_a_member_says_many_times_counts_once)
{
    static struct str topics[MANY];
    name_list names = {0};
    for (int i = 0; i < MANY; i++)
        topics[i] = i % 2 ? STR("b") : STR("a");
    cr_assert(names_set(&names, topics, MANY));
    cr_assert_eq(names.count, 2);
    cr_assert_not(names_set(&names, topics, 2));
    names_free(&names);
}

static int16_t beat_as(bool share, int32_t topics)
{
    static struct str names[MANY];
    struct arena arena = {0};
    for (int32_t i = 0; i < topics; i++)
        names[i] = arena_printf(&arena, "topic-with-a-long-name-%d", i);
    struct consumer_group_heartbeat_request body = {.group_id = STR("g"),
                                                    .member_id = STR("m"),
                                                    .instance_id = STR_NULL,
                                                    .rack_id = STR_NULL,
                                                    .rebalance_timeout_ms = 10000,
                                                    .subscribed_topic_names = {names, topics},
                                                    .subscribed_topic_regex = STR_NULL,
                                                    .server_assignor = STR_NULL};
    struct share_group_heartbeat_request shared = {.group_id = STR("s"),
                                                   .member_id = STR("m"),
                                                   .rack_id = STR_NULL,
                                                   .subscribed_topic_names = {names, topics}};
    struct request request = {.version = 1, .body = share ? (void *)&shared : &body};
    (share ? share_heartbeat : consumer_heartbeat)(group_world.groups, &request);
    const struct consumer_group_heartbeat_response *response = group_world.reply;
    const struct share_group_heartbeat_response *answer = group_world.reply;
    int16_t code = share ? answer->error_code : response->error_code;
    arena_free(&request.arena);
    arena_free(&arena);
    return code;
}

Test(room, members_of_newer_groups_are_measured_as_well)
{
    group_world_begin(0);
    for (int share = 0; share < 2; share++) {
        group_world.budget.most = BUDGET_NONE;
        cr_assert_eq(beat_as(share, 50000), KE_INVALID_REQUEST);
        group_world.budget.most = MB;
        group_world.coordinators.told_bytes += 16 * MB; /* Of others. */
        cr_assert_eq(beat_as(share, 20000), KE_COORDINATOR_NOT_AVAILABLE);
        cr_assert_eq(beat_as(share, 10), KE_NONE);
        group_world.coordinators.told_bytes -= 16 * MB;
        cr_assert_eq(beat_as(share, 20000), KE_NONE);
    }
    group_world_end();
}

/* ---- whatever they say ---- */

enum { TEXT = 30000 }; /* Of what may have 32767 bytes. */

static struct str long_text(char first)
{
    static char texts[128][TEXT];
    char *text = texts[first & 127];
    memset(text, first, TEXT);
    return (struct str){text, TEXT};
}

Test(room, names_of_protocols_and_instances_count_as_well)
{
    static struct request *requests[MANY];
    char name[20];
    int count = 0;
    group_world_begin(0);
    group_world.budget.most = 64 * MB;
    for (error = -2; error == -2 && count < MANY; count++) {
        struct join_group_request_protocol protocols[2] = {{long_text('a'), {NULL, 0}},
                                                           {long_text('b'), {NULL, 0}}};
        struct join_group_request body = {.group_id = {name, snprintf(name, sizeof name, "%d", count)},
                                          .session_timeout_ms = 1800000,
                                          .rebalance_timeout_ms = 1800000,
                                          .group_instance_id = long_text('i'),
                                          .protocol_type = long_text('t'),
                                          .protocols = {protocols, 2}};
        requests[count] = ask(API_JOIN_GROUP, 5, &body);
        requests[count]->client_id = long_text('c');
        classic_join(group_world.groups, requests[count]);
    }
    cr_assert_eq(error, KE_NOT_COORDINATOR);
    cr_assert_lt(count, 16 * MB / (5 * TEXT));
    group_world_end();
    while (count-- > 0)
        end(requests[count]);
}

/* Yields the error. NULL: the member says nothing of it. */
static int16_t say(bool share, const char *member, int32_t epoch, struct str rack, struct str regex)
{
    struct str topic = STR("t");
    struct consumer_group_heartbeat_request body = {
        .group_id = STR("g"),
        .member_id = str_of(member),
        .member_epoch = epoch,
        .instance_id = STR_NULL,
        .rack_id = rack,
        .rebalance_timeout_ms = epoch ? -1 : 10000,
        .subscribed_topic_names = {&topic, epoch ? -1 : 1},
        .subscribed_topic_regex = regex,
        .server_assignor = STR_NULL,
        .topic_partitions = {NULL, epoch ? -1 : 0},
    };
    struct share_group_heartbeat_request shared = {.group_id = STR("s"),
                                                   .member_id = str_of(member),
                                                   .member_epoch = epoch,
                                                   .rack_id = rack,
                                                   .subscribed_topic_names = {&topic, epoch ? -1 : 1}};
    struct request request = {.version = 1, .body = share ? (void *)&shared : &body};
    (share ? share_heartbeat : consumer_heartbeat)(group_world.groups, &request);
    const struct consumer_group_heartbeat_response *response = group_world.reply;
    const struct share_group_heartbeat_response *answer = group_world.reply;
    int16_t code = share ? answer->error_code : response->error_code;
    generation = share ? answer->member_epoch : response->member_epoch;
    arena_free(&request.arena);
    return code;
}

Test(room, a_small_member_does_not_grow_unnoticed)
{
    group_world_begin(0);
    for (int share = 0; share < 2; share++) {
        cr_assert_eq(say(share, "m", 0, STR_NULL, STR_NULL), KE_NONE);
        int32_t epoch = generation;
        group_world.budget.most = MB;
        group_world.coordinators.told_bytes += 16 * MB; /* Of others. */
        cr_assert_eq(say(share, "m", epoch, long_text('r'), STR_NULL), KE_COORDINATOR_NOT_AVAILABLE);
        cr_assert_eq(say(share, "m", epoch, STR("here"), STR_NULL), KE_NONE);
        group_world.coordinators.told_bytes -= 16 * MB;
        int64_t before = group_world.coordinators.told_bytes;
        cr_assert_eq(say(share, "m", epoch, long_text('r'), STR_NULL), KE_NONE);
        cr_assert_geq(group_world.coordinators.told_bytes, before + TEXT - 100);
        group_world.budget.most = BUDGET_NONE;
    }
    group_world_end();
}

Test(room, a_pattern_counts_with_all_that_it_means)
{
    char name[20];
    group_world_begin(0);
    for (int i = 0; i < 1000; i++) {
        snprintf(name, sizeof name, "t%d", i);
        group_world_topic(name, 1);
    }
    int64_t before = group_world.coordinators.told_bytes;
    cr_assert_eq(say(false, "m", 0, STR_NULL, STR("t.*|((a{20}){20}){20}")), KE_NONE);
    while (group_world_help())
        ;
    cr_assert_eq(say(false, "m", generation, STR_NULL, STR_NULL), KE_NONE);
    cr_assert_gt(group_world.coordinators.told_bytes, before + 1000 * 16 + 8000);
    group_world_end();
}
