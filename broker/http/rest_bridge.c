/* rest_bridge.c - an HTTP connection as the client of a call of rest.h; see access.h. */
#include "broker/http/access.h"

struct bridge {
    struct rest_client client;
    struct http_conn *conn;
};

static struct http_conn *conn_of(const struct rest_client *client)
{
    return ((const struct bridge *)(const void *)client)->conn;
}

static void reply(struct rest_client *client, int status, const char *type, struct buf *body)
{
    struct http_conn *conn = conn_of(client);
    if (status == 405)
        http_add_header(conn, "Allow", str_of(client->allow));
    mem_free(client);
    if (body->size > HTTP_SMALL && conn->http->out_bytes > HTTP_OUT_MAX) {
        buf_free(body);
        access_fail(conn, 503, "TOO_MANY_REQUESTS", "too many responses wait to be read; try again");
        return;
    }
    http_reply(conn, status, type, body);
}

static void stream(struct rest_client *client, const char *type, struct buf *part)
{
    http_stream(conn_of(client), type, part);
}

static size_t unsent(const struct rest_client *client)
{
    return http_unsent(conn_of(client));
}

static void end(struct rest_client *client)
{
    http_stream_end(conn_of(client));
    mem_free(client);
}

static void on_gone(struct http_conn *conn)
{
    rest_client_gone(conn->work);
    mem_free(conn->work);
}

/* A connection that waits for the node is not closed for a new one, so some must stay free for the probes. */
bool access_is_busy(struct http_conn *conn)
{
    int waiting = 0;
    list_each(&conn->http->conns, link)
        waiting += container_of(link, struct http_conn, link)->watches;
    if (waiting < HTTP_CALLS_MAX)
        return false;
    http_add_header(conn, "Retry-After", STR("1"));
    access_fail(conn, 429, "TOO_MANY_REQUESTS",
                "this node has too many HTTP requests in progress; try again");
    return true;
}

void rest_bridge_dispatch(struct http_conn *conn)
{
    struct admin *admin = conn->http->owner;
    const struct http_request *request = &conn->request;
    if (access_is_busy(conn))
        return;
    struct bridge *bridge = mem_alloc(sizeof *bridge);
    *bridge = (struct bridge){{.reply = reply, .stream = stream, .unsent = unsent, .end = end}, conn};
    conn->work = bridge;
    conn->on_gone = on_gone;
    http_watch(conn);
    rest_dispatch(&admin->rest, &bridge->client,
                  &(struct rest_request){.method = request->method,
                                         .path = request->path,
                                         .query = request->query,
                                         .body = request->body,
                                         .user = {(const char *)conn->user.data, (int32_t)conn->user.size},
                                         .host = str_of(conn->peer)});
}
