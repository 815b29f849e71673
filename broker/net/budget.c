/* budget.c - see budget.h. */
#include "broker/net/conn.h"

enum { LOOK_MS = 2000, MOVED_MIN = 16 * 1024, MODEST = 64 * 1024 };

static void look_around(struct timer *timer);

void budget_init(struct server *server)
{
    server->budget.most = BUDGET_NONE;
    server->budget.timer.fire = look_around;
    list_init(&server->budget.waiting);
}

void budget_count(struct conn *conn)
{
    const struct stream *stream = &conn->stream;
    size_t bytes = conn->in_flight_bytes + conn->ready_bytes + stream->out_memory +
                   stream_rest_bytes(stream) + stream_partial_bytes(stream);
    conn->server->budget.used += (int64_t)bytes - (int64_t)conn->counted_bytes;
    conn->counted_bytes = bytes;
}

void budget_watch(struct server *server)
{
    struct budget *budget = &server->budget;
    if (timer_is_set(&budget->timer))
        return;
    budget->looked = false;
    timer_set(server->timers, &budget->timer, env_now(server->env));
}

bool budget_refuses(struct conn *conn)
{
    struct server *server = conn->server;
    struct budget *budget = &server->budget;
    /* A new request is mostly small, and comes in one piece: for those there is a little more. */
    int64_t most = conn->stream.partial ? budget->most : budget->most + budget->most / 4;
    if (budget->used < most || conn == budget->favoured || conn_is_free(conn))
        return false;
    list_unlink(&conn->waiting);
    list_push(&budget->waiting, &conn->waiting);
    budget_watch(server);
    return true;
}

/* It has a request in memory that was not read to its end, or not looked at since a pause. */
static bool is_half_read(const struct conn *conn)
{
    return conn->stream.partial || stream_rest_bytes(&conn->stream);
}

/* Whoever has begun a request is the only one that can give memory back, once all others have. */
static struct conn *find_half_read(struct budget *budget)
{
    list_each(&budget->waiting, link) {
        struct conn *conn = container_of(link, struct conn, waiting);
        if (is_half_read(conn))
            return conn;
    }
    return NULL;
}

void budget_settle(struct server *server)
{
    struct budget *budget = &server->budget;
    while (!list_empty(&budget->waiting) && !budget_is_short(budget)) {
        struct conn *conn = container_of(budget->waiting.next, struct conn, waiting);
        list_unlink(&conn->waiting);
        conn_update_pause(conn);
        if (!conn->stream.paused)
            return; /* It has something to say. The next one's turn comes after that. */
    }
    if (budget->favoured && (!is_half_read(budget->favoured) || budget->favoured->stream.paused))
        budget->favoured = NULL; /* He has nothing to finish, or something else holds him up. */
    for (struct conn *next; !budget->favoured && (next = find_half_read(budget));) {
        list_unlink(&next->waiting);
        conn_update_pause(next);
        if (!next->stream.paused)
            budget->favoured = next;
    }
}

void budget_leave(struct conn *conn)
{
    struct budget *budget = &conn->server->budget;
    list_unlink(&conn->waiting);
    budget->used -= (int64_t)conn->counted_bytes;
    conn->counted_bytes = 0;
    if (budget->favoured == conn)
        budget->favoured = NULL;
    budget_settle(conn->server);
}

/*
 * Whoever waits is not read, but he can take his replies. And whoever has asked for something that takes its
 * time may wait for it, but not with more memory than others have.
 */
static bool holds_up_others(const struct conn *conn, int64_t count)
{
    const struct server *server = conn->server;
    int64_t fair = server->budget.used / (count + 1);
    size_t held =
        conn->in_flight ? conn->in_flight_bytes + conn->ready_bytes + stream_rest_bytes(&conn->stream) : 0;
    bool is_greedy = (int64_t)held > (fair > MODEST ? fair : MODEST);
    bool could_move = conn->stream.out_memory || (conn->stream.partial && !conn->stream.paused) || is_greedy;
    return could_move && !conn_is_free(conn) && conn->stream.moved - conn->seen_moved < MOVED_MIN;
}

static void look_around(struct timer *timer)
{
    struct budget *budget = container_of(timer, struct budget, timer);
    struct server *server = container_of(budget, struct server, budget);
    int64_t count = server->admission.all.count;
    bool awaited = true;
    if (budget->whole) { /* The others are on other loops. */
        awaited =
            __atomic_exchange_n(&budget->awaited, false, __ATOMIC_RELAXED) || !list_empty(&budget->waiting);
        count = 0;
        list_each(&server->conns, link)
            count++;
    }
    list_each_safe(&server->conns, link) {
        struct conn *conn = (struct conn *)(void *)link;
        if (awaited && budget->looked && budget_is_short(budget) && holds_up_others(conn, count)) {
            if (server_drops(server, DROPPED_MEMORY))
                log_event(server->logger, LOG_WARN, "net",
                          "closing a stalled connection: request memory is low (queued.max.request.bytes)",
                          "peer=%s bytes=%zu", conn->peer, conn->counted_bytes);
            conn_close(conn);
        }
        conn->seen_moved = conn->stream.moved;
    }
    budget->looked = true;
    budget_settle(server);
    if (!list_empty(&budget->waiting) || (budget->whole && budget_is_short(budget))) /* Or on other loops. */
        timer_set(server->timers, timer, env_now(server->env) + LOOK_MS);
}
