/* http_reply.c - the responses of the HTTP server; see http.h. */
#include "broker/base/net/http.h"

#define ALWAYS "X-Content-Type-Options: nosniff\r\nX-Frame-Options: DENY\r\nReferrer-Policy: same-origin\r\n"
#define NO_PAGE                                                                          \
    "Cache-Control: no-store\r\n"                                                        \
    "Content-Security-Policy: default-src 'none'; base-uri 'none'; form-action 'none'; " \
    "frame-ancestors 'none'\r\n"

static const char *reason_of(int status)
{
    switch (status) {
    case 200: return "OK";
    case 201: return "Created";
    case 202: return "Accepted";
    case 204: return "No Content";
    case 304: return "Not Modified";
    case 400: return "Bad Request";
    case 401: return "Unauthorized";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 409: return "Conflict";
    case 413: return "Content Too Large";
    case 415: return "Unsupported Media Type";
    case 417: return "Expectation Failed";
    case 422: return "Unprocessable Content";
    case 429: return "Too Many Requests";
    case 431: return "Request Header Fields Too Large";
    case 500: return "Internal Server Error";
    case 503: return "Service Unavailable";
    case 504: return "Gateway Timeout";
    case 505: return "HTTP Version Not Supported";
    default: return "Error";
    }
}

void http_add_header(struct http_conn *conn, const char *name, struct str value)
{
    for (int32_t i = 0; i < value.size; i++)
        verify(value.data[i] != '\r' && value.data[i] != '\n');
    buf_printf(&conn->headers, "%s: %.*s\r\n", name, STR_ARG(value));
}

/* `type` NULL: the status allows no body. */
static void put_head(struct http_conn *conn, int status, const char *type)
{
    verify(conn->busy && conn->out_count == 0);
    struct buf *head = &conn->out[conn->out_count++];
    buf_printf(head, "HTTP/1.1 %d %s\r\n", status, reason_of(status));
    if (type)
        buf_printf(head, "Content-Type: %s\r\n", type);
    buf_put(head, conn->headers.data, conn->headers.size);
    buf_printf(head, ALWAYS "%s%s\r\n", conn->is_page ? "" : NO_PAGE,
               !conn->request.keep    ? "Connection: close\r\n"
               : conn->request.is_old ? "Connection: keep-alive\r\n"
                                      : "");
}

void http_reply_parts(struct http_conn *conn, int status, const char *type, struct buf *parts, int count)
{
    verify(conn->busy && conn->out_count == 0 && count < HTTP_PARTS_MAX);
    bool has_body = status != 204 && status != 304;
    size_t size = 0;
    conn->on_gone = NULL;
    conn->watches = false;
    conn->call = HTTP_CALL_NONE;
    for (int i = 0; i < count; i++)
        size += parts[i].size;
    if (conn->socket) {
        if (has_body)
            buf_printf(&conn->headers, "Content-Length: %zu\r\n", size);
        put_head(conn, status, has_body ? type : NULL);
        http_set_deadline(conn, HTTP_TAKE_MS);
        http_update_events(conn);
    }
    for (int i = 0; i < count; i++) {
        if (conn->socket && has_body && !conn->request.head && parts[i].size) {
            conn->out[conn->out_count++] = parts[i];
            parts[i] = (struct buf){0};
        }
        buf_free(&parts[i]);
    }
    if (conn->out_count > 1) {
        conn->body_size = size;
        conn->http->out_bytes += size;
    }
}

void http_reply(struct http_conn *conn, int status, const char *type, struct buf *body)
{
    http_reply_parts(conn, status, type, body, 1);
}

void http_reject(struct http_conn *conn, int status)
{
    conn->request.keep = false;
    if (conn->http->reject) {
        conn->http->reject(conn, status, reason_of(status));
        return;
    }

    struct buf body = {0};
    buf_printf(&body, "%s\n", reason_of(status));
    if (status == 431)
        buf_printf(&body, "Authorization may have %d bytes, and the URL and all other headers %d together.\n",
                   HTTP_AUTHORIZATION_MAX, HTTP_HEAD_MAX);
    if (status == 405)
        http_add_header(conn, "Allow", STR("GET, HEAD"));
    http_reply(conn, status, "text/plain", &body);
}

bool http_has_backlog(const struct http *http)
{
    size_t size = 0;
    list_each(&http->conns, link) {
        const struct http_conn *conn = container_of(link, struct http_conn, link);
        size += conn->streams ? 0 : conn->body_size;
    }
    return size > HTTP_OUT_MAX;
}

bool http_puts_off(struct http_conn *conn)
{
    if (!http_has_backlog(conn->http))
        return false;
    http_reject(conn, 503);
    return true;
}

/* ---- streams: all of their unsent bytes are in out[0] ---- */

size_t http_unsent(const struct http_conn *conn)
{
    size_t size = 0;
    for (int i = conn->out_first; i < conn->out_count; i++)
        size += conn->out[i].size;
    return size - conn->out_sent;
}

/* Drops what is sent, unless that would move more bytes than it frees. */
static struct buf *stream_buffer(struct http_conn *conn)
{
    struct buf *out = &conn->out[0];
    if (conn->out_sent > out->size / 2) {
        memmove(out->data, out->data + conn->out_sent, out->size - conn->out_sent);
        out->size -= conn->out_sent;
        conn->out_sent = 0;
    }
    if (!timer_is_set(&conn->timer))
        http_set_deadline(conn, HTTP_TAKE_MS);
    conn->out_first = 0;
    conn->out_count = 1;
    return out;
}

static void account_stream(struct http_conn *conn)
{
    conn->http->out_bytes += conn->out[0].size - conn->body_size;
    conn->body_size = conn->out[0].size;
    http_update_events(conn);
}

static void begin_stream(struct http_conn *conn, const char *type)
{
    conn->is_chunked = !conn->request.is_old && !conn->request.head;
    conn->request.keep &= conn->is_chunked;
    if (conn->is_chunked)
        http_add_header(conn, "Transfer-Encoding", STR("chunked"));
    http_add_header(conn, "X-Accel-Buffering", STR("no")); /* Or nginx waits until its buffer is full. */
    put_head(conn, 200, type);
    conn->streams = true;
}

void http_stream(struct http_conn *conn, const char *type, struct buf *part)
{
    verify(conn->socket);
    if (!conn->streams)
        begin_stream(conn, type);
    size_t unsent = http_unsent(conn);
    conn->aborted |=
        unsent > HTTP_STREAM_MAX || (unsent > HTTP_SMALL && conn->http->out_bytes > HTTP_OUT_MAX);
    struct buf *out = stream_buffer(conn);
    if (part->size && !conn->request.head && !conn->aborted) {
        if (conn->is_chunked)
            buf_printf(out, "%zx\r\n", part->size);
        buf_put(out, part->data, part->size);
        if (conn->is_chunked)
            buf_printf(out, "\r\n");
    }
    buf_free(part);
    account_stream(conn);
    if (conn->aborted)
        http_set_deadline(conn, 0);
}

void http_stream_end(struct http_conn *conn)
{
    verify(conn->socket && conn->streams);
    struct buf *out = stream_buffer(conn);
    if (conn->is_chunked && !conn->aborted)
        buf_printf(out, "0\r\n\r\n");
    conn->request.keep &= !conn->aborted;
    conn->streams = conn->watches = false;
    conn->call = HTTP_CALL_NONE;
    conn->on_gone = NULL;
    account_stream(conn);
}

void http_watch(struct http_conn *conn, bool on)
{
    verify(conn->busy);
    conn->watches = on;
    if (conn->socket)
        http_update_events(conn);
}
