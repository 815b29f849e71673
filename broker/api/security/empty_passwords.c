/* empty_passwords.c - see empty_passwords.h. */
#include "broker/api/security/empty_passwords.h"

#include "broker/api/security/security_api.h"

enum { VERDICTS_MAX = 65536, KEY_SIZE = 32 };

/* Their addresses are the values of api->password_verdicts. */
static const bool verdicts[2] = {false, true};

struct password_check {
    struct job job;
    struct request *request;
    struct sasl_result result;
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
        result->fault = "Authentication failed: this user's password is empty; set one with cairn user add";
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

static void on_checked(struct job *job)
{
    struct password_check *check = container_of(job, struct password_check, job);
    struct request *request = check->request;
    struct map *known = &security_api_of(request)->password_verdicts;

    if (known->count >= VERDICTS_MAX)
        map_free(known);
    map_put_str(known, key_of(&check->credential), (void *)&verdicts[check->is_empty]);

    if (request->conn) {
        conn_release(request->conn);
        conclude(request, &check->result, check->is_empty);
    } else {
        buf_free(&check->result.token);
        request_abort(request);
    }
    mem_free(check);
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

    struct password_check *check = mem_alloc(sizeof *check);
    *check = (struct password_check){.job = {.work = salt_empty_password, .done = on_checked, .lane = verdicts},
                                     .request = request,
                                     .result = *result,
                                     .credential = *credential,
                                     .digest = sasl_digest(sasl->mechanism)};
    conn_hold(request->conn);
    request->server->env->ops->submit(request->server->env, &check->job);
}
