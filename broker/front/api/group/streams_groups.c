/* streams_groups.c - the requests of streams groups (KIP-1071, KIP-1331). */
#include "broker/coordinators/group/group.h"
#include "broker/coordinators/group/streams.h"
#include "broker/coordinators/group/streams_description.h"
#include "broker/front/api/common/access.h"
#include "broker/front/api/common/auto_topics.h"
#include "broker/front/api/common/group_lookup.h"
#include "broker/front/api/group/group_api.h"

/* ---- the topics of an application ---- */

static int16_t check_topics(const struct request *request)
{
    const struct streams_group_heartbeat_request *body = request->body;
    const topology_value *topology = (const topology_value *)(const void *)body->topology;
    struct str topic;
    if (topology && topology->subtopologies.count > SUBTOPOLOGIES_MAX) /* Each step would pass over all. */
        return KE_STREAMS_INVALID_TOPOLOGY;
    for (size_t at = 0; topology && topology_next_topic(topology, &at, &topic) && at <= TOPOLOGY_TOPICS_MAX;)
        if (!may(request, ACL_DESCRIBE, ACL_TOPIC, topic))
            return KE_TOPIC_AUTHORIZATION_FAILED;
    return KE_NONE;
}

static void describe_missing(const topology_topic *missing, int32_t partitions, struct arena *arena,
                             struct create_topics_request_topic *out)
{
    out->name = missing->name;
    out->num_partitions = partitions;
    out->replication_factor = missing->replication_factor > 0 ? missing->replication_factor : -1;
    wire_array(arena, &out->configs, create_topics_request_config, missing->topic_configs.count);
    for (int32_t i = 0; i < out->configs.count; i++) {
        out->configs.items[i].name = missing->topic_configs.items[i].key;
        out->configs.items[i].value = missing->topic_configs.items[i].value;
    }
}

static void explain(struct streams_group_heartbeat_response *response, struct arena *arena, struct str topic,
                    const char *why)
{
    for (int32_t i = 0; i < response->status.count; i++)
        if (response->status.items[i].status_code == STREAMS_MISSING_INTERNAL_TOPICS)
            response->status.items[i].status_detail =
                arena_printf(arena, "%.*s; %.*s: %s", STR_ARG(response->status.items[i].status_detail),
                             STR_ARG(topic), why);
}

/* Has them made in the name of the member, whose right it has to be. He hears why it failed the last time. */
static void create_internal_topics(struct group_api *api, struct request *request, struct streams *streams,
                                   struct streams_group_heartbeat_response *response)
{
    enum { AGAIN_MS = 100 }; /* A heartbeat of a few bytes may stand for a megabyte of settings. */
    const struct task_plan *plan = &streams->plan;
    struct arena *arena = &request->arena;
    struct create_topics_request *create = wire_new(arena, create_topics_request);
    bool all = may_quietly(request, ACL_CREATE, ACL_CLUSTER, ACL_CLUSTER_NAME);
    const char *why = NULL;
    wire_array(arena, &create->topics, create_topics_request_topic, (int32_t)plan->missing.count);
    for (size_t i = 0; i < plan->missing.count; i++) {
        const topology_topic *missing = plan->missing.items[i].topic;
        if (!all && !may(request, ACL_CREATE, ACL_TOPIC, missing->name)) {
            explain(response, arena, missing->name, "the member is not authorized to create the topic");
            return;
        }
        describe_missing(missing, plan->missing.items[i].partitions, arena, &create->topics.items[i]);
        if (!why && (why = map_get_str(&api->common->unmade, missing->name)))
            explain(response, arena, missing->name, why);
    }
    if (env_now(api->runtime->env) < streams->create_ms)
        return;
    streams->create_ms = env_now(api->runtime->env) + AGAIN_MS;
    create_topics_for(api->common, request, create);
}

void handle_streams_group_heartbeat(struct group_api *api, struct request *request)
{
    const struct streams_group_heartbeat_request *body = request->body;
    struct groups *groups;
    struct group *group;
    int16_t error = find_groups_of(api->common, "streams", body->group_id, &groups);
    if (!error)
        error = check_topics(request);
    if (error) {
        struct streams_group_heartbeat_response *response =
            wire_new(&request->arena, streams_group_heartbeat_response);
        response->error_code = error == KE_INVALID_GROUP_ID ? KE_INVALID_REQUEST : error;
        request_reply(request, response);
        return;
    }
    struct streams_group_heartbeat_response *response = streams_heartbeat(groups, request, &group);
    if (!group) {
        request_reply(request, response);
        return;
    }
    if (body->member_epoch >= 0 && group->streams->plan.missing.count)
        create_internal_topics(api, request, group->streams, response);
    coordinator_reply(groups->shard, request, response);
}

/* ---- StreamsGroupTopologyDescriptionUpdate ---- */

static int16_t update_description(struct group_api *api, const description_update *update, const char **why)
{
    struct groups *groups;
    int16_t error = find_groups_of(api->common, "streams", update->group_id, &groups);
    if (error == KE_INVALID_GROUP_ID ||
        (!error && (id_is_blank(update->group_id) || id_is_blank(update->member_id)))) {
        *why = "The GroupId or the MemberId is empty or too long.";
        return KE_INVALID_REQUEST;
    }
    if (error)
        return error;

    struct group *group = group_find(groups, update->group_id);
    if (!group || !group->streams) {
        *why = "There is no streams group with this id.";
        return KE_GROUP_ID_NOT_FOUND;
    }
    return description_store(group, update, why);
}

void handle_streams_group_topology_description_update(struct group_api *api, struct request *request)
{
    struct streams_group_topology_description_update_response *response =
        wire_new(&request->arena, streams_group_topology_description_update_response);
    const char *why = NULL;

    response->error_code = update_description(api, request->body, &why);
    response->error_message = why ? str_of(why) : STR_NULL;
    request_reply(request, response);
}

/* ---- StreamsGroupDescribe ---- */

typedef struct streams_group_describe_response_group group_out;
typedef struct streams_group_describe_response_member member_out;
typedef struct streams_group_describe_response_subtopology part_out;
typedef struct streams_group_describe_response_state_changelog_topic topic_out;

static void describe_topic(const topology_topic *from, const struct image *image, topic_out *out)
{
    const struct topic *topic = image_topic(image, from->name);
    _Static_assert(sizeof *out == sizeof *from, "another layout");
    memcpy(out, from, sizeof *out);
    out->partitions = topic ? topic->partition_count : from->partitions;
}

static void describe_part(const struct streams_group_topology_value_subtopology *part,
                          const struct image *image, struct arena *arena, part_out *out)
{
    out->subtopology_id = part->subtopology_id;
    out->source_topics.items = part->source_topics.items;
    out->source_topics.count = part->source_topics.count;
    out->repartition_sink_topics.items = part->repartition_sink_topics.items;
    out->repartition_sink_topics.count = part->repartition_sink_topics.count;
    wire_array(arena, &out->state_changelog_topics, streams_group_describe_response_state_changelog_topic,
               part->state_changelog_topics.count);
    for (int32_t i = 0; i < out->state_changelog_topics.count; i++)
        describe_topic((const topology_topic *)(const void *)&part->state_changelog_topics.items[i], image,
                       &out->state_changelog_topics.items[i]);
    wire_array(arena, &out->repartition_source_topics,
               streams_group_describe_response_repartition_source_topic,
               part->repartition_source_topics.count);
    for (int32_t i = 0; i < out->repartition_source_topics.count; i++)
        describe_topic(&part->repartition_source_topics.items[i], image,
                       (topic_out *)(void *)&out->repartition_source_topics.items[i]);
}

static void describe_member(const struct streams_member *member, struct arena *arena, member_out *out)
{
    const struct streams_group_member_metadata_value *info = streams_info(member);
    const topology_value *topology = streams_topology(member->group->streams);
    const struct partition_set *has = member->assigned.of, *gets = member->target.of;
    out->member_id = str_of(member->id);
    out->member_epoch = member->epoch;
    out->instance_id = info->instance_id;
    out->rack_id = info->rack_id;
    out->client_id = info->client_id;
    out->client_host = info->client_host;
    out->topology_epoch = info->topology_epoch;
    out->process_id = info->process_id;
    _Static_assert(sizeof *out->user_endpoint == sizeof *info->user_endpoint &&
                       sizeof *out->client_tags.items == sizeof *info->client_tags.items,
                   "another layout");
    out->user_endpoint = (void *)info->user_endpoint;
    out->client_tags.items = (void *)info->client_tags.items;
    out->client_tags.count = info->client_tags.count;
    task_offsets_show(member, out);
    TASKS_WRITE(&has[TASK_ACTIVE], topology, arena, out->assignment.active_tasks);
    TASKS_WRITE(&has[TASK_STANDBY], topology, arena, out->assignment.standby_tasks);
    TASKS_WRITE(&has[TASK_WARMUP], topology, arena, out->assignment.warmup_tasks);
    TASKS_WRITE(&gets[TASK_ACTIVE], topology, arena, out->target_assignment.active_tasks);
    TASKS_WRITE(&gets[TASK_STANDBY], topology, arena, out->target_assignment.standby_tasks);
    TASKS_WRITE(&gets[TASK_WARMUP], topology, arena, out->target_assignment.warmup_tasks);
}

static bool may_see_topics(const struct request *request, const topology_value *topology)
{
    struct str topic;
    for (size_t at = 0; topology && topology_next_topic(topology, &at, &topic);)
        if (!may(request, ACL_DESCRIBE, ACL_TOPIC, topic))
            return false;
    return true;
}

static void describe(const struct group *group, struct request *request, group_out *out)
{
    const struct streams *streams = group->streams;
    const struct group_api *api = group_api_of(request);
    const topology_value *topology = streams_topology(streams);
    struct arena *arena = &request->arena;
    struct streams_member *member;
    if (!may_see_topics(request, topology)) {
        out->error_code = KE_TOPIC_AUTHORIZATION_FAILED;
        out->error_message =
            STR("The group has described topic(s) that the client is not authorized to describe.");
        return;
    }
    out->error_message = rebalance_history(group, request);
    out->group_state = str_of(group_state(group));
    out->group_epoch = streams->epoch;
    out->assignment_epoch = streams->target_epoch;
    out->assignor_name = STR("sticky");
    if (((const struct streams_group_describe_request *)request->body)->include_topology_description)
        description_show(group, out);
    if (topology) {
        out->topology = wire_new(arena, streams_group_describe_response_topology);
        out->topology->epoch = topology->epoch;
        wire_array(arena, &out->topology->subtopologies, streams_group_describe_response_subtopology,
                   topology->subtopologies.count);
        for (int32_t i = 0; i < topology->subtopologies.count; i++)
            describe_part(&topology->subtopologies.items[i], api->view->image, arena,
                          &out->topology->subtopologies.items[i]);
    }
    wire_array(arena, &out->members, streams_group_describe_response_member, (int32_t)streams->members.count);
    out->members.count = 0;
    for (size_t at = 0; map_next(&streams->members, &at, &member);)
        describe_member(member, arena, &out->members.items[out->members.count++]);
}

void handle_streams_group_describe(struct group_api *api, struct request *request)
{
    const struct streams_group_describe_request *body = request->body;
    struct arena *arena = &request->arena;
    struct streams_group_describe_response *response = wire_new(arena, streams_group_describe_response);
    (void)api;
    struct shard **shards = arena_alloc(arena, ((size_t)body->group_ids.count + 1) * sizeof *shards);
    int32_t shard_count = 0;
    wire_array(arena, &response->groups, streams_group_describe_response_group, body->group_ids.count);
    for (int32_t i = 0; i < body->group_ids.count; i++) {
        if (request_outgrows(request))
            return;
        group_out *out = &response->groups.items[i];
        const struct found_group found = find_described(request, "streams", body->group_ids.items[i]);
        const struct group *group = found.group;
        out->group_id = body->group_ids.items[i];
        out->error_code = found.error;
        out->error_message = found.why;
        if (!group)
            continue;
        shards[shard_count++] = group->groups->shard;
        if (body->include_authorized_operations)
            out->authorized_operations = operations_on(request, ACL_GROUP, out->group_id);
        describe(group, request, out);
    }
    coordinator_reply_all(shards, shard_count, request, response);
}
