/* share_group_test.c - a share group as its next coordinator finds it in the log. */
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>

static struct share_member *join(struct group *group, const char *id, struct group_partition partition)
{
    struct share_member *member = share_member_add(group, str_of(id));
    const struct str names[] = {STR("t"), STR("a")};
    names_set(&member->names, names, 2);
    member->client_id = mem_copy_text(id, strlen(id));
    member->client_host = mem_copy_text("/here", 5);
    member->epoch = 6;
    member->previous_epoch = 5;
    pset_add(&member->target, partition);
    pset_add(&member->assigned, partition);
    share_put_member(member);
    share_put_target(member);
    share_put_current(member);
    return member;
}

static struct group *fail_over(void)
{
    coordinator_write(&group_world.shard);
    group_world_fail_over();
    return group_find(group_world.groups, STR("g"));
}

Test(share_group, survives_its_coordinator)
{
    group_world_begin(1);
    group_world_topic("t", 3);
    const struct uuid topic = image_topic(group_world.image, STR("t"))->id, gone = {{9}};
    struct group *group = group_make(group_world.groups, STR("g"));
    share_group_make(group);
    group->share->epoch = group->share->target_epoch = 6;
    group->share->target_ms = 1234;
    pset_add(&group->share->ready, partition_of(topic, 0));
    pset_add(&group->share->ready, partition_of(topic, 2));
    pset_add(&group->share->beginning, partition_of(topic, 1));
    vec_push(&group->share->ending, gone);
    share_put_epoch(group);
    share_put_target_epoch(group);
    share_put_ledgers(group);
    join(group, "one", partition_of(topic, 0));
    join(group, "two", partition_of(topic, 2));

    group = fail_over();
    const struct share_group *share = group->share;
    cr_assert(share->epoch == 6 && share->target_epoch == 6 && share->target_ms == 1234);
    cr_assert(share->ready.list.count == 2 && pset_has(&share->ready, partition_of(topic, 2)));
    cr_assert(share->beginning.list.count == 1 && pset_has(&share->beginning, partition_of(topic, 1)));
    cr_assert_eq(group_world.groups->share_topics.lists.count, 2);
    cr_assert(share->ending.count == 1 && uuid_eq(share->ending.items[0], gone));
    struct share_member *two = share_member_find(group, STR("two"));
    cr_assert(share->members.count == 2 && two->epoch == 6 && two->previous_epoch == 5);
    cr_assert(pset_has(&two->target, partition_of(topic, 2)) && pset_equal(&two->target, &two->assigned));
    cr_assert(two->names.count == 2 && strcmp(two->names.items[0], "a") == 0);
    cr_assert(strcmp(two->client_id, "two") == 0 && strcmp(two->client_host, "/here") == 0 && !two->rack);

    share_put_gone(two);
    share_member_forget(two);
    group = fail_over();
    cr_assert(group->share->members.count == 1 && !share_member_find(group, STR("two")));
    share_put_end(group);
    group = fail_over();
    cr_assert_null(group);
    group_world_end();
}

Test(share_group, partitions_are_shared_out_once_for_all_who_come_at_a_time)
{
    group_world_begin(1);
    group_world_set("group.share.assignment.interval.ms", "2000");
    group_world_topic("t", 2);
    const struct uuid topic = image_topic(group_world.image, STR("t"))->id;
    struct group *group = group_make(group_world.groups, STR("g"));
    share_group_make(group);
    pset_add(&group->share->ready, partition_of(topic, 0));
    pset_add(&group->share->ready, partition_of(topic, 1));
    join(group, "one", partition_of(topic, 0));
    share_group_retarget(group, true);
    cr_assert_eq(group->share->target_epoch, 1, "The first one waits for nobody.");
    for (const char *id = "ab"; *id; id++) {
        group_world_pass(500);
        join(group, id[0] == 'a' ? "two" : "three", partition_of(topic, 1));
        group->share->resolved = false;
        share_group_retarget(group, true);
    }
    cr_assert(group->share->target_epoch == 1 && group->share->epoch == 3);
    cr_assert_eq(group_beat_ms(group, "share.heartbeat.interval.ms", &group->share->delay), 1001);
    group_world_pass(1000);
    cr_assert_eq(group->share->target_epoch, 3);
    group_world_end();
}

/* Whoever looks at the topics first has to see to their ledgers, or they would be old news to the next one.
 */
Test(share_group, a_topic_that_comes_while_a_target_waits_gets_its_ledgers)
{
    group_world_begin(1);
    group_world_set("group.share.assignment.interval.ms", "2000");
    group_world_topic("t", 1);
    struct group *group = group_make(group_world.groups, STR("g"));
    share_group_make(group);
    pset_add(&group->share->ready, partition_of(image_topic(group_world.image, STR("t"))->id, 0));
    for (int i = 0; i < 2; i++) {
        join(group, i ? "two" : "one", group->share->ready.list.items[0]);
        group->share->resolved = false;
        share_group_retarget(group, true);
    }
    group_world_topic("a", 1);
    group_world_pass(2001);
    cr_assert_eq(group->share->target_epoch, 2);
    cr_assert(
        pset_has(&group->share->beginning, partition_of(image_topic(group_world.image, STR("a"))->id, 0)));
    group_world_end();
}

Test(share_group, a_join_resolves_only_its_own_topics_unless_they_lack_ledgers)
{
    group_world_begin(1);
    group_world_topic("t", 2);
    const struct uuid topic = image_topic(group_world.image, STR("t"))->id;
    struct group *group = group_make(group_world.groups, STR("g"));
    share_group_make(group);
    pset_add(&group->share->ready, partition_of(topic, 0));
    pset_add(&group->share->ready, partition_of(topic, 1));
    group_world_topic("other", 1);
    join(group, "one", partition_of(topic, 0));
    share_group_retarget(group, true);

    struct share_member *two = join(group, "two", partition_of(topic, 1));
    share_member_subscribed(two);
    cr_assert(group->share->resolved && !share_group_begin_ledgers(group));
    cr_assert(two->topics.count == 1 && two->topics.items[0].partitions == 2);

    names_set(&two->names, &STR("other"), 1);
    share_member_subscribed(two);
    cr_assert(two->topics.count == 0 && share_group_begin_ledgers(group));
    group_world_end();
}
