/* listener_parts.h - the steps of a request to the schema registry's listener: admit, submit, reply. */
#ifndef BROKER_HTTP_REGISTRY_LISTENER_PARTS_H
#define BROKER_HTTP_REGISTRY_LISTENER_PARTS_H

#include "broker/base/net/http.h"
#include "broker/services/registry/registry.h"

/* ---- guards.c ---- */

bool registry_guards_admit(struct http_conn *conn); /* false: it has responded with 403 or 415. */

/* ---- submit.c ---- */

/* Runs the connection's request as conn->user, and responds at once or later. */
void registry_http_submit(struct registry *registry, struct http_conn *conn);

/* ---- reply.c ---- */

void registry_http_reply(struct http_conn *conn, int status, struct buf *body); /* See http_reply(). */

#endif
