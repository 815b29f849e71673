/* mirror_sync_test.c - the topics, configs and ACLs of UpdateMirror at the controller. */
#include "broker/core/controller/policies/mirrors.h"
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

typedef struct update_mirror_request_topic topic_update;

static const struct image *image(void)
{
    return cluster.controller->image;
}

static void alter(struct alter_mirror_request request)
{
    struct alter_mirror_response response = {0};
    request.name = STR("m");
    controller_alter_mirror(cluster.controller, cluster.voters, &request, &cluster.arena, &response);
    cr_assert_eq(response.error_code, KE_NONE);
}

static void begin(const char *replication_factor)
{
    struct alter_mirror_request_config configs[] = {
        {STR("bootstrap.servers"), STR("source:9092")},
        {STR("mirror.replication.factor"), str_of(replication_factor)}};
    cluster_begin(3, NULL);
    alter((struct alter_mirror_request){.action = MIRROR_CREATE, .configs = {configs, 2}});
}

/* Yields how many topics were refused. */
static int32_t update(int32_t broker_id, struct update_mirror_request request)
{
    struct update_mirror_response response = {0};
    request.broker_id = broker_id;
    request.broker_epoch = cluster_epoch(broker_id);
    request.name = STR("m");
    request.mirror_id = mirror_id(image_mirror(image(), request.name));
    request.source_cluster_id = STR("source");
    controller_update_mirror(cluster.controller, &request, &cluster.arena, &response);
    cr_assert_eq(response.error_code, KE_NONE);
    cr_assert_eq(response.metadata_offset, image()->next_offset);
    return response.refusals.count;
}

static int32_t send_topic(topic_update topic)
{
    return update(1, (struct update_mirror_request){.topics = {&topic, 1}});
}

static const struct topic *mirror_topic(const char *name, int32_t source_replicas)
{
    cr_assert_eq(send_topic((topic_update){
                     .name = str_of(name), .partition_count = 2, .source_replicas = source_replicas}),
                 0);
    return image_topic(image(), str_of(name));
}

Test(mirror_sync, a_topic_is_created_with_its_keys_and_configs)
{
    struct update_mirror_request_config config = {STR("retention.ms"), STR("-1")};
    begin("-1");
    cr_assert_eq(send_topic((topic_update){.name = STR("t"),
                                           .source_topic_id = {{9}},
                                           .partition_count = 2,
                                           .source_replicas = 2,
                                           .configs = {&config, 1}}),
                 0);
    struct mirrored_topic mirrored = image_mirrored_topic(image(), STR("t"));
    cr_expect_str_eq(mirrored.mirror, "m");
    cr_expect(uuid_eq(mirrored.source_id, (struct uuid){{9}}));
    cr_expect_str_eq(image_config(image(), RESOURCE_TOPIC, STR("t"), "retention.ms"), "-1");
    cr_expect_eq(cluster_partition(1)->replicas.count, 3, "the default");
    cr_expect_eq(mirror_topic("wide", 7)->partitions[0].replicas.count, 3, "one for each broker");
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "", "default.replication.factor", CONFIG_SET, "2"), KE_NONE);
    cr_expect_eq(mirror_topic("narrow", 1)->partitions[0].replicas.count, 2);
    cr_expect_eq(mirror_topic("same", 3)->partitions[0].replicas.count, 3);
    cluster_end();
}

Test(mirror_sync, a_refused_topic_leaves_no_record)
{
    struct update_mirror_request_config config = {STR("retention.ms"), STR("soon")};
    begin("-1");
    mirror_topic("a.b", 1);
    int64_t offset = image()->next_offset;
    cr_expect_eq(send_topic((topic_update){.name = STR("t"), .partition_count = 1, .configs = {&config, 1}}),
                 1);
    cr_expect_eq(send_topic((topic_update){.name = STR("a_b"), .partition_count = 1}), 1);
    cr_expect_eq(send_topic((topic_update){.name = STR("a/b"), .partition_count = 1}), 1);
    cr_expect_eq(send_topic((topic_update){.name = STR("t"), .partition_count = -1}), 1);
    cr_expect_eq(send_topic((topic_update){.name = STR("t"), .partition_count = INT32_MAX}), 1);
    cr_expect_eq(send_topic((topic_update){.name = STR("__consumer_offsets"), .partition_count = 1}), 1);
    cr_expect_eq(image()->next_offset, offset);
    cluster_end();
}

Test(mirror_sync, a_set_replication_factor_is_not_lowered)
{
    begin("4");
    cr_expect_eq(send_topic((topic_update){.name = STR("t"), .partition_count = 1}), 1);
    cr_expect_null(image_mirrored_topic(image(), STR("t")).set);
    cluster_end();
}

Test(mirror_sync, local_topics_other_brokers_and_idle_mirrors_change_nothing)
{
    struct update_mirror_request_config config = {STR("retention.ms"), STR("1")};
    topic_update fresh = {.name = STR("new"), .partition_count = 1};
    begin("-1");
    cluster_create_t(1, 1);
    struct uuid id = cluster_partition(0)->topic_id;
    send_topic((topic_update){.name = STR("t"), .partition_count = 3, .configs = {&config, 1}});
    send_topic(
        (topic_update){.name = STR("t"), .topic_id = id, .partition_count = 3, .configs = {&config, 1}});
    cr_expect_eq(image_topic(image(), STR("t"))->partition_count, 1);
    cr_expect_null(image_config_set(image(), RESOURCE_TOPIC, STR("t")));
    cr_expect_null(image_mirrored_topic(image(), STR("t")).set);
    update(2, (struct update_mirror_request){.topics = {&fresh, 1}});
    alter((struct alter_mirror_request){.action = MIRROR_PAUSE});
    send_topic(fresh);
    alter((struct alter_mirror_request){.action = MIRROR_PROMOTE, .force = true});
    send_topic(fresh);
    cr_expect_null(image_topic(image(), fresh.name));
    cluster_end();
}

Test(mirror_sync, partitions_follow_until_detached_and_configs_until_promoted)
{
    struct update_mirror_request_config config = {STR("retention.ms"), STR("1")};
    begin("-1");
    struct uuid id = mirror_topic("t", 1)->id;
    topic_update topic = {.name = STR("t"), .topic_id = id, .partition_count = 3};
    alter((struct alter_mirror_request){.action = MIRROR_PROMOTE});
    send_topic(topic);
    update(1, (struct update_mirror_request){.detach = {&id, 1}});
    topic.partition_count = 4;
    topic.configs.items = &config;
    topic.configs.count = 1;
    send_topic(topic);
    alter((struct alter_mirror_request){.action = MIRROR_PROMOTE, .force = true});
    cr_expect(image_mirrored_topic(image(), STR("t")).forced,
              "the source may die after the topic is detached");
    update(1, (struct update_mirror_request){.open = {&id, 1}});
    config.value = STR_NULL;
    send_topic(topic);
    cr_expect_eq(image_topic(image(), STR("t"))->partition_count, 3);
    cr_expect_str_eq(image_config(image(), RESOURCE_TOPIC, STR("t"), "retention.ms"), "1");
    cluster_end();
}

static bool has_acl_after(struct acl acl, bool remove)
{
    struct update_mirror_request_acl change = {remove,         acl.resource, acl.pattern,   acl.operation,
                                               acl.permission, acl.name,     acl.principal, acl.host};
    update(1, (struct update_mirror_request){.acls = {&change, 1}});
    return acls_has(&image()->acls, &acl);
}

Test(mirror_sync, only_acls_that_it_made_are_removed_and_none_is_on_the_cluster)
{
    struct acl own = {ACL_TOPIC, ACL_LITERAL, ACL_READ, ACL_ALLOW, STR("t"), STR("User:own"), STR("*")};
    struct acl copied = own, admin = own;
    copied.principal = STR("User:copied");
    admin.resource = ACL_CLUSTER;
    admin.name = ACL_CLUSTER_NAME;
    begin("-1");
    controller_decide(cluster.controller, &(struct meta_record){.type = META_ACL, .acl = own});
    cr_expect(has_acl_after(own, false));
    cr_expect(has_acl_after(own, true));
    cr_expect(has_acl_after(copied, false));
    cr_expect(has_acl_after(copied, false));
    cr_expect(!has_acl_after(copied, true));
    cr_expect(!has_acl_after(copied, true));
    cr_expect(!has_acl_after(admin, false));
    cr_expect_null(image_config_set(image(), RESOURCE_MIRROR_ACL, STR("m")));
    cluster_end();
}
