/* client.c - see client.h. */
#define _GNU_SOURCE
#include "broker/tools/client/client.h"

#include "broker/base/net/forwarded.h"
#include "broker/base/net/login.h"
#include "broker/shell/tls.h"
#include "broker/tools/client/controller_watch.h"
#include "broker/tools/client/secure.h"
#include "broker/tools/client/terminal.h"

#include <stdio.h>
#include <stdlib.h>

enum { UNREACHED_MS = 3000, AWAKE_MS = 3000, DEFAULT_PORT = 9092 };

int64_t client_now(struct client *client)
{
    return env_now(&client->shell.env);
}

void client_turn(struct client *client, int64_t until_ms)
{
    int64_t next = timers_next(&client->timers);
    shell_turn(&client->shell, next < until_ms ? next : until_ms);
    timers_fire(&client->timers, client_now(client));
}

/* ---- connections ---- */

/* A bootstrap server, or a broker at the address that the cluster tells for it. */
struct contact {
    struct client *client;
    int32_t id;
    int64_t since_ms; /* When it was first tried in vain. */
    bool settled;     /* It was reached once, or the user knows that it cannot be. */
    bool was_gone;    /* The last attempt that has ended was refused. The peer forgets that with the next. */
};

/*
 * The cluster may tell an address that leads nowhere from here: the commonest mistake of all, and without a
 * word about it the command would just wait. A broker that was reached and is gone is another matter: others
 * take over.
 */
static void on_lost(struct peer *peer)
{
    struct contact *contact = peer->owner;
    int64_t now = client_now(contact->client);
    contact->was_gone = peer->gone;
    contact->settled |= !peer->refused;
    if (!contact->since_ms)
        contact->since_ms = now;
    if (contact->settled || now - contact->since_ms < UNREACHED_MS)
        return;
    contact->settled = true;
    if (!contact->client->complained)
        fprintf(stderr,
                "cairn: broker %d cannot be reached at its advertised address %s:%d. Check that it is "
                "running and that its advertised.listeners is reachable from this machine\n",
                contact->id, peer->host, peer->port);
}

static struct peer *new_peer(struct client *client, const char *host, int port)
{
    struct peer *peer = mem_zalloc(sizeof *peer);
    peer_init(peer, &client->shell.env, &client->timers, &client->scratch, host, port, client->name);
    peer->login = client->login;
    peer->owner = mem_copy(&(struct contact){.client = client, .settled = true}, sizeof(struct contact));
    peer->on_lost = on_lost;
    return peer;
}

static void watch_contact(struct peer *peer, int32_t id)
{
    struct contact *contact = peer->owner;
    contact->id = id;
    contact->settled = false;
}

static bool add_bootstrap(struct client *client, const char *item, size_t size)
{
    char host[256];
    const char *colon = memrchr(item, ':', size);
    char *end;
    long port = colon ? strtol(colon + 1, &end, 10) : 0;
    if (!colon || end != item + size || port < 1 || port > 65535 || (size_t)(colon - item) >= sizeof host)
        return false;
    bool v6 = *item == '[' && colon[-1] == ']';
    snprintf(host, sizeof host, "%.*s", (int)(colon - item) - 2 * v6, item + v6);
    vec_push(&client->peers, new_peer(client, *host ? host : "localhost", (int)port));
    return true;
}

struct client *client_of(const char *servers)
{
    struct client *client = mem_zalloc(sizeof *client);
    client->name = "cairn-cli";
    shell_init(&client->shell);
    client->shell.is_client = true;
    secure_apply(client);
    for (const char *at = servers; *at; at += strspn(at, ", ")) {
        size_t size = strcspn(at, ", ");
        if (!add_bootstrap(client, at, size)) {
            fprintf(stderr, "cairn: --bootstrap-server: %.*s is not a HOST:PORT\n", (int)size, at);
            exit(2);
        }
        at += size;
    }
    if (client->peers.count == 0) {
        fprintf(stderr, "cairn: --bootstrap-server is empty\n");
        exit(2);
    }
    return client;
}

void client_rename(struct client *client, const char *name)
{
    client->name = name;
    for (size_t i = 0; i < client->peers.count; i++)
        client->peers.items[i]->client_id = name;
}

static void drop_peer(struct peer *peer)
{
    peer_free(peer);
    mem_free(peer->owner);
    mem_free(peer);
}

void client_close(struct client *client)
{
    struct peer *poller;
    for (size_t i = 0; i < client->peers.count; i++)
        drop_peer(client->peers.items[i]);
    for (size_t at = 0; map_next(&client->pollers, &at, &poller);)
        drop_peer(poller);
    vec_free(&client->peers);
    map_free(&client->pollers);
    map_free(&client->brokers);
    login_free(client->login);
    vec_free(&client->timers.heap);
    buf_free(&client->said);
    shell_free(&client->shell);
    tls_free(client->shell.tls[REMOTE_BROKER]); /* It serves for all. */
    mem_free(client);
}

void client_learn(struct client *client, int32_t id, struct str host, int port)
{
    char text[256];
    snprintf(text, sizeof text, "%.*s", STR_ARG(host));
    struct peer *peer = client_peer(client, id), *poller = map_get_int(&client->pollers, id);
    if (peer)
        peer_move(peer, text, port);
    if (poller)
        peer_move(poller, text, port);
    if (peer)
        return;
    peer = new_peer(client, text, port);
    watch_contact(peer, id);
    vec_push(&client->peers, peer);
    map_put_int(&client->brokers, id, peer);
}

struct peer *client_peer(struct client *client, int32_t id)
{
    return map_get_int(&client->brokers, id);
}

struct peer *client_poller(struct client *client, int32_t id)
{
    struct peer *peer = client_peer(client, id), *poller = map_get_int(&client->pollers, id);
    if (peer && !poller) {
        poller = new_peer(client, peer->host, peer->port);
        map_put_int(&client->pollers, id, poller);
    }
    return poller;
}

bool client_can_call(struct client *client, const struct peer *peer)
{
    return !peer->refused || peer->next_try_ms <= client_now(client);
}

/* A broker that is a bootstrap server as well has two connections: each tells about both. */
static bool hangs(struct client *client, const struct peer *peer)
{
    for (size_t i = 0; i < client->peers.count; i++) {
        const struct peer *same = client->peers.items[i];
        if (same->port == peer->port && strcmp(same->host, peer->host) == 0 &&
            client_now(client) - peer_asked_ms(same) > HANG_MS)
            return true;
    }
    return false;
}

struct peer *client_any(struct client *client)
{
    size_t count = client->peers.count;
    for (size_t i = 0; i < 2 * count; i++) { /* Those that hang have their turn when all others are gone. */
        struct peer *peer = client->peers.items[(client->next_peer + i) % count];
        if (client_can_call(client, peer) && (i >= count || !hangs(client, peer))) {
            client->next_peer += i;
            return peer;
        }
    }
    return client->peers.items[client->next_peer % count];
}

/* ---- one call ---- */

struct waiter {
    struct arena *arena;
    int16_t key, version;
    int32_t timeout_ms;
    void *response;
    enum err err;
    bool done;
};

/* The answer points into a message that goes when this returns, so it is written and read once more. */
static void on_reply(void *context, enum err err, void *response, struct arena *arena)
{
    struct waiter *waiter = context;
    (void)arena;
    waiter->done = true;
    waiter->err = err;
    if (err)
        return;
    const struct wire_message *message = wire_apis[waiter->key].response;
    struct buf bytes = {0};
    wire_encode(message, waiter->version, response, &bytes, NULL);
    uint8_t *copy = arena_alloc(waiter->arena, bytes.size + 1);
    memcpy(copy, bytes.data ? bytes.data : copy, bytes.size);
    struct cursor in = cursor_of(copy, bytes.size);
    buf_free(&bytes);
    waiter->err = wire_decode(message, waiter->version, &in, waiter->arena, &waiter->response);
}

static bool is_weary(struct client *client)
{
    if (client->watch && controller_watch_expired(client->watch))
        return true;
    return client->patience &&
           (*client->patience->stopped || client_now(client) >= client->patience->until_ms);
}

static enum err ask_peer(struct client *client, struct peer *peer, const struct waiter *how,
                         const void *request, void **response)
{
    struct waiter waiter = *how;
    struct call call = {on_reply, &waiter, how->key, how->version, how->timeout_ms};
    int64_t begin = client_now(client), until = begin + CONNECT_MS;
    bool late = false;
    peer_call(peer, &call, request);
    while (!waiter.done) {
        client_turn(client, peer->connected || late ? INT64_MAX : until);
        if (!waiter.done && !late &&
            ((!peer->connected && client_now(client) >= until) || is_weary(client))) {
            late = true;
            peer_give_up(peer);
        }
    }
    if (waiter.err) {
        client->silent = peer;
        client->silence = late ? ERR_TIMEOUT : waiter.err;
        client->forward_timed_out = client->watch && client_now(client) - begin >= CALL_MS;
    }
    *response = waiter.response;
    return waiter.err;
}

/* DescribeQuorum is answered during an election too, and is repeated until that is over. */
static enum err ask_until_elected(struct client *client, struct peer *peer, const struct waiter *how,
                                  const void *request, void **response)
{
    int64_t until = client_now(client) + how->timeout_ms;
    for (;;) {
        enum err err = ask_peer(client, peer, how, request, response);
        if (err || how->key != API_DESCRIBE_QUORUM || !quorum_is_leaderless(*response) ||
            client_now(client) >= until)
            return err;
        for (int64_t again = client_now(client) + LOOK_MS; client_now(client) < again;)
            client_turn(client, again);
        if (is_weary(client)) {
            client->silent = peer;
            client->silence = ERR_TIMEOUT;
            return ERR_TIMEOUT;
        }
    }
}

/* Sets client->no_controller. `other_route`: a broker that reaches the controller though `peer` does not. */
static enum err ask_watching(struct client *client, struct peer *peer, const struct waiter *how,
                             const void *request, void **response, struct peer **other_route)
{
    client->no_controller = false;
    *other_route = NULL;
    if (!needs_controller(how->key))
        return ask_peer(client, peer, how, request, response);
    verify(!client->watch);
    client->watch = controller_watch_new(client, peer);
    enum err err = ask_until_elected(client, peer, how, request, response);
    client->no_controller = err && controller_watch_expired(client->watch);
    if (client->no_controller)
        *other_route = controller_watch_other_route(client->watch);
    controller_watch_free(client->watch);
    client->skipped_ms = 0;
    client->watch = NULL;
    return err;
}

static bool is_default_address(const struct peer *peer)
{
    return peer->port == DEFAULT_PORT &&
           (strcmp(peer->host, "localhost") == 0 || strcmp(peer->host, "127.0.0.1") == 0);
}

static const char *reason(const struct client *client)
{
    const struct peer *peer = client->silent;
    bool is_gone = peer->refused && (peer->gone || ((const struct contact *)peer->owner)->was_gone);
    if (!client->silence)
        return "the request is still pending";
    if (is_gone && is_default_address(peer) && client->brokers.count == 0)
        return "connection refused. Start a local cluster with `cairn dev`, or name another one with "
               "--bootstrap-server";
    if (is_gone)
        return "connection refused. Check that the broker is running and that the port is correct";
    if (peer->refused && client->silence == ERR_TIMEOUT)
        return "connection timed out. Check that the host is up and that no firewall blocks the port";
    if (peer->refused)
        return "the host is unknown or unreachable. Check the host name";
    if (peer->awaits_provider)
        return "the SASL login got no ticket or token in time. Check that the KDC or the identity provider "
               "responds";
    if (client->forward_timed_out)
        return "the request needs the active controller and has timed out. Either this broker or the "
               "controller is unresponsive, or the quorum has no leader: see their logs";
    if (client->silence == ERR_TIMEOUT)
        return "connected, but the request timed out. The broker may be overloaded or unresponsive";
    if (client->silence == ERR_CORRUPT)
        return "invalid response. The port is not a Kafka listener, or it requires TLS (see "
               "--command-config)";
    if (client->login && client->login->mechanism == SASL_OAUTHBEARER)
        return "connection closed by the server. It may still lack the identity provider's keys, or read "
               "other claims than other nodes: see its "
               "log, and try again. Also check that this is a broker listener, not a controller listener";
    if (client->login)
        return "connection closed by the server. Check that this is a broker listener, not a controller "
               "listener";
    return "connection closed by the server. The listener may require TLS or SASL (see --command-config), or "
           "be a controller listener";
}

const char *client_silence(struct client *client)
{
    if (!client->silent)
        return "no broker responds";
    struct buf *text = &client->said;
    text->size = 0;
    if (client->no_controller)
        buf_printf(text, "%s:%d is up, but has no active controller: " NO_CONTROLLER_ADVICE,
                   client->silent->host, client->silent->port);
    else
        buf_printf(text, "%s:%d: %s", client->silent->host, client->silent->port, reason(client));
    buf_put_u8(text, 0);
    return (const char *)text->data;
}

/*
 * A request may take long, and cannot simply be made to a second broker. So one that costs nothing goes
 * first, and passes over a server that hangs. If all are that slow, all get their full time afterwards.
 */
static void find_awake(struct client *client, struct arena *arena)
{
    struct waiter how = {.arena = arena, .key = API_API_VERSIONS, .timeout_ms = AWAKE_MS};
    void *response;
    client->begun = true;
    for (size_t i = 0; client->peers.count > 1 && i < client->peers.count; i++, client->next_peer++) {
        struct peer *peer = client->peers.items[client->next_peer % client->peers.count];
        if (ask_peer(client, peer, &how, &(struct api_versions_request){0}, &response) != ERR_TIMEOUT &&
            !peer->refused)
            return;
    }
}

enum err client_ask(struct client *client, int32_t broker, int16_t key, int16_t version, const void *request,
                    struct arena *arena, void **response)
{
    struct waiter how = {.arena = arena, .key = key, .version = version, .timeout_ms = CALL_MS};
    struct peer *other_route;
    if (broker != ANY_BROKER) {
        struct peer *peer = client_peer(client, broker);
        return peer ? ask_watching(client, peer, &how, request, response, &other_route) : ERR_MISSING;
    }
    if (!client->begun) {
        int64_t begin = client_now(client);
        find_awake(client, arena);
        client->skipped_ms = client_now(client) - begin;
    }
    enum err err = ERR_MISSING;
    for (size_t i = 0; i < client->peers.count; i++, client->next_peer++) {
        err = ask_watching(client, client->peers.items[client->next_peer % client->peers.count], &how,
                           request, response, &other_route);
        if (other_route) {
            while (client->peers.items[client->next_peer % client->peers.count] != other_route)
                client->next_peer++;
            err = ask_watching(client, other_route, &how, request, response, &other_route);
        }
        if (!err || client->no_controller)
            return err;
    }
    return err;
}

void client_exit_if_no_controller(struct client *client)
{
    if (!client->no_controller)
        return;
    fprintf(stderr, "cairn: %s\n", client_silence(client));
    exit(1);
}

void client_exit_unanswered(struct client *client)
{
    client_exit_if_no_controller(client);
    if (!client->complained)
        fprintf(stderr, "cairn: no response from %s\n", client_silence(client));
    exit(1);
}

void *client_must_ask(struct client *client, int32_t broker, int16_t key, int16_t version,
                      const void *request, struct arena *arena)
{
    void *response;
    enum err err = client_ask(client, broker, key, version, request, arena, &response);
    if (err)
        client_exit_unanswered(client);
    return response;
}

void client_expect(bool sense)
{
    if (sense)
        return;
    fprintf(stderr, "cairn: the broker's response is missing the requested data\n");
    exit(1);
}

int client_complain(const char *what, struct str which, int16_t error, struct str message)
{
    if (!error)
        return 0;
    which = terminal_field(which);
    message = terminal_field(message);
    fprintf(stderr, "cairn: %s%s%.*s: %s%s%.*s%s\n", what, which.size > 0 ? " " : "", STR_ARG(which),
            kafka_error_name(error), message.size > 0 ? " (" : "", STR_ARG(message),
            message.size > 0 ? ")" : "");
    return 1;
}
