/* topic_names_test.c - the controller's index of names that differ only in '.' and '_'. */
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

static int16_t create(struct str name)
{
    struct create_topics_request_topic topic = {.name = name, .num_partitions = 1, .replication_factor = 1};
    return cluster_create(topic).error_code;
}

Test(topic_names, collide_until_the_topic_is_deleted)
{
    cluster_begin(1, NULL);
    cr_assert_eq(create(STR("a.b")), KE_NONE);
    cr_expect_eq(create(STR("a_b")), KE_INVALID_TOPIC_EXCEPTION);
    struct controller *next = controller_new(controller_policies, cluster.controller->image, &cluster.config,
                                             1, &cluster.logger, 1, 0);
    cr_expect_eq(next->looks.count, 1);
    controller_free(next);

    struct delete_topics_request_topic topic = {.name = STR("a.b")};
    struct delete_topics_request request = {.topics = {&topic, 1}};
    struct delete_topics_response response = {0};
    controller_delete_topics(cluster.controller, &request, 6, &cluster.arena, &response);
    cr_assert_eq(response.responses.items[0].error_code, KE_NONE);
    cr_expect_eq(cluster.controller->looks.count, 0);
    cr_expect_eq(create(STR("a_b")), KE_NONE);
    cluster_end();
}
