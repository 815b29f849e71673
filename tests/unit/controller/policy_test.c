/* policy_test.c - one more row of the policies sees every action on a topic, and can refuse it. */
#include "broker/base/metadata/levels.h"
#include "broker/core/controller/policies/deleted_topics.h"
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

static struct {
    bool refuses;
    struct next_topic next; /* Only its action and counts stay valid. */
    bool has_new_name, has_retention;
} limit;

static int16_t check_topic(const struct controller *controller, const struct next_topic *next,
                           struct buf *why)
{
    (void)controller;
    limit.next = *next;
    limit.has_new_name = str_is(next->new_name, "u");
    limit.has_retention = str_is(next_topic_config(next, "retention.ms"), "-1");

    if (limit.refuses)
        buf_printf(why, "Over the limit.");
    return limit.refuses ? KE_POLICY_VIOLATION : KE_NONE;
}

static void begin(void)
{
    static const struct policy limit_policy = {.check_topic = check_topic};
    static const struct policy *rows[POLICIES_MAX + 1] = {&limit_policy};
    for (size_t i = 0; controller_policies[i]; i++)
        rows[i + 1] = controller_policies[i];

    cluster_begin(3, NULL);
    cluster.controller->policies = rows;
    cluster_create_t(1, 2);
    limit.refuses = true;
}

TestSuite(policy, .init = begin, .fini = cluster_end);

static void expect_seen(enum topic_action action, int32_t partition_count, int32_t replication_factor)
{
    cr_expect_eq(limit.next.action, action);
    cr_expect_eq(limit.next.partition_count, partition_count);
    cr_expect_eq(limit.next.replication_factor, replication_factor);
}

Test(policy, refuses_a_creation_by_counts_or_by_assignment)
{
    struct create_topics_request_topic asked = {
        .name = STR("u"), .num_partitions = 4, .replication_factor = -1};
    struct create_topics_response_topic result = cluster_create(asked);
    cr_expect_eq(result.error_code, KE_POLICY_VIOLATION);
    cr_expect(str_is(result.error_message, "Over the limit."));
    expect_seen(TOPIC_CREATE, 4, 3);

    struct create_topics_request_assignment assignment = {0, {(int32_t[]){2}, 1}};
    asked.num_partitions = -1;
    asked.assignments.items = &assignment;
    asked.assignments.count = 1;
    cr_expect_eq(cluster_create(asked).error_code, KE_POLICY_VIOLATION);
    expect_seen(TOPIC_CREATE, 1, 1);
    cr_expect_null(image_topic(cluster.controller->image, STR("u")));
}

Test(policy, refuses_a_change_of_configs)
{
    cr_expect_eq(cluster_config(RESOURCE_TOPIC, "t", "retention.ms", CONFIG_SET, "-1"), KE_POLICY_VIOLATION);
    expect_seen(TOPIC_ALTER_CONFIGS, 1, 2);
    cr_expect(limit.has_retention);
    cr_expect_null(image_config(cluster.controller->image, RESOURCE_TOPIC, STR("t"), "retention.ms"));
}

Test(policy, refuses_more_partitions)
{
    struct create_partitions_request_topic asked = {.name = STR("t"), .count = 5, .assignments = {NULL, -1}};
    struct create_partitions_response response = {0};
    controller_create_partitions(cluster.controller,
                                 &(struct create_partitions_request){.topics = {&asked, 1}}, &cluster.arena,
                                 &response);

    cr_expect_eq(response.results.items[0].error_code, KE_POLICY_VIOLATION);
    expect_seen(TOPIC_ADD_PARTITIONS, 5, 2);
    cr_expect_eq(image_topic(cluster.controller->image, STR("t"))->partition_count, 1);
}

Test(policy, refuses_a_reassignment)
{
    cr_expect_eq(cluster_reassign(0, &cluster_partition(0)->leader, 1), KE_POLICY_VIOLATION);
    expect_seen(TOPIC_REASSIGN, 1, 1);
    cr_expect_eq(cluster_partition(0)->replicas.count, 2);
}

Test(policy, refuses_an_undelete)
{
    controller_raise_level(cluster.controller, CAIRN_JOURNAL);
    controller_keep_deleted_by_default(cluster.controller);
    controller_delete_topic(cluster.controller, image_topic(cluster.controller->image, STR("t")));

    struct alter_deleted_topic_request_config config = {STR("retention.ms"), STR("-1")};
    struct alter_deleted_topic_request request = {
        .action = DELETED_TOPIC_UNDELETE, .name = STR("t"), .new_name = STR("u"), .configs = {&config, 1}};
    struct alter_deleted_topic_response response = {0};
    controller_alter_deleted(cluster.controller, &request, &cluster.arena, &response);

    cr_expect_eq(response.error_code, KE_POLICY_VIOLATION);
    expect_seen(TOPIC_UNDELETE, 1, 2);
    cr_expect(limit.has_new_name && limit.has_retention);
    cr_expect_null(image_topic(cluster.controller->image, STR("u")));
}
