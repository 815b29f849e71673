/*
 * reply.h - sends a response of the schema registry with the content type that the client accepts.
 *
 * The body is the same JSON under each of Confluent's three types. A client that accepts none of them gets
 * the first one. SPEC: RFC 9110, section 12.5.1.
 */
#ifndef BROKER_HTTP_REGISTRY_REPLY_H
#define BROKER_HTTP_REGISTRY_REPLY_H

#include "broker/base/net/http.h"

void registry_http_reply(struct http_conn *conn, int status, struct buf *body); /* See http_reply(). */

#endif
