/*
 * task_holders.c - which members of a streams group have a task, or have yet to revoke it; see streams.h.
 *
 * With this index a member that gets a task looks at the task's few holders, and not at all members.
 * streams->holders maps a task to its holder_list, which is never empty and has each member once.
 */
#include "broker/coordinators/group/streams.h"

#include "broker/coordinators/group/group.h"
#include "common/bugs.h"

typedef VEC(struct streams_member *) holder_list;
typedef void task_visitor(struct streams_member *member, struct group_partition task);

static holder_list *holders_of(const struct streams_member *member, struct group_partition task)
{
    return map_get(&member->group->streams->holders, &task, PARTITION_KEY);
}

/* Returns the list's length if the member is not in it. */
static size_t index_in(const holder_list *holders, const struct streams_member *member)
{
    size_t index = 0;
    while (index < holders->count && holders->items[index] != member)
        index++;
    return index;
}

static void visit_tasks(struct streams_member *member, task_visitor *visit)
{
    for (int kind = 0; kind < TASK_KINDS; kind++) {
        for (size_t i = 0; i < member->assigned.of[kind].list.count; i++)
            visit(member, member->assigned.of[kind].list.items[i]);
        for (size_t i = 0; i < member->revoking.of[kind].list.count; i++)
            visit(member, member->revoking.of[kind].list.items[i]);
    }
}

static void add_holder(struct streams_member *member, struct group_partition task)
{
    holder_list *holders = holders_of(member, task);
    if (!holders) {
        holders = mem_zalloc(sizeof *holders);
        map_put(&member->group->streams->holders, &task, PARTITION_KEY, holders);
    }

    if (index_in(holders, member) == holders->count)
        vec_push(holders, member);
}

/* While the log is replayed no member is in the index. */
static void remove_holder(struct streams_member *member, struct group_partition task)
{
    holder_list *holders = holders_of(member, task);
    size_t index = holders ? index_in(holders, member) : 0;
    if (!holders || index == holders->count)
        return;

    vec_remove(holders, index);
    if (holders->count > 0)
        return;

    map_remove(&member->group->streams->holders, &task, PARTITION_KEY);
    vec_free(holders);
    mem_free(holders);
}

void task_holders_add(struct streams_member *member)
{
    visit_tasks(member, add_holder);
}

void task_holders_remove(struct streams_member *member)
{
    visit_tasks(member, remove_holder);
}

bool task_holders_block(const struct streams_member *member, enum task_kind kind, struct group_partition task)
{
    const holder_list *holders = has_bug(BUG_TASK_TWICE) ? NULL : holders_of(member, task);

    for (size_t i = 0; holders && i < holders->count; i++) {
        const struct streams_member *other = holders->items[i];
        bool runs_it = pset_has(&other->assigned.of[TASK_ACTIVE], task) ||
                       pset_has(&other->revoking.of[TASK_ACTIVE], task);
        bool is_same_process = str_eq(streams_info(other)->process_id, streams_info(member)->process_id);

        verify(other != member);
        if (is_same_process || (kind == TASK_ACTIVE && runs_it))
            return true;
    }
    return false;
}

static void check_holder(struct streams_member *member, struct group_partition task)
{
    const holder_list *holders = holders_of(member, task);
    verify(holders && index_in(holders, member) < holders->count);
}

void task_holders_check(const struct streams *streams)
{
    struct streams_member *member;
    const holder_list *holders;
    struct str key;

    for (size_t at = 0; map_next(&streams->members, &at, (void *)&member);)
        visit_tasks(member, check_holder);

    for (size_t at = 0; map_next_key(&streams->holders, &at, &key, (void *)&holders);) {
        struct group_partition task = {0};
        memcpy(&task, key.data, PARTITION_KEY);

        verify(holders->count > 0);
        for (size_t i = 0; i < holders->count; i++)
            verify(tasks_have(&holders->items[i]->assigned, task) ||
                   tasks_have(&holders->items[i]->revoking, task));
    }
}
