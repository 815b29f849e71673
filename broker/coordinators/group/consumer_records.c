/* consumer_records.c - a consumer group in __consumer_offsets, kinds 3 to 8 of its records; see consumer.h.
 */
#include "broker/coordinators/group/consumer.h"

#include "broker/coordinators/group/group.h"
#include "common/marks.h"

#define PUT(group, kind, key, value) \
    coordinator_put((group)->groups->shard, &kind##_key_message, key, &kind##_value_message, 0, value)

void consumer_put_epoch(struct group *group)
{
    struct consumer_group_metadata_key key = {str_of(group->id)};
    struct consumer_group_metadata_value value = {group->consumer->epoch, group->consumer->metadata_hash};
    group->epoch_ms = replicas_stamp(coordinators_of(group->groups)->replicas);
    PUT(group, consumer_group_metadata, &key, &value);
}

void consumer_put_target_epoch(struct group *group)
{
    struct consumer_group_target_assignment_metadata_key key = {str_of(group->id)};
    struct consumer_group_target_assignment_metadata_value value = {group->consumer->target_epoch,
                                                                    group->consumer->target_ms};
    PUT(group, consumer_group_target_assignment_metadata, &key, &value);
}

void consumer_put_subscription(const struct consumer_member *member)
{
    struct arena arena = {0};
    struct consumer_group_member_metadata_key key = {str_of(member->group->id), str_of(member->id)};
    struct consumer_group_member_metadata_value *value =
        wire_new(&arena, consumer_group_member_metadata_value);
    value->instance_id = str_of(member->instance_id);
    value->rack_id = str_of(member->rack);
    value->client_id = str_of(member->client_id);
    value->client_host = str_of(member->client_host);
    value->subscribed_topic_names.items = names_write(&member->names, &arena);
    value->subscribed_topic_names.count = (int32_t)member->names.count;
    value->subscribed_topic_regex = str_of(member->regex);
    value->rebalance_timeout_ms = member->rebalance_ms;
    value->server_assignor = str_of(member->assignor);
    if (member->classic_session_ms) {
        value->classic_member_metadata =
            wire_new(&arena, consumer_group_member_metadata_value_classic_member_metadata);
        value->classic_member_metadata->session_timeout_ms = member->classic_session_ms;
        wire_array(&arena, &value->classic_member_metadata->supported_protocols,
                   consumer_group_member_metadata_value_supported_protocol, (int32_t)member->protocols.count);
        for (size_t i = 0; i < member->protocols.count; i++)
            value->classic_member_metadata->supported_protocols.items[i] =
                (struct consumer_group_member_metadata_value_supported_protocol){
                    str_of(member->protocols.items[i].name),
                    {member->protocols.items[i].metadata.data,
                     (int32_t)member->protocols.items[i].metadata.size}};
    }
    PUT(member->group, consumer_group_member_metadata, &key, value);
    arena_free(&arena);
}

void consumer_put_target(const struct consumer_member *member)
{
    struct arena arena = {0};
    struct consumer_group_target_assignment_member_key key = {str_of(member->group->id), str_of(member->id)};
    struct consumer_group_target_assignment_member_value value = {0};
    PSET_WRITE(&member->target, &arena, value.topic_partitions);
    PUT(member->group, consumer_group_target_assignment_member, &key, &value);
    arena_free(&arena);
}

void consumer_put_current(const struct consumer_member *member)
{
    struct arena arena = {0};
    struct consumer_group_current_member_assignment_key key = {str_of(member->group->id), str_of(member->id)};
    struct consumer_group_current_member_assignment_value value = {.member_epoch = member->epoch,
                                                                   .previous_member_epoch =
                                                                       member->previous_epoch,
                                                                   .state = (int8_t)member->state};
    PSET_WRITE_OWNED(&member->assigned, &arena, value.assigned_partitions);
    PSET_WRITE_OWNED(&member->revoking, &arena, value.partitions_pending_revocation);
    PUT(member->group, consumer_group_current_member_assignment, &key, &value);
    arena_free(&arena);
}

void consumer_put_gone(const struct consumer_member *member)
{
    /* The three keys are alike: group, member. */
    struct consumer_group_member_metadata_key key = {str_of(member->group->id), str_of(member->id)};
    PUT(member->group, consumer_group_current_member_assignment, &key, NULL);
    PUT(member->group, consumer_group_target_assignment_member, &key, NULL);
    PUT(member->group, consumer_group_member_metadata, &key, NULL);
}

void consumer_put_end(struct group *group)
{
    struct consumer_group_metadata_key key = {str_of(group->id)};
    struct consumer_member *member;
    for (size_t at = 0; map_next(&group->consumer->members, &at, &member);)
        consumer_put_gone(member);
    PUT(group, consumer_group_target_assignment_metadata, &key, NULL);
    PUT(group, consumer_group_metadata, &key, NULL);
}

/* ---- replay ---- */

static struct consumer_member *member_of(struct groups *groups, struct str group_id, struct str id)
{
    struct group *group = group_make(groups, group_id);
    if (!group->consumer)
        consumer_new(group);
    struct consumer_member *member = consumer_find(group, id);
    return member ? member : consumer_add(group, id);
}

static void replay_subscription(struct consumer_member *member,
                                const struct consumer_group_member_metadata_value *value)
{
    struct buf why = {0};
    for (size_t i = 0; i < member->names.count; i++)
        mem_free(member->names.items[i]);
    protocols_clear(&member->protocols);
    member->names.count = 0;
    struct map *instances = &member->group->consumer->instances;
    if (member->instance_id && map_get_str(instances, str_of(member->instance_id)) == member)
        map_remove_str(instances, str_of(member->instance_id));
    char **texts[] = {&member->instance_id, &member->rack,  &member->client_id,
                      &member->client_host, &member->regex, &member->assignor};
    const struct str values[] = {value->instance_id,
                                 value->rack_id,
                                 value->client_id,
                                 value->client_host,
                                 value->subscribed_topic_regex,
                                 value->server_assignor};
    for (size_t i = 0; i < countof(texts); i++) {
        mem_free(*texts[i]);
        *texts[i] = mem_copy_str(values[i]);
    }
    if (member->instance_id)
        map_put_str(instances, value->instance_id, member);
    for (int32_t i = 0; i < value->subscribed_topic_names.count; i++)
        vec_push(&member->names, mem_copy_str(value->subscribed_topic_names.items[i]));
    match_drop(member->match);
    member->match = member->regex
                        ? match_take(coordinators_of(member->group->groups), str_of(member->regex), &why)
                        : NULL;
    member->rebalance_ms = value->rebalance_timeout_ms;
    member->classic_session_ms =
        value->classic_member_metadata ? value->classic_member_metadata->session_timeout_ms : 0;
    for (int32_t i = 0;
         value->classic_member_metadata && i < value->classic_member_metadata->supported_protocols.count; i++)
        protocols_add(&member->protocols, value->classic_member_metadata->supported_protocols.items[i].name,
                      value->classic_member_metadata->supported_protocols.items[i].metadata);
    if (member->protocols.count == 0 || member->classic_session_ms < 0) /* It could not be told anything. */
        member->classic_session_ms = 0;
    consumer_count(member);
    buf_free(&why);
}

static void replay_current(struct consumer_member *member,
                           const struct consumer_group_current_member_assignment_value *value)
{
    struct partition_set assigned = {0}, revoking = {0};
    PSET_READ_OWNED(&assigned, value->assigned_partitions, value->member_epoch);
    PSET_READ_OWNED(&revoking, value->partitions_pending_revocation, value->member_epoch);
    member->epoch = value->member_epoch;
    member->previous_epoch = value->previous_member_epoch;
    member->state = value->state >= MEMBER_STABLE && value->state <= MEMBER_WAITING
                        ? (enum member_state)value->state
                        : MEMBER_STABLE;
    consumer_set_owned(member, &assigned, &revoking);
}

/* `value` is of a group or of its target; NULL: that has gone. */
static void replay_group(struct groups *groups, struct str id, const void *value, bool target)
{
    const struct consumer_group_metadata_value *own = value;
    const struct consumer_group_target_assignment_metadata_value *made = value;
    struct group *group = value ? group_make(groups, id) : group_find(groups, id);
    if (!value) { /* The target's epoch goes first, then the group's, and with it the group. */
        if (group && group->consumer && !target)
            consumer_unmake(group);
        return;
    }
    if (!group->consumer)
        consumer_new(group);
    if (target) {
        group->consumer->target_epoch = made->assignment_epoch;
        group->consumer->target_ms = coordinator_time(made->assignment_timestamp);
    } else {
        group->consumer->epoch = own->epoch;
        group->consumer->metadata_hash = own->metadata_hash;
        group->epoch_ms = groups->replay_ms;
    }
}

bool consumer_replay(struct groups *groups, int16_t kind, struct cursor key_in, int16_t version,
                     struct cursor value_in, bool removed, struct arena *arena)
{
    static const struct {
        const struct wire_message *key, *value;
    } kinds[] = {
        {&consumer_group_metadata_key_message, &consumer_group_metadata_value_message},
        {&consumer_group_partition_metadata_key_message, &consumer_group_partition_metadata_value_message},
        {&consumer_group_member_metadata_key_message, &consumer_group_member_metadata_value_message},
        {&consumer_group_target_assignment_metadata_key_message,
         &consumer_group_target_assignment_metadata_value_message},
        {&consumer_group_target_assignment_member_key_message,
         &consumer_group_target_assignment_member_value_message},
        {&consumer_group_current_member_assignment_key_message,
         &consumer_group_current_member_assignment_value_message}};
    void *key, *value = NULL;
    if (kind < 3 || kind > 8)
        return false;
    if (wire_decode(kinds[kind - 3].key, kind, &key_in, arena, &key) ||
        (!removed && (version != 0 || wire_decode(kinds[kind - 3].value, version, &value_in, arena, &value))))
        return true;
    /* All keys begin with the group; those of 5, 7 and 8 go on with the member. */
    const struct consumer_group_member_metadata_key *ids = key;
    const struct group *known = group_find(groups, ids->group_id);
    if (kind == 3 || kind == 6) {
        replay_group(groups, ids->group_id, value, kind == 6);
    } else if (kind != 4 && removed) {
        struct consumer_member *gone = known && known->consumer ? consumer_find(known, ids->member_id) : NULL;
        if (gone && kind == 5)
            consumer_forget(gone);
    } else if (kind == 5) {
        replay_subscription(member_of(groups, ids->group_id, ids->member_id), value);
    } else if (kind == 7) {
        PSET_READ(&member_of(groups, ids->group_id, ids->member_id)->target,
                  ((const struct consumer_group_target_assignment_member_value *)value)->topic_partitions);
    } else if (kind == 8) {
        replay_current(member_of(groups, ids->group_id, ids->member_id), value);
    }
    return true;
}

static bool has_partition(const struct consumer_member *member, const struct group_partition *partition)
{
    for (size_t t = 0; t < member->topics.count; t++)
        if (uuid_eq(member->topics.items[t].id, partition->topic_id))
            return partition->index < member->topics.items[t].partitions;
    return false;
}

/* Do the targets share out just the partitions that there are? */
static bool target_fits(const struct consumer *consumer)
{
    struct partition_set topics = {0}; /* Each once, with the number of its partitions. */
    const struct consumer_member *member;
    size_t wanted = 0, given = 0;
    bool fits = true;
    for (size_t at = 0; map_next(&consumer->members, &at, &member);) {
        for (size_t t = 0; t < member->topics.count; t++)
            pset_add(&topics, partition_of(member->topics.items[t].id, member->topics.items[t].partitions));
        for (size_t i = 0; i < member->target.list.count; i++)
            fits &= has_partition(member, &member->target.list.items[i]);
        given += member->target.list.count;
    }
    for (size_t i = 0; i < topics.list.count; i++)
        wanted += (size_t)topics.list.items[i].index;
    pset_free(&topics);
    return fits && given == wanted;
}

void consumer_loaded(struct group *group)
{
    struct consumer_member *member;
    consumer_index_owners(group);
    group->consumer->topics_version = coordinators_of(group->groups)->settings->image->topics_version;
    for (size_t at = 0; map_next(&group->consumer->members, &at, &member);) {
        consumer_resolve(member);
        consumer_heard(member);
        mark_if(member->state == MEMBER_REVOKING, "groups",
                "a consumer group is loaded or upgraded during a revocation");
        consumer_set_deadline(member);
    }
    group->consumer->unjudged = true;
    consumer_judge(group);
}

void consumer_judge(struct group *group)
{
    const struct consumer_member *member;
    for (size_t at = 0; map_next(&group->consumer->members, &at, &member);)
        if (member->match && (!member->made || member->made != member->match->made))
            return;
    group->consumer->unjudged = false;
    group->consumer->outdated = !target_fits(group->consumer);
}
