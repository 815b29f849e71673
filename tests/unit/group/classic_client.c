/*
 * classic_client.c - clients that join, and share partitions among themselves; see group_client.h.
 *
 * The coordinator answers while it goes through its members, so an answer is only noted here.
 */
#include "tests/unit/group/group_client.h"

#include "broker/coordinators/group/consumer_protocol.h"

#include <criterion/criterion.h>
#include <stdio.h>

typedef struct consumer_protocol_assignment_assigned_partition named_partitions;

struct ask {
    struct request request; /* First. */
    struct client *client;  /* NULL: it waits no longer. */
};

static int32_t all_partitions(void)
{
    int32_t count = 0;
    for (int t = 0; t < TOPICS; t++)
        count += image_topic(group_world.image, str_of(topic_names[t]))->partition_count;
    return count;
}

/* ---- sets and the names in messages ---- */

static void read_names(const void *items, int32_t count, struct partition_set *set)
{
    const named_partitions *named = items;
    set->list.count = 0;
    for (int32_t i = 0; i < count; i++)
        for (int32_t p = 0; p < named[i].partitions.count; p++)
            pset_add(set, partition_of(image_topic(group_world.image, named[i].topic)->id,
                                       named[i].partitions.items[p]));
}

static void *write_names(const struct partition_set *set, struct arena *arena, int32_t *count)
{
    const struct topic_partitions *topics = pset_write(set, arena, count);
    named_partitions *named = arena_zalloc(arena, ((size_t)*count + 1) * sizeof *named);
    for (int32_t i = 0; i < *count; i++) {
        named[i].topic = str_of(image_topic_by_id(group_world.image, topics[i].topic_id)->name);
        named[i].partitions.items = topics[i].partitions.items;
        named[i].partitions.count = topics[i].partitions.count;
    }
    return named;
}

static struct bytes encode(const struct wire_message *type, int16_t version, const void *data,
                           struct arena *arena)
{
    struct buf out = {0};
    buf_put_u16(&out, (uint16_t)version);
    wire_encode(type, version, data, &out, NULL);
    struct bytes bytes = {arena_alloc(arena, out.size), (int32_t)out.size};
    memcpy((void *)(uintptr_t)bytes.data, out.data, out.size);
    buf_free(&out);
    return bytes;
}

/* ---- the leader ---- */

static bool wants(const struct wish *wish, const char *topic)
{
    for (int32_t i = 0; i < wish->subscription->topics.count; i++)
        if (str_is(wish->subscription->topics.items[i], topic))
            return true;
    return false;
}

static bool another_has_it(const struct client *client, const struct wish *wish,
                           struct group_partition partition)
{
    struct partition_set owned = {0};
    bool has = false;
    for (size_t i = 0; i < client->wishes.count && !has; i++) {
        const struct wish *other = &client->wishes.items[i];
        read_names(other->subscription->owned_partitions.items, other->subscription->owned_partitions.count,
                   &owned);
        has = other != wish && pset_has(&owned, partition);
    }
    pset_free(&owned);
    return has;
}

/* What somebody still has is given to nobody: he gives it up, and all join again. */
static void share(const struct client *client, const struct wish *wish, struct partition_set *share)
{
    for (int t = 0; t < TOPICS; t++) {
        const struct topic *topic = image_topic(group_world.image, str_of(topic_names[t]));
        int32_t readers = 0, number = 0;
        for (size_t i = 0; i < client->wishes.count; i++) {
            if (&client->wishes.items[i] == wish)
                number = readers;
            readers += wants(&client->wishes.items[i], topic_names[t]);
        }
        for (int32_t p = 0; wants(wish, topic_names[t]) && p < topic->partition_count; p++) {
            struct group_partition partition = partition_of(topic->id, p);
            if ((p + t) % readers == number && !another_has_it(client, wish, partition))
                pset_add(share, partition);
        }
    }
}

static void put_shares(const struct client *client, struct arena *arena, struct sync_group_request *body)
{
    wire_array(arena, &body->assignments, sync_group_request_assignment, (int32_t)client->wishes.count);
    for (size_t i = 0; i < client->wishes.count; i++) {
        const struct wish *wish = &client->wishes.items[i];
        struct consumer_protocol_assignment *assignment = wire_new(arena, consumer_protocol_assignment);
        struct partition_set set = {0};
        share(client, wish, &set);
        assignment->assigned_partitions.items =
            write_names(&set, arena, &assignment->assigned_partitions.count);
        body->assignments.items[i] = (struct sync_group_request_assignment){
            wish->id, encode(&consumer_protocol_assignment_message, 1, assignment, arena)};
        pset_free(&set);
    }
}

static void lead(struct client *client, const struct join_group_response *response)
{
    arena_free(&client->arena);
    client->wishes.count = 0;
    client->partitions = response->skip_assignment ? -1 : all_partitions();
    for (int32_t i = 0; i < response->members.count && !response->skip_assignment; i++) {
        struct str id = arena_str(&client->arena, response->members.items[i].member_id);
        struct bytes metadata = response->members.items[i].metadata;
        uint8_t *copy = arena_alloc(&client->arena, (size_t)metadata.size);
        memcpy(copy, metadata.data, (size_t)metadata.size);
        vec_push(&client->wishes,
                 ((struct wish){
                     id, consumer_subscription_read((struct bytes){copy, metadata.size}, &client->arena)}));
    }
}

/* ---- answers ---- */

static void cope_with(struct client *client, int16_t error)
{
    switch (error) {
    case KE_FENCED_INSTANCE_ID: /* It got its id in a phase that the present coordinator knows nothing of. */
    case KE_UNKNOWN_MEMBER_ID:
    case KE_ILLEGAL_GENERATION:
        client_lose_all(client);
        if (error != KE_ILLEGAL_GENERATION)
            client->id[0] = 0;
        break;
    case KE_NOT_COORDINATOR:
    case KE_REBALANCE_IN_PROGRESS: classic_client_rejoin(client); break;
    case KE_INCONSISTENT_GROUP_PROTOCOL:
        client->refused = true;
        client->alive = false;
        break;
    default: cr_assert(false, "seed %llu: error %d", (unsigned long long)group_world.seed, error);
    }
}

static void on_joined(struct client *client, const struct join_group_response *response)
{
    if (response->error_code && response->error_code != KE_MEMBER_ID_REQUIRED) {
        cope_with(client, response->error_code);
        return;
    }
    snprintf(client->id, sizeof client->id, "%.*s", STR_ARG(response->member_id));
    if (response->error_code)
        return;
    client->epoch = response->generation_id;
    client->partitions = 0;
    client->step = CLIENT_SYNCS;
    if (str_is(response->leader, client->id))
        lead(client, response);
}

static void on_synced(struct client *client, const struct sync_group_response *response)
{
    if (response->error_code) {
        cope_with(client, response->error_code);
        return;
    }
    struct cursor in = cursor_of(response->assignment.data, (size_t)response->assignment.size);
    struct arena arena = {0};
    void *decoded = NULL;
    client->given.list.count = 0;
    if (response->assignment.size) {
        int16_t version = (int16_t)cursor_u16(&in);
        cr_assert_eq(wire_decode(&consumer_protocol_assignment_message, version, &in, &arena, &decoded), OK);
        const struct consumer_protocol_assignment *assignment = decoded;
        read_names(assignment->assigned_partitions.items, assignment->assigned_partitions.count,
                   &client->given);
    }
    arena_free(&arena);
    client->step = CLIENT_STAYS;
    client->beat_ms = group_world.now_ms + BEAT_MS;
    client_take(client);
}

static void on_answer(struct request *request, const void *response)
{
    struct ask *ask = (struct ask *)(void *)request;
    if (request->key == API_CONSUMER_GROUP_HEARTBEAT)
        return;
    struct client *client = ask->client;
    if (client) {
        client->waits = NULL;
        client->beat_ms = group_world.now_ms + RETRY_MS;
        if (client_loses_answer())
            ;
        else if (request->key == API_JOIN_GROUP)
            on_joined(client, response);
        else
            on_synced(client, response);
    }
    arena_free(&request->arena);
    mem_free(ask);
}

/* ---- requests ---- */

static struct ask *make_ask(struct client *client, int16_t key, int16_t version)
{
    struct ask *ask = mem_zalloc(sizeof *ask);
    ask->request = (struct request){.key = key, .version = version, .client_id = STR("old")};
    ask->client = client;
    client->waits = ask;
    group_world.on_reply = on_answer;
    return ask;
}

static void join(struct client *client)
{
    struct ask *ask = make_ask(client, API_JOIN_GROUP, 9);
    struct arena *arena = &ask->request.arena;
    struct join_group_request *body = wire_new(arena, join_group_request);
    struct consumer_protocol_subscription *subscription = wire_new(arena, consumer_protocol_subscription);
    subscription->topics.items = client_topics(client, arena, &subscription->topics.count);
    subscription->owned_partitions.items =
        write_names(&client->owned, arena, &subscription->owned_partitions.count);
    ask->request.body = body;
    body->group_id = STR("g");
    body->member_id = arena_str(arena, str_of(client->id));
    body->group_instance_id = client_instance(client);
    body->session_timeout_ms = SESSION_MS;
    body->rebalance_timeout_ms = REBALANCE_MS;
    body->protocol_type = STR("consumer");
    wire_array(arena, &body->protocols, join_group_request_protocol, client->range ? 2 : 1);
    struct bytes metadata = encode(&consumer_protocol_subscription_message, 1, subscription, arena);
    struct join_group_request_protocol range = {STR("range"), metadata};
    body->protocols.items[client->range == 1] =
        client->kind == CLIENT_EAGER
            ? range
            : (struct join_group_request_protocol){STR("cooperative-sticky"), metadata};
    if (client->range)
        body->protocols.items[client->range - 1] = range;
    client->joined_topics = client->topics;
    classic_join(group_world.groups, &ask->request);
}

static void sync(struct client *client)
{
    struct ask *ask = make_ask(client, API_SYNC_GROUP, 5);
    struct sync_group_request *body = wire_new(&ask->request.arena, sync_group_request);
    ask->request.body = body;
    body->group_id = STR("g");
    body->generation_id = client->epoch;
    body->member_id = arena_str(&ask->request.arena, str_of(client->id));
    body->group_instance_id = client_instance(client);
    if (client->partitions > 0)
        put_shares(client, &ask->request.arena, body);
    classic_sync(group_world.groups, &ask->request);
}

static void heartbeat(struct client *client)
{
    int16_t error = classic_heartbeat(
        group_world.groups,
        &(struct heartbeat_request){STR("g"), client->epoch, str_of(client->id), client_instance(client)});
    coordinator_write(group_world.groups->shard);
    client->beat_ms = group_world.now_ms + (client_loses_answer() ? RETRY_MS : BEAT_MS);
    if (error && !(client->deaf && error == KE_REBALANCE_IN_PROGRESS))
        cope_with(client, error);
}

void classic_client_act(struct client *client)
{
    if (client->step == CLIENT_SYNCS)
        sync(client);
    else if (client->step == CLIENT_STAYS && client->topics == client->joined_topics &&
             (!client->partitions || client->partitions == all_partitions()))
        heartbeat(client);
    else if (client->step == CLIENT_STAYS)
        classic_client_rejoin(client);
    else if (client->revoked_ms == INT64_MAX)
        join(client);
}

/* First it gives up what it must not have meanwhile. */
void classic_client_rejoin(struct client *client)
{
    client->step = CLIENT_JOINS;
    client->beat_ms = group_world.now_ms;
    client->given.list.count = 0;
    for (size_t i = 0; client->kind == CLIENT_COOPERATIVE && i < client->owned.list.count; i++)
        for (int t = 0; t < TOPICS; t++)
            if (client->topics & 1u << t &&
                uuid_eq(image_topic(group_world.image, str_of(topic_names[t]))->id,
                        client->owned.list.items[i].topic_id))
                pset_add(&client->given, client->owned.list.items[i]);
    client->revoked_ms = INT64_MAX;
    client_take(client);
}

void classic_client_leave(struct client *client)
{
    struct group *group = group_find(group_world.groups, STR("g"));
    if (group && !classic_leave(group, &(struct leaver){str_of(client->id), STR_NULL, STR("")}))
        classic_after_leave(group);
    coordinator_write(group_world.groups->shard);
}

void classic_client_give_up(struct client *client)
{
    if (client->waits)
        client->waits->client = NULL;
    client->waits = NULL;
}
