/* classic_records.c - a classic group as a record of __consumer_offsets, there and back; see classic.h. */
#include "broker/coordinators/group/classic_parts.h"

#include "common/marks.h"

void classic_record(struct group *group)
{
    const struct classic *classic = &group->classic;
    struct arena arena = {0};
    struct classic_member *member;
    struct group_metadata_key key = {str_of(group->id)};
    struct group_metadata_value *value = wire_new(&arena, group_metadata_value);
    int32_t count = 0;
    value->protocol_type = str_of(classic->protocol_type ? classic->protocol_type : "");
    value->generation = classic->generation;
    value->protocol = str_of(classic->protocol);
    value->leader = classic->leader ? str_of(classic->leader->id) : STR_NULL;
    value->current_state_timestamp = classic->since_ms;
    wire_array(&arena, &value->members, group_metadata_value_member, classic_size(group));
    for (size_t at = 0; map_next(&classic->members, &at, &member);)
        if (!member->pending)
            value->members.items[count++] = (struct group_metadata_value_member){
                .member_id = str_of(member->id),
                .group_instance_id = str_of(member->instance_id),
                .client_id = str_of(member->client_id),
                .client_host = str_of(member->client_host),
                .rebalance_timeout = member->rebalance_ms,
                .session_timeout = member->session_ms,
                .subscription = classic_metadata(group, member),
                .assignment = {member->assignment.data, (int32_t)member->assignment.size}};
    coordinator_put(group->groups->shard, &group_metadata_key_message, &key, &group_metadata_value_message, 3,
                    value);
    group->recorded = true;
    arena_free(&arena);
}

void classic_leave_all(struct group *group, int16_t error)
{
    struct classic *classic = &group->classic;
    struct classic_member *member;
    timer_cancel(timers_of(group), &classic->phase);
    for (size_t at = 0; map_next(&classic->members, &at, &member);)
        classic_remove(member, error);
    mem_free(classic->protocol_type);
    mem_free(classic->protocol);
    classic->protocol_type = classic->protocol = NULL;
}

void classic_replay(struct group *group, const struct group_metadata_value *value)
{
    struct classic *classic = &group->classic;
    classic_leave_all(group, KE_NOT_COORDINATOR);
    group->recorded = true;
    classic->generation = value->generation;
    classic->protocol_type = str_empty(value->protocol_type) ? NULL : mem_copy_str(value->protocol_type);
    classic->protocol = mem_copy_str(value->protocol);
    classic->since_ms = coordinator_time(value->current_state_timestamp);
    classic->state = value->members.count ? CLASSIC_STABLE : CLASSIC_EMPTY;
    for (int32_t i = 0; i < value->members.count; i++) {
        const struct group_metadata_value_member *from = &value->members.items[i];
        if (classic_find(group, from->member_id))
            continue;
        struct classic_member *member = classic_add(group, from->member_id);
        member->instance_id = mem_copy_str(from->group_instance_id);
        if (member->instance_id)
            map_put_str(&classic->instances, from->group_instance_id, member);
        member->client_id = mem_copy_str(from->client_id);
        member->client_host = mem_copy_str(from->client_host);
        member->session_ms = from->session_timeout > 0 ? from->session_timeout : 1;
        member->rebalance_ms = from->rebalance_timeout < 0 ? member->session_ms : from->rebalance_timeout;
        member->synced = true;
        protocols_add(&member->protocols, value->protocol.size < 0 ? STR("") : value->protocol,
                      from->subscription);
        if (from->assignment.size > 0)
            buf_put(&member->assignment, from->assignment.data, (size_t)from->assignment.size);
        classic_count(member);
        if (!classic->leader || str_eq(from->member_id, value->leader))
            classic->leader = member;
    }
}

void classic_loaded(struct group *group)
{
    struct classic_member *member;
    mark_if(group->classic.members.count > 0, "groups",
            "a classic group is loaded or downgraded with members");
    for (size_t at = 0; map_next(&group->classic.members, &at, &member);)
        classic_heard(member);
}

void classic_init(struct group *group)
{
    group->classic = (struct classic){0};
    group->classic.phase.fire = classic_on_phase;
    classic_enter(group, CLASSIC_EMPTY);
}

void classic_free(struct group *group)
{
    classic_leave_all(group, KE_NOT_COORDINATOR);
    map_free(&group->classic.members);
    map_free(&group->classic.instances);
}
