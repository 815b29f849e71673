/* table_places_test.c - a cluster that may be a copy of another one's disks deletes no rows of its tables. */
#include "broker/controller/places.h"
#include "broker/controller/tables.h"
#include "broker/metadata/store_holds.h"
#include "tests/unit/cluster.h"

#include <criterion/criterion.h>

enum { BROKERS = 3, UNKNOWN = 0, SEEDS = 200, STEPS = 60 };

static const struct uuid TABLE_ID = {{7}};
static uint32_t places[BROKERS + 1];
static int64_t retention_hours;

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

static void restart(int32_t id, uint32_t place)
{
    places[id] = place;
    cluster_start(id, NULL, -1);
    beat(id);
}

static void replace_controller(void)
{
    struct controller *old = cluster.controller;
    cluster.controller = controller_new(old->image, &cluster.config, 1, &cluster.logger, 1, cluster.now_ms);
    controller_free(old);
}

static void put_table(void)
{
    char key[UUID_TEXT], text[TABLE_RECORD_TEXT];
    const struct table_record table = {.id = TABLE_ID,
                                       .topic_id = image_topic(cluster.controller->image, STR("t"))->id,
                                       .role = TABLE_CURRENT,
                                       .owned_offset = cluster.controller->image->next_offset,
                                       .commit.sequence = 1,
                                       .first_name = "t"};
    controller_set_config(cluster.controller, RESOURCE_TABLE, STR(""), str_of(uuid_print(TABLE_ID, key)),
                          str_of(table_record_print(&table, text)));
}

static void begin(void)
{
    cluster_begin(BROKERS, NULL);
    cluster_create_t(1, 1);
    put_table();
    retention_hours = 1000;

    for (int32_t id = 1; id <= BROKERS; id++) {
        places[id] = (uint32_t)id;
        beat(id);
    }
}

static int16_t ask(struct drop_table_request request)
{
    struct drop_table_response response = {0};
    request.name = STR("t");
    controller_drop_table(cluster.controller, &request, &cluster.arena, &response);
    return response.error_code;
}

static int16_t set_retention(int64_t hours)
{
    return cluster_config(RESOURCE_TOPIC, "t", TABLE_RETENTION, CONFIG_SET,
                          arena_printf(&cluster.arena, "%lld", (long long)hours * 3600000).data);
}

static bool can_shorten(void)
{
    int16_t error = set_retention(retention_hours - 1);
    cr_assert(error == KE_NONE || error == KE_POLICY_VIOLATION);
    retention_hours -= !error;
    return !error;
}

static void move_all(uint32_t first_place)
{
    replace_controller();
    for (int32_t id = 1; id <= BROKERS; id++)
        restart(id, first_place + (uint32_t)id);
}

TestSuite(table_places, .init = begin, .fini = cluster_end);

Test(table_places, a_drop_waits_for_a_confirmation_from_after_the_last_move)
{
    move_all(10);
    cr_assert_eq(ask((struct drop_table_request){0}), KE_POLICY_VIOLATION);
    cr_assert_eq(ask((struct drop_table_request){.only_confirms = true}), KE_NONE);

    move_all(20);
    cr_assert_eq(ask((struct drop_table_request){0}), KE_POLICY_VIOLATION);
    cr_assert_eq(ask((struct drop_table_request){.only_confirms = true}), KE_NONE);
    cr_assert_eq(ask((struct drop_table_request){0}), KE_NONE);
    cr_assert_eq(ask((struct drop_table_request){.only_confirms = true}), KE_POLICY_VIOLATION);
}

Test(table_places, what_deletes_no_rows_needs_no_confirmation)
{
    cr_assert(can_shorten());
    move_all(10);

    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "retention.ms", CONFIG_SET, "1"), KE_NONE);
    cr_assert_eq(set_retention(retention_hours), KE_NONE);
    cr_assert_eq(set_retention(retention_hours + 1), KE_NONE);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", TABLE_RETENTION, CONFIG_DELETE, NULL), KE_NONE);
    cr_assert_not(can_shorten());
    cr_assert_eq(ask((struct drop_table_request){.keeps_files = true}), KE_NONE);
}

Test(table_places, a_disabled_table_with_a_retention_is_not_enabled_after_a_move)
{
    cr_assert(can_shorten());
    move_all(10);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", TABLE_ENABLE, CONFIG_SET, "true"), KE_POLICY_VIOLATION);
}

Test(table_places, a_controller_that_has_had_no_heartbeat_refuses)
{
    replace_controller();
    cr_assert_not(can_shorten());

    beat(2);
    cr_assert(can_shorten());
}

Test(table_places, records_go_with_their_broker_and_with_the_last_table)
{
    const struct image *image = cluster.controller->image;
    cr_assert_eq(controller_unregister(cluster.controller, 3), KE_NONE);
    cr_assert_null(image_config(image, RESOURCE_STORE_HOLDS, STR(PLACES_NAME), "3"));
    cr_assert_not_null(image_config(image, RESOURCE_STORE_HOLDS, STR(PLACES_NAME), "1"));

    cr_assert_eq(ask((struct drop_table_request){.keeps_files = true}), KE_NONE);
    beat(1);
    cr_assert_null(image_config(image, RESOURCE_STORE_HOLDS, STR(PLACES_NAME), "1"));
}

/* Returns whether the broker is known to be where it was. */
static bool restart_somewhere(struct prng *prng, int32_t id)
{
    const uint32_t choices[] = {places[id], UNKNOWN, (uint32_t)prng_next(prng) | 1};
    uint32_t old = places[id];

    restart(id, choices[prng_below(prng, countof(choices))]);
    return old != UNKNOWN && places[id] == old;
}

/* Returns whether the table needs no confirmation afterwards. */
static bool take_step(struct prng *prng, bool is_confirmed)
{
    enum { CONFIRM, RESTART_ONE, RESTART_ALL, FAIL_OVER, KINDS };
    int32_t first = 1 + (int32_t)prng_below(prng, BROKERS);
    bool has_stayed = false;

    switch (prng_below(prng, KINDS)) {
    case CONFIRM: return ask((struct drop_table_request){.only_confirms = true}) == KE_NONE;
    case RESTART_ONE: (void)restart_somewhere(prng, first); return is_confirmed;
    case FAIL_OVER:
        replace_controller();
        beat(first);
        return is_confirmed;
    default: break;
    }

    replace_controller();
    for (int32_t i = 0; i < BROKERS; i++)
        has_stayed |= restart_somewhere(prng, 1 + (first + i) % BROKERS);
    return is_confirmed && has_stayed;
}

Test(table_places, a_confirmation_is_needed_exactly_if_all_brokers_have_moved_at_once)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct prng prng = {seed};
        bool is_confirmed = true;
        cluster_end();
        begin();

        for (int step = 0; step < STEPS; step++) {
            is_confirmed = take_step(&prng, is_confirmed);
            for (int32_t id = 1; id <= BROKERS; id++)
                beat(id);
            cr_assert_eq(can_shorten(), is_confirmed, "seed %d, step %d", (int)seed, step);
        }
    }
}
