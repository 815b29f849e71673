/* http.c - connections that bring HTTP requests; see http.h. */
#include "broker/base/net/http.h"

#include <stdio.h>

enum { AT_ONCE = 256 * 1024, WHOLE_HEAD_MAX = HTTP_HEAD_MAX + HTTP_AUTHORIZATION_MAX };

static void close_conn(struct http_conn *conn)
{
    struct http *http = conn->http;
    if (!conn->socket)
        return;
    conn->socket->ops->close(conn->socket);
    conn->socket = NULL;
    timer_cancel(http->timers, &conn->timer);
    http->out_bytes -= conn->body_size;
    http->in_bytes -= conn->in_size;
    http->count--;
    http->long_heads -= conn->has_long_head;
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
    buf_free(&conn->headers);
    buf_free(&conn->user);
    user_groups_free(&conn->groups);
    conn->is_page = false;
    conn->out_first = 0;
    conn->out_sent = conn->body_size = 0;
}

void http_reap(struct http *http)
{
    list_each_safe(&http->dead, link) {
        struct http_conn *conn = (struct http_conn *)(void *)link;
        list_unlink(link);
        conn->parser->free(conn->parser);
        buf_free(&conn->certificate_user);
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

void http_set_deadline(struct http_conn *conn, int64_t ms)
{
    timer_set(conn->http->timers, &conn->timer, env_now(conn->http->env) + ms);
}

static bool reads(const struct http_conn *conn)
{
    return !conn->busy || (conn->lingers && conn->out_count == 0) ||
           (conn->watches && conn->in.size < HTTP_HEAD_MAX);
}

void http_update_events(struct http_conn *conn)
{
    conn->socket->ops->want(conn->socket,
                            (reads(conn) ? SOCKET_READ : 0) | (conn->out_count ? SOCKET_WRITE : 0));
}

/* ---- requests ---- */

struct str http_value(const struct http_request *request, const char *name)
{
    size_t size = strlen(name);
    for (int32_t at = 0, end = 0; at < request->query.size; at = ++end) {
        const char *item = request->query.data + at;
        while (end < request->query.size && request->query.data[end] != '&')
            end++;
        int32_t rest = end - at - (int32_t)size;
        if (rest >= 0 && memcmp(item, name, size) == 0 && (rest == 0 || item[size] == '='))
            return rest == 0 ? STR("") : (struct str){item + size + 1, rest - 1};
    }
    return STR_NULL;
}

/* The buffers of thousands of connections must not all grow to WHOLE_HEAD_MAX. false: this one may not. */
static bool admit_long_head(struct http_conn *conn)
{
    if (!conn->has_long_head && conn->http->long_heads < HTTP_LONG_HEADS_MAX) {
        conn->has_long_head = true;
        conn->http->long_heads++;
    }
    return conn->has_long_head;
}

static void release_long_head(struct http_conn *conn)
{
    if (!conn->has_long_head || conn->in.size >= HTTP_HEAD_MAX)
        return;

    struct buf rest = {0};
    buf_put(&rest, conn->in.data, conn->in.size);
    buf_free(&conn->in);
    conn->in = rest;

    conn->has_long_head = false;
    conn->http->long_heads--;
}

static int parse(struct http_conn *conn)
{
    struct http *http = conn->http;
    size_t taken = 0;
    int status = conn->parser->feed(conn->parser, (struct str){(char *)conn->in.data, (int32_t)conn->in.size},
                                    &taken, &conn->request);
    if (taken) {
        memmove(conn->in.data, conn->in.data + taken, conn->in.size - taken);
        conn->in.size -= taken;
        if (conn->in_size == 0)
            http_set_deadline(conn, HTTP_BODY_MS);
    }
    conn->in_size += taken;
    http->in_bytes += taken;
    if (status == HTTP_MORE_HEAD && conn->in.size >= WHOLE_HEAD_MAX)
        return 431;
    if (status == HTTP_MORE_HEAD && conn->in.size >= HTTP_HEAD_MAX && !admit_long_head(conn))
        return 503;
    return status < HTTP_COMPLETE && conn->in_size > HTTP_SMALL && http->in_bytes > HTTP_IN_MAX ? 503
                                                                                                : status;
}

/* All earlier responses are sent, so the socket normally has room. If it has none, the client stops waiting.
 */
static void ask_for_body(struct http_conn *conn)
{
    char line[] = "HTTP/1.1 100 Continue\r\n\r\n";
    int64_t sent = conn->socket->ops->write(conn->socket, &(struct iovec){line, sizeof line - 1}, 1);
    if (sent != SOCKET_AGAIN && sent != (int64_t)sizeof line - 1)
        close_conn(conn);
}

/* Takes up the next request, if all of it is there. */
static void take_request(struct http_conn *conn)
{
    int status = parse(conn);
    conn->busy = status >= HTTP_COMPLETE;
    http_update_events(conn);
    if (status == HTTP_CONTINUE)
        ask_for_body(conn);
    if (!conn->busy)
        return;
    timer_cancel(conn->http->timers, &conn->timer); /* The time is ours now. */
    if (status == HTTP_COMPLETE) {
        conn->http->on_request(conn, &conn->request);
        return;
    }
    /* Closing with unread data resets the connection, and a client that still sends would miss the status. */
    conn->lingers = status == 413 || status == 431 || status == 503;
    conn->request = (struct http_request){0};
    http_reject(conn, status);
}

/* The whole response has been sent. */
static void take_next(struct http_conn *conn)
{
    conn->http->out_bytes -= conn->body_size;
    free_answer(conn);
    if (conn->lingers) {
        http_set_deadline(conn, HTTP_LINGER_MS);
        http_update_events(conn);
        return;
    }
    if (!conn->request.keep) {
        close_conn(conn);
        return;
    }
    conn->busy = false;
    conn->parser->release(conn->parser);
    release_long_head(conn);
    conn->http->in_bytes -= conn->in_size;
    conn->in_size = 0;
    list_unlink(&conn->link);
    list_push(&conn->http->conns, &conn->link);
    http_set_deadline(conn, conn->in.size ? HTTP_HEAD_MS : HTTP_IDLE_MS);
    take_request(conn);
}

/* All of a stream so far has been sent. */
static void pause_stream(struct http_conn *conn)
{
    conn->http->out_bytes -= conn->body_size;
    conn->body_size = 0;
    conn->out_count = conn->out_first = 0;
    timer_cancel(conn->http->timers, &conn->timer);
    if (conn->request.head || conn->aborted)
        close_conn(conn);
    else
        http_update_events(conn);
}

/* Not more than a piece at once: copying megabytes takes as long as serving many clients. */
static void send_more(struct http_conn *conn)
{
    struct iovec parts[HTTP_PARTS_MAX];
    size_t room = AT_ONCE, skip = conn->out_sent;
    int count = 0;
    if (conn->out_first == conn->out_count) { /* TLS may have held some back: now that has left, too. */
        if (conn->streams)
            pause_stream(conn);
        else
            take_next(conn);
        return;
    }
    for (int i = conn->out_first; i < conn->out_count && room > 0; i++, skip = 0) {
        size_t left = conn->out[i].size - skip, size = left < room ? left : room;
        if (size > 0)
            parts[count++] = (struct iovec){conn->out[i].data + skip, size};
        room -= size;
    }
    int64_t sent = count ? conn->socket->ops->write(conn->socket, parts, count) : 0;
    if (sent == SOCKET_BROKEN) {
        close_conn(conn);
        return;
    }
    if (sent > 0)
        conn->out_sent += (size_t)sent;
    if (sent > 0 && conn->streams && !conn->aborted)
        http_set_deadline(conn, HTTP_TAKE_MS);
    while (conn->out_first < conn->out_count && conn->out_sent >= conn->out[conn->out_first].size) {
        conn->out_sent -= conn->out[conn->out_first].size;
        buf_free(&conn->out[conn->out_first++]);
    }
}

static void read_more(struct http_conn *conn)
{
    if (conn->lingers)
        conn->in.size = 0;
    bool begins = conn->in.size == 0 && conn->in_size == 0;
    size_t room = (conn->in.size < HTTP_HEAD_MAX ? HTTP_HEAD_MAX : WHOLE_HEAD_MAX) - conn->in.size;
    buf_reserve(&conn->in, room);
    int64_t count = conn->socket->ops->read(conn->socket, conn->in.data + conn->in.size, room);
    if (count == SOCKET_AGAIN)
        return;
    if (count <= 0) {
        close_conn(conn);
        return;
    }
    conn->in.size += (size_t)count;
    if (conn->busy) {
        http_update_events(conn);
        return;
    }
    if (begins)
        http_set_deadline(conn, HTTP_HEAD_MS);
    take_request(conn);
}

static void on_ready(struct socket *socket, int events)
{
    struct http_conn *conn = socket->owner;
    if (conn->out_count && (events & SOCKET_WRITE))
        send_more(conn);
    else if (reads(conn) && (events & SOCKET_READ))
        read_more(conn);
}

/* ---- arrivals ---- */

void http_init(struct http *http, struct env *env, struct timers *timers)
{
    http->env = env;
    http->timers = timers;
    http->conns_max = HTTP_CONNS_MAX;
    list_init(&http->conns);
    list_init(&http->dead);
}

static bool is_full(const struct http *http)
{
    if (http->count < http->conns_max)
        return false;

    int count = 0;
    list_each(&http->conns, link)
        count += container_of(link, struct http_conn, link)->call == HTTP_CALL_NONE;
    return count >= http->conns_max;
}

/* Or those who do not read their responses would keep out the probes. false: none can be closed. */
static bool make_room(struct http *http)
{
    struct http_conn *slow = NULL;
    list_each(&http->conns, link) {
        struct http_conn *conn = (struct http_conn *)(void *)link;
        if (!conn->busy || conn->lingers) {
            close_conn(conn);
            return true;
        }
        slow = !slow && conn->out_count && conn->call == HTTP_CALL_NONE ? conn : slow;
    }
    if (slow)
        close_conn(slow);
    return slow != NULL;
}

void http_accept(struct http *http, struct socket *socket, struct http_parser *parser, const char *peer)
{
    while (is_full(http)) {
        if (make_room(http))
            continue;
        socket->ops->close(socket);
        parser->free(parser);
        return;
    }
    struct http_conn *conn = mem_zalloc(sizeof *conn);
    conn->http = http;
    conn->socket = socket;
    conn->parser = parser;
    conn->timer.fire = on_too_late;
    snprintf(conn->peer, sizeof conn->peer, "%s", peer);
    socket->owner = conn;
    socket->ready = on_ready;
    http->count++;
    list_push(&http->conns, &conn->link);
    http_set_deadline(conn, HTTP_HEAD_MS);
    socket->ops->want(socket, SOCKET_READ);
}

void http_check(const struct http *http)
{
    size_t in_bytes = 0, out_bytes = 0;
    int count = 0, long_heads = 0;
    list_each(&http->conns, link) {
        const struct http_conn *conn = container_of(link, struct http_conn, link);
        /* It has a deadline, unless the node owes it something. */
        verify(timer_is_set(&conn->timer) || (conn->busy && conn->on_gone));
        verify(implies(conn->call != HTTP_CALL_NONE, conn->busy && conn->on_gone));
        in_bytes += conn->in_size;
        out_bytes += conn->body_size;
        long_heads += conn->has_long_head;
        count++;
    }
    verify(count == http->count);
    verify(long_heads == http->long_heads);
    verify(in_bytes == http->in_bytes && out_bytes == http->out_bytes);
}
