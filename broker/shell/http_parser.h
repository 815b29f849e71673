/*
 * http_parser.h - libevent's evhttp behind struct http_parser.
 *
 * evhttp parses only connections that it has accepted itself, so it gets the listening socket. Each
 * connection's bufferevent is then taken off its descriptor and fed from memory. So the bytes can pass
 * through the node's own TLS, and net/http.h can apply the limits that evhttp lacks and write the responses.
 *
 * evhttp 2.1 accepts some requests that RFC 9112 forbids and that a proxy may read differently: folded lines,
 * control characters, several lengths. Those are rejected here.
 */
#ifndef BROKER_SHELL_HTTP_PARSER_H
#define BROKER_SHELL_HTTP_PARSER_H

#include "common/http_request.h"

#include <event2/event.h>

struct http_acceptor;

/* Takes over the descriptor and the parser. -1 and NULL: accepting failed with `errno`. */
typedef void http_on_accept(void *context, int fd, struct http_parser *parser);

/* `fd` is listening and stays the caller's. It accepts one connection in each iteration. */
struct http_acceptor *http_acceptor_new(struct event_base *base, int fd, http_on_accept *on_accept,
                                        void *context);
void http_acceptor_pause(struct http_acceptor *acceptor, bool paused);

#endif
