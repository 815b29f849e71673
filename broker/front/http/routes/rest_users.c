/*
 * rest_users.c - lists SCRAM users, sets their passwords and deletes them; see openapi/security.json.
 *
 * A password is salted on a background thread, and only the result leaves this node.
 */
#include "broker/front/http/admin.h"
#include "broker/front/http/routes/rest_cluster.h"
#include "broker/front/http/routes/rest_routes.h"
#include "broker/front/operations/names.h"
#include "broker/front/operations/users.h"
#include "messages.h"

#include <jansson.h>
#include <stdatomic.h>
#include <stdlib.h>

/* The call owns it, unless the call ends while the job runs. */
struct user_change {
    struct job job;
    struct rest_call *call;
    bool salting, force;
    atomic_bool abandoned;
    struct user_plan plan;
    struct rest_answers lockouts;
    const struct rest_answer *answers[USER_MECHANISMS];
    int32_t password_size;
    char password[USER_PASSWORD_MAX];
};

/* ---- listing ---- */

typedef struct describe_user_scram_credentials_response_result described;

static int by_name(const void *a, const void *b)
{
    return str_cmp(((const described *)a)->user, ((const described *)b)->user);
}

static void put_user(struct json_out *out, const described *user)
{
    json_out_object(out, NULL);
    json_out_str(out, "name", user->user);
    json_out_bool(out, "usedByNodes", user->node_mechanisms != 0);
    json_out_array(out, "credentials");
    for (int32_t i = 0; i < user->credential_infos.count; i++) {
        json_out_object(out, NULL);
        json_out_text(out, "mechanism",
                      sasl_names[users_mechanism_of(user->credential_infos.items[i].mechanism)]);
        json_out_int(out, "iterations", user->credential_infos.items[i].iterations);
        json_out_end(out);
    }
    json_out_end(out);
    json_out_end(out);
}

static void reply_users(struct rest_call *call)
{
    const struct describe_user_scram_credentials_response *response = rest_require(call, call->state);
    if (!response || rest_fails_with(call, response->error_code, response->error_message))
        return;
    if (response->results.count > 0)
        qsort(response->results.items, (size_t)response->results.count, sizeof(described), by_name);
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "users");
    for (int32_t i = 0; i < response->results.count; i++)
        put_user(&call->out, &response->results.items[i]);
    json_out_end(&call->out);
    json_out_end(&call->out);
    rest_reply(call, 200);
}

static void list_users(struct rest_call *call)
{
    call->state = rest_ask(call, REST_ANY_BROKER, API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0,
                           users_describe_request(&call->arena, STR_NULL));
    rest_then(call, reply_users);
}

/* ---- changing ---- */

static void release_change(struct rest_call *call)
{
    struct user_change *change = call->state;
    atomic_store(&change->abandoned, true);
    if (!change->salting)
        mem_free(change);
}

static struct user_change *new_change(struct rest_call *call, struct str mechanism, int32_t iterations)
{
    struct user_change *change = mem_zalloc(sizeof *change);
    change->call = call;
    call->state = change;
    call->on_free = release_change;
    if (!users_plan(&change->plan, mechanism, iterations))
        rest_fail(call, 400, "UNSUPPORTED_SASL_MECHANISM",
                  "mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512");
    return change;
}

static void reply_changed(struct rest_call *call)
{
    const struct user_change *change = call->state;
    int16_t errors[USER_MECHANISMS] = {0};
    struct str messages[USER_MECHANISMS] = {0};
    for (int i = 0; i < change->plan.count; i++) {
        const struct alter_user_scram_credentials_response *response = rest_require(call, change->answers[i]);
        if (!response || !rest_has_results(call, response->results.count, 1))
            return;
        errors[i] = response->results.items->error_code;
        messages[i] = response->results.items->error_message;
    }

    int deciding = users_deciding_result(errors, change->plan.count);
    if (errors[deciding] == KE_RESOURCE_NOT_FOUND)
        rest_fail(call, 404, "RESOURCE_NOT_FOUND", "user %.*s has no such SCRAM credential",
                  STR_ARG(call->params[0]));
    else if (!rest_fails_with(call, errors[deciding], messages[deciding]))
        rest_reply(call, 204);
}

static void send_change(struct rest_call *call)
{
    struct user_change *change = call->state;
    for (size_t i = 0; i < change->lockouts.count; i++)
        if (users_locks_out(change->lockouts.items[i]->response, &change->plan))
            rest_fail(call, 409, "USED_BY_NODES", USERS_LOCKOUT);

    call->timeout_ms = REST_TIMEOUT_MS;
    for (int i = 0; i < change->plan.count; i++)
        change->answers[i] =
            rest_ask(call, REST_ANY_BROKER, API_ALTER_USER_SCRAM_CREDENTIALS, 0,
                     users_request(&call->arena, call->params[0], &change->plan.credentials[i], 1));
    rest_then(call, reply_changed);
}

static void check_lockout(struct rest_call *call)
{
    struct user_change *change = call->state;
    if (change->salting) {
        rest_fail(call, 429, "THROTTLING_QUOTA_EXCEEDED", "too many passwords are being set; try again");
        return;
    }

    if (!change->force)
        change->lockouts = rest_ask_all(call, API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0,
                                        users_lockout_request(&call->arena, call->params[0], &change->plan));
    rest_then(call, send_change);
}

static void delete_user(struct rest_call *call)
{
    struct user_change *change = new_change(call, rest_query(call, "mechanism"), 0);
    change->force = rest_query_bool(call, "force", false);
    rest_allow_parameters(call, "mechanism,force");
    if (!call->ended)
        check_lockout(call);
}

static void salt_password(struct job *job)
{
    struct user_change *change = container_of(job, struct user_change, job);
    const struct str password = {change->password, change->password_size};

    users_salt(&change->plan.probe, password);
    for (int i = 0; i < change->plan.count && !atomic_load(&change->abandoned); i++)
        users_salt(&change->plan.credentials[i], password);
}

static void on_salted(struct job *job)
{
    struct user_change *change = container_of(job, struct user_change, job);
    change->salting = false;
    if (atomic_load(&change->abandoned))
        mem_free(change);
    else
        rest_wake(change->call);
}

static void put_password(struct rest_call *call)
{
    struct env *env = call->admin->runtime->env;
    rest_allow_parameters(call, "");
    rest_allow_members(call, call->body, "password,mechanism,iterations,force");
    int32_t iterations =
        (int32_t)rest_member_int(call, call->body, "iterations",
                                 (struct rest_range){SCRAM_ROUNDS_MIN, SCRAM_ROUNDS_MAX, SCRAM_ROUNDS_MIN});
    struct user_change *change =
        new_change(call, rest_member_str(call, call->body, "mechanism", false), iterations);
    change->force = rest_member_bool(call, call->body, "force", false);
    const json_t *password = rest_member(call, call->body, "password", true);
    size_t size = json_string_length(password);
    if (users_check_password((struct str){json_string_value(password), (int32_t)size}))
        rest_fail(call, 400, "UNACCEPTABLE_CREDENTIAL",
                  "password must be a string of 1 to %d bytes without NUL characters", USER_PASSWORD_MAX);

    /* The controller checks this too, but only after the work is done. */
    if (call->ended || !rest_authorize(call, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return;

    const char *mistake = names_check_user(call->params[0]);
    if (mistake && !image_config_set(call->admin->view->image, RESOURCE_SCRAM, call->params[0])) {
        rest_fail(call, 400, "UNACCEPTABLE_CREDENTIAL", "%s", mistake);
        return;
    }

    env->ops->random(env, change->plan.probe.salt, SCRAM_SALT);
    memcpy(change->password, json_string_value(password), size);
    change->password_size = (int32_t)size;
    for (int i = 0; i < change->plan.count; i++)
        env->ops->random(env, change->plan.credentials[i].salt, SCRAM_SALT);
    change->job = (struct job){.work = salt_password, .done = on_salted, .lane = rest_user_routes};
    change->salting = true;
    rest_then_after(call, REST_TIMEOUT_MS, check_lockout);
    env->ops->submit(env, &change->job);
}

const struct rest_route rest_user_routes[] = {
    {"GET", "/v1/users", list_users},
    {"PUT", "/v1/users/{user}", put_password},
    {"DELETE", "/v1/users/{user}", delete_user},
    {0},
};
