/* recovery_test.c - after a crash of all, the best log leads; and for whom that election waits. */
#include "tests/unit/cluster.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/mirrors.h"
#include "broker/core/controller/lost_records.h"

#include <criterion/criterion.h>

static const idle_log whole = {.last_epoch = 1, .end_offset = 200},
                      old = {.last_epoch = 1, .end_offset = 100};

/* They register in the order of their ids. The first is in service, and the others are on their way. */
static void crash_all(const char *min_isr, idle_log first)
{
    cluster_begin(3, NULL);
    cluster_create_t(1, 3);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "min.insync.replicas", CONFIG_SET, min_isr), KE_NONE);
    for (int32_t id = 1; id <= 3; id++)
        cluster_start(id, NULL, -1);
    for (int32_t id = 1; id <= 3; id++) /* Each start has taken a session. */
        controller_keeps_waiting(cluster.controller, id, false, cluster.now_ms);
    cluster_tell_log(1, first);
}

static int32_t leader(void)
{
    return cluster_partition(0)->leader;
}

static int32_t winner(const char *min_isr, idle_log first, idle_log second, idle_log last)
{
    crash_all(min_isr, first);
    cluster_tell_log(3, last);
    cr_assert_eq(leader(), -1, "the second is on its way");
    cluster_tell_log(2, second);
    int32_t id = leader();
    cr_assert(cluster_partition(0)->recovering);
    cluster_end();
    cluster = (struct cluster){0};
    return id;
}

Test(recovery, prefers_the_better_log_to_the_last_broker)
{
    const idle_log none = {.last_epoch = -1}, diverged = {.last_epoch = 0, .end_offset = 300};
    cr_expect_eq(winner("2", whole, whole, whole), 3);
    cr_expect_eq(winner("2", whole, whole, old), 2);
    cr_expect_eq(winner("2", whole, whole, none), 2);
    cr_expect_eq(winner("2", whole, whole, diverged), 2);
    cr_expect_eq(winner("2", whole, old, whole), 3);
}

Test(recovery, takes_a_log_for_whole_whose_records_are_deleted)
{
    const idle_log deleted = {.last_epoch = -1, .end_offset = 200};
    cr_expect_eq(winner("2", old, old, deleted), 3);
    cr_expect_eq(winner("2", old, deleted, old), 2);
}

Test(recovery, wants_a_proof_from_who_was_out_of_sync)
{
    const idle_log astray = {.last_epoch = 2, .end_offset = 101, .high_watermark = 100};
    const idle_log witness = {.last_epoch = 1, .end_offset = 150, .high_watermark = 150};
    cr_expect_eq(winner("1", astray, old, whole), 3);
    cr_expect_eq(winner("1", whole, witness, old), 1);
    cr_expect_eq(winner("1", astray, witness, old), 2);
}

/* The power has taken its end. The others have even less of what was committed. */
Test(recovery, gives_up_nothing_that_the_last_one_has)
{
    const idle_log torn = {.last_epoch = 1, .end_offset = 200, .high_watermark = 250};
    const idle_log astray = {.last_epoch = 2, .end_offset = 101, .high_watermark = 100};
    const idle_log far_astray = {.last_epoch = 2, .end_offset = 260, .high_watermark = 100};
    cr_expect_eq(winner("1", astray, far_astray, torn), 3);
}

/* The first was offline while the mirror truncated the partition, and until after its promotion. */
Test(recovery, keeps_the_records_of_after_a_promotion)
{
    const idle_log uncut = {.last_epoch = 1, .end_offset = 200, .high_watermark = 200};
    const idle_log promoted = {.last_epoch = 6, .end_offset = 150, .high_watermark = 150};

    crash_all("1", uncut);
    controller_set_config(cluster.controller, RESOURCE_MIRROR_TOPIC, STR("t"), STR(MIRRORED_KEY_DETACHED),
                          STR("5"));
    cluster_tell_log(3, promoted);
    cluster_tell_log(2, promoted);
    cr_expect_eq(leader(), 3);
    cluster_end();
}

/* The first was offline while the mirror truncated the partition and copied the source's next epoch. */
Test(recovery, keeps_what_a_mirror_has_copied_after_a_truncation)
{
    const idle_log uncut = {.last_epoch = 1, .end_offset = 200, .high_watermark = 200};
    const idle_log copied = {.last_epoch = 2, .end_offset = 150, .high_watermark = 150};

    crash_all("1", uncut);
    controller_set_config(cluster.controller, RESOURCE_MIRROR_TOPIC, STR("t"), STR(MIRRORED_KEY_MIRROR),
                          STR("m"));
    cluster_tell_log(3, copied);
    cluster_tell_log(2, copied);
    cr_expect_eq(leader(), 3);
    cluster_end();
}

static bool is_reported(void)
{
    const struct topic *topic;
    return lost_records_next(cluster.controller->image, &(size_t){0}, &topic);
}

/* Broker 3 was the last one in sync. `prepare` runs before the election, and may be NULL. */
static bool is_loss(idle_log first, idle_log last, void (*prepare)(void))
{
    crash_all("1", first);
    controller_raise_level(cluster.controller, CAIRN_NODE_CHECKS);
    if (prepare)
        prepare();
    int32_t unclean_epoch = cluster_partition(0)->unclean_epoch;

    cluster_tell_log(3, last);
    cluster_tell_log(2, old);
    cr_assert_geq(leader(), 0);

    bool is_unclean = cluster_partition(0)->unclean_epoch > unclean_epoch;
    cr_expect_eq(is_reported(), is_unclean);
    cr_expect_eq(lost_records_confirm(cluster.controller), is_unclean);
    cr_expect_not(is_reported());

    cluster_end();
    cluster = (struct cluster){0};
    return is_unclean;
}

static const idle_log committed = {.last_epoch = 1, .end_offset = 200, .high_watermark = 200},
                      shortened = {.last_epoch = 1, .end_offset = 150, .high_watermark = 200};

Test(recovery, is_unclean_only_below_a_high_watermark)
{
    cr_expect_not(is_loss(whole, whole, NULL));
    cr_expect_not(is_loss(shortened, committed, NULL));
    cr_expect_not(is_loss(committed, shortened, NULL), "the first has the records, and leads");
    cr_expect(is_loss(old, shortened, NULL));
    cr_expect(is_loss(shortened, old, NULL));
}

static void record_as_release_1_2(void)
{
    char key[UUID_TEXT];
    controller_set_config(cluster.controller, RESOURCE_DIRECTORIES, STR("unverified"),
                          str_of(uuid_print(cluster_partition(0)->topic_id, key)), STR("0"));
    controller_set_config(cluster.controller, RESOURCE_DIRECTORIES, STR("unverified"), STR("metadata"),
                          STR("true"));
}

Test(recovery, ignores_what_an_earlier_release_recorded_without_evidence)
{
    cr_expect_not(is_loss(whole, whole, record_as_release_1_2));
    cr_expect(is_loss(old, shortened, record_as_release_1_2));
}

static void mirror_topic(void)
{
    controller_set_config(cluster.controller, RESOURCE_MIRROR_TOPIC, STR("t"), STR(MIRRORED_KEY_MIRROR),
                          STR("m"));
}

Test(recovery, loses_nothing_that_a_mirror_copies_again)
{
    cr_expect_not(is_loss(old, shortened, mirror_topic));
}

static void promote_topic(void)
{
    controller_set_config(cluster.controller, RESOURCE_MIRROR_TOPIC, STR("t"), STR(MIRRORED_KEY_DETACHED),
                          STR("5"));
}

Test(recovery, reports_a_loss_of_a_promoted_topic_only_in_its_own_epochs)
{
    const idle_log promoted = {.last_epoch = 6, .end_offset = 150, .high_watermark = 150};
    const idle_log torn = {.last_epoch = 6, .end_offset = 150, .high_watermark = 160};
    cr_expect_not(is_loss(committed, promoted, promote_topic), "the first has missed a truncation");
    cr_expect(is_loss(promoted, torn, promote_topic));
}

static void record_unclean_election(void)
{
    struct meta_record record = {.type = META_PARTITION, .partition = *cluster_partition(0)};
    record.partition.unclean_epoch = record.partition.leader_epoch;
    record.partition.partition_epoch++;
    controller_decide(cluster.controller, &record);
}

Test(recovery, does_not_report_an_earlier_loss_again)
{
    const idle_log absent = {.last_epoch = 0, .end_offset = 50, .high_watermark = 300};
    cr_expect(is_loss(absent, whole, NULL));
    cr_expect_not(is_loss(absent, whole, record_unclean_election));
}

Test(recovery, waits_a_session_for_who_gets_no_metadata)
{
    crash_all("2", whole);
    for (int i = 0; i < 3; i++) {
        struct broker_heartbeat_request request = {.broker_id = 2, .broker_epoch = cluster_epoch(2)};
        struct broker_heartbeat_response response = {0};
        cr_assert_eq(leader(), -1);
        cr_assert_eq(controller_heartbeat(cluster.controller, &request, cluster.now_ms, &response), KE_NONE);
        cluster_tell_log(3, whole);
        cluster.now_ms += cluster.controller->session_ms / 2;
    }
    cr_expect_eq(leader(), 3);
    cluster_end();
}

Test(recovery, goes_on_when_only_older_versions_report)
{
    crash_all("2", whole);
    cluster_beat(1, false);
    cluster_beat(3, false);
    cr_expect_eq(leader(), -1);
    cluster.now_ms += cluster.controller->session_ms;
    cluster_beat(3, false);
    cr_expect_eq(leader(), 3);
    cluster_end();
}

Test(recovery, does_not_believe_what_was_told_in_another_epoch)
{
    crash_all("2", whole);
    cluster_tell_log(2, (idle_log){.leader_epoch = -1});
    cluster_tell_log(3, old);
    cr_expect_eq(leader(), -1);
    cluster_tell_log(2, whole);
    cr_expect_eq(leader(), 2);
    cluster_end();
}

Test(recovery, waits_a_session_for_who_has_registered)
{
    crash_all("2", whole);
    cluster.now_ms += cluster.controller->session_ms - 1;
    cluster_tell_log(3, whole);
    cr_expect_eq(leader(), -1);
    cluster.now_ms++;
    cluster_tell_log(3, whole);
    cr_expect_eq(leader(), 3);
    cluster_end();
}

Test(recovery, waits_for_who_waits_for_the_controller)
{
    crash_all("2", whole);
    controller_keeps_waiting(cluster.controller, 2, true, cluster.now_ms);
    cluster.now_ms += 2 * cluster.controller->session_ms;
    cluster_tell_log(3, old);
    cr_expect_eq(leader(), -1);
    controller_keeps_waiting(cluster.controller, 2, false, cluster.now_ms);
    cluster_tell_log(2, whole);
    cr_expect_eq(leader(), 2);
    cluster_end();
}

Test(recovery, does_not_wait_for_who_has_ended_again)
{
    crash_all("2", whole);
    cluster_tell_log(2, whole);
    controller_cut_off(cluster.controller, 2);
    controller_fence(cluster.controller, 2, "its process has ended");
    cluster_tell_log(3, old);
    cr_expect_eq(leader(), 3);
    cluster_end();
}

Test(recovery, does_not_wait_for_an_older_version)
{
    crash_all("2", whole);
    cluster_beat(2, false);
    cluster_tell_log(3, whole);
    cr_expect_eq(leader(), 3);
    cluster_end();
}

Test(recovery, goes_on_under_the_next_controller)
{
    crash_all("2", whole);
    struct controller *before = cluster.controller;
    cluster.controller = controller_new(controller_policies, before->image, &cluster.config, 0,
                                        &cluster.logger, 1, cluster.now_ms);
    controller_free(before);
    cluster_tell_log(3, old);
    cluster_tell_log(1, whole);
    cr_expect_eq(leader(), -1);
    cluster_tell_log(2, whole);
    cr_expect_eq(leader(), 2);
    cluster_end();
}
