/* balancer_commands_test.c - AlterBalancer: removals, maintenance, replication factors and cancelling. */
#include "broker/base/metadata/cordons.h"
#include "broker/base/metadata/levels.h"
#include "tests/unit/balancer/balancer_world.h"

#include <criterion/criterion.h>

#define GIB (1024 * WORLD_MIB)

static void begin_off(int32_t brokers, int32_t partitions)
{
    world_begin(brokers, NULL);
    world_config("balancer.enable", "false");
    world_create(partitions, 3, NULL, GIB);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "min.insync.replicas", CONFIG_SET, "2"), KE_NONE);
}

TestSuite(balancer_commands, .fini = world_end);

static struct alter_balancer_response ask(enum balancer_action action, int32_t id)
{
    return world_alter((struct alter_balancer_request){
        .action = (int8_t)action, .broker_id = id, .duration_ms = WORLD_MINUTE_MS});
}

static struct alter_balancer_response set_factor(int32_t factor)
{
    return world_alter((struct alter_balancer_request){
        .action = BALANCER_SET_REPLICATION, .topic = STR("t"), .replication_factor = factor});
}

static bool is_refused(struct alter_balancer_response response, const char *words)
{
    return response.error_code && strstr(arena_str(&cluster.arena, response.error_message).data, words);
}

static const struct meta_broker *broker(int32_t id)
{
    return image_broker(cluster.controller->image, id);
}

static int64_t leaders_on(int32_t id)
{
    return world_status().brokers.items[id - 1].leader_count;
}

/* ---- removals ---- */

Test(balancer_commands, a_removed_broker_is_drained_and_unregistered_once_it_has_stopped)
{
    begin_off(4, 20);
    cr_assert_eq(ask(BALANCER_REMOVE_BROKER, 4).error_code, KE_NONE);
    cr_assert(broker_is_cordoned(cluster.controller->image, broker(4)));

    world_run(500);
    world_fail_over();
    world_stop(4);
    world_start(4, NULL);
    world_run(WORLD_MINUTE_MS);
    cr_assert_eq(world_replicas_on(4), 0);
    cr_assert_eq(world.copied_bytes, 15 * GIB);
    cr_assert(broker(4)->removing);

    world_stop(4);
    world_run(cluster.controller->session_ms - 1000);
    cr_assert_not_null(broker(4), "it may only be slow");
    world_run(2000);
    cr_assert_null(broker(4));

    cr_assert_gt(ask(BALANCER_REMOVE_BROKER, 4).warning.size, 0);
    cr_assert(is_refused(ask(BALANCER_REMOVE_BROKER, 44), "Broker 44 is not registered"));
}

Test(balancer_commands, a_removal_is_not_complete_while_the_node_is_a_voter)
{
    begin_off(4, 4);
    world.voters.all = (struct id_list){3, {2, 3, 4}};
    world_stop(4);
    cr_assert_eq(ask(BALANCER_REMOVE_BROKER, 4).error_code, KE_NONE);
    world_run(WORLD_MINUTE_MS);
    cr_assert_eq(world_replicas_on(4), 0);
    cr_assert(broker(4)->removing);

    world.voters.all.count--;
    world_run(1000);
    cr_assert_null(broker(4));

    world.voters.all.count++;
    cr_assert(is_refused(ask(BALANCER_REMOVE_BROKER, 4), "cairn quorum remove 4"));
}

Test(balancer_commands, a_removal_is_refused_without_a_spare_broker_or_room)
{
    begin_off(3, 10);
    cr_assert(is_refused(ask(BALANCER_REMOVE_BROKER, 3), "every other broker has a replica already"));

    world_start(4, NULL);
    world_run(2000);
    world.foreign_bytes[4] = 75 * GIB;
    cr_assert(is_refused(ask(BALANCER_REMOVE_BROKER, 3), "no other broker has room"));
    cr_assert_not(broker(3)->removing);
    cr_assert_eq(image_feature(cluster.controller->image, CAIRN_FEATURE), 0);

    world.foreign_bytes[4] = 73 * GIB;
    world_run(WORLD_STEP_MS);
    cr_assert_eq(ask(BALANCER_REMOVE_BROKER, 3).error_code, KE_NONE);
    cr_assert(is_refused(ask(BALANCER_REMOVE_BROKER, 2), "broker 2"), "the first removal counts");
}

Test(balancer_commands, a_removal_is_refused_while_a_broker_does_not_report)
{
    begin_off(4, 4);
    world.is_silent[2] = true;
    cr_assert(is_refused(ask(BALANCER_REMOVE_BROKER, 4), "has not reported"));
}

Test(balancer_commands, a_cancelled_removal_leaves_all_as_it_was)
{
    begin_off(4, 8);
    struct topic *before = topic_ref(image_topic(cluster.controller->image, STR("t")));
    world.voters.all = (struct id_list){3, {2, 3, 4}};
    world.bytes_per_step = 0;

    struct alter_balancer_response response = ask(BALANCER_REMOVE_BROKER, 4);
    cr_assert_not_null(strstr(response.warning.data, "cairn quorum remove 4"));
    world_run(2000);
    cr_assert_eq(world_moving_count(), 6);

    cr_assert_eq(ask(BALANCER_CANCEL_REMOVAL, 4).error_code, KE_NONE);
    world_run(2000);
    for (int32_t i = 0; i < 8; i++)
        cr_assert(ids_eq(&cluster_partition(i)->replicas, &before->partitions[i].replicas));
    cr_assert_not(image_has_balancer_marks(cluster.controller->image));
    topic_unref(before);
}

/* ---- maintenance ---- */

Test(balancer_commands, maintenance_moves_leaders_away_until_it_ends)
{
    begin_off(3, 6);
    cr_assert_eq(ask(BALANCER_BEGIN_MAINTENANCE, 2).error_code, KE_NONE);
    cr_assert_eq(leaders_on(2), 0);
    controller_balance(cluster.controller);
    cr_assert_eq(leaders_on(2), 0);
    cr_assert_eq(cluster_partition(0)->isr.count, 3);

    cr_assert_eq(ask(BALANCER_END_MAINTENANCE, 2).error_code, KE_NONE);
    cr_assert_eq(leaders_on(2), 2);

    cr_assert_eq(ask(BALANCER_BEGIN_MAINTENANCE, 2).error_code, KE_NONE);
    world_fail_over();
    world_run(WORLD_MINUTE_MS + 1000);
    cr_assert_eq(leaders_on(2), 2);
}

Test(balancer_commands, a_broker_in_maintenance_leads_when_no_other_can)
{
    begin_off(3, 3);
    cr_assert_eq(ask(BALANCER_BEGIN_MAINTENANCE, 2).error_code, KE_NONE);
    world_stop(1);
    world_stop(3);
    cr_assert_eq(leaders_on(2), 3);

    world_start(1, NULL);
    world_run(1000);
    cr_assert_eq(leaders_on(1), 3);
}

Test(balancer_commands, maintenance_is_refused_below_min_isr_and_lets_a_restart_roll)
{
    begin_off(3, 3);
    cr_assert_eq(ask(BALANCER_BEGIN_MAINTENANCE, 1).error_code, KE_NONE);
    cr_assert(is_refused(ask(BALANCER_BEGIN_MAINTENANCE, 2), "3 partitions below min.insync.replicas"));
    world_stop(1);
    cr_assert(is_refused(ask(BALANCER_BEGIN_MAINTENANCE, 2), "below min.insync.replicas"));
    cr_assert_not(broker(2)->in_maintenance);

    world_start(1, NULL);
    world_run(1000);
    cr_assert_eq(ask(BALANCER_BEGIN_MAINTENANCE, 2).error_code, KE_NONE);

    struct alter_balancer_response forced = world_alter((struct alter_balancer_request){
        .action = BALANCER_BEGIN_MAINTENANCE, .broker_id = 3, .duration_ms = 1000, .force = true});
    cr_assert_eq(forced.error_code, KE_NONE);
    cr_assert_gt(forced.warning.size, 0);
}

Test(balancer_commands, maintenance_does_not_count_on_a_node_that_has_just_fallen_silent)
{
    begin_off(3, 3);
    world_run(1050);
    world.is_silent[3] = true;
    controller_pardon(cluster.controller, cluster.now_ms);
    cr_assert(is_refused(ask(BALANCER_BEGIN_MAINTENANCE, 1), "below min.insync.replicas"));

    world.voters.all = (struct id_list){3, {1, 2, 3}};
    cr_assert(is_refused(ask(BALANCER_BEGIN_MAINTENANCE, 1), "would cost the metadata quorum"));
}

Test(balancer_commands, maintenance_counts_a_reassignment_that_may_end_first)
{
    world_begin(4, NULL);
    world_create(1, 3, (int32_t[]){1, 2, 3}, GIB);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "min.insync.replicas", CONFIG_SET, "2"), KE_NONE);
    world.bytes_per_step = 0;
    cr_assert_eq(cluster_reassign(0, (int32_t[]){4, 2, 3}, 3), KE_NONE);

    cr_assert_eq(ask(BALANCER_BEGIN_MAINTENANCE, 3).error_code, KE_NONE);
    cr_assert(is_refused(ask(BALANCER_BEGIN_MAINTENANCE, 4), "below min.insync.replicas"));
}

Test(balancer_commands, a_lower_factor_drops_the_replica_that_is_about_to_stop)
{
    begin_off(3, 3);
    cr_assert_eq(ask(BALANCER_BEGIN_MAINTENANCE, 2).error_code, KE_NONE);
    cr_assert_eq(set_factor(2).error_code, KE_NONE);
    world_run(2000);
    cr_assert_eq(world_replicas_on(2), 0);
}

Test(balancer_commands, maintenance_holds_repairs_for_its_whole_time)
{
    begin_off(4, 4);
    world_config("balancer.enable", "true");
    world_config("balancer.heal.broker.failure.threshold.ms", "1000");
    cr_assert_eq(ask(BALANCER_BEGIN_MAINTENANCE, 4).error_code, KE_NONE);

    world_stop(4);
    world_start(4, NULL);
    world_stop(4);
    world_run(WORLD_MINUTE_MS - 1000);
    cr_assert_eq(world.started_count, 0);
    cr_assert(world_has_stall("maintenance"));

    world_run(10000);
    cr_assert_eq(world_replicas_on(4), 0);
}

/* ---- replication factors ---- */

Test(balancer_commands, a_factor_rises_and_falls_and_keeps_the_preferred_leaders)
{
    begin_off(5, 20);
    cr_assert_eq(set_factor(4).error_code, KE_NONE);
    cr_assert_eq(world_status().replications.items[0].partitions_left, 20);
    world_run(300);
    world_fail_over();
    world_run(30000);
    for (int32_t id = 1; id <= 5; id++)
        cr_assert(world_replicas_on(id) >= 15 && world_replicas_on(id) <= 17);

    cr_assert_eq(set_factor(2).error_code, KE_NONE);
    world_run(10000);
    for (int32_t id = 1; id <= 5; id++) {
        cr_assert(world_replicas_on(id) >= 7 && world_replicas_on(id) <= 9);
        cr_assert_eq(leaders_on(id), 4);
    }
    cr_assert_eq(world.copied_bytes, 20 * GIB);
    cr_assert_not(balancer_is_active(world.balancer, cluster.now_ms));
}

Test(balancer_commands, a_lower_factor_drops_the_replica_that_is_down)
{
    begin_off(3, 3);
    world_stop(2);
    cr_assert_eq(set_factor(2).error_code, KE_NONE);
    world_run(2000);
    cr_assert_eq(world_replicas_on(2), 0);
    cr_assert_eq(world_moving_count(), 0);
}

Test(balancer_commands, a_factor_that_cannot_be_met_is_refused)
{
    begin_off(3, 3);
    cr_assert(is_refused(set_factor(4), "3 are registered"));
    world_start(4, NULL);
    cr_assert_eq(cluster_config(RESOURCE_BROKER, "4", "cordoned.log.dirs", CONFIG_SET, "*"), KE_NONE);
    cr_assert(is_refused(set_factor(4), "every other broker has a replica already, is cordoned"));
    cr_assert(is_refused(set_factor(1), "min.insync.replicas=2"));
    cr_assert(is_refused(set_factor(0), "from 1 to 12"));
    cr_assert(is_refused(set_factor(13), "from 1 to 12"));
    cr_assert(is_refused(ask(BALANCER_SET_REPLICATION, 0), "does not exist"));
    cr_assert(is_refused(ask(BALANCER_ACTIONS, 0), "no action"));

    cr_assert_eq(set_factor(3).error_code, KE_NONE);
    cr_assert_eq(image_feature(cluster.controller->image, CAIRN_FEATURE), 0);
}

Test(balancer_commands, a_command_is_refused_whose_moves_would_reject_writes)
{
    world_begin(3, NULL);
    world_create(3, 1, NULL, GIB);
    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "min.insync.replicas", CONFIG_SET, "2"), KE_NONE);
    cr_assert(is_refused(set_factor(3), "cairn config set min.insync.replicas=1 --topic t"));
    cr_assert(is_refused(ask(BALANCER_REMOVE_BROKER, 1), "would reject writes"));

    cr_assert_eq(cluster_config(RESOURCE_TOPIC, "t", "min.insync.replicas", CONFIG_SET, "1"), KE_NONE);
    cr_assert_eq(set_factor(2).error_code, KE_NONE);
    cr_assert_eq(ask(BALANCER_REMOVE_BROKER, 1).error_code, KE_NONE);
}

Test(balancer_commands, the_old_factor_undoes_a_change)
{
    begin_off(4, 4);
    world.bytes_per_step = 0;
    cr_assert_eq(set_factor(4).error_code, KE_NONE);
    world_run(2000);
    cr_assert_eq(world_moving_count(), 4);

    cr_assert_eq(set_factor(3).error_code, KE_NONE);
    world_run(10000);
    cr_assert_eq(world_moving_count(), 0);
    cr_assert_not(image_has_balancer_marks(cluster.controller->image));
}

/* ---- cancelling ---- */

Test(balancer_commands, cancelling_pauses_the_balancer_but_not_later_commands)
{
    begin_off(5, 10);
    cr_assert_eq(ask(BALANCER_CANCEL_ALL, -1).error_code, KE_NONE);
    cr_assert_eq(image_feature(cluster.controller->image, CAIRN_FEATURE), 0);

    world_config("balancer.enable", "true");
    world_config("balancer.heal.broker.failure.threshold.ms", "1000");
    world.bytes_per_step = 0;
    world_stop(5);
    world_run(5000);
    cr_assert_gt(world_moving_count(), 0);

    world_fail_over();
    cr_assert_eq(ask(BALANCER_CANCEL_ALL, -1).error_code, KE_NONE);
    world_run(20000);
    cr_assert_eq(world_moving_count(), 0);
    cr_assert(str_is(world_status().state, "paused"));

    world.bytes_per_step = GIB;
    cr_assert_eq(ask(BALANCER_REMOVE_BROKER, 4).error_code, KE_NONE);
    world_run(10000);
    cr_assert_eq(world_replicas_on(4), 0);
    cr_assert_gt(world_replicas_on(5), 0);

    cr_assert_eq(ask(BALANCER_RESUME, -1).error_code, KE_NONE);
    world_run(10000);
    cr_assert_eq(world_replicas_on(5), 0);
}
