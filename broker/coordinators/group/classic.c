/* classic.c - the classic rebalance protocol: phases and requests; see classic.h. */
#include "broker/coordinators/group/classic_parts.h"
#include "common/marks.h"
#include "common/utf8.h"

enum { NEW_MEMBER_MS = 5 * 60 * 1000 }; /* How long the first join of a member may wait. */

/* ---- phases ---- */

static bool all_joined(const struct group *group)
{
    struct classic_member *member;
    for (size_t at = 0; map_next(&group->classic.members, &at, &member);)
        if (!member->join)
            return false;
    return true;
}

static int32_t longest_rebalance(const struct group *group)
{
    struct classic_member *member;
    int32_t longest = 0;
    for (size_t at = 0; map_next(&group->classic.members, &at, &member);)
        longest = member->rebalance_ms > longest ? member->rebalance_ms : longest;
    return longest;
}

/* The leader must be one who came. false: nobody did. */
static bool elect_leader(struct group *group)
{
    struct classic *classic = &group->classic;
    struct classic_member *member;
    if (classic->leader && classic->leader->join)
        return true;
    for (size_t at = 0; map_next(&classic->members, &at, &member);)
        if (member->join) {
            classic->leader = member;
            return true;
        }
    return false;
}

static void complete_join(struct group *group)
{
    struct classic *classic = &group->classic;
    struct classic_member *member;
    timer_cancel(timers_of(group), &classic->phase);
    for (size_t at = 0; map_next(&classic->members, &at, &member);)
        if (!member->join && !member->instance_id && !member->pending)
            classic_remove(member, KE_UNKNOWN_MEMBER_ID);
    bool empty = classic_size(group) == 0;
    if (!empty && !elect_leader(group)) { /* Static members alone, and none is back yet. */
        enum { LEAST_MS = 100 }; /* However little time they ask for, the node has other things to do. */
        int32_t ms = longest_rebalance(group);
        timer_set(timers_of(group), &classic->phase, group_now(group) + (ms > LEAST_MS ? ms : LEAST_MS));
        return;
    }
    const char *chosen = empty ? NULL : classic_choose(group);
    mem_free(classic->protocol);
    classic->protocol = chosen ? mem_copy_text(chosen, strlen(chosen)) : NULL;
    classic->generation = epoch_after(classic->generation);
    classic->first_phase = false;
    if (empty) {
        classic_enter(group, CLASSIC_EMPTY);
        classic_record(group);
        coordinator_write(group->groups->shard);
        return;
    }
    classic_enter(group, CLASSIC_COMPLETING);
    for (size_t at = 0; map_next(&classic->members, &at, &member);) {
        if (member->pending)
            continue;
        member->synced = false;
        member->is_new = false;
        if (member->join)
            classic_heard(member);
        classic_answer_join(member, KE_NONE);
    }
    timer_set(timers_of(group), &classic->phase, group_now(group) + longest_rebalance(group));
}

static void complete_if_all_joined(struct group *group)
{
    if (group->classic.state == CLASSIC_PREPARING && !group->classic.first_phase && all_joined(group))
        complete_join(group);
}

/* `because` NULL: the reason has been noted already. */
static void prepare(struct group *group, const char *reason, const struct classic_member *because)
{
    struct classic *classic = &group->classic;
    struct classic_member *member;
    if (classic->state == CLASSIC_PREPARING) {
        complete_if_all_joined(group);
        return;
    }
    if (because)
        group_note_rebalance(group, "%s member=%s client=%s", reason, because->id, because->client_id);
    if (classic->state == CLASSIC_COMPLETING)
        for (size_t at = 0; map_next(&classic->members, &at, &member);) {
            member->assignment.size = 0;
            if (member->sync)
                classic_heard(member);
            classic_answer_sync(member, KE_REBALANCE_IN_PROGRESS);
        }
    classic->first_phase = classic->state == CLASSIC_EMPTY;
    classic_enter(group, CLASSIC_PREPARING);
    if (classic->first_phase) {
        int64_t delay =
            config_int(coordinators_of(group->groups)->settings->config, "group.initial.rebalance.delay.ms");
        int64_t left = longest_rebalance(group) - delay;
        classic->more_came = false;
        classic->delay_ms = delay;
        classic->delay_left_ms = left > 0 ? left : 0;
        timer_set(timers_of(group), &classic->phase, group_now(group) + delay);
    } else if (all_joined(group)) {
        complete_join(group);
    } else {
        timer_set(timers_of(group), &classic->phase, group_now(group) + longest_rebalance(group));
    }
}

static void end_of_sync_phase(struct group *group)
{
    struct classic_member *member;
    bool removed = false;
    for (size_t at = 0; map_next(&group->classic.members, &at, &member);)
        if (!member->pending && !member->synced) {
            group_note_rebalance(group, "a member did not send SyncGroup in time member=%s client=%s",
                                 member->id, member->client_id);
            classic_remove(member, KE_UNKNOWN_MEMBER_ID);
            removed = true;
        }
    if (removed)
        prepare(group, NULL, NULL);
}

void classic_on_phase(struct timer *timer)
{
    struct classic *classic = container_of(timer, struct classic, phase);
    struct group *group = container_of(classic, struct group, classic);
    if (!coordinator_writable(group->groups->shard)) {
        timer_set(timers_of(group), timer, group_now(group) + 1000);
    } else if (classic->state != CLASSIC_PREPARING) {
        end_of_sync_phase(group);
    } else if (classic->first_phase && classic->more_came && classic->delay_left_ms > 0) {
        int64_t next =
            classic->delay_ms < classic->delay_left_ms ? classic->delay_ms : classic->delay_left_ms;
        classic->more_came = false;
        classic->delay_left_ms -= next;
        timer_set(timers_of(group), timer, group_now(group) + next);
    } else {
        classic->first_phase = false;
        complete_join(group);
    }
}

void classic_on_silence(struct timer *timer)
{
    struct classic_member *member = container_of(timer, struct classic_member, session);
    struct group *group = member->group;
    if (group_was_deaf(group, timer)) {
        classic_heard(member);
        return;
    }
    if (!member->is_new && (member->join || member->sync))
        return; /* Who waits for us need not speak. Its session goes on when it is answered. */
    bool pending = member->pending;
    if (!pending)
        group_note_rebalance(group, "a member's session timed out member=%s client=%s", member->id,
                             member->client_id);
    classic_remove(member, KE_UNKNOWN_MEMBER_ID);
    if (pending)
        complete_if_all_joined(group);
    else
        classic_after_leave(group);
    group_drop_if_new(group);
}

/* ---- JoinGroup ---- */

static void update_member(struct classic_member *member, struct request *request)
{
    const struct join_group_request *body = request->body;
    protocols_clear(&member->protocols);
    for (int32_t i = 0; i < body->protocols.count; i++)
        protocols_add(&member->protocols, body->protocols.items[i].name, body->protocols.items[i].metadata);
    classic_count(member);
    member->session_ms = body->session_timeout_ms;
    member->rebalance_ms = request->version == 0 ? body->session_timeout_ms : body->rebalance_timeout_ms;
    classic_answer_join(member,
                        KE_REBALANCE_IN_PROGRESS); /* The client gave up on that one and asks again. */
    member->join = request;
}

static struct str make_member_id(struct groups *groups, struct request *request, struct str instance_id)
{
    enum { NAME_MAX_SIZE = 250 }; /* Of what a person shall recognise in it. */
    uint8_t r[16];
    struct str name = instance_id.size >= 0 ? instance_id : request->client_id;
    name = utf8_front(name, NAME_MAX_SIZE); /* Half a character would come back as another id. */
    struct env *env = coordinators_of(groups)->env;
    env->ops->random(env, r, sizeof r);
    r[6] = (uint8_t)((r[6] & 0x0f) | 0x40);
    r[8] = (uint8_t)((r[8] & 0x3f) | 0x80);
    return arena_printf(&request->arena,
                        "%.*s-%02x%02x%02x%02x-%02x%02x-%02x%02x-%02x%02x-%02x%02x%02x%02x%02x%02x",
                        STR_ARG(name), r[0], r[1], r[2], r[3], r[4], r[5], r[6], r[7], r[8], r[9], r[10],
                        r[11], r[12], r[13], r[14], r[15]);
}

static void join_as_new(struct group *group, struct request *request, struct classic_member *member)
{
    const struct join_group_request *body = request->body;
    struct classic *classic = &group->classic;
    member->pending = false;
    member->is_new = true;
    group_name_client(request, &member->client_id, &member->client_host);
    if (body->group_instance_id.size >= 0) {
        member->instance_id = mem_copy_str(body->group_instance_id);
        map_put_str(&classic->instances, body->group_instance_id, member);
    }
    if (!classic->leader) {
        classic->leader = member;
        mem_free(classic->protocol_type);
        classic->protocol_type = mem_copy_str(body->protocol_type);
    }
    update_member(member, request);
    if (classic->state == CLASSIC_PREPARING && classic->first_phase)
        classic->more_came = true;
    timer_set(timers_of(group), &member->session, group_now(group) + NEW_MEMBER_MS);
    prepare(group, "a member joined", member);
}

/* A static member came back under a new id: it takes the place of the old one, mostly without a rebalance. */
static void join_again(struct group *group, struct request *request, struct classic_member *member,
                       struct str id)
{
    struct classic *classic = &group->classic;
    bool same_topics = classic_same_topics(member, request->body);
    classic_answer_join(member, KE_FENCED_INSTANCE_ID);
    classic_answer_sync(member, KE_FENCED_INSTANCE_ID);
    map_remove_str(&classic->members, str_of(member->id));
    mem_free(member->id);
    member->id = mem_copy_str(id);
    map_put_str(&classic->members, id, member);
    group_name_client(request, &member->client_id, &member->client_host);
    update_member(member, request);
    classic_heard(member);
    if (classic->state != CLASSIC_STABLE) {
        if (classic->state == CLASSIC_COMPLETING)
            prepare(group, "a static member rejoined", member);
        else
            complete_if_all_joined(group);
        return;
    }
    const char *next = classic_choose(group);
    if (!same_topics || !next || !classic->protocol || strcmp(next, classic->protocol) != 0) {
        prepare(group, "a static member rejoined with new metadata", member);
        return;
    }
    classic_record(group);
    member->join = NULL;
    classic_tell(request, member, true);
}

static void join_as_member(struct group *group, struct request *request, struct classic_member *member)
{
    const struct join_group_request *body = request->body;
    const struct classic *classic = &group->classic;
    bool same = classic_same_wishes(member, body);
    if ((classic->state == CLASSIC_COMPLETING && same) ||
        (classic->state == CLASSIC_STABLE && same && classic->leader != member)) {
        classic_tell(request, member, false); /* The first answer was lost. */
        return;
    }
    bool leads = classic->leader == member;
    update_member(member, request);
    prepare(group, same && leads ? "the group leader rejoined" : "a member changed its subscription", member);
}

/* An id is given to whoever asks. Who never comes back with it makes room for others. */
static struct classic_member *add_pending(struct group *group, struct str id)
{
    enum { PENDING_MAX = 10000 };
    struct classic_member *member, *oldest = NULL;
    int count = 0;
    for (size_t at = 0; map_next(&group->classic.members, &at, &member);) {
        count += member->pending;
        oldest = oldest || !member->pending ? oldest : member;
    }
    if (count >= PENDING_MAX)
        classic_remove(oldest, KE_UNKNOWN_MEMBER_ID);
    member = classic_add(group, id);
    member->pending = true;
    return member;
}

static bool is_full(const struct group *group, const struct join_group_request *body,
                    const struct classic_member *member)
{
    int64_t max = config_int(coordinators_of(group->groups)->settings->config, "group.max.size");
    bool back =
        body->group_instance_id.size >= 0 && map_get_str(&group->classic.instances, body->group_instance_id);
    return !back && (!member || member->pending) && classic_size(group) >= max;
}

static int16_t check_join(const struct groups *groups, const struct join_group_request *body)
{
    const struct config *config = coordinators_of(groups)->settings->config;
    if (str_empty(body->group_id))
        return KE_INVALID_GROUP_ID;
    if (body->session_timeout_ms < config_int(config, "group.min.session.timeout.ms") ||
        body->session_timeout_ms > config_int(config, "group.max.session.timeout.ms"))
        return KE_INVALID_SESSION_TIMEOUT;
    if (body->protocols.count > PROTOCOLS_MAX)
        return KE_INCONSISTENT_GROUP_PROTOCOL;
    mark_if(!coordinator_writable(groups->shard), "groups",
            "JoinGroup reaches a coordinator that cannot write");
    return coordinator_writable(groups->shard) ? KE_NONE : KE_COORDINATOR_NOT_AVAILABLE;
}

void classic_join(struct groups *groups, struct request *request)
{
    const struct join_group_request *body = request->body;
    int16_t error = check_join(groups, body);
    struct group *group = error ? NULL : group_find(groups, body->group_id);
    if (!error && !group && !str_empty(body->member_id))
        error = KE_UNKNOWN_MEMBER_ID;
    bool is_other_type = group && (group->share || (group->streams && !group_is_empty(group)));
    if (is_other_type)
        error = KE_INCONSISTENT_GROUP_PROTOCOL;
    if (error) {
        classic_refuse_join(request, error, is_other_type ? STR("") : body->member_id);
        return;
    }
    if (group && group->consumer && !group_is_empty(group)) {
        migrate_join(group, request);
        return;
    }
    if (!group)
        group = group_make(groups, body->group_id);
    if (group->consumer || group->streams) {
        int32_t epoch = group_epoch(group);
        group_put_end(group);
        if (group->streams)
            streams_free(group);
        else
            consumer_unmake(group);
        group->classic.generation = epoch;
        classic_record(group);
        coordinator_write(groups->shard);
    }
    struct classic_member *member = str_empty(body->member_id) ? NULL : classic_find(group, body->member_id);
    bool is_static = body->group_instance_id.size >= 0;
    if (!classic_fits(group, body))
        error = KE_INCONSISTENT_GROUP_PROTOCOL;
    else if (!str_empty(body->member_id) && !(member && member->pending && !is_static))
        error = classic_check_member(group, body->member_id, body->group_instance_id);
    struct classic_member *before =
        is_static ? map_get_str(&group->classic.instances, body->group_instance_id) : NULL;
    if (!error && is_full(group, body, member))
        error = KE_GROUP_MAX_SIZE_REACHED;
    if (!error)
        error = classic_check_room(group, request, member ? member : before);
    if (error) {
        classic_refuse_join(request, error, body->member_id);
        group_drop_if_new(group);
        return;
    }
    if (member) {
        if (member->pending)
            join_as_new(group, request, member);
        else
            join_as_member(group, request, member);
        return;
    }
    struct str id = make_member_id(groups, request, body->group_instance_id);
    if (before) {
        join_again(group, request, before, id);
    } else if (request->version >= 4 && !is_static) {
        /* KIP-394: a client that never hears of its id would leave a member behind with each try. */
        member = add_pending(group, id);
        member->session_ms = body->session_timeout_ms;
        classic_heard(member);
        classic_refuse_join(request, KE_MEMBER_ID_REQUIRED, id);
    } else {
        join_as_new(group, request, classic_add(group, id));
    }
}

/* ---- SyncGroup ---- */

static int16_t check_sync(struct group *group, const struct sync_group_request *body)
{
    const struct classic *classic = &group->classic;
    int16_t error = classic_check_member(group, body->member_id, body->group_instance_id);
    if (error)
        return error;
    if (body->generation_id != classic->generation)
        return KE_ILLEGAL_GENERATION;
    if ((body->protocol_type.size >= 0 && classic->protocol_type &&
         !str_is(body->protocol_type, classic->protocol_type)) ||
        (body->protocol_name.size >= 0 && classic->protocol &&
         !str_is(body->protocol_name, classic->protocol)))
        return KE_INCONSISTENT_GROUP_PROTOCOL;
    return classic->state == CLASSIC_PREPARING ? KE_REBALANCE_IN_PROGRESS : KE_NONE;
}

static void assign(struct group *group, const struct sync_group_request *body)
{
    struct classic_member *member;
    for (size_t at = 0; map_next(&group->classic.members, &at, &member);)
        buf_free(&member->assignment);
    for (int32_t i = 0; i < body->assignments.count; i++) {
        const struct sync_group_request_assignment *given = &body->assignments.items[i];
        member = classic_find(group, given->member_id);
        if (!member || given->assignment.size <= 0)
            continue;
        member->assignment.size = 0;
        buf_put(&member->assignment, given->assignment.data, (size_t)given->assignment.size);
    }
    classic_enter(group, CLASSIC_STABLE);
    classic_record(group);
    for (size_t at = 0; map_next(&group->classic.members, &at, &member);) {
        classic_count(member);
        if (member->sync)
            classic_heard(member);
        classic_answer_sync(member, KE_NONE);
    }
}

/* What the leader shared out cannot be kept. All hear so, and join anew. */
static void refuse_assignments(struct group *group, int16_t error)
{
    struct classic_member *member;
    for (size_t at = 0; map_next(&group->classic.members, &at, &member);) {
        if (member->sync)
            classic_heard(member);
        classic_answer_sync(member, error);
    }
    prepare(group, "the leader's assignments are too large", group->classic.leader);
}

void classic_sync(struct groups *groups, struct request *request)
{
    const struct sync_group_request *body = request->body;
    struct group *group = group_find(groups, body->group_id);
    int16_t error = !group                                 ? KE_UNKNOWN_MEMBER_ID
                    : !coordinator_writable(groups->shard) ? KE_COORDINATOR_NOT_AVAILABLE
                    : group->consumer                      ? KE_NONE
                                                           : check_sync(group, body);
    if (!error && group->consumer) {
        migrate_sync(group, request);
        return;
    }
    if (error) {
        mark_if(error == KE_COORDINATOR_NOT_AVAILABLE, "groups",
                "SyncGroup reaches a coordinator that cannot write");
        classic_reply_sync(request, NULL, error);
        return;
    }
    struct classic_member *member = classic_find(group, body->member_id), *other;
    member->synced = true;
    if (group->classic.state == CLASSIC_STABLE) {
        classic_heard(member);
        classic_reply_sync(request, member, KE_NONE);
    } else {
        classic_answer_sync(member, KE_REBALANCE_IN_PROGRESS); /* It asked before and gave up on that. */
        member->sync = request;
        error = group->classic.leader == member ? classic_check_assignments(group, body) : KE_NONE;
        if (error)
            refuse_assignments(group, error);
        else if (group->classic.leader == member)
            assign(group, body);
    }
    bool all = true;
    for (size_t at = 0; map_next(&group->classic.members, &at, &other);)
        all = all && (other->pending || other->synced);
    if (all && group->classic.state != CLASSIC_PREPARING)
        timer_cancel(timers_of(group), &group->classic.phase);
}

/* ---- Heartbeat, LeaveGroup ---- */

int16_t classic_heartbeat(struct groups *groups, const struct heartbeat_request *body)
{
    struct group *group = group_find(groups, body->group_id);
    if (group && group->consumer)
        return migrate_heartbeat(group, body);
    if (!group)
        return KE_UNKNOWN_MEMBER_ID;
    struct classic_member *member = classic_find(group, body->member_id);
    int16_t error = classic_check_found(group, member, body->group_instance_id);
    if (error)
        return error;
    if (body->generation_id != group->classic.generation)
        return KE_ILLEGAL_GENERATION;
    classic_heard(member);
    return group->classic.state == CLASSIC_PREPARING ? KE_REBALANCE_IN_PROGRESS : KE_NONE;
}

int16_t classic_leave(struct group *group, const struct leaver *leaver)
{
    if (!group)
        return KE_UNKNOWN_MEMBER_ID;
    if (group->consumer)
        return migrate_leave(group, leaver);
    struct classic_member *member = classic_find(group, leaver->member_id);
    if (str_empty(leaver->member_id) && leaver->instance_id.size >= 0) { /* An administrator removes it. */
        member = map_get_str(&group->classic.instances, leaver->instance_id);
        if (!member)
            return KE_UNKNOWN_MEMBER_ID;
    } else if (!member || !member->pending) {
        int16_t error = classic_check_member(group, leaver->member_id, leaver->instance_id);
        if (error)
            return error;
    }
    if (!member->pending)
        group_note_rebalance(group, "a member left member=%s client=%s reason=\"%.*s\"", member->id,
                             member->client_id, STR_ARG(leaver->reason));
    classic_remove(member, KE_UNKNOWN_MEMBER_ID);
    return KE_NONE;
}

void classic_after_leave(struct group *group)
{
    if (group->consumer)
        return; /* migrate_leave() did all there is to do. */
    if (group->classic.state == CLASSIC_PREPARING)
        complete_if_all_joined(group);
    else if (group->classic.state != CLASSIC_EMPTY)
        prepare(group, NULL, NULL);
}
