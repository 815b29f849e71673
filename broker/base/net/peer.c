/* peer.c - see peer.h. */
#include "broker/base/net/peer.h"

#include "broker/base/net/act_as.h"
#include "broker/base/net/due_queue.h"
#include "broker/base/net/header.h"
#include "broker/base/net/login.h"
#include "broker/base/sasl/provider.h"
#include "messages.h"

enum { FRAME_MAX = 256 * 1024 * 1024, RETRY_MS = 50 };
enum { NARROW_BYTES_A_MS = 100 }; /* What a line of 1 Mbit/s carries. */

struct pending {
    struct due_item deadline; /* First. It links the call into `waiting`. */
    struct call call;
    int32_t id;
    struct buf bytes; /* Not sent yet: there is no connection. */
};

static struct peer *peer_of(struct stream *stream)
{
    return container_of(stream, struct peer, stream);
}

static void arm(struct peer *peer)
{
    int64_t next = due_queue_earliest(&peer->waiting);
    if (!peer->stream.socket && peer->port && !list_empty(&peer->waiting) && peer->next_try_ms < next) {
        int64_t now = env_now(peer->env); /* A timer that is set to the past looks as if we had slept. */
        next = peer->next_try_ms > now ? peer->next_try_ms : now;
    }
    if (peer->broken)
        next = env_now(peer->env);
    if (next == INT64_MAX)
        timer_cancel(peer->timers, &peer->timer);
    else if (!timer_is_set(&peer->timer) || peer->timer.at_ms != next)
        timer_set(peer->timers, &peer->timer, next);
}

/* The call is the first of its list, or in none. */
static void answer(struct pending *pending, enum err err, void *response, struct arena *arena)
{
    list_unlink(&pending->deadline.link);
    pending->call.on_reply(pending->call.context, err, response, arena);
    buf_free(&pending->bytes);
    mem_free(pending);
}

/* Fails the calls that are waiting now; what their owners ask anew waits for the next connection. */
static void fail_all(struct peer *peer, enum err err)
{
    struct list failed;
    list_init(&failed);
    while (!list_empty(&peer->waiting)) {
        struct list *link = peer->waiting.next;
        list_unlink(link);
        list_push(&failed, link);
    }
    while (!list_empty(&failed))
        answer((struct pending *)(void *)failed.next, err, NULL, NULL);
}

static void give_up(struct peer *peer)
{
    stream_close(&peer->stream);
    peer->connected = peer->introduced = false;
    if (peer->act_as)
        peer->act_as->is_accepted = false;
    peer->sender.given_up++;
    nudges_note_end(&peer->nudges);
}

static void forget_greeting(struct peer *peer)
{
    if (peer->scram)
        scram_free(peer->scram);
    mem_free(peer->scram);
    peer->scram = NULL;
    if (peer->exchange)
        peer->exchange->close(peer->exchange);
    peer->exchange = NULL;
    peer->greeting = PEER_GREETED;
}

static void lost(struct peer *peer, enum err err)
{
    bool stood = peer->connected;
    bool backs_off = !stood || peer->exchange; /* A provider may fail at once, again and again. */
    forget_greeting(peer);
    peer->broken = false;
    peer->refused = !stood;
    peer->tls_failure = peer->tls && peer->stream.socket ? peer->stream.socket->tls_failure : NULL;
    give_up(peer);
    peer->next_try_ms = env_now(peer->env) + (backs_off ? RETRY_MS : 0);
    fail_all(peer, err);
    if (peer->on_lost)
        peer->on_lost(peer);
    arm(peer);
}

static void on_end(struct stream *stream, enum err why, int32_t size)
{
    struct peer *peer = peer_of(stream);
    (void)size;
    if (peer->sending)
        peer->broken = true;
    else
        lost(peer, why == ERR_LIMIT ? ERR_CORRUPT : ERR_CLOSED);
}

static bool is_sent(const struct list *link)
{
    return ((const struct pending *)(const void *)link)->bytes.size == 0;
}

/* ---- lossy lines ---- */

/* Only nodes do, and only for an answer; and not while they have to say who they are. */
static bool may_nudge(const struct peer *peer, int64_t now_ms)
{
    return peer->sender.id && peer->connected && !peer->broken && !list_empty(&peer->waiting) &&
           peer->greeting == PEER_GREETED && now_ms < peer->greet_again_ms;
}

/* Something has just come or gone. */
static void begin_silence(struct peer *peer, int64_t now_ms)
{
    int64_t due_ms =
        may_nudge(peer, now_ms) ? nudges_due_ms(&peer->nudges, peer->stream.socket, now_ms) : INT64_MAX;
    if (due_ms == INT64_MAX)
        timer_cancel(peer->timers, &peer->silence);
    else
        timer_set(peer->timers, &peer->silence, due_ms);
}

static void on_silence(struct timer *timer)
{
    struct peer *peer = container_of(timer, struct peer, silence);
    int64_t now = env_now(peer->env);
    struct buf nudge = {0};
    if (!may_nudge(peer, now))
        return;
    buf_put_u32(&nudge, 0);
    header_put(&nudge, &(struct request_header){
                           API_API_VERSIONS, NUDGE_VERSION, NUDGE_ID, str_of(peer->client_id), {0}});
    put_be32(nudge.data, (uint32_t)(nudge.size - 4));
    nudges_note_sent(&peer->nudges);
    stream_send(&peer->stream, &nudge, NULL);
    begin_silence(peer, now);
}

static bool answers_nudge(struct peer *peer, struct cursor in)
{
    return header_take_answer(&in, API_API_VERSIONS, 0) == NUDGE_ID && nudges_note_answer(&peer->nudges);
}

/* ---- calls ---- */

/* A step towards being heard is done. Far away all of them together outlast a call, at each attempt. */
static void renew_unsent(struct peer *peer)
{
    list_each(&peer->waiting, link) {
        struct pending *pending = (struct pending *)(void *)link;
        if (!is_sent(link))
            pending->deadline.at_ms = env_now(peer->env) + pending->call.timeout_ms;
    }
    due_queue_refresh(&peer->waiting);
    arm(peer);
}

/* Who he is comes first, and nothing else may be under way then. */
static void greet(struct peer *peer)
{
    if (!list_empty(&peer->waiting) && is_sent(peer->waiting.next)) {
        peer->greeting = PEER_GREETS_SOON;
        return;
    }
    peer->greeting = PEER_GREETS;
    if (peer->login)
        login_begin(peer);
    else
        act_as_begin(peer, 0);
}

struct peer_response peer_response_take(struct arena *arena)
{
    struct peer_response *owner = container_of(arena, struct peer_response, arena), taken = *owner;
    *owner = (struct peer_response){0};
    return taken;
}

void peer_response_free(struct peer_response *response)
{
    arena_free(&response->arena);
    frame_free(response->frame);
}

static void on_frame(struct stream *stream, struct frame *frame)
{
    struct peer *peer = peer_of(stream);
    struct cursor in = cursor_of(frame->data, frame->size);
    if (answers_nudge(peer, in)) {
        frame_free(frame);
        return;
    }
    struct pending *pending =
        list_empty(&peer->waiting) ? NULL : (struct pending *)(void *)peer->waiting.next;
    if (!pending || header_take_answer(&in, pending->call.key, pending->call.version) != pending->id) {
        frame_free(frame);
        lost(peer, ERR_CORRUPT);
        return;
    }
    if (peer->traffic) {
        peer->traffic->responses++;
        peer->traffic->bytes_in += sizeof(int32_t) + frame->size;
    }
    const struct wire_message *message = wire_apis[pending->call.key].response;
    struct peer_response memory = {.arena = {.limit = 64 * 1024 + frame->size * 16}, .frame = frame};
    void *response = NULL;
    enum err err =
        in.bad ? ERR_CORRUPT : wire_decode(message, pending->call.version, &in, &memory.arena, &response);
    answer(pending, err, err ? NULL : response, &memory.arena);
    peer_response_free(&memory);
    if (peer->greeting == PEER_GREETS_SOON && peer->connected)
        greet(peer);
    arm(peer);
}

static void drop_unwanted(struct peer *peer)
{
    list_each_safe(&peer->waiting, link) {
        struct pending *pending = (struct pending *)(void *)link;
        if (peer->is_wanted && !peer->is_wanted(&pending->call)) {
            due_queue_remove(&peer->waiting, &pending->deadline);
            answer(pending, ERR_CLOSED, NULL, NULL);
        }
    }
}

static void send_pending(struct peer *peer, struct pending *pending)
{
    /* A client's request must never leave with the rights of the node. */
    verify(!peer->act_as || peer->act_as->is_accepted || pending->call.key == API_ACT_AS ||
           pending->call.key == API_SASL_HANDSHAKE || pending->call.key == API_SASL_AUTHENTICATE);
    if (peer->traffic) {
        peer->traffic->requests++;
        peer->traffic->bytes_out += pending->bytes.size;
    }
    stream_send(&peer->stream, &pending->bytes, NULL);
}

static void send_waiting(struct peer *peer)
{
    list_each(&peer->waiting, link) {
        struct pending *pending = (struct pending *)(void *)link;
        if (pending->bytes.size)
            send_pending(peer, pending);
        if (!peer->stream.socket)
            return;
    }
}

/* Each byte earns a millisecond, up to the whole time of the call: a peer that drips runs out of it. */
static void note_arriving(struct peer *peer, uint64_t bytes)
{
    peer->arriving_ms = env_now(peer->env);
    list_each(&peer->waiting, link) {
        struct pending *pending = (struct pending *)(void *)link;
        int64_t earned = pending->deadline.at_ms + (int64_t)bytes;
        int64_t most = peer->arriving_ms + pending->call.timeout_ms;
        pending->deadline.at_ms = earned < most ? earned : most;
    }
    due_queue_refresh(&peer->waiting);
    arm(peer);
}

static void on_ready(struct socket *socket, int events)
{
    struct peer *peer = socket->owner;
    if (events & SOCKET_FAILED) {
        peer->gone = events & SOCKET_REFUSED;
        lost(peer, ERR_CLOSED);
        return;
    }
    if (!peer->connected && (events & SOCKET_WRITE)) {
        drop_unwanted(peer);
        renew_unsent(peer);
        peer->connected = true;
        peer->refused = false;
        peer->greet_again_ms = INT64_MAX;
        if (peer->login || peer->act_as)
            greet(peer);
        else
            send_waiting(peer);
        if (!peer->stream.socket)
            return;
    }
    uint64_t before = peer->stream.moved;
    stream_ready(&peer->stream, events);
    if (peer->stream.partial && peer->stream.moved > before)
        note_arriving(peer, peer->stream.moved - before);
    if (peer->stream.moved > before)
        peer->nudges.in_vain = 0;
    begin_silence(peer, env_now(peer->env));
}

static void connect_now(struct peer *peer)
{
    peer->gone = false;
    const struct env_ops *ops = peer->env->ops;
    struct socket *socket = peer->tls ? ops->connect_tls(peer->env, peer->host, peer->port, peer->tls)
                                      : ops->connect(peer->env, peer->host, peer->port, peer->remote);
    socket->owner = peer;
    socket->ready = on_ready;
    peer->stream.on_frame = on_frame;
    peer->stream.on_end = on_end;
    stream_open(&peer->stream, socket, peer->scratch, peer->frame_max);
    socket->ops->want(socket, SOCKET_READ | SOCKET_WRITE);
}

static void on_timer(struct timer *timer)
{
    struct peer *peer = container_of(timer, struct peer, timer);
    int64_t now = env_now(peer->env);
    if (peer->broken) {
        lost(peer, ERR_CLOSED);
        return;
    }
    if (due_queue_earliest(&peer->waiting) <= now) {
        /* Answers come in order, so nothing behind it can be told apart any more. */
        lost(peer, ERR_TIMEOUT);
        return;
    }
    if (!peer->stream.socket && peer->port && !list_empty(&peer->waiting) && now >= peer->next_try_ms)
        connect_now(peer);
    arm(peer);
}

void peer_init(struct peer *peer, struct env *env, struct timers *timers, struct scratch *scratch,
               const char *host, int port, const char *client_id)
{
    *peer = (struct peer){.env = env,
                          .timers = timers,
                          .scratch = scratch,
                          .host = mem_copy_text(host, strlen(host)),
                          .port = port,
                          .client_id = client_id,
                          .authenticate_version = 2,
                          .frame_max = FRAME_MAX};
    peer->timer.fire = on_timer;
    peer->silence.fire = on_silence;
    list_init(&peer->waiting);
}

void peer_disconnect(struct peer *peer)
{
    give_up(peer);
    forget_greeting(peer);
    fail_all(peer, ERR_CLOSED);
    arm(peer);
}

void peer_move(struct peer *peer, const char *host, int port)
{
    if (peer->port == port && strcmp(peer->host, host) == 0)
        return;
    bool was_somewhere = peer->port != 0;
    mem_free(peer->host);
    peer->host = mem_copy_text(host, strlen(host));
    peer->port = port;
    peer->next_try_ms = 0;
    if (was_somewhere)
        peer_disconnect(peer);
    arm(peer);
}

void peer_free(struct peer *peer)
{
    peer->on_lost = NULL;
    give_up(peer);
    forget_greeting(peer);
    fail_all(peer, ERR_CLOSED);
    while (!list_empty(&peer->waiting)) /* Asked anew while failing: told at once. */
        fail_all(peer, ERR_CLOSED);
    timer_cancel(peer->timers, &peer->timer);
    timer_cancel(peer->timers, &peer->silence);
    mem_free(peer->host);
    peer->host = NULL;
}

static struct pending *new_pending(struct peer *peer, const struct call *call, const void *request)
{
    const struct wire_message *message = wire_apis[call->key].request;
    struct pending *pending = mem_zalloc(sizeof *pending);
    pending->call = *call;
    pending->id = peer->next_id;
    peer->next_id = peer->next_id < INT32_MAX ? peer->next_id + 1 : 0;
    struct buf *out = &pending->bytes;
    buf_put_u32(out, 0);
    struct request_header header = {call->key, call->version, pending->id, str_of(peer->client_id), {0}};
    if (!peer->introduced)
        header.sender = peer->sender;
    header_put(out, &header);
    wire_encode(message, call->version, request, out, NULL);
    put_be32(out->data, (uint32_t)(out->size - 4));
    pending->call.timeout_ms += (int64_t)(out->size / NARROW_BYTES_A_MS);
    pending->deadline.at_ms = env_now(peer->env) + pending->call.timeout_ms;
    return pending;
}

static void send_now(struct peer *peer, struct pending *pending)
{
    peer->sending = true;
    send_pending(peer, pending);
    peer->sending = false;
}

void peer_call(struct peer *peer, const struct call *call, const void *request)
{
    struct pending *pending = new_pending(peer, call, request);
    bool stands = peer->connected && !peer->broken;
    peer->introduced = stands; /* What is asked before that need not leave. */
    if (stands && peer->login && peer->greeting == PEER_GREETED && env_now(peer->env) >= peer->greet_again_ms)
        greet(peer);
    due_queue_insert(&peer->waiting, &peer->waiting, &pending->deadline);
    if (stands && !peer->broken && peer->greeting == PEER_GREETED)
        send_now(peer, pending);
    begin_silence(peer, env_now(peer->env));
    arm(peer);
}

int64_t peer_asked_ms(const struct peer *peer)
{
    const struct pending *oldest = (const struct pending *)(const void *)peer->waiting.next;
    return list_empty(&peer->waiting) ? INT64_MAX : oldest->deadline.at_ms - oldest->call.timeout_ms;
}

void peer_greet(struct peer *peer, const struct call *call, const void *request)
{
    struct pending *pending = new_pending(peer, call, request);
    peer->greet_again_ms = env_now(peer->env);
    due_queue_insert(&peer->waiting, peer->waiting.next, &pending->deadline); /* Before the first one. */
    send_now(peer, pending);
    renew_unsent(peer);
}

void peer_greeted(struct peer *peer, int64_t session_ms)
{
    forget_greeting(peer);
    if (peer->act_as && !peer->act_as->is_accepted) {
        peer->greeting = PEER_GREETS;
        act_as_begin(peer, session_ms);
        return;
    }
    /*
     * In good time. The session began before its answer came, and whoever speaks when it is over has to go:
     * so what is said now has to get there before that, however busy the other side is.
     */
    peer->greet_again_ms = session_ms > 0 ? peer->greet_again_ms + session_ms / 2 : INT64_MAX;
    renew_unsent(peer);
    send_waiting(peer);
}

void peer_give_up(struct peer *peer)
{
    peer->broken = true;
    arm(peer);
}
