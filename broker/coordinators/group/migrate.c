/*
 * migrate.c - members of the classic protocol in a consumer group, so that a group can change over while it
 * works: instance by instance, and back.
 *
 * To such a member its epoch is a generation. It joins and is told what it gets, like everybody else, by the
 * coordinator. When something is new for it, a heartbeat sends it to join again.
 */
#include "broker/coordinators/group/classic_parts.h"

#include "broker/base/metadata/deleted_topics.h"
#include "broker/coordinators/group/consumer_protocol.h"

static const struct config *config_of(const struct group *group)
{
    return coordinators_of(group->groups)->settings->config;
}

static bool policy_is(const struct group *group, const char *policy)
{
    return strcasecmp(config_text(config_of(group), "group.consumer.migration.policy"), policy) == 0;
}

static bool allows(const struct group *group, const char *direction)
{
    return policy_is(group, "bidirectional") || policy_is(group, direction);
}

/* ---- names and ids: the classic protocol speaks of the former ---- */

static void read_owned(const struct group *group, const void *topics, int32_t count,
                       struct partition_set *set)
{
    const struct image *image = coordinators_of(group->groups)->settings->image;
    const struct consumer_protocol_subscription_owned_partition *owned = topics;
    for (int32_t t = 0; t < count; t++) {
        const struct topic *topic = image_topic(image, owned[t].topic);
        for (int32_t p = 0; topic && p < owned[t].partitions.count; p++)
            if (owned[t].partitions.items[p] >= 0)
                vec_push(&set->list, partition_of(topic->id, owned[t].partitions.items[p]));
    }
    pset_sort(set);
}

/* In the version in which the member speaks. */
static void write_assignment(const struct consumer_member *member, struct buf *out)
{
    const struct image *image = coordinators_of(member->group->groups)->settings->image;
    const struct wire_message *type = &consumer_protocol_assignment_message;
    const struct buf *metadata = &member->protocols.items[0].metadata;
    int16_t version = metadata->size >= 2 ? (int16_t)get_be16(metadata->data) : 0;
    struct arena arena = {0};
    int32_t count = 0, kept = 0;
    struct topic_partitions *topics = pset_write(&member->assigned, &arena, &count);
    struct consumer_protocol_assignment *assignment = wire_new(&arena, consumer_protocol_assignment);
    wire_array(&arena, &assignment->assigned_partitions, consumer_protocol_assignment_assigned_partition,
               count);
    for (int32_t i = 0; i < count; i++) {
        const struct topic *topic = image_visible_topic(image, topics[i].topic_id);
        if (!topic)
            continue;
        struct consumer_protocol_assignment_assigned_partition *to =
            &assignment->assigned_partitions.items[kept++];
        to->topic = str_of(topic->name);
        to->partitions.items = topics[i].partitions.items;
        to->partitions.count = topics[i].partitions.count;
    }
    assignment->assigned_partitions.count = kept;
    version = version < 0 ? 0 : version > type->max_version ? type->max_version : version;
    buf_put_u16(out, (uint16_t)version);
    wire_encode(type, version, assignment, out, NULL);
    arena_free(&arena);
}

/* ---- over and back ---- */

static void copy_protocols(const protocol_list *from, protocol_list *to)
{
    for (size_t i = 0; i < from->count; i++)
        protocols_add(to, str_of(from->items[i].name),
                      (struct bytes){from->items[i].metadata.data, (int32_t)from->items[i].metadata.size});
}

/* librdkafka has notes in assignments of these too, and does well without them. */
static bool is_stock(const char *protocol)
{
    static const char *const names[] = {"range", "roundrobin", "sticky", "cooperative-sticky"};
    for (size_t i = 0; protocol && i < countof(names); i++)
        if (strcmp(protocol, names[i]) == 0)
            return true;
    return false;
}

static bool take_over(struct group *group, const struct classic_member *from, struct arena *arena)
{
    const struct buf *metadata = &from->protocols.items[0].metadata; /* They all name the same topics. */
    const struct consumer_protocol_subscription *subscription =
        consumer_subscription_read((struct bytes){metadata->data, (int32_t)metadata->size}, arena);
    const struct consumer_protocol_assignment *assignment = consumer_assignment_read(
        (struct bytes){from->assignment.data, (int32_t)from->assignment.size}, arena);
    if (!subscription || (from->assignment.size && !assignment))
        return false;
    if (assignment && assignment->user_data.size > 0 && !is_stock(group->classic.protocol))
        return false; /* An assignor of its own, as Streams has. Ours could not tell it what it needs. */
    struct consumer_member *member = consumer_add_as(group, str_of(from->id), str_of(from->instance_id));
    struct partition_set assigned = {0}, owned = {0}, revoking = {0};
    if (assignment)
        read_owned(group, assignment->assigned_partitions.items, assignment->assigned_partitions.count,
                   &assigned);
    pset_copy(&member->target, &assigned);
    /* What it had when it joined, and was not given again, it may still be giving up. */
    read_owned(group, subscription->owned_partitions.items, subscription->owned_partitions.count, &owned);
    pset_split(&owned, &assigned, NULL, &revoking);
    for (size_t i = 0; i < assigned.list.count; i++)
        assigned.list.items[i].since = group->classic.generation;
    member->state = revoking.list.count ? MEMBER_REVOKING : MEMBER_STABLE;
    consumer_set_owned(member, &assigned, &revoking);
    pset_free(&owned);
    member->client_id = mem_copy_str(str_of(from->client_id));
    member->client_host = mem_copy_str(str_of(from->client_host));
    member->rebalance_ms = from->rebalance_ms;
    member->classic_session_ms = from->session_ms;
    member->epoch = member->previous_epoch = group->classic.generation;
    consumer_set_names(member, subscription->topics.items, subscription->topics.count);
    copy_protocols(&from->protocols, &member->protocols);
    consumer_count(member);
    return true;
}

bool migrate_forward(struct group *group)
{
    struct classic *classic = &group->classic;
    struct arena arena = {0};
    struct classic_member *member;
    struct consumer_member *moved;
    bool good =
        allows(group, "upgrade") && classic->protocol_type && strcmp(classic->protocol_type, "consumer") == 0;
    if (!good || classic_size(group) > config_int(config_of(group), "group.consumer.max.size"))
        return false;
    consumer_new(group);
    for (size_t at = 0; good && map_next(&classic->members, &at, &member);)
        good = member->pending || take_over(group, member, &arena);
    arena_free(&arena);
    if (!good) {
        consumer_unmake(group);
        return false;
    }
    group_note_rebalance(group, "the group was upgraded to the consumer protocol");
    group->consumer->epoch = group->consumer->target_epoch = classic->generation;
    group_put_tombstone(group);
    classic_leave_all(group, KE_REBALANCE_IN_PROGRESS);
    classic_free(group);
    classic_init(group); /* Nobody ends the phase that it was in. */
    consumer_put_epoch(group);
    for (size_t at = 0; map_next(&group->consumer->members, &at, &moved);) {
        consumer_put_subscription(moved);
        consumer_put_target(moved);
        consumer_put_current(moved);
    }
    consumer_put_target_epoch(group);
    consumer_loaded(group);
    return true;
}

/* A record has room for one protocol of each. But those who come back are asked which they have in common. */
static void restore_protocols(struct group *group, const struct consumer *consumer)
{
    struct consumer_member *member;
    for (size_t at = 0; map_next(&consumer->members, &at, &member);) {
        protocol_list *protocols = &classic_find(group, str_of(member->id))->protocols;
        protocols_clear(protocols);
        copy_protocols(&member->protocols, protocols);
        classic_count(classic_find(group, str_of(member->id)));
    }
    const char *chosen = classic_choose(group);
    mem_free(group->classic.protocol);
    group->classic.protocol = chosen ? mem_copy_text(chosen, strlen(chosen)) : NULL;
}

void migrate_back_if_due(struct group *group)
{
    struct consumer_member *member;
    struct arena arena = {0};
    if (!group->consumer || group->consumer->members.count == 0 || !allows(group, "downgrade"))
        return;
    if ((int64_t)group->consumer->members.count > config_int(config_of(group), "group.max.size"))
        return;
    for (size_t at = 0; map_next(&group->consumer->members, &at, &member);)
        if (!member->classic_session_ms)
            return;
    struct group_metadata_value *value = wire_new(&arena, group_metadata_value);
    int32_t count = 0;
    value->protocol_type = STR("consumer");
    value->generation = group->consumer->epoch;
    value->current_state_timestamp = replicas_stamp(coordinators_of(group->groups)->replicas);
    wire_array(&arena, &value->members, group_metadata_value_member, (int32_t)group->consumer->members.count);
    for (size_t at = 0; map_next(&group->consumer->members, &at, &member);) {
        struct buf assignment = {0};
        write_assignment(member, &assignment);
        uint8_t *copy = arena_alloc(&arena, assignment.size);
        memcpy(copy, assignment.data, assignment.size);
        value->members.items[count++] =
            (struct group_metadata_value_member){.member_id = str_of(member->id),
                                                 .group_instance_id = str_of(member->instance_id),
                                                 .client_id = str_of(member->client_id),
                                                 .client_host = str_of(member->client_host),
                                                 .rebalance_timeout = member->rebalance_ms,
                                                 .session_timeout = member->classic_session_ms,
                                                 .assignment = {copy, (int32_t)assignment.size}};
        buf_free(&assignment);
    }
    struct consumer *consumer = group->consumer;
    consumer_put_end(group);
    group->consumer = NULL;
    group_note_rebalance(group, "the group was downgraded to the classic protocol");
    classic_replay(group, value);
    restore_protocols(group, consumer);
    group->consumer = consumer;
    consumer_unmake(group);
    classic_record(group);
    classic_loaded(group);
    classic_after_leave(group);
    arena_free(&arena);
}

/* ---- requests ---- */

static int16_t find_member(struct group *group, struct str member_id, struct str instance_id,
                           struct consumer_member **member)
{
    *member = instance_id.size >= 0 ? map_get_str(&group->consumer->instances, instance_id)
                                    : consumer_find(group, member_id);
    return !*member                           ? KE_UNKNOWN_MEMBER_ID
           : str_is(member_id, (*member)->id) ? KE_NONE
                                              : KE_FENCED_INSTANCE_ID;
}

static int16_t find_speaker(struct group *group, struct str member_id, struct str instance_id,
                            struct consumer_member **member)
{
    int16_t error = find_member(group, member_id, instance_id, member);
    return error ? error : (*member)->classic_session_ms ? KE_NONE : KE_UNKNOWN_MEMBER_ID;
}

/* true: it reads other topics than before. */
static bool introduce(struct consumer_member *member, const struct request *request,
                      const struct consumer_protocol_subscription *subscription)
{
    const struct join_group_request *body = request->body;
    group_name_client(request, &member->client_id, &member->client_host);
    member->classic_session_ms = body->session_timeout_ms;
    member->rebalance_ms =
        body->rebalance_timeout_ms < 0 ? body->session_timeout_ms : body->rebalance_timeout_ms;
    protocols_clear(&member->protocols);
    for (int32_t i = 0; i < body->protocols.count; i++)
        protocols_add(&member->protocols, body->protocols.items[i].name, body->protocols.items[i].metadata);
    bool reads = consumer_set_names(member, subscription->topics.items, subscription->topics.count);
    consumer_count(member);
    consumer_put_subscription(member);
    if (reads)
        consumer_resolve(member);
    return reads;
}

/* Only members of the classic protocol need a protocol in common, in case that they are left alone. */
static bool is_understood(const struct group *group, const struct join_group_request *request)
{
    for (int32_t i = 0; i < request->protocols.count; i++) {
        struct consumer_member *member;
        bool all = true;
        for (size_t at = 0; map_next(&group->consumer->members, &at, &member);) {
            bool knows = !member->classic_session_ms || str_is(request->member_id, member->id) ||
                         (member->instance_id && str_is(request->group_instance_id, member->instance_id));
            for (size_t p = 0; !knows && p < member->protocols.count; p++)
                knows = str_is(request->protocols.items[i].name, member->protocols.items[p].name);
            all = all && knows;
        }
        if (all)
            return true;
    }
    return false;
}

/* `member` NULL: it is new. */
static int16_t find_joiner(const struct group *group, const struct request *request, struct str id,
                           struct consumer_member **member)
{
    const struct join_group_request *body = request->body;
    struct consumer_member *same = consumer_find(group, id);
    bool is_static = body->group_instance_id.size >= 0, named = !str_empty(body->member_id);
    *member = is_static ? map_get_str(&group->consumer->instances, body->group_instance_id) : same;
    if (!named && !is_static && request->version >= 4)
        return KE_MEMBER_ID_REQUIRED;
    if (same && same != *member) /* It is in the group, but not as this instance. */
        return KE_UNKNOWN_MEMBER_ID;
    if (is_static && named && !*member) /* Only a dynamic member is given its id before it joins. */
        return KE_UNKNOWN_MEMBER_ID;
    if (*member && *member != same && named)
        return KE_FENCED_INSTANCE_ID;
    return *member || !consumer_is_full(group) ? KE_NONE : KE_GROUP_MAX_SIZE_REACHED;
}

/* Unlike a classic group, this one writes down each member by itself, but with all its protocols. */
static int16_t check_room(const struct group *group, const struct request *request,
                          const struct consumer_member *known)
{
    const struct join_group_request *body = request->body;
    size_t size = 2 * room_of_news(NULL, body->group_instance_id) + room_of_news(NULL, request->client_id);
    for (int32_t i = 0; i < body->protocols.count; i++) {
        int32_t one = body->protocols.items[i].metadata.size;
        size += room_of_news(NULL, body->protocols.items[i].name) + (one > 0 ? (size_t)one : 0);
    }
    if (!room_has_request(group->groups, request, size))
        return KE_GROUP_MAX_SIZE_REACHED;
    return room_lacks(group->groups, known ? known->counted : 0, size) ? KE_COORDINATOR_NOT_AVAILABLE
                                                                       : KE_NONE;
}

void migrate_join(struct group *group, struct request *request)
{
    const struct join_group_request *body = request->body;
    const struct consumer_protocol_subscription *subscription =
        body->protocols.count > 0
            ? consumer_subscription_read(body->protocols.items[0].metadata, &request->arena)
            : NULL;
    if (policy_is(group, "disabled") || !str_is(body->protocol_type, "consumer") || !subscription ||
        !is_understood(group, body)) {
        classic_refuse_join(request, KE_INCONSISTENT_GROUP_PROTOCOL, body->member_id);
        return;
    }
    struct str id =
        str_empty(body->member_id) ? group_make_id(group->groups, &request->arena) : body->member_id;
    struct consumer_member *member;
    int16_t error = find_joiner(group, request, id, &member);
    if (error) {
        classic_refuse_join(request, error, error == KE_MEMBER_ID_REQUIRED ? id : body->member_id);
        return;
    }
    error = check_room(group, request, member);
    if (error) {
        classic_refuse_join(request, error, body->member_id);
        return;
    }
    bool is_new = !member;
    if (is_new)
        member = consumer_add_as(group, id, body->group_instance_id);
    else if (!str_is(id, member->id))
        member = consumer_succeed(member, id, STR_NULL, true);
    struct partition_set owned = {0};
    read_owned(group, subscription->owned_partitions.items, subscription->owned_partitions.count, &owned);
    bool changed = introduce(member, request, subscription);
    if (changed || is_new)
        group_note_rebalance(group, "a classic protocol member joined member=%s client=%s", member->id,
                             member->client_id);
    consumer_retarget(group, changed || is_new);
    timer_cancel(timers_of(group), &member->rebalance);
    consumer_reconcile(member, &owned);
    pset_free(&owned);
    consumer_heard(member);
    struct join_group_response *response = wire_new(&request->arena, join_group_response);
    response->generation_id = member->epoch;
    response->protocol_type = STR("consumer");
    response->protocol_name = str_of(member->protocols.items[0].name);
    response->member_id = str_of(member->id);
    struct shard *shard = group->groups->shard;
    coordinator_reply(shard, request, response);
    migrate_back_if_due(group); /* It may have taken the place of the last one of the new protocol. */
    coordinator_write(shard);
}

/* Is there, or will there be once it joins again, more than it knows? A target that has to wait says so
 * itself. */
static bool is_behind(const struct consumer_member *member)
{
    const struct consumer *consumer = member->group->consumer;
    return member->epoch < (timer_is_set(&consumer->delay) ? consumer->target_epoch : consumer->epoch);
}

/* Does it name the protocol of the member's JoinGroup response? Old versions name none. */
static bool names_its_protocol(const struct consumer_member *member, const struct sync_group_request *body)
{
    return (body->protocol_type.size < 0 || str_is(body->protocol_type, "consumer")) &&
           (body->protocol_name.size < 0 || str_is(body->protocol_name, member->protocols.items[0].name));
}

void migrate_sync(struct group *group, struct request *request)
{
    const struct sync_group_request *body = request->body;
    struct sync_group_response *response = wire_new(&request->arena, sync_group_response);
    struct consumer_member *member;
    response->error_code = find_speaker(group, body->member_id, body->group_instance_id, &member);
    if (!response->error_code && body->generation_id != member->epoch)
        response->error_code = KE_ILLEGAL_GENERATION;
    else if (!response->error_code && !names_its_protocol(member, body))
        response->error_code = KE_INCONSISTENT_GROUP_PROTOCOL;
    else if (!response->error_code && is_behind(member) && member->state != MEMBER_REVOKING)
        response->error_code = KE_REBALANCE_IN_PROGRESS;
    if (response->error_code) {
        request_reply(request, response);
        return;
    }
    struct buf assignment = {0};
    write_assignment(member, &assignment);
    consumer_heard(member);
    response->protocol_type = STR("consumer");
    response->protocol_name = str_of(member->protocols.items[0].name);
    response->assignment = (struct bytes){assignment.data, (int32_t)assignment.size};
    coordinator_reply(group->groups->shard, request, response);
    buf_free(&assignment);
}

/* Has everybody let go of the partitions that it waits for? */
static bool can_go_on(const struct consumer_member *member)
{
    struct partition_set wanted = {0};
    bool all_free = true;
    pset_split(&member->target, &member->assigned, NULL, &wanted);
    for (size_t i = 0; i < wanted.list.count; i++)
        all_free =
            all_free && !map_get(&member->group->consumer->owners, &wanted.list.items[i], PARTITION_KEY);
    pset_free(&wanted);
    return all_free;
}

int16_t migrate_heartbeat(struct group *group, const struct heartbeat_request *body)
{
    struct consumer_member *member;
    int16_t error = find_speaker(group, body->member_id, body->group_instance_id, &member);
    if (error)
        return error;
    if (body->generation_id != member->epoch)
        return KE_ILLEGAL_GENERATION;
    consumer_heard(member);
    bool behind = is_behind(member) || member->state == MEMBER_REVOKING ||
                  (member->state == MEMBER_WAITING && can_go_on(member));
    if (behind && !timer_is_set(&member->rebalance))
        timer_set(timers_of(group), &member->rebalance, group_now(group) + member->rebalance_ms);
    return behind ? KE_REBALANCE_IN_PROGRESS : KE_NONE;
}

int16_t migrate_leave(struct group *group, const struct leaver *leaver)
{
    struct consumer_member *member;
    int16_t error = find_member(group, leaver->member_id, leaver->instance_id, &member);
    if (error == KE_FENCED_INSTANCE_ID && str_empty(leaver->member_id))
        error = KE_NONE; /* An administrator removes a static member, of either protocol. */
    if (error)
        return error;
    group_note_rebalance(group, "a member left member=%s client=%s", member->id, member->client_id);
    consumer_remove(member);
    consumer_after_leave(group);
    return KE_NONE;
}
