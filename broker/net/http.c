/* http.c - connections that bring HTTP requests; see http.h. */
#include "broker/net/http.h"

#include <stdio.h>

enum { AT_ONCE = 256 * 1024 };

/* A page has all it needs in itself, and can talk to nobody but this very node. */
#define CONTENT_POLICY                                                                                     \
    "Content-Security-Policy: default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; " \
    "img-src data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'\r\n"

static const char *reason_of(int status)
{
    switch (status) {
    case 200: return "OK";
    case 400: return "Bad Request";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 413: return "Content Too Large";
    case 431: return "Request Header Fields Too Large";
    case 503: return "Service Unavailable";
    case 505: return "HTTP Version Not Supported";
    default: return "Error";
    }
}

static void close_conn(struct http_conn *conn)
{
    struct http *http = conn->http;
    if (!conn->socket)
        return;
    conn->socket->ops->close(conn->socket);
    conn->socket = NULL;
    timer_cancel(http->timers, &conn->timer);
    http->out_bytes -= conn->body_size;
    http->count--;
    list_unlink(&conn->link);
    list_push(&http->dead, &conn->link);
    if (conn->on_gone)
        conn->on_gone(conn);
    conn->on_gone = NULL;
}

static void free_answer(struct http_conn *conn)
{
    while (conn->out_count > 0)
        buf_free(&conn->out[--conn->out_count]);
    conn->out_first = 0;
    conn->out_sent = conn->body_size = 0;
}

void http_reap(struct http *http)
{
    list_each_safe(&http->dead, link) {
        struct http_conn *conn = (struct http_conn *)(void *)link;
        list_unlink(link);
        buf_free(&conn->in);
        free_answer(conn);
        mem_free(conn);
    }
}

void http_close_all(struct http *http)
{
    list_each_safe(&http->conns, link)
        close_conn((struct http_conn *)(void *)link);
    http_reap(http);
}

static void on_too_late(struct timer *timer)
{
    close_conn(container_of(timer, struct http_conn, timer));
}

static void give_time(struct http_conn *conn, int64_t ms)
{
    timer_set(conn->http->timers, &conn->timer, env_now(conn->http->env) + ms);
}

/* ---- answers ---- */

void http_reply_parts(struct http_conn *conn, int status, const char *type, struct buf *parts, int count)
{
    verify(conn->busy && conn->out_count == 0 && count < HTTP_PARTS_MAX);
    size_t size = 0;
    conn->on_gone = NULL;
    for (int i = 0; i < count; i++)
        size += parts[i].size;
    if (conn->socket) {
        buf_printf(&conn->out[conn->out_count++],
                   "HTTP/1.1 %d %s\r\nContent-Type: %s\r\nContent-Length: %zu\r\nCache-Control: no-store\r\n"
                   "X-Content-Type-Options: nosniff\r\n" CONTENT_POLICY "%s%s\r\n",
                   status, reason_of(status), type, size, status == 405 ? "Allow: GET, HEAD\r\n" : "",
                   conn->keep ? "" : "Connection: close\r\n");
        give_time(conn, HTTP_TAKE_MS);
        conn->socket->ops->want(conn->socket, SOCKET_WRITE);
    }
    for (int i = 0; i < count; i++) {
        if (conn->socket && !conn->head_only && parts[i].size) {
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

static void refuse(struct http_conn *conn, int status)
{
    struct buf body = {0};
    buf_printf(&body, "%s\n", reason_of(status));
    conn->keep = false;
    http_reply(conn, status, "text/plain", &body);
}

bool http_puts_off(struct http_conn *conn)
{
    if (conn->http->out_bytes <= HTTP_OUT_MAX)
        return false;
    refuse(conn, 503);
    return true;
}

/* Takes up the next request, if all of its head is there. */
static void take_request(struct http_conn *conn)
{
    struct http_request request;
    size_t taken = 0;
    int status = http_parse((struct str){(char *)conn->in.data, (int32_t)conn->in.size}, &request, &taken);
    if (status == 0 && conn->in.size >= HTTP_HEAD_MAX)
        status = 431;
    conn->busy = status != 0;
    if (!conn->busy) {
        conn->socket->ops->want(conn->socket, SOCKET_READ);
        return;
    }
    timer_cancel(conn->http->timers, &conn->timer); /* The time is ours now. */
    conn->socket->ops->want(conn->socket, 0);
    conn->head_only = request.head;
    conn->keep = request.keep;
    if (status != 200)
        refuse(conn, status);
    else
        conn->http->on_request(conn, &request);
    memmove(conn->in.data, conn->in.data + taken, conn->in.size - taken);
    conn->in.size -= taken;
}

/* The whole answer has been taken. */
static void take_next(struct http_conn *conn)
{
    conn->http->out_bytes -= conn->body_size;
    free_answer(conn);
    conn->busy = false;
    if (!conn->keep) {
        close_conn(conn);
        return;
    }
    list_unlink(&conn->link);
    list_push(&conn->http->conns, &conn->link);
    give_time(conn, conn->in.size ? HTTP_HEAD_MS : HTTP_IDLE_MS);
    take_request(conn);
}

/* Not more than a piece at once: copying megabytes takes as long as serving many clients. */
static void send_more(struct http_conn *conn)
{
    struct iovec parts[HTTP_PARTS_MAX];
    size_t room = AT_ONCE, skip = conn->out_sent;
    int count = 0;
    if (conn->out_first == conn->out_count) { /* TLS may have held some back: now that has left, too. */
        take_next(conn);
        return;
    }
    for (int i = conn->out_first; i < conn->out_count && room > 0; i++, skip = 0) {
        size_t left = conn->out[i].size - skip, size = left < room ? left : room;
        parts[count++] = (struct iovec){conn->out[i].data + skip, size};
        room -= size;
    }
    int64_t sent = conn->socket->ops->write(conn->socket, parts, count);
    if (sent == SOCKET_BROKEN) {
        close_conn(conn);
        return;
    }
    if (sent > 0)
        conn->out_sent += (size_t)sent;
    while (conn->out_first < conn->out_count && conn->out_sent >= conn->out[conn->out_first].size) {
        conn->out_sent -= conn->out[conn->out_first].size;
        buf_free(&conn->out[conn->out_first++]);
    }
}

static void read_more(struct http_conn *conn)
{
    bool begins = conn->in.size == 0;
    buf_reserve(&conn->in, HTTP_HEAD_MAX - conn->in.size);
    int64_t count =
        conn->socket->ops->read(conn->socket, conn->in.data + conn->in.size, HTTP_HEAD_MAX - conn->in.size);
    if (count == SOCKET_AGAIN)
        return;
    if (count <= 0) {
        close_conn(conn);
        return;
    }
    conn->in.size += (size_t)count;
    if (begins)
        give_time(conn, HTTP_HEAD_MS);
    take_request(conn);
}

static void on_ready(struct socket *socket, int events)
{
    struct http_conn *conn = socket->owner;
    if (conn->busy && conn->out_count && (events & SOCKET_WRITE))
        send_more(conn);
    else if (!conn->busy && (events & SOCKET_READ))
        read_more(conn);
}

/* ---- arrivals ---- */

void http_init(struct http *http, struct env *env, struct timers *timers)
{
    http->env = env;
    http->timers = timers;
    list_init(&http->conns);
    list_init(&http->dead);
}

/* Or those who do not take their answers would keep out whoever asks if the node lives. */
static void make_room(struct http *http)
{
    struct http_conn *slow = NULL;
    list_each(&http->conns, link) {
        struct http_conn *conn = (struct http_conn *)(void *)link;
        if (!conn->busy) {
            close_conn(conn);
            return;
        }
        slow = !slow && conn->out_count ? conn : slow;
    }
    if (slow)
        close_conn(slow);
}

void http_accept(struct http *http, struct socket *socket)
{
    if (http->count == HTTP_CONNS_MAX)
        make_room(http);
    if (http->count == HTTP_CONNS_MAX) {
        socket->ops->close(socket);
        return;
    }
    struct http_conn *conn = mem_zalloc(sizeof *conn);
    conn->http = http;
    conn->socket = socket;
    conn->timer.fire = on_too_late;
    socket->owner = conn;
    socket->ready = on_ready;
    http->count++;
    list_push(&http->conns, &conn->link);
    give_time(conn, HTTP_HEAD_MS);
    socket->ops->want(socket, SOCKET_READ);
}
