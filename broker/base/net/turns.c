/* turns.c - see turns.h. */
#include "broker/base/net/conn.h"

enum { TURN_NS = 10000000, SHARE_NS = 1000000 };
enum { MIDDLING_NS = SHARE_NS / 16, DEAR_NS = SHARE_NS / 4 }; /* Where these ranks begin, by conn->cost_ns. */
enum { REQUEST_NS = 4000 }; /* At least: to read one and to send its answer is not measured, and not free. */
/* Many cheap requests at once cost as much as one that takes such a part of them. */
enum { VISIT_PARTS = 3 };
enum { MEMORY = 8 }; /* The latest visit is one in so many, and counts as a share at most. */
/* So many visits that befit a rank excuse one that would cost it, and so many excuses are kept. */
enum { EXCUSE_VISITS = 8, EXCUSES = 5 };

void turns_init(struct turns *turns)
{
    for (int rank = 0; rank < RANKS; rank++)
        list_init(&turns->lines[rank]);
}

/* Trust has to be earned: one cheap request leads out of the dearest rank, a dozen into the best. */
void turns_welcome(struct conn *conn)
{
    conn->cost_ns = DEAR_NS;
    if (!conn->controller)
        conn->stream.worker.kind = conn_is_free(conn) ? BULK_REPLICATION : BULK_CLIENT;
}

static enum rank rank_of(int32_t cost_ns)
{
    return cost_ns < MIDDLING_NS ? RANK_MODEST : cost_ns < DEAR_NS ? RANK_MIDDLING : RANK_DEAR;
}

static void stand_in_line(struct conn *conn)
{
    list_unlink(&conn->line);
    list_push(&conn->server->turns.lines[rank_of(conn->cost_ns)], &conn->line);
}

bool turns_admit(struct conn *conn)
{
    struct server *server = conn->server;
    struct turns *turns = &server->turns;
    int64_t now_ns = env_now_ns(server->env);
    if (!turns->begun_ns)
        turns->begun_ns = now_ns;
    enum rank rank = rank_of(conn->cost_ns);
    bool open = rank != RANK_DEAR && now_ns - turns->begun_ns <= TURN_NS && list_empty(&turns->lines[rank]);
    /* One that has waited for a bulk step would lose it in a line, again and again. */
    if (open || conn == turns->speaker || conn == server->budget.favoured || conn_is_free(conn) ||
        &conn->stream.worker == server->scratch.bulk.resumed) {
        turns->speaker = conn;
        return true;
    }
    if (!conn->line.next)
        stand_in_line(conn);
    return false;
}

void turns_ask(struct conn *conn, int64_t now_ns)
{
    conn->server->turns.asked_ns = now_ns;
    conn->server->turns.asked_count++;
}

void turns_answer(struct conn *conn, int64_t now_ns)
{
    struct turns *turns = &conn->server->turns;
    if (conn != turns->speaker || !turns->asked_ns)
        return;
    int64_t ns = now_ns - turns->asked_ns > REQUEST_NS ? now_ns - turns->asked_ns : REQUEST_NS;
    turns->spent_ns += ns;
    turns->longest_ns = ns > turns->longest_ns ? ns : turns->longest_ns;
    turns->asked_ns = 0;
}

void turns_check(struct conn *conn)
{
    struct turns *turns = &conn->server->turns;
    if (turns->asked_ns) /* The answer comes later. */
        turns_answer(conn, env_now_ns(conn->server->env));
    /* The longest request may have been interrupted; for the others there is no excuse. */
    bool immodest = turns->spent_ns - turns->longest_ns > VISIT_PARTS * MIDDLING_NS &&
                    rank_of(conn->cost_ns) == RANK_MODEST;
    if (immodest)
        conn->cost_ns = MIDDLING_NS;
    if ((immodest || turns->spent_ns > SHARE_NS) && !conn_is_free(conn))
        stand_in_line(conn);
}

static void note_visit(struct conn *conn, int32_t ns)
{
    int32_t cost_ns = conn->cost_ns + (ns - conn->cost_ns) / MEMORY;
    enum rank rank = rank_of(conn->cost_ns);
    if (rank_of(ns) <= rank) {
        conn->usual_visits += conn->usual_visits < EXCUSES * EXCUSE_VISITS;
    } else if (rank_of(cost_ns) > rank && conn->usual_visits >= EXCUSE_VISITS) {
        conn->usual_visits -= EXCUSE_VISITS;
        return;
    }
    conn->cost_ns = cost_ns;
}

void turns_end(struct conn *conn)
{
    struct turns *turns = &conn->server->turns;
    if (turns->asked_count) {
        int64_t ns = turns->spent_ns / (turns->asked_count < VISIT_PARTS ? turns->asked_count : VISIT_PARTS);
        note_visit(conn, ns < SHARE_NS ? (int32_t)ns : SHARE_NS);
    }
    turns->spent_ns = turns->longest_ns = turns->asked_count = 0;
    turns->speaker = NULL;
}

/* For so long, and then whoever speaks may finish. Yields how long it took. */
static int64_t hear(struct server *server, enum rank rank, int64_t most_ns)
{
    struct list *line = &server->turns.lines[rank];
    if (list_empty(line))
        return 0;
    int64_t begin_ns = env_now_ns(server->env), ns = 0;
    while (!list_empty(line) && ns < most_ns) {
        struct conn *conn = container_of(line->next, struct conn, line);
        list_unlink(&conn->line);
        conn_update_pause(conn);
        server->turns.speaker = conn;
        if (!conn->stream.paused)
            conn->stream.socket->ready(conn->stream.socket, SOCKET_READ);
        server->turns.speaker = NULL;
        ns = env_now_ns(server->env) - begin_ns;
    }
    return ns;
}

bool turns_go_on(struct server *server)
{
    struct turns *turns = &server->turns;
    bool any = server_has_waiting(server);
    if (any) {
        /* Followers and busy producers are middling: a crowd of the modest leaves them as much as it takes.
         */
        int64_t ns = hear(server, RANK_MODEST, TURN_NS);
        hear(server, RANK_MIDDLING, ns < SHARE_NS ? SHARE_NS : ns < TURN_NS ? ns : TURN_NS);
        hear(server, RANK_DEAR, SHARE_NS);
        bulk_resume(&server->scratch.bulk);
    }
    turns->begun_ns = 0;
    return any;
}
