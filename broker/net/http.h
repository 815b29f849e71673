/*
 * http.h - a small HTTP/1.1 server for those who look at a node: GET and HEAD, and nothing else.
 *
 * WHY OUR OWN. libevent's bounds neither how many connections there are nor for how long a request may
 * trickle in, and it would keep all of this out of the simulator's reach. What is left without bodies, forms
 * and uploads is a page of rules.
 *
 * BOUNDS. A connection has one request in hand at a time, and what it sends meanwhile stays in the kernel. A
 * head has a size and a time to arrive in, an answer a time to be taken. Whoever comes when all places are
 * taken gets that of the one who was silent for the longest time.
 *
 * LIFE. on_request() answers by http_reply(), at once or later; then it sets on_gone() to hear of a
 * connection that ends first. SPEC: RFC 9110, RFC 9112. OWNER: struct admin.
 */
#ifndef BROKER_NET_HTTP_H
#define BROKER_NET_HTTP_H

#include "common/buf.h"
#include "common/env.h"
#include "common/list.h"
#include "common/timers.h"

enum {
    HTTP_CONNS_MAX = 32,
    HTTP_PARTS_MAX = 32,
    HTTP_HEAD_MAX = 8 * 1024,
    HTTP_HEAD_MS = 10000,             /* From a head's first byte to its last one. */
    HTTP_IDLE_MS = 75000,             /* Between two requests. */
    HTTP_TAKE_MS = 30000,             /* For a whole answer. */
    HTTP_OUT_MAX = 128 * 1024 * 1024, /* Bytes of all answers that wait to be taken. */
};

struct http_request {
    struct str path, query; /* As they stand in the request; the latter without its question mark. */
    bool head;              /* HEAD: the answer has no body. */
    bool keep;              /* The connection stays open afterwards. */
};

/*
 * Reads the head of a request, which `data` begins with. Yields 200, and how many bytes it takes; 0 when
 * there is more to come; or the status of a refusal, after which nothing can be read from this connection.
 */
int http_parse(struct str data, struct http_request *request, size_t *taken);
/* What the query says of this name, as it stands there; null: nothing. */
struct str http_value(const struct http_request *request, const char *name);

struct http_conn {
    struct list link; /* First. In http->conns, the one that was used last at the end, or in http->dead. */
    struct http *http;
    struct socket *socket; /* NULL: closed. */
    struct buf in;
    bool busy;                      /* A request is being answered. */
    bool head_only, keep;           /* As that one wants it. */
    struct buf out[HTTP_PARTS_MAX]; /* The answer: its head, and the parts of its body. */
    int out_count, out_first;       /* Those before the latter are sent... */
    size_t out_sent;                /* ...and so much of it. */
    size_t body_size;
    struct timer timer;
    void *work; /* Of whoever answers later. */
    void (*on_gone)(struct http_conn *conn);
};

struct http {
    struct env *env;
    struct timers *timers;
    void *owner;
    /* The request is valid during the call. */
    void (*on_request)(struct http_conn *conn, const struct http_request *request);
    struct list conns, dead; /* The latter are freed when the node's turn is over. */
    int count;
    size_t out_bytes;
};

void http_init(struct http *http, struct env *env, struct timers *timers);
void http_accept(struct http *http, struct socket *socket); /* Takes it over. */
/* `type`: of the content. Takes the body's memory and leaves it empty. */
void http_reply(struct http_conn *conn, int status, const char *type, struct buf *body);
/* The same with a large one that stands in pieces, to spare the time to join them. */
void http_reply_parts(struct http_conn *conn, int status, const char *type, struct buf *parts, int count);
/* To be asked before a large answer is made. true: too much waits to be taken, and he was told so. */
bool http_puts_off(struct http_conn *conn);
void http_reap(struct http *http); /* At the end of each turn. */
void http_close_all(struct http *http);

#endif
