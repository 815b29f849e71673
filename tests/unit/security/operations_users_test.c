/* operations_users_test.c - the rules for changing a user's SCRAM credentials. */
#include "broker/front/operations/users.h"
#include "protocol/kafka_error.h"

#include <criterion/criterion.h>

Test(operations_users, a_change_without_a_mechanism_touches_all_credentials)
{
    struct user_plan plan;
    cr_assert(users_plan(&plan, STR_NULL, 0));
    cr_assert_eq(plan.count, 2);
    cr_assert_eq(plan.credentials[0].mechanism, SASL_SCRAM_512);
    cr_assert_eq(plan.credentials[1].mechanism, SASL_SCRAM_256);

    cr_assert(users_plan(&plan, STR("SCRAM-SHA-256"), 0));
    cr_assert_eq(plan.count, 1);
    cr_assert_eq(plan.credentials[0].mechanism, SASL_SCRAM_256);

    cr_assert_not(users_plan(&plan, STR("PLAIN"), 0));
    cr_assert_not(users_plan(&plan, STR(""), 0));
}

Test(operations_users, a_request_has_kafkas_numbers_and_sizes)
{
    struct arena arena = {0};
    const struct user_credential both[] = {{.mechanism = SASL_SCRAM_256},
                                           {.mechanism = SASL_SCRAM_512, .iterations = 5000}};
    const struct alter_user_scram_credentials_request *request = users_request(&arena, STR("a"), both, 2);

    cr_assert(request->deletions.count == 1 && request->deletions.items->mechanism == 1);
    cr_assert(request->upsertions.count == 1 && request->upsertions.items->mechanism == 2);
    cr_assert_eq(request->upsertions.items->iterations, 5000);
    cr_assert_eq(request->upsertions.items->salted_password.size, 64);
    arena_free(&arena);
}

Test(operations_users, a_credential_that_cannot_be_described_may_exist)
{
    struct describe_user_scram_credentials_response_credential_info info = {.mechanism = 2};
    struct describe_user_scram_credentials_response_result user = {.credential_infos = {&info, 1}};
    struct describe_user_scram_credentials_response response = {.results = {&user, 1}};
    cr_assert(users_may_have(&response, SASL_SCRAM_512));
    cr_assert_not(users_may_have(&response, SASL_SCRAM_256));

    user.error_code = KE_RESOURCE_NOT_FOUND;
    cr_assert_not(users_may_have(&response, SASL_SCRAM_512));

    response.error_code = KE_CLUSTER_AUTHORIZATION_FAILED;
    cr_assert(users_may_have(&response, SASL_SCRAM_256));
}

Test(operations_users, any_failure_decides_and_a_missing_credential_does_not)
{
    const int16_t by_weight[] = {KE_RESOURCE_NOT_FOUND, KE_NONE, KE_REQUEST_TIMED_OUT};
    for (int a = 0; a < 3; a++)
        for (int b = 0; b < 3; b++) {
            const int16_t errors[] = {by_weight[a], by_weight[b]};
            cr_assert_eq(errors[users_deciding_result(errors, 2)], by_weight[a > b ? a : b]);
        }
}

Test(operations_users, a_password_is_not_empty)
{
    cr_assert_not_null(users_check_password(STR_NULL));
    cr_assert_not_null(users_check_password(STR("")));
    cr_assert_not_null(users_check_password(STR("\0")));
    cr_assert_null(users_check_password(STR(" ")));
}
