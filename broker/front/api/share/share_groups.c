/* share_groups.c - ShareGroupHeartbeat and ShareGroupDescribe (KIP-932). */
#include "broker/coordinators/group/group.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/group_lookup.h"
#include "broker/front/api/share/share_api.h"

static int16_t check_heartbeat(struct request *request)
{
    const struct share_group_heartbeat_request *body = request->body;
    for (int32_t i = 0; i < body->subscribed_topic_names.count; i++)
        if (!may(request, ACL_DESCRIBE, ACL_TOPIC, body->subscribed_topic_names.items[i]))
            return KE_TOPIC_AUTHORIZATION_FAILED;
    return body->member_id.size > SHARE_MEMBER_MAX ? KE_INVALID_REQUEST : KE_NONE;
}

void handle_share_group_heartbeat(struct share_api *api, struct request *request)
{
    const struct share_group_heartbeat_request *body = request->body;
    struct groups *groups;
    int16_t error = find_groups_of(api->common, "share", body->group_id, &groups);
    if (!error)
        error = check_heartbeat(request);
    if (!error) {
        create_ledger_topic(api->common);
        share_heartbeat(groups, request);
        return;
    }
    struct share_group_heartbeat_response *response =
        wire_new(&request->arena, share_group_heartbeat_response);
    response->error_code = error == KE_INVALID_GROUP_ID ? KE_INVALID_REQUEST : error;
    request_reply(request, response);
}

static void describe_member(const struct share_api *api, const struct share_member *member,
                            struct arena *arena, struct share_group_describe_response_member *out)
{
    _Static_assert(sizeof *out->assignment.topic_partitions.items ==
                       sizeof(struct consumer_group_describe_response_topic_partition),
                   "another layout");
    out->member_id = str_of(member->id);
    out->rack_id = str_of(member->rack);
    out->member_epoch = member->epoch;
    out->client_id = str_of(member->client_id);
    out->client_host = str_of(member->client_host);
    out->subscribed_topic_names.items = names_write(&member->names, arena);
    out->subscribed_topic_names.count = (int32_t)member->names.count;
    out->assignment.topic_partitions.items =
        name_partitions(api->common, &member->assigned, arena, &out->assignment.topic_partitions.count);
}

static bool may_see_topics(const struct request *request,
                           const struct share_group_describe_response_group *group)
{
    for (int32_t m = 0; m < group->members.count; m++)
        for (int32_t t = 0; t < group->members.items[m].assignment.topic_partitions.count; t++)
            if (!may(request, ACL_DESCRIBE, ACL_TOPIC,
                     group->members.items[m].assignment.topic_partitions.items[t].topic_name))
                return false;
    return true;
}

void handle_share_group_describe(struct share_api *api, struct request *request)
{
    const struct share_group_describe_request *body = request->body;
    struct arena *arena = &request->arena;
    struct share_group_describe_response *response = wire_new(arena, share_group_describe_response);
    struct shard **shards = arena_alloc(arena, ((size_t)body->group_ids.count + 1) * sizeof *shards);
    int32_t shard_count = 0;
    wire_array(arena, &response->groups, share_group_describe_response_group, body->group_ids.count);
    for (int32_t i = 0; i < body->group_ids.count; i++) {
        if (request_outgrows(request))
            return;
        struct share_group_describe_response_group *out = &response->groups.items[i];
        const struct found_group found = find_described(request, "share", body->group_ids.items[i]);
        const struct group *group = found.group;
        out->group_id = body->group_ids.items[i];
        out->error_code = found.error;
        out->error_message = found.why;
        if (!group)
            continue;
        struct share_member *member;
        int32_t count = 0;
        shards[shard_count++] = group->groups->shard;
        out->error_message = rebalance_history(group, request);
        out->group_state = str_of(group_state(group));
        out->group_epoch = group->share->epoch;
        out->assignment_epoch = group->share->target_epoch;
        out->assignor_name = STR("simple");
        if (body->include_authorized_operations)
            out->authorized_operations = operations_on(request, ACL_GROUP, out->group_id);
        wire_array(arena, &out->members, share_group_describe_response_member,
                   (int32_t)group->share->members.count);
        for (size_t at = 0; map_next(&group->share->members, &at, &member);)
            describe_member(api, member, arena, &out->members.items[count++]);
        if (!may_see_topics(request, out)) {
            out->error_code = KE_TOPIC_AUTHORIZATION_FAILED;
            out->error_message =
                STR("The group has described topic(s) that the client is not authorized to describe.");
            out->members.count = 0;
        }
    }
    coordinator_reply_all(shards, shard_count, request, response);
}
