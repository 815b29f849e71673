/* store_holds_test.c - when all brokers have moved, what the cluster has in its stores stays for a while. */
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/store_holds.h"
#include "broker/base/metadata/tiers.h"
#include "broker/core/controller/policies/places.h"
#include "broker/core/controller/policies/store_holds.h"
#include "broker/core/controller/policies/tables.h"
#include "broker/core/controller/policies/tiers.h"
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>
#include <stdlib.h>

enum { BROKERS = 2, SEGMENT = 10, HOUR_MS = 3600000, DAY_MS = 24 * HOUR_MS, UNSAFE_DOWNGRADE = 3 };
enum { SEEDS = 50, STEPS = 200 };

static const struct uuid TABLE_ID = {{7}};
static uint32_t places[BROKERS + 1] = {0, 1, 2};
static bool clocks_agree = true;

static void beat(int32_t id)
{
    struct broker_heartbeat_response response = {0};
    const struct broker_heartbeat_request request = {.broker_id = id,
                                                     .broker_epoch = cluster_epoch(id),
                                                     .current_metadata_offset =
                                                         cluster.controller->image->next_offset,
                                                     .place_crc = places[id]};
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
    cluster.controller = controller_new(controller_policies, old->image, &cluster.config, 1, &cluster.logger,
                                        1, cluster.now_ms);
    cluster.controller->wall_ms = old->wall_ms;
    controller_free(old);
}

static void restart_all(void)
{
    replace_controller();
    for (int32_t id = 1; id <= BROKERS; id++)
        cluster_start(id, NULL, cluster_epoch(id));
}

static void move_all(void)
{
    for (int32_t id = 1; id <= BROKERS; id++)
        places[id] += BROKERS;
    restart_all();
    beat_all();
}

static void set(const char *key, const char *value)
{
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", key, CONFIG_SET, value), KE_NONE);
}

static void pass(int64_t ms)
{
    cluster.now_ms += ms;
    cluster.controller->wall_ms += ms;
    cluster.controller->holds.agreed_ms = clocks_agree ? cluster.controller->wall_ms : 0;
    holds_review(cluster.controller, cluster.now_ms);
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

static void propose(struct tier_state state)
{
    struct buf text = {0};
    state.version++;
    tier_state_print(&state, &text);
    report((struct update_tier_request_partition){.state = {(const char *)text.data, (int32_t)text.size}});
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
    propose(state);
}

static void expire(void)
{
    struct tier_state state = committed();
    state.first_sequence++;
    state.start = state.first_base += SEGMENT;
    propose(state);
}

static const struct image *image(void)
{
    return cluster.controller->image;
}

static struct uuid topic_id(void)
{
    return cluster_partition(0)->topic_id;
}

/* The first offset of the partition that is held. */
static int64_t held_base(void)
{
    struct store_hold hold = image_store_hold(image(), topic_id(), 0);
    return hold.count > 0 ? hold.states[0].partition.first_base : INT64_MAX;
}

static void disable_tiering(void)
{
    set("remote.log.delete.on.disable", "true");
    set("remote.storage.enable", "false");
}

static void put_table(enum table_role role)
{
    char key[UUID_TEXT], text[TABLE_RECORD_TEXT];
    const struct table_record table = {.id = TABLE_ID,
                                       .topic_id = topic_id(),
                                       .role = role,
                                       .owned_offset = image()->next_offset,
                                       .commit.sequence = 1,
                                       .first_name = "t"};
    controller_set_config(cluster.controller, RESOURCE_TABLE, STR(""), str_of(uuid_print(TABLE_ID, key)),
                          str_of(table_record_print(&table, text)));
}

static struct table_record table(void)
{
    struct table_record record;
    cr_assert(image_table(image(), TABLE_ID, &record));
    return record;
}

static int16_t drop(struct drop_table_request request)
{
    struct drop_table_response response = {0};
    request.name = STR("t");
    controller_drop_table(cluster.controller, &request, &cluster.arena, &response);
    return response.error_code;
}

static void put_record(const char *name, const char *key, const char *text)
{
    controller_set_config(cluster.controller, RESOURCE_STORE_HOLDS, str_of(name), str_of(key), str_of(text));
}

/* The partition has five segments. */
static void begin(void)
{
    struct buf why = {0};
    cr_assert_eq(config_parse(&cluster.config, STR("remote.log.storage.system.enable=true\n"), &why), OK);
    cluster_begin(BROKERS, NULL);
    cr_assert_eq(cluster_level(CAIRN_FEATURE, CAIRN_NODE_CHECKS, 1), KE_NONE);
    cluster_create_t(1, 1);

    beat_all();
    set("remote.storage.enable", "true");
    for (int i = 0; i < 5; i++)
        upload();
}

TestSuite(store_holds, .init = begin, .fini = cluster_end);

Test(store_holds, a_restart_in_place_holds_nothing)
{
    restart_all();
    beat_all();
    cr_assert_null(image_store_holds(image()));
}

Test(store_holds, a_broker_that_has_stayed_takes_the_move_back)
{
    places[1] = 9;
    restart_all();
    beat(1);
    cr_assert_eq(held_base(), 0);

    beat(2);
    cr_assert_null(image_store_holds(image()));
}

Test(store_holds, a_hold_outlasts_restarts_and_ends_after_a_day)
{
    move_all();
    pass(DAY_MS - HOUR_MS);
    restart_all();
    beat_all();
    cr_assert_eq(held_base(), 0);

    pass(HOUR_MS);
    cr_assert_null(image_store_holds(image()));
}

Test(store_holds, a_clock_that_no_majority_confirms_ends_no_hold)
{
    move_all();
    clocks_agree = false;
    pass(2 * DAY_MS);
    cr_assert_eq(held_base(), 0);
}

Test(store_holds, a_clock_that_is_set_back_does_not_lengthen_the_wait)
{
    pass((int64_t)400 * DAY_MS);
    move_all();
    cluster.controller->wall_ms = 0;
    pass(HOUR_MS);

    pass(DAY_MS);
    cr_assert_null(image_store_holds(image()));
}

Test(store_holds, a_deletion_before_the_first_heartbeat_is_held_only_after_a_move)
{
    restart_all();
    disable_tiering();
    cr_assert(image_holds_deletion(image(), topic_id()));

    beat_all();
    cr_assert_not(image_holds_deletion(image(), topic_id()));
}

Test(store_holds, further_moves_do_not_keep_a_deletion_of_a_topic_that_is_tiered_again)
{
    move_all();
    disable_tiering();
    set("remote.storage.enable", "true");
    pass(DAY_MS / 2);
    move_all();
    cr_assert(image_holds_deletion(image(), topic_id()));

    pass(DAY_MS / 2);
    cr_assert_not(image_holds_deletion(image(), topic_id()));
    disable_tiering();
    cr_assert(image_holds_deletion(image(), topic_id()));
}

Test(store_holds, a_lower_level_and_an_upgrade_in_place_hold_nothing)
{
    move_all();
    cr_assert_eq(cluster_level(CAIRN_FEATURE, CAIRN_NODE_CHECKS - 1, UNSAFE_DOWNGRADE), KE_NONE);
    restart_all();
    cr_assert_eq(cluster_level(CAIRN_FEATURE, CAIRN_NODE_CHECKS, 1), KE_NONE);
    beat_all();
    cr_assert_null(image_store_holds(image()));
}

Test(store_holds, what_release_1_2_0_holds_and_doubts_waits_for_a_day)
{
    char key[HOLD_KEY_TEXT];
    int64_t place = strtoll(image_config(image(), RESOURCE_STORE_HOLDS, STR(PLACES_NAME), "1"), NULL, 10);
    expire();
    put_record(PLACES_NAME, "1", arena_printf(&cluster.arena, "%lld 50", (long long)place).data);
    put_record("topics", store_hold_key(topic_id(), HOLD_OF_WHOLE, key), "20 1000");
    put_record("confirmed", "confirmed", "30");
    put_record(HOLDS_NAME, store_hold_key(topic_id(), 0, key), "20 60 50 0 t");

    restart_all();
    beat_all();
    pass(HOUR_MS);
    cr_assert_eq(held_base(), 0);
    cr_assert_eq(image_store_hold(image(), topic_id(), HOLD_OF_WHOLE).count, 1);
    cr_assert_null(image_config_set(image(), RESOURCE_STORE_HOLDS, STR("topics")));
    cr_assert_null(image_config_set(image(), RESOURCE_STORE_HOLDS, STR("confirmed")));

    pass(DAY_MS);
    restart_all();
    beat_all();
    cr_assert_null(image_store_holds(image()));
}

Test(store_holds, a_dropped_table_waits_and_further_moves_do_not_keep_it)
{
    put_table(TABLE_CURRENT);
    move_all();
    cr_assert_eq(table().owned_offset, TABLE_NOT_OWNED);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", TABLE_RETENTION, CONFIG_SET, "3600000"), KE_NONE);
    cr_assert_eq(drop((struct drop_table_request){0}), KE_NONE);

    pass(DAY_MS / 2);
    move_all();
    cr_assert_eq(table().role, TABLE_WAITING);
    pass(DAY_MS / 2);
    cr_assert_eq(table().role, TABLE_DROPPING);
}

Test(store_holds, an_inherited_table_waits_without_a_move_until_a_confirmation)
{
    put_table(TABLE_INHERITED);
    cr_assert_eq(drop((struct drop_table_request){.only_confirms = true}), KE_POLICY_VIOLATION);
    cr_assert_eq(drop((struct drop_table_request){0}), KE_NONE);
    cr_assert_eq(table().role, TABLE_WAITING);

    cr_assert(holds_end_all(cluster.controller));
    cr_assert(table().role == TABLE_DROPPING && table().was_inherited);
    cr_assert_not(holds_end_all(cluster.controller));
}

Test(store_holds, a_new_generation_leaves_only_the_holds_of_tables)
{
    put_table(TABLE_CURRENT);
    move_all();
    holds_on_new_generation(cluster.controller);
    cr_assert_eq(image_store_holds(image())->values.count, 1);
    cr_assert_eq(image_store_hold(image(), TABLE_ID, HOLD_OF_WHOLE).count, 1);
}

Test(store_holds, a_place_goes_with_its_broker)
{
    cr_assert_eq(controller_unregister(cluster.controller, 2), KE_NONE);
    cr_assert_null(image_config(image(), RESOURCE_STORE_HOLDS, STR(PLACES_NAME), "2"));
    cr_assert_not_null(image_config(image(), RESOURCE_STORE_HOLDS, STR(PLACES_NAME), "1"));
}

struct moment {
    int64_t wall_ms, first_base;
    bool has_moved;
};

static void check_past(const struct moment *past)
{
    int64_t age_ms = cluster.controller->wall_ms - past->wall_ms;
    if (past->has_moved && age_ms < DAY_MS - DAY_MS / (HELD_STATES_MAX - 1))
        cr_assert_leq(held_base(), past->first_base);
    if (age_ms >= DAY_MS)
        cr_assert_geq(held_base(), past->first_base);
}

Test(store_holds, each_move_is_protected_and_none_keeps_what_was_given_up_a_day_ago)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct prng prng = {seed};
        struct moment moments[STEPS];

        for (int step = 0; step < STEPS; step++) {
            bool moves = prng_below(&prng, 1 + seed % 10) == 0;
            upload();
            expire();
            if (moves)
                move_all();
            moments[step] = (struct moment){cluster.controller->wall_ms, committed().first_base, moves};

            pass(HOUR_MS / 10 + (int64_t)prng_below(&prng, 2 * HOUR_MS));
            for (int past = 0; past <= step; past++)
                check_past(&moments[past]);
        }
    }
}
