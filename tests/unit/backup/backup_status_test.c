/* backup_status_test.c - the rule of the backup's status. */
#include "broker/front/diagnosis/backup_status.h"
#include "common/prng.h"

#include <criterion/criterion.h>

enum { NOW_MS = 1000000, INTERVAL_MS = 60000, MAX_AGE_MS = 3 * INTERVAL_MS, SEEDS = 20000, NODES = 3 };

static struct arena arena;

static void free_arena(void)
{
    arena_free(&arena);
}

TestSuite(backup_status, .fini = free_arena);

static struct describe_node_response current_node(int32_t id)
{
    return (struct describe_node_response){.node_id = id,
                                           .now_ms = NOW_MS,
                                           .has_store = true,
                                           .backup = {.is_known = true,
                                                      .is_asked = true,
                                                      .is_default = true,
                                                      .interval_ms = INTERVAL_MS,
                                                      .since_ms = 1,
                                                      .examined_ms = NOW_MS - 1,
                                                      .cut_ms = NOW_MS - MAX_AGE_MS}};
}

static struct backup_status judge(struct describe_node_response *one, struct describe_node_response *other)
{
    const struct describe_node_response *const nodes[] = {one, other};
    struct backup_status status;
    cr_assert(backup_status_judge(nodes, other ? 2 : 1, &arena, &status));
    return status;
}

Test(backup_status, a_point_is_current_for_three_intervals)
{
    struct describe_node_response node = current_node(1);
    cr_expect_eq(judge(&node, NULL).health, BACKUP_HEALTH_CURRENT);

    node.backup.cut_ms--;
    cr_expect_eq(judge(&node, NULL).health, BACKUP_HEALTH_BEHIND);

    node.backup.examined_ms = node.backup.cut_ms;
    cr_expect_eq(judge(&node, NULL).health, BACKUP_HEALTH_NOT_EXAMINED);
}

Test(backup_status, the_window_goes_by_the_shortest_delay_that_is_known)
{
    struct describe_node_response one = current_node(1), other = current_node(2);
    one.backup.delete_delay_ms = 5 * INTERVAL_MS;
    other.backup.delete_delay_ms = 4 * INTERVAL_MS;
    cr_expect_eq(judge(&one, &other).window.start_ms, NOW_MS - 4 * INTERVAL_MS);
    cr_expect_eq(judge(&one, &other).window.end_ms, one.backup.cut_ms);

    other.backup.delete_delay_ms = -1;
    cr_expect_eq(judge(&one, &other).window.length_ms, 5 * INTERVAL_MS);
    cr_expect_eq(judge(&other, NULL).window.length_ms, -1);
    cr_expect_eq(judge(&other, NULL).window.end_ms, 0);

    one.backup.delete_delay_ms = INTERVAL_MS;
    cr_expect_eq(judge(&one, NULL).window.end_ms, 0, "the point is older than the delay");
}

Test(backup_status, a_point_from_the_future_is_not_current)
{
    struct describe_node_response node = current_node(1);
    node.backup.cut_ms = node.backup.examined_ms = NOW_MS + MAX_AGE_MS + 1;
    cr_expect_eq(judge(&node, NULL).health, BACKUP_HEALTH_NOT_EXAMINED);
}

Test(backup_status, after_the_clocks_were_set_back_it_goes_by_the_time_of_the_backup)
{
    struct describe_node_response node = current_node(1);
    node.backup.ahead_ms = 1000L * MAX_AGE_MS;
    cr_expect_eq(judge(&node, NULL).health, BACKUP_HEALTH_NOT_EXAMINED);

    node.backup.cut_ms += node.backup.ahead_ms;
    node.backup.examined_ms += node.backup.ahead_ms;
    cr_expect_eq(judge(&node, NULL).health, BACKUP_HEALTH_CURRENT);
}

Test(backup_status, an_old_point_is_no_fault_while_all_brokers_are_new)
{
    struct describe_node_response one = current_node(1), other = current_node(2);
    one.backup.cut_ms = other.backup.cut_ms = 2;
    one.started_ms = other.started_ms = NOW_MS - MAX_AGE_MS;
    cr_expect_eq(judge(&one, &other).health, BACKUP_HEALTH_STARTING);

    other.started_ms--;
    cr_expect_eq(judge(&one, &other).health, BACKUP_HEALTH_BEHIND);

    one.backup.store_problem = STR("denied");
    cr_expect_eq(judge(&one, NULL).health, BACKUP_HEALTH_BEHIND);
}

Test(backup_status, only_a_new_backup_may_lack_a_point)
{
    struct describe_node_response node = current_node(1);
    node.backup.cut_ms = 0;
    cr_expect_eq(judge(&node, NULL).health, BACKUP_HEALTH_NO_POINT);
    cr_expect(!judge(&node, NULL).is_starting);

    node.backup.since_ms = NOW_MS - MAX_AGE_MS;
    cr_expect(judge(&node, NULL).is_starting);
}

Test(backup_status, the_latest_point_and_the_leaders_error_count)
{
    struct describe_node_response stale = current_node(1);
    struct describe_node_response leader = current_node(2);
    stale.backup.cut_ms = stale.backup.examined_ms = 2;
    stale.backup.store_problem = STR("another error");
    leader.backup.limit = LIMIT_UPLOAD;
    leader.backup.limit_topic = STR("orders");
    leader.backup.limit_leader = 2;
    leader.backup.limit_error = STR("denied");

    struct backup_status status = judge(&stale, &leader);
    cr_expect_eq(status.health, BACKUP_HEALTH_STORE_ERROR);
    cr_expect(str_is(status.problem, "broker 2 cannot upload orders-0: denied"));

    stale.backup.store_problem = STR_NULL;
    cr_expect_eq(judge(&stale, &leader).health, BACKUP_HEALTH_CURRENT);
}

Test(backup_status, an_older_broker_says_nothing)
{
    struct describe_node_response older = {.node_id = 1, .now_ms = NOW_MS};
    struct describe_node_response asking = current_node(2);
    const struct describe_node_response *const nodes[] = {&older};
    struct backup_status status;
    cr_expect(!backup_status_judge(nodes, 1, &arena, &status));

    asking.backup = (struct describe_node_response_backup){.is_known = true, .is_asked = true};
    cr_expect_eq(judge(&older, &asking).health, BACKUP_HEALTH_NOT_IN_FORCE);
}

static int64_t any_time(struct prng *prng)
{
    static const int64_t extremes[] = {INT64_MIN, -1, 0, INT64_MAX};
    if (prng_below(prng, 8) == 0)
        return extremes[prng_below(prng, countof(extremes))];
    return NOW_MS + INTERVAL_MS - (int64_t)prng_below(prng, 2 * MAX_AGE_MS);
}

static struct describe_node_response any_node(struct prng *prng, int32_t id)
{
    struct describe_node_response node = current_node(id);
    node.backup.is_known = id == 0 || prng_below(prng, 4) > 0;
    node.backup.is_default = prng_below(prng, 16) > 0;
    node.started_ms = any_time(prng);
    node.backup.since_ms = any_time(prng);
    node.backup.examined_ms = any_time(prng);
    node.backup.cut_ms = any_time(prng);
    node.backup.limit = (int8_t)((int)prng_below(prng, CUT_LIMITS + 2) - 1);
    node.backup.stuck = (int32_t)prng_below(prng, 2);
    node.backup.store_problem = prng_below(prng, 8) == 0 ? STR("denied") : STR_NULL;
    return node;
}

Test(backup_status, current_always_means_recent_examined_and_in_force)
{
    int seen[BACKUP_HEALTHS] = {0};
    for (uint64_t seed = 0; seed < SEEDS; seed++, free_arena()) {
        struct prng prng = {seed};
        struct describe_node_response nodes[NODES];
        const struct describe_node_response *pointers[NODES];
        bool is_in_force = true;
        bool has_error = false;
        for (int32_t i = 0; i < NODES; i++) {
            nodes[i] = any_node(&prng, i);
            pointers[i] = &nodes[i];
            is_in_force &= !nodes[i].backup.is_known || nodes[i].backup.is_default;
            has_error |= !str_empty(nodes[i].backup.store_problem);
        }

        struct backup_status status;
        bool is_sound = backup_status_judge(pointers, NODES, &arena, &status) && status.reason.size > 0;
        const struct describe_node_response_backup *facts = status.facts;
        bool is_recent = facts->cut_ms >= NOW_MS - MAX_AGE_MS && facts->cut_ms <= NOW_MS + MAX_AGE_MS &&
                         facts->examined_ms >= NOW_MS - MAX_AGE_MS &&
                         facts->examined_ms <= NOW_MS + MAX_AGE_MS;
        bool is_current = status.health == BACKUP_HEALTH_CURRENT;

        is_sound &= is_current == (is_in_force && facts->since_ms > 0 && is_recent && !has_error);
        is_sound &= is_current == str_empty(status.remedy);
        if (!is_sound)
            cr_assert_fail("seed %llu", (unsigned long long)seed);
        seen[status.health]++;
    }

    for (int health = 0; health < BACKUP_HEALTHS; health++)
        cr_expect_gt(seen[health], 0);
}
