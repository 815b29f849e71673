/*
 * group_check.c - the invariants of the group coordinator; see node_check().
 *
 * The check of a group returns the memory that is counted for it.
 */
#include "broker/coordinators/group/group.h"

#include "common/bugs.h"

static void check_sorted(const struct partition_set *set)
{
    for (size_t i = 1; i < set->list.count; i++)
        verify(partition_order(&set->list.items[i - 1], &set->list.items[i]) < 0);
}

static bool are_disjoint(const struct partition_set *a, const struct partition_set *b)
{
    for (size_t i = 0; b->list.count > 0 && i < a->list.count; i++)
        if (pset_has(b, a->list.items[i]))
            return false;
    return true;
}

/* ---- classic groups ---- */

static void check_classic_member(const struct classic *classic, const struct classic_member *member)
{
    verify(map_get_str(&classic->members, str_of(member->id)) == member);
    verify(!member->instance_id || map_get_str(&classic->instances, str_of(member->instance_id)) == member);
    verify(member->pending == (member->protocols.count == 0));

    /* A request waits only in the phase whose end answers it. */
    verify(implies(member->join != NULL, classic->state == CLASSIC_PREPARING));
    verify(implies(member->sync != NULL, classic->state == CLASSIC_COMPLETING));
    verify(timer_is_set(&member->session) || member->join || member->sync);
}

static size_t check_classic(const struct group *group)
{
    const struct classic *classic = &group->classic;
    const struct classic_member *member;
    size_t bytes = 0, joined = 0, statics = 0, leaders = 0;

    for (size_t at = 0; map_next(&classic->members, &at, &member);) {
        verify(member->group == group);
        check_classic_member(classic, member);

        bytes += member->counted;
        joined += !member->pending;
        statics += member->instance_id != NULL;
        leaders += member == classic->leader && !member->pending;
    }
    verify(statics == classic->instances.count);
    verify(joined > 0 ? leaders == 1 : classic->leader == NULL);

    if (classic->state != CLASSIC_PREPARING)
        verify((classic->state == CLASSIC_EMPTY) == (joined == 0));
    if (classic->state != CLASSIC_STABLE)
        verify(timer_is_set(&classic->phase) == (classic->state != CLASSIC_EMPTY));
    return bytes;
}

/* ---- consumer groups ---- */

/* Returns how many of the partitions the index has under this member. */
static size_t check_owned(const struct consumer_member *member, const struct partition_set *set)
{
    const struct consumer *consumer = member->group->consumer;
    size_t indexed = 0;

    check_sorted(set);
    for (size_t i = 0; i < set->list.count; i++) {
        const struct consumer_member *owner = map_get(&consumer->owners, &set->list.items[i], PARTITION_KEY);
        if (!has_bug(BUG_TWO_OWNERS))
            verify(owner == member || (owner && consumer->has_overlap));
        indexed += owner == member;
    }
    return indexed;
}

static void check_consumer_member(const struct consumer *consumer, const struct consumer_member *member)
{
    verify(map_get_str(&consumer->members, str_of(member->id)) == member);
    verify(!member->instance_id || map_get_str(&consumer->instances, str_of(member->instance_id)) == member);
    verify(member->epoch <= consumer->target_epoch);
    verify(member->epoch >= 0 || (member->epoch == EPOCH_LEAVE_STATIC && member->instance_id));

    check_sorted(&member->target);
    verify(are_disjoint(&member->assigned, &member->revoking));
    verify(implies(member->revoking.list.count > 0, member->state == MEMBER_REVOKING));

    verify(timer_is_set(&member->session));
    if (member->state == MEMBER_REVOKING && !member->classic_session_ms && member->epoch >= 0)
        verify(timer_is_set(&member->rebalance));
}

static size_t check_consumer(const struct group *group)
{
    const struct consumer *consumer = group->consumer;
    const struct consumer_member *member, *other;
    size_t bytes = 0, statics = 0, owned = 0;

    verify(consumer->target_epoch <= consumer->epoch);
    for (size_t at = 0; map_next(&consumer->members, &at, &member);) {
        verify(member->group == group);
        check_consumer_member(consumer, member);
        for (size_t later = at; !consumer->has_overlap && map_next(&consumer->members, &later, &other);)
            verify(are_disjoint(&member->target, &other->target));

        bytes += member->counted;
        statics += member->instance_id != NULL;
        owned += check_owned(member, &member->assigned) + check_owned(member, &member->revoking);
    }

    verify(statics == consumer->instances.count);
    verify(owned == consumer->owners.count);
    return bytes;
}

/* ---- streams groups ---- */

static void check_active_tasks(const struct streams_member *a, const struct streams_member *b)
{
    verify(are_disjoint(&a->target.of[TASK_ACTIVE], &b->target.of[TASK_ACTIVE]));
    if (has_bug(BUG_TASK_TWICE))
        return;

    verify(are_disjoint(&a->assigned.of[TASK_ACTIVE], &b->assigned.of[TASK_ACTIVE]));
    verify(are_disjoint(&a->assigned.of[TASK_ACTIVE], &b->revoking.of[TASK_ACTIVE]));
    verify(are_disjoint(&b->assigned.of[TASK_ACTIVE], &a->revoking.of[TASK_ACTIVE]));
}

static size_t check_streams(const struct group *group)
{
    const struct streams *streams = group->streams;
    const struct streams_member *member, *other;
    size_t bytes = streams->counted + streams->description.counted;

    task_holders_check(streams);
    verify(streams->target_epoch <= streams->epoch);
    verify(implies(streams->members.count > 0, streams_topology(streams) != NULL));
    for (size_t at = 0; map_next(&streams->members, &at, &member);) {
        verify(member->group == group);
        verify(streams_find(group, str_of(member->id)) == member);
        verify(member->epoch <= streams->epoch);
        verify(timer_is_set(&member->session));
        verify(implies(member->state == STREAMS_REVOKING, timer_is_set(&member->rebalance)));

        verify(tasks_empty(&member->revoking) || member->state == STREAMS_REVOKING);
        verify(!tasks_overlap(&member->revoking, &member->assigned));
        for (size_t later = at; map_next(&streams->members, &later, &other);)
            check_active_tasks(member, other);

        bytes += member->counted;
    }
    return bytes;
}

/* ---- share groups ---- */

static void check_indexed(const struct share_group *share, struct uuid topic_id)
{
    size_t index = 0;
    while (index < share->topics.count && !uuid_eq(share->topics.items[index].id, topic_id))
        index++;
    verify(index < share->topics.count);
}

static size_t check_share(const struct group *group)
{
    const struct share_group *share = group->share;
    const struct share_member *member;
    size_t bytes = 0;

    verify(share->target_epoch <= share->epoch);
    check_sorted(&share->ready);
    verify(are_disjoint(&share->ready, &share->beginning));
    for (size_t i = 0; i < share->ready.list.count; i++)
        check_indexed(share, share->ready.list.items[i].topic_id);
    for (size_t i = 0; i < share->beginning.list.count; i++)
        check_indexed(share, share->beginning.list.items[i].topic_id);
    verify(implies(share->busy != NULL, !list_empty(&share->rounds)));
    list_each(&share->rounds, link)
        verify(timer_is_set(&container_of(link, struct share_round, link)->timer));

    for (size_t at = 0; map_next(&share->members, &at, &member);) {
        verify(member->group == group);
        verify(share_member_find(group, str_of(member->id)) == member);
        verify(member->epoch <= share->target_epoch);
        verify(timer_is_set(&member->session));
        check_sorted(&member->assigned);

        bytes += member->counted;
    }
    return bytes;
}

/* ---- all groups ---- */

static size_t check_group(const struct group *group)
{
    const struct group_offset *offset;
    size_t bytes = group->counted + check_classic(group);
    int protocols = (group->classic.state != CLASSIC_EMPTY) + (group->consumer != NULL) +
                    (group->streams != NULL) + (group->share != NULL);

    verify(protocols <= 1);
    verify(group_epoch(group) >= 0);

    /* A visible offset is outside any open transaction, and a response with it waits for its record. */
    for (size_t at = 0; map_next(&group->offsets, &at, &offset);) {
        verify(!offset->pending);
        verify(offset->group == group && offset->by_name.next && offset->by_id.next);
        verify(offset->record < group->groups->shard->last_offset || group->groups->shard->lost);
    }

    if (group->consumer)
        bytes += check_consumer(group);
    if (group->streams)
        bytes += check_streams(group);
    if (group->share)
        bytes += check_share(group);
    return bytes;
}

void groups_check(const struct coordinators *coordinators)
{
    const struct shard *shard;
    const struct group *group;
    const struct match *match;
    size_t bytes = 0, offsets = 0, txns = 0;
    bool is_loading = false;

    for (size_t at = 0; map_next(&coordinators->shards[COORDINATOR_GROUP], &at, &shard);) {
        const struct groups *groups = shard->state;
        verify(groups->shard == shard);
        verify(timer_is_set(&groups->regular) == !shard->loading);
        is_loading |= shard->loading;
        txns += groups->txns.count;

        /* A part of a compacted log need not add up to a valid group. */
        for (size_t next = 0; !shard->loading && map_next(&groups->by_id, &next, &group);) {
            verify(group->groups == groups);
            verify(group_find(groups, str_of(group->id)) == group);
            bytes += check_group(group);
            offsets += group->offsets.count;
        }
    }

    for (size_t at = 0; coordinators->matches && map_next(&coordinators->matches->by_text, &at, &match);)
        bytes += match->counted;
    verify(is_loading || coordinators->told_bytes == (int64_t)bytes);
    verify(coordinators->lasting_bytes[LASTING_OFFSETS] >= (int64_t)(offsets * sizeof(struct group_offset)));
    verify(implies(txns == 0, coordinators->lasting_bytes[LASTING_PENDING] == 0));
}
