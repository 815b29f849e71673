/* features_test.c - levels of features: who may change them, and what they do to the controller. */
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

#define ELIGIBLE "eligible.leader.replicas.version"
enum { UPGRADE = 1, DOWNGRADE };

static int16_t enter(int32_t id, const char *feature, int16_t max)
{
    struct broker_registration_request_listener listener = {STR("PLAINTEXT"), STR("localhost"), 9092, 0};
    struct broker_registration_request_feature supported[FEATURES_MAX];
    for (size_t i = 0; i < feature_count; i++)
        supported[i] = (struct broker_registration_request_feature){
            str_of(features[i].name), 0, strcmp(features[i].name, feature) == 0 ? max : features[i].max};
    struct broker_registration_request request = {.broker_id = id,
                                                  .incarnation_id = {{7}},
                                                  .listeners = {&listener, 1},
                                                  .features = {supported, (int32_t)feature_count},
                                                  .previous_broker_epoch = -1};
    int64_t epoch;
    return controller_register(cluster.controller, &request, cluster.now_ms, &epoch);
}

Test(features, nobody_is_left_behind)
{
    cluster_begin(2, NULL);
    cr_assert_eq(enter(3, "transaction.version", 1), KE_UNSUPPORTED_VERSION, "the cluster is at 2 already");
    cr_assert_eq(cluster_level("transaction.version", 1, DOWNGRADE), KE_NONE);
    cr_assert_eq(enter(3, "transaction.version", 1), KE_NONE);
    cr_assert_eq(cluster_level("transaction.version", 2, UPGRADE), KE_INVALID_UPDATE_VERSION);
    cr_assert_eq(controller_unregister(cluster.controller, 3), KE_NONE);
    cr_assert_eq(cluster_level("transaction.version", 2, UPGRADE), KE_NONE);
    cr_assert_eq(image_feature(cluster.controller->image, "transaction.version"), 2);
    cluster_end();
}

Test(features, nor_is_a_controller_that_is_no_broker)
{
    struct controller_registration_request_feature feature = {STR("transaction.version"), 0, 1};
    struct controller_registration_request request = {.controller_id = 9, .features = {&feature, 1}};
    cluster_begin(2, NULL);
    cluster.voters = (struct voter_ids){(int32_t[]){1, 2, 9}, 3};
    cr_assert_eq(cluster_level("transaction.version", 0, DOWNGRADE), KE_NONE);
    cr_assert_eq(cluster_level("transaction.version", 1, UPGRADE), KE_INVALID_UPDATE_VERSION,
                 "nobody knows what it can do");
    cr_assert_eq(controller_register_voter(cluster.controller, &request), KE_NONE);
    cr_assert_eq(cluster_level("transaction.version", 1, UPGRADE), KE_NONE);
    cr_assert_eq(cluster_level("transaction.version", 2, UPGRADE), KE_INVALID_UPDATE_VERSION);
    feature.max_supported_version = 2;
    cr_assert_eq(controller_register_voter(cluster.controller, &request), KE_NONE);
    cr_assert_eq(cluster_level("transaction.version", 2, UPGRADE), KE_NONE);
    cluster_end();
}

static const struct meta_partition *without(int32_t first, int32_t second)
{
    controller_fence(cluster.controller, first, "test");
    controller_fence(cluster.controller, second, "test");
    return cluster_partition(0);
}

Test(features, the_last_in_sync_stay_so_without_eligible_replicas)
{
    cluster_begin(2, NULL);
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "", "min.insync.replicas", CONFIG_SET, "2"), KE_NONE);
    cr_assert_eq(cluster_level(ELIGIBLE, 0, DOWNGRADE), KE_NONE);
    cluster_create_t(1, 2);
    int32_t leader = cluster_partition(0)->leader, other = 3 - leader;
    const struct meta_partition *partition = without(other, leader);
    cr_assert_eq(partition->leader, -1);
    cr_assert_eq(partition->eligible.count, 0);
    cr_assert(partition->isr.count == 1 && partition->isr.ids[0] == leader);
    cluster_beat(other, false);
    cr_assert_eq(cluster_partition(0)->leader, -1, "it may lack records");
    cluster_beat(leader, false);
    cr_assert_eq(cluster_partition(0)->leader, leader);
    cluster_end();
}

Test(features, those_that_were_eligible_are_in_sync_after_a_downgrade)
{
    cluster_begin(2, NULL);
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "", "min.insync.replicas", CONFIG_SET, "2"), KE_NONE);
    cluster_create_t(1, 2);
    const struct meta_partition *partition = without(1, 2);
    cr_assert(partition->isr.count == 0 && partition->eligible.count == 2);
    cr_assert_eq(cluster_level(ELIGIBLE, 0, DOWNGRADE), KE_NONE);
    partition = cluster_partition(0);
    cr_assert(partition->isr.count == 2 && partition->eligible.count == 0);
    cluster_beat(2, false);
    cr_assert_eq(cluster_partition(0)->leader, 2);
    cluster_end();
}
