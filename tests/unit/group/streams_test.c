/*
 * streams_test.c - a Streams application whose threads come, go and die while topics grow and the coordinator
 * moves: no task is done twice, no process has one twice, and in the end all of them are done.
 */
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>
#include <stdio.h>

typedef struct streams_group_heartbeat_request beat;
typedef struct streams_group_heartbeat_response answer;

enum { THREADS = 6, BEAT_MS = 3000, RETRY_MS = 100, REVOKE_MS = 4000, PARTITIONS_MAX = 9 };

struct thread {
    bool alive;
    char id[16], process[16];
    char instance[16]; /* Empty: it is not a static member. */
    int32_t epoch;
    struct task_set owned, given;
    int64_t beat_ms, done_ms; /* When it has what it was given; INT64_MAX: nothing is under way. */
    bool tell;                /* It has something else than it told last, or an answer was lost. */
};

static struct thread threads[THREADS];
static int32_t partitions;

static size_t draw(size_t limit)
{
    return (size_t)prng_below(&group_world.prng, limit);
}

/* ---- the application: it reads `in`, and counts what comes out of `between` ---- */

static struct streams_group_heartbeat_request_topology *make_topology(struct arena *arena)
{
    struct streams_group_heartbeat_request_topology *topology =
        wire_new(arena, streams_group_heartbeat_request_topology);
    wire_array(arena, &topology->subtopologies, streams_group_heartbeat_request_subtopology, 2);
    struct streams_group_heartbeat_request_subtopology *parts = topology->subtopologies.items;
    static struct str in[] = {{"in", 2}}, between[] = {{"between", 7}};
    parts[1].subtopology_id = STR("0");
    parts[1].source_topics.items = in;
    parts[1].repartition_sink_topics.items = between;
    parts[1].source_topics.count = parts[1].repartition_sink_topics.count = 1;
    parts[0].subtopology_id = STR("1");
    wire_array(arena, &parts[0].repartition_source_topics,
               streams_group_heartbeat_request_repartition_source_topic, 1);
    wire_array(arena, &parts[0].state_changelog_topics, streams_group_heartbeat_request_state_changelog_topic,
               1);
    parts[0].repartition_source_topics.items->name = between[0];
    parts[0].state_changelog_topics.items->name = STR("log");
    return topology;
}

/* The broker creates what the coordinator misses, sooner or later. */
static void create_topics(const struct group *group)
{
    const struct task_plan *plan = &group->streams->plan;
    for (size_t i = 0; i < plan->missing.count; i++) {
        char name[16];
        snprintf(name, sizeof name, "%.*s", STR_ARG(plan->missing.items[i].topic->name));
        group_world_topic(name, plan->missing.items[i].partitions);
    }
}

static answer *ask(struct request *request)
{
    struct group *group;
    answer *response = streams_heartbeat(group_world.groups, request, &group);
    coordinator_write(&group_world.shard);
    cr_assert_eq(!group, !!response->error_code);
    return response;
}

static beat *make_beat(struct request *request, const char *id, int32_t epoch)
{
    *request = (struct request){.key = API_STREAMS_GROUP_HEARTBEAT, .client_id = STR("thread")};
    beat *body = wire_new(&request->arena, streams_group_heartbeat_request);
    request->body = body;
    body->group_id = STR("g");
    body->member_id = str_of(id);
    body->member_epoch = epoch;
    return body;
}

/* ---- threads ---- */

static void lose_all(struct thread *thread)
{
    tasks_free(&thread->owned);
    tasks_free(&thread->given);
    thread->epoch = 0;
    thread->done_ms = INT64_MAX;
    thread->tell = true;
}

static void come(int number)
{
    static int lives;
    struct thread *thread = &threads[number];
    lose_all(thread);
    thread->alive = true;
    thread->beat_ms = group_world.now_ms;
    snprintf(thread->id, sizeof thread->id, "m%d", lives++);
    snprintf(thread->process, sizeof thread->process, "p%d", number / 2);
    snprintf(thread->instance, sizeof thread->instance, "i%d", number);
    if (number % 3)
        thread->instance[0] = 0;
}

static void take(struct thread *thread, const answer *response, const topology_value *topology)
{
    TASKS_READ(&thread->given.of[TASK_ACTIVE], topology, response->active_tasks);
    TASKS_READ(&thread->given.of[TASK_STANDBY], topology, response->standby_tasks);
    if (tasks_equal(&thread->given, &thread->owned))
        thread->done_ms = INT64_MAX;
    else if (thread->done_ms == INT64_MAX || tasks_within(&thread->owned, &thread->given))
        thread->done_ms = group_world.now_ms +
                          (tasks_within(&thread->owned, &thread->given) ? 0 : (int64_t)draw(REVOKE_MS));
}

static void heartbeat(struct thread *thread)
{
    struct request request;
    beat *body = make_beat(&request, thread->id, thread->epoch);
    if (*thread->instance)
        body->instance_id = str_of(thread->instance);
    if (thread->epoch == 0) {
        body->rebalance_timeout_ms = 60000;
        body->process_id = str_of(thread->process);
        body->topology = make_topology(&request.arena);
    }
    const struct group *group = group_find(group_world.groups, STR("g"));
    if (thread->tell && group && group->streams && group->streams->topology.value) {
        const topology_value *topology = streams_topology(group->streams);
        TASKS_WRITE(&thread->owned.of[TASK_ACTIVE], topology, &request.arena, body->active_tasks);
        TASKS_WRITE(&thread->owned.of[TASK_STANDBY], topology, &request.arena, body->standby_tasks);
        body->warmup_tasks.count = 0;
    }
    const answer *response = ask(&request);
    thread->beat_ms = group_world.now_ms + RETRY_MS;
    if (!group_world.calm && draw(10) == 0) { /* The answer was lost. */
        thread->tell = true;
    } else if (response->error_code) {
        cr_assert(response->error_code == KE_FENCED_MEMBER_EPOCH ||
                      response->error_code == KE_UNKNOWN_MEMBER_ID ||
                      (*thread->instance && response->error_code == KE_UNRELEASED_INSTANCE_ID),
                  "seed %llu: %d %.*s", (unsigned long long)group_world.seed, response->error_code,
                  STR_ARG(response->error_message));
        lose_all(thread);
    } else {
        cr_assert(response->heartbeat_interval_ms > 0 && response->member_epoch > 0);
        thread->beat_ms =
            group_world.now_ms +
            (response->heartbeat_interval_ms < BEAT_MS ? response->heartbeat_interval_ms : BEAT_MS);
        thread->tell = false;
        thread->epoch = response->member_epoch;
        group = group_find(group_world.groups, STR("g"));
        if (response->active_tasks.count >= 0)
            take(thread, response, streams_topology(group->streams));
        if (group_world.calm || draw(3))
            create_topics(group);
    }
    arena_free(&request.arena);
}

static void leave(struct thread *thread, bool tell)
{
    struct request request;
    if (tell && thread->epoch > 0) {
        beat *body = make_beat(&request, thread->id, *thread->instance ? EPOCH_LEAVE_STATIC : EPOCH_LEAVE);
        if (*thread->instance)
            body->instance_id = str_of(thread->instance);
        ask(&request);
        arena_free(&request.arena);
    }
    lose_all(thread);
    thread->alive = false;
}

/* ---- what must hold ---- */

static void check(void)
{
    for (int a = 0; a < THREADS; a++)
        for (int b = 0; b <= a; b++)
            for (int kind = 0; kind < TASK_KINDS; kind++)
                for (size_t i = 0; i < threads[a].owned.of[kind].list.count; i++) {
                    struct group_partition task = threads[a].owned.of[kind].list.items[i];
                    bool near = a / 2 == b / 2;
                    for (int other = 0; other < TASK_KINDS; other++)
                        cr_assert((a == b && other == kind) || !pset_has(&threads[b].owned.of[other], task) ||
                                      (!near && (kind != TASK_ACTIVE || other != TASK_ACTIVE)),
                                  "seed %llu at %lld ms: %s and %s have task %d_%d",
                                  (unsigned long long)group_world.seed, (long long)group_world.now_ms,
                                  threads[a].id, threads[b].id, task_subtopology(task), task.index);
                }
}

static void check_settled(int32_t copies)
{
    const struct group *group = group_find(group_world.groups, STR("g"));
    int32_t active = 0, standby = 0, processes = 0;
    for (int t = 0; t < THREADS; t++) {
        active += (int32_t)threads[t].owned.of[TASK_ACTIVE].list.count;
        standby += (int32_t)threads[t].owned.of[TASK_STANDBY].list.count;
        processes += threads[t].alive && (t % 2 == 0 || !threads[t - 1].alive);
    }
    if (processes == 0)
        return;
    copies = copies < processes ? copies : processes - 1;
    cr_assert_str_eq(group_state(group), "Stable", "seed %llu", (unsigned long long)group_world.seed);
    cr_assert_eq(active, 2 * partitions, "seed %llu: %d tasks", (unsigned long long)group_world.seed, active);
    cr_assert_eq(standby, copies * partitions, "seed %llu: %d copies", (unsigned long long)group_world.seed,
                 standby);
}

/* ---- the test ---- */

static void disturb(void)
{
    int number = (int)draw(THREADS);
    switch (draw(6)) {
    case 0:
    case 1:
    case 2:
        if (!threads[number].alive)
            come(number);
        break;
    case 3:
        if (threads[number].alive)
            leave(&threads[number], draw(2));
        break;
    case 4:
        if (partitions < PARTITIONS_MAX) { /* An operator lets all topics grow. */
            partitions++;
            group_world_topic("in", partitions);
            group_world_topic("between", partitions);
            group_world_topic("log", partitions);
        }
        break;
    default: group_world_fail_over();
    }
}

static void pass(int64_t ms)
{
    for (int64_t end = group_world.now_ms + ms; group_world.now_ms < end; group_world_pass(50)) {
        for (int t = 0; t < THREADS; t++) {
            struct thread *thread = &threads[t];
            if (thread->done_ms <= group_world.now_ms) {
                thread->done_ms = INT64_MAX;
                tasks_copy(&thread->owned, &thread->given);
                thread->tell = true;
                thread->beat_ms = group_world.now_ms;
                check();
            }
            if (thread->alive && thread->beat_ms <= group_world.now_ms)
                heartbeat(thread);
        }
        if (!group_world.calm && draw(40) == 0)
            disturb();
    }
}

static void set(const char *name, int32_t value)
{
    char text[12];
    struct buf why = {0};
    snprintf(text, sizeof text, "%d", value);
    cr_assert_eq(config_set(&group_world.config, str_of(name), str_of(text), &why), OK);
}

Test(streams, each_task_is_done_by_one_thread)
{
    for (uint64_t seed = 0; seed < 80; seed++) {
        group_world_begin(seed);
        int32_t copies = (int32_t)draw(3);
        set("group.streams.num.standby.replicas", copies);
        group_world_topic("in", partitions = 1 + (int32_t)draw(5));
        come(0);
        pass(300000);
        group_world.calm = true;
        pass(200000);
        check_settled(copies);
        for (int t = 0; t < THREADS; t++)
            leave(&threads[t], false);
        group_world_end();
    }
}

/* ---- single answers ---- */

/* Joins, and yields its epoch. */
static int32_t join(const char *id, const char *process, const char *host)
{
    struct request request;
    beat *body = make_beat(&request, id, EPOCH_JOIN);
    body->rebalance_timeout_ms = 60000;
    body->process_id = str_of(process);
    body->topology = make_topology(&request.arena);
    if (host) {
        body->user_endpoint = wire_new(&request.arena, streams_group_heartbeat_request_user_endpoint);
        body->user_endpoint->host = str_of(host);
        body->user_endpoint->port = 1234;
    }
    int32_t epoch = ask(&request)->member_epoch;
    create_topics(group_find(group_world.groups, STR("g")));
    arena_free(&request.arena);
    return epoch;
}

/* Beats until it has all that it shall have. */
static int32_t settle(const char *id, int32_t epoch)
{
    const struct group *group = group_find(group_world.groups, STR("g"));
    const struct streams_member *member;
    do {
        struct request request;
        const topology_value *topology = streams_topology(group->streams);
        beat *body = make_beat(&request, id, epoch);
        member = streams_find(group, str_of(id));
        TASKS_WRITE(&member->assigned.of[TASK_ACTIVE], topology, &request.arena, body->active_tasks);
        TASKS_WRITE(&member->assigned.of[TASK_STANDBY], topology, &request.arena, body->standby_tasks);
        body->warmup_tasks.count = 0;
        epoch = ask(&request)->member_epoch;
        arena_free(&request.arena);
    } while (!member->confirmed || member->state != STREAMS_STABLE);
    return epoch;
}

static void begin(void)
{
    group_world_begin(1);
    group_world.calm = true;
    group_world_topic("in", 2);
    set("group.streams.assignment.interval.ms", 0);
}

/* A joining member, as it should be, with one thing changed. */
static int16_t refusal_of(void (*spoil)(beat *body, struct arena *arena))
{
    struct request request;
    beat *body = make_beat(&request, "x", EPOCH_JOIN);
    body->rebalance_timeout_ms = 60000;
    body->topology = make_topology(&request.arena);
    spoil(body, &request.arena);
    const answer *response = ask(&request);
    int16_t error = response->error_code;
    cr_assert(!error || response->error_message.size > 0);
    arena_free(&request.arena);
    return error;
}

#define SPOIL(name, change)                           \
    static void name(beat *body, struct arena *arena) \
    {                                                 \
        (void)arena;                                  \
        change;                                       \
    }
SPOIL(without_id, body->member_id = STR(""))
SPOIL(without_topology, body->topology = NULL)
SPOIL(without_timeout, body->rebalance_timeout_ms = -1)
SPOIL(with_tasks, wire_array(arena, &body->active_tasks, streams_group_heartbeat_request_active_task, 1))
SPOIL(with_an_empty_instance, body->instance_id = STR(""))
SPOIL(of_nobody, body->member_epoch = 3; body->topology = NULL)
SPOIL(in_a_circle, body->topology->subtopologies.items[1].repartition_sink_topics.count = 0)
SPOIL(with_others_topology, body->topology->subtopologies.items[1].source_topics.items[0] = STR("other"))
SPOIL(with_an_old_topology, body->topology->epoch = -1)
SPOIL(elsewhere, body->group_id = STR("classic"))

Test(streams, refuses_what_cannot_be)
{
    begin();
    join("a", "p", NULL);
    cr_assert_eq(refusal_of(without_id), KE_INVALID_REQUEST);
    cr_assert_eq(refusal_of(without_topology), KE_INVALID_REQUEST);
    cr_assert_eq(refusal_of(without_timeout), KE_INVALID_REQUEST);
    cr_assert_eq(refusal_of(with_tasks), KE_INVALID_REQUEST);
    cr_assert_eq(refusal_of(with_an_empty_instance), KE_INVALID_REQUEST);
    cr_assert_eq(refusal_of(of_nobody), KE_UNKNOWN_MEMBER_ID);
    cr_assert_eq(refusal_of(in_a_circle), KE_STREAMS_INVALID_TOPOLOGY);
    cr_assert_eq(refusal_of(with_an_old_topology), KE_STREAMS_INVALID_TOPOLOGY);
    cr_assert_eq(refusal_of(with_others_topology), KE_INVALID_REQUEST);
    struct group *classic = group_make(group_world.groups, STR("classic"));
    classic->consumer = mem_zalloc(sizeof *classic->consumer);
    cr_assert_eq(refusal_of(elsewhere), KE_GROUP_ID_NOT_FOUND);
    group_world_end();
}

Test(streams, fences_old_epochs_and_lets_late_commits_in)
{
    begin();
    int32_t first = join("a", "p", NULL);
    group_world_pass(4000);
    int32_t epoch = settle("a", first);
    struct group *group = group_find(group_world.groups, STR("g"));
    const struct topic *in = image_topic(group_world.image, STR("in"));
    struct commit_right right = {STR("a"), STR_NULL, epoch, false, false};
    cr_assert_eq(group_check_commit(group, &right), KE_NONE);
    join("b", "q", NULL);
    int32_t next = settle("a", epoch);
    cr_assert_gt(next, epoch);
    cr_assert_eq(group_check_commit(group, &right), KE_STALE_MEMBER_EPOCH);
    struct group_partition kept =
        streams_find(group, STR("a"))->assigned.of[TASK_ACTIVE].list.items[0]; /* Of what it still has: */
    cr_assert_eq(task_subtopology(kept), 0);
    cr_assert(group_had(group, STR("a"), epoch, in, kept.index));
    cr_assert(!group_had(group, STR("a"), first, in, kept.index)); /* It had nothing then. */
    cr_assert(!group_had(group, STR("a"), epoch, in, 1 - kept.index));
    cr_assert(!group_had(group, STR("b"), epoch, in, kept.index));
    right.member_id = STR("c");
    cr_assert_eq(group_check_commit(group, &right), KE_UNKNOWN_MEMBER_ID);
    struct request request;
    make_beat(&request, "a", first);
    cr_assert_eq(ask(&request)->error_code, KE_FENCED_MEMBER_EPOCH);
    arena_free(&request.arena);
    group_world_end();
}

Test(streams, tasks_are_shared_out_once_for_all_who_come_at_a_time)
{
    begin();
    set("group.streams.assignment.interval.ms", 2000);
    int32_t epoch = join("a", "p", NULL);
    group_world_pass(4000);
    const struct streams *streams = group_find(group_world.groups, STR("g"))->streams;
    int32_t shared = streams->target_epoch;
    epoch = settle("a", epoch);
    join("b", "q", NULL);
    group_world_pass(500);
    join("c", "r", NULL);
    cr_assert_eq(streams->target_epoch, shared);
    cr_assert_eq(settle("a", epoch), epoch);
    group_world_pass(1500);
    cr_assert_eq(streams->target_epoch, streams->epoch);
    cr_assert_eq(settle("a", epoch), streams->epoch);
    group_world_end();
}

Test(streams, a_busy_node_asks_for_no_heartbeat_in_the_past)
{
    begin();
    int32_t epoch = join("a", "p", NULL);
    cr_assert(timer_is_set(&group_find(group_world.groups, STR("g"))->streams->delay));
    group_world.now_ms += 60000; /* No timer has fired. */
    struct request request;
    make_beat(&request, "a", epoch);
    cr_assert_eq(ask(&request)->heartbeat_interval_ms, 1);
    arena_free(&request.arena);
    group_world_end();
}

Test(streams, a_member_that_says_more_than_before_needs_room)
{
    static char rack[30000];
    memset(rack, 'r', sizeof rack);
    begin();
    int32_t epoch = join("a", "p", NULL);
    group_world.budget.most = 1024 * 1024;
    group_world.coordinators.told_bytes += 16 * 1024 * 1024; /* Of others. */
    struct request request;
    make_beat(&request, "a", epoch)->rack_id = (struct str){rack, sizeof rack};
    cr_assert_eq(ask(&request)->error_code, KE_COORDINATOR_NOT_AVAILABLE);
    arena_free(&request.arena);
    make_beat(&request, "a", epoch);
    cr_assert_eq(ask(&request)->error_code, KE_NONE);
    arena_free(&request.arena);
    group_world.coordinators.told_bytes -= 16 * 1024 * 1024;
    group_world_end();
}

/* Kafka's client gives up for good when they are missing for twice the interval that it was told. */
Test(streams, there_is_time_to_make_the_topics_that_are_read)
{
    group_world_begin(1);
    int32_t epoch = join("a", "p", NULL);
    for (int i = 0; i < 2; i++) {
        struct request request;
        make_beat(&request, "a", epoch);
        const answer *response = ask(&request);
        cr_assert_eq(response->status.count, 2 - i);
        cr_assert_eq(response->heartbeat_interval_ms, 5000);
        arena_free(&request.arena);
        group_world_pass(4000);
    }
    group_world_end();
}

Test(streams, nobody_waits_for_a_member_that_gives_nothing_up)
{
    begin();
    int32_t epoch = join("a", "p", NULL);
    group_world_pass(4000);
    epoch = settle("a", epoch);
    join("b", "q", NULL);
    for (int32_t ms = 0; ms < 80000; ms += 5000) {
        struct request request;
        make_beat(&request, "a", epoch);
        ask(&request);
        arena_free(&request.arena);
        if (ms == 0)
            group_world_fail_over();
        group_world_pass(5000);
    }
    cr_assert_null(streams_find(group_find(group_world.groups, STR("g")), STR("a")));
    group_world_end();
}

/* How many partitions are told of so many endpoints. */
static int32_t count_told(const answer *response, int32_t endpoints)
{
    int32_t told = 0;
    cr_assert_eq(response->partitions_by_user_endpoint.count, endpoints);
    for (int i = 0; i < endpoints; i++) {
        cr_assert_eq(response->partitions_by_user_endpoint.items[i].user_endpoint.port, 1234);
        for (int t = 0; t < response->partitions_by_user_endpoint.items[i].active_partitions.count; t++)
            told +=
                response->partitions_by_user_endpoint.items[i].active_partitions.items[t].partitions.count;
    }
    return told;
}

/* Kafka 4.3's client keeps the last that it hears of an endpoint (KAFKA-20782). */
Test(streams, threads_with_one_endpoint_are_told_of_together)
{
    begin();
    join("a", "p", "here");
    join("b", "p", "here");
    group_world_pass(4000);
    int32_t epoch = settle("a", 1);
    settle("b", 1);
    struct request request;
    make_beat(&request, "a", epoch)->endpoint_information_epoch = -1;
    cr_assert_eq(count_told(ask(&request), 1), 4); /* Two of `in`, and two of `between`. */
    arena_free(&request.arena);
    group_world_end();
}

Test(streams, who_gets_no_task_is_told_of_too)
{
    struct request request;
    begin();
    join("a", "p", "here");
    group_world_pass(4000);
    int32_t epoch = settle("a", 1);
    make_beat(&request, "a", epoch);
    int32_t known = ask(&request)->endpoint_information_epoch;
    arena_free(&request.arena);
    join("b", "q", "there"); /* All tasks are still the first one's. */
    cr_expect_neq(group_find(group_world.groups, STR("g"))->streams->endpoint_epoch, known);
    group_world_end();
}

Test(streams, tells_who_has_what_and_when_all_is_over)
{
    begin();
    join("a", "p", "here");
    join("b", "q", "there");
    group_world_pass(4000);
    int32_t epoch = settle("a", 1);
    settle("b", 1);
    struct request request;
    beat *body = make_beat(&request, "a", epoch);
    body->endpoint_information_epoch = -1;
    body->shutdown_application = true;
    const answer *response = ask(&request);
    cr_assert_eq(count_told(response, 2), 4);
    cr_assert(response->status.count == 1 &&
              response->status.items[0].status_code == STREAMS_SHUTDOWN_APPLICATION);
    int32_t known = response->endpoint_information_epoch;
    arena_free(&request.arena);
    body = make_beat(&request, "b", epoch);
    body->endpoint_information_epoch = known;
    response = ask(&request);
    cr_assert(response->partitions_by_user_endpoint.count < 0 && response->status.count == 1);
    arena_free(&request.arena);
    group_world_end();
}
