/* mirror_controller_test.c - AlterMirror and UpdateMirror at the controller, and cairn.version. */
#include "broker/core/controller/policies/mirrors.h"
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

enum { DOWNGRADE = 2, UNSAFE_DOWNGRADE };

static int16_t alter(struct alter_mirror_request request)
{
    struct alter_mirror_response response = {0};
    request.name = request.name.size ? request.name : STR("m");
    controller_alter_mirror(cluster.controller, cluster.voters, &request, &cluster.arena, &response);
    cr_assert(!response.error_code || response.error_message.size > 0);
    return response.error_code;
}

static int16_t act(enum mirror_action action)
{
    return alter((struct alter_mirror_request){.action = (int8_t)action});
}

static int16_t set(const char *key, const char *value)
{
    struct alter_mirror_request_config config = {str_of(key), str_of(value)};
    return alter((struct alter_mirror_request){.action = MIRROR_ALTER, .configs = {&config, 1}});
}

static int16_t create(const char *name)
{
    struct alter_mirror_request_config servers = {STR("bootstrap.servers"), STR("source:9092")};
    return alter((struct alter_mirror_request){.name = str_of(name), .configs = {&servers, 1}});
}

static int level(void)
{
    return image_feature(cluster.controller->image, CAIRN_FEATURE);
}

/* ---- cairn.version ---- */

/* A release from before mirrors does not list the feature. */
static int16_t register_old_broker(int32_t id)
{
    struct broker_registration_request_listener listener = {STR("PLAINTEXT"), STR("localhost"), 9092, 0};
    struct broker_registration_request_feature supported[FEATURES_MAX];
    struct broker_registration_request request = {.broker_id = id,
                                                  .incarnation_id = {{7}},
                                                  .listeners = {&listener, 1},
                                                  .features = {supported, 0},
                                                  .previous_broker_epoch = -1};
    int64_t epoch;
    for (size_t i = 0; i < feature_count; i++)
        if (strcmp(features[i].name, CAIRN_FEATURE) != 0)
            supported[request.features.count++] = (struct broker_registration_request_feature){
                str_of(features[i].name), features[i].min, features[i].max};
    return controller_register(cluster.controller, &request, cluster.now_ms, &epoch);
}

Test(mirror_controller, an_old_broker_blocks_the_first_mirror_and_cannot_join_after_it)
{
    cluster_begin(2, NULL);
    cr_assert_eq(register_old_broker(3), KE_NONE);
    int64_t offset = cluster.controller->image->next_offset;
    cr_expect_eq(create("m"), KE_UNSUPPORTED_VERSION);
    cr_expect_eq(cluster.controller->image->next_offset, offset, "nothing that it cannot read is written");
    cr_assert_eq(controller_unregister(cluster.controller, 3), KE_NONE);
    cr_expect_eq(create("m"), KE_NONE);
    cr_expect_eq(level(), CAIRN_MIRRORS);
    cr_expect_eq(register_old_broker(3), KE_UNSUPPORTED_VERSION);
    cluster_end();
}

Test(mirror_controller, an_old_controller_blocks_the_first_mirror)
{
    struct controller_registration_request_feature feature = {STR("transaction.version"), 0, 2};
    struct controller_registration_request request = {.controller_id = 9, .features = {&feature, 1}};
    cluster_begin(2, NULL);
    cluster.voters = (struct voter_ids){(int32_t[]){1, 2, 9}, 3};
    cr_expect_eq(create("m"), KE_UNSUPPORTED_VERSION, "it has not registered");
    cr_assert_eq(controller_register_voter(cluster.controller, &request), KE_NONE);
    cr_expect_eq(create("m"), KE_UNSUPPORTED_VERSION);
    feature = (struct controller_registration_request_feature){STR(CAIRN_FEATURE), 0, CAIRN_MIRRORS};
    cr_assert_eq(controller_register_voter(cluster.controller, &request), KE_NONE);
    cr_expect_eq(create("m"), KE_NONE);
    cluster_end();
}

Test(mirror_controller, a_refused_mirror_leaves_the_level_and_a_created_one_keeps_it)
{
    cluster_begin(1, NULL);
    cr_expect_eq(act(MIRROR_CREATE), KE_INVALID_CONFIG, "it has no bootstrap.servers");
    cr_expect_eq(create("a/b"), KE_INVALID_REQUEST);
    cr_expect_eq(level(), 0);
    cr_assert_eq(create("m"), KE_NONE);
    cr_expect_eq(cluster_level(CAIRN_FEATURE, 0, DOWNGRADE), KE_INVALID_UPDATE_VERSION);
    cr_expect_eq(cluster_level(CAIRN_FEATURE, 0, UNSAFE_DOWNGRADE), KE_INVALID_UPDATE_VERSION);
    cr_expect_eq(level(), CAIRN_MIRRORS);
    cluster_end();
}

/* ---- settings and limits ---- */

Test(mirror_controller, names_are_unique_and_limited)
{
    cluster_begin(1, NULL);
    cr_expect_eq(act(MIRROR_PAUSE), KE_RESOURCE_NOT_FOUND);
    for (int i = 0; i <= MIRRORS_MAX; i++)
        cr_expect_eq(create(arena_printf(&cluster.arena, "m%d", i).data),
                     i < MIRRORS_MAX ? KE_NONE : KE_POLICY_VIOLATION);
    cr_expect_eq(create("m0"), KE_DUPLICATE_RESOURCE);
    cr_expect_eq(alter((struct alter_mirror_request){.name = STR("m0"), .action = MIRROR_DELETE}), KE_NONE);
    cr_expect_eq(create("m"), KE_NONE);
    cr_expect_eq(alter((struct alter_mirror_request){.action = 100}), KE_INVALID_REQUEST);
    cluster_end();
}

Test(mirror_controller, a_stored_password_cannot_be_sent_to_another_server)
{
    struct alter_mirror_request_config configs[] = {
        {STR("security.protocol"), STR("SASL_PLAINTEXT")},
        {STR("sasl.mechanism"), STR("PLAIN")},
        {STR("sasl.jaas.config"), STR("x.PlainLoginModule required username=\"u\" password=\"p\";")},
        {STR("bootstrap.servers"), STR("other:9092")}};
    cluster_begin(1, NULL);
    cr_assert_eq(create("m"), KE_NONE);
    cr_expect_eq(set(MIRROR_KEY_CLUSTER, "x"), KE_INVALID_CONFIG);
    cr_expect_eq(set("sasl.mechanism", "PLAIN"), KE_INVALID_CONFIG, "it would be ignored");
    cr_expect_eq(set("bootstrap.servers", NULL), KE_INVALID_CONFIG);
    cr_assert_eq(alter((struct alter_mirror_request){.action = MIRROR_ALTER, .configs = {configs, 3}}),
                 KE_NONE);
    cr_expect_eq(set("bootstrap.servers", "other:9092"), KE_INVALID_CONFIG);
    cr_expect_eq(set("fetch.max.bytes", "4096"), KE_NONE);
    cr_expect_eq(alter((struct alter_mirror_request){.action = MIRROR_ALTER, .configs = {configs + 2, 2}}),
                 KE_NONE);
    cluster_end();
}

/* ---- a topic's way ---- */

static struct mirrored_topic mirrored(void)
{
    return image_mirrored_topic(cluster.controller->image, STR("t"));
}

static enum mirror_phase phase(int32_t index)
{
    struct mirrored_topic topic = mirrored();
    return mirrored_phase(&topic, cluster_partition(index));
}

static void begin_with_topic(void)
{
    cluster_begin(2, NULL);
    cluster_create_t(2, 2);
    cr_assert_eq(create("m"), KE_NONE);
    controller_update_config(cluster.controller, RESOURCE_MIRROR_TOPIC, STR("t"), STR(MIRRORED_KEY_MIRROR),
                             STR("m"));
}

static void update(int32_t broker_id, struct update_mirror_request request)
{
    struct update_mirror_response response = {0};
    request.broker_id = broker_id;
    request.broker_epoch = cluster_epoch(broker_id);
    request.name = STR("m");
    request.source_cluster_id = STR_NULL;
    request.mirror_id = mirror_id(image_mirror(cluster.controller->image, STR("m")));
    controller_update_mirror(cluster.controller, &request, &cluster.arena, &response);
    cr_assert_eq(response.error_code, KE_NONE);
}

Test(mirror_controller, only_the_leader_fails_a_partition_and_resume_clears_that)
{
    begin_with_topic();
    struct update_mirror_request_note note = {NOTE_FAILED, STR("why")};
    struct update_mirror_request_partition report = {cluster_partition(0)->topic_id, 0, -1, {&note, 1}};
    int32_t leader = cluster_partition(0)->leader;
    update(3 - leader, (struct update_mirror_request){.partitions = {&report, 1}});
    struct mirrored_topic topic = mirrored();
    cr_expect_null(mirrored_note(&topic, NOTE_FAILED, 0));
    update(leader, (struct update_mirror_request){.partitions = {&report, 1}});
    topic = mirrored();
    cr_expect_str_eq(mirrored_note(&topic, NOTE_FAILED, 0), "why");
    cr_assert_eq(act(MIRROR_RESUME), KE_NONE);
    topic = mirrored();
    cr_expect_null(mirrored_note(&topic, NOTE_FAILED, 0));
    cluster_end();
}

Test(mirror_controller, a_promotion_takes_its_steps_in_order_and_once)
{
    begin_with_topic();
    struct uuid id = cluster_partition(0)->topic_id;
    struct update_mirror_request_partition report = {id, 1, 40, {NULL, 0}};
    update(cluster_partition(1)->leader, (struct update_mirror_request){.partitions = {&report, 1}});
    cr_expect_eq(cluster_partition(1)->leader_epoch, 40);
    update(1, (struct update_mirror_request){.detach = {&id, 1}, .open = {&id, 1}});
    cr_expect_eq(phase(0), PHASE_COPYING, "nobody has asked for a promotion");
    cr_expect_eq(act(MIRROR_DELETE), KE_POLICY_VIOLATION);
    cr_assert_eq(act(MIRROR_PAUSE), KE_NONE);
    cr_expect_eq(act(MIRROR_PROMOTE), KE_INVALID_REQUEST);
    cr_assert_eq(alter((struct alter_mirror_request){.action = MIRROR_PROMOTE, .force = true}), KE_NONE);
    cr_assert_eq(act(MIRROR_PROMOTE), KE_NONE);
    cr_expect(mirrored().forced, "a later planned one does not undo it");
    report.min_leader_epoch = 100;
    for (int twice = 0; twice < 2; twice++) {
        update(1, (struct update_mirror_request){.detach = {&id, 1}});
        update(cluster_partition(1)->leader, (struct update_mirror_request){.partitions = {&report, 1}});
        cr_expect(cluster_partition(0)->leader_epoch == 41 && cluster_partition(1)->leader_epoch == 41);
        cr_expect_eq(phase(0), PHASE_DETACHED);
    }
    for (int twice = 0; twice < 2; twice++) {
        update(1, (struct update_mirror_request){.detach = {&id, 1}, .open = {&id, 1}});
        cr_expect(cluster_partition(0)->leader_epoch == 42 && mirrored().promoted_epoch == 42);
        cr_expect_eq(phase(0), PHASE_LOCAL);
    }
    cr_assert_eq(act(MIRROR_DELETE), KE_NONE);
    cr_expect_eq(mirrored().promoted_epoch, 42, "replicas need it to replay their producers");
    cr_expect_eq(cluster_level(CAIRN_FEATURE, 0, UNSAFE_DOWNGRADE), KE_INVALID_UPDATE_VERSION);
    cluster_end();
}
