/* migration.c - see migration.h. */
#include "broker/base/net/migration.h"

enum { GUEST_IDLE_MS = 100 };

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
    conn_cancel_return(conn);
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
    conn->server = server;
    conn->stream.scratch = &server->scratch;
    conn->stream.socket->ops->move(conn->stream.socket, server->env);
    list_push(&server->conns, &conn->link);
    if (migration->pause_ms >= 0)
        timer_set(server->timers, &conn->pause, migration->pause_ms);
    if (migration->deadline_ms >= 0)
        timer_set(server->timers, &conn->deadline, migration->deadline_ms);
    budget_count(conn);
    budget_count_transit(server, -migration->bytes);

    struct sender sender = migration->sender;
    migration->sender.id = 0;
    bool ends = __atomic_load_n(&migration->superseded, __ATOMIC_SEQ_CST) ||
                server->control->admission.listeners[conn->listener].closed || !senders_admit(conn, &sender);
    if (request) {
        request->server = server;
        request->migrated = true;
        request->answered = ends; /* No handler will have it. */
    }

    if (ends)
        conn_close(conn);
    else if (request)
        conn_handle(request);
    else if (server != server->control)
        conn_return(conn, false);
    server_flush(server);
}

static void leave(struct conn *conn)
{
    struct server *server = conn->server;
    struct migration *migration = &conn->migration;
    list_unlink(&migration->link);
    list_unlink(&conn->link);
    list_unlink(&conn->line);
    stream_leave_queue(&conn->stream);
    list_unlink(&conn->gathered);
    migration->bytes = (int64_t)conn->counted_bytes;
    budget_leave(conn);
    budget_count_transit(server, migration->bytes);
    migration->pause_ms = take_timer(server, &conn->pause);
    migration->deadline_ms = take_timer(server, &conn->deadline);
    conn->stream.socket->ops->move(conn->stream.socket, NULL);
    migration->in_transit = true;
    migration->job.done = arrive;
    __atomic_store_n(&migration->loop, migration->to->loop->number, __ATOMIC_SEQ_CST);
    loop_post(server->loop, migration->to->loop->number, &migration->job);
}

/* ---- moves without a request ---- */

void conn_hand_over(struct conn *conn)
{
    struct server *control = conn->server;
    int used = control->loop ? loops_used(control->loop->loops) : 0;
    verify(control == control->control && !conn->in_flight);
    for (int i = 0; i < used; i++) {
        control->handshake_loop = control->handshake_loop % used + 1;
        const struct loop *loop = control->loop->loops->at[control->handshake_loop];
        if (!loop_is_stalled(loop)) {
            conn->migration.to = loop->server;
            leave(conn);
            return;
        }
    }
}

void conn_return(struct conn *conn, bool at_once)
{
    struct server *server = conn->server;
    verify(server != server->control && !conn->migration.request);
    conn_cancel_return(conn);
    list_push(at_once ? &server->returning : &server->guests, &conn->migration.link);
    if (!at_once && !timer_is_set(&server->guest_timer))
        timer_set(server->timers, &server->guest_timer, env_now(server->env) + GUEST_IDLE_MS);
}

static bool may_return(const struct conn *conn)
{
    const struct stream *stream = &conn->stream;
    bool is_busy = conn->in_flight || stream->out_bytes || stream->head_size || stream_rest_bytes(stream) ||
                   stream->paused;
    return !is_busy && !stream->socket->handshaking && !conn_is_unproved(conn);
}

static void on_guest_timer(struct timer *timer)
{
    struct server *server = container_of(timer, struct server, guest_timer);
    int64_t now = env_now(server->env);
    list_each_safe(&server->guests, link) {
        struct conn *conn = container_of(link, struct conn, migration.link);
        if (now - conn->used_ms >= GUEST_IDLE_MS && may_return(conn))
            conn_return(conn, true);
    }
    if (!list_empty(&server->guests))
        timer_set(server->timers, timer, now + GUEST_IDLE_MS);
}

void migration_init(struct server *server)
{
    list_init(&server->draining);
    list_init(&server->returning);
    list_init(&server->guests);
    server->guest_timer.fire = on_guest_timer;
}

void migration_settle(struct server *server)
{
    list_each_safe(&server->draining, link) {
        struct conn *conn = container_of(link, struct conn, migration.link);
        if (conn->in_flight <= 1 && !conn->stream.out_bytes && !conn->holds)
            leave(conn);
    }
    list_each_safe(&server->returning, link) {
        struct conn *conn = container_of(link, struct conn, migration.link);
        conn->migration.to = server->control;
        if (may_return(conn))
            leave(conn);
        else
            conn_return(conn, false);
    }
    budget_end_iteration(server);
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

struct closing {
    struct job job;
    struct server *server;
};

static void close_superseded(struct job *job)
{
    struct closing *closing = container_of(job, struct closing, job);
    list_each_safe(&closing->server->conns, link) {
        struct conn *conn = container_of(link, struct conn, link);
        if (__atomic_load_n(&conn->migration.superseded, __ATOMIC_SEQ_CST))
            conn_close(conn);
    }
    mem_free(closing);
}

/* If it leaves its loop before the message is there, it is closed when it arrives on the next one. */
void conn_close_anywhere(struct server *control, struct conn *conn)
{
    conn->broker_id = -1;
    sender_status_end(conn->status);
    __atomic_store_n(&conn->migration.superseded, true, __ATOMIC_SEQ_CST);
    int loop = conn_loop(conn);
    if (loop != CONTROL_LOOP) {
        struct closing *closing = mem_alloc(sizeof *closing);
        *closing =
            (struct closing){.job.done = close_superseded, .server = control->loop->loops->at[loop]->server};
        loop_post(control->loop, loop, &closing->job);
    } else if (!conn->migration.in_transit) {
        conn_close(conn);
    }
}

bool conn_is_ending(const struct conn *conn)
{
    return !conn->stream.socket || __atomic_load_n(&conn->migration.superseded, __ATOMIC_SEQ_CST);
}

void conn_close_or_cancel(struct conn *conn, const char *reason)
{
    if (!conn->migration.in_transit) {
        conn_close_for(conn, reason);
        return;
    }

    activity_note_end(&conn->activity, reason);
    __atomic_store_n(&conn->migration.superseded, true, __ATOMIC_SEQ_CST);
}

static void close_conns_of(struct server *server, int listener)
{
    list_each_safe(&server->conns, link) {
        struct conn *conn = container_of(link, struct conn, link);
        if (conn->listener == listener)
            conn_close_for(conn, "its listener was closed");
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
        if (!conn->controller && conn->listener != reserved && conn->standing == CONN_COUNTED)
            return conn;
    }
    return NULL;
}

struct conn *server_idlest_client(struct server *control)
{
    struct loops *loops = control->loop ? control->loop->loops : NULL;
    struct conn *idlest = idlest_of(control, control->admission.reserved);
    for (int number = 1; loops && number <= loops->started; number++) {
        if (!loops_try_pause(loops, number))
            continue;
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
    verify(list_empty(&server->returning));
    verify(list_empty(&server->guests) || timer_is_set(&server->guest_timer));
    broker_conns_check(server);
}
