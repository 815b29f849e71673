/*
 * tls_test.c - TLS over sockets that take and bring what a test wants: nothing that has come may wait for
 * ever.
 */
#include "broker/shell/shell.h"
#include "broker/shell/tls.h"
#include "broker/shell/tls_parts.h"
#include "common/prng.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/socket.h>
#include <unistd.h>

enum { KB = 1024, FIRST_ROOM = 16 * KB };

/* One end of a connection, below TLS. */
struct end {
    struct socket socket; /* First. */
    struct end *other;
    struct buf in; /* On its way to this end... */
    size_t taken;  /* ...apart from so much. */
    size_t room;   /* How much may be on its way at a time. */
    int wanted;
    bool closed;
};

/* Who uses the connection: says so much, and hears what the other one says. */
struct talker {
    struct socket *socket; /* NULL: it has closed it. */
    size_t to_say, said, heard, piece;
    int wanted, calls;
    bool broken;
    bool skips; /* It reads only at every third event. */
};

static struct {
    struct event_base *base;
    struct tls *server, *client;
    struct end ends[2];
    struct talker talkers[2]; /* 0 is the server. */
    struct prng prng;
    struct config config;
} world;

/* ---- below ---- */

static struct end *end_of(struct socket *socket)
{
    return (struct end *)(void *)socket;
}

static size_t left_in(const struct end *end)
{
    return end->in.size - end->taken;
}

static int64_t end_read(struct socket *socket, void *data, size_t size)
{
    struct end *end = end_of(socket);
    size_t part = left_in(end) < size ? left_in(end) : size;
    if (!part)
        return end->other->closed ? 0 : SOCKET_AGAIN;
    memcpy(data, end->in.data + end->taken, part);
    end->taken += part;
    return (int64_t)part;
}

static int64_t end_write(struct socket *socket, const struct iovec *parts, int count)
{
    struct end *other = end_of(socket)->other;
    size_t room = other->room > left_in(other) ? other->room - left_in(other) : 0, sent = 0;
    if (other->closed)
        return SOCKET_BROKEN;
    for (int i = 0; i < count && room > sent; i++) {
        size_t part = parts[i].iov_len < room - sent ? parts[i].iov_len : room - sent;
        buf_put(&other->in, parts[i].iov_base, part);
        sent += part;
    }
    return sent ? (int64_t)sent : SOCKET_AGAIN;
}

static void end_want(struct socket *socket, int events)
{
    end_of(socket)->wanted = events;
}

static void end_close(struct socket *socket)
{
    end_of(socket)->closed = true;
}

static const struct socket_ops end_ops = {
    .read = end_read, .write = end_write, .want = end_want, .close = end_close};

/* As the kernel does: whatever is so is told, again and again. */
static int events_of(const struct end *end)
{
    const struct end *other = end->other;
    int events = left_in(end) || other->closed ? SOCKET_READ : 0;
    events |= left_in(other) < other->room || other->closed ? SOCKET_WRITE : 0;
    return end->closed ? 0 : events & end->wanted;
}

/* ---- above ---- */

static void want(struct talker *talker, int events)
{
    talker->wanted = events;
    if (talker->socket)
        talker->socket->ops->want(talker->socket, events);
}

static void on_ready(struct socket *socket, int events)
{
    struct talker *talker = socket->owner;
    uint8_t data[64 * KB] = {0};
    int64_t got = 1;
    talker->calls++;
    if ((events & SOCKET_READ) && (!talker->skips || talker->calls % 3 == 0)) {
        got = socket->ops->read(socket, data, talker->piece);
        talker->heard += got > 0 ? (size_t)got : 0;
    }
    if ((events & SOCKET_WRITE) && talker->said < talker->to_say && got != 0 && got != SOCKET_BROKEN) {
        size_t left = talker->to_say - talker->said;
        struct iovec part = {data, left < talker->piece ? left : talker->piece};
        int64_t sent = socket->ops->write(socket, &part, 1);
        talker->said += sent > 0 ? (size_t)sent : 0;
        got = sent == SOCKET_BROKEN ? sent : got;
    }
    if (got == 0 || got == SOCKET_BROKEN) {
        talker->broken = true;
        talker->socket = NULL;
        socket->ops->close(socket);
        return;
    }
    want(talker, SOCKET_READ | (talker->said < talker->to_say ? SOCKET_WRITE : 0));
}

/* One look at everything. false: nobody had anything to do. */
static bool look(void)
{
    int calls = world.talkers[0].calls + world.talkers[1].calls;
    bool any = false;
    for (int i = 0; i < 2; i++) {
        int events = events_of(&world.ends[i]);
        any |= events != 0;
        if (events)
            world.ends[i].socket.ready(&world.ends[i].socket, events);
    }
    event_base_loop(world.base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
    return any || calls != world.talkers[0].calls + world.talkers[1].calls;
}

static void settle(void)
{
    int rounds = 0;
    while (look())
        cr_assert(++rounds < 1000000, "they never come to an end");
}

/* ---- keys ---- */

static void on_failure(void *context, struct socket *socket, const char *host, const char *why)
{
    (void)context;
    (void)socket;
    cr_log_info("%s: %s", host ? host : "server", why);
}

static void set_pem(const char *name, BIO *text)
{
    char *data;
    struct buf why = {0};
    long size = BIO_get_mem_data(text, &data);
    cr_assert_eq(config_set(&world.config, str_of(name), (struct str){data, (int32_t)size}, &why), OK);
    BIO_free(text);
}

/* A certificate that vouches for itself. */
static void make_keys(void)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *certificate = X509_new();
    X509_set_version(certificate, X509_VERSION_3);
    X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
    X509_gmtime_adj(X509_getm_notAfter(certificate), 3600);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_ASC,
                               (const unsigned char *)"broker", -1, -1, 0);
    X509_set_issuer_name(certificate, X509_get_subject_name(certificate));
    X509_set_pubkey(certificate, key);
    X509_EXTENSION *place = X509V3_EXT_conf_nid(NULL, NULL, NID_subject_alt_name, "DNS:broker");
    X509_add_ext(certificate, place, -1);
    X509_EXTENSION_free(place);
    cr_assert(X509_sign(certificate, key, EVP_sha256()) > 0);
    BIO *text = BIO_new(BIO_s_mem());
    PEM_write_bio_PrivateKey(text, key, NULL, NULL, 0, NULL, NULL);
    set_pem("ssl.keystore.key", text);
    const char *const names[] = {"ssl.keystore.certificate.chain", "ssl.truststore.certificates"};
    for (int i = 0; i < 2; i++) {
        text = BIO_new(BIO_s_mem());
        PEM_write_bio_X509(text, certificate);
        set_pem(names[i], text);
    }
    X509_free(certificate);
    EVP_PKEY_free(key);
}

/* ---- before and after ---- */

static void connect_both(void)
{
    for (int i = 0; i < 2; i++) {
        world.ends[i] = (struct end){{.ops = &end_ops}, .other = &world.ends[1 - i], .room = FIRST_ROOM};
        world.talkers[i] = (struct talker){.piece = 64 * KB};
    }
    world.talkers[0].socket = tls_accept(world.server, &world.ends[0].socket);
    world.talkers[1].socket = tls_connect_on(world.client, &world.ends[1].socket, "broker", world.base);
    for (int i = 0; i < 2; i++) {
        struct talker *talker = &world.talkers[i];
        talker->socket->owner = talker;
        talker->socket->ready = on_ready;
        want(talker, SOCKET_READ | (i ? SOCKET_WRITE : 0));
    }
    settle();
}

static void begin(void)
{
    struct buf why = {0};
    make_keys();
    world.base = event_base_new();
    const struct tls_owner owner = {.base = world.base, .on_failure = on_failure};
    cr_assert_eq(tls_open(&world.config, "SSL", TLS_SERVER, &owner, &world.server, &why), OK);
    cr_assert_eq(tls_open(&world.config, NULL, TLS_CLIENT, &owner, &world.client, &why), OK);
}

static void end(void)
{
    for (int i = 0; i < 2; i++) {
        if (world.talkers[i].socket)
            world.talkers[i].socket->ops->close(world.talkers[i].socket);
        buf_free(&world.ends[i].in);
    }
    tls_free(world.server);
    tls_free(world.client);
    event_base_free(world.base);
    config_free(&world.config);
}

TestSuite(tls, .init = begin, .fini = end);

/* ---- tests ---- */

/* A follower's connection does this while request memory is full and it has buffered requests. */
Test(tls, a_read_event_that_is_ignored_comes_again)
{
    connect_both();
    world.talkers[0].skips = true;
    world.talkers[0].piece = 100;
    world.talkers[1].to_say = KB;
    want(&world.talkers[1], SOCKET_READ | SOCKET_WRITE);
    settle();
    cr_assert_eq(world.talkers[0].heard, KB);
}

/* Both talk at once, in pieces of any size, and stop listening now and then. */
Test(tls, nothing_that_has_come_waits_for_ever)
{
    for (world.prng.state = 1; world.prng.state < 100; world.prng.state++) {
        struct prng prng = {world.prng.state};
        connect_both();
        for (int i = 0; i < 2; i++) {
            world.ends[i].room = 1 + prng_below(&prng, 100 * KB);
            world.talkers[i].piece = 1 + prng_below(&prng, 64 * KB);
            world.talkers[i].to_say = prng_below(&prng, 50) * world.talkers[i].piece;
            want(&world.talkers[i], SOCKET_READ | SOCKET_WRITE);
        }
        for (int round = 0; round < 50; round++) {
            look();
            struct talker *talker = &world.talkers[prng_below(&prng, 2)];
            want(talker, (int)prng_below(&prng, 4));
        }
        for (int i = 0; i < 2; i++)
            want(&world.talkers[i], SOCKET_READ | SOCKET_WRITE);
        settle();
        for (int i = 0; i < 2; i++) {
            cr_assert_eq(world.talkers[i].said, world.talkers[i].to_say);
            cr_assert_eq(world.talkers[i].heard, world.talkers[1 - i].to_say);
            world.talkers[i].socket->ops->close(world.talkers[i].socket);
            world.talkers[i].socket = NULL;
            buf_free(&world.ends[i].in);
        }
    }
}

/* A connection that is full of answers is not read any more. If its client goes, the node has to hear of it.
 */
Test(tls, who_only_wants_to_write_hears_of_the_end)
{
    connect_both();
    struct talker *server = &world.talkers[0];
    want(&world.talkers[1], 0);
    server->to_say = 1000 * KB;
    want(server, SOCKET_WRITE);
    while (look())
        if (server->socket)
            want(server, SOCKET_WRITE);
    cr_assert(server->said > 0 && server->said < server->to_say);
    world.ends[1].closed = true;
    settle();
    cr_assert(server->broken);
}

/* The others have their turn, too, however much is here already. */
Test(tls, who_speaks_without_a_pause_does_not_keep_the_loop)
{
    connect_both();
    world.ends[0].room = 1000 * KB;
    world.talkers[1].to_say = 500 * KB;
    want(&world.talkers[0], 0);
    want(&world.talkers[1], SOCKET_WRITE);
    settle();
    cr_assert_eq(world.talkers[1].said, 500 * KB);
    world.talkers[0].piece = 100;
    world.talkers[0].calls = 0;
    want(&world.talkers[0], SOCKET_READ);
    look();
    cr_assert(world.talkers[0].calls > 0 && world.talkers[0].calls <= 2, "%d calls in one turn",
              world.talkers[0].calls);
    settle();
    cr_assert_eq(world.talkers[0].heard, 500 * KB);
}

/* OpenSSL takes them in without ever coming back. */
Test(tls, nor_does_who_sends_ever_new_keys)
{
    connect_both();
    SSL *client = tls_session(world.talkers[1].socket);
    world.ends[0].room = 1000 * KB;
    want(&world.talkers[0], 0);
    for (int i = 0; i < 7000; i++)
        cr_assert(SSL_key_update(client, SSL_KEY_UPDATE_NOT_REQUESTED) == 1 && SSL_do_handshake(client) == 1);
    world.talkers[1].to_say = 1;
    want(&world.talkers[1], SOCKET_WRITE);
    settle();
    world.talkers[0].piece = 100;
    want(&world.talkers[0], SOCKET_READ);
    look();
    cr_expect_gt(left_in(&world.ends[0]), 100 * KB);
    settle();
    cr_expect_eq(world.talkers[0].heard, 1);
}

/* To look again would change nothing, as long as the other half is on its way. */
Test(tls, half_a_piece_keeps_nobody_busy)
{
    connect_both();
    struct talker *server = &world.talkers[0];
    struct end *end = &world.ends[0];
    want(server, 0);
    world.talkers[1].to_say = 1000;
    want(&world.talkers[1], SOCKET_WRITE);
    settle();
    end->in.size -= 100;
    want(server, SOCKET_READ);
    settle();
    server->calls = 0;
    for (int i = 0; i < 10; i++) {
        want(server, 0);
        want(server, SOCKET_READ);
        settle();
    }
    cr_assert_eq(server->calls, 0);
    end->in.size += 100;
    settle();
    cr_assert_eq(server->heard, 1000);
}

/* ---- with a real socket ---- */

static SSL *stranger;

static bool turn_away(void *context, struct socket *socket, struct str name)
{
    (void)context;
    (void)socket;
    (void)name;
    return false;
}

/* It goes on speaking. */
static void on_turned_away(void *context, struct socket *socket, const char *host, const char *why)
{
    on_failure(context, socket, host, why);
    cr_assert_eq(SSL_write(stranger, "let me in", 9), 9);
}

Test(tls, who_is_nobody_is_not_heard)
{
    static struct shell shell;
    static struct tls *tls;
    struct buf why = {0};
    struct talker talker = {.piece = KB};
    int fds[2];
    shell_init(&shell);
    const struct tls_owner owner = {shell.base, NULL, turn_away, on_turned_away};
    cr_assert_eq(tls_open(&world.config, "SSL", TLS_SERVER, &owner, &tls, &why), OK);
    cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    fcntl(fds[0], F_SETFL, O_NONBLOCK);
    fcntl(fds[1], F_SETFL, O_NONBLOCK);
    talker.socket = tls_accept(tls, shell_adopt(&shell, fds[0]));
    talker.socket->owner = &talker;
    talker.socket->ready = on_ready;
    want(&talker, SOCKET_READ);
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    stranger = SSL_new(context);
    SSL_set_fd(stranger, fds[1]);
    while (SSL_connect(stranger) != 1)
        event_base_loop(shell.base, EVLOOP_ONCE);
    while (!talker.broken)
        event_base_loop(shell.base, EVLOOP_ONCE);
    cr_assert_eq(talker.heard, 0);
    SSL_free(stranger);
    SSL_CTX_free(context);
    close(fds[1]);
}
