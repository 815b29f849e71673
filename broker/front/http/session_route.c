/* session_route.c - /v1/session; see access.h. */
#include "broker/front/http/access.h"
#include "broker/front/http/consoles.h"
#include "broker/front/http/login.h"
#include "broker/front/http/oidc.h"

#include <jansson.h>

static void put_principal(struct json_out *out, struct str user)
{
    struct buf text = {0};
    buf_printf(&text, "User:%.*s", STR_ARG(user));
    json_out_str(out, "principal",
                 user.size < 0 ? STR_NULL : (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
}

void session_reply(struct http_conn *conn, struct json_out *out)
{
    json_out_end(out);
    buf_put_u8(&out->text, '\n');
    http_reply(conn, 200, "application/json", &out->text);
}

static void describe(struct http_conn *conn, struct str user)
{
    const struct admin *admin = conn->http->owner;
    struct json_out out = {0};
    bool is_broker = admin->view->listeners.inter_broker >= 0;
    json_out_object(&out, NULL);
    json_out_text(&out, "access", admin->full && is_broker ? "full" : "read-only");
    json_out_bool(&out, "loginRequired", access_requires_login(admin));
    put_principal(&out, user);
    json_out_array(&out, "methods");
    if (access_takes_passwords(admin))
        json_out_text(&out, NULL, "password");
    if (access_find_listener(admin, SASL_OAUTHBEARER))
        json_out_text(&out, NULL, "bearer");
    if (access_takes_certificates(admin, ADMIN_LISTENER))
        json_out_text(&out, NULL, "certificate");
    if (admin->oidc)
        json_out_text(&out, NULL, "oidc");
    json_out_end(&out);
    json_out_int(&out, "node", admin->runtime->id);
    if (user.size >= 0) {
        json_out_bool(&out, "hasController", raft_known_leader(&admin->quorum->raft) >= 0);
        json_out_bool(&out, "hasAuthorizer", admin->view->acl_rules.on);
    }
    if (user.size >= 0 && admin->oidc)
        json_out_text(&out, "oidcPrefix", oidc_principal_prefix(admin->oidc));
    consoles_put_json(admin->consoles, &out, "consoles");
    session_reply(conn, &out);
}

static void on_identified(struct http_conn *conn, enum login_result result, const struct session *session)
{
    if (result == LOGIN_LIMITED || result == LOGIN_UNAVAILABLE)
        login_reject(conn, result);
    else
        describe(conn, session ? session_user(session) : STR_NULL);
}

void session_put_json(const struct session *session, const struct admin *admin, struct json_out *out)
{
    struct buf token = {0};

    session_put_token(session, admin, &token);
    json_out_str(out, "token", buf_text(&token));
    put_principal(out, session_user(session));
    json_out_int(out, "expiresMs", session->expires_ms);
    buf_free(&token);
}

static void on_logged_in(struct http_conn *conn, enum login_result result, const struct session *session)
{
    struct json_out out = {0};
    if (!login_earns_token(conn, result, session))
        return;

    json_out_object(&out, NULL);
    session_put_json(session, conn->http->owner, &out);
    session_reply(conn, &out);
}

static struct str text_of(const json_t *value)
{
    return (struct str){json_string_value(value), (int32_t)json_string_length(value)};
}

/* Anybody may send this, so the body's size is limited before it is parsed. */
static void log_in(struct http_conn *conn)
{
    struct str text = conn->request.body;
    if (str_empty(text)) {
        login_by_request(conn, on_logged_in);
        return;
    }
    json_t *body =
        text.size <= HTTP_AUTHORIZATION_MAX
            ? json_loadb(text.data, (size_t)text.size, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, NULL)
            : NULL;
    const json_t *user = json_object_get(body, "username"), *password = json_object_get(body, "password");
    const json_t *token = json_object_get(body, "token");
    if (json_is_string(user) && json_is_string(password) && json_object_size(body) == 2)
        login_by_password(conn, text_of(user), text_of(password), on_logged_in);
    else if (json_is_string(token) && json_object_size(body) == 1)
        login_by_token(conn, text_of(token), on_logged_in);
    else
        access_fail(conn, 400, "INVALID_REQUEST",
                    "the body must be a JSON object of at most 129 KiB with the strings username and "
                    "password, or token");
    json_decref(body);
}

void session_answer(struct http_conn *conn)
{
    const struct admin *admin = conn->http->owner;
    bool required = access_requires_login(admin);
    if (str_is(conn->request.method, "GET")) {
        if (required)
            login_by_request(conn, on_identified);
        else
            describe(conn, admin->full ? STR("ANONYMOUS") : STR_NULL);
    } else if (!str_is(conn->request.method, "POST")) {
        http_add_header(conn, "Allow", STR("GET, POST"));
        access_fail(conn, 405, "METHOD_NOT_ALLOWED", "this path has the methods GET, POST");
    } else if (!required) {
        access_fail(conn, 409, "SECURITY_DISABLED",
                    "this cluster has no authentication; send requests without a login");
    } else {
        log_in(conn);
    }
}
