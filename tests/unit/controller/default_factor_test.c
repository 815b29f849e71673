/* default_factor_test.c - the replicas of a topic that is created without a factor, and its mark. */
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/min_isr.h"
#include "broker/core/controller/default_factor.h"
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

TestSuite(default_factor, .fini = cluster_end);

static void begin(int32_t brokers)
{
    cluster_begin(brokers, NULL);
    controller_raise_level(cluster.controller, CAIRN_JOURNAL);
}

static int32_t mark(void)
{
    return image_growing_factor(cluster.controller->image, STR("t"));
}

Test(default_factor, the_response_has_the_factor_and_the_minimum_of_each_topic)
{
    struct create_topics_request_topic topics[] = {
        {.name = STR("two"), .num_partitions = 1, .replication_factor = 2},
        {.name = STR("t"), .num_partitions = 1, .replication_factor = -1}};
    struct create_topics_response response = {0};
    ptrdiff_t at = topic_option(STR(MIN_ISR_CONFIG)) - topic_options;
    begin(4);
    controller_create_topics(cluster.controller, &(struct create_topics_request){.topics = {topics, 2}},
                             &cluster.arena, &response);

    cr_expect(str_is(response.topics.items[0].configs.items[at].value, "1"));
    cr_expect(str_is(response.topics.items[1].configs.items[at].value, "2"));
    cr_expect_eq(response.topics.items[1].replication_factor, 3);
    cr_expect_eq(mark(), 0);
}

Test(default_factor, a_mark_is_dropped_with_its_level_and_none_is_made_below_it)
{
    begin(2);
    cluster_create_t(1, -1);
    cr_expect_eq(cluster_partition(0)->replicas.count, 2);
    cr_expect_eq(mark(), 3);

    cr_assert_eq(cluster_level(CAIRN_FEATURE, CAIRN_NODE_CHECKS, 2), KE_NONE);
    cr_expect_eq(mark(), 0);
    default_factor_mark(cluster.controller, STR("t"));
    cr_expect_eq(mark(), 0);
}

Test(default_factor, a_configured_factor_is_not_adapted)
{
    begin(2);
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "", DEFAULT_FACTOR_CONFIG, CONFIG_SET, "1"), KE_NONE);
    cluster_create_t(1, -1);
    cr_expect_eq(cluster_partition(0)->replicas.count, 1);
    cr_expect_eq(mark(), 0);
}
