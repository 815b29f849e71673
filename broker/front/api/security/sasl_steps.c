/*
 * sasl_steps.c - a SaslAuthenticate request that waits for its provider (sasl/provider.h).
 *
 * INVARIANTS. A connection has at most one waiting request, and is not read meanwhile. Its exchange ends
 * with the authentication or with the connection, whichever is first.
 */
#include "broker/front/api/security/sasl_steps.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/sasl/provider.h"
#include "broker/core/cluster/token_claims.h"
#include "broker/front/api/security/security_api.h"

enum { STEP_MS_MAX = 30000, USER_SIZE_MAX = 4096 };

static struct request *end_wait(struct sasl *sasl)
{
    struct request *request = sasl->waiting;
    verify(request != NULL);
    verify(request->conn != NULL);
    sasl->waiting = NULL;
    timer_cancel(request->server->timers, &request->timer);
    conn_release(request->conn);
    return request;
}

static const char *copy_text(struct request *request, struct str text)
{
    return arena_printf(&request->arena, "%.*s", STR_ARG(text.size > 0 ? text : STR(""))).data;
}

/* A credential that is valid only within the clock skew gives a session that has already ended. */
static void limit_session(struct sasl *sasl, int64_t expires_ms, int64_t now_ms)
{
    if (!expires_ms)
        return;
    int64_t left_ms = expires_ms > now_ms ? span_of(expires_ms - now_ms) : 1;
    if (sasl->session_ms <= 0 || left_ms < sasl->session_ms)
        sasl->session_ms = left_ms;
}

static bool is_principal_name(struct str user)
{
    return user.size > 0 && user.size <= USER_SIZE_MAX && !str_has_nul(user);
}

/* No ACL counts for a super user. So nodes can log in before there is any metadata. */
static bool is_too_early_for_groups(const struct request *request, const struct sasl_step *step)
{
    const struct cluster_view *view = security_api_of(request)->view;
    bool has_acls = view->acl_rules.on && !map_get_str(&view->acl_rules.super_users, step->user);
    return step->groups.count > 0 && has_acls && !image_carries_groups(view->image);
}

static const char *claims_problem(const struct request *request, const struct sasl_step *step)
{
    const struct conn *conn = request->conn;
    if (step->outcome != SASL_DONE || conn->sasl->mechanism != SASL_OAUTHBEARER)
        return NULL;

    return token_claims_conn_problem(security_api_of(request)->view, conn, step->user);
}

static void on_step(void *owner, const struct sasl_step *step)
{
    struct sasl *sasl = owner;
    struct request *request = end_wait(sasl);
    struct sasl_result result = {0};

    const char *problem = claims_problem(request, step);
    if (step->outcome == SASL_UNAVAILABLE || problem) {
        const char *reason = problem ? problem : copy_text(request, step->reason);
        sasl_end_exchange(sasl);
        sasl_close_unchecked(request, reason);
        return;
    }

    if (step->token.size > 0)
        buf_put(&result.token, step->token.data, (size_t)step->token.size);
    if (is_principal_name(step->user)) {
        sasl->user.size = 0;
        buf_put(&sasl->user, step->user.data, (size_t)step->user.size);
    }
    if (step->outcome == SASL_FAILED) {
        result.fault = copy_text(request, step->message);
        result.reason = step->reason.size > 0 ? copy_text(request, step->reason) : NULL;
        result.is_challenge = result.token.size > 0;
    } else if (step->outcome == SASL_DONE && !is_principal_name(step->user)) {
        result.fault = "Authentication failed: the principal name is empty, too long or contains a zero byte";
    } else if (step->outcome == SASL_DONE && is_too_early_for_groups(request, step)) {
        result.fault = "Authentication failed: " USER_GROUPS_NEED;
    } else if (step->outcome == SASL_DONE) {
        user_groups_set(&sasl->groups, step->groups);
        limit_session(sasl, step->expires_ms, env_login_wall(request->server->env));
        sasl->state = SASL_KNOWN;
    }
    if (step->outcome != SASL_CONTINUE)
        sasl_end_exchange(sasl);
    sasl_conclude(request, &result);
}

static void on_timeout(struct timer *timer)
{
    struct request *request = container_of(timer, struct request, timer);
    struct sasl *sasl = request->conn->sasl;
    verify(end_wait(sasl) == request);
    sasl_end_exchange(sasl);
    sasl_close_unchecked(request, "the credential could not be checked in time");
}

void sasl_step_begin(struct request *request, struct str token)
{
    struct sasl *sasl = request->conn->sasl;
    struct env *env = request->server->env;
    verify(sasl->state == SASL_TALKING);
    verify(!sasl->waiting);
    if (!sasl->exchange) {
        struct sasl_provider *provider = sasl->door->providers[sasl->mechanism];
        sasl->exchange = provider->begin(provider, env, NULL);
        sasl->exchange->on_step = on_step;
        sasl->exchange->owner = sasl;
    }
    sasl->waiting = request;
    conn_hold(request->conn);
    request->timer.fire = on_timeout;
    timer_set(request->server->timers, &request->timer, env_now(env) + STEP_MS_MAX);
    sasl->exchange->step(sasl->exchange, str_empty(token) ? STR("") : token);
}

void sasl_step_cancel(struct conn *conn)
{
    struct sasl *sasl = conn->sasl;
    if (!sasl || !sasl->exchange)
        return;
    struct request *request = sasl->waiting;
    sasl->waiting = NULL;
    sasl_end_exchange(sasl);
    if (request)
        request_abort(request);
}
