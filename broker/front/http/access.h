/*
 * access.h - who may use the HTTP server.
 *
 * A request passes guards.c (is it meant for this node, and from a console or a program?), then login.h
 * (which principal sends it?). The probes and /metrics need no login. Host is checked for every request over
 * loopback, where a web page can reach a node that the network cannot, and else with admin.access=full.
 *
 * The schema registry's listener (registry/listener.h) takes the same logins. Its
 * connections also have the struct admin as their owner. Only its TLS configs are its own.
 *
 * OWNER: struct admin. SPEC: docs/secure/security.md.
 */
#ifndef BROKER_HTTP_ACCESS_H
#define BROKER_HTTP_ACCESS_H

#include "broker/front/http/admin.h"
#include "broker/front/http/session.h"

/* ---- access.c ---- */

static inline enum http_listener access_listener_of(const struct http_conn *conn)
{
    const struct admin *admin = conn->http->owner;
    return conn->http == &admin->http ? ADMIN_LISTENER : REGISTRY_LISTENER;
}

/* As in listener.name.NAME.ssl.* and in the audit log. */
static inline const char *access_listener_name(enum http_listener listener)
{
    return listener == ADMIN_LISTENER ? "ADMIN" : "REGISTRY";
}

static inline const char *access_addresses_config(enum http_listener listener)
{
    return listener == ADMIN_LISTENER ? "admin.listeners" : "schema.registry.listeners";
}

/* Where it listens. A node that is no broker has no registry listener. */
NODISCARD enum err access_parse_addresses(const struct config *config, enum http_listener listener,
                                          struct admin_listeners *addresses, struct buf *why);
NODISCARD enum err access_check_config(const struct config *config, struct buf *why);
void access_log_warnings(const struct admin *admin, const struct admin_listeners *listeners);
void access_init(struct admin *admin);
/*
 * Brings admin->configured up to date with the metadata. What has authenticated while this process runs goes
 * on counting, so that removing a listener admits nobody new.
 */
void access_refresh(struct admin *admin);
bool access_has_authentication(const struct admin *admin, enum http_listener http); /* As far as it knows. */
/* Does the cluster have authentication? With admin.access=full, also true while that is not known yet. */
bool access_requires_login(const struct admin *admin);
bool access_is_filtered(const struct http_conn *conn); /* Do ACLs apply to its request? */
bool access_may_describe(const struct http_conn *conn, enum acl_resource resource, struct str name);
/* In the JSON of the connection's listener, or of the catalog if the request is for that. */
void access_fail(struct http_conn *conn, int status, const char *code, const char *message);

/* ---- access_listeners.c ---- */

/* The SASL settings of the listener at `index`, if logins may use them with this mechanism; else NULL. */
const struct sasl_door *access_listener(const struct admin *admin, int index, enum sasl_mechanism mechanism);
/* The first such listener's. */
const struct sasl_door *access_find_listener(const struct admin *admin, enum sasl_mechanism mechanism);
/* As access_listener(), but also NULL if the listener requires a certificate that this client lacks. */
const struct sasl_door *access_listener_for(const struct http_conn *conn, int index,
                                            enum sasl_mechanism mechanism);
bool access_lacks_certificate(const struct http_conn *conn); /* For any SASL listener. */
bool access_takes_passwords(const struct admin *admin);
/* Why no password can be valid on this node, and what to do. NULL: one can. */
const char *access_password_problem(const struct admin *admin);

bool access_has_https(const struct admin *admin, enum http_listener http);
/* HTTPS, with its own or the general ssl.client.auth. */
bool access_has_client_auth(const struct admin *admin, enum http_listener http);
bool access_takes_certificates(const struct admin *admin, enum http_listener http); /* As a login alone. */
/* Over HTTPS, ssl.client.auth=required guards /metrics also where a certificate is no login. */
bool access_admits_scraper(const struct http_conn *conn);
/* Does any request to `http` check certificates by this listener's truststore? It may be `http` itself. */
bool access_uses_truststore(const struct admin *admin, enum http_listener http, int listener);
/* Appends the principal that the client's certificate logs in as. false: it is no login. */
bool access_put_certificate_user(const struct http_conn *conn, struct buf *user);

struct login_source access_source(const struct admin *admin, int index, enum sasl_mechanism mechanism);
/* Does this node refuse it by cluster/token_claims.h? `is_lasting`: it is to become a session token. */
bool access_claims_differ(const struct admin *admin, const struct session *session, bool is_lasting);
/* Is the session current, and would its listener still admit this client? */
bool access_admits_session(const struct http_conn *conn, const struct session *session);

/* ---- guards.c: false means that it has responded ---- */

bool guards_admit_host(struct http_conn *conn);
bool guards_admit_site(struct http_conn *conn);          /* It also answers a CORS preflight. */
bool guards_need_consoles(const struct http_conn *conn); /* Is its Origin unknown so far? */

/* These do not respond. The first takes a host without its port. */
bool guards_is_node_host(const struct admin *admin, struct str host);
bool guards_is_listed(const char *list, struct str host); /* In a list of names or URLs. */
bool guards_has_own_host(const struct http_conn *conn);
bool guards_is_same_site(const struct http_conn *conn); /* Also if no browser has sent it. */
bool guards_is_of_type(const struct http_request *request, const char *content_type);

/* ---- session_route.c ---- */

void session_answer(struct http_conn *conn); /* /v1/session */
/* Writes the members token, principal and expiresMs. The node can issue tokens. */
void session_put_json(const struct session *session, const struct admin *admin, struct json_out *out);
void session_reply(struct http_conn *conn, struct json_out *out); /* Ends the open object, and sends it. */

/* ---- oidc_route.c ---- */

bool oidc_route_exists(struct str path);
void oidc_route_answer(struct http_conn *conn);

/* ---- catalog_tokens.c ---- */

void catalog_tokens_answer(struct http_conn *conn); /* With admin.access=full. */

/* ---- rest_bridge.c ---- */

/* To a route of rest.h. A read ends with its session, or without one when a login becomes required. */
void rest_bridge_dispatch(struct http_conn *conn, const struct session *session);

#endif
