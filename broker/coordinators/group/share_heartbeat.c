/* share_heartbeat.c - ShareGroupHeartbeat: joining, staying and leaving; see share_group.h. */
#include "broker/coordinators/group/group.h"

#include "common/marks.h"

/* So long a member that joins waits for the ledgers of what it wants to read. */
enum { LEDGERS_MS = 3000 };

typedef struct share_group_heartbeat_request beat;

static void refuse(struct request *request, int16_t error, const char *why)
{
    struct share_group_heartbeat_response *response =
        wire_new(&request->arena, share_group_heartbeat_response);
    response->error_code = error;
    response->error_message = str_of(why);
    request_reply(request, response);
}

static const char *find_fault(const beat *body)
{
    if (id_is_blank(body->member_id))
        return "MemberId can't be empty.";
    if (id_is_blank(body->group_id))
        return "GroupId can't be empty.";
    if (id_is_blank(body->rack_id))
        return "RackId can't be empty.";
    if (body->member_epoch == EPOCH_JOIN && body->subscribed_topic_names.count <= 0)
        return "SubscribedTopicNames must be set in first request.";
    return body->member_epoch < EPOCH_LEAVE ? "MemberEpoch is invalid." : NULL;
}

/* ---- answers, now or when there are ledgers ---- */

static void answer(struct share_member *member, struct request *request)
{
    struct group *group = member->group;
    const beat *body = request->body;
    struct share_group_heartbeat_response *response =
        wire_new(&request->arena, share_group_heartbeat_response);
    share_member_advance(member);
    response->member_id = str_of(member->id);
    response->member_epoch = member->epoch;
    response->heartbeat_interval_ms =
        group_beat_ms(group, "share.heartbeat.interval.ms", &group->share->delay);
    /* Whoever comes with another epoch has not heard yet what belongs to this one. */
    if (body->member_epoch != member->epoch || body->subscribed_topic_names.count >= 0) {
        response->assignment = wire_new(&request->arena, share_group_heartbeat_response_assignment);
        PSET_WRITE(&member->assigned, &request->arena, response->assignment->topic_partitions);
    }
    coordinator_reply(group->groups->shard, request, response);
}

struct caller {       /* In the request's arena. */
    struct list link; /* First. */
    struct request *request;
    struct group *group;
};

static void end_call(struct caller *caller, bool lost)
{
    struct request *request = caller->request;
    struct share_member *member = share_member_find(caller->group, ((const beat *)request->body)->member_id);
    list_unlink(&caller->link);
    timer_cancel(coordinators_of(caller->group->groups)->timers, &request->timer);
    mark_if(lost, "share-groups", "a coordinator unloads while a share heartbeat waits");
    if (lost)
        refuse(request, KE_NOT_COORDINATOR, NULL);
    else if (member)
        answer(member, request);
    else
        refuse(request, KE_UNKNOWN_MEMBER_ID, "The member left the group while the request was in progress.");
}

static void on_long_enough(struct timer *timer)
{
    end_call(container_of(timer, struct request, timer)->context, false);
}

void share_group_answer_callers(struct group *group, bool lost)
{
    list_each_safe(&group->share->callers, link)
        end_call((struct caller *)(void *)link, lost);
}

static void wait_for_ledgers(struct group *group, struct request *request)
{
    const struct coordinators *coordinators = coordinators_of(group->groups);
    struct caller *caller = arena_zalloc(&request->arena, sizeof *caller);
    *caller = (struct caller){.request = request, .group = group};
    list_push(&group->share->callers, &caller->link);
    request->context = caller;
    request->timer.fire = on_long_enough;
    timer_set(coordinators->timers, &request->timer, env_now(coordinators->env) + LEDGERS_MS);

    /* Otherwise its records would join the next batch, which may be of a transaction that aborts. */
    coordinator_write(group->groups->shard);
}

/* ---- the heartbeat ---- */

static void stay(struct group *group, struct share_member *member, struct request *request)
{
    const beat *body = request->body;
    char *client_id = NULL, *client_host = NULL;
    bool is_new = !member;
    if (is_new)
        member = share_member_add(group, body->member_id);
    group_name_client(request, &client_id, &client_host);
    bool changed =
        names_set(&member->names, body->subscribed_topic_names.items, body->subscribed_topic_names.count);
    /* The log may have told of a member only what it was given. */
    bool told = !member->client_id || changed || strcmp(member->client_id, client_id) != 0 ||
                strcmp(member->client_host, client_host) != 0 ||
                (body->rack_id.size >= 0 && !(member->rack && str_is(body->rack_id, member->rack)));
    mem_free(member->client_id);
    mem_free(member->client_host);
    member->client_id = client_id;
    member->client_host = client_host;
    if (body->rack_id.size >= 0) {
        mem_free(member->rack);
        member->rack = mem_copy_str(body->rack_id);
    }
    if (told) {
        share_member_count(member);
        share_put_member(member);
    }
    if (changed) {
        share_member_subscribed(member);
        group_note_rebalance(group, "%s member=%s client=%s",
                             is_new ? "a member joined" : "a member changed its subscription", member->id,
                             member->client_id);
    }
    share_member_heard(member);
    bool waits = share_group_begin_ledgers(group) && (is_new || changed);
    share_group_retarget(group, is_new || changed);
    if (waits && member->target.list.count == 0)
        wait_for_ledgers(group, request);
    else
        answer(member, request);
}

static void leave(struct share_member *member, struct request *request)
{
    const beat *body = request->body;
    struct shard *shard = member->group->groups->shard;
    struct share_group_heartbeat_response *response =
        wire_new(&request->arena, share_group_heartbeat_response);
    response->member_id = body->member_id;
    response->member_epoch = body->member_epoch;
    share_member_remove(member, "a member left");
    coordinator_reply(shard, request, response);
}

/* As in consumer_heartbeat.c: who has nothing new to tell needs nothing written. */
static void go_on(struct share_member *member, struct request *request)
{
    struct share_group_heartbeat_response *response =
        wire_new(&request->arena, share_group_heartbeat_response);
    response->member_id = str_of(member->id);
    response->member_epoch = member->epoch;
    response->heartbeat_interval_ms =
        group_beat_ms(member->group, "share.heartbeat.interval.ms", &member->group->share->delay);
    share_member_heard(member);
    request_reply(request, response);
}

static bool is_fenced(const struct share_member *member, int32_t epoch)
{
    return epoch > EPOCH_JOIN && epoch != member->epoch && epoch != member->previous_epoch;
}

/* Is there room for what it says of itself? */
static int16_t check_room(const struct groups *groups, const struct share_member *member,
                          const struct request *request, const char **why)
{
    const beat *body = request->body;
    bool told = body->subscribed_topic_names.count >= 0;
    size_t record, names = room_of_names(body->subscribed_topic_names.items,
                                         body->subscribed_topic_names.count, &record);
    size_t texts = room_of_news(member ? member->rack : NULL, body->rack_id) +
                   room_of_news(member ? member->client_id : NULL, request->client_id);
    if (body->member_epoch == EPOCH_LEAVE || (member && !told && !texts))
        return KE_NONE;
    size_t rest = member ? member->counted - (told ? names_room(&member->names) : 0) : sizeof *member;
    return room_check(groups,
                      &(struct room_need){.request = request,
                                          .counted = member ? member->counted : 0,
                                          .record = record + texts,
                                          .bytes = rest + names + texts},
                      why);
}

void share_heartbeat(struct groups *groups, struct request *request)
{
    const beat *body = request->body;
    const char *fault = find_fault(body);
    struct group *group = fault ? NULL : group_find(groups, body->group_id);
    struct share_member *member = group && group->share ? share_member_find(group, body->member_id) : NULL;
    int64_t most = config_int(coordinators_of(groups)->settings->config, "group.share.max.size");
    bool joins = body->member_epoch == EPOCH_JOIN;
    int16_t error;
    mark_if(!fault && !coordinator_writable(groups->shard), "share-groups",
            "a share heartbeat reaches a coordinator that cannot write");
    if (fault)
        refuse(request, KE_INVALID_REQUEST, fault);
    else if (!coordinator_writable(groups->shard) && member && !joins &&
             body->member_epoch == member->epoch && body->subscribed_topic_names.count < 0)
        go_on(member, request);
    else if (!coordinator_writable(groups->shard))
        refuse(request, KE_COORDINATOR_NOT_AVAILABLE,
               "The group's __consumer_offsets partition has too few in-sync replicas.");
    else if (group ? !group->share : !joins)
        refuse(request, group ? KE_GROUP_ID_NOT_FOUND : group_gone_error(body->member_epoch),
               "The group does not exist or is not a share group.");
    else if (!member && !joins)
        refuse(request, KE_UNKNOWN_MEMBER_ID, "The coordinator is not aware of this member.");
    else if (!member && group && (int64_t)group->share->members.count >= most)
        refuse(request, KE_GROUP_MAX_SIZE_REACHED,
               "The group has reached its maximum size (group.share.max.size).");
    else if (member && is_fenced(member, body->member_epoch))
        refuse(request, KE_FENCED_MEMBER_EPOCH,
               "The member epoch does not match the one known by the group coordinator. The member must "
               "abandon all its partitions and rejoin.");
    else if ((error = check_room(groups, member, request, &fault)))
        refuse(request, error, fault);
    else if (body->member_epoch == EPOCH_LEAVE)
        leave(member, request);
    else {
        if (!group) {
            group = group_make(groups, body->group_id);
            share_group_make(group);
            group->share->epoch = EPOCH_NEW_GROUP;
            share_put_epoch(group);
        }
        stay(group, member, request);
    }
}
