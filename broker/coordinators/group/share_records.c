/* share_records.c - a share group in __consumer_offsets, kinds 10 to 15 of its records; see share_group.h. */
#include "broker/coordinators/group/group.h"

#include "common/marks.h"

#define PUT(group, kind, key, value) \
    coordinator_put((group)->groups->shard, &kind##_key_message, key, &kind##_value_message, 0, value)

void share_put_epoch(struct group *group)
{
    struct share_group_metadata_key key = {str_of(group->id)};
    struct share_group_metadata_value value = {group->share->epoch, group->share->metadata_hash};
    PUT(group, share_group_metadata, &key, &value);
}

void share_put_target_epoch(struct group *group)
{
    struct share_group_target_assignment_metadata_key key = {str_of(group->id)};
    struct share_group_target_assignment_metadata_value value = {group->share->target_epoch,
                                                                 group->share->target_ms};
    PUT(group, share_group_target_assignment_metadata, &key, &value);
}

void share_put_member(const struct share_member *member)
{
    struct arena arena = {0};
    struct share_group_member_metadata_key key = {str_of(member->group->id), str_of(member->id)};
    struct share_group_member_metadata_value value = {.rack_id = str_of(member->rack),
                                                      .client_id = str_of(member->client_id),
                                                      .client_host = str_of(member->client_host)};
    value.subscribed_topic_names.items = names_write(&member->names, &arena);
    value.subscribed_topic_names.count = (int32_t)member->names.count;
    PUT(member->group, share_group_member_metadata, &key, &value);
    arena_free(&arena);
}

void share_put_target(const struct share_member *member)
{
    struct arena arena = {0};
    struct share_group_target_assignment_member_key key = {str_of(member->group->id), str_of(member->id)};
    struct share_group_target_assignment_member_value value = {0};
    PSET_WRITE(&member->target, &arena, value.topic_partitions);
    PUT(member->group, share_group_target_assignment_member, &key, &value);
    arena_free(&arena);
}

void share_put_current(const struct share_member *member)
{
    struct arena arena = {0};
    struct share_group_current_member_assignment_key key = {str_of(member->group->id), str_of(member->id)};
    struct share_group_current_member_assignment_value value = {
        .member_epoch = member->epoch, .previous_member_epoch = member->previous_epoch};
    PSET_WRITE(&member->assigned, &arena, value.assigned_partitions);
    PUT(member->group, share_group_current_member_assignment, &key, &value);
    arena_free(&arena);
}

void share_put_gone(const struct share_member *member)
{
    /* The three keys are alike: group, member. */
    struct share_group_member_metadata_key key = {str_of(member->group->id), str_of(member->id)};
    PUT(member->group, share_group_current_member_assignment, &key, NULL);
    PUT(member->group, share_group_target_assignment_member, &key, NULL);
    PUT(member->group, share_group_member_metadata, &key, NULL);
}

void share_put_end(struct group *group)
{
    struct share_group_metadata_key key = {str_of(group->id)};
    struct share_member *member;
    for (size_t at = 0; map_next(&group->share->members, &at, &member);)
        share_put_gone(member);
    PUT(group, share_group_target_assignment_metadata, &key, NULL);
    PUT(group, share_group_state_partition_metadata, &key, NULL);
    PUT(group, share_group_metadata, &key, NULL);
}

/* ---- ledgers ---- */

struct named_partitions { /* As they stand in the record, where two types have this layout. */
    struct uuid topic_id;
    struct str name;
    struct {
        int32_t *items;
        int32_t count;
    } partitions;
};

static struct str name_of(const struct group *group, struct uuid topic_id)
{
    const struct topic *topic = image_topic_by_id(coordinators_of(group->groups)->settings->image, topic_id);
    return str_of(topic ? topic->name : "<UNKNOWN>");
}

static struct named_partitions *write_named(const struct group *group, const struct partition_set *set,
                                            struct arena *arena, int32_t *count)
{
    const struct topic_partitions *topics = pset_write(set, arena, count);
    struct named_partitions *named = arena_alloc(arena, ((size_t)*count + 1) * sizeof *named);
    for (int32_t i = 0; i < *count; i++)
        named[i] = (struct named_partitions){topics[i].topic_id,
                                             name_of(group, topics[i].topic_id),
                                             {topics[i].partitions.items, topics[i].partitions.count}};
    return named;
}

static void read_named(struct partition_set *set, const void *items, int32_t count)
{
    const struct named_partitions *topics = items;
    set->list.count = 0;
    for (int32_t t = 0; t < count; t++)
        for (int32_t p = 0; p < topics[t].partitions.count; p++)
            pset_add(set, partition_of(topics[t].topic_id, topics[t].partitions.items[p]));
}

void share_put_ledgers(struct group *group)
{
    const struct share_group *share = group->share;
    struct arena arena = {0};
    struct share_group_state_partition_metadata_key key = {str_of(group->id)};
    struct share_group_state_partition_metadata_value value = {0};
    _Static_assert(sizeof *value.initialized_topics.items == sizeof(struct named_partitions) &&
                       sizeof *value.initializing_topics.items == sizeof(struct named_partitions),
                   "another layout");
    value.initialized_topics.items =
        (void *)write_named(group, &share->ready, &arena, &value.initialized_topics.count);
    value.initializing_topics.items =
        (void *)write_named(group, &share->beginning, &arena, &value.initializing_topics.count);
    wire_array(&arena, &value.deleting_topics, share_group_state_partition_metadata_value_deleting_topic,
               (int32_t)share->ending.count);
    for (size_t i = 0; i < share->ending.count; i++) {
        value.deleting_topics.items[i].topic_id = share->ending.items[i];
        value.deleting_topics.items[i].topic_name = name_of(group, share->ending.items[i]);
    }
    PUT(group, share_group_state_partition_metadata, &key, &value);
    arena_free(&arena);
    share_group_index_topics(group);
}

/* ---- replay ---- */

static struct share_member *member_of(struct group *group, struct str id)
{
    struct share_member *member = share_member_find(group, id);
    return member ? member : share_member_add(group, id);
}

static void replay_member(struct share_member *member, const struct share_group_member_metadata_value *value)
{
    mem_free(member->rack);
    mem_free(member->client_id);
    mem_free(member->client_host);
    member->rack = mem_copy_str(value->rack_id);
    member->client_id = mem_copy_str(value->client_id);
    member->client_host = mem_copy_str(value->client_host);
    names_set(&member->names, value->subscribed_topic_names.items, value->subscribed_topic_names.count);
    share_member_count(member);
}

static void replay_current(struct share_member *member,
                           const struct share_group_current_member_assignment_value *value)
{
    member->epoch = value->member_epoch;
    member->previous_epoch = value->previous_member_epoch;
    PSET_READ(&member->assigned, value->assigned_partitions);
}

static void replay_ledgers(struct share_group *share,
                           const struct share_group_state_partition_metadata_value *value)
{
    read_named(&share->ready, value->initialized_topics.items, value->initialized_topics.count);
    read_named(&share->beginning, value->initializing_topics.items, value->initializing_topics.count);
    share->ending.count = 0;
    for (int32_t i = 0; i < value->deleting_topics.count; i++)
        vec_push(&share->ending, value->deleting_topics.items[i].topic_id);
    share_group_index_topics(share->group);
}

static void replay_value(struct group *group, int16_t kind, struct str member_id, const void *value)
{
    const struct share_group_metadata_value *own = value;
    const struct share_group_target_assignment_metadata_value *made = value;
    const struct share_group_target_assignment_member_value *target = value;
    switch (kind) {
    case 10: replay_member(member_of(group, member_id), value); break;
    case 11:
        group->share->epoch = own->epoch;
        group->share->metadata_hash = own->metadata_hash;
        break;
    case 12:
        group->share->target_epoch = made->assignment_epoch;
        group->share->target_ms = coordinator_time(made->assignment_timestamp);
        break;
    case 13: PSET_READ(&member_of(group, member_id)->target, target->topic_partitions); break;
    case 14: replay_current(member_of(group, member_id), value); break;
    default: replay_ledgers(group->share, value);
    }
}

void share_group_replay(struct groups *groups, int16_t kind, struct cursor key_in, int16_t version,
                        struct cursor value_in, bool removed, struct arena *arena)
{
    static const struct {
        const struct wire_message *key, *value;
    } kinds[] = {{&share_group_member_metadata_key_message, &share_group_member_metadata_value_message},
                 {&share_group_metadata_key_message, &share_group_metadata_value_message},
                 {&share_group_target_assignment_metadata_key_message,
                  &share_group_target_assignment_metadata_value_message},
                 {&share_group_target_assignment_member_key_message,
                  &share_group_target_assignment_member_value_message},
                 {&share_group_current_member_assignment_key_message,
                  &share_group_current_member_assignment_value_message},
                 {&share_group_state_partition_metadata_key_message,
                  &share_group_state_partition_metadata_value_message}};
    void *key, *value = NULL;
    if (wire_decode(kinds[kind - 10].key, kind, &key_in, arena, &key) ||
        (!removed &&
         (version != 0 || wire_decode(kinds[kind - 10].value, version, &value_in, arena, &value))))
        return;
    /* All keys begin with the group; those of 10, 13 and 14 go on with the member. */
    const struct share_group_member_metadata_key *ids = key;
    bool of_member = kind == 10 || kind == 13 || kind == 14;
    struct group *group = removed ? group_find(groups, ids->group_id) : group_make(groups, ids->group_id);
    if (!removed && !group->share)
        share_group_make(group);
    if (!removed) {
        replay_value(group, kind, of_member ? ids->member_id : STR_NULL, value);
    } else if (group && group->share && kind == 10) {
        struct share_member *gone = share_member_find(group, ids->member_id);
        if (gone)
            share_member_forget(gone);
    } else if (group && group->share && kind == 11) { /* The last record of a group. */
        share_group_free(group);
    }
}

void share_group_loaded(struct group *group)
{
    struct share_member *member;
    mark_if(group->share->beginning.list.count > 0, "share-groups",
            "a new coordinator finds share partitions initializing");
    for (size_t at = 0; map_next(&group->share->members, &at, &member);)
        share_member_heard(member);
}
