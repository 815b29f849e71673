/* timeout_test.c - a transaction's timeout counts from its beginning, and no clock makes it end early. */
#include "broker/coordinators/txn/txn.h"
#include "messages.h"
#include "tests/unit/group/group_world.h"

#include <criterion/criterion.h>

enum {
    TIMEOUT_MS = 60000,
    INTERVAL_MS = 2000, /* Between two records of the age. */
    SLACK_MS = 50,
    HOUR_MS = 3600000,
};

static struct env_ops ops;
static int64_t wall_ahead_ms; /* Of the monotonic clock. */

static int64_t read_wall(struct env *env)
{
    return env_now(env) + wall_ahead_ms;
}

static struct txn *txn(void)
{
    return txn_find(group_world.shard.state, STR("p"));
}

/* Its topic does not exist, so an abort needs no marker. */
static void add(int32_t partition)
{
    txn_add_partition(txn(), STR("t"), partition);
    txn_record(txn());
    coordinator_write(&group_world.shard);
}

static void begin(void)
{
    struct txn *made;
    group_world_begin_as(&txn_kind, 1);
    map_put_int(&group_world.coordinators.shards[COORDINATOR_TXN], 0, &group_world.shard);
    group_world.coordinators.last_epoch = INT16_MAX - 1;

    ops = *group_world.env.ops;
    ops.wall_ms = read_wall;
    group_world.env.ops = &ops;
    wall_ahead_ms = 10 * HOUR_MS;

    struct txn_init how = {.id = STR("p"), .timeout_ms = TIMEOUT_MS, .producer_id = -1, .fresh_id = 1};
    cr_assert_eq(txn_init(group_world.shard.state, &how, &made), KE_NONE);
    add(0);
}

static void finish(void)
{
    map_free(&group_world.coordinators.shards[COORDINATOR_TXN]);
    group_world_end();
}

/* Another node takes over. Its monotonic clock is ahead by so much, and the wall clocks agree. */
static void move(int64_t ahead_ms)
{
    group_world.settings.node_id++;
    group_world.now_ms += ahead_ms;
    wall_ahead_ms -= ahead_ms;
    group_world_fail_over();
}

static void check_left(int64_t least_ms, int64_t most_ms)
{
    group_world_pass(least_ms - 1);
    cr_assert_eq(txn()->state, TXN_ONGOING, "it was aborted early");
    group_world_pass(most_ms - least_ms + 1);
    cr_assert_eq(txn()->state, TXN_COMPLETE_ABORT, "it is still open");
}

TestSuite(txn_timeout, .init = begin, .fini = finish);

Test(txn_timeout, is_exact_with_one_coordinator)
{
    group_world_pass(500);
    add(1);
    check_left(TIMEOUT_MS - 500, TIMEOUT_MS - 500);
}

Test(txn_timeout, includes_the_downtime_of_a_restart)
{
    group_world_pass(21000);
    group_world.now_ms += 9000;
    group_world_fail_over();
    check_left(30000, 30000 + SLACK_MS);
}

Test(txn_timeout, may_have_passed_during_a_restart)
{
    group_world.now_ms += HOUR_MS;
    group_world_fail_over();
    group_world_pass(1);
    cr_assert_eq(txn()->state, TXN_COMPLETE_ABORT);
}

Test(txn_timeout, goes_on_at_another_node)
{
    group_world_pass(41000);
    move(HOUR_MS);
    check_left(19000, 19000 + INTERVAL_MS);
}

Test(txn_timeout, passes_although_the_coordinator_keeps_changing)
{
    int64_t passed_ms = 0;
    for (; txn()->state == TXN_ONGOING; passed_ms += 4500) {
        cr_assert_lt(passed_ms, TIMEOUT_MS * 5 / 4);
        group_world_pass(4500);
        move(1234);
    }
    cr_assert_geq(passed_ms, TIMEOUT_MS);
}

Test(txn_timeout, begins_anew_with_the_next_transaction)
{
    check_left(TIMEOUT_MS, TIMEOUT_MS);
    add(0);
    group_world_fail_over();
    check_left(TIMEOUT_MS, TIMEOUT_MS);
}

Test(txn_timeout, ignores_a_wall_clock_that_jumps_ahead_during_a_restart)
{
    group_world_pass(20000);
    wall_ahead_ms += HOUR_MS;
    group_world_fail_over();
    check_left(40000, 40000 + SLACK_MS);
}

Test(txn_timeout, ignores_a_wall_clock_that_jumps_back_during_a_restart)
{
    group_world_pass(20000);
    wall_ahead_ms -= HOUR_MS;
    group_world_fail_over();
    check_left(40000, 40000 + SLACK_MS);
}

Test(txn_timeout, ignores_both_clocks_of_another_node)
{
    group_world_pass(20000);
    group_world.settings.node_id++;
    group_world.now_ms += HOUR_MS;
    group_world_fail_over();
    check_left(40000, 40000 + SLACK_MS);
}

Test(txn_timeout, ignores_the_monotonic_clock_of_another_machine)
{
    group_world_pass(20000);
    group_world.now_ms += HOUR_MS;
    wall_ahead_ms -= HOUR_MS;
    group_world_fail_over();
    check_left(40000, 40000 + SLACK_MS);
}

Test(txn_timeout, writes_no_record_while_the_coordinator_cannot)
{
    size_t batches = group_world.batches.count;
    group_world.stuck = true;
    group_world_pass(20000);
    cr_assert_eq(group_world.batches.count, batches);

    group_world.stuck = false;
    check_left(40000, 40000);
}

Test(txn_timeout, is_whole_after_a_record_of_kafka_or_an_older_version)
{
    struct arena arena = {0};
    struct transaction_log_value *value = wire_new(&arena, transaction_log_value);
    value->transaction_timeout_ms = TIMEOUT_MS;
    value->transaction_status = TXN_ONGOING;
    wire_array(&arena, &value->transaction_partitions, transaction_log_value_transaction_partition, 1);
    value->transaction_partitions.items[0].topic = STR("t");
    value->transaction_partitions.items[0].partition_ids.items = &(int32_t){0};
    value->transaction_partitions.items[0].partition_ids.count = 1;

    group_world_pass(20000);
    coordinator_put(&group_world.shard, &transaction_log_key_message, &(struct transaction_log_key){STR("p")},
                    &transaction_log_value_message, 0, value);
    coordinator_write(&group_world.shard);
    group_world_fail_over();
    check_left(TIMEOUT_MS, TIMEOUT_MS);
    arena_free(&arena);
}
