/* conn.c - see conn.h. */
#include "broker/base/net/conn.h"

#include "broker/base/net/header.h"
#include "broker/base/net/local_call.h"
#include "broker/base/net/migration.h"
#include "broker/base/net/pace.h"
#include "broker/base/sasl/sasl.h"
#include "messages.h"

#include <stdio.h>

enum { IN_FLIGHT_MAX = 128, OUT_BYTES_MAX = 64 * 1024 * 1024, REPLY_MEMORY_MAX = 1024 * 1024 };
enum { DECODED_MAX = 64 * 1024 * 1024, SOFTWARE_MAX = 100, NS_PER_MS = 1000000 };

static void wake_up(struct timer *timer)
{
    (void)timer; /* That there is a turn is enough. */
}

void server_init(struct server *server, struct env *env, struct timers *timers, const struct logger *logger,
                 const struct conn_limits *limits)
{
    *server =
        (struct server){.env = env, .control = server, .timers = timers, .logger = logger, .limits = *limits};
    list_init(&server->conns);
    list_init(&server->gathered);
    list_init(&server->dead);
    roll_init(&server->roll);
    migration_init(server);
    local_calls_init(server);
    broker_conns_init(server);
    for (size_t i = 0; i < countof(server->visitors); i++)
        list_init(&server->visitors[i]);
    server->admission.reserved = -1;
    server->admission_timer.fire = wake_up;
    budget_init(server);
    turns_init(&server->turns);
    bulk_init(&server->scratch.bulk);
    deadlines_init(server);
}

void server_join(struct server *server, struct server *control)
{
    server->control = control;
    server->admission.reserved = control->admission.reserved;
    server->budget.most = control->budget.most;
    server->budget.shared = control->budget.shared = true;
    server->audit.paid_us = control->audit.paid_us;
}

static struct conn *conn_of(struct stream *stream)
{
    return container_of(stream, struct conn, stream);
}

/* ---- back-pressure ---- */

/* Replies that come from files cost little until they are sent; the others are memory. */
void conn_update_pause(struct conn *conn)
{
    bool full = conn->in_flight >= IN_FLIGHT_MAX || conn->stream.out_bytes > OUT_BYTES_MAX ||
                conn->stream.out_memory + conn->ready_bytes > REPLY_MEMORY_MAX ||
                conn->in_flight_bytes > conn->server->limits.request_max;
    budget_count(conn);
    /* One thing after the other, then: what it asked for will give the memory back. */
    full |= conn->in_flight && budget_is_short(&conn->server->budget) && !conn_is_free(conn) &&
            !(conn->copies && conn->in_flight == 1); /* A follower ends its long poll with a second Fetch. */
    full |= conn->closing || conn->waiting.next || conn_is_held(conn) || timer_is_set(&conn->pause);
    bool waits = conn->stream.put_back && conn->in_flight;
    if (conn->migration.request) { /* A client that leaves may still expect its Produce request to count. */
        waits = conn->in_flight > 1 && conn->migration.request->key != API_PRODUCE;
        full |= !waits;
    }
    conn->was_paused |= full || waits; /* The line moves too fast to be an excuse. */
    stream_pause(&conn->stream, full || waits || conn->line.next);
    if (waits || conn->stream.vigilant) /* See holds.c. */
        stream_keep_vigil(&conn->stream, waits && !full && !conn->unwritten);
}

/* One look at the clock is enough for the caller too. */
int64_t conn_note_use(struct conn *conn)
{
    int64_t now_ns = env_now_ns(conn->server->env);
    conn->used_ms = now_ns / NS_PER_MS;
    list_unlink(&conn->link);
    list_push(&conn->server->conns, &conn->link);
    return now_ns;
}

void conn_throttle(struct conn *conn, int64_t ms)
{
    int64_t now = env_now(conn->server->env), end = now + ms;
    if (ms <= 0 || !conn->stream.socket || (timer_is_set(&conn->pause) && conn->pause.at_ms >= end))
        return;
    int64_t begin = timer_is_set(&conn->pause) ? max_of(conn->pause.at_ms, now) : now;
    conn->activity.current[COUNTER_THROTTLED_MS] += end - begin;
    timer_set(conn->server->timers, &conn->pause, end);
    conn_update_pause(conn);
}

static void on_pause_over(struct timer *timer)
{
    struct conn *conn = container_of(timer, struct conn, pause);
    if (conn->closing)
        conn_close_behind_writes(conn);
    else
        conn_update_pause(conn);
}

void conn_close_later(struct conn *conn, int64_t ms)
{
    conn->closing = true;
    conn_throttle(conn, ms);
}

/* For the budget. A request without a connection is counted by itself. */
static void count_request(struct request *request, size_t bytes)
{
    if (request->conn)
        request->conn->in_flight_bytes += bytes - request->held_bytes;
    else
        request->server->budget.used += (int64_t)bytes - (int64_t)request->held_bytes;
    request->held_bytes = bytes;
}

void request_drop_bytes(struct request *request)
{
    verify(!request->envelope);
    request->client_id = arena_str(&request->arena, request->client_id);
    mem_free(request->frame->data);
    request->frame->data = NULL;
}

/* From now on only the answer matters. */
static void drop_question(struct request *request)
{
    count_request(request, 0);
    frame_free(request->frame);
    request->frame = NULL;
    arena_free(&request->arena);
}

static void request_free(struct request *request)
{
    timer_cancel(request->server->timers, &request->timer);
    list_unlink(&request->link);
    drop_question(request);
    buf_free(&request->reply);
    for (size_t i = 0; i < request->splices.count; i++)
        file_unref(request->splices.items[i].file);
    mem_free(request->splices.items);
    mem_free(request);
}

static void note_time(const struct request *request, int64_t now_ns)
{
    int kind = request->key == API_FETCH && request->of_broker ? REQUESTS_OF_FOLLOWERS : request->key;
    struct quantiles **times = &request->server->times[kind];
    if (!*times)
        __atomic_store_n(times, mem_zalloc(sizeof **times), __ATOMIC_RELEASE); /* For the metrics. */
    quantiles_note(*times, (uint64_t)(now_ns - request->arrived_ns) / 1000, now_ns / NS_PER_MS);
}

/* Sends what is ready, oldest first. */
static void flush_replies(struct conn *conn)
{
    int64_t now_ns = 0;
    while (!list_empty(&conn->requests) && conn->stream.socket) {
        struct request *request = (struct request *)(void *)conn->requests.next;
        if (!request->answered)
            break;
        if (!now_ns) {
            now_ns = conn_note_use(conn);
            turns_answer(conn, now_ns);
        }
        note_time(request, now_ns);
        conn->in_flight--;
        conn->ready_bytes -= request->reply.size;
        list_unlink(&request->link);
        if (request->reply.size)
            stream_send(&conn->stream, &request->reply, &request->splices);
        request_free(request);
    }
    if (conn->stream.held && !conn->gathered.next)
        list_push(&conn->server->gathered, &conn->gathered);
    if (conn->stream.socket && conn != conn->server->turns.speaker)
        conn_update_pause(conn); /* The same is done for everybody who has said something. */
}

void server_flush(struct server *server)
{
    while (!list_empty(&server->gathered)) {
        struct conn *conn = container_of(server->gathered.next, struct conn, gathered);
        list_unlink(&conn->gathered);
        stream_flush(&conn->stream);
    }
}

/* ---- the end of a request ---- */

static void return_local(struct request *request, bool has_response)
{
    struct conn *conn = request->conn;
    if (!has_response)
        buf_free(&request->reply);
    else if (conn->origin == ORIGIN_NODE && !request->server->loop->loops->closing)
        note_time(request, env_now_ns(request->server->env));

    struct buf reply = request->reply;
    request->reply = (struct buf){0};
    request_free(request);
    local_call_return(conn, &reply);
}

void request_done(struct request *request)
{
    struct server *server = request->server;
    request->answered = true;
    timer_cancel(server->timers, &request->timer);
    if (request->conn && request->conn->origin != ORIGIN_SOCKET) {
        return_local(request, true);
    } else if (request->conn) {
        drop_question(request);
        request->conn->ready_bytes += request->reply.size;
        flush_replies(request->conn);
    } else {
        request_free(request);
    }
    budget_settle(server);
}

void request_count(struct request *request)
{
    count_request(request,
                  request->frame->size + sizeof *request + request->arena.total + request->apart_bytes);
}

void request_abort(struct request *request)
{
    request->answered = true;
    timer_cancel(request->server->timers, &request->timer);
    if (request->conn && request->conn->origin != ORIGIN_SOCKET)
        return_local(request, false);
    else if (request->conn)
        conn_close(
            request->conn); /* Frees it, and sends no answer that was prepared: it did not come true. */
    else
        request_free(request);
}

bool request_is_early(const struct request *request)
{
    const struct conn *conn = request->conn;
    /* Answers that are ready wait for earlier ones, and so the first one must not wait for them. */
    size_t ready = conn->requests.next == &request->link ? 0 : conn->ready_bytes;
    return conn->stream.out_memory + ready > REPLY_MEMORY_MAX;
}

/* ---- the end of a connection ---- */

bool conn_is_free(const struct conn *conn)
{
    return conn->controller || conn->listener == conn->server->admission.reserved;
}

void conn_close(struct conn *conn)
{
    if (!conn->stream.socket)
        return;
    struct server *server = conn->server;
    conn->activity.closed_ms = env_now(server->env);
    stream_close(&conn->stream);
    list_unlink(&conn->gathered);
    list_unlink(&conn->line);
    budget_leave(conn);
    list_unlink(&conn->migration.link);
    if (conn->migration.request)
        conn->migration.request->answered = true; /* No handler has it. */
    conn->migration.request = NULL;
    timer_cancel(server->timers, &conn->pause);
    timer_cancel(server->timers, &conn->deadline);
    list_each_safe(&conn->requests, link) {
        struct request *request = (struct request *)(void *)link;
        size_t bytes = request->held_bytes;
        list_unlink(&request->link);
        count_request(request, 0);
        request->conn = NULL;
        count_request(request, bytes);
        if (request->answered)
            request_free(request);
        else if (request->impatient && timer_is_set(&request->timer))
            timer_set(server->timers, &request->timer, env_now(server->env));
    }
    conn_set_home(conn, CONTROL_LOOP);
    conn_bury(conn);
}

void conn_close_for(struct conn *conn, const char *reason)
{
    if (conn->stream.socket)
        activity_note_end(&conn->activity, reason);
    conn_close(conn);
}

void conn_bury(struct conn *conn)
{
    struct server *server = conn->server;
    struct loops *loops = server->loop ? server->loop->loops : NULL;
    if (!conn->migration.released && !loops_on_data_loop(loops)) {
        struct server *control = server->control;
        conn->migration.released = true;
        control->open_conns[conn->listener]--;
        senders_leave(control, conn);
        if (conn->controller)
            conn_end_visit(conn);
        else
            broker_conns_leave(control, conn);
    }
    list_unlink(&conn->link);
    list_push(&server->dead, &conn->link);
    if (server->on_closed)
        server->on_closed(conn);
}

void server_reap(struct server *server)
{
    bulk_end_iteration(&server->scratch.bulk);
    list_each_safe(&server->dead, link) {
        struct conn *conn = (struct conn *)(void *)link;
        list_unlink(link);
        if (server->loop && server->loop->number != CONTROL_LOOP)
            conn_hand_back(conn);
        else
            roll_keep(&server->roll, conn);
    }
}

static void set_text(char **place, struct str text)
{
    mem_free(*place);
    *place = mem_copy_text(text.data, (size_t)(text.size < SOFTWARE_MAX ? text.size : SOFTWARE_MAX));
}

void conn_set_software(struct conn *conn, struct str name, struct str version)
{
    set_text(&conn->software, name);
    set_text(&conn->software_version, version);
}

void server_close_all(struct server *server)
{
    list_each_safe(&server->conns, link)
        conn_close((struct conn *)(void *)link);
    server_reap(server);
    roll_free(&server->roll);
    map_free(&server->senders);
    timer_cancel(server->timers, &server->idle_timer);
    timer_cancel(server->timers, &server->admission_timer);
    timer_cancel(server->timers, &server->budget.timer);
    timer_cancel(server->timers, &server->budget.retry);
    timer_cancel(server->timers, &server->guest_timer);
    broker_conns_free(server);
    for (int i = 0; i < REQUEST_KINDS; i++)
        mem_free(server->times[i]);
    admission_free(&server->admission);
}

/* ---- arrivals ---- */

bool server_may_complain(struct server *server)
{
    enum { EVERY_MS = 1000, AT_ONCE = 10 };
    int64_t now = env_now(server->env);
    return pace_admits(&server->control->complain_ms, now, (struct pace){EVERY_MS, AT_ONCE});
}

bool server_drops(struct server *server, enum dropped why)
{
    server->dropped[why]++;
    return server_may_complain(server);
}

/* In words that help: these lines are read in panic. */
static void complain(struct conn *conn, enum dropped why, const char *what, int32_t size)
{
    activity_note_end(&conn->activity, why == DROPPED_MEMORY ? "request memory is low" : "invalid request");
    if (server_drops(conn->server, why))
        log_event(conn->server->logger, LOG_WARN, "net", what, "peer=%s size=%d", conn->peer, size);
}

static void on_end(struct stream *stream, enum err why, int32_t size)
{
    struct conn *conn = conn_of(stream);
    if (why == ERR_LIMIT) {
        uint32_t head = (uint32_t)size;
        if (head == 0x47455420 || head == 0x504f5354 || head == 0x48454144 || head == 0x50555420) {
            static const char reply[] = "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\n\r\n"
                                        "This is a Kafka port: it does not speak HTTP.\n";
            struct iovec part = {(void *)(uintptr_t)reply, sizeof reply - 1};
            stream->socket->ops->write(stream->socket, &part, 1);
            complain(conn, DROPPED_GARBAGE,
                     "closing a connection: received an HTTP request on a Kafka listener; HTTP is served on "
                     "admin.listeners",
                     size);
        } else if (head >> 16 == 0x1603) {
            complain(conn, DROPPED_GARBAGE,
                     "closing a connection: received a TLS handshake on a listener without TLS; check the "
                     "client's security.protocol",
                     size);
        } else {
            complain(
                conn, DROPPED_GARBAGE,
                "closing a connection: invalid request size; the request exceeds socket.request.max.bytes "
                "(before authentication, sasl.server.max.receive.size) or is not the Kafka protocol",
                size);
        }
    } else if (why == ERR_SCARCE) {
        complain(conn, DROPPED_MEMORY, "closing a connection: not enough memory for its request", size);
    }
    activity_note_end(&conn->activity, "closed by the client or the network");
    if (why == ERR_CLOSED)
        conn_close_behind_writes(conn);
    else
        conn_close(conn);
}

static bool read_header(struct request *request, struct cursor in, struct sender *sender)
{
    struct request_header header;
    bool good = header_take(&in, &header);
    *sender = header.sender;
    request->key = header.key;
    request->version = header.version;
    request->correlation_id = header.correlation_id;
    request->client_id = header.client_id;
    request->body_bytes = in;
    return good && wire_take_text(&request->arena, &request->client_id);
}

bool request_unwrap(struct request *request, struct bytes inner, struct str user, struct str host,
                    struct user_groups groups)
{
    verify(!request->envelope && inner.size >= 0);
    request->envelope = arena_alloc(&request->arena, sizeof *request->envelope);
    *request->envelope = (struct envelope){request->correlation_id, user, host, STR_NULL, groups};
    struct sender client;
    return read_header(request, cursor_of(inner.data, (size_t)inner.size), &client);
}

/* For a request of another node, or of a connection that is beyond the limits. */
static void handle_with_checks(struct request *request, const struct sender *sender)
{
    struct conn *conn = request->conn;
    bool introduces = sender->id && !conn->sender.id;
    if (introduces && conn->server != conn->server->control) {
        conn->migration.sender = *sender;
        conn_migrate(request, CONTROL_LOOP);
        return;
    }
    if (__atomic_load_n(&conn->migration.superseded, __ATOMIC_SEQ_CST) ||
        (introduces && !senders_admit(conn, sender))) {
        request_abort(request);
        return;
    }

    bool must_prove = broker_conns_is_proof(request->key);
    conn_handle(request);
    if (conn->standing == CONN_PENDING && must_prove) {
        server_log_crowded_address(conn->server, conn->peer);
        conn_close_for(conn, "too many connections");
    }
}

static void on_frame(struct stream *stream, struct frame *frame)
{
    struct conn *conn = conn_of(stream);
    if (conn->in_flight && conn_puts_back(conn, frame))
        return;
    if (conn->standing == CONN_PENDING && !broker_conns_screen(conn, frame))
        return;
    struct request *request = mem_zalloc(sizeof *request);
    request->server = conn->server;
    request->conn = conn;
    request->frame = frame;
    request->arrived_ns = conn_note_use(conn);
    turns_ask(conn, request->arrived_ns);
    request->arrived_ms = conn->used_ms;
    /* No sensible request has more in it, apart from records, which stay where they are. */
    request->arena.limit = frame->size < DECODED_MAX / 16 ? 64 * 1024 + frame->size * 16 : DECODED_MAX;
    if (conn->server->budget.favoured == conn)
        conn->server->budget.favoured = NULL; /* He has finished. */
    list_push(&conn->requests, &request->link);
    conn->in_flight++;
    if (timer_is_set(&conn->deadline))
        deadline_met(conn);
    count_request(request, frame->size + sizeof *request);
    request->bare = conn->sasl && conn->sasl->bare && conn->sasl->state == SASL_TALKING;
    request->key = request->bare ? API_SASL_AUTHENTICATE : 0;
    struct sender sender = {0};
    if (!request->bare && !read_header(request, cursor_of(frame->data, frame->size), &sender)) {
        complain(conn, DROPPED_GARBAGE, "closing a connection: invalid request header", (int32_t)frame->size);
        request_abort(request);
        return;
    }
    activity_note_request(&conn->activity, request->client_id, conn->used_ms);
    if (sender.id || conn->sender.id || conn->standing == CONN_PENDING)
        handle_with_checks(request, &sender);
    else
        conn_handle(request);
}

void conn_handle(struct request *request)
{
    struct conn *conn = request->conn;
    conn->server->on_request(request);
    if (!conn->stream.socket)
        return;
    /* If it waits for its answer, all that was made of it waits as well. */
    if (conn->requests.prev == &request->link && !request->answered)
        request_count(request);
    turns_check(conn);
    conn_update_pause(conn);
}

static void on_ready(struct socket *socket, int events)
{
    struct conn *conn = socket->owner;
    bool speaks = ((events & SOCKET_READ) || stream_rest_bytes(&conn->stream)) && !conn->stream.vigilant;
    if (speaks && !turns_admit(conn))
        conn_update_pause(conn);
    else if (speaks && (events & SOCKET_READ) && budget_refuses(conn))
        events &= ~SOCKET_READ;
    stream_ready(&conn->stream, events);
    if (conn->stream.head_size)
        deadline_for_frame(conn);
    server_flush(conn->server);
    if (conn->stream.socket)
        conn_update_pause(conn);
    turns_end(conn);
    budget_settle(conn->server);
}

void conn_open(struct conn *conn, struct socket *socket)
{
    struct server *server = conn->server;
    socket->owner = conn;
    socket->ready = on_ready;
    conn->stream.on_frame = on_frame;
    conn->stream.on_end = on_end;
    conn->stream.gathers = true;
    conn->pause.fire = on_pause_over;
    stream_open(&conn->stream, socket, &server->scratch, server->limits.request_max);
}

void conn_prefer(struct conn *conn)
{
    const struct socket *socket = conn->stream.socket;
    if (!conn->preferred && socket && socket->ops->prefer)
        socket->ops->prefer(conn->stream.socket);
    conn->preferred = true;
}
