/* streams_records.c - a streams group in __consumer_offsets, kinds 17 to 23 of its records; see streams.h. */
#include "broker/coordinators/group/group.h"

#include "common/marks.h"

#include <stdlib.h>

#define PUT(group, kind, key, value) \
    coordinator_put((group)->groups->shard, &kind##_key_message, key, &kind##_value_message, 0, value)

#define COPIES STR("num.standby.replicas")

void streams_put_epoch(struct group *group)
{
    const struct streams *streams = group->streams;
    char copies[12];
    struct buf text = {0};
    buf_put_decimal(&text, streams->copies);
    text_join(copies, sizeof copies, (struct str){(char *)text.data, (int32_t)text.size}, "");
    buf_free(&text);
    struct streams_group_metadata_value_last_assignment_config config = {COPIES, str_of(copies)};
    struct streams_group_metadata_key key = {str_of(group->id)};
    struct streams_group_metadata_value value = {
        .epoch = streams->epoch,
        .validated_topology_epoch =
            streams->plan.status == STREAMS_FINE ? streams_topology(streams)->epoch : -1,
        .stored_description_topology_epoch = -1,
        .failed_description_topology_epoch = -1};
    value.last_assignment_configs.items = &config;
    value.last_assignment_configs.count = streams->copies >= 0;
    group->epoch_ms = replicas_stamp(coordinators_of(group->groups)->replicas);
    PUT(group, streams_group_metadata, &key, &value);
}

void streams_put_target_epoch(struct group *group)
{
    struct streams_group_target_assignment_metadata_key key = {str_of(group->id)};
    struct streams_group_target_assignment_metadata_value value = {group->streams->target_epoch,
                                                                   group->streams->target_ms};
    PUT(group, streams_group_target_assignment_metadata, &key, &value);
}

void streams_put_topology(struct group *group)
{
    struct streams_group_topology_key key = {str_of(group->id)};
    PUT(group, streams_group_topology, &key, group->streams->topology.value);
}

void streams_put_info(const struct streams_member *member)
{
    struct streams_group_member_metadata_key key = {str_of(member->group->id), str_of(member->id)};
    PUT(member->group, streams_group_member_metadata, &key, member->info.value);
}

void streams_put_target(const struct streams_member *member)
{
    const topology_value *topology = streams_topology(member->group->streams);
    struct arena arena = {0};
    struct streams_group_target_assignment_member_key key = {str_of(member->group->id), str_of(member->id)};
    struct streams_group_target_assignment_member_value value = {0};
    TASKS_WRITE(&member->target.of[TASK_ACTIVE], topology, &arena, value.active_tasks);
    TASKS_WRITE(&member->target.of[TASK_STANDBY], topology, &arena, value.standby_tasks);
    TASKS_WRITE(&member->target.of[TASK_WARMUP], topology, &arena, value.warmup_tasks);
    PUT(member->group, streams_group_target_assignment_member, &key, &value);
    arena_free(&arena);
}

void streams_put_current(const struct streams_member *member)
{
    const topology_value *topology = streams_topology(member->group->streams);
    const struct partition_set *has = member->assigned.of, *gives_up = member->revoking.of;
    struct arena arena = {0};
    struct streams_group_current_member_assignment_key key = {str_of(member->group->id), str_of(member->id)};
    struct streams_group_current_member_assignment_value value = {.member_epoch = member->epoch,
                                                                  .previous_member_epoch =
                                                                      member->previous_epoch,
                                                                  .state = (int8_t)member->state};
    TASKS_WRITE_OWNED(&has[TASK_ACTIVE], topology, &arena, value.active_tasks);
    TASKS_WRITE_OWNED(&has[TASK_STANDBY], topology, &arena, value.standby_tasks);
    TASKS_WRITE_OWNED(&has[TASK_WARMUP], topology, &arena, value.warmup_tasks);
    TASKS_WRITE_OWNED(&gives_up[TASK_ACTIVE], topology, &arena, value.active_tasks_pending_revocation);
    TASKS_WRITE_OWNED(&gives_up[TASK_STANDBY], topology, &arena, value.standby_tasks_pending_revocation);
    TASKS_WRITE_OWNED(&gives_up[TASK_WARMUP], topology, &arena, value.warmup_tasks_pending_revocation);
    PUT(member->group, streams_group_current_member_assignment, &key, &value);
    arena_free(&arena);
}

void streams_put_gone(const struct streams_member *member)
{
    /* The three keys are alike: group, member. */
    struct streams_group_member_metadata_key key = {str_of(member->group->id), str_of(member->id)};
    PUT(member->group, streams_group_current_member_assignment, &key, NULL);
    PUT(member->group, streams_group_target_assignment_member, &key, NULL);
    PUT(member->group, streams_group_member_metadata, &key, NULL);
}

void streams_put_end(struct group *group)
{
    struct streams_group_metadata_key key = {str_of(group->id)};
    struct streams_member *member;
    for (size_t at = 0; map_next(&group->streams->members, &at, &member);)
        streams_put_gone(member);
    PUT(group, streams_group_target_assignment_metadata, &key, NULL);
    PUT(group, streams_group_topology, &key, NULL);
    PUT(group, streams_group_metadata, &key, NULL);
}

/* ---- replay ---- */

static void replay_group(struct group *group, int16_t kind, void *value, struct arena *arena)
{
    struct streams *streams = group->streams ? group->streams : streams_new(group);
    const struct streams_group_metadata_value *own = value;
    const struct streams_group_target_assignment_metadata_value *made = value;
    if (kind == 17) {
        streams->epoch = own->epoch;
        group->epoch_ms = group->groups->replay_ms;
        for (int32_t i = 0; i < own->last_assignment_configs.count; i++)
            if (str_eq(own->last_assignment_configs.items[i].key, COPIES))
                streams->copies = (int32_t)strtol(
                    arena_printf(arena, "%.*s", STR_ARG(own->last_assignment_configs.items[i].value)).data,
                    NULL, 10);
    } else if (kind == 20) {
        streams->target_epoch = made->assignment_epoch;
        streams->target_ms = coordinator_time(made->assignment_timestamp);
    } else if (!topology_find_fault(value, arena)) {
        streams_set_topology(group, value);
    }
}

static void replay_current(struct streams_member *member,
                           const struct streams_group_current_member_assignment_value *value)
{
    const topology_value *topology = streams_topology(member->group->streams);
    struct partition_set *has = member->assigned.of, *gives_up = member->revoking.of;
    int32_t epoch = value->member_epoch;
    TASKS_READ_OWNED(&has[TASK_ACTIVE], topology, value->active_tasks, epoch);
    TASKS_READ_OWNED(&has[TASK_STANDBY], topology, value->standby_tasks, 0);
    TASKS_READ_OWNED(&has[TASK_WARMUP], topology, value->warmup_tasks, 0);
    TASKS_READ_OWNED(&gives_up[TASK_ACTIVE], topology, value->active_tasks_pending_revocation, epoch);
    TASKS_READ_OWNED(&gives_up[TASK_STANDBY], topology, value->standby_tasks_pending_revocation, 0);
    TASKS_READ_OWNED(&gives_up[TASK_WARMUP], topology, value->warmup_tasks_pending_revocation, 0);
    member->epoch = epoch;
    member->previous_epoch = value->previous_member_epoch;
    member->state = value->state >= STREAMS_STABLE && value->state <= STREAMS_WAITING
                        ? (enum streams_member_state)value->state
                        : STREAMS_STABLE;
}

static void replay_target(struct streams_member *member,
                          const struct streams_group_target_assignment_member_value *value)
{
    const topology_value *topology = streams_topology(member->group->streams);
    TASKS_READ(&member->target.of[TASK_ACTIVE], topology, value->active_tasks);
    TASKS_READ(&member->target.of[TASK_STANDBY], topology, value->standby_tasks);
    TASKS_READ(&member->target.of[TASK_WARMUP], topology, value->warmup_tasks);
}

static void learn(struct streams_member *member, const struct streams_group_member_metadata_value *info)
{
    kept_set(&member->info, &streams_group_member_metadata_value_message, info);
    streams_count(member);
}

static void replay_member(struct group *group, int16_t kind, struct str id, void *value)
{
    if (!group->streams)
        streams_new(group);
    struct streams_member *member = streams_find(group, id);
    if (!member)
        member = streams_add(group, id);
    if (kind == 19)
        learn(member, value);
    else if (kind == 21)
        replay_target(member, value);
    else
        replay_current(member, value);
}

void streams_replay(struct groups *groups, int16_t kind, struct cursor key_in, int16_t version,
                    struct cursor value_in, bool removed, struct arena *arena)
{
    static const struct {
        const struct wire_message *key, *value;
    } kinds[] = {{&streams_group_metadata_key_message, &streams_group_metadata_value_message},
                 {NULL, NULL}, /* 18: of Kafka 4.0, and nothing that counts. */
                 {&streams_group_member_metadata_key_message, &streams_group_member_metadata_value_message},
                 {&streams_group_target_assignment_metadata_key_message,
                  &streams_group_target_assignment_metadata_value_message},
                 {&streams_group_target_assignment_member_key_message,
                  &streams_group_target_assignment_member_value_message},
                 {&streams_group_current_member_assignment_key_message,
                  &streams_group_current_member_assignment_value_message},
                 {&streams_group_topology_key_message, &streams_group_topology_value_message}};
    void *key, *value = NULL;
    if (!kinds[kind - 17].key || wire_decode(kinds[kind - 17].key, kind, &key_in, arena, &key) ||
        (!removed &&
         (version != 0 || wire_decode(kinds[kind - 17].value, version, &value_in, arena, &value))))
        return;
    /* All keys begin with the group; those of 19, 21 and 22 go on with the member. */
    const struct streams_group_member_metadata_key *ids = key;
    bool of_member = kind == 19 || kind == 21 || kind == 22;
    struct group *known = group_find(groups, ids->group_id);
    struct streams_member *member =
        of_member && known && known->streams ? streams_find(known, ids->member_id) : NULL;
    if (!removed && of_member)
        replay_member(group_make(groups, ids->group_id), kind, ids->member_id, value);
    else if (!removed)
        replay_group(group_make(groups, ids->group_id), kind, value, arena);
    else if (member && kind == 19)
        streams_forget(member);
    else if (known && known->streams && kind == 17) /* The group's own record is the last to go. */
        streams_free(known);
}

void streams_loaded(struct group *group)
{
    struct streams *streams = group->streams;
    const struct image *image = coordinators_of(group->groups)->settings->image;
    struct streams_member *member;
    int64_t tasks = 0, given = 0;
    for (size_t at = 0; map_next(&streams->members, &at, &member);) {
        if (!member->info.value || !streams->topology.value) { /* The log does not tell who it is. */
            mark_reached("groups", "a new coordinator drops an incomplete streams member");
            streams_forget(member);
            continue;
        }
        given += (int64_t)member->target.of[TASK_ACTIVE].list.count;
        task_holders_add(member);
        streams_count(member);
        streams_heard(member);
        mark_if(member->state == STREAMS_REVOKING, "groups", "a streams group is loaded during a revocation");
        streams_set_deadline(member);
    }
    if (!streams->topology.value)
        return;
    streams->topics_version = image->topics_version;
    plan_make(&streams->plan, streams_topology(streams), image);
    for (size_t i = 0; i < streams->plan.tasks.count && streams->plan.status == STREAMS_FINE; i++)
        tasks += streams->plan.tasks.items[i];
    streams->outdated = tasks != given;
}
