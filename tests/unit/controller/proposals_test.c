/* proposals_test.c - which proposals of in-sync replicas the controller refuses, and by which error (P7). */
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

enum { RECOVERING = 1, NO_REPLICA = 4 };

struct proposal {
    int32_t isr[4];  /* Up to the first 0. */
    int32_t earlier; /* This one is named by the epoch of an earlier life. */
    int8_t recovery;
};

static int32_t leader, follower, fenced;

static void begin(void)
{
    cluster_begin(3, NULL);
    cluster_create_t(1, 3);
    leader = cluster_partition(0)->replicas.ids[0];
    follower = cluster_partition(0)->replicas.ids[1];
    fenced = cluster_partition(0)->replicas.ids[2];
    cluster_start(fenced, NULL, -1);
    cr_assert_eq(cluster_partition(0)->leader, leader);
    cr_assert_eq(cluster_partition(0)->isr.count, 2);
}

TestSuite(proposals, .init = begin, .fini = cluster_end);

static int16_t propose(struct proposal proposal)
{
    const struct meta_partition before = *cluster_partition(0);
    struct alter_partition_request_new_isr_with_epoch members[countof(proposal.isr)];
    int32_t count = 0;
    for (int32_t id; (id = proposal.isr[count]); count++)
        members[count] = (struct alter_partition_request_new_isr_with_epoch){
            id, id == NO_REPLICA ? -1 : cluster_epoch(id) - (id == proposal.earlier)};
    struct alter_partition_request_partition change = {.leader_epoch = before.leader_epoch,
                                                       .partition_epoch = before.partition_epoch,
                                                       .new_isr_with_epochs = {members, count},
                                                       .leader_recovery_state = proposal.recovery};
    struct alter_partition_request_topic topic = {before.topic_id, {&change, 1}};
    struct alter_partition_request request = {leader, cluster_epoch(leader), {&topic, 1}};
    struct alter_partition_response response = {0};
    controller_alter_partition(cluster.controller, &request, &cluster.arena, &response);
    int16_t error = response.topics.items[0].partitions.items[0].error_code;
    cr_expect_eq(cluster_partition(0)->partition_epoch, before.partition_epoch + !error);
    return error;
}

Test(proposals, have_to_make_sense_before_anybody_is_ineligible)
{
    cr_expect_eq(propose((struct proposal){.isr = {leader, fenced}}), KE_INELIGIBLE_REPLICA);
    cr_expect_eq(propose((struct proposal){.isr = {leader, fenced, NO_REPLICA}}), KE_INVALID_REQUEST);
    cr_expect_eq(propose((struct proposal){.isr = {follower, fenced}}), KE_INVALID_REQUEST);
    cr_expect_eq(propose((struct proposal){.isr = {leader, fenced}, .recovery = RECOVERING}),
                 KE_INVALID_REQUEST);
}

Test(proposals, name_nobody_twice)
{
    cr_expect_eq(propose((struct proposal){.isr = {leader, leader}}), KE_INVALID_REQUEST);
}

Test(proposals, do_not_make_a_leader_recover)
{
    cr_expect_eq(propose((struct proposal){.isr = {leader}, .recovery = RECOVERING}), KE_INVALID_REQUEST);
    cr_expect_eq(propose((struct proposal){.isr = {leader}}), KE_NONE);
}

Test(proposals, keep_nobody_for_what_an_earlier_life_had)
{
    cr_expect_eq(propose((struct proposal){.isr = {leader, follower}, .earlier = follower}),
                 KE_INELIGIBLE_REPLICA);
    cr_expect_eq(propose((struct proposal){.isr = {leader, follower}}), KE_NONE);
}
