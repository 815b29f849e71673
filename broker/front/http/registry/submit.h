/*
 * submit.h - an HTTP request as a call of the registry, with the principal's ACLs and its audit lines.
 */
#ifndef BROKER_HTTP_REGISTRY_SUBMIT_H
#define BROKER_HTTP_REGISTRY_SUBMIT_H

#include "broker/base/net/http.h"
#include "broker/services/registry/registry.h"

/* Runs the connection's request as conn->user, and responds at once or later. */
void registry_http_submit(struct registry *registry, struct http_conn *conn);

#endif
