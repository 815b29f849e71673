/* racks_test.c - placement and repairs while a whole rack is absent. */
#include "tests/unit/balancer/balancer_world.h"

#include "broker/core/controller/absent_racks.h"
#include "common/minmax.h"

#include <criterion/criterion.h>

#define RACK_THRESHOLD "balancer.heal.rack.failure.threshold.ms"
#define MINUTES(count) ((int64_t)(count)*WORLD_MINUTE_MS)

enum { PARTITIONS = 12, RACK_MINUTES = 240 };
static const char *const six[] = {"a", "b", "c", "a", "b", "c"};

TestSuite(racks, .fini = world_end);

static int32_t replicas_in_c(void)
{
    return world_replicas_on(3) + world_replicas_on(6);
}

static void lose_c_with(int16_t factor, const int32_t *assignment)
{
    world_begin(6, six);
    world_config("min.insync.replicas", "2");
    world_create(PARTITIONS, factor, assignment, WORLD_MIB);
    world_stop(3);
    world_stop(6);
}

static void lose_c(void)
{
    lose_c_with(3, NULL);
}

/* ---- placement ---- */

/* A broker without a rack is like no other one. */
static int32_t count_racks(const struct id_list *ids)
{
    const struct image *image = cluster.controller->image;
    struct id_list firsts = {0};
    for (int32_t i = 0; i < ids->count; i++)
        if (!replicas_have_rack(image, &firsts, image_broker(image, ids->ids[i])->rack))
            ids_add(&firsts, ids->ids[i]);
    return firsts.count;
}

/* Tries every set of brokers that has enough live ones. An absent broker without a rack adds no rack. */
static int32_t most_racks(int32_t brokers, const char *const *racks, int32_t factor, int32_t live_min)
{
    int32_t most = 0;
    for (unsigned set = 0; set < 1U << brokers; set++) {
        struct id_list ids = {0};
        int32_t live = 0;
        for (int32_t id = 1; id <= brokers; id++) {
            bool is_chosen = set >> (id - 1) & 1;
            live += is_chosen && !world.is_down[id];
            if (is_chosen && (racks[id - 1] || !world.is_down[id]))
                ids_add(&ids, id);
        }
        if (__builtin_popcount(set) == factor && live >= live_min)
            most = max_of(count_racks(&ids), most);
    }
    return most;
}

Test(racks, any_placement_has_the_most_racks_that_writes_allow)
{
    static const char *const names[] = {NULL, "a", "a", "b", "b", "c", "d"}, *const numbers[] = {"1", "2",
                                                                                                 "3"};
    for (int seed = 1; seed <= 400; seed++) {
        struct prng prng = {(uint64_t)seed};
        const char *racks[8];
        int32_t brokers = 2 + (int32_t)prng_below(&prng, 7), live = brokers;
        int32_t factor = 1 + (int32_t)prng_below(&prng, (uint64_t)min_of(brokers, 5));
        int32_t min_isr = 1 + (int32_t)prng_below(&prng, (uint64_t)min_of(factor, 3));
        for (int32_t i = 0; i < brokers; i++)
            racks[i] = names[prng_below(&prng, countof(names))];

        if (seed > 1)
            world_end();
        world_begin(brokers, racks);
        world_config("min.insync.replicas", numbers[min_isr - 1]);
        for (int32_t id = 2; id <= brokers; id++)
            if (prng_below(&prng, 5) < 2) {
                world_stop(id);
                live--;
            }
        cluster_create_t(PARTITIONS, (int16_t)factor);

        int32_t live_min = min_of(min_isr, live), most = most_racks(brokers, racks, factor, live_min);
        for (int32_t i = 0; i < PARTITIONS; i++) {
            const struct meta_partition *state = cluster_partition(i);
            cr_assert_eq(state->replicas.count, factor, "seed %d", seed);
            cr_assert_geq(count_racks(&state->replicas), most, "seed %d", seed);
            cr_assert_geq(state->isr.count, live_min, "seed %d", seed);
            for (int32_t slot = 0; slot < state->isr.count; slot++)
                cr_assert_not(world.is_down[state->isr.ids[slot]], "seed %d", seed);
            cr_assert(live < min_isr || state->eligible.count + state->last_eligible.count == 0, "seed %d",
                      seed);
        }
    }
}

Test(racks, a_topics_own_min_isr_comes_before_the_rack)
{
    struct create_topics_request_config config = {STR("min.insync.replicas"), STR("3")};
    world_begin(6, six);
    world_stop(3);
    world_stop(6);

    struct create_topics_request_topic topic = {
        .name = STR("t"), .num_partitions = PARTITIONS, .replication_factor = 3, .configs = {&config, 1}};
    cr_assert_eq(cluster_create(topic).error_code, KE_NONE);
    cr_assert_eq(replicas_in_c(), 0);
}

Test(racks, a_cordoned_rack_gets_nothing)
{
    world_begin(6, six);
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "3", "cordoned.log.dirs", CONFIG_SET, "*"), KE_NONE);
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "6", "cordoned.log.dirs", CONFIG_SET, "*"), KE_NONE);
    world_stop(3);
    world_stop(6);

    cluster_create_t(PARTITIONS, 3);
    cr_assert_eq(replicas_in_c(), 0);
}

/* ---- replication factors ---- */

static struct alter_balancer_response set_factor(int32_t factor)
{
    return world_alter((struct alter_balancer_request){
        .action = BALANCER_SET_REPLICATION, .topic = STR("t"), .replication_factor = factor});
}

static void expect_spread(int32_t in_sync)
{
    for (int32_t i = 0; i < PARTITIONS; i++) {
        cr_assert_eq(cluster_partition(i)->replicas.count, 3);
        cr_assert_eq(count_racks(&cluster_partition(i)->replicas), 3);
        cr_assert_eq(cluster_partition(i)->isr.count, in_sync);
    }
}

Test(racks, a_lower_factor_keeps_the_replica_in_a_rack_that_is_down)
{
    static const int32_t assignments[][4] = {{1, 4, 2, 3}, {3, 2, 5, 1}, {3, 6, 1, 2}};
    for (size_t i = 0; i < countof(assignments); i++) {
        if (i > 0)
            world_end();
        lose_c_with(4, assignments[i]);
        cr_assert_eq(set_factor(3).error_code, KE_NONE);
        world_run(5000);
        expect_spread(2);
    }
}

Test(racks, a_lower_factor_keeps_min_isr_before_the_rack)
{
    lose_c_with(4, (const int32_t[]){1, 4, 2, 3});
    world_config("min.insync.replicas", "3");
    cr_assert_eq(set_factor(3).error_code, KE_NONE);
    world_run(5000);
    cr_assert_eq(replicas_in_c(), 0);
}

Test(racks, a_higher_factor_is_refused_until_the_rack_is_back)
{
    lose_c_with(2, (const int32_t[]){1, 2});
    cr_assert_geq(str_find(set_factor(3).error_message, "belongs in a rack that is down"), 0);

    world_start(6, "c");
    cr_assert_eq(set_factor(3).error_code, KE_NONE);
    world_run(MINUTES(1));
    expect_spread(3);
}

/* ---- spread ---- */

Test(racks, replicas_that_full_disks_keep_in_one_rack_are_a_stall)
{
    world_begin(6, six);
    for (int32_t id = 1; id <= 6; id++)
        world.foreign_bytes[id] = world.disk_bytes[id] / 100 * 81;
    world_create(PARTITIONS, 3, (const int32_t[]){1, 4, 2}, WORLD_MIB);
    world_run(MINUTES(2));

    struct describe_balancer_response status = world_status();
    cr_assert(str_is(status.state, "stalled"));
    cr_assert(str_is(status.stalls.items[0].cause, "no_disk_space"));
    cr_assert_eq(str_find(status.stalls.items[0].message, "Replicas that share a rack cannot be spread (12"),
                 0);
    cr_assert_not(str_empty(status.stalls.items[0].remedy));

    world.foreign_bytes[3] = 0;
    world_run(MINUTES(2));
    cr_assert_not(world_has_stall("no_disk_space"));
    expect_spread(3);
}

/* ---- repairs ---- */

Test(racks, the_status_counts_down_to_the_first_repair)
{
    lose_c();
    world_run(MINUTES(1));
    cr_assert_eq(world_status().brokers.items[2].repair_in_ms / MINUTES(1), RACK_MINUTES - 1);
    cr_assert_not(world_has_stall("waiting_for_threshold"));

    world_config(RACK_THRESHOLD, "-1");
    world_run(MINUTES(1));
    cr_assert_eq(world_status().brokers.items[2].repair_in_ms, -1);

    world_start(6, "c");
    world_run(MINUTES(1));
    cr_assert_eq(world_status().brokers.items[2].repair_in_ms / MINUTES(1), 12);
}

Test(racks, a_repair_waits_4_hours_for_a_rack)
{
    lose_c();
    world_run(MINUTES(RACK_MINUTES) - 1000);
    cr_assert_eq(world.started_count, 0);
    cr_assert(world_has_stall("waiting_for_rack"));

    world_run(MINUTES(1));
    cr_assert_eq(replicas_in_c(), 0);
}

Test(racks, a_repair_within_the_rack_does_not_wait)
{
    lose_c();
    world_config(RACK_THRESHOLD, "-1");
    world_run(MINUTES(16));
    cr_assert_eq(world.started_count, 0);

    world_start(6, "c");
    world_run(MINUTES(1));
    cr_assert_eq(world_replicas_on(6), PARTITIONS);
}

Test(racks, a_partition_that_takes_no_writes_does_not_wait)
{
    lose_c();
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "min.insync.replicas", CONFIG_SET, "3"), KE_NONE);
    world_run(MINUTES(16));
    cr_assert_eq(replicas_in_c(), 0);
}

Test(racks, a_removal_does_not_wait)
{
    lose_c();
    struct alter_balancer_request request = {.action = BALANCER_REMOVE_BROKER, .broker_id = 6};
    cr_assert_eq(world_alter(request).error_code, KE_NONE);
    world_run(MINUTES(1));
    cr_assert_eq(world_replicas_on(6), 0);
    cr_assert_eq(world_replicas_on(3), PARTITIONS / 2);
}

Test(racks, the_repair_of_a_broker_without_a_rack_does_not_wait)
{
    world_begin(5, (const char *const[]){"a", "b", NULL, "a", "b"});
    world_create(PARTITIONS, 3, NULL, WORLD_MIB);
    world_stop(3);
    world_run(MINUTES(16));
    cr_assert_eq(world_replicas_on(3), 0);
}

/* The smallest rack has all partitions on one broker, which stays so. */
Test(racks, a_rack_that_returns_gets_leaders_through_failovers_and_the_moves_end)
{
    world_begin(5, six);
    world_config(RACK_THRESHOLD, "0");
    world_create(20, 3, NULL, 1024 * WORLD_MIB);
    world_stop(3);
    world_run(MINUTES(17));
    cr_assert_eq(world_replicas_on(3), 0);

    world_start(3, "c");
    while (world_replicas_on(3) < 20) {
        world_run(WORLD_STEP_MS);
        cr_assert_lt(cluster.now_ms, MINUTES(60));
    }
    world_fail_over();
    world_run(MINUTES(5));

    int32_t preferred = 0;
    for (int32_t i = 0; i < 20; i++)
        preferred += cluster_partition(i)->replicas.ids[0] == 3;
    cr_assert_eq(preferred, 4);
    cr_assert_eq(world_replicas_on(3), 20);
    cr_assert_not(image_has_balancer_marks(cluster.controller->image));
}
