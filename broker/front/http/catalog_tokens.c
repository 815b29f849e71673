/*
 * catalog_tokens.c - POST /iceberg/v1/oauth/tokens; see access.h.
 *
 * Iceberg's clients log in with OAuth's client credentials. The id and the secret are a user and a password
 * here, and the token is a session's. Only the password gets a later token, so that a stolen one ends.
 */
#include "broker/front/http/access.h"
#include "broker/front/http/catalog_errors.h"
#include "broker/front/http/login.h"

#define TOKEN_EXCHANGE "urn:ietf:params:oauth:grant-type:token-exchange"

enum { FORM_SIZE_MAX = 8192 };

static void on_logged_in(struct http_conn *conn, enum login_result result, const struct session *session)
{
    const struct admin *admin = conn->http->owner;
    struct json_out out = {0};
    struct buf token = {0};
    if (!login_earns_token(conn, result, session))
        return;

    session_put_token(session, admin, &token);
    json_out_object(&out, NULL);
    json_out_str(&out, "access_token", (struct str){(const char *)token.data, (int32_t)token.size});
    json_out_text(&out, "token_type", "bearer");
    json_out_text(&out, "issued_token_type", "urn:ietf:params:oauth:token-type:access_token");
    json_out_int(&out, "expires_in", (session->expires_ms - env_wall(admin->runtime->env)) / 1000);
    json_out_end(&out);

    http_reply(conn, 200, "application/json", &out.text);
    buf_free(&token);
}

/* Null: the form lacks it, or it is malformed. */
static struct str form_value(const struct http_conn *conn, const char *name, struct arena *arena)
{
    struct str encoded = http_value(&(struct http_request){.query = conn->request.body}, name), value;
    return encoded.size >= 0 && rest_decode(arena, encoded, true, &value) ? value : STR_NULL;
}

static void reject_grant(struct http_conn *conn, const char *type, struct str message)
{
    struct buf body = {0};
    catalog_put_oauth_error(&body, 400, type, message);
    http_reply(conn, 400, "application/json", &body);
}

static bool has_basic_login(const struct http_conn *conn)
{
    const struct str header = conn->request.authorization, scheme = STR("Basic ");
    return header.size > scheme.size && str_is_any_case((struct str){header.data, scheme.size}, scheme.data);
}

static void log_in(struct http_conn *conn)
{
    struct arena arena = {0};
    struct str grant = form_value(conn, "grant_type", &arena), user = form_value(conn, "client_id", &arena),
               password = form_value(conn, "client_secret", &arena);
    bool has_secret = user.size >= 0 && password.size >= 0, is_exchange = str_is(grant, TOKEN_EXCHANGE);

    if (grant.size < 0)
        reject_grant(conn, NULL, STR("the body must be a form with grant_type=client_credentials"));
    else if (!is_exchange && !str_is(grant, "client_credentials"))
        reject_grant(conn, "unsupported_grant_type", STR("use grant_type=client_credentials"));
    else if (is_exchange && !session_is_token(form_value(conn, "subject_token", &arena)))
        reject_grant(conn, NULL, STR("subject_token must be a token that this catalog has issued"));
    else if (is_exchange && !has_secret && !has_basic_login(conn))
        reject_grant(conn, "invalid_grant",
                     STR("a token cannot renew itself; send the client's id and secret"));
    else if (has_secret)
        login_by_password(conn, user, password, on_logged_in);
    else
        login_by_request(conn, on_logged_in);
    arena_free(&arena);
}

void catalog_tokens_answer(struct http_conn *conn)
{
    const struct admin *admin = conn->http->owner;
    if (!str_is(conn->request.method, "POST")) {
        http_add_header(conn, "Allow", STR("POST"));
        access_fail(conn, 405, "METHOD_NOT_ALLOWED", "this path has the method POST");
    } else if (!guards_is_same_site(conn)) {
        access_fail(conn, 403, "CROSS_SITE_REQUEST",
                    "this path is for programs, and not for pages of other sites");
    } else if (!access_requires_login(admin)) {
        access_fail(conn, 409, "SECURITY_DISABLED",
                    "this cluster has no authentication; send requests without a login");
    } else if (conn->request.body.size > FORM_SIZE_MAX) {
        access_fail(conn, 400, "INVALID_REQUEST", "the form has more than 8 KiB");
    } else {
        log_in(conn);
    }
}
