/* store_holds_test.c - a cluster that may be a copy of another one's disks holds the objects that it gives
 * up. */
#include "broker/controller/store_holds.h"
#include "broker/controller/tiers.h"
#include "broker/metadata/levels.h"
#include "broker/metadata/store_holds.h"
#include "broker/metadata/tiers.h"
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

enum { BROKERS = 2, SEGMENT = 10, RETENTION_MS = 1000, NOT_BY_TIME = -1, UNSAFE_DOWNGRADE = 3 };
enum { SEEDS = 200, STEPS = 60 };

static uint32_t place;

static void beat(int32_t id)
{
    struct broker_heartbeat_response response = {0};
    const struct broker_heartbeat_request request = {.broker_id = id,
                                                     .broker_epoch = cluster_epoch(id),
                                                     .current_metadata_offset =
                                                         cluster.controller->image->next_offset,
                                                     .place_crc = place + (uint32_t)id};
    cr_assert_eq(controller_heartbeat(cluster.controller, &request, cluster.now_ms, &response), KE_NONE);
}

static void beat_all(void)
{
    for (int32_t id = 1; id <= BROKERS; id++)
        beat(id);
}

static void replace_controller(void)
{
    struct controller *old = cluster.controller;
    cluster.controller = controller_new(old->image, &cluster.config, 1, &cluster.logger, 1, cluster.now_ms);
    controller_free(old);
}

static void restart_all(void)
{
    replace_controller();
    for (int32_t id = 1; id <= BROKERS; id++)
        cluster_start(id, NULL, cluster_epoch(id));
    beat_all();
}

static void move_all(void)
{
    place += BROKERS;
    restart_all();
}

static void set(const char *key, const char *value)
{
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", key, CONFIG_SET, value), KE_NONE);
}

static void set_retention(int64_t ms)
{
    set("retention.ms", arena_printf(&cluster.arena, "%lld", (long long)ms).data);
}

static struct tier_state committed(void)
{
    return image_tier_state(cluster.controller->image, STR("t"), 0);
}

static void report(struct update_tier_request_partition partition)
{
    struct update_tier_response response = {0};
    const struct meta_partition *state = cluster_partition(0);
    const struct update_tier_request request = {.broker_id = state->leader,
                                                .broker_epoch = cluster_epoch(state->leader),
                                                .partitions = {&partition, 1}};

    partition.topic_id = state->topic_id;
    partition.leader_epoch = state->leader_epoch;
    controller_update_tier(cluster.controller, &request, &response);
    cr_assert_eq(response.error_code, KE_NONE);
}

static void propose(struct tier_state state, int64_t expired_ms)
{
    struct buf text = {0};
    state.version++;
    tier_state_print(&state, &text);
    report((struct update_tier_request_partition){.state = {(const char *)text.data, (int32_t)text.size},
                                                  .expired_ms = expired_ms});
    buf_free(&text);
    cr_assert_eq(committed().version, state.version);
}

static void upload(void)
{
    struct tier_state state = committed();
    state.first_sequence += !state.first_sequence;
    state.head = (struct remote_segment){.sequence = state.head.sequence + 1,
                                         .base = state.head.end,
                                         .end = state.head.end + SEGMENT,
                                         .size = 1};
    propose(state, NOT_BY_TIME);
}

static void expire(int64_t expired_ms)
{
    struct tier_state state = committed();
    state.first_sequence++;
    state.start = state.first_base += SEGMENT;
    propose(state, expired_ms);
}

static int64_t held_end(void)
{
    return image_store_hold(cluster.controller->image, cluster_partition(0)->topic_id, 0).end;
}

/* The partition has five segments. */
static void begin(void)
{
    struct buf why = {0};
    cr_assert_eq(config_parse(&cluster.config, STR("remote.log.storage.system.enable=true\n"), &why), OK);
    cluster_begin(BROKERS, NULL);
    cr_assert_eq(cluster_level(CAIRN_FEATURE, CAIRN_NODE_CHECKS, 1), KE_NONE);
    cluster_create_t(1, 1);
    set("remote.storage.enable", "true");
    set_retention(RETENTION_MS);

    beat_all();
    for (int i = 0; i < 5; i++)
        upload();
}

TestSuite(store_holds, .init = begin, .fini = cluster_end);

Test(store_holds, a_restart_in_place_holds_nothing)
{
    restart_all();
    expire(NOT_BY_TIME);
    cr_assert_null(image_store_holds(cluster.controller->image));
    cr_assert_not(holds_confirm(cluster.controller));
}

Test(store_holds, after_a_move_only_the_earlier_retention_deletes)
{
    move_all();
    expire(RETENTION_MS);
    expire(RETENTION_MS + 1);
    cr_assert_eq(held_end(), 0);

    set_retention(RETENTION_MS - 1);
    expire(RETENTION_MS - 1);
    cr_assert_eq(held_end(), 5 * SEGMENT);
}

Test(store_holds, a_request_to_delete_records_is_held_beside_an_expiry)
{
    move_all();
    report((struct update_tier_request_partition){.start = 1, .state = STR_NULL, .expired_ms = RETENTION_MS});
    cr_assert_eq(committed().start, 1);
    cr_assert_eq(held_end(), 5 * SEGMENT);
}

Test(store_holds, a_hold_covers_later_uploads_only_after_another_move)
{
    move_all();
    expire(NOT_BY_TIME);
    upload();
    expire(NOT_BY_TIME);
    cr_assert_eq(held_end(), 5 * SEGMENT);

    move_all();
    expire(NOT_BY_TIME);
    cr_assert_eq(held_end(), 6 * SEGMENT);
}

Test(store_holds, the_hold_of_a_new_controller_ends_with_a_heartbeat)
{
    replace_controller();
    expire(NOT_BY_TIME);
    cr_assert_eq(held_end(), 5 * SEGMENT);

    beat(1);
    cr_assert_null(image_store_holds(cluster.controller->image));
}

Test(store_holds, disabled_tiering_is_held_until_a_confirmation)
{
    struct uuid topic_id = cluster_partition(0)->topic_id;
    move_all();
    set("remote.log.delete.on.disable", "true");
    set("remote.storage.enable", "false");
    cr_assert(image_holds_deletion(cluster.controller->image, topic_id));

    restart_all();
    cr_assert(image_holds_deletion(cluster.controller->image, topic_id));
    cr_assert(holds_confirm(cluster.controller));
    cr_assert_null(image_store_holds(cluster.controller->image));
    cr_assert_not(holds_confirm(cluster.controller));
}

Test(store_holds, a_hold_prevents_a_lower_level)
{
    move_all();
    expire(NOT_BY_TIME);
    cr_assert_eq(cluster_level(CAIRN_FEATURE, CAIRN_NODE_CHECKS - 1, UNSAFE_DOWNGRADE),
                 KE_INVALID_UPDATE_VERSION);

    cr_assert(holds_confirm(cluster.controller));
    cr_assert_eq(cluster_level(CAIRN_FEATURE, CAIRN_NODE_CHECKS - 1, UNSAFE_DOWNGRADE), KE_NONE);
    cr_assert_not(holds_watch_topics(cluster.controller->image));
}

Test(store_holds, an_unconfirmed_topic_prevents_a_lower_level)
{
    move_all();
    cr_assert_eq(cluster_level(CAIRN_FEATURE, CAIRN_NODE_CHECKS - 1, UNSAFE_DOWNGRADE),
                 KE_INVALID_UPDATE_VERSION);
}

static void lower_level(void)
{
    cr_assert_eq(cluster_level(CAIRN_FEATURE, CAIRN_NODE_CHECKS - 1, UNSAFE_DOWNGRADE), KE_NONE);
}

static void upgrade(void)
{
    cr_assert_eq(cluster_level(CAIRN_FEATURE, CAIRN_NODE_CHECKS, 1), KE_NONE);
    restart_all();
}

Test(store_holds, after_an_upgrade_no_retention_deletes_until_a_confirmation)
{
    lower_level();
    upgrade();
    cr_assert_eq(held_end(), 0);

    expire(RETENTION_MS);
    cr_assert_eq(held_end(), 5 * SEGMENT);

    cr_assert(holds_confirm(cluster.controller));
    restart_all();
    expire(NOT_BY_TIME);
    cr_assert_eq(held_end(), 0);
}

Test(store_holds, an_upgrade_holds_segments_that_have_expired_before_it)
{
    lower_level();
    expire(RETENTION_MS);
    upgrade();
    cr_assert_eq(held_end(), 5 * SEGMENT);
}

Test(store_holds, an_upgrade_holds_records_whose_deletion_was_requested_before_it)
{
    lower_level();
    report((struct update_tier_request_partition){.start = SEGMENT, .state = STR_NULL});
    upgrade();
    cr_assert_eq(held_end(), 5 * SEGMENT);
}

Test(store_holds, an_upgrade_holds_tiering_that_was_disabled_before_it)
{
    lower_level();
    set("remote.log.delete.on.disable", "true");
    set("remote.storage.enable", "false");
    upgrade();
    cr_assert(image_holds_deletion(cluster.controller->image, cluster_partition(0)->topic_id));

    cr_assert(holds_confirm(cluster.controller));
    cr_assert_null(image_store_holds(cluster.controller->image));
}

struct model {
    int64_t retention_ms;
    int64_t original_end, original_retention_ms; /* At the last move; 0 after a confirmation. */
    int64_t needed_end; /* The end of the last segment that was given up, and that an original needs. */
};

static void give_up_segment(struct model *model, bool is_by_time)
{
    if (committed().first_base == committed().head.end)
        upload();
    expire(is_by_time ? model->retention_ms : NOT_BY_TIME);

    bool original_keeps_it = !is_by_time || model->retention_ms < model->original_retention_ms;
    if (original_keeps_it && committed().first_base <= model->original_end)
        model->needed_end = committed().first_base;
}

static void take_step(struct prng *prng, struct model *model)
{
    enum { UPLOAD, EXPIRE, TRIM, CONFIGURE, RESTART, FAIL_OVER, MOVE, CONFIRM, KINDS };
    uint64_t kind = prng_below(prng, KINDS);

    if (kind == UPLOAD) {
        upload();
    } else if (kind == EXPIRE || kind == TRIM) {
        give_up_segment(model, kind == EXPIRE);
    } else if (kind == CONFIGURE) {
        model->retention_ms = RETENTION_MS + (int64_t)prng_below(prng, 3);
        set_retention(model->retention_ms);
    } else if (kind == RESTART) {
        restart_all();
    } else if (kind == FAIL_OVER) {
        replace_controller();
        give_up_segment(model, prng_below(prng, 2) == 0);
    } else if (kind == MOVE) {
        move_all();
        model->original_end = committed().head.end;
        if (model->original_retention_ms < model->retention_ms)
            model->original_retention_ms = model->retention_ms;
    } else {
        (void)holds_confirm(cluster.controller);
        *model = (struct model){.retention_ms = model->retention_ms};
    }
}

Test(store_holds, what_an_original_needs_is_held_and_nothing_without_a_move)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct prng prng = {seed};
        struct model model = {.retention_ms = RETENTION_MS};
        cluster_end();
        begin();

        for (int step = 0; step < STEPS; step++) {
            take_step(&prng, &model);
            beat_all();
            cr_assert_geq(held_end(), model.needed_end, "seed %d, step %d", (int)seed, step);
            cr_assert(model.original_end || !held_end(), "seed %d, step %d", (int)seed, step);
        }
    }
}
