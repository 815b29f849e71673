/* balancer_test.c - what the balancer does by itself: repairs, disks, racks and even load. */
#include "broker/base/metadata/levels.h"
#include "broker/core/balancer/plan.h"
#include "tests/unit/balancer/balancer_world.h"

#include <criterion/criterion.h>

#define THRESHOLD "balancer.heal.broker.failure.threshold.ms"
#define MINUTES(count) ((int64_t)(count)*WORLD_MINUTE_MS)
#define GIB (1024 * WORLD_MIB)

static const int32_t first_three[] = {1, 2, 3};

TestSuite(balancer, .fini = world_end);

static bool stands_on(int32_t index, struct id_list replicas)
{
    return ids_eq(&cluster_partition(index)->replicas, &replicas);
}

/* The first partition is being repaired from broker 3 to broker 4, and does not get on. */
static void begin_slow_repair(int32_t brokers)
{
    world_begin(brokers, NULL);
    world_config(THRESHOLD, "5000");
    world_config("balancer.exclude.topic.names", "t");
    world_create(1, 3, (int32_t[]){2, 3, 1}, GIB);
    world.bytes_per_step = 0;

    world_stop(3);
    world_run(8000);
    cr_assert(stands_on(0, (struct id_list){4, {2, 4, 1, 3}}));
}

/* ---- repairs ---- */

Test(balancer, replaces_a_lost_broker_after_15_minutes_and_copies_only_its_bytes)
{
    world_begin(5, NULL);
    world_create(50, 3, NULL, GIB);
    world_stop(5);

    world_run(MINUTES(15) - 1000);
    cr_assert_eq(world.started_count, 0);
    cr_assert_eq(image_feature(cluster.controller->image, CAIRN_FEATURE), 0);
    cr_assert(world_has_stall("waiting_for_threshold"));
    cr_assert(str_is(world_status().state, "idle"));

    world_run(MINUTES(5));
    cr_assert_eq(world_replicas_on(5), 0);
    cr_assert_eq(world.copied_bytes, 30 * GIB);
    cr_assert_eq(world.most_moves_in, 5);
    cr_assert_eq(image_feature(cluster.controller->image, CAIRN_FEATURE), CAIRN_BALANCER);
    cr_assert_not_null(image_broker(cluster.controller->image, 5));
    cr_assert_eq(cluster_level(CAIRN_FEATURE, 0, 2), KE_NONE, "no mark is left");
}

Test(balancer, does_nothing_when_off_or_with_a_threshold_of_never)
{
    world_begin(4, NULL);
    world_create(8, 3, NULL, GIB);
    world_config(THRESHOLD, "-1");
    world_stop(4);
    world_run(MINUTES(20));

    world_config(THRESHOLD, "0");
    world_config("balancer.enable", "false");
    world_run(MINUTES(1));
    cr_assert_eq(world.started_count, 0);
    cr_assert_not(balancer_is_active(world.balancer, cluster.now_ms));
}

Test(balancer, a_rolling_restart_moves_nothing)
{
    world_begin(5, NULL);
    world_create(20, 3, NULL, GIB);
    for (int32_t round = 0; round < 10; round++) {
        world_stop(round % 5 + 1);
        world_run(MINUTES(2));
        world_start(round % 5 + 1, NULL);
        world_run(1000);
    }

    world_run(MINUTES(2));
    cr_assert_eq(world.started_count, 0);
}

Test(balancer, a_return_between_two_ticks_and_a_failover_start_the_clock_again)
{
    world_begin(4, NULL);
    world_config(THRESHOLD, "60000");
    world_create(4, 3, NULL, GIB);
    world_stop(4);

    world_run(50000);
    world_start(4, NULL);
    world_stop(4);
    world_run(50000);
    world_fail_over();
    world_run(50000);
    cr_assert_eq(world.started_count, 0);

    world_run(30000);
    cr_assert_eq(world_replicas_on(4), 0);
}

Test(balancer, partitions_with_the_fewest_replicas_in_sync_come_first)
{
    world_begin(5, NULL);
    world_config(THRESHOLD, "5000");
    world_config("balancer.max.moves.per.broker", "1");
    world_create(6, 3, first_three, GIB);
    world.bytes_per_step = 0;
    cluster_disk(2, 4, DIRECTORY_LOST);

    world_stop(3);
    world_run(5500);
    cr_assert(meta_is_moving(cluster_partition(4)));
    cr_assert_leq(world_moving_count(), 2);
}

Test(balancer, stops_repairing_when_over_40_percent_of_the_brokers_are_down)
{
    world_begin(7, NULL);
    world_config(THRESHOLD, "5000");
    world_create(14, 4, NULL, GIB);
    for (int32_t id = 5; id <= 7; id++)
        world_stop(id);

    world_run(MINUTES(1));
    cr_assert_eq(world.started_count, 0);
    cr_assert(world_has_stall("too_many_down"));
    cr_assert(str_is(world_status().state, "stalled"));

    world_start(5, NULL);
    world_run(MINUTES(1));
    cr_assert_eq(world_replicas_on(6) + world_replicas_on(7), 0);
}

Test(balancer, leaves_a_partition_without_a_leader_and_a_manual_reassignment_alone)
{
    world_begin(5, NULL);
    world_config(THRESHOLD, "5000");
    world_create(2, 1, (int32_t[]){3}, GIB);
    cr_assert_eq(cluster_reassign(1, first_three, 3), KE_NONE);
    world.bytes_per_step = 0;

    world_stop(3);
    world_run(MINUTES(1));
    cr_assert_eq(world.started_count, 0);
    cr_assert(world_has_stall("no_leader"));
    cr_assert(world_has_stall("manual_reassignment"));
}

Test(balancer, reports_a_manual_reassignment_whose_target_dies)
{
    world_begin(5, NULL);
    world_config(THRESHOLD, "5000");
    world_create(1, 1, (int32_t[]){1}, GIB);
    cr_assert_eq(cluster_reassign(0, first_three, 3), KE_NONE);
    world.bytes_per_step = 0;

    world_stop(3);
    world_run(MINUTES(1));
    cr_assert_eq(world.started_count, 0);
    cr_assert(world_has_stall("manual_reassignment"));
}

Test(balancer, redirects_a_move_whose_target_dies)
{
    begin_slow_repair(6);
    world_stop(4);
    world_run(3000);
    cr_assert(ids_has(&cluster_partition(0)->adding, 4), "it may only be restarting");

    world.bytes_per_step = GIB;
    world_run(5000);
    cr_assert(stands_on(0, (struct id_list){3, {2, 5, 1}}));
}

Test(balancer, takes_a_repair_back_in_the_former_order_when_the_broker_returns)
{
    begin_slow_repair(4);
    world_fail_over();
    world_start(3, NULL);
    world_run(5000);
    cr_assert(stands_on(0, (struct id_list){3, {2, 3, 1}}));
}

Test(balancer, extends_a_repair_that_cannot_end_without_another_lost_replica)
{
    begin_slow_repair(6);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "min.insync.replicas", CONFIG_SET, "3"), KE_NONE);
    world_stop(1);
    world.bytes_per_step = GIB;

    world_run(15000);
    cr_assert(stands_on(0, (struct id_list){3, {2, 4, 5}}));
    cr_assert_eq(world.copied_bytes, 2 * GIB);
}

Test(balancer, keeps_an_adding_replica_that_is_eligible_until_another_is_in_sync)
{
    world_begin(6, NULL);
    world_config(THRESHOLD, "5000");
    world_config("balancer.exclude.topic.names", "t");
    world_create(1, 3, first_three, GIB);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "min.insync.replicas", CONFIG_SET, "2"), KE_NONE);
    world.bytes_per_step = 0;
    world_stop(2);
    world_stop(3);
    world_run(8000);
    cr_assert_eq(cluster_partition(0)->adding.count, 2);

    int32_t first = cluster_partition(0)->adding.ids[0];
    world.copied[0][first] = GIB;
    world_run(1000);
    world_stop(first);
    world_run(20000);
    cr_assert(ids_has(&cluster_partition(0)->eligible, first));

    world_alter((struct alter_balancer_request){.action = BALANCER_CANCEL_ALL});
    cr_assert(ids_has(&cluster_partition(0)->eligible, first));
}

Test(balancer, does_not_even_out_while_a_repair_would_take_the_moves_back)
{
    world_begin(2, NULL);
    world_config(THRESHOLD, "1000");
    cr_assert_eq(cluster_level("eligible.leader.replicas.version", 0, 2), KE_NONE);
    world_create(12, 1, NULL, GIB);
    cluster_disk(cluster_partition(0)->leader, 0, DIRECTORY_LOST);
    world_run(15000);

    world.bytes_per_step = 0;
    world_start(3, NULL);
    world_run(MINUTES(1));
    cr_assert_eq(world.started_count, 0);
}

Test(balancer, reports_a_move_that_gains_no_ground)
{
    begin_slow_repair(4);
    cr_assert(str_is(world_status().state, "moving"));
    cr_assert_eq(world_status().bytes_left, GIB);

    world_run(10000);
    cr_assert(world_has_stall("no_progress"));

    world.bytes_per_step = 1000;
    world_run(3000);
    cr_assert(str_is(world_status().state, "moving"));
}

Test(balancer, a_pause_of_the_throttle_is_no_stall)
{
    begin_slow_repair(4);
    world_config("balancer.throttle.bytes.per.second", "102400");
    world.copied[0][4] = WORLD_MIB;

    world_run(50000);
    cr_assert_not(world_has_stall("no_progress"));
    world_run(20000);
    cr_assert(world_has_stall("no_progress"));
}

Test(balancer, a_manual_reassignment_takes_a_move_over)
{
    begin_slow_repair(4);
    cr_assert_eq(cluster_level(CAIRN_FEATURE, 5, 2), KE_INVALID_UPDATE_VERSION);
    cr_assert_eq(cluster_reassign(0, (int32_t[]){2, 4, 1}, 3), KE_NONE);
    cr_assert_eq(cluster_partition(0)->move_reason, MOVE_MANUAL);

    cr_assert_eq(cluster_reassign(0, NULL, -1), KE_NONE);
    cr_assert(stands_on(0, (struct id_list){3, {2, 3, 1}}), "a cancellation keeps the preferred leader");
}

Test(balancer, waits_for_a_node_of_an_older_version)
{
    world_begin(4, NULL);
    world_config(THRESHOLD, "0");
    world_create(4, 3, NULL, GIB);
    struct meta_record old = {.type = META_BROKER, .broker = *image_broker(cluster.controller->image, 2)};
    old.broker.features = &(struct broker_feature){STR(CAIRN_FEATURE), 0, CAIRN_SCHEMAS};
    old.broker.feature_count = 1;
    controller_decide(cluster.controller, &old);

    world_stop(4);
    world_run(10000);
    cr_assert_eq(world.started_count, 0);
    cr_assert(world_has_stall("upgrade_needed"));

    world_stop(2);
    world_start(2, NULL);
    world_run(20000);
    cr_assert_eq(world_replicas_on(4), 0);
}

/* ---- disks, racks and even load ---- */

Test(balancer, relieves_a_disk_to_80_percent_once)
{
    world_begin(5, NULL);
    world.disk_bytes[1] = 68 * GIB;
    world_create(100, 3, NULL, GIB);

    world_run(MINUTES(5));
    cr_assert_eq(world_replicas_on(1), 54);
    cr_assert_eq(world.started_count, 6);
}

Test(balancer, names_exclusions_when_a_disk_cannot_be_relieved)
{
    world_begin(4, NULL);
    world_config("confluent.balancer.exclude.topic.prefixes", "x,t");
    world.disk_bytes[1] = 10 * GIB;
    world_create(9, 3, first_three, GIB);

    world_run(MINUTES(2));
    cr_assert_eq(world.started_count, 0);
    cr_assert(world_has_stall("excluded_topic"));
}

Test(balancer, moves_nothing_by_choice_that_would_reject_writes_meanwhile)
{
    world_begin(3, NULL);
    world_create(9, 1, first_three, GIB);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "min.insync.replicas", CONFIG_SET, "2"), KE_NONE);
    world_run(MINUTES(3));
    cr_assert_eq(world.started_count, 0);
}

Test(balancer, repairs_rack_spread_without_refilling_a_relieved_disk)
{
    world_begin(4, (const char *const[]){"a", "a", "b", "b"});
    world.disk_bytes[3] = world.disk_bytes[4] = 10 * GIB;
    world_create(20, 2, first_three, GIB);

    world_run(MINUTES(3));
    cr_assert_eq(world_replicas_on(3), 8);
    cr_assert_eq(world_replicas_on(4), 8);

    world.foreign_bytes[3] = GIB;
    world_run(MINUTES(1));
    int64_t started = world.started_count;
    world_run(MINUTES(3));
    cr_assert_eq(world_replicas_on(3), 7);
    cr_assert_eq(world.started_count, started);
}

Test(balancer, fills_a_new_broker_through_failovers_and_evens_out_the_leaders)
{
    world_begin(4, NULL);
    world_create(100, 3, NULL, GIB);
    world_start(5, NULL);
    world_run(59000);
    cr_assert_eq(world.started_count, 0, "it has only just come");

    while (world_replicas_on(5) < 30)
        world_run(WORLD_STEP_MS);
    world_fail_over();
    world_run(MINUTES(4));

    struct describe_balancer_response status = world_status();
    for (int32_t i = 0; i < 5; i++) {
        cr_assert(status.brokers.items[i].replica_count >= 58 && status.brokers.items[i].replica_count <= 62);
        cr_assert_eq(status.brokers.items[i].leader_count, 20);
    }
    cr_assert_eq(world.started_count, world_replicas_on(5));
    cr_assert_not(image_has_balancer_marks(cluster.controller->image));
}

Test(balancer, evens_out_any_load_only_when_told_to)
{
    world_begin(4, NULL);
    world_create(40, 2, NULL, GIB);
    for (int32_t i = 0; i < 40 && world_replicas_on(4) > 12; i++) {
        struct id_list target = cluster_partition(i)->replicas;
        if (ids_has(&target, 4) && !ids_has(&target, 1)) {
            ids_remove(&target, 4);
            ids_add(&target, 1);
            cr_assert_eq(cluster_reassign(i, target.ids, target.count), KE_NONE);
            world_run(2000);
        }
    }

    world_run(MINUTES(3));
    cr_assert_eq(world.started_count, 0);

    world_config("balancer.heal.uneven.load.trigger", "ANY_UNEVEN_LOAD");
    world_run(MINUTES(1));
    cr_assert_eq(world_replicas_on(4), 20);
}

Test(balancer, evening_out_yields_to_a_repair)
{
    world_begin(4, NULL);
    world_config(THRESHOLD, "5000");
    world_create(40, 2, NULL, GIB);
    world.bytes_per_step = 0;
    world_start(5, NULL);
    world_run(15000);
    cr_assert_eq(world_moving_count(), 5);

    world_stop(1);
    world_run(10000);
    for (int32_t i = 0; i < 40; i++)
        cr_assert_neq(cluster_partition(i)->move_reason, MOVE_BALANCE);
    cr_assert_gt(world_moving_count(), 0);
}

/* ---- configs and reports ---- */

Test(balancer, takes_confluents_names_and_ignores_what_an_older_release_has_stored)
{
    struct buf why = {0};
    world_begin(1, NULL);
    cr_assert_eq(config_set(&cluster.config, STR("balancer.disk.max.load"), STR("0.5"), &why), OK);
    world_config("confluent.balancer.disk.max.load", "0.7");
    world_config("confluent.balancer.enable", "false");
    world_config("confluent.balancer.throttle.bytes.per.second", "-1");
    controller_set_config(cluster.controller, RESOURCE_BROKER, STR(""), STR(THRESHOLD), STR("soon"));

    struct balancer_settings settings = balancer_settings_of(&cluster.controller->settings);
    cr_assert(settings.is_enabled, "Cairn's name counts first");
    cr_assert_float_eq(settings.disk_load_max, 0.7, 1e-9, "a dynamic value counts before the file");
    cr_assert_eq(settings.throttle_bytes, -1);
    cr_assert_eq(settings.threshold_ms, 900000);

    world_config("confluent.balancer.throttle.bytes.per.second", "-2");
    cr_assert_eq(balancer_settings_of(&cluster.controller->settings).throttle_bytes, 50 * WORLD_MIB);
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "1", "balancer.enable", CONFIG_SET, "true"),
                 KE_INVALID_REQUEST);
}

Test(balancer, warns_of_a_name_of_confluents_that_has_no_effect)
{
    struct buf why = {0};
    world_begin(1, NULL);
    cr_assert_not(balancer_config_ignores(&cluster.config, "confluent.balancer.enable", &why));

    cr_assert_eq(
        config_parse(&cluster.config, STR("process.roles=broker\nbalancer.disk.max.load=0.5\n"), &why), OK);
    cr_assert_not(
        balancer_config_ignores(&cluster.config, "confluent.balancer.throttle.bytes.per.second", &why));
    cr_assert(balancer_config_ignores(&cluster.config, "confluent.balancer.enable", &why));
    cr_assert_not_null(strstr((char *)why.data, "controllers' files"));
    cr_assert(balancer_config_ignores(&cluster.config, "confluent.balancer.disk.max.load", &why));
    cr_assert_not_null(strstr((char *)why.data, "balancer.disk.max.load is set too"));
    buf_free(&why);
}

static int64_t draw_number(struct prng *prng)
{
    static const int64_t edges[] = {INT64_MIN, -1, 0, 1, 2, 3, INT32_MAX, INT64_MAX};
    return prng_below(prng, 2) ? edges[prng_below(prng, countof(edges))] : (int64_t)prng_below(prng, 4);
}

Test(balancer, survives_reports_that_make_no_sense)
{
    struct prng prng = {1};
    int taken = 0;
    world_begin(4, NULL);
    world_create(4, 3, NULL, GIB);
    world.is_silent[1] = true;

    for (int round = 0; round < 20000; round++) {
        reported_disk disks[2];
        reported_replica replicas[3];
        for (size_t i = 0; i < countof(disks); i++)
            disks[i] = (reported_disk){draw_number(&prng), draw_number(&prng), draw_number(&prng), true,
                                       round % 2,          draw_number(&prng)};
        for (size_t i = 0; i < countof(replicas); i++)
            replicas[i] = (reported_replica){cluster_partition(0)->topic_id, (int32_t)draw_number(&prng),
                                             draw_number(&prng), (int8_t)draw_number(&prng), round % 3 == 0};

        struct broker_heartbeat_request page = {.broker_id = 1,
                                                .usage_total = (int32_t)draw_number(&prng),
                                                .usage_first = (int32_t)draw_number(&prng),
                                                .usage_disks = {disks, (int32_t)prng_below(&prng, 3)},
                                                .usage_replicas = {replicas, (int32_t)prng_below(&prng, 4)}};
        int32_t wanted = balancer_on_heartbeat(world.balancer, &page, cluster.now_ms);
        cr_assert(wanted >= -1 && wanted <= 100004);
        taken += wanted > 0;
        if (round % 10 == 0)
            world_run(WORLD_STEP_MS);
    }
    cr_assert_gt(taken, 100);
}

/* ---- any cluster ---- */

enum { BROKERS_MAX = 8 };
static const char *const racks[BROKERS_MAX] = {"a", "b", "c", "a", "b", "c", "a", "a"};

static int32_t draw_cluster(struct prng *prng, bool has_racks)
{
    int32_t brokers = 5 + (int32_t)prng_below(prng, 3), partitions = 5 + (int32_t)prng_below(prng, 40);
    world_begin(brokers, has_racks ? racks : NULL);
    world_config(THRESHOLD, "3000");
    world_config("balancer.heal.uneven.load.trigger",
                 prng_below(prng, 2) ? "ANY_UNEVEN_LOAD" : "EMPTY_BROKER");
    world_create(partitions, 3, prng_below(prng, 2) ? first_three : NULL, 0);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "min.insync.replicas", CONFIG_SET, "2"), KE_NONE);

    for (int32_t i = 0; i < partitions; i++) {
        world.sizes[i] = (int64_t)prng_below(prng, (uint64_t)(prng_below(prng, 4) ? GIB / 4 : GIB));
        for (int32_t slot = 0; slot < 3; slot++)
            world.copied[i][cluster_partition(i)->replicas.ids[slot]] = world.sizes[i];
    }
    for (int32_t id = 4; id <= BROKERS_MAX; id++)
        if (prng_below(prng, 3) == 0)
            world.disk_bytes[id] = world_used_bytes(id) + (int64_t)prng_below(prng, (uint64_t)(4 * GIB)) + 1;
    return brokers;
}

static void run_within_the_limit(int64_t ms, uint64_t seed)
{
    for (; ms > 0; ms -= WORLD_STEP_MS) {
        int64_t before[BROKERS_MAX + 1];
        for (int32_t id = 1; id <= BROKERS_MAX; id++)
            before[id] = world_used_bytes(id);

        world_run(WORLD_STEP_MS);
        for (int32_t id = 1; id <= BROKERS_MAX; id++)
            cr_assert(world_used_bytes(id) <= before[id] ||
                          world_used_bytes(id) * 100 <= world.disk_bytes[id] * 85,
                      "seed %d, broker %d", (int)seed, id);
    }
}

static void disturb(struct prng *prng, int32_t brokers, bool has_racks)
{
    int32_t id = 1 + (int32_t)prng_below(prng, (uint64_t)brokers);
    if (prng_below(prng, 4) == 0)
        world_fail_over();
    else if (world.is_down[id])
        world_start(id, has_racks ? racks[id - 1] : NULL);
    else
        world_stop(id);
}

Test(balancer, any_cluster_regains_its_replicas_and_comes_to_rest)
{
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct prng prng = {seed};
        bool has_racks = seed % 2;
        if (seed > 1)
            world_end();
        int32_t brokers = draw_cluster(&prng, has_racks);

        for (int events = 0; events < 10; events++) {
            disturb(&prng, brokers, has_racks);
            run_within_the_limit((int64_t)prng_below(&prng, 6000), seed);
        }
        for (int32_t id = 1; id <= BROKERS_MAX; id++)
            if (world.is_down[id] || id == brokers + 1)
                world_start(id, has_racks ? racks[id - 1] : NULL);
        run_within_the_limit(20000, seed);

        world_stop(brokers);
        run_within_the_limit(MINUTES(1), seed);
        int64_t started = world.started_count;
        world_run(20000);

        cr_assert_eq(world_replicas_on(brokers), 0, "seed %d", (int)seed);
        cr_assert_eq(world_moving_count(), 0, "seed %d", (int)seed);
        cr_assert_eq(world.started_count, started, "seed %d", (int)seed);
        cr_assert_not(image_has_balancer_marks(cluster.controller->image), "seed %d", (int)seed);
    }
}
