/* tier_controller_test.c - a tiered topic's configs and UpdateTier at the controller, and cairn.version. */
#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/mirrors.h"
#include "broker/base/metadata/tiers.h"
#include "broker/core/controller/policies/tiers.h"
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

enum { UNSAFE_DOWNGRADE = 3 };

static void begin(void)
{
    struct buf why = {0};
    cr_assert_eq(config_parse(&cluster.config, STR("remote.log.storage.system.enable=true\n"), &why), OK);
    cluster_begin(2, NULL);
    cluster_create_t(2, 2);
}

static int16_t set(const char *key, const char *value)
{
    return cluster_config(RESOURCE_TOPIC, "t", key, CONFIG_SET, value);
}

static void begin_tiered(void)
{
    begin();
    cr_assert_eq(set("remote.storage.enable", "true"), KE_NONE);
}

/* ---- cairn.version ---- */

static int16_t register_old_broker(int32_t id)
{
    struct broker_registration_request_listener listener = {STR("PLAINTEXT"), STR("localhost"), 9092, 0};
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
            supported[i].max_supported_version = CAIRN_MIRRORS;
    }
    return controller_register(cluster.controller, &request, cluster.now_ms, &epoch);
}

Test(tier_controller, an_old_broker_blocks_the_first_tiered_topic_and_cannot_join_after_it)
{
    begin();
    cr_assert_eq(register_old_broker(3), KE_NONE);
    int64_t offset = cluster.controller->image->next_offset;
    cr_expect_eq(set("remote.storage.enable", "true"), KE_INVALID_CONFIG);
    cr_expect_eq(cluster.controller->image->next_offset, offset, "nothing that it cannot read is written");
    cr_assert_eq(controller_unregister(cluster.controller, 3), KE_NONE);
    cr_expect_eq(set("remote.storage.enable", "true"), KE_NONE);
    cr_expect_eq(image_feature(cluster.controller->image, CAIRN_FEATURE), CAIRN_TIERS);
    cr_expect_eq(image_tier_generations(cluster.controller->image).count, 1);
    cr_expect_eq(register_old_broker(3), KE_UNSUPPORTED_VERSION);
    cr_expect_eq(cluster_level(CAIRN_FEATURE, CAIRN_MIRRORS, UNSAFE_DOWNGRADE), KE_INVALID_UPDATE_VERSION);
    cluster_end();
}

/* ---- Kafka's rules for configs ---- */

Test(tier_controller, the_brokers_have_to_enable_it)
{
    cluster_begin(1, NULL);
    cluster_create_t(1, 1);
    cr_expect_eq(set("remote.storage.enable", "true"), KE_INVALID_CONFIG);
    cr_expect_eq(image_feature(cluster.controller->image, CAIRN_FEATURE), 0);
    cluster_end();
}

Test(tier_controller, configs_are_checked_against_each_other)
{
    static const struct {
        const char *key, *value;
        bool taken;
    } steps[] = {{"cleanup.policy", "compact", false},       {"cleanup.policy", "delete,compact", false},
                 {"retention.bytes", "1000", true},          {"local.retention.bytes", "1001", false},
                 {"local.retention.bytes", "-1", false},     {"local.retention.bytes", "-3", false},
                 {"local.retention.bytes", "500", true},     {"retention.bytes", "499", false},
                 {"remote.log.copy.disable", "true", false}, {"local.retention.bytes", "1000", true},
                 {"remote.log.copy.disable", "true", true},  {"local.retention.ms", "1", false},
                 {"remote.storage.enable", "false", false},  {"remote.log.delete.on.disable", "true", true},
                 {"remote.storage.enable", "false", true},   {"cleanup.policy", "compact", true},
                 {"remote.storage.enable", "true", false}};
    begin_tiered();
    cr_expect_eq(cluster_config(RESOURCE_TOPIC, "t", "remote.storage.enable", CONFIG_DELETE, NULL),
                 KE_INVALID_CONFIG);
    for (size_t i = 0; i < countof(steps); i++)
        cr_expect_eq(set(steps[i].key, steps[i].value), steps[i].taken ? KE_NONE : KE_INVALID_CONFIG,
                     "step %zu", i);
    cluster_end();
}

/* ---- UpdateTier ---- */

static struct tier_state committed(void)
{
    return image_tier_state(cluster.controller->image, STR("t"), 0);
}

static int16_t update(int32_t broker_id, struct update_tier_request request)
{
    struct update_tier_response response = {0};
    request.broker_id = broker_id;
    request.broker_epoch += cluster_epoch(broker_id);
    controller_update_tier(cluster.controller, &request, &response);
    return response.error_code;
}

/* The leader's report of a list that ends at `end`. */
static struct update_tier_request_partition report_of(int64_t version, int64_t end)
{
    struct tier_state state = {
        .version = version, .first_sequence = 1, .head = {.sequence = version, .end = end, .size = 100}};
    struct buf text = {0};
    tier_state_print(&state, &text);
    struct str copy = arena_str(&cluster.arena, (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
    return (struct update_tier_request_partition){cluster_partition(0)->topic_id, 0,
                                                  cluster_partition(0)->leader_epoch, 0, copy};
}

static void report(struct update_tier_request_partition partition)
{
    cr_assert_eq(
        update(cluster_partition(0)->leader, (struct update_tier_request){.partitions = {&partition, 1}}),
        KE_NONE);
}

Test(tier_controller, only_the_leader_in_its_epoch_changes_the_state)
{
    begin();
    struct update_tier_request_partition good = report_of(1, 10), bad = good;
    int32_t leader = cluster_partition(0)->leader;
    report(good); /* The topic is not tiered. */
    cr_assert_eq(set("remote.storage.enable", "true"), KE_NONE);
    update(3 - leader, (struct update_tier_request){.partitions = {&good, 1}});
    cr_expect_eq(update(leader, (struct update_tier_request){.broker_epoch = -1, .partitions = {&good, 1}}),
                 KE_STALE_BROKER_EPOCH);
    bad.leader_epoch--;
    report(bad);
    bad = good;
    bad.index = 2;
    report(bad);
    bad = good;
    bad.state.size -= 2;
    report(bad);
    cr_expect_eq(committed().version, 0);
    report(good);
    cr_expect_eq(committed().head.end, 10);
    cluster_end();
}

Test(tier_controller, a_state_counts_once_and_on_top_of_the_last_and_the_start_never_falls)
{
    begin_tiered();
    report(report_of(2, 20));
    cr_expect_eq(committed().version, 0);
    report(report_of(1, 10));
    int64_t offset = cluster.controller->image->next_offset;
    report(report_of(1, 15));
    report(report_of(2, 9));
    cr_expect_eq(cluster.controller->image->next_offset, offset);
    struct update_tier_request_partition deletion = report_of(1, 10);
    deletion.start = 5;
    report(deletion);
    report(report_of(2, 20));
    cr_expect(committed().start == 5 && committed().head.end == 20);
    cluster_end();
}

Test(tier_controller, disabling_fences_uploads_and_is_remembered_until_its_sweep)
{
    char id[UUID_TEXT];
    begin_tiered();
    struct update_tier_request_partition late = report_of(1, 10);
    report(late);
    cr_assert_eq(set("remote.log.delete.on.disable", "true"), KE_NONE);
    cr_assert_eq(set("remote.storage.enable", "false"), KE_NONE);
    cr_assert_eq(set("remote.storage.enable", "true"), KE_NONE);
    report(late);
    cr_expect_eq(committed().version, 0);
    const struct image *image = cluster.controller->image;
    struct update_tier_request_swept swept = {str_of(uuid_print(late.topic_id, id)), STR("1 1 1")};
    update(1, (struct update_tier_request){.swept = {&swept, 1}});
    const char *deletion = image_config(image, RESOURCE_TIER_DELETED, STR(""), id);
    cr_assert_str_eq(deletion, "1 0 2", "epoch, time and partitions; that sweep was of another deletion");
    swept.deletion = STR("1 0 2");
    update(1, (struct update_tier_request){.swept = {&swept, 1}});
    cr_expect_null(image_config(image, RESOURCE_TIER_DELETED, STR(""), id));
    cluster_end();
}

/* Returns the time of the restore point that is stored afterwards. */
static int64_t report_point(int64_t examined_ms)
{
    struct buf text = {0};
    restore_point_print(&(struct restore_point){.examined_ms = examined_ms}, &text);
    struct update_tier_request request = {.backup_default = 1,
                                          .restore_point = {(char *)text.data, (int32_t)text.size}};

    cr_assert_eq(update(1, request), KE_NONE);
    buf_free(&text);
    return image_restore_point(cluster.controller->image).examined_ms;
}

Test(tier_controller, a_late_restore_point_replaces_only_one_from_the_future)
{
    begin();
    cluster.controller->wall_ms = 1000;
    cr_expect_eq(report_point(2000), 2000);
    cr_expect_eq(report_point(1999), 2000);

    cr_expect_eq(report_point(900000), 900000);
    cr_expect_eq(report_point(2001), 2001);
}
