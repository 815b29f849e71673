/* local_call.c - see local_call.h. */
#include "broker/base/net/local_call.h"

#include "broker/base/net/header.h"

enum { EXCESS_BYTES_MAX = 256 * 1024 * 1024, SIZE_PREFIX = 4, NS_PER_MS = 1000000 };

struct local_call {
    /* Only the caller's loop uses these. */
    struct list waiting;
    struct timer timer;
    struct request *waiter;

    /* Only the target uses these. */
    bool *has_returned; /* NULL: its handler is not running. */
    int64_t counted_bytes;

    struct call call;
    struct job job;
    struct list queued;
    struct server *from;
    _Atomic bool is_given_up;
    void (*handle)(struct request *request);
    struct conn conn; /* Its server is that of the target. */
    struct arena texts;
    struct str client_id;
    bool of_broker;
    struct buf bytes; /* The request, and later the response. */
};

void local_calls_init(struct server *server)
{
    list_init(&server->local.waiting);
    list_init(&server->local.own);
    list_init(&server->local.clients);
}

static void pass(struct local_call *self, struct server *from, const struct server *to,
                 void (*next)(struct job *job))
{
    self->job.done = next;
    if (from == to)
        list_push(&from->local.own, &self->queued);
    else
        loop_post(from->loop, to->loop->number, &self->job);
}

/* ---- back on the caller's loop ---- */

static struct timer *timer_of(struct local_call *self)
{
    return self->waiter ? &self->waiter->timer : &self->timer;
}

static void reply(struct local_call *self, enum err err, void *response, struct arena *arena)
{
    self->is_given_up = true;
    list_unlink(&self->waiting);
    timer_cancel(self->from->timers, timer_of(self));
    self->call.on_reply(self->call.context, err, response, arena);
}

static void on_timeout(struct timer *timer)
{
    reply(container_of(timer, struct local_call, timer), ERR_TIMEOUT, NULL, NULL);
}

static void on_waiter_timeout(struct timer *timer)
{
    reply(container_of(timer, struct request, timer)->context, ERR_TIMEOUT, NULL, NULL);
}

static void take_response(struct local_call *self)
{
    const struct call *call = &self->call;
    struct arena arena = {.limit = self->waiter ? request_room(self->waiter) + 1 : 0};
    size_t size = self->bytes.size - SIZE_PREFIX;
    struct cursor in =
        cursor_of(memcpy(arena_alloc(&arena, size), self->bytes.data + SIZE_PREFIX, size), size);
    buf_free(&self->bytes);

    void *response = NULL;
    header_take_answer(&in, call->key, call->version);
    enum err err = wire_decode(wire_apis[call->key].response, call->version, &in, &arena, &response);

    reply(self, err, err ? NULL : response, &arena);
    arena_free(&arena);
}

static void on_returned(struct job *job)
{
    struct local_call *self = container_of(job, struct local_call, job);
    if (!self->is_given_up && self->bytes.size)
        take_response(self);
    else if (!self->is_given_up)
        reply(self, ERR_CLOSED, NULL, NULL);

    sender_status_unref(self->conn.status);
    arena_free(&self->texts);
    buf_free(&self->bytes);
    mem_free(self);
}

/* ---- on the target ---- */

void local_call_return(struct conn *conn, struct buf *reply)
{
    struct local_call *self = container_of(conn, struct local_call, conn);
    struct budget *budget = &conn->server->budget;
    verify(conn->origin != ORIGIN_SOCKET && list_empty(&conn->requests));

    budget->used -= self->counted_bytes;
    if (self->has_returned)
        *self->has_returned = true;

    buf_free(&self->bytes);
    self->bytes = *reply;
    pass(self, conn->server, self->from, on_returned);
}

bool request_is_abandoned(const struct request *request)
{
    const struct conn *conn = request->conn;
    return !conn ||
           (conn->origin != ORIGIN_SOCKET && container_of(conn, struct local_call, conn)->is_given_up);
}

static struct request *new_request(struct local_call *self)
{
    struct request *request = mem_zalloc(sizeof *request);
    request->conn = &self->conn;
    request->server = self->conn.server;
    request->key = self->call.key;
    request->version = self->call.version;
    request->client_id = self->client_id;
    request->of_broker = self->of_broker;
    request->migrated = true;
    request->arrived_ns = env_now_ns(request->server->env);
    request->arrived_ms = request->arrived_ns / NS_PER_MS;

    request->frame = mem_alloc(sizeof *request->frame);
    *request->frame = (struct frame){.data = self->bytes.data, .size = self->bytes.size};
    request->body_bytes = cursor_of(self->bytes.data, self->bytes.size);
    self->bytes = (struct buf){0};

    list_push(&self->conn.requests, &request->link);
    return request;
}

/* Many calls may have been read before the first has taken any memory. */
static bool is_far_over(const struct budget *budget)
{
    return budget->used + budget->others - EXCESS_BYTES_MAX > budget_whole(budget);
}

static void handle(struct job *job)
{
    struct local_call *self = container_of(job, struct local_call, job);
    struct server *server = self->conn.server;
    bool is_rejected = !self->of_broker && is_far_over(&server->budget);
    if (is_rejected || self->is_given_up || server->loop->loops->closing ||
        sender_has_left(self->conn.status)) {
        local_call_return(&self->conn, &(struct buf){0});
        return;
    }

    struct request *request = new_request(self);
    bool has_returned = false;
    self->has_returned = &has_returned;
    if (wire_decode(wire_apis[request->key].request, request->version, &request->body_bytes, &request->arena,
                    &request->body))
        request_abort(request);
    else if (self->handle)
        self->handle(request);
    else
        server->on_request(request);
    if (has_returned)
        return;

    self->has_returned = NULL;
    request_count(request);
    self->counted_bytes = (int64_t)(request->held_bytes + request->reply.size);
    server->budget.used += self->counted_bytes;
}

static void on_arrived(struct job *job)
{
    struct local_call *self = container_of(job, struct local_call, job);
    job->done = handle;
    if (self->of_broker || self->conn.server->loop->loops->closing)
        handle(job);
    else
        list_push(&self->conn.server->local.clients, &self->queued);
}

static bool run_first(struct list *queue)
{
    if (list_empty(queue))
        return false;

    struct local_call *self = container_of(queue->next, struct local_call, queued);
    list_unlink(&self->queued);
    self->job.done(&self->job);
    return true;
}

bool local_calls_deliver(struct server *server)
{
    bool any = false;
    while (run_first(&server->local.own))
        any = true;
    return any;
}

bool local_calls_serve_client(struct server *server)
{
    return run_first(&server->local.clients);
}

/* ---- on the caller's loop, before ---- */

static char *copy_text(struct local_call *self, const char *text)
{
    return text ? memcpy(arena_alloc(&self->texts, strlen(text) + 1), text, strlen(text) + 1) : NULL;
}

static void copy_identity(struct local_call *self, const struct request *client)
{
    const struct conn *from = client->conn;
    struct conn *to = &self->conn;
    verify(from != NULL && !client->envelope);

    to->origin = ORIGIN_LOOP;
    to->listener = from->listener;
    to->peer = copy_text(self, from->peer);
    to->user = copy_text(self, from->user);
    to->acts_as = copy_text(self, from->acts_as);
    to->acts_from = copy_text(self, from->acts_from);
    to->acts_via = copy_text(self, from->acts_via);
    to->groups = user_groups_copy(&self->texts, from->groups);
    to->software = copy_text(self, from->software);
    to->software_version = copy_text(self, from->software_version);
    to->status = sender_status_ref(from->status);
    self->client_id = arena_str(&self->texts, client->client_id);
    self->of_broker = client->of_broker;
}

void local_call(struct server *from, const struct local_target *target, const struct call *call,
                const void *body)
{
    struct local_call *self = mem_zalloc(sizeof *self);
    self->call = *call;
    self->from = from;
    self->handle = target->handle;
    self->conn.server = from->loop->loops->at[target->loop]->server;
    list_init(&self->conn.requests);
    wire_encode(wire_apis[call->key].request, call->version, body, &self->bytes, NULL);

    if (target->client) {
        copy_identity(self, target->client);
    } else {
        self->conn.origin = ORIGIN_NODE;
        self->client_id = STR("cairn-broker");
        self->of_broker = true;
    }

    list_push(&from->local.waiting, &self->waiting);
    self->timer.fire = on_timeout;
    self->waiter = target->waiter;
    if (self->waiter) {
        self->waiter->context = self;
        self->waiter->timer.fire = on_waiter_timeout;
        self->waiter->impatient = true;
    }
    if (call->timeout_ms > 0)
        timer_set(from->timers, timer_of(self), env_now(from->env) + call->timeout_ms);
    pass(self, from, self->conn.server, on_arrived);
}

void local_calls_close(struct server *server)
{
    verify(server->loop->loops->closing);
    while (!list_empty(&server->local.waiting))
        reply(container_of(server->local.waiting.next, struct local_call, waiting), ERR_CLOSED, NULL, NULL);

    while (local_calls_are_due(server)) {
        local_calls_serve_client(server);
        local_calls_deliver(server);
    }
}

void local_calls_check(const struct server *server)
{
    list_each(&server->local.waiting, link) {
        struct local_call *self = container_of(link, struct local_call, waiting);
        verify(self->from == server);
        verify(!self->is_given_up);
        verify(timer_is_set(timer_of(self)) == (self->call.timeout_ms > 0));
    }
    list_each(&server->local.clients, link)
        verify(container_of(link, struct local_call, queued)->conn.server == server);
}
