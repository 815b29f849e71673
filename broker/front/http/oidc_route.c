/* oidc_route.c - /v1/session/oidc/start and /v1/session/oidc/finish; see access.h and oidc.h. */
#include "broker/core/cluster/token_claims.h"
#include "broker/front/http/access.h"
#include "broker/front/http/login.h"
#include "broker/front/http/oidc.h"

#include <jansson.h>

#define UNAVAILABLE "IDENTITY_PROVIDER_UNAVAILABLE"
#define VERIFIER_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~"

enum { BODY_SIZE_MAX = 16 * 1024, VERIFIER_SIZE_MIN = 43, VERIFIER_SIZE_MAX = 128 };

static void start(struct http_conn *conn)
{
    const struct admin *admin = conn->http->owner;
    struct json_out out = {0};

    json_out_object(&out, NULL);
    oidc_put_start(admin->oidc, &out);
    session_reply(conn, &out);
}

static void reject_unavailable(struct http_conn *conn, const char *problem)
{
    http_add_header(conn, "Retry-After", STR("1"));
    access_fail(conn, 503, UNAVAILABLE, problem);
}

static void reject_refused(struct http_conn *conn, const struct buf *reason)
{
    struct arena arena = {0};

    http_add_header(conn, "WWW-Authenticate", STR("Bearer realm=\"cairn\""));
    access_fail(conn, 401, "AUTHENTICATION_FAILED",
                arena_printf(&arena, "single sign-on has failed: %.*s", STR_ARG(buf_text(reason))).data);
    arena_free(&arena);
}

static void grant(struct http_conn *conn, const struct session *session, const struct oidc_outcome *outcome)
{
    struct json_out out = {0};

    json_out_object(&out, NULL);
    session_put_json(session, conn->http->owner, &out);
    json_out_array(&out, "groups");
    for (size_t i = 0; i < json_array_size(outcome->group_names); i++)
        json_out_text(&out, NULL, json_string_value(json_array_get(outcome->group_names, i)));
    json_out_end(&out);
    json_out_str(&out, "logoutUrl", outcome->logout_url.size > 0 ? buf_text(&outcome->logout_url) : STR_NULL);
    session_reply(conn, &out);
}

/* The reason for an outage names hosts and files, so only the log has it. */
static void on_redeemed(struct http_conn *conn, enum login_result result, const struct session *session,
                        const struct oidc_outcome *outcome)
{
    if (result == LOGIN_FAILED)
        reject_refused(conn, &outcome->reason);
    else if (result == LOGIN_UNAVAILABLE)
        reject_unavailable(conn, "the identity provider does not respond properly; log in again later, or "
                                 "see the node's log");
    else
        grant(conn, session, outcome);
}

/* RFC 7636, 4.1. */
static bool is_verifier(const char *text)
{
    size_t size = text ? strspn(text, VERIFIER_CHARACTERS) : 0;
    return size >= VERIFIER_SIZE_MIN && size <= VERIFIER_SIZE_MAX && !text[size];
}

/* Anybody may send this, so the body's size is limited before it is parsed. */
static void finish(struct http_conn *conn)
{
    struct str text = conn->request.body;
    bool fits = !str_empty(text) && text.size <= BODY_SIZE_MAX;
    json_t *body = fits ? json_loadb(text.data, (size_t)text.size, JSON_REJECT_DUPLICATES, NULL) : NULL;
    const json_t *issuer = json_object_get(body, "iss");
    const struct oidc_code code = {.code = json_string_value(json_object_get(body, "code")),
                                   .verifier = json_string_value(json_object_get(body, "verifier")),
                                   .issuer = json_string_value(issuer)};

    bool has_no_other = json_object_size(body) == (code.issuer || json_is_null(issuer) ? 3 : 2);
    if (!code.code || !*code.code || !is_verifier(code.verifier) || !has_no_other)
        access_fail(conn, 400, "INVALID_REQUEST",
                    "the body must be a JSON object of at most 16 KiB with the provider's code, the verifier "
                    "from " OIDC_START_PATH ", and iss if the provider has sent it");
    else if (!session_can_issue(conn->http->owner)) /* A code can be redeemed only once. */
        login_reject(conn, LOGIN_UNAVAILABLE);
    else
        login_by_code(conn, &code, on_redeemed);
    json_decref(body);
}

bool oidc_route_exists(struct str path)
{
    return str_is(path, OIDC_START_PATH) || str_is(path, OIDC_FINISH_PATH);
}

void oidc_route_answer(struct http_conn *conn)
{
    const struct admin *admin = conn->http->owner;

    if (!str_is(conn->request.method, "POST")) {
        http_add_header(conn, "Allow", STR("POST"));
        access_fail(conn, 405, "METHOD_NOT_ALLOWED", "this path has the method POST");
    } else if (!admin->oidc) {
        access_fail(conn, 409, "SECURITY_DISABLED", "this node has no single sign-on; see admin.oidc.issuer");
    } else if (token_claims_single_sign_on_problem(admin->view)) {
        access_fail(conn, 503, "BROKER_NOT_AVAILABLE", token_claims_single_sign_on_problem(admin->view));
    } else if (oidc_problem(admin->oidc)) {
        reject_unavailable(conn, oidc_problem(admin->oidc));
    } else if (str_is(conn->request.path, OIDC_START_PATH)) {
        start(conn);
    } else {
        finish(conn);
    }
}
