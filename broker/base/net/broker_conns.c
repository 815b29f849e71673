/* broker_conns.c - see broker_conns.h. */
#include "broker/base/net/conn.h"

#include "messages.h"

enum { UNCOUNTED_MAX = 128, SHARED_PER_BROKER = 4 * DATA_LOOPS_MAX };
enum { CHECK_MS = 100, FIRST_REQUEST_MS = 1000 };
enum { CLIENT_ID_POS = 10 };

bool broker_conns_is_proof(int key)
{
    return key == API_FETCH || key == API_ADD_PARTITIONS_TO_TXN || key == API_WRITE_TXN_MARKERS ||
           (key >= API_INITIALIZE_SHARE_GROUP_STATE && key <= API_READ_SHARE_GROUP_STATE_SUMMARY);
}

bool broker_conns_is_claimed(const struct conn *conn, const struct frame *frame)
{
    if (frame->size < BROKER_CLAIM_BYTES)
        return false;

    int key = get_be16(frame->data);
    bool logs_in = key == API_API_VERSIONS || key == API_SASL_HANDSHAKE || key == API_SASL_AUTHENTICATE;
    if (!logs_in && !broker_conns_is_proof(key))
        return false;

    const uint8_t *id = frame->data + CLIENT_ID_POS;
    size_t size = BROKER_CLAIM_BYTES - CLIENT_ID_POS;
    return conn->preferred || memcmp(id, "cairn-replica", size) == 0 || memcmp(id, "cairn-broker", size) == 0;
}

/* Yields the number of shared connections from the address afterwards. */
static int add_shared(struct broker_conns *self, const char *peer, int added)
{
    int *count = map_get_str(&self->addresses, str_of(peer));
    if (!count) {
        count = mem_zalloc(sizeof *count);
        map_put_str(&self->addresses, str_of(peer), count);
    }

    int result = *count += added;
    self->shared_count += (size_t)added;
    verify(result >= 0);
    if (result == 0)
        mem_free(map_remove_str(&self->addresses, str_of(peer)));
    return result;
}

static bool has_broker(const struct server *server, const char *peer)
{
    return map_get_str(&server->broker_conns.addresses, str_of(peer)) != NULL;
}

/* ---- connections beyond the limits ---- */

bool broker_conns_have_room(const struct server *server, int listener)
{
    const struct broker_conns *self = &server->broker_conns;
    return self->shared_count && listener == self->listener && self->uncounted_count < UNCOUNTED_MAX;
}

/* On a dedicated listener, counting it would close a client's connection. */
static bool displaces_client(const struct admission *admission)
{
    return admission->all.count >= admission->all.most;
}

bool broker_conns_want(struct server *server, int listener, const char *peer)
{
    const struct admission *admission = &server->admission;
    if (!broker_conns_have_room(server, listener))
        return false;
    if (admission_address_is_full(admission, str_of(peer)))
        return has_broker(server, peer);
    return admission_is_full(admission, listener) ||
           (displaces_client(admission) && has_broker(server, peer));
}

void broker_conns_add_pending(struct conn *conn)
{
    struct server *server = conn->server;
    struct broker_conns *self = &server->broker_conns;
    verify(conn->standing == CONN_COUNTED && !conn->controller);
    conn->standing = CONN_PENDING;
    conn->accepted_ms = env_now(server->env);
    list_push(&self->uncounted, &conn->visit);
    self->uncounted_count++;
    if (!timer_is_set(&self->timer))
        timer_set(server->timers, &self->timer, conn->accepted_ms + CHECK_MS);
}

static void unlist(struct conn *conn, enum conn_standing standing)
{
    verify(conn->standing >= CONN_PENDING);
    list_unlink(&conn->visit);
    conn->server->broker_conns.uncounted_count--;
    conn->standing = standing;
}

static void make_wait(struct conn *conn)
{
    conn->standing = CONN_WAITING;
    conn_hold(conn);
}

static void settle_one(struct conn *conn)
{
    struct server *server = conn->server;
    struct admission *admission = &server->admission;
    bool waits = conn->standing == CONN_WAITING;
    if (admission_address_is_full(admission, str_of(conn->peer))) {
        if (waits) {
            server_log_crowded_address(server, conn->peer);
            conn_close_for(conn, "too many connections");
        }
        return;
    }
    if (admission_is_full(admission, conn->listener) || (!waits && displaces_client(admission)))
        return;

    admission_count(admission, conn->listener, str_of(conn->peer));
    unlist(conn, CONN_COUNTED);
    conn_note_use(conn);
    if (waits)
        conn_release(conn);
}

void broker_conns_settle(struct server *server)
{
    list_each_safe(&server->broker_conns.uncounted, link)
        settle_one(container_of(link, struct conn, visit));
    server_make_room(server);
}

bool broker_conns_screen(struct conn *conn, struct frame *frame)
{
    if (has_broker(conn->server, conn->peer) && broker_conns_is_claimed(conn, frame))
        return true;

    make_wait(conn);
    stream_pause(&conn->stream, true);
    stream_put_back(&conn->stream, frame);
    timer_set(conn->server->timers, &conn->server->broker_conns.timer, env_now(conn->server->env));
    return false;
}

static void on_timer(struct timer *timer)
{
    struct server *server = container_of(timer, struct server, broker_conns.timer);
    int64_t now = env_now(server->env);
    list_each(&server->broker_conns.uncounted, link) {
        struct conn *conn = container_of(link, struct conn, visit);
        bool logs_in = conn->stream.moved || conn->stream.socket->handshaking;
        if (conn->standing == CONN_PENDING &&
            now - conn->accepted_ms >= (logs_in ? server->limits.login_ms : FIRST_REQUEST_MS))
            make_wait(conn);
    }

    broker_conns_settle(server);
    if (server->broker_conns.uncounted_count)
        timer_set(server->timers, timer, now + CHECK_MS);
}

/* ---- connections that count as one ---- */

void broker_conns_confirm(struct conn *conn, size_t broker_count)
{
    struct server *server = conn->server;
    struct broker_conns *self = &server->broker_conns;
    if (server != server->control || conn->controller || conn->listener != self->listener ||
        !conn->sender.id || conn->standing == CONN_WAITING ||
        self->shared_count >= broker_count * SHARED_PER_BROKER)
        return;

    bool is_first = add_shared(self, conn->peer, 1) == 1;
    verify(conn->standing == CONN_COUNTED || conn->standing == CONN_PENDING);
    if (conn->standing == CONN_PENDING) {
        admission_count(&server->admission, conn->listener, str_of(conn->peer));
        unlist(conn, CONN_COUNTED);
    }
    if (!is_first)
        admission_leave(&server->admission, conn->listener, str_of(conn->peer));
    conn->standing = CONN_SHARED;
}

void broker_conns_leave(struct server *control, struct conn *conn)
{
    if (conn->standing >= CONN_PENDING)
        unlist(conn, CONN_COUNTED);
    else if (conn->standing == CONN_COUNTED || add_shared(&control->broker_conns, conn->peer, -1) == 0)
        admission_leave(&control->admission, conn->listener, str_of(conn->peer));
}

/* ---- the state ---- */

void broker_conns_init(struct server *server)
{
    list_init(&server->broker_conns.uncounted);
    server->broker_conns.timer.fire = on_timer;
}

void broker_conns_free(struct server *server)
{
    verify(server->broker_conns.shared_count == 0);
    timer_cancel(server->timers, &server->broker_conns.timer);
    map_free(&server->broker_conns.addresses);
}

void broker_conns_check(const struct server *server)
{
    const struct broker_conns *self = &server->broker_conns;
    int count = 0;
    list_each(&self->uncounted, link) {
        const struct conn *conn = container_of(link, struct conn, visit);
        verify(conn->standing >= CONN_PENDING);
        verify(conn->server == server->control && !conn->migration.in_transit);
        count++;
    }
    verify(count == self->uncounted_count && count <= UNCOUNTED_MAX);
    verify(implies(count > 0, timer_is_set(&self->timer)));
    verify(self->addresses.count <= self->shared_count);
}
