/*
 * login.h - which principal sends an HTTP request.
 *
 * A password is checked against the PLAIN and SCRAM users of the client listeners, an OAuth token by their
 * OAUTHBEARER providers, and a code of single sign-on by oidc.h. As with SASL, a failure is answered late,
 * counts against the client's address, goes to the audit log, and does not reveal whether the user exists.
 *
 * INVARIANTS. A login has a connection and a timer, or a running job, or all three.
 * OWNER: struct admin.
 */
#ifndef BROKER_HTTP_LOGIN_H
#define BROKER_HTTP_LOGIN_H

#include "broker/front/http/session.h"

struct http_conn;
struct oidc_code;
struct oidc_outcome;

enum login_result {
    LOGIN_OK,
    LOGIN_NONE, /* The request has no credentials. */
    LOGIN_FAILED,
    LOGIN_LIMITED,
    LOGIN_UNAVAILABLE,
    LOGIN_CLAIMS_DIFFER, /* See cluster/token_claims.h. */
};

/* At once or later, unless the client has gone. `session` is borrowed; NULL without LOGIN_OK.
 */
typedef void login_done(struct http_conn *conn, enum login_result result, const struct session *session);

struct logins *logins_new(void);
void logins_free(struct logins *logins); /* When the connections are closed. */
/* Before a listener's SASL providers are closed: ends the logins that wait for one. */
void logins_cancel_oauth(struct logins *logins);

/*
 * May this client learn at once that a remembered credential is right? Not while its address is limited or
 * tries another credential_id, or it could guess passwords faster than failures are counted.
 */
bool login_may_skip(const struct http_conn *conn);

/* By the header Authorization, or else by the client certificate. */
void login_by_request(struct http_conn *conn, login_done *done);
void login_by_password(struct http_conn *conn, struct str user, struct str password, login_done *done);
void login_by_token(struct http_conn *conn, struct str token, login_done *done); /* Of OAuth or a session. */

/* The same for login_by_code(), which itself rejects a login that may not begin. `outcome` is borrowed. */
typedef void login_code_done(struct http_conn *conn, enum login_result result, const struct session *session,
                             const struct oidc_outcome *outcome);
void login_by_code(struct http_conn *conn, const struct oidc_code *code, login_code_done *done);

void login_reject(struct http_conn *conn, enum login_result result); /* Responds with 401, 429 or 503. */
/* May this outcome of a login become a session token? If not, the client has been told why. */
bool login_earns_token(struct http_conn *conn, enum login_result result, const struct session *session);

#endif
