/* accept.c - how the control loop admits a new connection; see conn.h. */
#include "broker/base/net/migration.h"

bool server_lets_in(struct server *server, int listener)
{
    if (server->broker_conns.uncounted_count) /* They came first. */
        broker_conns_settle(server);

    int64_t now = env_now(server->env), wait_ms = admission_wait_ms(&server->admission, listener, now);
    if (wait_ms == INT64_MAX && broker_conns_have_room(server, listener))
        wait_ms = admission_rate_wait_ms(&server->admission, listener, now);
    if (wait_ms > 0 && wait_ms < INT64_MAX)
        timer_set(server->timers, &server->admission_timer, now + wait_ms);
    return wait_ms == 0;
}

void server_make_room(struct server *server)
{
    for (struct conn *conn;
         admission_is_crowded(&server->admission) && (conn = server_idlest_client(server));)
        conn_close_for(conn, "too many connections");
}

static void begin_visit(struct conn *newcomer)
{
    struct server *server = newcomer->server;
    struct list *visitors = &server->visitors[newcomer->listener];
    list_push(visitors, &newcomer->visit);
    while (admission_overflows(&server->admission, newcomer->listener)) {
        struct conn *conn = container_of(visitors->next, struct conn, visit);
        if (server_drops(server, DROPPED_CROWD))
            log_event(server->logger, LOG_WARN, "net",
                      "closing the oldest connection: too many connections on the controller listener",
                      "peer=%s", conn->peer);
        conn_close_for(conn, "too many connections");
    }
}

void conn_end_visit(struct conn *conn)
{
    if (conn->visit.next)
        admission_leave(&conn->server->admission, conn->listener, str_of(conn->peer));
    list_unlink(&conn->visit);
}

void server_log_crowded_address(struct server *server, const char *peer)
{
    if (server_drops(server, DROPPED_CROWD))
        log_event(server->logger, LOG_WARN, "net",
                  "rejected a connection: too many connections from this address (max.connections.per.ip)",
                  "peer=%s", peer);
}

void server_accept(struct server *server, struct socket *socket, int listener, bool controller,
                   const char *peer, const char *local)
{
    int64_t now = env_now(server->env);
    bool is_pending = broker_conns_want(server, listener, peer);
    if (is_pending) {
        admission_take_rate(&server->admission, listener, now);
    } else if (!admission_enter(&server->admission, listener, str_of(peer), now)) {
        socket->ops->close(socket);
        server_log_crowded_address(server, peer);
        return;
    }

    struct conn *conn = mem_zalloc(sizeof *conn);
    conn->server = server;
    conn->number = ++server->accepted;
    conn->listener = listener;
    conn->controller = controller;
    turns_welcome(conn);
    conn->broker_id = -1;
    conn->used_ms = now;
    conn->port = socket->port;
    conn->peer = mem_copy_text(peer, strlen(peer));
    conn->local = mem_copy_text(local, strlen(local));
    activity_begin(&conn->activity, now);
    roll_add(&server->roll, conn);
    list_init(&conn->requests);
    list_push(&server->conns, &conn->link);
    server->open_conns[listener]++;
    conn_open(conn, socket);

    if (is_pending)
        broker_conns_add_pending(conn);
    if (controller)
        begin_visit(conn);
    if (server->on_open)
        server->on_open(conn);
    deadline_for_login(conn);
    server_make_room(server);
    if (conn->stream.socket && socket->handshaking && !controller && !is_pending && !conn->closing)
        conn_hand_over(conn);
}
