/*
 * consoles.h - the URLs of the brokers' consoles, so that a page can go on at another node.
 *
 * The metadata does not have them. A node asks each broker by DescribeNode, once for each of that broker's
 * registrations, and only when it gets an HTTP request or is asked itself. So the other nodes know a page's
 * origin before the node that served it is killed. Nothing is asked without admin.access=full.
 *
 * INVARIANTS. Every URL here has passed origin_parse_url(). OWNER: struct admin.
 */
#ifndef BROKER_HTTP_CONSOLES_H
#define BROKER_HTTP_CONSOLES_H

#include "broker/front/http/json_out.h"
#include "broker/front/http/origin.h"

struct admin;
struct arena;
struct http_conn;

struct consoles *consoles_new(struct admin *admin);
void consoles_free(struct consoles *consoles); /* When the connections are closed. */

void consoles_refresh(struct consoles *consoles);
/* Calls `then` when the brokers have answered, or after a second; at once if nothing is being asked. */
void consoles_wait(struct consoles *consoles, struct http_conn *conn, void (*then)(struct http_conn *conn));
/* This node's URL, for DescribeNode. Null: it has none. It also refreshes. */
struct str consoles_describe(struct consoles *consoles, struct arena *arena);

bool consoles_have(const struct consoles *consoles, const struct origin *origin); /* Also this node's. */
void consoles_put_json(const struct consoles *consoles, struct json_out *out, const char *key);
void consoles_put_sources(const struct consoles *consoles,
                          struct buf *out); /* " URL" each, for connect-src. */

#endif
