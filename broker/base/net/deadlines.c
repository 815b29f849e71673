/*
 * deadlines.c - how long a connection may stay without getting anywhere; see conn.h.
 *
 * For each step in proving who he is a client has socket.connection.setup.timeout.ms, whatever else he says
 * meanwhile. A request that has begun must go on at a pace that any real line has. And whoever is silent has
 * connections.max.idle.ms.
 */
#include "broker/base/net/conn.h"

#include "broker/base/sasl/sasl.h"

enum { IDLE_MIN_MS = 100, FRAME_MS = 30000, FRAME_MOVED_MIN = 16 * 1024 };

bool conn_is_unproved(const struct conn *conn)
{
    return conn->sasl && !conn->sasl->known_once;
}

static void give_time(struct conn *conn, int64_t ms)
{
    conn->due_moved = conn->stream.moved;
    timer_set(conn->server->timers, &conn->deadline, env_now(conn->server->env) + ms);
}

static void on_deadline(struct timer *timer)
{
    struct conn *conn = container_of(timer, struct conn, deadline);
    struct server *server = conn->server;
    bool unproved = conn_is_unproved(conn);
    if (!unproved && !conn->stream.head_size)
        return;
    /* A TLS handshake has a timeout of its own. */
    bool is_kept_waiting =
        conn->waiting.next || conn->standing == CONN_WAITING || conn->stream.socket->handshaking;
    bool excused = unproved ? is_kept_waiting
                            : conn->was_paused || conn->stream.moved - conn->due_moved >= FRAME_MOVED_MIN;
    if (excused) {
        conn->was_paused = conn->stream.paused && !conn->line.next;
        give_time(conn, unproved ? server->limits.login_ms : FRAME_MS);
        return;
    }
    if (server_drops(server, unproved ? DROPPED_UNPROVED : DROPPED_SLOW))
        log_event(
            server->logger, LOG_WARN, "net",
            unproved
                ? "closing a connection: SASL authentication timed out (socket.connection.setup.timeout.ms)"
                : "closing a connection: timed out waiting for the rest of a request",
            "peer=%s", conn->peer);
    conn_close_for(conn, unproved ? "login timed out" : "incomplete request timed out");
}

void deadline_for_login(struct conn *conn)
{
    conn->deadline.fire = on_deadline;
    if (conn->stream.socket && conn_is_unproved(conn))
        give_time(conn, conn->server->limits.login_ms);
}

void deadline_met(struct conn *conn)
{
    if (!conn_is_unproved(conn))
        timer_cancel(conn->server->timers, &conn->deadline);
}

void deadline_for_frame(struct conn *conn)
{
    if (timer_is_set(&conn->deadline))
        return;
    conn->was_paused = false; /* Until conn_update_pause() knows better. */
    give_time(conn, FRAME_MS);
}

/*
 * A half-read frame does not count as use: that is how slow loris would stay for ever. Who waits for an
 * answer may stay, as long as he is heard. Otherwise nobody would notice that he has gone.
 */
static bool may_stay(const struct conn *conn, int64_t now)
{
    if (list_empty(&conn->requests))
        return conn->line.next != NULL;
    const struct request *oldest = (const struct request *)(const void *)conn->requests.next;
    return !conn->stream.paused || oldest->arrived_ms + conn->server->limits.idle_ms > now;
}

static void check_idle(struct timer *timer)
{
    struct server *server = container_of(timer, struct server, idle_timer);
    int64_t now = env_now(server->env), next = now + server->limits.idle_ms;
    list_each_safe(&server->conns, link) {
        struct conn *conn = (struct conn *)(void *)link;
        if (conn->used_ms + server->limits.idle_ms > now) {
            next = conn->used_ms + server->limits.idle_ms;
            break;
        }
        if (may_stay(conn, now)) {
            conn_note_use(conn);
        } else {
            server->dropped[DROPPED_IDLE]++;
            conn_close_for(conn, "idle (connections.max.idle.ms)");
        }
    }
    timer_set(server->timers, timer, next);
}

void deadlines_init(struct server *server)
{
    struct conn_limits *limits = &server->limits;
    limits->login_ms = span_of(limits->login_ms);
    if (limits->idle_ms < 0 || limits->idle_ms > FOR_EVER_MS)
        limits->idle_ms = FOR_EVER_MS;
    else if (limits->idle_ms < IDLE_MIN_MS) /* Or there would be nothing to do but look for the idle. */
        limits->idle_ms = IDLE_MIN_MS;
    server->idle_timer.fire = check_idle;
    check_idle(&server->idle_timer);
}
