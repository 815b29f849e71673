/* migration.c - see migration.h. */
#include "broker/net/migration.h"

enum { RETRY_MS = 10 };

static struct conn *conn_of_job(struct job *job)
{
    return container_of(job, struct conn, migration.job);
}

void conn_migrate(struct request *request, int loop)
{
    struct conn *conn = request->conn;
    verify(conn->requests.prev == &request->link);
    verify(!conn->migration.request && !conn->controller);
    conn->migration.request = request;
    conn->migration.to = conn->server->loop->loops->at[loop]->server;
    list_push(&conn->server->draining, &conn->migration.link);
    conn_update_pause(conn);
}

/* ---- leaving and arriving ---- */

static int64_t take_timer(struct server *server, struct timer *timer)
{
    int64_t at_ms = timer_is_set(timer) ? timer->at_ms : -1;
    timer_cancel(server->timers, timer);
    return at_ms;
}

static void arrive(struct job *job)
{
    struct conn *conn = conn_of_job(job);
    struct migration *migration = &conn->migration;
    struct server *server = migration->to;
    struct request *request = migration->request;
    verify(migration->in_transit);
    migration->in_transit = false;
    migration->request = NULL;
    conn->server = request->server = server;
    conn->stream.scratch = &server->scratch;
    conn->stream.socket->ops->move(conn->stream.socket, server->env);
    list_push(&server->conns, &conn->link);
    if (migration->pause_ms >= 0)
        timer_set(server->timers, &conn->pause, migration->pause_ms);
    if (migration->deadline_ms >= 0)
        timer_set(server->timers, &conn->deadline, migration->deadline_ms);
    request->migrated = true;
    if (migration->superseded ||
        server->loop->loops->control.server->admission.listeners[conn->listener].closed)
        request_abort(request);
    else
        conn_handle(request);
    server_flush(server);
    __atomic_store_n(&server->budget.told_used, server->budget.used, __ATOMIC_RELAXED);
    __atomic_sub_fetch(&server->budget.arriving, migration->bytes, __ATOMIC_RELAXED);
    if (budget_is_short(&server->budget))
        budget_watch(server);
}

static void leave(struct conn *conn)
{
    struct server *server = conn->server;
    struct migration *migration = &conn->migration;
    list_unlink(&migration->link);
    list_unlink(&conn->link);
    list_unlink(&conn->line);
    list_unlink(&conn->gathered);
    migration->bytes = (int64_t)conn->counted_bytes;
    __atomic_add_fetch(&migration->to->budget.arriving, migration->bytes, __ATOMIC_RELAXED);
    budget_leave(conn);
    migration->pause_ms = take_timer(server, &conn->pause);
    migration->deadline_ms = take_timer(server, &conn->deadline);
    conn->stream.socket->ops->move(conn->stream.socket, NULL);
    if (!migration->ever)
        migration->ever = true;
    migration->in_transit = true;
    migration->job.done = arrive;
    loop_post(server->loop, migration->to->loop->number, &migration->job);
}

/* A loop stops reading at five quarters of its budget, so two full ones still take each other's connections.
 */
static bool has_room(const struct budget *budget)
{
    int64_t used = __atomic_load_n(&budget->told_used, __ATOMIC_RELAXED) +
                   __atomic_load_n(&budget->arriving, __ATOMIC_RELAXED);
    return used < budget->most + budget->most / 2;
}

void migration_settle(struct server *server)
{
    if (server->budget.told_used != server->budget.used)
        __atomic_store_n(&server->budget.told_used, server->budget.used, __ATOMIC_RELAXED);
    list_each_safe(&server->draining, link) {
        struct conn *conn = container_of(link, struct conn, migration.link);
        if (conn->in_flight > 1 || conn->stream.out_bytes || conn->holds)
            continue;
        if (conn_is_free(conn) || has_room(&conn->migration.to->budget)) {
            leave(conn);
            continue;
        }
        __atomic_store_n(&conn->migration.to->budget.awaited, true, __ATOMIC_RELAXED);
        if (!timer_is_set(&server->admission_timer))
            timer_set(server->timers, &server->admission_timer, env_now(server->env) + RETRY_MS);
    }
}

void conn_set_home(struct conn *conn, int loop)
{
    if (conn->migration.home == loop)
        return;
    struct loop *const *at = conn->server->loop->loops->at;
    if (conn->migration.home != CONTROL_LOOP)
        __atomic_sub_fetch(&at[conn->migration.home]->clients, 1, __ATOMIC_RELAXED);
    if (loop != CONTROL_LOOP)
        __atomic_add_fetch(&at[loop]->clients, 1, __ATOMIC_RELAXED);
    conn->migration.home = loop;
}

/* ---- closing ---- */

void conn_close_anywhere(struct server *control, struct conn *conn)
{
    if (conn->migration.ever)
        loops_pause_all(control->loop->loops);
    conn->broker_id = -1;
    if (conn->migration.in_transit)
        conn->migration.superseded = true;
    else
        conn_close(conn);
}

static void close_conns_of(struct server *server, int listener)
{
    list_each_safe(&server->conns, link) {
        struct conn *conn = container_of(link, struct conn, link);
        if (conn->listener == listener)
            conn_close(conn);
    }
}

void server_close_listener(struct server *control, int listener)
{
    struct loops *loops = control->loop ? control->loop->loops : NULL;
    loops_pause_all(loops);
    control->admission.listeners[listener].closed = true;
    close_conns_of(control, listener);
    for (int number = 1; loops && number <= loops->started; number++)
        close_conns_of(loops->at[number]->server, listener);
}

static void on_handed_back(struct job *job)
{
    struct conn *conn = conn_of_job(job);
    conn->server = conn->server->loop->loops->control.server;
    conn_bury(conn);
}

void conn_hand_back(struct conn *conn)
{
    verify(!conn->stream.socket);
    conn->migration.job.done = on_handed_back;
    loop_post(conn->server->loop, CONTROL_LOOP, &conn->migration.job);
}

static struct conn *idlest_of(struct server *server, int reserved)
{
    list_each(&server->conns, link) {
        struct conn *conn = container_of(link, struct conn, link);
        if (!conn->controller && conn->listener != reserved)
            return conn;
    }
    return NULL;
}

struct conn *server_idlest_client(struct server *control)
{
    struct loops *loops = control->loop ? control->loop->loops : NULL;
    struct conn *idlest = idlest_of(control, control->admission.reserved);
    loops_pause_all(loops);
    for (int number = 1; loops && number <= loops->started; number++) {
        struct conn *conn = idlest_of(loops->at[number]->server, control->admission.reserved);
        if (conn && (!idlest || conn->used_ms < idlest->used_ms))
            idlest = conn;
    }
    return idlest;
}

void migration_check(const struct server *server)
{
    list_each(&server->draining, link) {
        const struct conn *conn = container_of(link, struct conn, migration.link);
        verify(conn->server == server);
        verify(conn->migration.request != NULL);
        verify(conn->requests.prev == &conn->migration.request->link);
        verify(conn->stream.paused);
    }
}
