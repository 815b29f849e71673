/*
 * listener.h - the HTTP server of schema.registry.listeners.
 *
 * A request passes the guards against other sites (guards.c), then the cluster's logins (login_cache.h), and
 * becomes a call of the registry with the principal's ACLs (submit.c). Errors have Confluent's JSON.
 *
 * BOUNDS. Those of net/http.h, with schema.registry.max.connections. A connection stays until its call has
 * ended, so the connections also bound the calls, and every change gets its audit line.
 *
 * OWNER: the server process, only if the listener is configured. THREAD: the control loop.
 */
#ifndef BROKER_HTTP_REGISTRY_LISTENER_H
#define BROKER_HTTP_REGISTRY_LISTENER_H

#include "broker/front/http/admin.h"

struct registry;
struct registry_listener;

/* `client_fds`: how many file descriptors the process has for all of its clients. */
struct registry_listener *registry_listener_new(struct admin *admin, struct registry *registry,
                                                int client_fds);
struct http *registry_listener_http(struct registry_listener *listener); /* For http_accept(). */
void registry_listener_settle(struct registry_listener *listener);       /* At the end of each iteration. */

/* At the start, also on a node without the listener. */
void registry_listener_log_warnings(const struct admin *admin, const struct admin_listeners *addresses);

#endif
