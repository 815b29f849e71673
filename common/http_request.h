/*
 * http_request.h - a parsed HTTP request, and the interface of the parser in broker/shell/http_parser.h.
 */
#ifndef COMMON_HTTP_REQUEST_H
#define COMMON_HTTP_REQUEST_H

#include "common/str.h"

enum {
    HTTP_HEAD_MAX = 8 * 1024,            /* Without the line of the header Authorization. */
    HTTP_AUTHORIZATION_MAX = 129 * 1024, /* That line. An OAuth token may list hundreds of groups. */
    HTTP_BODY_MAX = 4 * 1024 * 1024,
};

struct http_request {
    struct str method;      /* "GET" also for HEAD. */
    struct str path, query; /* As they stand in the request; the latter without its question mark. */
    struct str body;
    /* Headers. Null: it was not sent. */
    struct str host, origin, fetch_site, authorization, content_type, accept_encoding, if_none_match;
    bool has_body; /* It announced one. */
    bool head;     /* HEAD: the response has no body. */
    bool keep;     /* The connection stays open afterwards. */
    bool is_old;   /* HTTP/1.0 */
};

/* Results of http_parser.feed() besides the status of a rejection. */
enum { HTTP_MORE_HEAD = 0, HTTP_MORE_BODY = 1, HTTP_CONTINUE = 100, HTTP_COMPLETE = 200 };

struct http_parser { /* Of one connection. */
    /*
     * Takes `*taken` bytes from the start of `data`; the rest must be given again. HTTP_CONTINUE is
     * HTTP_MORE_BODY from a client that waits to be asked. After HTTP_COMPLETE, `request` is valid until the
     * next call. After a rejection there is no next call.
     */
    int (*feed)(struct http_parser *parser, struct str data, size_t *taken, struct http_request *request);
    void (*release)(struct http_parser *parser); /* Frees the request. Only if it has `keep`. */
    void (*free)(struct http_parser *parser);    /* When the socket is closed. */
};

#endif
