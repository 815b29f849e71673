/* rest_bridge.c - an HTTP connection as the client of a call of rest.h; see access.h. */
#include "broker/front/http/access.h"
#include "broker/front/http/call_limits.h"
#include "broker/front/http/login.h"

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

static bool is_still_admitted(const struct bridge *bridge)
{
    struct admin *admin = bridge->conn->http->owner;
    access_refresh(admin);
    return bridge->has_session ? access_admits_session(bridge->conn, &bridge->session)
                               : !access_requires_login(admin);
}

/* A change gets its response in any case: it has been made, and may itself have ended the session. */
static void reply(struct rest_client *client, int status, const char *type, struct buf *body)
{
    struct http_conn *conn = conn_of(client);
    const struct bridge *bridge = container_of(client, struct bridge, client);
    if (str_is(conn->request.method, "GET") && !is_still_admitted(bridge)) {
        login_reject(conn, bridge->has_session ? LOGIN_FAILED : LOGIN_NONE);
        buf_free(body);
        mem_free(client);
        return;
    }

    if (status == 405)
        http_add_header(conn, "Allow", str_of(client->allow));
    mem_free(client);
    if (body->size > HTTP_SMALL && http_has_backlog(conn->http)) {
        buf_free(body);
        access_fail(conn, 503, "TOO_MANY_REQUESTS", "too many responses wait to be read; try again");
        return;
    }
    http_reply(conn, status, type, body);
}

static void stream(struct rest_client *client, const char *type, struct buf *part)
{
    const struct bridge *bridge = container_of(client, struct bridge, client);
    if (!is_still_admitted(bridge))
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

static enum http_call kind_of(const struct admin *admin, const struct http_request *request)
{
    struct str params[REST_PARAMS_MAX];
    const struct rest_route *route =
        rest_find_route(admin->routes, request->method, request->path, params, NULL);
    return route && strcmp(route->path, REST_TAIL_PATH) == 0 ? HTTP_CALL_STREAM : HTTP_CALL_SINGLE;
}

void rest_bridge_dispatch(struct http_conn *conn, const struct session *session)
{
    struct admin *admin = conn->http->owner;
    const struct http_request *request = &conn->request;
    if (!call_limits_admit(conn, kind_of(admin, request)))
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
                                         .host = str_of(conn->peer),
                                         .groups = conn->groups});
}
