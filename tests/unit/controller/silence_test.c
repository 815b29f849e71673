/* silence_test.c - when the controller gives up a broker that hangs, and when it is patient. */
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

enum { STEP_MS = 10, HANG_MS = 1200 };

/*
 * Broker 1 falls silent; it may answer when it is asked. The others are heard all the time. Yields after how
 * many ms it is fenced, or -1: not before `most_ms`.
 */
static int64_t keep_silent(int64_t most_ms, bool answers)
{
    int64_t begun = cluster.now_ms;
    cluster_beat(1, false);
    for (; cluster.now_ms - begun <= most_ms; cluster.now_ms += STEP_MS) {
        int32_t id;
        cluster_beat(2, false);
        cluster_beat(3, false);
        while ((id = controller_whom_to_ask(cluster.controller, cluster.now_ms)) >= 0) {
            cr_assert_eq(id, 1);
            if (answers)
                controller_hears(cluster.controller, id, cluster.now_ms);
        }
        controller_tick(cluster.controller, cluster.now_ms);
        if (!image_broker_alive(cluster.controller->image, 1))
            return cluster.now_ms - begun;
    }
    return -1;
}

static void begin(const char *hang_ms)
{
    struct buf why = {0};
    cr_assert_eq(config_set(&cluster.config, STR("broker.hang.timeout.ms"), str_of(hang_ms), &why), OK);
    cluster_begin(3, NULL);
    cluster_create_t(3, 3);
}

/* Broker 1 has the metadata up to `offset`. Is it in service? */
static bool serves_with(int64_t offset)
{
    struct broker_heartbeat_response response = {0};
    struct broker_heartbeat_request request = {
        .broker_id = 1, .broker_epoch = cluster_epoch(1), .current_metadata_offset = offset};
    cr_assert_eq(controller_heartbeat(cluster.controller, &request, cluster.now_ms, &response), KE_NONE);
    return !response.is_fenced;
}

Test(silence, a_broker_that_hangs_leads_nothing_any_more)
{
    begin("1200");
    int64_t known = cluster.controller->image->next_offset - 1;
    cr_assert_eq(keep_silent(20000, false), HANG_MS);
    for (int32_t i = 0; i < 3; i++) {
        cr_assert_gt(cluster_partition(i)->leader, 1);
        cr_assert(!ids_has(&cluster_partition(i)->isr, 1));
    }
    cr_assert_not(serves_with(known), "it believes that it leads what it did");
    cr_assert(serves_with(known + 1), "its next report brings it back");
    cluster_end();
}

Test(silence, the_next_controller_does_not_let_in_who_has_not_heard_that_he_was_fenced)
{
    begin("1200");
    struct controller *last = cluster.controller;
    int64_t known = last->image->next_offset - 1;
    cr_assert_eq(keep_silent(20000, false), HANG_MS);
    cluster.controller = controller_new(controller_policies, last->image, &cluster.config, 2, &cluster.logger,
                                        43, cluster.now_ms);
    cr_expect_not(serves_with(known), "it believes that it leads what it did");
    cr_expect(serves_with(last->image->next_offset - 1));
    controller_free(last);
    cluster_end();
}

Test(silence, who_answers_has_a_whole_session)
{
    begin("1200");
    cr_assert_eq(keep_silent(20000, true), cluster.controller->session_ms);
    cluster_end();
}

Test(silence, only_sessions_count_if_the_operator_wants_that)
{
    begin("0");
    cr_assert_eq(keep_silent(20000, false), cluster.controller->session_ms);
    cluster_end();
}

Test(silence, who_was_back_soon_gets_twice_the_time)
{
    begin("1200");
    for (int64_t patience = HANG_MS; patience < cluster.controller->session_ms; patience *= 2) {
        cr_assert_eq(keep_silent(20000, false), patience);
        cluster.now_ms += patience / 2;
    }
    cr_assert_eq(keep_silent(20000, false), cluster.controller->session_ms);
    cluster.now_ms += 5 * 60 * 1000;
    cr_assert_eq(keep_silent(20000, false), HANG_MS, "it was well for long enough");
    cluster.now_ms += 2 * HANG_MS;
    cr_assert_eq(keep_silent(20000, false), HANG_MS, "it was right not to wait");
    cluster_end();
}

Test(silence, who_still_reports_but_hears_nothing_is_not_back)
{
    begin("1200");
    for (int times = 0; times < 3; times++) {
        int64_t known = cluster.controller->image->next_offset - 1;
        cr_assert_eq(keep_silent(20000, false), HANG_MS);
        cluster.now_ms += HANG_MS / 2;
        cr_assert_not(serves_with(known));
        cluster.now_ms += 2 * HANG_MS;
    }
    cluster_end();
}

Test(silence, a_controller_that_slept_itself_accuses_nobody)
{
    begin("1200");
    cr_assert_eq(keep_silent(HANG_MS - 100, false), -1);
    cluster.now_ms += 5000;
    controller_pardon(cluster.controller, cluster.now_ms);
    controller_tick(cluster.controller, cluster.now_ms);
    for (int32_t id = 1; id <= 3; id++)
        cr_assert(image_broker_alive(cluster.controller->image, id));
    cluster_end();
}

Test(silence, the_last_controller_need_not_be_asked_again)
{
    begin("1200");
    struct controller *next = controller_new(controller_policies, cluster.controller->image, &cluster.config,
                                             2, &cluster.logger, 43, cluster.now_ms);
    controller_misses(next, 1, cluster.now_ms - 2000);
    controller_tick(next, cluster.now_ms);
    cr_assert(!image_broker_alive(next->image, 1));
    cr_assert(image_broker_alive(next->image, 2) && image_broker_alive(next->image, 3));
    controller_free(next);
    cluster_end();
}
