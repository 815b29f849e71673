/* reassign_test.c - when a move of replicas is over, and what happens to it when brokers go meanwhile. */
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

/* Partition 0 of "t" stands on these brokers, all of them in sync. */
static void stand_on(const int32_t *ids, int32_t count)
{
    cluster_create_t(1, (int16_t)count);
    cr_assert_eq(cluster_reassign(0, ids, count), KE_NONE);
    while (cluster_partition(0)->adding.count || cluster_partition(0)->removing.count) {
        struct id_list all = cluster_partition(0)->replicas;
        cr_assert_eq(cluster_alter_isr(0, all.ids, all.count), KE_NONE);
    }
}

static bool stands_on(const int32_t *ids, int32_t count)
{
    const struct meta_partition *now = cluster_partition(0);
    bool same = now->replicas.count == count && !now->adding.count && !now->removing.count;
    for (int32_t i = 0; i < count && same; i++)
        same = now->replicas.ids[i] == ids[i];
    return same;
}

/* Or nobody could take replicas from another broker as long as this one is being mended. */
Test(reassignment, does_not_wait_for_a_broker_that_is_away_and_keeps_its_replica)
{
    const int32_t home[] = {1, 2, 3}, target[] = {1, 2, 4}, in_sync[] = {1, 3, 4};
    cluster_begin(4, NULL);
    stand_on(home, 3);
    controller_fence(cluster.controller, 2, "test");
    cr_assert_eq(cluster_reassign(0, target, 3), KE_NONE);
    cr_expect_not(stands_on(target, 3));
    cr_assert_eq(cluster_alter_isr(0, in_sync, 3), KE_NONE);
    cr_expect(stands_on(target, 3));
    cr_expect(cluster_partition(0)->isr.count == 2 && !ids_has(&cluster_partition(0)->isr, 3));
    cluster_end();
}

Test(reassignment, waits_while_too_few_would_be_left_in_sync)
{
    const int32_t home[] = {1, 2}, target[] = {1, 3}, in_sync[] = {2, 3}, all[] = {1, 2, 3};
    cluster_begin(3, NULL);
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "", "min.insync.replicas", CONFIG_SET, "2"), KE_NONE);
    stand_on(home, 2);
    controller_fence(cluster.controller, 1, "test");
    cr_assert_eq(cluster_reassign(0, target, 2), KE_NONE);
    cr_assert_eq(cluster_alter_isr(0, in_sync, 2), KE_NONE);
    cr_expect_eq(cluster_partition(0)->isr.count, 2, "or nobody could write any more");
    cluster_beat(1, false);
    cr_assert_eq(cluster_alter_isr(0, all, 3), KE_NONE);
    cr_expect(stands_on(target, 2));
    cluster_end();
}

/* To go on with less, everybody who stays must have all. */
Test(reassignment, takes_no_replica_away_while_one_that_stays_is_not_in_sync)
{
    const int32_t home[] = {1, 2, 3}, target[] = {1, 2}, in_sync[] = {1, 3};
    cluster_begin(3, NULL);
    stand_on(home, 3);
    controller_fence(cluster.controller, 2, "test");
    cr_assert_eq(cluster_reassign(0, target, 2), KE_NONE);
    cr_assert_eq(cluster_alter_isr(0, in_sync, 2), KE_NONE);
    cr_expect_eq(cluster_partition(0)->replicas.count, 3);
    cluster_end();
}

static int32_t elect_unclean(void)
{
    int32_t index = 0;
    struct elect_leaders_request_topic_partition topic = {STR("t"), {&index, 1}};
    struct elect_leaders_request request = {.election_type = 1, .topic_partitions = {&topic, 1}};
    struct elect_leaders_response response = {0};
    controller_elect(cluster.controller, &request, &cluster.arena, &response);
    cr_assert_eq(response.replica_election_results.items[0].partition_result.items[0].error_code, KE_NONE);
    return cluster_partition(0)->leader;
}

/* The first in the list is the one that has just begun to copy. */
Test(reassignment, is_no_reason_to_lose_more_by_an_unclean_election)
{
    const int32_t home[] = {1, 2}, target[] = {3, 2}, alone[] = {1};
    cluster_begin(3, NULL);
    stand_on(home, 2);
    cr_assert_eq(cluster_alter_isr(0, alone, 1), KE_NONE);
    cr_assert_eq(cluster_reassign(0, target, 2), KE_NONE);
    controller_fence(cluster.controller, 1, "test");
    cr_assert_eq(cluster_partition(0)->leader, -1);
    cr_expect_eq(elect_unclean(), 2, "3 has next to nothing");
    cluster_end();
}

/* There is nobody left who could report that anything has changed. */
Test(reassignment, is_over_when_the_only_one_that_was_wanted_leads)
{
    const int32_t home[] = {1}, target[] = {2};
    cluster_begin(2, NULL);
    stand_on(home, 1);
    cr_assert_eq(cluster_reassign(0, target, 1), KE_NONE);
    controller_fence(cluster.controller, 1, "test");
    cr_expect_eq(elect_unclean(), 2);
    cr_expect(stands_on(target, 1));
    cluster_end();
}

Test(reassignment, is_not_cancelled_for_a_replica_that_may_have_lost_its_disk)
{
    const int32_t home[] = {1}, target[] = {2, 3}, in_sync[] = {1, 2};
    cluster_begin(3, NULL);
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "", "min.insync.replicas", CONFIG_SET, "2"), KE_NONE);
    stand_on(home, 1);
    cr_assert_eq(cluster_reassign(0, target, 2), KE_NONE);
    cr_assert_eq(cluster_alter_isr(0, in_sync, 2), KE_NONE);
    controller_fence(cluster.controller, 1, "test");
    cr_assert(cluster_partition(0)->leader == 2 && meta_counts_on(cluster_partition(0), 1));
    cr_expect_eq(cluster_reassign(0, NULL, -1), KE_INVALID_REPLICA_ASSIGNMENT);
    cluster.disks[1].bytes[0] ^= 1;
    cluster_start(1, NULL, -1);
    cluster_beat(1, false);
    cr_expect_eq(cluster_reassign(0, NULL, -1), KE_INVALID_REPLICA_ASSIGNMENT);
    cr_assert_eq(cluster_alter_isr(0, in_sync, 2), KE_NONE);
    cr_expect_eq(cluster_reassign(0, NULL, -1), KE_NONE);
    cr_expect(stands_on(home, 1));
    cluster_end();
}

/* That is how people change its throttle. */
Test(reassignment, that_is_asked_for_again_is_the_same)
{
    const int32_t home[] = {1, 2}, target[] = {3, 4};
    cluster_begin(4, NULL);
    stand_on(home, 2);
    cr_assert_eq(cluster_reassign(0, target, 2), KE_NONE);
    cr_assert_eq(cluster_alter_isr(0, (int32_t[]){1, 2, 3}, 3), KE_NONE);
    cr_assert_eq(cluster_reassign(0, target, 2), KE_NONE);
    cr_assert_eq(cluster_reassign(0, NULL, -1), KE_NONE);
    cr_expect(stands_on(home, 2));
    cluster_end();
}

/* The old leader's copy is deleted at once. */
Test(reassignment, ends_with_a_leader_that_got_a_new_disk_on_the_way)
{
    const int32_t target[] = {3, 2};
    cluster_begin(3, NULL);
    stand_on((int32_t[]){1, 2}, 2);
    controller_fence(cluster.controller, 2, "test");
    cr_assert_eq(cluster_reassign(0, target, 2), KE_NONE);
    cluster.disks[3].bytes[0]++;
    cluster_start(3, NULL, -1);
    cluster_beat(3, false);
    cr_assert_eq(cluster_alter_isr(0, (int32_t[]){1, 3}, 2), KE_NONE);
    cr_expect(stands_on(target, 2) && cluster_partition(0)->leader == 3);
    cluster_end();
}
