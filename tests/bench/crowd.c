/*
 * crowd.c - many consumer groups at once, as `make bench` needs them: members without threads or records.
 *
 *   crowd BROKERS TOPIC GROUPS MEMBERS SECONDS
 *
 * Each member has a connection of its own and speaks the classic protocol: it joins, syncs and sends a
 * heartbeat every three seconds. Prints how long the groups took to settle after the last member had asked to
 * join, and how many heartbeats were answered in the SECONDS that followed.
 */
#include "broker/tools/cli/connect.h"
#include "broker/tools/client/client.h"

#include <stdio.h>
#include <stdlib.h>

enum { HEARTBEAT_MS = 3000, SESSION_MS = 30000 };

struct group {
    char name[32];
    int32_t coordinator, members, stable; /* Members that are in `generation`. */
    int32_t generation;
};

struct member {
    struct group *group;
    struct peer peer;
    struct timer timer;
    char id[128];
    int32_t generation;
    bool stable;
};

static struct client *client;
static const char *topic;
static int32_t left; /* Groups that have not settled. */
static int64_t settled_ms, beats, failures;

static void join(struct member *member);

static void ask(struct member *member, int16_t key, int16_t version,
                void (*on_reply)(void *, enum err, void *, struct arena *), const void *request)
{
    peer_call(&member->peer, &(struct call){on_reply, member, key, version, CALL_MS}, request);
}

static void again(struct timer *timer)
{
    join(container_of(timer, struct member, timer));
}

/* Something went wrong, or the group shares anew. */
static void start_over(struct member *member, bool forget)
{
    if (member->stable && member->group->stable-- == member->group->members)
        left++;
    member->stable = false;
    if (forget)
        member->id[0] = '\0';
    member->timer.fire = again;
    timer_set(&client->timers, &member->timer, client_now(client) + (forget ? 100 : 0));
}

static void beat(struct timer *timer);

static void on_beat(void *context, enum err err, void *response, struct arena *arena)
{
    struct member *member = context;
    int16_t error = err ? KE_NETWORK_EXCEPTION : ((const struct heartbeat_response *)response)->error_code;
    (void)arena;
    beats += !error;
    failures += error && error != KE_REBALANCE_IN_PROGRESS;
    if (error) {
        start_over(member, error != KE_REBALANCE_IN_PROGRESS);
        return;
    }
    member->timer.fire = beat;
    timer_set(&client->timers, &member->timer, client_now(client) + HEARTBEAT_MS);
}

static void beat(struct timer *timer)
{
    struct member *member = container_of(timer, struct member, timer);
    struct heartbeat_request request = {str_of(member->group->name), member->generation, str_of(member->id),
                                        STR_NULL};
    ask(member, API_HEARTBEAT, 4, on_beat, &request);
}

static void on_sync(void *context, enum err err, void *body, struct arena *arena)
{
    struct member *member = context;
    struct group *group = member->group;
    int16_t error = err ? KE_NETWORK_EXCEPTION : ((const struct sync_group_response *)body)->error_code;
    (void)arena;
    if (error) {
        start_over(member, error != KE_REBALANCE_IN_PROGRESS);
        return;
    }
    member->stable = true;
    if (++group->stable == group->members && --left == 0)
        settled_ms = client_now(client);
    member->timer.fire = beat;
    timer_set(&client->timers, &member->timer, client_now(client) + HEARTBEAT_MS);
}

static void on_join(void *context, enum err err, void *body, struct arena *arena)
{
    struct member *member = context;
    const struct join_group_response *response = body;
    if (!err && (response->error_code == KE_MEMBER_ID_REQUIRED || response->error_code == KE_NONE))
        snprintf(member->id, sizeof member->id, "%.*s", STR_ARG(response->member_id));
    if (!err && response->error_code == KE_MEMBER_ID_REQUIRED) {
        join(member);
        return;
    }
    if (err || response->error_code) {
        start_over(member, true);
        return;
    }
    struct sync_group_request *request = wire_new(arena, sync_group_request);
    member->generation = response->generation_id;
    request->group_id = str_of(member->group->name);
    request->generation_id = response->generation_id;
    request->member_id = str_of(member->id);
    request->protocol_type = STR("consumer");
    request->protocol_name = STR("range");
    wire_array(arena, &request->assignments, sync_group_request_assignment, response->members.count);
    for (int32_t i = 0; i < response->members.count; i++)
        request->assignments.items[i] = (struct sync_group_request_assignment){
            response->members.items[i].member_id, {(const uint8_t *)"assignment", 10}};
    ask(member, API_SYNC_GROUP, 5, on_sync, request);
}

static void join(struct member *member)
{
    struct arena arena = {0};
    struct buf metadata = {0};
    struct str name = str_of(topic);
    struct consumer_protocol_subscription *subscription = wire_new(&arena, consumer_protocol_subscription);
    subscription->topics.items = &name;
    subscription->topics.count = 1;
    buf_put_u16(&metadata, 0);
    wire_encode(&consumer_protocol_subscription_message, 0, subscription, &metadata, NULL);
    struct join_group_request *request = wire_new(&arena, join_group_request);
    request->group_id = str_of(member->group->name);
    request->session_timeout_ms = SESSION_MS;
    request->rebalance_timeout_ms = SESSION_MS;
    request->member_id = str_of(member->id);
    request->protocol_type = STR("consumer");
    wire_array(&arena, &request->protocols, join_group_request_protocol, 1);
    request->protocols.items[0] =
        (struct join_group_request_protocol){STR("range"), {metadata.data, (int32_t)metadata.size}};
    ask(member, API_JOIN_GROUP, 7, on_join, request);
    buf_free(&metadata);
    arena_free(&arena);
}

static void find_coordinator(struct group *group)
{
    struct arena arena = {0};
    struct find_coordinator_request *request = wire_new(&arena, find_coordinator_request);
    struct str key = str_of(group->name);
    request->coordinator_keys.items = &key;
    request->coordinator_keys.count = 1;
    for (;;) {
        const struct find_coordinator_response *response =
            client_must_ask(client, ANY_BROKER, API_FIND_COORDINATOR, 4, request, &arena);
        const struct find_coordinator_response_coordinator *found = &response->coordinators.items[0];
        if (!found->error_code) {
            client_learn(client, found->node_id, found->host, found->port);
            group->coordinator = found->node_id;
            break;
        }
        client_turn(client, client_now(client) + 20);
    }
    arena_free(&arena);
}

int main(int argc, char **argv)
{
    if (argc != 6) {
        fprintf(stderr, "usage: see the head of crowd.c\n");
        return 2;
    }
    char *words[] = {(char *)(uintptr_t) "--bootstrap-server", argv[1]};
    struct args args = {"", 2, words};
    int32_t group_count = atoi(argv[3]), size = atoi(argv[4]), seconds = atoi(argv[5]);
    client = client_open(&args);
    topic = argv[2];
    left = group_count;
    struct group *groups = mem_zalloc((size_t)group_count * sizeof *groups);
    struct member *members = mem_zalloc((size_t)group_count * (size_t)size * sizeof *members);
    for (int32_t g = 0; g < group_count; g++) {
        snprintf(groups[g].name, sizeof groups[g].name, "crowd-%d-%d", size, g);
        groups[g].members = size;
        find_coordinator(&groups[g]);
    }
    for (int32_t m = 0; m < group_count * size; m++) {
        struct member *member = &members[m];
        member->group = &groups[m / size];
        const struct peer *coordinator = client_peer(client, member->group->coordinator);
        peer_init(&member->peer, &client->shell.env, &client->timers, &client->scratch, coordinator->host,
                  coordinator->port, "crowd");
        join(member);
    }
    int64_t asked_ms = client_now(client);
    while (left > 0)
        client_turn(client, INT64_MAX);
    int64_t took_ms = settled_ms - asked_ms, end_ms = client_now(client) + seconds * 1000;
    printf("{\"groups\":%d,\"members\":%d,\"settled_ms\":%lld}\n", group_count, size, (long long)took_ms);
    fflush(stdout);
    beats = failures = 0;
    while (client_now(client) < end_ms)
        client_turn(client, end_ms);
    printf("{\"heartbeats\":%lld,\"failures\":%lld,\"unsettled\":%d}\n", (long long)beats,
           (long long)failures, left);
    return failures > 0 || left > 0;
}
