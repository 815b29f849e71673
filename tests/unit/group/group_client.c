/* group_client.c - what all clients do, and the new protocol (KIP-848); see group_client.h. */
#include "tests/unit/group/group_client.h"

#include <criterion/criterion.h>
#include <stdio.h>

const char *const topic_names[TOPICS] = {"a", "b", "c"};

struct str client_instance(const struct client *client)
{
    return client->instance[0] ? str_of(client->instance) : STR_NULL;
}

struct str *client_topics(const struct client *client, struct arena *arena, int32_t *count)
{
    struct str *names = arena_alloc(arena, TOPICS * sizeof *names);
    *count = 0;
    for (int t = 0; t < TOPICS; t++)
        if (client->topics & 1u << t)
            names[(*count)++] = str_of(topic_names[t]);
    return names;
}

bool client_loses_answer(void)
{
    return !group_world.calm && prng_below(&group_world.prng, 10) == 0;
}

void client_lose_all(struct client *client)
{
    client->epoch = 0;
    client->tell_all = true;
    client->revoked_ms = INT64_MAX;
    client->owned.list.count = client->given.list.count = 0;
    client->step = CLIENT_JOINS;
    client->partitions = 0;
}

void client_take(struct client *client)
{
    struct partition_set gone = {0};
    pset_split(&client->owned, &client->given, NULL, &gone);
    if (pset_equal(&client->given, &client->owned) ||
        (client->deaf && client->kind == CLIENT_CONSUMER && gone.list.count))
        client->revoked_ms = INT64_MAX;
    else if (client->revoked_ms == INT64_MAX || gone.list.count == 0)
        client->revoked_ms =
            group_world.now_ms + (gone.list.count ? (int64_t)prng_below(&group_world.prng, REVOKE_MS) : 0);
    pset_free(&gone);
}

void client_come(struct client *client, enum client_kind kind, const char *instance, uint32_t topics)
{
    static int lives;
    client_lose_all(client);
    client->kind = kind;
    client->alive = true;
    client->topics = topics;
    client->beat_ms = group_world.now_ms;
    snprintf(client->instance, sizeof client->instance, "%s", instance);
    snprintf(client->id, sizeof client->id, kind == CLIENT_CONSUMER ? "m%d" : "", lives++);
}

/* ---- heartbeats of the new protocol ---- */

static struct consumer_group_heartbeat_request *make_beat(const struct client *client,
                                                          struct request *request, int32_t epoch)
{
    *request = (struct request){
        .key = API_CONSUMER_GROUP_HEARTBEAT, .version = 1, .client_id = STR("new"), .context = NULL};
    struct consumer_group_heartbeat_request *body =
        wire_new(&request->arena, consumer_group_heartbeat_request);
    request->body = body;
    body->group_id = STR("g");
    body->member_id = str_of(client->id);
    body->instance_id = client_instance(client);
    body->member_epoch = epoch;
    return body;
}

static void take_answer(struct client *client, const struct consumer_group_heartbeat_response *response)
{
    client->beat_ms = group_world.now_ms + RETRY_MS;
    if (client_loses_answer()) {
        client->tell_all = true;
        return;
    }
    switch (response->error_code) {
    case KE_NONE: break;
    case KE_UNRELEASED_INSTANCE_ID: cr_assert(client->instance[0]); return;
    case KE_FENCED_MEMBER_EPOCH:
    case KE_UNKNOWN_MEMBER_ID: client_lose_all(client); return;
    default:
        cr_assert(false, "seed %llu: error %d: %.*s", (unsigned long long)group_world.seed,
                  response->error_code, STR_ARG(response->error_message));
    }
    client->beat_ms = group_world.now_ms + BEAT_MS;
    client->tell_all = client->tell_owned = false;
    client->epoch = response->member_epoch;
    if (response->assignment) {
        PSET_READ(&client->given, response->assignment->topic_partitions);
        client_take(client);
    }
}

static void beat(struct client *client)
{
    struct request request;
    struct consumer_group_heartbeat_request *body = make_beat(client, &request, client->epoch);
    if (client->tell_all) {
        body->rebalance_timeout_ms = REBALANCE_MS;
        body->subscribed_topic_names.items =
            client_topics(client, &request.arena, &body->subscribed_topic_names.count);
    }
    if (client->tell_all || client->tell_owned)
        PSET_WRITE(&client->owned, &request.arena, body->topic_partitions);
    group_world.reply = NULL;
    consumer_heartbeat(group_world.groups, &request);
    cr_assert_not_null(group_world.reply);
    take_answer(client, group_world.reply);
    arena_free(&request.arena);
}

/* ---- life ---- */

bool client_live(struct client *client)
{
    bool due = client->revoked_ms <= group_world.now_ms;
    if (due) {
        struct partition_set gone = {0};
        pset_split(&client->owned, &client->given, NULL, &gone);
        client->revoked_ms = INT64_MAX;
        pset_copy(&client->owned, &client->given);
        client->tell_owned = true;
        if (client->kind == CLIENT_CONSUMER)
            client->beat_ms = group_world.now_ms;
        else if (client->step == CLIENT_STAYS && gone.list.count) /* They are free for the others now. */
            classic_client_rejoin(client);
        pset_free(&gone);
    }
    if (client->beat_ms <= group_world.now_ms && client->kind == CLIENT_CONSUMER)
        beat(client);
    else if (client->beat_ms <= group_world.now_ms && !client->waits)
        classic_client_act(client);
    return due;
}

void client_leave(struct client *client, bool tell)
{
    if (tell && client->kind == CLIENT_CONSUMER) {
        struct request request;
        make_beat(client, &request, client->instance[0] ? EPOCH_LEAVE_STATIC : EPOCH_LEAVE);
        consumer_heartbeat(group_world.groups, &request);
        arena_free(&request.arena);
    } else if (tell && !client->instance[0]) {
        classic_client_leave(client);
    }
    classic_client_give_up(client);
    client_lose_all(client);
    client->alive = false;
}

void client_free(struct client *client)
{
    classic_client_give_up(client);
    pset_free(&client->owned);
    pset_free(&client->given);
    arena_free(&client->arena);
    vec_free(&client->wishes);
}
