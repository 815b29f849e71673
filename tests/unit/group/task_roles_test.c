/* task_roles_test.c - a member of a streams group on its way to a target that gives a task another role. */
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>

static struct group *group;

static struct streams_member *add(const char *id, const char *process, enum task_kind kind)
{
    struct streams_member *member = streams_add(group, str_of(id));
    struct streams_group_member_metadata_value info = {.process_id = str_of(process),
                                                       .rebalance_timeout_ms = 60000};
    kept_set(&member->info, &streams_group_member_metadata_value_message, &info);

    if (kind < TASK_KINDS)
        pset_add(&member->assigned.of[kind], task_of(0, 0));
    task_holders_add(member);
    return member;
}

static void begin(void)
{
    struct streams_group_topology_value_subtopology part = {.subtopology_id = STR("0")};
    group_world_begin(1);
    group = group_make(group_world.groups, STR("g"));
    streams_new(group);
    streams_set_topology(group, &(topology_value){.subtopologies = {&part, 1}});
}

/* TASK_KINDS: the member shall not have the task. */
static void aim(struct streams_member *member, enum task_kind kind)
{
    tasks_free(&member->target);
    if (kind < TASK_KINDS)
        pset_add(&member->target.of[kind], task_of(0, 0));
    group->streams->target_epoch = ++group->streams->epoch;
}

/* The member reports the task in this role. Returns the role that it is told; TASK_KINDS stands for none. */
static enum task_kind report(struct streams_member *member, enum task_kind kind)
{
    struct task_set owned = {0};
    if (kind < TASK_KINDS)
        pset_add(&owned.of[kind], task_of(0, 0));
    streams_reconcile(member, &owned);
    tasks_free(&owned);
    task_holders_check(group->streams);

    enum task_kind told = TASK_KINDS;
    for (int role = 0; role < TASK_KINDS; role++)
        if (member->assigned.of[role].list.count > 0) {
            cr_assert_eq(told, TASK_KINDS, "It is told two roles.");
            told = (enum task_kind)role;
        }
    return told;
}

Test(task_roles, a_copy_stays_until_the_active_task_is_free)
{
    for (enum task_kind copy = TASK_STANDBY; copy < TASK_KINDS; copy++) {
        begin();
        struct streams_member *from = add("a", "p", TASK_ACTIVE), *to = add("b", "q", copy);
        aim(from, TASK_STANDBY);
        aim(to, TASK_ACTIVE);

        cr_assert_eq(report(to, copy), copy);
        cr_assert_eq(report(from, TASK_ACTIVE), TASK_STANDBY);
        cr_assert_eq(report(to, copy), copy);
        cr_assert(from->state == STREAMS_REVOKING && to->state == STREAMS_WAITING);

        cr_assert_eq(report(from, TASK_STANDBY), TASK_STANDBY);
        cr_assert_eq(report(to, copy), TASK_ACTIVE);
        cr_assert(from->state == STREAMS_STABLE && to->state == STREAMS_STABLE);
        group_world_end();
    }
}

Test(task_roles, a_warm_up_task_becomes_a_standby_at_once)
{
    begin();
    struct streams_member *member = add("a", "p", TASK_WARMUP);
    aim(member, TASK_STANDBY);

    cr_assert_eq(report(member, TASK_WARMUP), TASK_STANDBY);
    cr_assert_eq(member->state, STREAMS_STABLE);
    group_world_end();
}

Test(task_roles, a_standby_that_was_not_yet_promoted_still_keeps_out_the_threads_of_its_process)
{
    begin();
    struct streams_member *slow = add("a", "p", TASK_STANDBY), *neighbour = add("b", "p", TASK_KINDS);
    aim(slow, TASK_ACTIVE);
    cr_assert_eq(report(slow, TASK_STANDBY), TASK_ACTIVE);

    aim(slow, TASK_KINDS);
    aim(neighbour, TASK_ACTIVE);
    cr_assert_eq(report(slow, TASK_STANDBY), TASK_KINDS);
    cr_assert_eq(report(neighbour, TASK_KINDS), TASK_KINDS);

    cr_assert_eq(report(slow, TASK_KINDS), TASK_KINDS);
    cr_assert_eq(report(neighbour, TASK_KINDS), TASK_ACTIVE);
    group_world_end();
}
