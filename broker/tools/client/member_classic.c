/*
 * member_classic.c - how a member of member.h reports to a group of the classic protocol.
 *
 * It is an eager one: when the group shares anew it wants nothing, and once all is given up and committed it
 * joins again. As the leader it shares by ranges, which nearly every client offers.
 */
#include "broker/coordinators/group/consumer_protocol.h"
#include "broker/tools/client/member.h"
#include "common/sort.h"

enum { SESSION_MS = 45000, REBALANCE_MS = 60000, BEAT_MS = 500 };

static struct bytes pack(const struct wire_message *type, const void *body, struct arena *arena)
{
    struct buf out = {0};
    buf_put_u16(&out, 0);
    wire_encode(type, 0, body, &out, NULL);
    struct str kept = arena_str(arena, (struct str){(char *)out.data, (int32_t)out.size});
    buf_free(&out);
    return (struct bytes){(const uint8_t *)kept.data, kept.size};
}

/* ---- as the leader ---- */

struct sharing { /* Of one topic. */
    const struct routed_topic *topic;
    int32_t members; /* Who want it and have not had their turn. */
    int32_t given;   /* Partitions that the others got. */
};

static int compare_members(const void *a, const void *b)
{
    return str_cmp(((const struct join_group_response_member *)a)->member_id,
                   ((const struct join_group_response_member *)b)->member_id);
}

static const struct consumer_protocol_subscription *wish_of(const struct join_group_response_member *member,
                                                            struct arena *arena)
{
    const struct consumer_protocol_subscription *wish = consumer_subscription_read(member->metadata, arena);
    return wish ? wish : wire_new(arena, consumer_protocol_subscription);
}

static void count_wish(struct routes *routes, struct map *sharings,
                       const struct consumer_protocol_subscription *wish, struct arena *arena)
{
    for (int32_t t = 0; t < wish->topics.count; t++) {
        struct sharing *sharing = map_get_str(sharings, wish->topics.items[t]);
        if (!sharing) {
            sharing = arena_alloc(arena, sizeof *sharing);
            *sharing = (struct sharing){.topic = routes_add(routes, wish->topics.items[t])};
            map_put_str(sharings, wish->topics.items[t], sharing);
        }
        sharing->members++;
    }
}

/* The first members get one more where it does not come out even. */
static struct bytes next_ranges(struct map *sharings, const struct consumer_protocol_subscription *wish,
                                struct arena *arena)
{
    struct consumer_protocol_assignment *assignment = wire_new(arena, consumer_protocol_assignment);
    wire_array(arena, &assignment->assigned_partitions, consumer_protocol_assignment_assigned_partition,
               wish->topics.count);
    for (int32_t t = 0; t < wish->topics.count; t++) {
        struct consumer_protocol_assignment_assigned_partition *range =
            &assignment->assigned_partitions.items[t];
        struct sharing *sharing = map_get_str(sharings, wish->topics.items[t]);
        int32_t count = (sharing->topic->known - sharing->given + sharing->members - 1) / sharing->members;
        sharing->members--;
        range->topic = wish->topics.items[t];
        range->partitions.items = arena_alloc(arena, ((size_t)count + 1) * sizeof(int32_t));
        for (range->partitions.count = 0; range->partitions.count < count;)
            range->partitions.items[range->partitions.count++] = sharing->given++;
    }
    return pack(&consumer_protocol_assignment_message, assignment, arena);
}

static void share_out(struct routes *routes, const struct join_group_response *joined,
                      struct sync_group_request *request, struct arena *arena)
{
    struct map sharings = {0};
    struct join_group_response_member *members = joined->members.items;
    sort_array(&joined->members, compare_members);
    for (int32_t i = 0; i < joined->members.count; i++)
        count_wish(routes, &sharings, wish_of(&members[i], arena), arena);
    routes_await(routes,
                 client_now(routes->client) + CONNECT_MS); /* What is heard later makes another round. */
    wire_array(arena, &request->assignments, sync_group_request_assignment, joined->members.count);
    for (int32_t i = 0; i < joined->members.count; i++) {
        request->assignments.items[i].member_id = members[i].member_id;
        request->assignments.items[i].assignment = next_ranges(&sharings, wish_of(&members[i], arena), arena);
    }
    map_free(&sharings);
}

/* ---- joining ---- */

/* NULL: not this time. */
static const struct join_group_response *join(struct member *member, struct arena *arena)
{
    struct join_group_request *request = wire_new(arena, join_group_request);
    struct consumer_protocol_subscription *wish = wire_new(arena, consumer_protocol_subscription);
    wish->topics.count = (int32_t)member->topics.count;
    wish->topics.items = member_topic_names(member, arena);
    request->group_id = str_of(member->group);
    request->session_timeout_ms = SESSION_MS;
    request->rebalance_timeout_ms = REBALANCE_MS;
    request->member_id = member->classic.id ? str_of(member->classic.id) : STR("");
    request->protocol_type = STR("consumer");
    wire_array(arena, &request->protocols, join_group_request_protocol, 1);
    request->protocols.items[0].name = STR("range");
    request->protocols.items[0].metadata = pack(&consumer_protocol_subscription_message, wish, arena);
    const struct join_group_response *response = member_ask(member, API_JOIN_GROUP, 7, request, arena);
    if (!response)
        return NULL;
    int16_t error = response->error_code;
    if (error && error != KE_MEMBER_ID_REQUIRED && error != KE_UNKNOWN_MEMBER_ID) {
        member_is_fine(member, error, STR_NULL);
        return NULL;
    }
    mem_free(member->classic.id);
    member->classic.id = error == KE_UNKNOWN_MEMBER_ID
                             ? NULL
                             : mem_copy_text(response->member_id.data, (size_t)response->member_id.size);
    return error ? NULL : response;
}

static void want(struct member *member, const struct consumer_protocol_assignment_assigned_partition *range)
{
    const struct routed_topic *topic = member_topic_named(member, range->topic);
    for (int32_t i = 0; topic && i < range->partitions.count; i++)
        if (range->partitions.items[i] >= 0) /* Another member has written this. */
            vec_push(&member->wanted, ((struct partition_key){topic->id, range->partitions.items[i]}));
}

static void synchronize(struct member *member, const struct join_group_response *joined, struct arena *arena)
{
    struct sync_group_request *request = wire_new(arena, sync_group_request);
    request->group_id = str_of(member->group);
    request->generation_id = joined->generation_id;
    request->member_id = joined->member_id;
    if (joined->members.count > 0)
        share_out(member->reader->routes, joined, request, arena);
    member->classic.topics = member->topics.count;
    member->classic.reshapings = member->reader->routes->reshapings;
    const struct sync_group_response *response = member_ask(member, API_SYNC_GROUP, 4, request, arena);
    if (!response || !member_is_fine(member, response->error_code, STR_NULL))
        return;
    const struct consumer_protocol_assignment *assignment =
        consumer_assignment_read(response->assignment, arena);
    for (int32_t t = 0; assignment && t < assignment->assigned_partitions.count; t++)
        want(member, &assignment->assigned_partitions.items[t]);
    member->epoch = joined->generation_id;
    member->classic.rejoins = false;
    member->moving = true;
}

/* The answers come when the slowest member is there, and the user may not want to wait for that. */
static void enter(struct member *member, struct arena *arena)
{
    struct client *client = member->reader->routes->client;
    struct patience patience = {&member->reader->stopped, member->until_ms};
    member->epoch = 0;
    client->patience = &patience;
    const struct join_group_response *joined = join(member, arena);
    if (joined)
        synchronize(member, joined, arena);
    client->patience = NULL;
}

/* ---- staying and leaving ---- */

static void heartbeat(struct member *member, struct arena *arena)
{
    struct heartbeat_request *request = wire_new(arena, heartbeat_request);
    struct member_classic *classic = &member->classic;
    request->group_id = str_of(member->group);
    request->generation_id = member->epoch;
    request->member_id = str_of(classic->id);
    const struct heartbeat_response *response = member_ask(member, API_HEARTBEAT, 4, request, arena);
    routes_refresh(member->reader->routes);
    if (response && !member_is_fine(member, response->error_code, STR_NULL))
        classic->rejoins |= response->error_code == KE_REBALANCE_IN_PROGRESS;
    classic->rejoins |=
        classic->topics != member->topics.count || classic->reshapings != member->reader->routes->reshapings;
    if (classic->rejoins) {
        member->wanted.count = 0;
        member->moving = true;
    }
}

void member_classic_report(struct member *member)
{
    struct arena arena = {0};
    if (member->epoch == 0 || (member->classic.rejoins && !member->claims.count))
        enter(member, &arena);
    else
        heartbeat(member, &arena);
    member->told = member->epoch > 0 && !member->classic.rejoins;
    member->beat_ms = client_now(member->reader->routes->client) + BEAT_MS;
    arena_free(&arena);
}

void member_classic_leave(struct member *member)
{
    struct arena arena = {0};
    if (member->classic.id && member_find_coordinator(member)) {
        struct leave_group_request *request = wire_new(&arena, leave_group_request);
        request->group_id = str_of(member->group);
        wire_array(&arena, &request->members, leave_group_request_member, 1);
        request->members.items[0].member_id = str_of(member->classic.id);
        member_ask(member, API_LEAVE_GROUP, 4, request, &arena);
    }
    mem_free(member->classic.id);
    arena_free(&arena);
}
