/* rest_bridge.c - an HTTP connection as the client of a call of rest.h; see access.h. */
#include "broker/http/access.h"
#include "broker/http/session.h"

struct bridge {
    struct rest_client client;
    struct http_conn *conn;
    bool has_session;
    struct session session;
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
    const struct bridge *bridge = container_of(client, struct bridge, client);
    if (bridge->has_session && !session_is_current(&bridge->session, bridge->conn->http->owner))
        bridge->conn->aborted = true;
    http_stream(bridge->conn, type, part);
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

void rest_bridge_dispatch(struct http_conn *conn, const struct session *session)
{
    struct admin *admin = conn->http->owner;
    const struct http_request *request = &conn->request;
    if (access_is_busy(conn))
        return;
    struct bridge *bridge = mem_alloc(sizeof *bridge);
    bridge->client = (struct rest_client){.reply = reply, .stream = stream, .unsent = unsent, .end = end};
    bridge->conn = conn;
    bridge->has_session = session != NULL;
    if (session)
        bridge->session = *session;
    conn->work = bridge;
    conn->on_gone = on_gone;
    http_watch(conn, true);
    rest_dispatch(&admin->rest, &bridge->client,
                  &(struct rest_request){.method = request->method,
                                         .path = request->path,
                                         .query = request->query,
                                         .body = request->body,
                                         .user = {(const char *)conn->user.data, (int32_t)conn->user.size},
                                         .host = str_of(conn->peer)});
}
