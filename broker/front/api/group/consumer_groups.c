/* consumer_groups.c - ConsumerGroupHeartbeat and ConsumerGroupDescribe (KIP-848). */
#include "broker/coordinators/group/group.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/group_lookup.h"
#include "broker/front/api/group/group_api.h"

/* Only once the whole cluster can do it. */
static int16_t check_level(const struct group_api *api)
{
    return image_feature(api->view->image, "group.version") > 0 ? KE_NONE : KE_UNSUPPORTED_VERSION;
}

void handle_consumer_group_heartbeat(struct group_api *api, struct request *request)
{
    const struct consumer_group_heartbeat_request *body = request->body;
    struct groups *groups;
    int16_t error = check_level(api);
    for (int32_t i = 0; i < body->subscribed_topic_names.count && !error; i++)
        error = check_access(request, ACL_DESCRIBE, ACL_TOPIC, body->subscribed_topic_names.items[i]);
    if (!error)
        error = str_empty(body->group_id) ? KE_INVALID_REQUEST
                                          : find_groups(api->common, body->group_id, &groups);
    if (!error) {
        consumer_heartbeat(groups, request);
        return;
    }
    struct consumer_group_heartbeat_response *response =
        wire_new(&request->arena, consumer_group_heartbeat_response);
    response->error_code = error;
    request_reply(request, response);
}

typedef struct consumer_group_describe_response_member member_out;

static void describe_member(const struct group_api *api, const struct consumer_member *member,
                            struct arena *arena, member_out *out)
{
    out->member_id = str_of(member->id);
    out->instance_id = str_of(member->instance_id);
    out->rack_id = str_of(member->rack);
    out->member_epoch = member->epoch;
    out->client_id = str_of(member->client_id);
    out->client_host = str_of(member->client_host);
    out->subscribed_topic_names.items = names_write(&member->names, arena);
    out->subscribed_topic_names.count = (int32_t)member->names.count;
    out->subscribed_topic_regex = str_of(member->regex);
    out->member_type = member->classic_session_ms ? 0 : 1;
    out->assignment.topic_partitions.items =
        name_partitions(api->common, &member->assigned, arena, &out->assignment.topic_partitions.count);
    out->target_assignment.topic_partitions.items =
        name_partitions(api->common, &member->target, arena, &out->target_assignment.topic_partitions.count);
}

/* Kafka tells nothing about the members if one of them has a topic that the client may not see. */
static bool shows_hidden(const struct request *request,
                         const struct consumer_group_describe_response_group *out)
{
    const struct group_api *api = group_api_of(request);
    for (int32_t m = 0; api->view->acl_rules.on && m < out->members.count; m++) {
        const member_out *member = &out->members.items[m];
        for (int32_t t = 0; t < member->assignment.topic_partitions.count; t++)
            if (!may(request, ACL_DESCRIBE, ACL_TOPIC,
                     member->assignment.topic_partitions.items[t].topic_name))
                return true;
        for (int32_t t = 0; t < member->target_assignment.topic_partitions.count; t++)
            if (!may(request, ACL_DESCRIBE, ACL_TOPIC,
                     member->target_assignment.topic_partitions.items[t].topic_name))
                return true;
    }
    return false;
}

void handle_consumer_group_describe(struct group_api *api, struct request *request)
{
    const struct consumer_group_describe_request *body = request->body;
    struct arena *arena = &request->arena;
    struct consumer_group_describe_response *response = wire_new(arena, consumer_group_describe_response);
    struct shard **shards = arena_alloc(arena, ((size_t)body->group_ids.count + 1) * sizeof *shards);
    int32_t shard_count = 0;
    wire_array(arena, &response->groups, consumer_group_describe_response_group, body->group_ids.count);
    for (int32_t i = 0; i < body->group_ids.count; i++) {
        if (request_outgrows(request))
            return;
        struct consumer_group_describe_response_group *out = &response->groups.items[i];
        struct groups *groups;
        out->group_id = body->group_ids.items[i];
        out->error_code = check_level(api);
        if (!out->error_code)
            out->error_code = check_access(request, ACL_DESCRIBE, ACL_GROUP, out->group_id);
        if (!out->error_code)
            out->error_code = find_groups_unless_empty(api->common, out->group_id, &groups);
        const struct group *group = out->error_code ? NULL : group_find(groups, out->group_id);
        if (!out->error_code && (!group || !group->consumer)) {
            out->error_code = KE_GROUP_ID_NOT_FOUND;
            out->error_message =
                arena_printf(arena, "Group %.*s is not a consumer group.", STR_ARG(out->group_id));
        }
        if (out->error_code)
            continue;
        struct consumer_member *member;
        int32_t count = 0;
        shards[shard_count++] = groups->shard;
        out->error_message = rebalance_history(group, request);
        out->group_state = str_of(group_state(group));
        out->group_epoch = group->consumer->epoch;
        out->assignment_epoch = group->consumer->target_epoch;
        out->assignor_name = str_of(consumer_assignor(group));
        if (body->include_authorized_operations)
            out->authorized_operations = operations_on(request, ACL_GROUP, out->group_id);
        wire_array(arena, &out->members, consumer_group_describe_response_member,
                   (int32_t)group->consumer->members.count);
        for (size_t at = 0; map_next(&group->consumer->members, &at, &member);)
            describe_member(api, member, arena, &out->members.items[count++]);
        if (shows_hidden(request, out)) {
            *out = *wire_new(arena, consumer_group_describe_response_group);
            out->group_id = body->group_ids.items[i];
            out->error_code = KE_TOPIC_AUTHORIZATION_FAILED;
            out->error_message =
                STR("The group has described topic(s) that the client is not authorized to describe.");
        }
    }
    coordinator_reply_all(shards, shard_count, request, response);
}
