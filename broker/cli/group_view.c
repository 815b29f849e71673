/* group_view.c - see group_view.h. */
#include "broker/cli/group_view.h"

#include "broker/client/cluster.h"
#include "broker/client/routes.h"
#include "broker/group/consumer_protocol.h"

#include <stdlib.h>

enum { PAUSE_MS = 50 };

static void find_coordinator(struct group_view *view)
{
    int64_t until = client_now(view->client) + CALL_MS;
    int16_t error;
    while (
        (error = cluster_coordinator(view->client, COORDINATOR_OF_GROUP, view->name, &view->coordinator))) {
        if (error == KE_NETWORK_EXCEPTION || client_now(view->client) > until)
            exit(
                client_complain("cannot find the coordinator of group", str_of(view->name), error, STR_NULL));
        cluster_pause(view->client, PAUSE_MS);
    }
}

void group_view_find(struct group_view *view, struct client *client, const char *name)
{
    *view = (struct group_view){.client = client, .name = name, .epoch = -1, .assignment_epoch = -1};
    find_coordinator(view);
}

static struct group_places read_places(struct arena *arena,
                                       const struct consumer_group_describe_response_topic_partition *topics,
                                       int32_t count)
{
    struct group_places places = {0};
    int32_t all = 0;
    for (int32_t t = 0; t < count; t++)
        all += topics[t].partitions.count;
    places.items = arena_alloc(arena, ((size_t)all + 1) * sizeof *places.items);
    for (int32_t t = 0; t < count; t++)
        for (int32_t p = 0; p < topics[t].partitions.count; p++)
            places.items[places.count++] =
                (struct group_place){topics[t].topic_name, topics[t].partitions.items[p]};
    return places;
}

static int16_t look_at_consumer_group(struct group_view *view)
{
    struct arena *arena = &view->arena;
    struct consumer_group_describe_request *request = wire_new(arena, consumer_group_describe_request);
    struct str name = str_of(view->name);
    request->group_ids.items = &name;
    request->group_ids.count = 1;
    void *response;
    if (client_ask(view->client, view->coordinator, API_CONSUMER_GROUP_DESCRIBE, 1, request, arena,
                   &response))
        return KE_NETWORK_EXCEPTION;
    const struct consumer_group_describe_response_group *group =
        client_first(((struct consumer_group_describe_response *)response)->groups);
    if (group->error_code)
        return group->error_code;
    view->classic = false;
    view->state = group->group_state;
    view->assignor = group->assignor_name;
    view->protocol = STR("consumer");
    view->history = group->error_message;
    view->epoch = group->group_epoch;
    view->assignment_epoch = group->assignment_epoch;
    view->member_count = group->members.count;
    view->members = arena_zalloc(arena, ((size_t)group->members.count + 1) * sizeof *view->members);
    for (int32_t m = 0; m < group->members.count; m++) {
        const struct consumer_group_describe_response_member *from = &group->members.items[m];
        view->members[m] = (struct group_member){
            from->member_id,
            from->instance_id,
            from->client_id,
            from->client_host,
            from->member_epoch,
            from->member_type,
            read_places(arena, from->assignment.topic_partitions.items,
                        from->assignment.topic_partitions.count),
            read_places(arena,
                        (const void *)from->target_assignment.topic_partitions.items, /* The same fields. */
                        from->target_assignment.topic_partitions.count)};
    }
    return KE_NONE;
}

static struct group_places read_assignment(struct arena *arena, struct bytes bytes)
{
    const struct consumer_protocol_assignment *assignment = consumer_assignment_read(bytes, arena);
    struct group_places places = {0};
    enum { NAME_MOST = 249 }; /* Of any topic. A member has written this. */
    if (!assignment)
        return places;
    int32_t all = 0;
    for (int32_t t = 0; t < assignment->assigned_partitions.count; t++)
        all += assignment->assigned_partitions.items[t].partitions.count;
    places.items = arena_alloc(arena, ((size_t)all + 1) * sizeof *places.items);
    for (int32_t t = 0; t < assignment->assigned_partitions.count; t++)
        for (int32_t p = 0; assignment->assigned_partitions.items[t].topic.size <= NAME_MOST &&
                            p < assignment->assigned_partitions.items[t].partitions.count;
             p++)
            places.items[places.count++] =
                (struct group_place){assignment->assigned_partitions.items[t].topic,
                                     assignment->assigned_partitions.items[t].partitions.items[p]};
    return places;
}

static int16_t look_at_classic_group(struct group_view *view)
{
    struct arena *arena = &view->arena;
    struct describe_groups_request *request = wire_new(arena, describe_groups_request);
    struct str name = str_of(view->name);
    request->groups.items = &name;
    request->groups.count = 1;
    void *response;
    if (client_ask(view->client, view->coordinator, API_DESCRIBE_GROUPS, 6, request, arena, &response))
        return KE_NETWORK_EXCEPTION;
    const struct describe_groups_response_group *group =
        client_first(((struct describe_groups_response *)response)->groups);
    if (group->error_code)
        return group->error_code;
    view->classic = true;
    view->state = group->group_state;
    view->assignor = group->protocol_data;
    view->protocol = group->protocol_type;
    view->history = group->error_message;
    view->member_count = group->members.count;
    view->members = arena_zalloc(arena, ((size_t)group->members.count + 1) * sizeof *view->members);
    for (int32_t m = 0; m < group->members.count; m++) {
        const struct describe_groups_response_member *from = &group->members.items[m];
        view->members[m] = (struct group_member){
            from->member_id, from->group_instance_id, from->client_id, from->client_host, -1, -1, {0}, {0}};
        if (str_is(group->protocol_type, "consumer")) /* Other kinds of groups have blobs of their own. */
            view->members[m].has = read_assignment(arena, from->member_assignment);
    }
    return KE_NONE;
}

static int16_t look_at_share_group(struct group_view *view)
{
    struct arena *arena = &view->arena;
    struct share_group_describe_request *request = wire_new(arena, share_group_describe_request);
    struct str name = str_of(view->name);
    request->group_ids.items = &name;
    request->group_ids.count = 1;
    void *response;
    if (client_ask(view->client, view->coordinator, API_SHARE_GROUP_DESCRIBE, 1, request, arena, &response))
        return KE_NETWORK_EXCEPTION;
    const struct share_group_describe_response_group *group =
        client_first(((struct share_group_describe_response *)response)->groups);
    view->history = group->error_message;
    if (group->error_code)
        return group->error_code;
    view->state = group->group_state;
    view->assignor = group->assignor_name;
    view->protocol = STR("share");
    view->epoch = group->group_epoch;
    view->assignment_epoch = group->assignment_epoch;
    view->member_count = group->members.count;
    view->members = arena_zalloc(arena, ((size_t)group->members.count + 1) * sizeof *view->members);
    for (int32_t m = 0; m < group->members.count; m++) {
        const struct share_group_describe_response_member *from = &group->members.items[m];
        view->members[m] = (struct group_member){
            from->member_id,
            STR_NULL,
            from->client_id,
            from->client_host,
            from->member_epoch,
            -1,
            read_places(arena, (const void *)from->assignment.topic_partitions.items, /* The same fields. */
                        from->assignment.topic_partitions.count),
            {0}};
    }
    return KE_NONE;
}

/* What the active tasks of a member read. */
static struct group_places read_tasks(struct arena *arena,
                                      const struct streams_group_describe_response_topology *topology,
                                      const struct streams_group_describe_response_active_task *tasks,
                                      int32_t count)
{
    VEC(struct group_place) list = {0};
    for (int32_t i = 0; i < count; i++)
        for (int32_t s = 0; topology && s < topology->subtopologies.count; s++) {
            const struct streams_group_describe_response_subtopology *part =
                &topology->subtopologies.items[s];
            int32_t outside = part->source_topics.count;
            int32_t all = outside + part->repartition_source_topics.count;
            if (!str_eq(part->subtopology_id, tasks[i].subtopology_id))
                continue;
            for (int32_t t = 0; t < all; t++)
                for (int32_t p = 0; p < tasks[i].partitions.count; p++)
                    vec_push(&list, ((struct group_place){
                                        t < outside ? part->source_topics.items[t]
                                                    : part->repartition_source_topics.items[t - outside].name,
                                        tasks[i].partitions.items[p]}));
        }
    struct group_places places = {arena_alloc(arena, (list.count + 1) * sizeof *places.items),
                                  (int32_t)list.count};
    if (list.count)
        memcpy(places.items, list.items, list.count * sizeof *places.items);
    vec_free(&list);
    return places;
}

static int16_t look_at_streams_group(struct group_view *view)
{
    struct arena *arena = &view->arena;
    struct streams_group_describe_request *request = wire_new(arena, streams_group_describe_request);
    struct str name = str_of(view->name);
    request->group_ids.items = &name;
    request->group_ids.count = 1;
    void *response;
    if (client_ask(view->client, view->coordinator, API_STREAMS_GROUP_DESCRIBE, 0, request, arena, &response))
        return KE_NETWORK_EXCEPTION;
    const struct streams_group_describe_response_group *group =
        client_first(((struct streams_group_describe_response *)response)->groups);
    if (group->error_code)
        return group->error_code;
    view->state = group->group_state;
    view->assignor = STR("sticky");
    view->protocol = STR("streams");
    view->history = group->error_message;
    view->epoch = group->group_epoch;
    view->assignment_epoch = group->assignment_epoch;
    view->member_count = group->members.count;
    view->members = arena_zalloc(arena, ((size_t)group->members.count + 1) * sizeof *view->members);
    for (int32_t m = 0; m < group->members.count; m++) {
        const struct streams_group_describe_response_member *from = &group->members.items[m];
        view->members[m] = (struct group_member){
            from->member_id,
            from->instance_id,
            from->client_id,
            from->client_host,
            from->member_epoch,
            -1,
            read_tasks(arena, group->topology, from->assignment.active_tasks.items,
                       from->assignment.active_tasks.count),
            read_tasks(arena, group->topology,
                       (const void *)from->target_assignment.active_tasks.items, /* The same fields. */
                       from->target_assignment.active_tasks.count)};
    }
    return KE_NONE;
}

static int16_t look_at_group(struct group_view *view)
{
    int16_t error = look_at_consumer_group(view);
    if (error == KE_GROUP_ID_NOT_FOUND)
        error = look_at_classic_group(view);
    /* A classic group may have become a consumer group between the two requests. */
    return error == KE_GROUP_ID_NOT_FOUND ? look_at_consumer_group(view) : error;
}

static int16_t look(struct group_view *view, struct client *client, const char *name,
                    int16_t (*look_at)(struct group_view *view))
{
    *view = (struct group_view){.client = client, .name = name, .epoch = -1, .assignment_epoch = -1};
    int64_t until = client_now(client) + CALL_MS;
    for (;; cluster_pause(client, PAUSE_MS)) {
        find_coordinator(view);
        int16_t error = look_at(view);
        view->shared = look_at == look_at_share_group && !error;
        /* A coordinator that has just died is named until the cluster has noticed. */
        if ((error != KE_NOT_COORDINATOR && !routes_heal(error)) || client_now(client) > until)
            return error;
    }
}

int16_t group_view_look(struct group_view *view, struct client *client, const char *name)
{
    return look(view, client, name, look_at_group);
}

int16_t group_view_look_shared(struct group_view *view, struct client *client, const char *name)
{
    return look(view, client, name, look_at_share_group);
}

int16_t group_view_look_streams(struct group_view *view, struct client *client, const char *name)
{
    return look(view, client, name, look_at_streams_group);
}

/* In the form of offsets that others commit. */
static const struct offset_fetch_response_group *find_starts(struct group_view *view, int16_t *error)
{
    struct arena *arena = &view->arena;
    struct offset_fetch_response_group *offsets = wire_new(arena, offset_fetch_response_group);
    struct describe_share_group_offsets_request *request =
        wire_new(arena, describe_share_group_offsets_request);
    wire_array(arena, &request->groups, describe_share_group_offsets_request_group, 1);
    request->groups.items[0].group_id = str_of(view->name);
    request->groups.items[0].topics.count = -1;
    const struct describe_share_group_offsets_response *response =
        client_must_ask(view->client, view->coordinator, API_DESCRIBE_SHARE_GROUP_OFFSETS, 1, request, arena);
    view->starts = client_first(response->groups);
    *error = view->starts->error_code;
    wire_array(arena, &offsets->topics, offset_fetch_response_group_topic, view->starts->topics.count);
    for (int32_t t = 0; t < offsets->topics.count; t++) {
        const struct describe_share_group_offsets_response_topic *from = &view->starts->topics.items[t];
        struct offset_fetch_response_group_topic *to = &offsets->topics.items[t];
        to->name = from->topic_name;
        wire_array(arena, &to->partitions, offset_fetch_response_group_topic_partition,
                   from->partitions.count);
        for (int32_t p = 0; p < from->partitions.count; p++) {
            to->partitions.items[p].partition_index = from->partitions.items[p].partition_index;
            to->partitions.items[p].committed_offset = from->partitions.items[p].start_offset;
            to->partitions.items[p].committed_leader_epoch = from->partitions.items[p].leader_epoch;
        }
    }
    return *error ? NULL : offsets;
}

const struct offset_fetch_response_group *group_view_offsets(struct group_view *view, int16_t *error)
{
    if (view->shared)
        return find_starts(view, error);
    struct offset_fetch_request *request = wire_new(&view->arena, offset_fetch_request);
    wire_array(&view->arena, &request->groups, offset_fetch_request_group, 1);
    request->groups.items[0].group_id = str_of(view->name);
    request->groups.items[0].topics.count = -1;
    const struct offset_fetch_response *response =
        client_must_ask(view->client, view->coordinator, API_OFFSET_FETCH, 9, request, &view->arena);
    const struct offset_fetch_response_group *group = client_first(response->groups);
    *error = group->error_code;
    return group->error_code ? NULL : group;
}

void group_view_free(struct group_view *view)
{
    arena_free(&view->arena);
}
