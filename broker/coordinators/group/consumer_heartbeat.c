/* consumer_heartbeat.c - ConsumerGroupHeartbeat: joining, staying and leaving; see consumer.h. */
#include "broker/coordinators/group/consumer.h"

#include "broker/coordinators/group/group.h"
#include "common/marks.h"

#include <stdlib.h>

typedef struct consumer_group_heartbeat_request beat;

struct refusal {
    int16_t error;
    const char *why;
};

static const struct refusal FINE = {KE_NONE, NULL};

/* May members ask for it? */
static bool has_assignor(const struct config *config, struct str name)
{
    const char *at = config_text(config, "group.consumer.assignors");
    for (struct str one; list_next(&at, &one);)
        if (str_eq(one, name))
            return true;
    return false;
}

static struct refusal check(const struct request *request, const struct config *config)
{
    const beat *body = request->body;
    bool joins = body->member_epoch == EPOCH_JOIN;
    /* Since version 1 a member names itself. */
    if (id_is_blank(body->member_id) &&
        (request->version >= 1 || body->member_epoch > 0 || body->member_epoch == EPOCH_LEAVE))
        return (struct refusal){KE_INVALID_REQUEST, "MemberId can't be empty."};
    if (id_is_blank(body->group_id))
        return (struct refusal){KE_INVALID_REQUEST, "GroupId can't be empty."};
    if (id_is_blank(body->instance_id))
        return (struct refusal){KE_INVALID_REQUEST, "InstanceId can't be empty."};
    if (id_is_blank(body->rack_id))
        return (struct refusal){KE_INVALID_REQUEST, "RackId can't be empty."};
    if (body->member_epoch < EPOCH_LEAVE_STATIC)
        return (struct refusal){KE_INVALID_REQUEST, "MemberEpoch is invalid."};
    if (body->member_epoch == EPOCH_LEAVE_STATIC && body->instance_id.size < 0)
        return (struct refusal){KE_INVALID_REQUEST, "InstanceId can't be null."};
    if (joins && body->rebalance_timeout_ms < 0)
        return (struct refusal){KE_INVALID_REQUEST, "RebalanceTimeoutMs must be provided in first request."};
    if (joins && body->topic_partitions.count != 0)
        return (struct refusal){KE_INVALID_REQUEST, "TopicPartitions must be empty when (re-)joining."};
    /* An empty list is a subscription too: who matches patterns himself may not know any topic yet. */
    if (joins && body->subscribed_topic_names.count < 0 && body->subscribed_topic_regex.size < 0)
        return (struct refusal){
            KE_INVALID_REQUEST,
            "Either SubscribedTopicNames or SubscribedTopicRegex must be set in first request."};
    if (body->server_assignor.size >= 0 && !has_assignor(config, body->server_assignor))
        return (struct refusal){
            KE_UNSUPPORTED_ASSIGNOR,
            "ServerAssignor is not supported. It must be listed in the broker's group.consumer.assignors."};
    return FINE;
}

/* ---- what the member says of itself ---- */

static bool set_text(char **text, struct str value)
{
    if (value.size < 0 || (*text && str_is(value, *text)))
        return false;
    mem_free(*text);
    *text = mem_copy_str(value);
    return true;
}

/* An empty pattern ends the subscription by one. */
static bool set_regex(struct consumer_member *member, struct str regex, struct match *match)
{
    if (regex.size < 0 || (member->regex ? str_is(regex, member->regex) : regex.size == 0)) {
        match_drop(match);
        return false;
    }
    mem_free(member->regex);
    match_drop(member->match);
    member->regex = regex.size ? mem_copy_str(regex) : NULL;
    member->match = match;
    return true;
}

/* true: it reads other topics than before. */
static bool update(struct consumer_member *member, const struct request *request, struct match *match)
{
    const beat *body = request->body;
    struct buf host = {0};
    buf_printf(&host, "/%s", request->conn ? request->conn->peer : "");
    bool told = set_text(&member->rack, body->rack_id);
    told |= set_text(&member->assignor, body->server_assignor);
    told |= set_text(&member->client_id, request->client_id.size < 0 ? STR("") : request->client_id);
    told |= set_text(&member->client_host, (struct str){(char *)host.data, (int32_t)host.size});
    buf_free(&host);
    struct str user = request_user(request);
    bool known = member->user && str_is(user, member->user) &&
                 user_groups_eq(member->user_groups, request_groups(request));
    set_text(&member->user, user);
    if (!known)
        user_groups_set(&member->user_groups, request_groups(request));
    if (body->rebalance_timeout_ms >= 0 && member->rebalance_ms != body->rebalance_timeout_ms) {
        member->rebalance_ms = body->rebalance_timeout_ms;
        told = true;
    }
    bool reads =
        consumer_set_names(member, body->subscribed_topic_names.items, body->subscribed_topic_names.count);
    reads |= set_regex(member, body->subscribed_topic_regex, match);
    if (told || reads) {
        consumer_count(member);
        consumer_put_subscription(member);
    }
    if (reads || (!known && member->match)) /* Another one may see other topics. */
        reads |= consumer_resolve(member);
    return reads;
}

/* ---- which member it is ---- */

static int16_t find_static(struct group *group, const beat *body, struct consumer_member **member)
{
    struct consumer_member *known = map_get_str(&group->consumer->instances, body->instance_id);
    const struct consumer_member *same = consumer_find(group, body->member_id);
    if (same && same != known) /* A process has one instance id for life. */
        return KE_INVALID_REQUEST;
    if (body->member_epoch != EPOCH_JOIN) {
        *member = known;
        return !known                               ? KE_UNKNOWN_MEMBER_ID
               : str_is(body->member_id, known->id) ? KE_NONE
                                                    : KE_FENCED_INSTANCE_ID;
    }
    if (known && known->epoch != EPOCH_LEAVE_STATIC && !str_is(body->member_id, known->id) &&
        !known->classic_session_ms)
        return KE_UNRELEASED_INSTANCE_ID;
    *member = known;
    return KE_NONE;
}

static struct refusal check_epoch(const struct consumer_member *member, int32_t epoch,
                                  const struct partition_set *owned)
{
    if (epoch == EPOCH_JOIN || epoch == member->epoch)
        return FINE;
    struct partition_set others = {0};
    pset_split(owned, &member->assigned, NULL, &others);
    /* A static member that has left, with an epoch below all others, does not come back by itself. */
    bool lost_answer = epoch < member->epoch && epoch == member->previous_epoch && others.list.count == 0;
    pset_free(&others);
    return lost_answer
               ? FINE
               : (struct refusal){KE_FENCED_MEMBER_EPOCH,
                                  "The member epoch does not match the one known by the group coordinator. "
                                  "The member must abandon all its partitions and rejoin."};
}

/* ---- leaving ---- */

static struct refusal leave(struct group *group, const beat *body)
{
    struct consumer_member *member = NULL;
    int16_t error = KE_NONE;
    if (body->instance_id.size >= 0)
        error = find_static(group, body, &member);
    else if (!(member = consumer_find(group, body->member_id)))
        error = KE_UNKNOWN_MEMBER_ID;
    if (error)
        return (struct refusal){error, "The coordinator is not aware of this member."};
    if (body->member_epoch == EPOCH_LEAVE_STATIC) { /* It will be back before its session is over. */
        struct partition_set kept = {0}, none = {0};
        pset_copy(&kept, &member->assigned);
        consumer_set_owned(member, &kept, &none);
        member->state = MEMBER_STABLE;
        member->previous_epoch = member->epoch;
        member->epoch = EPOCH_LEAVE_STATIC;
        consumer_set_deadline(member);
        consumer_put_current(member);
        return FINE;
    }
    group_note_rebalance(group, "a member left member=%s client=%s", member->id, member->client_id);
    consumer_remove(member);
    consumer_after_leave(group);
    return FINE;
}

/* ---- the heartbeat ---- */

static void refuse(struct request *request, struct refusal refusal)
{
    struct consumer_group_heartbeat_response *response =
        wire_new(&request->arena, consumer_group_heartbeat_response);
    response->error_code = refusal.error;
    response->error_message = str_of(refusal.why);
    request_reply(request, response);
}

/* Asked before a classic group changes over: it must not do that for somebody who is turned away. */
static bool is_full(const struct group *group, const beat *body)
{
    int64_t max = config_int(coordinators_of(group->groups)->settings->config, "group.consumer.max.size");
    const struct map *instances = group->consumer ? &group->consumer->instances : &group->classic.instances;
    if (body->instance_id.size >= 0 && map_get_str(instances, body->instance_id))
        return false;     /* It takes the place of one that is in. */
    if (!group->consumer) /* A larger one cannot change over at all. */
        return classic_size(group) == max;
    return consumer_is_full(group) && !consumer_find(group, body->member_id);
}

/* Is there room for what it says of itself? */
static struct refusal check_room(const struct groups *groups, const struct group *group,
                                 const struct request *request)
{
    const beat *body = request->body;
    const struct consumer_member *member =
        group && group->consumer ? consumer_find(group, body->member_id) : NULL;
    struct refusal refusal = FINE;
    bool told = body->subscribed_topic_names.count >= 0;
    size_t record, names = room_of_names(body->subscribed_topic_names.items,
                                         body->subscribed_topic_names.count, &record);
    size_t texts = room_of_news(member ? member->rack : NULL, body->rack_id) +
                   room_of_news(member ? member->client_id : NULL, request->client_id) +
                   room_of_news(member ? member->regex : NULL, body->subscribed_topic_regex) +
                   (member ? 0 : 2 * room_of_news(NULL, body->instance_id)) +
                   (member ? 0 : 2 * room_of_news(NULL, body->member_id));
    size_t rest = member ? member->counted - (told ? names_room(&member->names) : 0) : sizeof *member;
    if (!member || told || texts)
        refusal.error = room_check(groups,
                                   &(struct room_need){.request = request,
                                                       .counted = member ? member->counted : 0,
                                                       .record = record + texts,
                                                       .bytes = rest + names + texts},
                                   &refusal.why);
    return refusal;
}

static void answer(struct consumer_member *member, struct request *request, bool full)
{
    struct group *group = member->group;
    struct consumer_group_heartbeat_response *response =
        wire_new(&request->arena, consumer_group_heartbeat_response);
    response->member_id = str_of(member->id);
    response->member_epoch = member->epoch;
    response->heartbeat_interval_ms =
        group_beat_ms(group, "consumer.heartbeat.interval.ms", &group->consumer->delay);
    if (full || !member->confirmed) {
        response->assignment = wire_new(&request->arena, consumer_group_heartbeat_response_assignment);
        PSET_WRITE(&member->assigned, &request->arena, response->assignment->topic_partitions);
    }
    coordinator_reply(group->groups->shard, request, response);
}

static void stay(struct group *group, struct consumer_member *member, struct request *request,
                 struct match *match)
{
    const beat *body = request->body;
    struct partition_set owned = {0};
    bool told = body->topic_partitions.count >= 0, is_new = !member;
    PSET_READ(&owned, body->topic_partitions);
    if (member) {
        struct refusal refusal = check_epoch(member, body->member_epoch, &owned);
        if (refusal.error) {
            match_drop(match);
            pset_free(&owned);
            refuse(request, refusal);
            return;
        }
    } else {
        member = consumer_add_as(group, body->member_id, body->instance_id);
    }
    if (body->member_epoch == EPOCH_JOIN) { /* It has nothing, whatever it had. */
        struct partition_set none = {0}, nothing = {0};
        consumer_set_owned(member, &none, &nothing);
        member->epoch = member->previous_epoch = 0;
        member->state = MEMBER_STABLE;
        member->confirmed = false;
    }
    bool changed = update(member, request, match);
    if (changed)
        group_note_rebalance(group, "%s member=%s client=%s",
                             is_new ? "a member joined" : "a member changed its subscription", member->id,
                             member->client_id);
    consumer_retarget(group, changed || is_new);
    /* What he has may happen to be the new assignment, while he is still on his way to the one before. */
    bool under_way = told && !pset_equal(&owned, &member->assigned);
    consumer_reconcile(member, told ? &owned : NULL);
    if (told)
        member->confirmed = pset_equal(&owned, &member->assigned);
    consumer_heard(member);
    bool full = under_way || body->member_epoch == EPOCH_JOIN ||
                (body->rebalance_timeout_ms >= 0 && told &&
                 (body->subscribed_topic_names.count >= 0 || body->subscribed_topic_regex.size >= 0));
    pset_free(&owned);
    answer(member, request, full);
}

/*
 * Nothing can be written while too few replicas of the group's log are in sync. Who has nothing new to tell
 * needs nothing written. If he were refused, he would look for another coordinator ten times a second.
 */
static bool goes_on(const struct groups *groups, struct request *request)
{
    const beat *body = request->body;
    const struct group *group = group_find(groups, body->group_id);
    struct consumer_member *member = group && group->consumer ? consumer_find(group, body->member_id) : NULL;
    if (!member || body->member_epoch <= 0 || body->member_epoch != member->epoch ||
        body->topic_partitions.count >= 0 || body->subscribed_topic_names.count >= 0 ||
        body->subscribed_topic_regex.size >= 0)
        return false;
    struct consumer_group_heartbeat_response *response =
        wire_new(&request->arena, consumer_group_heartbeat_response);
    response->member_id = body->member_id;
    response->member_epoch = body->member_epoch;
    response->heartbeat_interval_ms =
        group_beat_ms(group, "consumer.heartbeat.interval.ms", &group->consumer->delay);
    consumer_heard(member);
    request_reply(request, response);
    return true;
}

static struct refusal not_found(const struct groups *groups, const beat *body)
{
    const struct group *group = group_find(groups, body->group_id);
    if (group && body->member_epoch > 0 && body->instance_id.size >= 0 &&
        map_get_str(&group->classic.instances, body->instance_id))
        return (struct refusal){
            KE_FENCED_INSTANCE_ID,
            "The static member was fenced by another member with the same group.instance.id."};
    bool is_other_type = group && (group->share || group->streams);
    return (struct refusal){is_other_type ? KE_GROUP_ID_NOT_FOUND : group_gone_error(body->member_epoch),
                            "The group does not exist or is not a consumer group."};
}

static struct group *open_group(struct groups *groups, const beat *body)
{
    struct group *group = group_find(groups, body->group_id);
    if (!group && body->member_epoch == EPOCH_JOIN)
        group = group_make(groups, body->group_id);
    if (!group || group->share || group->streams || (!group->consumer && body->member_epoch != EPOCH_JOIN))
        return NULL;
    return consumer_make(group) || migrate_forward(group) ? group : NULL;
}

void consumer_heartbeat(struct groups *groups, struct request *request)
{
    beat *body = request->body;
    struct refusal refusal = check(request, coordinators_of(groups)->settings->config);
    struct match *match = NULL;
    struct buf why = {0};
    if (!refusal.error && !coordinator_writable(groups->shard)) {
        mark_reached("groups", "a consumer heartbeat reaches a coordinator that cannot write");
        if (goes_on(groups, request))
            return;
        refusal = (struct refusal){KE_COORDINATOR_NOT_AVAILABLE,
                                   "The group's __consumer_offsets partition has too few in-sync replicas."};
    }
    if (!refusal.error && body->subscribed_topic_regex.size > 0 &&
        !(match = match_take(coordinators_of(groups), body->subscribed_topic_regex, &why)))
        refusal = (struct refusal){KE_INVALID_REGULAR_EXPRESSION,
                                   arena_printf(&request->arena, "SubscribedTopicRegex is invalid: %.*s.",
                                                (int)why.size, (char *)why.data)
                                       .data};
    buf_free(&why);
    struct group *group = refusal.error ? NULL : group_find(groups, body->group_id);
    struct consumer_member *member = NULL;
    if (group && body->member_epoch == EPOCH_JOIN && is_full(group, body))
        refusal = (struct refusal){KE_GROUP_MAX_SIZE_REACHED,
                                   "The group has reached its maximum size (group.consumer.max.size)."};
    if (!refusal.error && body->member_epoch >= 0)
        refusal = check_room(groups, group, request);
    group = refusal.error ? NULL : open_group(groups, body);
    if (!refusal.error && !group)
        refusal = not_found(groups, body);
    if (!refusal.error && body->member_epoch < 0) {
        refusal = leave(group, body);
        if (!refusal.error) {
            struct consumer_group_heartbeat_response *response =
                wire_new(&request->arena, consumer_group_heartbeat_response);
            response->member_id = body->member_id;
            response->member_epoch = body->member_epoch;
            match_drop(match);
            coordinator_reply(groups->shard, request, response);
            return;
        }
    } else if (!refusal.error) {
        if (str_empty(body->member_id)) /* Before version 1 the coordinator gave ids. */
            body->member_id = group_make_id(groups, &request->arena);
        if (body->instance_id.size >= 0)
            refusal.error = find_static(group, body, &member);
        else if (!(member = consumer_find(group, body->member_id)) && body->member_epoch != EPOCH_JOIN)
            refusal.error = KE_UNKNOWN_MEMBER_ID;
        if (!refusal.error) {
            if (member && !str_is(body->member_id, member->id))
                member = consumer_succeed(member, body->member_id, body->server_assignor,
                                          body->subscribed_topic_names.count >= 0);
            stay(group, member, request, match);
            return;
        }
    }
    match_drop(match);
    if (group)
        group_drop_if_new(group);
    refuse(request, refusal);
}
