/* budget.c - see budget.h. */
#include "broker/base/net/conn.h"

enum { LOOK_MS = 2000, MOVED_MIN = 16 * 1024, MODEST = 64 * 1024 };
enum { RETRY_MS = 10, TICKET_RETRY_MS = 2 };
enum { UNPUBLISHED_MAX = 16 * 1024 };   /* Within an iteration, the total may lack so much of a loop's. */
enum { RESERVE_MIN = 8 * 1024 * 1024 }; /* Half of it holds a Fetch request for 50,000 partitions. */

static void look_around(struct timer *timer);
static void on_retry(struct timer *timer);
static void on_watch(struct job *job);

void budget_init(struct server *server)
{
    server->budget.most = BUDGET_NONE;
    server->budget.timer.fire = look_around;
    server->budget.retry.fire = on_retry;
    server->budget.watch.done = on_watch;
    list_init(&server->budget.waiting);
}

/* ---- counting ---- */

static struct budget_totals *totals_of(const struct server *server)
{
    return &server->control->budget.totals;
}

static void synchronize(struct server *server, int64_t tolerance)
{
    struct budget *budget = &server->budget;
    int64_t *total = &totals_of(server)->used, added = budget->used - budget->published;
    if (added > tolerance || added < -tolerance) {
        __atomic_add_fetch(total, added, __ATOMIC_RELAXED);
        budget->published = budget->used;
    }
    budget->others = __atomic_load_n(total, __ATOMIC_RELAXED) - budget->published;
}

static void count_in_reserve(struct conn *conn, size_t bytes)
{
    __atomic_add_fetch(&totals_of(conn->server)->reserve_used, (int64_t)bytes - (int64_t)conn->reserve_bytes,
                       __ATOMIC_RELAXED);
    conn->reserve_bytes = bytes;
}

/* A header alone does not count, or those of waiting connections could use a small budget up for good. */
static bool has_begun(const struct conn *conn)
{
    return conn->stream.partial && stream_partial_bytes(&conn->stream) > BROKER_CLAIM_BYTES;
}

void budget_count(struct conn *conn)
{
    const struct stream *stream = &conn->stream;
    size_t bytes = conn->in_flight_bytes + conn->ready_bytes + stream->out_memory +
                   stream_rest_bytes(stream) + (has_begun(conn) ? stream_partial_bytes(stream) : 0);
    conn->server->budget.used += (int64_t)bytes - (int64_t)conn->counted_bytes;
    conn->counted_bytes = bytes;
    if (conn->reserve_bytes)
        count_in_reserve(conn, bytes);
}

void budget_count_transit(struct server *server, int64_t bytes)
{
    server->budget.published -= bytes;
    synchronize(server, UNPUBLISHED_MAX);
}

/* ---- who may be read ---- */

/* Connections that hold memory have to keep moving, while it is short. */
static void watch(struct server *server)
{
    struct budget *budget = &server->budget;
    if (timer_is_set(&budget->timer))
        return;
    budget->looked = false;
    timer_set(server->timers, &budget->timer, env_now(server->env));
}

/* A new request is mostly small, and comes in one piece: for those there is a little more. */
static bool has_room(const struct conn *conn)
{
    const struct budget *budget = &conn->server->budget;
    int64_t excess = budget->used + budget->others - budget->most;
    return excess < 0 || (excess < budget->most / 4 && !has_begun(conn));
}

/* What is missing to tell whose request it is. This never includes a request's last byte. */
static size_t header_bytes_missing(const struct stream *stream)
{
    const struct frame *frame = stream->partial;
    if (!frame)
        return sizeof stream->head - stream->head_size;
    bool is_missing = frame->size < BROKER_CLAIM_BYTES && frame->wanted > BROKER_CLAIM_BYTES;
    return is_missing ? BROKER_CLAIM_BYTES - frame->size : 0;
}

static bool fits_reserve(const struct conn *conn)
{
    const struct frame *frame = conn->stream.partial;
    if (!frame || !broker_conns_is_claimed(conn, frame))
        return false;

    int64_t quarter = conn->server->budget.most / 4, size = quarter > RESERVE_MIN ? quarter : RESERVE_MIN;
    int64_t used = __atomic_load_n(&totals_of(conn->server)->reserve_used, __ATOMIC_RELAXED);
    return used + (int64_t)(frame->wanted - frame->size) <= (conn->preferred ? size : size / 2);
}

/* false: nothing of it may be read. */
static bool read_beyond_budget(struct conn *conn)
{
    struct stream *stream = &conn->stream;
    if (stream_rest_bytes(stream)) /* Those come first, and are in memory already. */
        return conn->preferred;

    size_t size = header_bytes_missing(stream);
    if (!size && fits_reserve(conn)) {
        size = stream->partial->wanted - stream->partial->size;
        count_in_reserve(conn, conn->counted_bytes + size);
    }
    if (size && !stream->paused)
        stream_read_some(stream, size);
    return size > 0;
}

bool budget_refuses(struct conn *conn)
{
    struct server *server = conn->server;
    struct budget *budget = &server->budget;
    if (budget->shared)
        synchronize(server, UNPUBLISHED_MAX);
    if (has_room(conn) || conn == budget->favoured || conn_is_free(conn))
        return false;
    if (read_beyond_budget(conn))
        return true;

    list_unlink(&conn->waiting);
    list_push(&budget->waiting, &conn->waiting);
    watch(server);
    conn_update_pause(conn);
    return true;
}

/* ---- who goes on ---- */

/* It has a request in memory that was not read to its end, or not looked at since a pause. */
static bool is_half_read(const struct conn *conn)
{
    return has_begun(conn) || stream_rest_bytes(&conn->stream);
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

static void set_ticket(struct budget *budget, uint64_t ticket)
{
    __atomic_store_n(&budget->ticket, ticket, __ATOMIC_RELAXED);
    budget->ticket_used = false;
}

/* Takes a ticket, unless this loop has an unused one. */
static bool may_favour(struct server *server)
{
    struct budget *budget = &server->budget;
    if (!budget->shared)
        return true;
    if (!budget->ticket || budget->ticket_used)
        set_ticket(budget, __atomic_add_fetch(&totals_of(server)->last_ticket, 1, __ATOMIC_RELAXED));

    const struct loops *loops = server->loop->loops;
    for (int number = 0; number <= loops->started; number++) {
        uint64_t ticket = __atomic_load_n(&loops->at[number]->server->budget.ticket, __ATOMIC_RELAXED);
        if (ticket && ticket < budget->ticket && !loop_is_stalled(loops->at[number]))
            return false;
    }
    budget->ticket_used = true;
    return true;
}

static void let_next_go_on(struct server *server)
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
    for (struct conn *next; !budget->favoured && (next = find_half_read(budget)) && may_favour(server);) {
        list_unlink(&next->waiting);
        conn_update_pause(next);
        if (!next->stream.paused)
            budget->favoured = next;
    }
}

void budget_settle(struct server *server)
{
    if (!list_empty(&server->budget.waiting) || server->budget.favoured)
        let_next_go_on(server);
}

/* Small requests and those of brokers need not wait until the shortage is over. */
static void retry_waiting(struct server *server)
{
    list_each_safe(&server->budget.waiting, link) {
        struct conn *conn = container_of(link, struct conn, waiting);
        if (fits_reserve(conn) || (server->budget.shared && !is_half_read(conn) && has_room(conn))) {
            list_unlink(link);
            conn_update_pause(conn);
        }
    }
    budget_settle(server);
}

static void on_retry(struct timer *timer)
{
    struct server *server = container_of(timer, struct server, budget.retry);
    synchronize(server, 0);
    retry_waiting(server);
}

void budget_end_iteration(struct server *server)
{
    struct budget *budget = &server->budget;
    bool has_waiting = !list_empty(&budget->waiting);
    synchronize(server, 0);
    __atomic_store_n(&budget->has_waiting, has_waiting, __ATOMIC_RELAXED);
    if (server == server->control && budget->totals.clients != server->admission.all.count)
        __atomic_store_n(&budget->totals.clients, server->admission.all.count, __ATOMIC_RELAXED);

    if (budget->ticket && !budget->favoured && !find_half_read(budget))
        set_ticket(budget, 0);
    if (has_waiting && !timer_is_set(&budget->retry))
        timer_set(server->timers, &budget->retry,
                  env_now(server->env) + (budget->ticket ? TICKET_RETRY_MS : RETRY_MS));
}

void budget_leave(struct conn *conn)
{
    struct budget *budget = &conn->server->budget;
    list_unlink(&conn->waiting);
    budget->used -= (int64_t)conn->counted_bytes;
    conn->counted_bytes = 0;
    if (conn->reserve_bytes && !conn->stream.socket)
        count_in_reserve(conn, 0);
    if (budget->favoured == conn)
        budget->favoured = NULL;
    budget_settle(conn->server);
}

/* ---- who has to go ---- */

/*
 * Whoever waits is not read, but he can take his replies. And whoever has asked for something that takes its
 * time may wait for it, but not with more memory than others have.
 */
static bool holds_up_others(const struct conn *conn, int64_t count)
{
    const struct server *server = conn->server;
    int64_t fair = (server->budget.used + server->budget.others) / (count + 1);
    size_t held =
        conn->in_flight ? conn->in_flight_bytes + conn->ready_bytes + stream_rest_bytes(&conn->stream) : 0;
    bool is_greedy = (int64_t)held > (fair > MODEST ? fair : MODEST);
    bool could_move = conn->stream.out_memory || (conn->stream.partial && !conn->stream.paused) || is_greedy;
    bool is_excused = conn_is_free(conn) || conn->stream.queued_events; /* That one waits for this loop. */
    return could_move && !is_excused && conn->stream.moved - conn->seen_moved < MOVED_MIN;
}

static void on_watch(struct job *job)
{
    struct server *server = container_of(job, struct server, budget.watch);
    __atomic_store_n(&server->budget.watch_posted, false, __ATOMIC_RELEASE);
    watch(server);
}

/* Do connections wait on any loop? If they do on this one, all others are told. */
static bool share_shortage(struct server *server)
{
    const struct loops *loops = server->loop->loops;
    bool here = !list_empty(&server->budget.waiting), anywhere = here;
    for (int number = 0; number <= loops->started; number++) {
        struct budget *other = &loops->at[number]->server->budget;
        if (other == &server->budget)
            continue;
        anywhere |= __atomic_load_n(&other->has_waiting, __ATOMIC_RELAXED);
        if (here && !__atomic_exchange_n(&other->watch_posted, true, __ATOMIC_ACQUIRE))
            loop_post(server->loop, number, &other->watch);
    }
    return anywhere;
}

static void look_around(struct timer *timer)
{
    struct budget *budget = container_of(timer, struct budget, timer);
    struct server *server = container_of(budget, struct server, budget);
    int64_t count = server->admission.all.count;
    bool awaited = true;
    if (budget->shared) {
        synchronize(server, 0);
        awaited = share_shortage(server);
        count = __atomic_load_n(&totals_of(server)->clients, __ATOMIC_RELAXED);
    }
    list_each_safe(&server->conns, link) {
        struct conn *conn = (struct conn *)(void *)link;
        if (budget->shared) /* Other loops close connections at the same time. */
            synchronize(server, 0);
        if (awaited && budget->looked && budget_is_short(budget) && holds_up_others(conn, count)) {
            if (server_drops(server, DROPPED_MEMORY))
                log_event(server->logger, LOG_WARN, "net",
                          "closing a stalled connection: request memory is low (queued.max.request.bytes)",
                          "peer=%s bytes=%zu", conn->peer, conn->counted_bytes);
            conn_close_for(conn, "request memory is low");
        }
        conn->seen_moved = conn->stream.moved;
    }
    budget->looked = true;
    retry_waiting(server);
    if (!list_empty(&budget->waiting) || (budget->shared && awaited))
        timer_set(server->timers, timer, env_now(server->env) + LOOK_MS);
}
