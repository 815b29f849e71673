/* identity.c - as whom a connection or a request counts; see conn.h. */
#include "broker/base/net/conn.h"

struct str conn_user(const struct conn *conn)
{
    if (conn && conn->acts_as)
        return str_of(conn->acts_as);
    return conn && conn->user ? str_of(conn->user) : STR("ANONYMOUS");
}

struct str request_user(const struct request *request)
{
    return request->envelope ? request->envelope->user : conn_user(request->conn);
}

struct str conn_host(const struct conn *conn)
{
    return conn ? str_of(conn->acts_from ? conn->acts_from : conn->peer) : STR("");
}

struct str request_host(const struct request *request)
{
    return request->envelope ? request->envelope->host : conn_host(request->conn);
}

struct str request_via(const struct request *request)
{
    if (request->envelope)
        return request->envelope->via;
    return request->conn ? str_of(request->conn->acts_via) : STR_NULL;
}

struct user_groups request_groups(const struct request *request)
{
    if (request->envelope)
        return request->envelope->groups;
    return request->conn ? request->conn->groups : (struct user_groups){0};
}

void conn_set_user(struct conn *conn, struct str name)
{
    char *user = mem_copy_text(name.data, (size_t)name.size);
    mem_free(conn->user);
    conn->user = user;
    log_event(conn->server->logger, LOG_DEBUG, "net", "client successfully authenticated",
              "peer=%s user=\"%s\"", conn->peer, user);
}
