/* login_reject.c - tells a client why it is not logged in; see login.h. */
#include "broker/core/quorum/voter_checks.h"
#include "broker/front/http/access.h"
#include "broker/front/http/login.h"

/* It advises only the kinds of login that this node takes. */
static void reject_without_passwords(struct http_conn *conn, enum login_result result)
{
    const struct admin *admin = conn->http->owner;
    struct buf message = {0};

    buf_printf(&message, "%s; %s",
               result == LOGIN_NONE ? "this cluster has authentication"
                                    : "the login is not valid, or the session has ended",
               access_password_problem(admin));
    if (access_find_listener(admin, SASL_OAUTHBEARER))
        buf_printf(&message, ". It takes an OAuth token (Bearer)");
    if (admin->oidc)
        buf_printf(&message, ". Its console has single sign-on");
    if (access_takes_certificates(admin, access_listener_of(conn)))
        buf_printf(&message, ". It takes a client certificate over HTTPS");
    if (access_lacks_certificate(conn))
        buf_printf(&message, ". A SASL listener also requires a client certificate that it trusts");

    buf_put_u8(&message, 0);
    access_fail(conn, 401, result == LOGIN_NONE ? "LOGIN_REQUIRED" : "AUTHENTICATION_FAILED",
                (char *)message.data);
    buf_free(&message);
}

/* A node that starts without a quorum has no metadata to check a login by, not even for /v1/doctor. */
static void reject_unavailable(struct http_conn *conn)
{
    const struct admin *admin = conn->http->owner;
    struct arena arena = {0};
    struct str voters = voter_checks_describe(admin->quorum, false, &arena);
    struct str why = STR("it is starting, or the identity provider is slow; try again");
    if (voters.size > 0 && !health_has_metadata(&admin->health))
        why = arena_printf(&arena, "it cannot start, as the metadata quorum has no leader: %.*s",
                           STR_ARG(voters));

    access_fail(conn, 503, "BROKER_NOT_AVAILABLE",
                arena_printf(&arena, "this node cannot check the login: %.*s", STR_ARG(why)).data);
    arena_free(&arena);
}

/* The challenge never names Basic: a browser would show its own dialog, and then send the password by itself.
 */
void login_reject(struct http_conn *conn, enum login_result result)
{
    verify(result != LOGIN_OK);
    /* Only a new handshake can bring a certificate. */
    conn->request.keep &= !access_lacks_certificate(conn);
    if (result == LOGIN_NONE || result == LOGIN_FAILED)
        http_add_header(conn, "WWW-Authenticate", STR("Bearer realm=\"cairn\""));
    else
        http_add_header(conn, "Retry-After", STR("1"));

    const struct admin *admin = conn->http->owner;
    if ((result == LOGIN_NONE || result == LOGIN_FAILED) && health_has_metadata(&admin->health) &&
        !access_takes_passwords(admin))
        reject_without_passwords(conn, result);
    else if (result == LOGIN_NONE)
        access_fail(conn, 401, "LOGIN_REQUIRED",
                    "this cluster has authentication; send a password (Basic), a token (Bearer) or a client "
                    "certificate");
    else if (result == LOGIN_FAILED && access_lacks_certificate(conn))
        access_fail(conn, 401, "AUTHENTICATION_FAILED",
                    "the username, password or token is not valid, or its listener also requires a client "
                    "certificate; log in over HTTPS with one that the listener trusts");
    else if (result == LOGIN_FAILED)
        access_fail(conn, 401, "AUTHENTICATION_FAILED",
                    "the username, password or token is not valid, or the session has ended; log in again");
    else if (result == LOGIN_LIMITED)
        access_fail(conn, 429, "TOO_MANY_REQUESTS",
                    "too many logins have failed from this address, or are in progress; try again later");
    else if (result == LOGIN_CLAIMS_DIFFER)
        access_fail(conn, 503, "BROKER_NOT_AVAILABLE",
                    "this node's configs for a token's claims differ from other nodes', so it takes no such "
                    "login; use another node. To find the config, run: cairn doctor");
    else
        reject_unavailable(conn);
}

bool login_earns_token(struct http_conn *conn, enum login_result result, const struct session *session)
{
    const struct admin *admin = conn->http->owner;
    if (session && access_claims_differ(admin, session, true))
        result = LOGIN_CLAIMS_DIFFER;
    else if (session && !session_can_issue(admin))
        result = LOGIN_UNAVAILABLE;

    if (result != LOGIN_OK)
        login_reject(conn, result);
    return result == LOGIN_OK;
}
