/* streams_static.c - see streams_static.h. */
#include "broker/coordinators/group/streams_static.h"

#include "broker/coordinators/group/group.h"

struct streams_member *static_member_find(const struct group *group, struct str instance_id)
{
    struct streams_member *member;
    if (!group || !group->streams || instance_id.size <= 0)
        return NULL;

    for (size_t at = 0; map_next(&group->streams->members, &at, &member);)
        if (str_eq(streams_info(member)->instance_id, instance_id))
            return member;
    return NULL;
}

int16_t static_member_check(const struct group *group, const struct streams_group_heartbeat_request *beat,
                            const char **why)
{
    if (beat->instance_id.size < 0 || !group || !group->streams)
        return KE_NONE;

    const struct streams_member *same = streams_find(group, beat->member_id);
    if (same && str_eq(streams_info(same)->instance_id, beat->instance_id))
        return KE_NONE;
    if (same) {
        *why = "A member cannot change its InstanceId.";
        return KE_INVALID_REQUEST;
    }

    const struct streams_member *owner = static_member_find(group, beat->instance_id);
    if (owner && beat->member_epoch != EPOCH_JOIN) {
        *why = "The static member was fenced by another member with the same group.instance.id.";
        return KE_FENCED_INSTANCE_ID;
    }
    if (owner && owner->epoch != EPOCH_LEAVE_STATIC) {
        *why = "Another member has this group.instance.id. It must leave or time out first.";
        return KE_UNRELEASED_INSTANCE_ID;
    }
    return KE_NONE;
}

void static_member_leave(struct streams_member *member)
{
    if (member->epoch == EPOCH_LEAVE_STATIC)
        return;

    task_holders_remove(member);
    tasks_free(&member->revoking);
    task_holders_add(member);
    member->state = STREAMS_STABLE;
    member->previous_epoch = member->epoch;
    member->epoch = EPOCH_LEAVE_STATIC;
    streams_set_deadline(member);
    streams_put_current(member);
}

struct streams_member *static_member_replace(struct streams_member *old, struct str id)
{
    verify(old->epoch == EPOCH_LEAVE_STATIC);
    verify(!streams_find(old->group, id));

    struct streams_member *member = streams_add(old->group, id);
    member->info = old->info;
    old->info = (struct kept){0};
    tasks_take(&member->target, &old->target);

    streams_put_gone(old);
    streams_forget(old);
    streams_count(member);
    streams_put_info(member);
    streams_put_target(member);
    return member;
}
