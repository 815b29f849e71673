/* streams_heartbeat.c - StreamsGroupHeartbeat: joining, staying and leaving; see streams.h. */
#include "broker/coordinators/group/group.h"
#include "broker/coordinators/group/streams.h"
#include "broker/coordinators/group/streams_description.h"
#include "broker/coordinators/group/streams_static.h"
#include "common/marks.h"

/* Whoever waits for others, or for topics that are being made, is asked to come back so soon. */
enum { SOON_MS = 500 };

typedef struct streams_group_heartbeat_request beat;
typedef struct streams_group_heartbeat_response answer;

struct refusal {
    int16_t error;
    const char *why;
};

static const struct refusal FINE = {KE_NONE, NULL};

/* ---- what cannot be ---- */

/* Kafka 4.4 does not support these either. */
static const char *find_unsupported(const beat *body)
{
    for (int32_t i = 0; body->topology && i < body->topology->subtopologies.count; i++)
        if (body->topology->subtopologies.items[i].source_topic_regex.count > 0)
            return "Regular expressions for source topics are not supported.";
    return NULL;
}

static const char *find_fault(const beat *body)
{
    const int32_t told =
        (body->active_tasks.count >= 0) + (body->standby_tasks.count >= 0) + (body->warmup_tasks.count >= 0);
    if (id_is_blank(body->member_id))
        return "MemberId can't be empty.";
    if (id_is_blank(body->group_id))
        return "GroupId can't be empty.";
    if (id_is_blank(body->rack_id))
        return "RackId can't be empty.";
    if (id_is_blank(body->instance_id))
        return "InstanceId can't be empty.";
    if (body->member_epoch < EPOCH_LEAVE_STATIC)
        return "MemberEpoch is invalid.";
    if (body->member_epoch == EPOCH_LEAVE_STATIC && body->instance_id.size < 0)
        return "InstanceId can't be null.";
    if (told != 0 && told != 3)
        return "ActiveTasks, StandbyTasks and WarmupTasks must be all null or all non-null.";
    if (body->member_epoch != EPOCH_JOIN)
        return body->topology ? "Topology can only be provided when (re-)joining." : NULL;
    if (body->rebalance_timeout_ms < 0)
        return "RebalanceTimeoutMs must be provided in first request.";
    if (body->active_tasks.count > 0 || body->standby_tasks.count > 0 || body->warmup_tasks.count > 0)
        return "ActiveTasks, StandbyTasks and WarmupTasks must be empty when (re-)joining.";
    return body->topology ? NULL : "Topology must be non-null when (re-)joining.";
}

/* The one in the request has the layout of the one in the log. */
static topology_value *told_topology(const beat *body)
{
    _Static_assert(sizeof *body->topology == sizeof(topology_value) &&
                       sizeof *body->topology->subtopologies.items ==
                           sizeof(struct streams_group_topology_value_subtopology) &&
                       sizeof *body->topology->subtopologies.items->state_changelog_topics.items ==
                           sizeof(topology_topic),
                   "another layout");
    return (topology_value *)(void *)body->topology;
}

/* May a member with this topology join? */
static struct refusal check_topology(const struct group *group, const beat *body, struct arena *arena)
{
    topology_value *told = told_topology(body);
    const char *fault = topology_find_fault(told, arena);
    const topology_value *known = group && group->streams ? streams_topology(group->streams) : NULL;
    if (fault)
        return (struct refusal){KE_STREAMS_INVALID_TOPOLOGY, fault};
    /* Who has an older one joins, and is told so. */
    if (known && group->streams->members.count > 0 && told->epoch >= known->epoch &&
        !kept_is(&group->streams->topology, &streams_group_topology_value_message, told))
        return (struct refusal){KE_INVALID_REQUEST, "The topology differs from the group's topology, which "
                                                    "can only be changed while the group is empty."};
    return FINE;
}

static struct refusal check_group(const struct groups *groups, const struct group *group, const beat *body)
{
    const struct streams_member *member =
        group && group->streams ? streams_find(group, body->member_id) : NULL;
    int64_t most = config_int(coordinators_of(groups)->settings->config, "group.streams.max.size");
    struct refusal refusal = FINE;
    refusal.error = static_member_check(group, body, &refusal.why);
    if (refusal.error)
        return refusal;
    if (group && !group->streams && (group->consumer || group->share || !group_is_empty(group)))
        return (struct refusal){KE_GROUP_ID_NOT_FOUND, "The group is not a streams group."};
    if (body->member_epoch != EPOCH_JOIN && (!group || !group->streams))
        return (struct refusal){group_gone_error(body->member_epoch), "The streams group does not exist."};
    if (body->member_epoch != EPOCH_JOIN && !member)
        return (struct refusal){KE_UNKNOWN_MEMBER_ID, "The coordinator is not aware of this member."};
    if (!member && group && group->streams && (int64_t)group->streams->members.count >= most &&
        !static_member_find(group, body->instance_id))
        return (struct refusal){KE_GROUP_MAX_SIZE_REACHED,
                                "The group has reached its maximum size (group.streams.max.size)."};
    return FINE;
}

static struct refusal check_epoch(const struct streams_member *member, int32_t epoch,
                                  const struct task_set *owned)
{
    bool lost_answer = member->epoch != EPOCH_LEAVE_STATIC && epoch == member->previous_epoch &&
                       tasks_within(owned, &member->assigned);
    return epoch == EPOCH_JOIN || epoch == member->epoch || lost_answer
               ? FINE
               : (struct refusal){KE_FENCED_MEMBER_EPOCH,
                                  "The member epoch does not match the one known by the group coordinator. "
                                  "The member must abandon all its tasks and rejoin."};
}

/* Does the topology have these tasks? One that it has lost with a topic may still be on its way back. */
static bool are_known(const struct streams_member *member, const struct named_tasks *tasks, int32_t count)
{
    const struct streams *streams = member->group->streams;
    for (int32_t i = 0; i < count; i++) {
        int32_t part = topology_find(streams_topology(streams), tasks[i].subtopology_id);
        if (part < 0)
            return false;

        for (int32_t p = 0; p < tasks[i].partitions.count; p++) {
            struct group_partition task = task_of(part, tasks[i].partitions.items[p]);
            bool exists = task.index >= 0 && task.index < streams->plan.tasks.items[part];
            if (!exists && !tasks_have(&member->assigned, task) && !tasks_have(&member->revoking, task))
                return false;
        }
    }
    return true;
}

static struct refusal check_tasks(const struct streams_member *member, const beat *body)
{
    bool known = member->group->streams->plan.status != STREAMS_FINE ||
                 (are_known(member, (const void *)body->active_tasks.items, body->active_tasks.count) &&
                  are_known(member, (const void *)body->standby_tasks.items, body->standby_tasks.count) &&
                  are_known(member, (const void *)body->warmup_tasks.items, body->warmup_tasks.count));
    return known ? FINE
                 : (struct refusal){KE_INVALID_REQUEST,
                                    "The member reports a task that the topology does not have."};
}

static bool is_news(struct str known, struct str said)
{
    return said.size >= 0 && !str_eq(known, said);
}

/* Does it say anything of itself that has to be kept? */
static bool tells(const struct streams_member *member, const struct request *request)
{
    const beat *body = request->body;
    const struct streams_group_member_metadata_value *info = streams_info(member);
    return body->topology || body->client_tags.count >= 0 || body->user_endpoint ||
           is_news(info->rack_id, body->rack_id) || is_news(info->process_id, body->process_id) ||
           is_news(info->client_id, request->client_id);
}

/* Is there room for what it says of itself and of the topology? */
static struct refusal check_room(const struct groups *groups, const struct group *group,
                                 const struct request *request)
{
    const beat *body = request->body;
    const struct wire_message *type = &streams_group_heartbeat_request_message;
    const struct streams_member *member =
        group && group->streams ? streams_find(group, body->member_id) : NULL;
    struct refusal refusal = FINE;
    struct buf said = {0};
    if (member && !tells(member, request))
        return FINE;
    wire_encode(type, type->max_version, body, &said, NULL);
    buf_put(&said, request->client_id.data,
            request->client_id.size > 0 ? (size_t)request->client_id.size : 0);
    refusal.error = room_check(groups,
                               &(struct room_need){.request = request,
                                                   .counted = member ? member->counted : 0,
                                                   .record = said.size,
                                                   .bytes = sizeof *member + said.size},
                               &refusal.why);
    buf_free(&said);
    return refusal;
}

/* ---- joining ---- */

static struct group *open_group(struct groups *groups, const beat *body)
{
    struct group *group = group_make(groups, body->group_id);
    if (!group->streams) { /* A classic group that was left by all keeps its offsets. */
        int32_t epoch = group->classic.generation;
        group->epoch_ms = group->classic.since_ms;
        group_put_tombstone(group);
        classic_free(group);
        classic_init(group);
        struct streams *streams = streams_new(group);
        if (epoch > streams->epoch)
            streams->epoch = streams->target_epoch = epoch;
    }
    struct streams *streams = group->streams;
    const topology_value *told = told_topology(body);
    if (streams->members.count > 0)
        return group;
    if (!kept_is(&streams->topology, &streams_group_topology_value_message, told)) {
        streams_set_topology(group, told);
        streams_put_topology(group);
    }
    const struct coordinators *coordinators = coordinators_of(groups);
    int64_t delay =
        group_setting_int(coordinators->settings, body->group_id, "streams.initial.rebalance.delay.ms");
    if (delay > 0 && !timer_is_set(&streams->delay))
        timer_set(coordinators->timers, &streams->delay, env_now(coordinators->env) + delay);
    return group;
}

/* Whether the two differ in what the task assignor reads. */
static bool affects_assignment(const struct streams_group_member_metadata_value *old,
                               const struct streams_group_member_metadata_value *next)
{
    bool same = old->topology_epoch == next->topology_epoch && str_eq(old->rack_id, next->rack_id) &&
                str_eq(old->process_id, next->process_id) &&
                old->client_tags.count == next->client_tags.count;
    for (int32_t i = 0; same && i < old->client_tags.count; i++)
        same = str_eq(old->client_tags.items[i].key, next->client_tags.items[i].key) &&
               str_eq(old->client_tags.items[i].value, next->client_tags.items[i].value);
    return !same;
}

/* What it does not say stays as it was. true: the group has to rebalance. */
static bool update(struct streams_member *member, struct request *request)
{
    const beat *body = request->body;
    struct streams_group_member_metadata_value info =
        member->info.value ? *streams_info(member)
                           : *wire_new(&request->arena, streams_group_member_metadata_value);
    info.client_id = request->client_id.size < 0 ? STR("") : request->client_id;
    info.client_host = arena_printf(&request->arena, "/%s", request->conn ? request->conn->peer : "");
    if (!member->info.value)
        info.instance_id = body->instance_id;
    if (!member->info.value || body->rack_id.size >= 0)
        info.rack_id = body->rack_id;
    if (body->rebalance_timeout_ms >= 0)
        info.rebalance_timeout_ms = body->rebalance_timeout_ms;
    if (body->topology)
        info.topology_epoch = body->topology->epoch;
    if (body->process_id.size >= 0)
        info.process_id = body->process_id;
    _Static_assert(sizeof *body->user_endpoint == sizeof *info.user_endpoint, "another layout");
    if (body->user_endpoint || body->member_epoch == EPOCH_JOIN)
        info.user_endpoint = (void *)body->user_endpoint;
    if (body->client_tags.count >= 0) {
        _Static_assert(sizeof *body->client_tags.items == sizeof *info.client_tags.items, "another layout");
        info.client_tags.items = (void *)body->client_tags.items;
        info.client_tags.count = body->client_tags.count;
    }
    bool is_static = member->info.value && info.instance_id.size > 0;
    bool rebalances = !is_static || affects_assignment(streams_info(member), &info);
    if (!kept_set(&member->info, &streams_group_member_metadata_value_message, &info))
        return false;
    streams_count(member);
    streams_put_info(member);
    return rebalances;
}

/* ---- answers ---- */

/* The partitions that somebody's tasks read, by which users find out whom to ask for a key. */
static void name_partitions(const struct group *group, const struct partition_set *tasks, struct arena *arena,
                            struct streams_group_heartbeat_response_active_partition **out, int32_t *count)
{
    const topology_value *topology = streams_topology(group->streams);
    const struct image *image = coordinators_of(group->groups)->settings->image;
    VEC(struct streams_group_heartbeat_response_active_partition) list = {0};
    for (size_t i = 0, end; i < tasks->list.count; i = end) {
        int32_t part = task_subtopology(tasks->list.items[i]);
        for (end = i; end < tasks->list.count && task_subtopology(tasks->list.items[end]) == part;)
            end++;
        struct str name;
        for (size_t at = 0; topology_next_source(topology, part, &at, &name);) {
            const struct topic *topic = image_topic(image, name);
            struct streams_group_heartbeat_response_active_partition *item = vec_add(&list);
            item->topic = name;
            item->partitions.items = arena_alloc(arena, (end - i) * sizeof(int32_t));
            for (size_t t = i; t < end; t++)
                if (topic && tasks->list.items[t].index < topic->partition_count)
                    item->partitions.items[item->partitions.count++] = tasks->list.items[t].index;
        }
    }
    *out = arena_alloc(arena, (list.count + 1) * sizeof **out);
    if (list.count)
        memcpy(*out, list.items, list.count * sizeof **out);
    *count = (int32_t)list.count;
    vec_free(&list);
}

/* What the threads of one process do together. They have one endpoint, and of each endpoint Kafka 4.3's
 * client keeps only the last that it hears (KAFKA-20782). */
struct place {
    const struct streams_group_member_metadata_value_user_endpoint *endpoint;
    struct partition_set active, standby;
};

static void add_tasks(struct partition_set *set, const struct partition_set *more)
{
    for (size_t i = 0; i < more->list.count; i++)
        vec_push(&set->list, more->list.items[i]);
}

static void find_places(const struct group *group, struct arena *arena, struct map *places)
{
    const struct streams_member *member;
    for (size_t at = 0; map_next(&group->streams->members, &at, &member);) {
        const struct streams_group_member_metadata_value_user_endpoint *endpoint =
            streams_info(member)->user_endpoint;
        if (!endpoint)
            continue;
        struct str key = arena_printf(arena, "%d %.*s", endpoint->port, STR_ARG(endpoint->host));
        struct place *place = map_get_str(places, key);
        if (!place) {
            place = arena_zalloc(arena, sizeof *place);
            place->endpoint = endpoint;
            map_put_str(places, key, place);
        }
        add_tasks(&place->active, &member->assigned.of[TASK_ACTIVE]);
        add_tasks(&place->standby, &member->assigned.of[TASK_STANDBY]);
    }
}

static void tell_endpoints(const struct group *group, struct arena *arena, answer *response)
{
    struct map places = {0};
    struct place *place;
    find_places(group, arena, &places);
    wire_array(arena, &response->partitions_by_user_endpoint,
               streams_group_heartbeat_response_partitions_by_user_endpoint, (int32_t)places.count);
    response->partitions_by_user_endpoint.count = 0;
    for (size_t at = 0; map_next(&places, &at, &place);) {
        struct streams_group_heartbeat_response_partitions_by_user_endpoint *out =
            &response->partitions_by_user_endpoint.items[response->partitions_by_user_endpoint.count++];
        out->user_endpoint.host = place->endpoint->host;
        out->user_endpoint.port = place->endpoint->port;
        pset_sort(&place->active);
        pset_sort(&place->standby);
        _Static_assert(sizeof *out->active_partitions.items == sizeof *out->standby_partitions.items,
                       "another layout");
        name_partitions(group, &place->active, arena, &out->active_partitions.items,
                        &out->active_partitions.count);
        name_partitions(group, &place->standby, arena, (void *)&out->standby_partitions.items,
                        &out->standby_partitions.count);
        pset_free(&place->active);
        pset_free(&place->standby);
    }
    map_free(&places);
}

static void add_status(answer *response, enum streams_status status, const char *why)
{
    response->status.items[response->status.count++] =
        (struct streams_group_heartbeat_response_status){(int8_t)status, str_of(why)};
}

static void tell_status(const struct streams_member *member, struct arena *arena, answer *response)
{
    const struct streams *streams = member->group->streams;
    int32_t own = streams_info(member)->topology_epoch, epoch = streams_topology(streams)->epoch;
    wire_array(arena, &response->status, streams_group_heartbeat_response_status, 5);
    response->status.count = 0;
    if (own < epoch)
        add_status(response, STREAMS_STALE_TOPOLOGY,
                   arena_printf(arena,
                                "The member's topology epoch %d is behind the group's topology epoch %d.",
                                own, epoch)
                       .data);
    if (timer_is_set(&streams->delay))
        add_status(response, STREAMS_ASSIGNMENT_DELAYED,
                   "Task assignment is delayed while members may still join or leave.");
    if (streams->plan.status != STREAMS_FINE)
        add_status(response, streams->plan.status, streams->plan.why);
    if (streams->stopped_by)
        add_status(response, STREAMS_SHUTDOWN_APPLICATION,
                   arena_printf(arena, "Member %s requested a shutdown of the whole application.",
                                streams->stopped_by)
                       .data);
}

/* Nobody should wait for a whole interval for what is done in a moment. Kafka's client stops for ever when it
 * is told less than 0, so a delay that is over, on a node too busy to have seen it, counts as the shortest.
 * And it stops when topics that it reads are missing for twice the interval: whoever makes them needs that
 * time.
 */
static int32_t choose_interval(const struct streams_member *member, bool joins)
{
    const struct group *group = member->group;
    const struct coordinators *coordinators = coordinators_of(group->groups);
    int64_t interval =
        group_setting_int(coordinators->settings, str_of(group->id), "streams.heartbeat.interval.ms");
    int64_t wanted = interval;
    if (group->streams->plan.status == STREAMS_MISSING_SOURCE_TOPICS)
        return (int32_t)interval;
    if (timer_is_set(&group->streams->delay))
        wanted = group->streams->delay.at_ms - env_now(coordinators->env) + 1;
    else if (member->state == STREAMS_WAITING ||
             (joins && group->streams->plan.status == STREAMS_MISSING_INTERNAL_TOPICS))
        wanted = SOON_MS;
    return (int32_t)(wanted < 1 ? 1 : wanted < interval ? wanted : interval);
}

static answer *tell(const struct streams_member *member, struct request *request)
{
    const struct settings *settings = coordinators_of(member->group->groups)->settings;
    const struct streams *streams = member->group->streams;
    const beat *body = request->body;
    struct arena *arena = &request->arena;
    answer *response = wire_new(arena, streams_group_heartbeat_response);
    bool joins = body->member_epoch == EPOCH_JOIN;
    response->member_id = str_of(member->id);
    response->member_epoch = member->epoch;
    response->heartbeat_interval_ms = choose_interval(member, joins);
    response->task_offset_interval_ms =
        (int32_t)group_setting_int(settings, body->group_id, "streams.task.offset.interval.ms");
    response->acceptable_recovery_lag =
        group_setting_int(settings, body->group_id, "streams.acceptable.recovery.lag");
    response->topology_description_required = request->version >= 1 && description_request(member);
    if (joins || !member->confirmed) {
        const topology_value *topology = streams_topology(streams);
        TASKS_WRITE(&member->assigned.of[TASK_ACTIVE], topology, arena, response->active_tasks);
        TASKS_WRITE(&member->assigned.of[TASK_STANDBY], topology, arena, response->standby_tasks);
        TASKS_WRITE(&member->assigned.of[TASK_WARMUP], topology, arena, response->warmup_tasks);
    }
    if (body->endpoint_information_epoch != streams->endpoint_epoch)
        tell_endpoints(member->group, arena, response);
    response->endpoint_information_epoch = streams->endpoint_epoch;
    tell_status(member, arena, response);
    /* Clients of version 0 do not know this status. */
    const char *missing_tags = request->version >= 1 ? streams_missing_tags(member, arena) : NULL;
    if (missing_tags)
        add_status(response, STREAMS_MISSING_CLIENT_TAGS, missing_tags);
    return response;
}

/* ---- the heartbeat ---- */

static void stop_application(struct group *group, struct str member_id)
{
    if (group->streams->stopped_by)
        return;
    group->streams->stopped_by = mem_copy_str(member_id);
    log_event(coordinators_of(group->groups)->logger, LOG_INFO, "group",
              "a streams group member requested a shutdown of the application", "group=\"%s\" member=%s",
              group->id, group->streams->stopped_by);
}

static answer *leave(struct streams_member *member, struct request *request)
{
    const beat *body = request->body;
    answer *response = wire_new(&request->arena, streams_group_heartbeat_response);
    response->member_id = body->member_id;
    response->member_epoch = body->member_epoch;
    response->status.count = 0;
    if (body->shutdown_application)
        stop_application(member->group, body->member_id);
    if (body->member_epoch == EPOCH_LEAVE_STATIC)
        static_member_leave(member);
    else
        streams_remove(member, "a member left");
    return response;
}

static answer *stay(struct group *group, struct streams_member *member, const struct task_set *owned,
                    struct request *request)
{
    const beat *body = request->body;
    struct streams_member *replaced = member ? NULL : static_member_find(group, body->instance_id);
    if (replaced)
        member = static_member_replace(replaced, body->member_id);
    bool is_new = !member, told = body->active_tasks.count >= 0;
    if (is_new)
        member = streams_add(group, body->member_id);
    if (body->member_epoch == EPOCH_JOIN) { /* It has nothing, whatever it had. */
        task_holders_remove(member);
        tasks_free(&member->assigned);
        tasks_free(&member->revoking);
        member->epoch = member->previous_epoch = 0;
        member->state = STREAMS_STABLE;
        member->confirmed = false;
    }
    bool had_endpoint = !is_new && streams_info(member)->user_endpoint;
    bool changed = update(member, request);
    task_offsets_store(member, body);
    if (body->member_epoch == EPOCH_JOIN) /* The others hear of it, also if it gets no task. */
        group->streams->endpoint_epoch += had_endpoint || streams_info(member)->user_endpoint;
    if (changed)
        group_note_rebalance(group, "%s member=%s client=%.*s",
                             is_new ? "a member joined" : "a member changed its metadata", member->id,
                             STR_ARG(request->client_id));
    streams_retarget(group, changed);
    streams_reconcile(member, told ? owned : NULL);
    if (told)
        member->confirmed = tasks_equal(owned, &member->assigned);
    streams_heard(member);
    if (body->shutdown_application)
        stop_application(group, body->member_id);
    return tell(member, request);
}

static answer *refuse(struct request *request, struct refusal refusal)
{
    answer *response = wire_new(&request->arena, streams_group_heartbeat_response);
    response->error_code = refusal.error;
    response->error_message = str_of(refusal.why);
    return response;
}

/* As in consumer_heartbeat.c: who has nothing new to tell needs nothing written. */
static bool goes_on(const struct streams_member *member, const beat *body)
{
    return member && member->confirmed && body->member_epoch > 0 && body->member_epoch == member->epoch &&
           body->active_tasks.count < 0 && !body->topology && body->process_id.size < 0 &&
           !body->shutdown_application;
}

answer *streams_heartbeat(struct groups *groups, struct request *request, struct group **opened)
{
    const beat *body = request->body;
    struct group *group = group_find(groups, body->group_id);
    const char *fault = find_unsupported(body);
    fault = fault ? fault : find_fault(body);
    struct refusal refusal = fault ? (struct refusal){KE_INVALID_REQUEST, fault} : FINE;
    *opened = NULL;
    if (!refusal.error && !coordinator_writable(groups->shard)) {
        struct streams_member *member = group && group->streams ? streams_find(group, body->member_id) : NULL;
        mark_reached("groups", "a streams heartbeat reaches a coordinator that cannot write");
        if (goes_on(member, body)) {
            streams_heard(member);
            task_offsets_store(member, body);
            return tell(member, request);
        }
        refusal = (struct refusal){KE_COORDINATOR_NOT_AVAILABLE,
                                   "The group's __consumer_offsets partition has too few in-sync replicas."};
    }
    if (!refusal.error)
        refusal = check_group(groups, group, body);
    if (!refusal.error && body->topology)
        refusal = check_topology(group, body, &request->arena);
    if (!refusal.error && body->member_epoch >= EPOCH_JOIN)
        refusal = check_room(groups, group, request);
    if (refusal.error)
        return refuse(request, refusal);
    if (body->member_epoch == EPOCH_JOIN)
        group = open_group(groups, body);
    struct streams_member *member = streams_find(group, body->member_id);
    if (body->member_epoch < EPOCH_JOIN) {
        *opened = group;
        return leave(member, request);
    }
    struct task_set owned = {0};
    const topology_value *topology = streams_topology(group->streams);
    TASKS_READ(&owned.of[TASK_ACTIVE], topology, body->active_tasks);
    TASKS_READ(&owned.of[TASK_STANDBY], topology, body->standby_tasks);
    TASKS_READ(&owned.of[TASK_WARMUP], topology, body->warmup_tasks);
    if (member)
        refusal = check_epoch(member, body->member_epoch, &owned);
    if (member && !refusal.error)
        refusal = check_tasks(member, body);
    if (!refusal.error)
        *opened = group;
    answer *response = refusal.error ? refuse(request, refusal) : stay(group, member, &owned, request);
    tasks_free(&owned);
    return response;
}
