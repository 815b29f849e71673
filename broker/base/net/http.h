/*
 * http.h - the connections of the HTTP server: their limits and their responses.
 *
 * libevent's evhttp parses the requests (shell/http_parser.h). It limits neither the number of connections,
 * nor the total time of a request, nor the memory of all of them together, so those limits are here.
 *
 * BOUNDS. A connection has one request in progress at a time. A head and a body each have a size and a time
 * to arrive in, and a response a time to be read in. At the connection limit, a new connection replaces the
 * one that was idle for the longest time, or else a slow reader.
 *
 * LIFE. on_request() responds by http_reply() or http_stream(), at once or later; then it sets on_gone() to
 * hear of a connection that ends first. SPEC: RFC 9110, RFC 9112. OWNER: struct admin, and the
 * schema registry's listener.
 */
#ifndef BROKER_NET_HTTP_H
#define BROKER_NET_HTTP_H

#include "common/buf.h"
#include "common/env.h"
#include "common/http_request.h"
#include "common/list.h"
#include "common/timers.h"
#include "common/user_groups.h"

enum {
    HTTP_CONNS_MAX = 32,
    HTTP_CONNS_FULL_MAX = 96, /* With admin.access=full, beside those that have a call... */
    HTTP_LOGINS_MAX = 64,     /* ...of which so many may wait for a login. */
    HTTP_PARTS_MAX = 32,
    HTTP_LONG_HEADS_MAX = 256,          /* Connections that hold a head of more than HTTP_HEAD_MAX. */
    HTTP_HEAD_MS = 10000,               /* From a head's first byte to its last one. */
    HTTP_BODY_MS = 30000,               /* The same for a body. */
    HTTP_IDLE_MS = 75000,               /* Between two requests. */
    HTTP_TAKE_MS = 30000,               /* For a whole response, or for any progress of a stream. */
    HTTP_LINGER_MS = 2000,              /* For which the rest of a rejected body is read and dropped. */
    HTTP_IN_MAX = 32 * 1024 * 1024,     /* Bytes of all requests... */
    HTTP_SMALL = 2 * HTTP_HEAD_MAX,     /* ...but one of this size always fits. */
    HTTP_OUT_MAX = 128 * 1024 * 1024,   /* Bytes of all responses that wait to be read... */
    HTTP_STREAM_MAX = 32 * 1024 * 1024, /* ...and of one stream. */
};

/* The owner limits the calls of its API, so their connections do not count for `conns_max`. */
enum http_call { HTTP_CALL_NONE, HTTP_CALL_SINGLE, HTTP_CALL_STREAM };

/* What the query says of this name, as it stands there; null: nothing. */
struct str http_value(const struct http_request *request, const char *name);

struct http_conn {
    struct list link; /* First. In http->conns, the one that was used last at the end, or in http->dead. */
    struct http *http;
    struct socket *socket; /* NULL: closed. */
    struct http_parser *parser;
    char peer[64];               /* The client's address. */
    struct buf certificate_user; /* The principal that its certificate logs in as. Empty: none. */
    uint64_t credential_id;      /* Stands for the header Authorization of its last request. */
    bool is_credential_verified; /* That header has logged in on this connection. */
    bool has_long_head;          /* It counts in http->long_heads. */
    struct buf in;
    size_t in_size;                 /* What the parser has taken of this request. */
    bool busy;                      /* A request is being answered... */
    struct http_request request;    /* ...this one. */
    struct buf user;                /* The principal that it runs as. Empty: ACLs do not apply. */
    struct user_groups groups;      /* Owned. Those of that principal. */
    struct buf headers;             /* Further lines for the head of its response. */
    enum http_call call;            /* Set by the owner, until the response is complete. */
    bool is_page;                   /* They include Content-Security-Policy and Cache-Control. */
    bool streams, is_chunked;       /* More of the response is to come. */
    bool watches;                   /* See http_watch(). */
    bool aborted;                   /* Its stream gets no more parts, and it is about to be closed. */
    bool lingers;                   /* See HTTP_LINGER_MS. */
    struct buf out[HTTP_PARTS_MAX]; /* The response: its head, and the parts of its body. */
    int out_count, out_first;       /* Those before the latter are sent... */
    size_t out_sent;                /* ...and so much of it. */
    size_t body_size;
    struct timer timer;
    void *work; /* Of whoever responds later. */
    void (*on_gone)(struct http_conn *conn);
};

struct http {
    struct env *env;
    struct timers *timers;
    void *owner;
    /* The request is valid until the response is sent. */
    void (*on_request)(struct http_conn *conn, const struct http_request *request);
    /* Responds with an error of this layer in the owner's format. NULL: it is plain text. */
    void (*reject)(struct http_conn *conn, int status, const char *reason);
    struct list conns, dead; /* The latter are freed at the end of the iteration. */
    int count, conns_max, long_heads;
    size_t in_bytes, out_bytes;
};

void http_init(struct http *http, struct env *env, struct timers *timers);
/* Takes over the socket and the parser. */
void http_accept(struct http *http, struct socket *socket, struct http_parser *parser, const char *peer);
void http_reap(struct http *http); /* At the end of each iteration. */
void http_close_all(struct http *http);
void http_check(const struct http *http);

/* ---- http_reply.c ---- */

/* Adds a header to the coming response. `value` has no line break. */
void http_add_header(struct http_conn *conn, const char *name, struct str value);
/* `type`: of the content. Takes the body's memory and leaves it empty. */
void http_reply(struct http_conn *conn, int status, const char *type, struct buf *body);
/* The same with a large one that stands in pieces, to spare the time to join them. */
void http_reply_parts(struct http_conn *conn, int status, const char *type, struct buf *parts, int count);
void http_reject(struct http_conn *conn, int status); /* Then the connection is closed. */
/* Is HTTP_OUT_MAX exceeded? Streams do not count, or slow tails would hold up all other responses. */
bool http_has_backlog(const struct http *http);
/* To be asked before a large response is made. true: too much waits to be read, and 503 was sent. */
bool http_puts_off(struct http_conn *conn);
/* A part of a response with status 200 and no length. Takes its memory. on_gone() stays set. */
void http_stream(struct http_conn *conn, const char *type, struct buf *part);
void http_stream_end(struct http_conn *conn);
size_t http_unsent(const struct http_conn *conn);
/* Until the response is complete, a client that closes its side counts as gone. */
void http_watch(struct http_conn *conn, bool on);

/* ---- between http.c and http_reply.c ---- */

void http_set_deadline(struct http_conn *conn, int64_t ms);
void http_update_events(struct http_conn *conn);

#endif
