/*
 * empty_passwords.c - refuses a SCRAM login whose credential was made from an empty password.
 *
 * WHY. Clients salt a password themselves, so the controller stores such a credential like any other. Finding
 * out takes milliseconds. So it is done on a background thread, only after a correct proof, and once for each
 * credential and loop.
 *
 * INVARIANTS. A connection that waits for the result is not read, and is not authenticated.
 */
#include "broker/front/api/security/sasl_steps.h"

#include "broker/front/api/security/security_api.h"
#include "common/vec.h"

enum { VERDICTS_MAX = 65536, KEY_SIZE = 32 };

/* Their addresses are the values of api->password_verdicts. */
static const bool verdicts[2] = {false, true};

static const char node_lane, client_lane;

struct waiting_login {
    struct request *request;
    struct sasl_result result;
};

struct password_check {
    struct job job;
    struct security_api *api;
    VEC(struct waiting_login) logins; /* The job's thread does not use these. */
    struct scram_credential credential;
    enum digest digest;
    bool is_empty;
};

static struct str key_of(const struct scram_credential *credential)
{
    return (struct str){(const char *)credential->stored_key, KEY_SIZE};
}

static void conclude(struct request *request, struct sasl_result *result, bool is_empty)
{
    struct sasl *sasl = request->conn->sasl;
    verify(sasl->state == SASL_TALKING);

    if (is_empty)
        result->fault =
            "Authentication failed: this user's password is empty; an administrator has to set one";
    else
        sasl->state = SASL_KNOWN;
    sasl_conclude(request, result);
}

static void salt_empty_password(struct job *job)
{
    struct password_check *check = container_of(job, struct password_check, job);
    struct scram_credential empty = check->credential;
    size_t size = digest_size(check->digest);
    uint8_t salted[DIGEST_MAX];

    digest_slowly(check->digest, STR(""), empty.salt, empty.salt_size, empty.rounds, salted);
    scram_derive(check->digest, salted, size, &empty);
    check->is_empty = secret_eq(empty.stored_key, check->credential.stored_key, size);
}

static void resume(struct waiting_login *login, bool is_empty)
{
    if (login->request->conn) {
        conn_release(login->request->conn);
        conclude(login->request, &login->result, is_empty);
    } else {
        buf_free(&login->result.token);
        request_abort(login->request);
    }
}

static void on_checked(struct job *job)
{
    struct password_check *check = container_of(job, struct password_check, job);
    struct map *known = &check->api->password_verdicts;

    if (known->count >= VERDICTS_MAX)
        map_free(known);
    map_put_str(known, key_of(&check->credential), (void *)&verdicts[check->is_empty]);
    map_remove_str(&check->api->password_checks, key_of(&check->credential));

    for (size_t i = 0; i < check->logins.count; i++)
        resume(&check->logins.items[i], check->is_empty);
    vec_free(&check->logins);
    mem_free(check);
}

/* After a restart all clients log in at once, and replication must not wait behind them. */
static const void *lane_of(const struct conn *conn)
{
    const struct sasl *sasl = conn->sasl;
    const struct sasl_node *node = sasl->door->nodes[sasl->mechanism];
    struct str user = {(const char *)sasl->user.data, (int32_t)sasl->user.size};

    return conn->controller || (node && str_is(user, node->user)) ? &node_lane : &client_lane;
}

static struct password_check *begin_check(struct request *request, const struct scram_credential *credential)
{
    struct password_check *check = mem_alloc(sizeof *check);
    *check = (struct password_check){
        .job = {.work = salt_empty_password, .done = on_checked, .lane = lane_of(request->conn)},
        .api = security_api_of(request),
        .credential = *credential,
        .digest = sasl_digest(request->conn->sasl->mechanism)};

    map_put_str(&check->api->password_checks, key_of(credential), check);
    request->server->env->ops->submit(request->server->env, &check->job);
    return check;
}

void empty_passwords_check(struct request *request, const struct scram_credential *credential,
                           struct sasl_result *result)
{
    struct sasl *sasl = request->conn->sasl;
    verify(sasl->state == SASL_KNOWN);
    verify(!result->fault);
    sasl->state = SASL_TALKING;

    const bool *is_empty = map_get_str(&security_api_of(request)->password_verdicts, key_of(credential));
    if (is_empty) {
        conclude(request, result, *is_empty);
        return;
    }

    struct password_check *check =
        map_get_str(&security_api_of(request)->password_checks, key_of(credential));
    if (!check)
        check = begin_check(request, credential);
    vec_push(&check->logins, ((struct waiting_login){request, *result}));
    conn_hold(request->conn);
}
