/* registry_controller_test.c - schema.registry.managed at the controller, and cairn.version. */
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/registry_topic.h"
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

enum { UNSAFE_DOWNGRADE = 3 };

static int16_t set(const char *key, const char *value)
{
    return cluster_config(RESOURCE_TOPIC, REGISTRY_TOPIC, key, CONFIG_SET, value);
}

static const struct meta_partition *partition(void)
{
    return image_topic(cluster.controller->image, STR(REGISTRY_TOPIC))->partitions;
}

static void begin(int16_t brokers)
{
    const struct create_topics_request_topic topic = {
        .name = STR(REGISTRY_TOPIC), .num_partitions = 1, .replication_factor = brokers};

    cluster_begin(brokers, NULL);
    cr_assert_eq(cluster_create(topic).error_code, KE_NONE);
    cr_assert_eq(set("cleanup.policy", "compact"), KE_NONE);
}

static int16_t register_old_broker(int32_t id)
{
    struct broker_registration_request_listener listener = {STR("PLAINTEXT"), STR("host"), 9092, 0};
    struct broker_registration_request_feature supported[FEATURES_MAX];
    struct broker_registration_request request = {.broker_id = id,
                                                  .incarnation_id = {{7}},
                                                  .listeners = {&listener, 1},
                                                  .features = {supported, (int32_t)feature_count},
                                                  .previous_broker_epoch = -1};
    int64_t epoch;

    for (size_t i = 0; i < feature_count; i++) {
        supported[i] = (struct broker_registration_request_feature){str_of(features[i].name), features[i].min,
                                                                    features[i].max};
        if (strcmp(features[i].name, CAIRN_FEATURE) == 0)
            supported[i].max_supported_version = CAIRN_SAFEGUARDS;
    }
    return controller_register(cluster.controller, &request, cluster.now_ms, &epoch);
}

Test(registry_controller, an_old_broker_blocks_the_config_and_cannot_join_after_it)
{
    begin(2);
    cr_assert_eq(register_old_broker(3), KE_NONE);
    int64_t offset = cluster.controller->image->next_offset;
    cr_expect_eq(set(REGISTRY_MANAGED, "true"), KE_INVALID_CONFIG);
    cr_expect_eq(cluster.controller->image->next_offset, offset);

    cr_assert_eq(controller_unregister(cluster.controller, 3), KE_NONE);
    cr_expect_eq(set(REGISTRY_MANAGED, "TRUE"), KE_NONE);
    cr_expect_eq(image_feature(cluster.controller->image, CAIRN_FEATURE), CAIRN_SCHEMAS);
    cr_expect_eq(register_old_broker(3), KE_UNSUPPORTED_VERSION);
    cr_expect_eq(cluster_level(CAIRN_FEATURE, CAIRN_SAFEGUARDS, UNSAFE_DOWNGRADE), KE_INVALID_UPDATE_VERSION);

    cr_expect_eq(set(REGISTRY_MANAGED, "false"), KE_NONE);
    cr_expect_eq(cluster_level(CAIRN_FEATURE, CAIRN_SAFEGUARDS, UNSAFE_DOWNGRADE), KE_NONE);
    cluster_end();
}

Test(registry_controller, the_config_is_refused_while_the_topic_is_mirrored)
{
    begin(2);
    controller_set_config(cluster.controller, RESOURCE_MIRROR_TOPIC, STR(REGISTRY_TOPIC),
                          STR(MIRRORED_KEY_MIRROR), STR("m"));
    cr_expect_eq(set(REGISTRY_MANAGED, "true"), KE_INVALID_CONFIG);
    cluster_end();
}

Test(registry_controller, no_unclean_election_happens_until_the_config_is_removed)
{
    begin(2);
    cr_assert_eq(set(REGISTRY_MANAGED, "true"), KE_NONE);
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "", "unclean.leader.election.enable", CONFIG_SET, "true"),
                 KE_NONE);

    int32_t leader = partition()->leader, follower = 3 - leader;
    controller_fence(cluster.controller, follower, "test");
    controller_fence(cluster.controller, leader, "test");
    cluster_beat(follower, false);
    cr_assert(image_broker_alive(cluster.controller->image, follower));
    cr_expect_eq(partition()->leader, -1);

    cr_assert_eq(set(REGISTRY_MANAGED, "false"), KE_NONE);
    cr_expect_eq(partition()->leader, follower);
    cluster_end();
}

static void begin_durable(int16_t brokers)
{
    begin(brokers);
    cr_assert_eq(set("flush.messages", "1"), KE_NONE);
    cr_assert_eq(set("min.insync.replicas", "3"), KE_NONE);
    cr_assert_eq(set(REGISTRY_MANAGED, "true"), KE_NONE);
}

Test(registry_controller, the_topic_stays_durable_until_the_config_is_removed)
{
    const char *const weaker[][2] = {{"flush.messages", "2"}, {"min.insync.replicas", "1"}};

    begin_durable(3);
    cr_expect_eq(set("min.insync.replicas", "2"), KE_NONE);
    cr_expect_eq(set("write.caching", "TRUE"), KE_INVALID_CONFIG);
    for (size_t i = 0; i < countof(weaker); i++) {
        cr_expect_eq(set(weaker[i][0], weaker[i][1]), KE_INVALID_CONFIG);
        cr_expect_eq(cluster_config(RESOURCE_TOPIC, REGISTRY_TOPIC, weaker[i][0], CONFIG_DELETE, ""),
                     KE_INVALID_CONFIG);
    }

    cr_assert_eq(set(REGISTRY_MANAGED, "false"), KE_NONE);
    for (size_t i = 0; i < countof(weaker); i++)
        cr_expect_eq(set(weaker[i][0], weaker[i][1]), KE_NONE);
    cluster_end();
}

Test(registry_controller, two_replicas_may_tolerate_a_broker_that_is_down)
{
    begin_durable(2);
    cr_expect_eq(set("min.insync.replicas", "1"), KE_NONE);
    cluster_end();
}

Test(registry_controller, a_sign_does_not_hide_a_config_from_the_guard)
{
    begin_durable(3);
    cr_assert_eq(set("flush.messages", "+1"), KE_NONE);
    cr_expect_eq(set("flush.messages", "2"), KE_INVALID_CONFIG);
    cluster_end();
}
