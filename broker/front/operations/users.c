/* users.c - see users.h. */
#include "broker/front/operations/users.h"

#include "protocol/kafka_error.h"

enum sasl_mechanism users_mechanism_of(int8_t number)
{
    return number == 1 ? SASL_SCRAM_256 : SASL_SCRAM_512;
}

static int8_t number_of(enum sasl_mechanism mechanism)
{
    return mechanism == SASL_SCRAM_256 ? 1 : 2;
}

const char *users_check_password(struct str password)
{
    if (str_empty(password))
        return "Password must not be empty";
    if (password.size > USER_PASSWORD_MAX)
        return "Password must not be longer than 4096 bytes";

    /* HMAC pads its key with zeros, so a password of them would equal the empty one. */
    return str_has_nul(password) ? "Password must be UTF-8 text without NUL characters" : NULL;
}

bool users_plan(struct user_plan *plan, struct str mechanism, int32_t iterations)
{
    static const enum sasl_mechanism all[USER_MECHANISMS] = {SASL_SCRAM_512, SASL_SCRAM_256};

    plan->count = 0;
    plan->probe = (struct user_credential){.mechanism = SASL_SCRAM_512,
                                           .iterations = iterations ? SCRAM_ROUNDS_MIN : 0};
    for (int i = 0; i < USER_MECHANISMS; i++)
        if (mechanism.size < 0 || str_is(mechanism, sasl_names[all[i]]))
            plan->credentials[plan->count++] =
                (struct user_credential){.mechanism = all[i], .iterations = iterations};

    return plan->count > 0;
}

const struct describe_user_scram_credentials_request *users_describe_request(struct arena *arena,
                                                                             struct str user)
{
    struct describe_user_scram_credentials_request *request =
        wire_new(arena, describe_user_scram_credentials_request);

    if (user.size >= 0) {
        wire_array(arena, &request->users, describe_user_scram_credentials_request_user, 1);
        request->users.items[0].name = user;
    }
    return request;
}

bool users_may_have(const struct describe_user_scram_credentials_response *response,
                    enum sasl_mechanism mechanism)
{
    if (response->error_code || response->results.count != 1)
        return true;

    const struct describe_user_scram_credentials_response_result *user = response->results.items;
    if (user->error_code)
        return user->error_code != KE_RESOURCE_NOT_FOUND;

    for (int32_t i = 0; i < user->credential_infos.count; i++)
        if (user->credential_infos.items[i].mechanism == number_of(mechanism))
            return true;
    return false;
}

const struct describe_user_scram_credentials_request *
users_lockout_request(struct arena *arena, struct str user, const struct user_plan *plan)
{
    struct describe_user_scram_credentials_request *request = arena_alloc(arena, sizeof *request);
    const struct user_credential *probe = &plan->probe;

    *request = *users_describe_request(arena, user);
    if (probe->iterations > 0) {
        request->probe_salt = (struct bytes){probe->salt, SCRAM_SALT};
        request->probe_password =
            (struct bytes){probe->salted, (int32_t)digest_size(sasl_digest(probe->mechanism))};
    }
    return request;
}

bool users_locks_out(const struct describe_user_scram_credentials_response *response,
                     const struct user_plan *plan)
{
    if (!response || response->results.count != 1)
        return false;

    for (int i = 0; i < plan->count; i++)
        if (response->results.items->node_mechanisms & 1 << plan->credentials[i].mechanism)
            return true;
    return false;
}

void users_salt(struct user_credential *credential, struct str password)
{
    verify(!users_check_password(password));
    digest_slowly(sasl_digest(credential->mechanism), password, credential->salt, SCRAM_SALT,
                  credential->iterations, credential->salted);
}

const struct alter_user_scram_credentials_request *
users_request(struct arena *arena, struct str user, const struct user_credential *credentials, int count)
{
    struct alter_user_scram_credentials_request *request =
        wire_new(arena, alter_user_scram_credentials_request);
    wire_array(arena, &request->deletions, alter_user_scram_credentials_request_deletion, count);
    wire_array(arena, &request->upsertions, alter_user_scram_credentials_request_upsertion, count);
    request->deletions.count = request->upsertions.count = 0;

    for (const struct user_credential *one = credentials; one < credentials + count; one++) {
        if (one->iterations == 0)
            request->deletions.items[request->deletions.count++] =
                (struct alter_user_scram_credentials_request_deletion){user, number_of(one->mechanism)};
        else
            request->upsertions.items[request->upsertions.count++] =
                (struct alter_user_scram_credentials_request_upsertion){
                    .name = user,
                    .mechanism = number_of(one->mechanism),
                    .iterations = one->iterations,
                    .salt = {one->salt, SCRAM_SALT},
                    .salted_password = {one->salted, (int32_t)digest_size(sasl_digest(one->mechanism))}};
    }
    return request;
}

int users_deciding_result(const int16_t *errors, int count)
{
    int deciding = 0;
    for (int i = 0; i < count; i++) {
        if (errors[i] == KE_NONE)
            deciding = i;
        else if (errors[i] != KE_RESOURCE_NOT_FOUND)
            return i;
    }
    return deciding;
}
