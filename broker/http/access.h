/*
 * access.h - who may use the HTTP server with admin.access=full.
 *
 * A request passes guards.c (is it meant for this node, and from a console or a program?), then login.h
 * (which principal sends it?). The probes and /metrics pass neither. Without admin.access=full, nobody logs
 * in and nothing is guarded.
 *
 * OWNER: struct admin. SPEC: docs/security.md.
 */
#ifndef BROKER_HTTP_ACCESS_H
#define BROKER_HTTP_ACCESS_H

#include "broker/http/admin.h"

struct session;

/* ---- access.c ---- */

NODISCARD enum err access_check_config(const struct config *config, struct buf *why);
void access_log_warnings(const struct admin *admin, const struct admin_listeners *listeners);
/* Is admin.access full, and does any listener of the cluster authenticate its clients, or may it,
 * or did it while this node was running? */
bool access_requires_login(const struct admin *admin);
bool access_takes_certificates(const struct admin *admin);
/* The SASL settings of the listener at `index`, if logins may use them with this mechanism; else NULL. */
const struct sasl_door *access_listener(const struct admin *admin, int index, enum sasl_mechanism mechanism);
/* The first such listener's. */
const struct sasl_door *access_find_listener(const struct admin *admin, enum sasl_mechanism mechanism);
bool access_takes_passwords(const struct admin *admin);
bool access_is_filtered(const struct http_conn *conn); /* Do ACLs apply to its request? */
bool access_may_describe(const struct http_conn *conn, enum acl_resource resource, struct str name);
void access_fail(struct http_conn *conn, int status, const char *code, const char *message); /* In JSON. */
bool access_is_busy(struct http_conn *conn); /* true: HTTP_CALLS_MAX is reached, and 429 was sent. */

/* ---- guards.c: false means that it has responded ---- */

bool guards_admit_host(struct http_conn *conn);
bool guards_admit_site(struct http_conn *conn);          /* It also answers a CORS preflight. */
bool guards_need_consoles(const struct http_conn *conn); /* Is its Origin unknown so far? */

/* ---- session_route.c ---- */

void session_answer(struct http_conn *conn); /* /v1/session */

/* ---- rest_bridge.c ---- */

/* To a route of rest.h. `session` may be NULL; otherwise a stream ends when it does. */
void rest_bridge_dispatch(struct http_conn *conn, const struct session *session);

#endif
