/* operations_balancer_test.c - the requests to the balancer, and the reading of its status. */
#include "broker/front/operations/balancer.h"
#include "protocol/kafka_error.h"

#include <criterion/criterion.h>

static bool is_valid(struct balancer_change change)
{
    struct alter_balancer_request request;
    return balancer_change_request(&change, &request) == NULL;
}

Test(operations_balancer, a_number_out_of_range_is_rejected_and_not_truncated)
{
    cr_assert(is_valid((struct balancer_change){.action = BALANCER_REMOVE_BROKER, .broker_id = INT32_MAX}));
    cr_assert_not(
        is_valid((struct balancer_change){.action = BALANCER_REMOVE_BROKER, .broker_id = (1LL << 32) + 1}));
    cr_assert_not(is_valid((struct balancer_change){.action = BALANCER_END_MAINTENANCE, .broker_id = -1}));
    cr_assert(is_valid((struct balancer_change){.action = BALANCER_RESUME, .broker_id = -1}));

    struct balancer_change change = {.action = BALANCER_SET_REPLICATION, .topic = STR("t")};
    cr_assert_not(is_valid(change));
    change.replication_factor = REPLICAS_MAX + 1;
    cr_assert_not(is_valid(change));
    change.replication_factor = REPLICAS_MAX;
    cr_assert(is_valid(change));
    change.topic = STR_NULL;
    cr_assert_not(is_valid(change));
}

Test(operations_balancer, a_maintenance_has_a_default_and_a_longest_duration)
{
    struct alter_balancer_request request;
    struct balancer_change change = {.action = BALANCER_BEGIN_MAINTENANCE, .broker_id = 2, .force = true};
    cr_assert_null(balancer_change_request(&change, &request));
    cr_assert(request.broker_id == 2 && request.force && request.duration_ms == MAINTENANCE_MS_DEFAULT);

    change.has_duration = true;
    cr_assert_not(is_valid(change));
    change.duration_ms = MAINTENANCE_MS_MAX;
    cr_assert(is_valid(change));
    change.duration_ms++;
    cr_assert_not(is_valid(change));
}

Test(operations_balancer, a_pending_request_is_repeated_for_a_limited_time)
{
    struct alter_balancer_response response = {.is_pending = true};
    cr_assert_eq(balancer_change_outcome(&response, BALANCER_PENDING_MS_MAX - 1), BALANCER_ASK_AGAIN);
    cr_assert_eq(balancer_change_outcome(&response, BALANCER_PENDING_MS_MAX), BALANCER_TIMED_OUT);

    response.is_pending = false;
    cr_assert_eq(balancer_change_outcome(&response, BALANCER_PENDING_MS_MAX), BALANCER_ACCEPTED);
    response.error_code = KE_INVALID_REQUEST;
    cr_assert_eq(balancer_change_outcome(&response, 0), BALANCER_REFUSED);
}

Test(operations_balancer, only_a_marked_empty_broker_that_is_no_voter_is_safe_to_stop)
{
    struct describe_balancer_response_broker broker = {.broker_id = 4, .is_voter = true, .bytes = -1};
    struct describe_balancer_response status = {.brokers = {&broker, 1}};
    cr_assert_eq(removal_progress_of(&status, 4).state, REMOVAL_NONE);
    cr_assert_eq(removal_progress_of(&status, 5).state, REMOVAL_GONE);

    broker.is_removing = true;
    cr_assert_eq(removal_progress_of(&status, 4).state, REMOVAL_VOTER);
    broker.is_voter = false;
    cr_assert_eq(removal_progress_of(&status, 4).state, REMOVAL_SAFE);
    broker.replica_count = 1;
    cr_assert_eq(removal_progress_of(&status, 4).state, REMOVAL_DRAINING);
    cr_assert_eq(removal_progress_of(&status, 4).bytes_left, -1);
}

Test(operations_balancer, the_bytes_left_are_those_that_wait_and_what_running_moves_lack)
{
    int32_t own = 4, other = 3;
    struct describe_balancer_response_move moves[] = {{.removing = {&own, 1}, .bytes = 50, .bytes_left = 20},
                                                      {.removing = {&own, 1}, .bytes = 9, .bytes_left = 3},
                                                      {.removing = {&other, 1}, .bytes_left = 9}};
    struct describe_balancer_response_broker broker = {.broker_id = 4, .replica_count = 2, .bytes = 100};
    struct describe_balancer_response status = {.brokers = {&broker, 1}, .moves = {moves, 3}};
    cr_assert_eq(removal_progress_of(&status, 4).bytes_left, 123);

    moves[1].bytes_left = -1;
    cr_assert_eq(removal_progress_of(&status, 4).bytes_left, -1);
}

Test(operations_balancer, a_removal_is_stalled_only_by_a_lasting_stall_of_its_own)
{
    struct describe_balancer_response_broker brokers[] = {
        {.broker_id = 4, .is_removing = true, .replica_count = 1},
        {.broker_id = 5, .is_removing = true, .replica_count = 1}};
    struct describe_balancer_response_stall stalls[] = {
        {.reason = STR("remove"), .broker_id = -1, .is_temporary = true},
        {.reason = STR("rack"), .broker_id = -1},
        {.reason = STR("remove"), .broker_id = 5}};
    struct describe_balancer_response status = {.brokers = {brokers, 2}, .stalls = {stalls, 3}};

    struct removal_progress progress = removal_progress_of(&status, 4);
    cr_assert(progress.state == REMOVAL_DRAINING && progress.stall == &stalls[0]);
    progress = removal_progress_of(&status, 5);
    cr_assert(progress.state == REMOVAL_STALLED && progress.stall == &stalls[2]);
}

Test(operations_balancer, a_replication_change_is_followed_by_its_topic)
{
    struct describe_balancer_response_replication changes[] = {{STR("a"), 3, 7}, {STR("b"), 2, 1}};
    struct describe_balancer_response_reason reason = {.reason = STR("replication"), .bytes_left = 99};
    struct describe_balancer_response_stall stall = {.reason = STR("replication"), .topic = STR("b")};
    struct describe_balancer_response status = {
        .replications = {changes, 2}, .reasons = {&reason, 1}, .stalls = {&stall, 1}};

    struct factor_progress progress = factor_progress_of(&status, STR("a"));
    cr_assert(progress.state == FACTOR_CHANGING && progress.partitions_left == 7);
    cr_assert_eq(progress.bytes_left, -1);
    cr_assert_eq(factor_progress_of(&status, STR("b")).state, FACTOR_STALLED);
    cr_assert_eq(factor_progress_of(&status, STR("c")).state, FACTOR_SETTLED);

    status.replications.count = 1;
    cr_assert_eq(factor_progress_of(&status, STR("a")).bytes_left, 99);
}
