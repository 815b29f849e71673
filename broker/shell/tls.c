/* tls.c - see tls.h. */
#include "broker/shell/tls.h"

#include "broker/shell/handshakes.h"
#include "broker/shell/shell.h"
#include "broker/shell/tls_expiry.h"
#include "broker/shell/tls_parts.h"

#include <event2/event_struct.h>
#include <openssl/err.h>

enum {
    RECORD_MAX = 16 * 1024,  /* The most that TLS sends in one piece. */
    AHEAD_MAX = 128 * 1024,  /* What is encrypted at a time, before the socket has taken it. */
    OUT_MAX = 2 * AHEAD_MAX, /* Who makes us say more, and does not listen, has to go. */
    /* Read at a time besides what was asked for. OpenSSL goes on for as long as it is sent new keys. */
    ASIDE_MAX = 2 * RECORD_MAX,
};

enum tls_state { TLS_IDLE /* Nothing has come yet. */, TLS_SHAKING, TLS_OPEN, TLS_BROKEN };

struct tls_socket {
    struct socket socket; /* First: what the node sees. */
    struct socket *below;
    struct tls *tls;
    const struct tls_owner *owner;
    SSL *ssl; /* NULL: idle. */
    enum tls_state state;
    int wanted;
    struct buf out;   /* Encrypted, but not taken by the socket below... */
    size_t out_sent;  /* ...apart from so much. */
    int64_t may_read; /* Bytes from below, until the others have had their turn. */
    char *host;       /* Connected to; NULL: it was accepted. */
    bool rest;        /* There is more to read, which the socket below has given away already. */
    /* While the handshake lasts: it takes too long. Later: there is more to read, of which the socket below
     * knows nothing, since it is here already. */
    struct event timer;
    struct shell *shell; /* The loop on which its handshake waits for its turns; NULL: it does not wait. */
    struct handshake handshake;
    bool internal;
    int64_t setup_ms;
    int64_t end_s; /* Once it is open: when the client's certificate expires. */
};

static struct tls_socket *own(struct socket *socket)
{
    return (struct tls_socket *)(void *)socket;
}

/* ---- what is encrypted ---- */

static int bio_write(BIO *bio, const char *data, int size)
{
    struct tls_socket *self = BIO_get_data(bio);
    BIO_clear_flags(bio, BIO_FLAGS_RWS | BIO_FLAGS_SHOULD_RETRY);
    if (self->out.size - self->out_sent > OUT_MAX)
        return -1;
    buf_put(&self->out, data, (size_t)size);
    return size;
}

static int bio_read(BIO *bio, char *data, int size)
{
    struct tls_socket *self = BIO_get_data(bio);
    BIO_clear_flags(bio, BIO_FLAGS_RWS | BIO_FLAGS_SHOULD_RETRY);
    int64_t got = self->may_read > 0 ? self->below->ops->read(self->below, data, (size_t)size) : SOCKET_AGAIN;
    self->may_read -= got > 0 ? got : 0;
    if (got == SOCKET_AGAIN)
        BIO_set_flags(bio, BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY);
    return got < 0 ? -1 : (int)got;
}

static long bio_control(BIO *bio, int command, long number, void *data)
{
    (void)bio;
    (void)number;
    (void)data;
    return command == BIO_CTRL_FLUSH;
}

BIO_METHOD *tls_make_bio(void)
{
    BIO_METHOD *method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "socket");
    verify(method != NULL);
    BIO_meth_set_write(method, bio_write);
    BIO_meth_set_read(method, bio_read);
    BIO_meth_set_ctrl(method, bio_control);
    return method;
}

static void break_off(struct tls_socket *self)
{
    self->state = TLS_BROKEN;
    self->socket.handshaking = false;
    list_unlink(&self->handshake.link);
    self->out_sent = self->out.size = 0;
}

/* false: the socket below has not taken all of it yet. */
static bool flush(struct tls_socket *self)
{
    while (self->out_sent < self->out.size) {
        struct iovec rest = {self->out.data + self->out_sent, self->out.size - self->out_sent};
        int64_t sent = self->below->ops->write(self->below, &rest, 1);
        if (sent == SOCKET_AGAIN)
            return false;
        if (sent < 0) {
            break_off(self);
            break;
        }
        self->out_sent += (size_t)sent;
    }
    self->out_sent = 0;
    buf_free(&self->out); /* Most connections are idle most of the time. */
    return true;
}

/* Asks the socket below for what we and the node wait for. To be called whenever that may have changed. */
static void update(struct tls_socket *self)
{
    int events = self->out.size ? SOCKET_WRITE : 0;
    switch (self->state) {
    case TLS_IDLE: events |= self->host ? SOCKET_WRITE : SOCKET_READ; break;
    case TLS_SHAKING: events |= SOCKET_READ; break;
    case TLS_OPEN: events |= self->wanted; break;
    case TLS_BROKEN: events = 0; break;
    }
    self->below->ops->want(self->below, self->handshake.link.next ? 0 : events);
}

/*
 * Reports soon what the socket below does not know of, if the node wants to hear it. Not before the others
 * have had their turn: whoever speaks without a pause would keep the loop to himself.
 */
static void report_soon(struct tls_socket *self)
{
    static const struct timeval now = {0, 0};
    event_add(&self->timer, &now);
}

/* Of `events`, what the node is to hear. A broken socket answers to all that it waits for. */
static void report(struct tls_socket *self, int events)
{
    if (self->state == TLS_BROKEN)
        events = SOCKET_READ | SOCKET_WRITE;
    if (events & self->wanted)
        self->socket.ready(&self->socket, events & self->wanted);
}

/* ---- the handshake ---- */

static void fail(struct tls_socket *self, const char *why)
{
    if (self->ssl)
        flush(self); /* What OpenSSL says to the other side about it. */
    break_off(self);
    update(self);
    if (why)
        self->owner->on_failure(self->owner->context, &self->socket, self->host, why);
    report_soon(self);
}

static bool begin(struct tls_socket *self)
{
    struct tls *tls = self->tls;
    BIO *bio = BIO_new(tls->bio);
    pthread_mutex_lock(&tls->lock);
    self->ssl = SSL_new(tls->context);
    pthread_mutex_unlock(&tls->lock);
    mem_require(self->ssl && bio);
    BIO_set_data(bio, self);
    BIO_set_init(bio, 1);
    SSL_set_bio(self->ssl, bio, bio);
    self->state = TLS_SHAKING;
    if (!self->host) {
        SSL_set_accept_state(self->ssl);
        return true;
    }
    SSL_set_connect_state(self->ssl);
    X509_VERIFY_PARAM *param = SSL_get0_param(self->ssl);
    bool is_number = X509_VERIFY_PARAM_set1_ip_asc(param, self->host) == 1;
    if (!tls->check_host && is_number)
        X509_VERIFY_PARAM_set1_ip(param, NULL, 0);
    if (!is_number && SSL_set_tlsext_host_name(self->ssl, self->host) != 1)
        return false;
    return is_number || !tls->check_host || SSL_set1_host(self->ssl, self->host) == 1;
}

static bool is_welcome(struct tls_socket *self)
{
    const struct tls_owner *owner = self->owner;
    if (!owner->on_peer)
        return true;
    struct buf name = {0};
    X509 *certificate = SSL_get1_peer_certificate(self->ssl);
    if (certificate)
        tls_put_name(&name, certificate);
    X509_free(certificate);
    bool welcome =
        owner->on_peer(owner->context, &self->socket,
                       certificate ? (struct str){(char *)name.data, (int32_t)name.size} : STR_NULL);
    buf_free(&name);
    return welcome;
}

static const char *explain(const struct tls_socket *self)
{
    if (!self->host && BIO_number_read(SSL_get_rbio(self->ssl)) == 0)
        return NULL; /* Somebody only looked whether there is anybody. */
    long verdict = SSL_get_verify_result(self->ssl);
    if (verdict == X509_V_ERR_EE_KEY_TOO_SMALL || verdict == X509_V_ERR_CA_KEY_TOO_SMALL)
        return "the peer's certificate or its CA has a weak key; reissue it with RSA 2048, EC 256 or more";
    if (verdict == X509_V_ERR_CA_MD_TOO_WEAK)
        return "the peer's certificate is signed with SHA-1 or MD5, which is too weak; reissue it with "
               "SHA-256";
    return verdict != X509_V_OK ? X509_verify_cert_error_string(verdict) : tls_reason();
}

static void shake(struct tls_socket *self)
{
    ERR_clear_error();
    self->may_read = ASIDE_MAX;
    int done = SSL_do_handshake(self->ssl);
    if (done != 1 && SSL_get_error(self->ssl, done) != SSL_ERROR_WANT_READ) {
        fail(self, explain(self));
        return;
    }
    flush(self);
    if (self->state == TLS_BROKEN) {
        fail(self, "the connection was lost");
        return;
    }
    if (done == 1 && !is_welcome(self)) {
        fail(self, TLS_NOBODY);
        return;
    }
    if (done == 1) {
        event_del(&self->timer);
        self->end_s = self->host ? TLS_NEVER_EXPIRES : tls_expiry_of(self->ssl);
        self->state = TLS_OPEN;
        self->socket.handshaking = false;
        self->rest = SSL_has_pending(self->ssl);
        if (self->rest)
            report_soon(self);
    }
    update(self);
}

static void start_setup_timer(struct tls_socket *self)
{
    event_add(&self->timer, &(struct timeval){self->setup_ms / 1000, self->setup_ms % 1000 * 1000});
}

static void on_timer(evutil_socket_t fd, short what, void *context)
{
    struct tls_socket *self = context;
    (void)fd;
    (void)what;
    if (self->state == TLS_IDLE && self->host) {
        self->socket.ready(&self->socket, SOCKET_FAILED); /* Nobody answers there. */
        return;
    }
    if (self->state < TLS_OPEN) {
        fail(self, self->state == TLS_IDLE ? NULL : "the handshake timed out");
        return;
    }
    if (self->state == TLS_OPEN && !(self->rest && (self->wanted & SOCKET_READ)))
        return;
    if (self->state == TLS_OPEN) /* Like a plain socket, it is reported until it is read. */
        report_soon(self);
    report(self, SOCKET_READ);
}

static void on_turn(struct handshake *handshake)
{
    struct tls_socket *self = container_of(handshake, struct tls_socket, handshake);
    verify(self->state < TLS_OPEN);
    if (self->state == TLS_IDLE)
        start_setup_timer(self);
    if (self->state == TLS_SHAKING || begin(self))
        shake(self);
    else
        fail(self, tls_reason());
}

static void await_turn(struct tls_socket *self)
{
    enum handshake_queue queue = self->state == TLS_IDLE ? HANDSHAKES_NEW : HANDSHAKES_BEGUN;
    if (self->state == TLS_IDLE) /* The wait behind other clients does not count against this one. */
        event_del(&self->timer);
    handshakes_add(self->shell, self->internal ? HANDSHAKES_INTERNAL : queue, &self->handshake);
    update(self);
}

static void on_ready(struct socket *below, int events)
{
    struct tls_socket *self = below->owner;
    if (events & SOCKET_FAILED) {
        self->socket.ready(&self->socket, events);
        return;
    }
    if (self->state < TLS_OPEN && self->shell) {
        await_turn(self);
        return;
    }
    if (self->state == TLS_IDLE) {
        if (begin(self))
            shake(self);
        else
            fail(self, tls_reason());
        /* For the node that is a connection, since somebody is there. What it says waits for the keys. */
        if (self->host)
            self->socket.ready(&self->socket, SOCKET_WRITE);
        return;
    }
    if (!flush(self))
        events &= ~SOCKET_WRITE;
    if (self->state == TLS_SHAKING) {
        shake(self);
        return;
    }
    update(self);
    report(self, events);
}

/* ---- for the node ---- */

/* An idle connection needs no timer: nothing passes it in either direction without this check. */
static void end_if_expired(struct tls_socket *self)
{
    if (self->state == TLS_OPEN && tls_expiry_has_passed(self->end_s))
        fail(self, "the client's certificate has expired during the connection");
}

static int64_t tls_read(struct socket *socket, void *data, size_t size)
{
    struct tls_socket *self = own(socket);
    end_if_expired(self);
    if (self->state != TLS_OPEN)
        return self->state == TLS_BROKEN ? SOCKET_BROKEN : SOCKET_AGAIN;
    size_t got = 0, part;
    int done = 1;
    self->may_read = (int64_t)size + ASIDE_MAX;
    ERR_clear_error();
    while (got < size && (done = SSL_read_ex(self->ssl, (char *)data + got, size - got, &part)) == 1)
        got += part;
    int error = got < size ? SSL_get_error(self->ssl, done) : SSL_ERROR_NONE;
    if (error == SSL_ERROR_SSL) /* Such as: the other side does not like our certificate, and says it late. */
        self->owner->on_failure(self->owner->context, socket, self->host, tls_reason());
    flush(self); /* New keys may have been agreed upon. */
    if (error != SSL_ERROR_NONE && error != SSL_ERROR_WANT_READ)
        break_off(self);
    update(self);
    /* Half a piece is none: the other half brings an event. Neither the rest nor the end does. */
    self->rest = got == size && SSL_has_pending(self->ssl);
    if (got && (self->state == TLS_BROKEN || self->rest))
        report_soon(self);
    return got                              ? (int64_t)got
           : error == SSL_ERROR_ZERO_RETURN ? 0
           : self->state == TLS_BROKEN      ? SOCKET_BROKEN
                                            : SOCKET_AGAIN;
}

/* false: nothing can be written now; `result` says why. */
static bool may_write(struct tls_socket *self, int64_t *result)
{
    end_if_expired(self);
    bool ready = self->state == TLS_OPEN && flush(self);
    *result = self->state == TLS_BROKEN ? SOCKET_BROKEN : SOCKET_AGAIN;
    return ready && self->state == TLS_OPEN;
}

static void encrypt(struct tls_socket *self, const void *data, size_t size)
{
    size_t written;
    ERR_clear_error();
    if (SSL_write_ex(self->ssl, data, size, &written) != 1 || written != size)
        break_off(self);
}

static int64_t written(struct tls_socket *self, size_t size)
{
    flush(self);
    update(self);
    return self->state == TLS_BROKEN ? SOCKET_BROKEN : (int64_t)size;
}

/* Small parts leave together: each piece that TLS sends costs some bytes, and the other side's time. */
static int64_t tls_write(struct socket *socket, const struct iovec *parts, int count)
{
    struct tls_socket *self = own(socket);
    uint8_t record[RECORD_MAX];
    size_t filled = 0, total = 0;
    int64_t result;
    if (!may_write(self, &result))
        return result;
    for (int i = 0; i < count && total < AHEAD_MAX; i++)
        for (size_t at = 0; at < parts[i].iov_len && total < AHEAD_MAX;) {
            size_t room = RECORD_MAX - filled, size = parts[i].iov_len - at;
            size = size < room ? size : room;
            memcpy(record + filled, (const uint8_t *)parts[i].iov_base + at, size);
            at += size;
            filled += size;
            total += size;
            if (filled == RECORD_MAX) {
                encrypt(self, record, filled);
                filled = 0;
            }
        }
    if (filled)
        encrypt(self, record, filled);
    return written(self, total);
}

static int64_t tls_send_file(struct socket *socket, struct file *file, int64_t pos, size_t size)
{
    struct tls_socket *self = own(socket);
    uint8_t record[RECORD_MAX];
    size_t total = 0, most = size < AHEAD_MAX ? size : AHEAD_MAX, got;
    int64_t result;
    if (!may_write(self, &result) || !shell_file_is_near(self->below, file, pos, most, size))
        return result;
    while (total < most) {
        size_t part = most - total < RECORD_MAX ? most - total : RECORD_MAX;
        enum err err = file->ops->read(file, pos + (int64_t)total, record, part, &got);
        if (err == ERR_IO)
            __atomic_store_n(&file->unreadable, true, __ATOMIC_RELAXED);
        if (err || got < part) {
            break_off(self); /* The file is shorter than it was: the frame cannot be kept. */
            break;
        }
        encrypt(self, record, part);
        total += part;
    }
    return written(self, total);
}

static void tls_want(struct socket *socket, int events)
{
    struct tls_socket *self = own(socket);
    int more = events & ~self->wanted;
    self->wanted = events;
    update(self);
    if ((more && self->state == TLS_BROKEN) || ((more & SOCKET_READ) && self->rest))
        report_soon(self);
}

static void tls_close(struct socket *socket)
{
    struct tls_socket *self = own(socket);
    if (self->state == TLS_OPEN) {
        ERR_clear_error();
        SSL_shutdown(self->ssl);
        flush(self);
    }
    event_del(&self->timer);
    list_unlink(&self->handshake.link);
    SSL_free(self->ssl);
    self->below->ops->close(self->below);
    buf_free(&self->out);
    mem_free(self->host);
    mem_free(self);
}

static void tls_prefer(struct socket *socket)
{
    struct socket *below = own(socket)->below;
    if (below->ops->prefer)
        below->ops->prefer(below);
}

static uint32_t tls_losses(struct socket *socket)
{
    struct socket *below = own(socket)->below;
    return below->ops->losses ? below->ops->losses(below) : 0;
}

static void tls_move(struct socket *socket, struct env *to)
{
    struct tls_socket *self = own(socket);
    verify(!self->handshake.link.next);
    self->below->ops->move(self->below, to);
    if (!to) {
        event_del(&self->timer);
        return;
    }
    self->shell = (struct shell *)(void *)to;
    event_assign(&self->timer, self->shell->base, -1, 0, on_timer, self);
    if (self->state < TLS_OPEN)
        start_setup_timer(self);
    if (self->rest || self->state == TLS_BROKEN)
        report_soon(self);
}

static const struct socket_ops tls_ops = {tls_read,  tls_write,  tls_send_file, tls_want,
                                          tls_close, tls_prefer, tls_losses,    tls_move};

SSL *tls_session(struct socket *socket)
{
    return socket->ops == &tls_ops && own(socket)->state == TLS_OPEN ? own(socket)->ssl : NULL;
}

static struct socket *wrap(struct tls *tls, struct socket *below, const char *host, struct event_base *base)
{
    struct tls_socket *self = mem_zalloc(sizeof *self);
    self->setup_ms = tls->setup_ms;
    self->socket.handshaking = true;
    self->socket.ops = &tls_ops;
    self->tls = tls;
    self->owner = &tls->owner;
    self->below = below;
    self->host = host ? mem_copy_text(host, strlen(host)) : NULL;
    below->owner = self;
    below->ready = on_ready;
    event_assign(&self->timer, base, -1, 0, on_timer, self);
    start_setup_timer(self);
    update(self);
    return &self->socket;
}

struct socket *tls_accept(struct tls *tls, struct socket *below)
{
    return wrap(tls, below, NULL, tls->owner.base);
}

struct socket *tls_accept_on(struct tls *tls, struct socket *below, struct shell *shell, bool internal)
{
    struct tls_socket *self = own(wrap(tls, below, NULL, shell->base));
    self->shell = shell;
    self->handshake.step = on_turn;
    self->internal = internal;
    return &self->socket;
}

struct socket *tls_connect_on(struct tls *tls, struct socket *below, const char *host,
                              struct event_base *base)
{
    return wrap(tls, below, host, base);
}
