/*
 * access.h - who may use the HTTP server with admin.access=full.
 *
 * A request passes guards.c (is it meant for this node, and from the console or a program?), then login.c
 * (which principal sends it?). The probes and /metrics pass neither. Without admin.access=full, nobody logs
 * in and nothing is guarded.
 *
 * OWNER: struct admin. SPEC: docs/security.md.
 */
#ifndef BROKER_HTTP_ACCESS_H
#define BROKER_HTTP_ACCESS_H

#include "broker/http/admin.h"

/* ---- access.c ---- */

/* Does any listener of the cluster authenticate its clients, or may it? */
bool access_has_authentication(const struct admin *admin);
bool access_asks_for_certificate(const struct admin *admin, const char *listener);
bool access_has_https(const struct admin *admin);
void access_fail(struct http_conn *conn, int status, const char *code, const char *message); /* In JSON. */

/* ---- guards.c ---- */

/* false: it has responded. `is_page`: the path is a file of the console, to which other sites may link. */
bool guards_admit(struct http_conn *conn, bool is_page);

/* ---- login.c ---- */

/* Calls `then`, at once or later, with conn->user set if a login is required. Or it responds itself. */
void login_require(struct http_conn *conn, void (*then)(struct http_conn *conn));

/* ---- session.c ---- */

void session_answer(struct http_conn *conn); /* /v1/session */

/* ---- rest_bridge.c ---- */

void rest_bridge_dispatch(struct http_conn *conn); /* To a route of rest.h. */
bool access_is_busy(struct http_conn *conn);       /* true: HTTP_CALLS_MAX is reached, and 429 was sent. */

#endif
