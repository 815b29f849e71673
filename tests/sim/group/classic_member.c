/*
 * classic_member.c - a member of the classic protocol (JoinGroup, SyncGroup, Heartbeat, LeaveGroup).
 *
 * It is eager: before it joins again it gives up all that it has. One of the members shares the partitions
 * out.
 */
#include "tests/sim/group/member.h"

#include <stdio.h>

enum { CALL_MS = 5000 };

static void unexpected(const struct member *member, const char *what, int16_t error)
{
    world_fail(member->client.process.world, "G7", "%s: %s got %s when it wanted to %s",
               plan_group(member->group), member->client.process.machine->host, kafka_error_name(error),
               what);
}

/* false: it must join first. */
static bool is_still_in(struct member *member, const char *what, int16_t error)
{
    switch (error) {
    case KE_NONE: return true;
    case KE_UNKNOWN_MEMBER_ID: member->id[0] = 0; break;
    case KE_ILLEGAL_GENERATION:
    case KE_REBALANCE_IN_PROGRESS: break;
    default: unexpected(member, what, error);
    }
    member_falls_out(member, 0);
    member_speak(member, 0);
    return false;
}

/* ---- sharing out ---- */

static void put_version(struct buf *out, const struct wire_message *type, const void *data)
{
    buf_put_u16(out, (uint16_t)type->max_version);
    wire_encode(type, type->max_version, data, out, NULL);
}

static void all_known(const struct member *member, struct partition_set *set)
{
    const struct client *client = &member->client;
    for (size_t i = 0; i < client->partitions.count; i++) {
        const struct place *place = &client->partitions.items[i]->place;
        if (member_reads(member, client->partitions.items[i]))
            pset_add(set, (struct group_partition){place->topic_id, place->index, 0});
    }
}

/* Each partition that it knows goes to the next member. */
static void share_out(struct member *member, const struct join_group_response *response, struct arena *arena,
                      struct sync_group_request *request)
{
    const struct client *client = &member->client;
    int32_t members = response->members.count;
    int32_t first = (int32_t)world_draw(client->process.world, (uint64_t)members);
    wire_array(arena, &request->assignments, sync_group_request_assignment, members);
    for (int32_t m = 0; m < members; m++) {
        struct consumer_protocol_assignment *assignment = wire_new(arena, consumer_protocol_assignment);
        struct buf bytes = {0};
        wire_array(arena, &assignment->assigned_partitions, consumer_protocol_assignment_assigned_partition,
                   (int32_t)client->partitions.count);
        assignment->assigned_partitions.count = 0;
        for (size_t i = 0; i < client->partitions.count; i++) {
            struct known *known = client->partitions.items[i];
            if ((first + (int32_t)i) % members != m || !member_reads(member, known))
                continue;
            struct consumer_protocol_assignment_assigned_partition *to =
                &assignment->assigned_partitions.items[assignment->assigned_partitions.count++];
            to->topic = str_of(known->topic);
            to->partitions.items = &known->place.index;
            to->partitions.count = 1;
        }
        put_version(&bytes, &consumer_protocol_assignment_message, assignment);
        request->assignments.items[m].member_id = response->members.items[m].member_id;
        struct str kept = arena_str(arena, (struct str){(char *)bytes.data, (int32_t)bytes.size});
        request->assignments.items[m].assignment = (struct bytes){(const uint8_t *)kept.data, kept.size};
        buf_free(&bytes);
    }
    struct partition_set shared = {0};
    all_known(member, &shared);
    pset_take(&member->shared, &shared);
}

/* ---- joining ---- */

static void take_assignment(struct member *member)
{
    const struct client *client = &member->client;
    struct arena arena = {0};
    struct cursor in = cursor_of(member->given.data, member->given.size);
    struct partition_set set = {0};
    void *decoded = NULL;
    int16_t version = member->given.size ? (int16_t)cursor_u16(&in) : 0;
    if (member->given.size &&
        wire_decode(&consumer_protocol_assignment_message, version, &in, &arena, &decoded))
        world_fail(client->process.world, "G4", "%s got an assignment that cannot be read",
                   client->process.machine->host);
    const struct consumer_protocol_assignment *assignment = decoded;
    for (int32_t t = 0; assignment && t < assignment->assigned_partitions.count; t++)
        for (size_t i = 0; i < client->partitions.count; i++) {
            const struct known *known = client->partitions.items[i];
            const struct consumer_protocol_assignment_assigned_partition *given =
                &assignment->assigned_partitions.items[t];
            if (!str_is(given->topic, known->topic) ||
                truth_has_changed(client->process.world, known->topic, member->given_us))
                continue;
            for (int32_t p = 0; p < given->partitions.count; p++)
                if (given->partitions.items[p] == known->place.index)
                    pset_add(&set, (struct group_partition){known->place.topic_id, known->place.index, 0});
        }
    arena_free(&arena);
    member_has(member, &set);
}

static void on_synced(void *context, enum err err, void *body, struct arena *arena)
{
    struct member *member = context;
    const struct sync_group_response *response = body;
    (void)arena;
    if (!member_answered(member, err, err ? KE_NONE : response->error_code) ||
        !is_still_in(member, "synchronise", response->error_code))
        return;
    member->told = true;
    member_heard(member);
    member->given.size = 0;
    member->given_us = member->client.process.world->now_us;
    if (response->assignment.size > 0)
        buf_put(&member->given, response->assignment.data, (size_t)response->assignment.size);
    take_assignment(member);
    member_speak(member, member->client.process.world->plan.group_session_ms / 5);
}

static void on_joined(void *context, enum err err, void *body, struct arena *arena)
{
    struct member *member = context;
    const struct join_group_response *response = body;
    if (!member_answered(member, err, err ? KE_NONE : response->error_code))
        return;
    if (response->error_code == KE_MEMBER_ID_REQUIRED || !response->error_code)
        snprintf(member->id, sizeof member->id, "%.*s", STR_ARG(response->member_id));
    if (response->error_code == KE_MEMBER_ID_REQUIRED) {
        member_speak(member, 0);
        return;
    }
    if (!is_still_in(member, "join", response->error_code))
        return;
    member->epoch = response->generation_id;
    world_say(member->client.process.world, "%s: %s joined epoch %d, which %.*s leads",
              plan_group(member->group), member->client.process.machine->host, member->epoch,
              STR_ARG(response->leader));
    struct sync_group_request *request = wire_new(arena, sync_group_request);
    request->group_id = str_of(plan_group(member->group));
    request->generation_id = member->epoch;
    request->member_id = str_of(member->id);
    request->group_instance_id = member_instance(member);
    request->protocol_type = response->protocol_type;
    request->protocol_name = response->protocol_name;
    member->leads = str_is(response->leader, member->id);
    member->shared.list.count = 0; /* One that comes back leaves all as it is now, and asks to do it anew. */
    if (member->leads && !response->skip_assignment)
        share_out(member, response, arena, request);
    member_ask(member, &(struct call){on_synced, member, API_SYNC_GROUP, 5, CALL_MS}, request);
}

static void join(struct member *member)
{
    const struct plan *plan = &member->client.process.world->plan;
    struct arena arena = {0};
    struct buf metadata = {0};
    struct join_group_request *request = wire_new(&arena, join_group_request);
    struct consumer_protocol_subscription *subscription = wire_new(&arena, consumer_protocol_subscription);
    subscription->topics.items = member_topics(member, &arena, &subscription->topics.count);
    put_version(&metadata, &consumer_protocol_subscription_message, subscription);
    request->group_id = str_of(plan_group(member->group));
    request->session_timeout_ms = plan->group_session_ms;
    request->rebalance_timeout_ms = plan->rebalance_ms;
    request->member_id = str_of(member->id);
    request->group_instance_id = member_instance(member);
    request->protocol_type = STR("consumer");
    wire_array(&arena, &request->protocols, join_group_request_protocol, 1);
    request->protocols.items[0].name = STR("range");
    request->protocols.items[0].metadata = (struct bytes){metadata.data, (int32_t)metadata.size};
    member_ask(member, &(struct call){on_joined, member, API_JOIN_GROUP, 9, CALL_MS + plan->rebalance_ms},
               request);
    buf_free(&metadata);
    arena_free(&arena);
}

/* ---- staying and leaving ---- */

static void on_heartbeat(void *context, enum err err, void *body, struct arena *arena)
{
    struct member *member = context;
    const struct heartbeat_response *response = body;
    (void)arena;
    if (!member_answered(member, err, err ? KE_NONE : response->error_code) ||
        !is_still_in(member, "stay", response->error_code))
        return;
    member_heard(member);
    member_speak(member, member->client.process.world->plan.group_session_ms / 5);
}

static void heartbeat(struct member *member)
{
    struct arena arena = {0};
    struct heartbeat_request *request = wire_new(&arena, heartbeat_request);
    request->group_id = str_of(plan_group(member->group));
    request->generation_id = member->epoch;
    request->member_id = str_of(member->id);
    request->group_instance_id = member_instance(member);
    member_ask(member, &(struct call){on_heartbeat, member, API_HEARTBEAT, 4, CALL_MS}, request);
    arena_free(&arena);
}

static void on_left(void *context, enum err err, void *body, struct arena *arena)
{
    (void)err;
    (void)body;
    (void)arena;
    member_ends(context);
}

static void leave(struct member *member)
{
    struct arena arena = {0};
    struct leave_group_request *request = wire_new(&arena, leave_group_request);
    member_falls_out(member, 0);
    request->group_id = str_of(plan_group(member->group));
    wire_array(&arena, &request->members, leave_group_request_member, 1);
    request->members.items[0].member_id = str_of(member->id);
    /* By the name alone administrators remove whoever bears it, even a later one. */
    request->members.items[0].group_instance_id = *member->id ? member_instance(member) : STR_NULL;
    member_ask(member, &(struct call){on_left, member, API_LEAVE_GROUP, 5, CALL_MS}, request);
    arena_free(&arena);
}

/* The member has given up an undeleted topic's partitions, and its coordinator may have seen no change. */
static bool has_missed_undelete(const struct member *member)
{
    const struct client *client = &member->client;
    const struct world *world = client->process.world;

    for (size_t i = 0; member->told && i < client->partitions.count; i++) {
        const struct known *known = client->partitions.items[i];
        if (map_get(&world->truth->returned, &known->place.topic_id, sizeof known->place.topic_id) &&
            truth_has_changed(world, known->topic, member->given_us))
            return true;
    }
    return false;
}

/* A leader whose topics have changed shares out anew. */
static void speak(struct member *member)
{
    struct partition_set known = {0};
    all_known(member, &known);
    bool has_other_topics = member->leads && !pset_equal(&known, &member->shared);
    if (member->epoch > 0 && (has_other_topics || has_missed_undelete(member)))
        member_falls_out(member, 0);
    pset_free(&known);
    if (member->leaving) {
        leave(member);
    } else if (member->epoch <= 0 || !member->told) {
        join(member);
    } else {
        take_assignment(member);
        heartbeat(member);
    }
}

const struct member_protocol classic_protocol = {speak};
