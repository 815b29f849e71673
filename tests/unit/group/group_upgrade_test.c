/* group_upgrade_test.c - who owns a partition after a classic group has become a consumer group. */
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>

#define BYTES(text)                               \
    {                                             \
        (const uint8_t *)(text), sizeof(text) - 1 \
    }
#define TOPIC_T "\0\0\0\1\0\1t"
#define PARTITION_T0 TOPIC_T "\0\0\0\1\0\0\0\0"
#define NO_USER_DATA "\xff\xff\xff\xff"

/* Both members have claimed t-0 when they joined, and the assignor has given it to the first. */
static struct group *upgrade(void)
{
    struct group_metadata_value_member members[2];
    for (int i = 0; i < 2; i++)
        members[i] = (struct group_metadata_value_member){
            .member_id = str_of(i ? "stale" : "owner"),
            .group_instance_id = STR_NULL,
            .client_id = STR("c"),
            .client_host = STR("h"),
            .session_timeout = 10000,
            .subscription = BYTES("\0\1" TOPIC_T NO_USER_DATA PARTITION_T0)};
    members[0].assignment = (struct bytes)BYTES("\0\1" PARTITION_T0 NO_USER_DATA);

    group_world_begin(1);
    group_world_topic("t", 1);
    struct group *group = group_make(group_world.groups, STR("g"));
    classic_replay(group, &(struct group_metadata_value){.protocol_type = STR("consumer"),
                                                         .generation = 3,
                                                         .protocol = STR("cooperative-sticky"),
                                                         .leader = STR("owner"),
                                                         .members = {members, 2}});
    cr_assert(migrate_forward(group));
    return group;
}

static void expect_next_owner_to_wait(void)
{
    struct group *group = group_find(group_world.groups, STR("g"));
    struct consumer_member *next = consumer_add(group, STR("next"));

    pset_take(&next->target, &consumer_find(group, STR("owner"))->target);
    consumer_reconcile(next, NULL);
    cr_expect_eq(next->state, MEMBER_WAITING);
    cr_expect_eq(next->assigned.list.count, 0);
    group_world_end();
}

Test(group_upgrade, a_stale_claim_that_ends_does_not_free_the_partition)
{
    consumer_reconcile(consumer_find(upgrade(), STR("stale")), &(struct partition_set){0});
    coordinator_write(&group_world.shard);
    expect_next_owner_to_wait();
}

Test(group_upgrade, the_next_coordinator_knows_the_remaining_owner)
{
    consumer_reconcile(consumer_find(upgrade(), STR("stale")), &(struct partition_set){0});
    coordinator_write(&group_world.shard);
    group_world_fail_over();
    expect_next_owner_to_wait();
}
