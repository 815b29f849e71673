/* source.c - see source.h. */
#include "broker/services/mirror/source.h"

#include <stdio.h>

#include "broker/base/metadata/mirrors.h"
#include "broker/base/net/login.h"
#include "common/mem.h"
#include "common/minmax.h"

enum { PORT_MAX = 65535 };

struct version_range {
    int16_t min, max; /* The latter is -1 if the broker lacks the API. */
};

struct source_conn {
    struct source *source;
    struct peer peer;
    struct source_address address; /* The peer moves there before its next connection. Port 0: unknown. */
    struct version_range versions[WIRE_KAFKA_API_COUNT];
    struct list queue;  /* struct source_pending, not sent yet. */
    struct timer timer; /* Sends them. */
    bool negotiating, ready;
};

struct source_pending {
    struct list link;
    struct source_conn *conn;
    struct call call; /* The caller's, with the version that was sent. */
    int16_t min_version;
    struct arena arena;
    const void *request;
};

/* Some of the brokers in a Metadata response. */
struct broker_list {
    struct source_address addresses[SOURCE_BOOTSTRAP_MAX];
    size_t count;
};

/*
 * Each loop and each job of a mirror has a struct source of its own, and may make it while the bootstrap
 * servers are down. So they share the brokers that were last named to any of them. A loop takes the list out
 * to read it, so that none waits for another.
 */
struct shared_access {
    struct source_access access;
    struct broker_list *brokers; /* NULL: none is known, or a loop is reading it. Atomic. */
};

struct source {
    struct server *server;
    const struct source_access *access;
    struct login *login;
    struct map conns; /* Broker id or SOURCE_ANY, with the number in the upper half -> struct source_conn. */
    size_t attempts;  /* To connect to any broker. */
    int16_t reply_version;
    bool closing, login_refused;
    char problem[SOURCE_PROBLEM_MAX];
};

/* ---- access ---- */

static struct shared_access *shared_of(const struct source_access *access)
{
    return container_of(access, struct shared_access, access);
}

/* Takes `list`, which may be NULL. The caller owns the result. */
static struct broker_list *swap_brokers(const struct source_access *access, struct broker_list *list)
{
    return __atomic_exchange_n(&shared_of(access)->brokers, list, __ATOMIC_ACQ_REL);
}

static struct broker_list shared_brokers(const struct source_access *access)
{
    struct broker_list *list = swap_brokers(access, NULL), *none = NULL;
    if (!list)
        return (struct broker_list){0};

    struct broker_list copy = *list;
    if (!__atomic_compare_exchange_n(&shared_of(access)->brokers, &none, list, false, __ATOMIC_RELEASE,
                                     __ATOMIC_RELAXED))
        mem_free(list); /* Another list has taken its place. */
    return copy;
}

static void open_tls(struct env *env, const struct config_set *mirror, struct source_access *access)
{
    struct buf why = {0};
    struct client_tls_settings settings = {
        .trusted = mirror_setting(mirror, "ssl.truststore.certificates"),
        .chain = mirror_setting(mirror, "ssl.keystore.certificate.chain"),
        .key = mirror_setting(mirror, "ssl.keystore.key"),
        .key_password = mirror_setting(mirror, "ssl.key.password"),
        .verify_host = *mirror_setting(mirror, "ssl.endpoint.identification.algorithm") != '\0'};
    buf_printf(&why, "cannot set up TLS to the source: ");
    access->tls = env->ops->open_tls ? env->ops->open_tls(env, &settings, &why) : NULL;
    if (!access->tls)
        access->problem = mem_copy_text((char *)why.data, why.size);
    buf_free(&why);
}

struct source_access *source_access_new(struct env *env, const struct config_set *mirror)
{
    struct shared_access *shared = mem_zalloc(sizeof *shared);
    struct source_access *access = &shared->access;
    struct str protocol = str_of(mirror_setting(mirror, "security.protocol"));
    const char *jaas = mirror_setting(mirror, "sasl.jaas.config");
    access->bootstrap_count =
        source_addresses_parse(str_of(mirror_setting(mirror, "bootstrap.servers")), access->bootstrap);
    access->mechanism = jaas ? sasl_find_any_case(str_of(mirror_setting(mirror, "sasl.mechanism"))) : -1;
    access->jaas = jaas ? mem_copy_text(jaas, strlen(jaas)) : NULL;
    if (str_is_any_case(protocol, "SSL") || str_is_any_case(protocol, "SASL_SSL"))
        open_tls(env, mirror, access);
    return access;
}

void source_access_free(struct env *env, struct source_access *access)
{
    if (access->tls)
        env->ops->close_tls(env, access->tls);
    mem_free(access->jaas);
    mem_free(access->problem);
    mem_free(swap_brokers(access, NULL));
    mem_free(shared_of(access));
}

/* ---- calls ---- */

static void finish(struct source_pending *pending, enum err err, void *response, struct arena *arena)
{
    list_unlink(&pending->link);
    pending->conn->source->reply_version = pending->call.version;
    pending->call.on_reply(pending->call.context, err, response, arena);
    arena_free(&pending->arena);
    mem_free(pending);
}

/* Those that are queued at this moment; their callbacks may queue others. */
static void fail_queue(struct source_conn *conn, enum err err)
{
    struct list failed;
    list_init(&failed);
    list_each_safe(&conn->queue, link) {
        list_unlink(link);
        list_push(&failed, link);
    }
    list_each_safe(&failed, link)
        finish(container_of(link, struct source_pending, link), err, NULL, NULL);
}

/* By OpenSSL's words. An alert comes from the other side. */
static const char *tls_advice(const char *failure)
{
    if (strstr(failure, "alert") && (strstr(failure, "certificate") || strstr(failure, "unknown ca")))
        return "the source does not accept the mirror's client certificate, or needs one";
    if (strstr(failure, "mismatch"))
        return "its certificate is for another host name";
    if (strstr(failure, "expired") || strstr(failure, "not yet valid"))
        return "renew its certificate, or check the clocks";
    if (strstr(failure, "issuer") || strstr(failure, "self-signed") || strstr(failure, "signature"))
        return "its certificate is not trusted; give the mirror a truststore with its CA";
    return "check the port and security.protocol";
}

static void note_failure(struct source_conn *conn, enum err err)
{
    struct source *source = conn->source;
    const char *what = "closed the connection; check security.protocol and the TLS settings";
    if (err == ERR_TIMEOUT)
        what = "did not respond in time";
    else if (err == ERR_CORRUPT)
        what = "sent an invalid response; check the port and security.protocol";
    else if (conn->peer.refused)
        what = "cannot be reached; check the address, the firewall and the TLS settings";
    conn->ready = false;
    if (conn->peer.tls_failure)
        snprintf(source->problem, sizeof source->problem,
                 "the TLS handshake with the source broker %s:%d failed: %s; %s", conn->peer.host,
                 conn->peer.port, conn->peer.tls_failure, tls_advice(conn->peer.tls_failure));
    else if (!source->login_refused)
        snprintf(source->problem, sizeof source->problem, "the source broker %s:%d %s", conn->peer.host,
                 conn->peer.port, what);
}

static void on_reply(void *context, enum err err, void *response, struct arena *arena)
{
    struct source_pending *pending = context;
    if (err)
        note_failure(pending->conn, err);
    else
        pending->conn->source->login_refused = false;
    finish(pending, err, response, arena);
}

static bool choose_version(struct source_pending *pending)
{
    const struct version_range *theirs = &pending->conn->versions[pending->call.key];
    int16_t version = (int16_t)min_of(theirs->max, pending->call.version);
    if (version < theirs->min || version < pending->min_version ||
        version < wire_apis[pending->call.key].request->min_version)
        return false;
    pending->call.version = version;
    return true;
}

static void send_call(struct source_pending *pending)
{
    struct call call = pending->call;
    call.on_reply = on_reply;
    call.context = pending;
    list_unlink(&pending->link);
    peer_call(&pending->conn->peer, &call, pending->request);
    arena_free(&pending->arena);
}

static void send_queue(struct source_conn *conn)
{
    struct source *source = conn->source;
    list_each_safe(&conn->queue, link) {
        struct source_pending *pending = container_of(link, struct source_pending, link);
        if (choose_version(pending)) {
            send_call(pending);
            continue;
        }
        snprintf(source->problem, sizeof source->problem,
                 "the source broker %s:%d has no suitable version of the API %s; a mirror needs Kafka 2.1 or "
                 "later",
                 conn->peer.host, conn->peer.port, wire_apis[pending->call.key].name);
        finish(pending, ERR_UNSUPPORTED, NULL, NULL);
    }
}

/* ---- a new connection ---- */

static void take_versions(struct source_conn *conn, const struct api_versions_response *response)
{
    for (size_t key = 0; key < countof(conn->versions); key++)
        conn->versions[key] = (struct version_range){0, -1};
    for (int32_t i = 0; response && i < response->api_keys.count; i++) {
        const struct api_versions_response_api_key *api = &response->api_keys.items[i];
        if (api->api_key >= 0 && api->api_key < WIRE_KAFKA_API_COUNT)
            conn->versions[api->api_key] = (struct version_range){api->min_version, api->max_version};
    }
}

static void on_versions(void *context, enum err err, void *response, struct arena *arena)
{
    struct source_conn *conn = context;
    (void)arena;
    conn->negotiating = false;
    if (err) {
        note_failure(conn, err);
        fail_queue(conn, err);
        return;
    }
    take_versions(conn, response);
    conn->ready = true;
    if (conn->source->login && !conn->peer.login) {
        int16_t version = conn->versions[API_SASL_AUTHENTICATE].max;
        conn->peer.authenticate_version = (int16_t)(version < 0 ? 0 : min_of(version, 2));
        conn->peer.login = conn->source->login;
        conn->peer.greet_again_ms = 0; /* Before the next call. */
    }
    send_queue(conn);
}

/* The bootstrap servers first, then the shared brokers, then all that were ever named to this source. */
static struct source_address next_address(struct source *source)
{
    const struct source_conn *conn;
    struct broker_list shared = shared_brokers(source->access);
    size_t bootstrap = (size_t)source->access->bootstrap_count;
    size_t number = source->attempts++ % (bootstrap + shared.count + source->conns.count);
    if (number < bootstrap)
        return source->access->bootstrap[number];

    number -= bootstrap;
    if (number < shared.count)
        return shared.addresses[number];

    number -= shared.count;
    for (size_t at = 0, i = 0; map_next(&source->conns, &at, &conn); i++)
        if (i == number && conn->address.port)
            return conn->address;
    return source->access->bootstrap[0];
}

static void negotiate(struct source_conn *conn)
{
    struct source *source = conn->source;
    bool any = conn == map_get_int(&source->conns, SOURCE_ANY);
    struct source_address address = any ? next_address(source) : conn->address;
    if (source->access->problem || !address.port) {
        snprintf(source->problem, sizeof source->problem, "%s",
                 source->access->problem ? source->access->problem
                                         : "the source has not told the address of one of its brokers");
        fail_queue(conn, ERR_CLOSED);
        return;
    }
    conn->negotiating = true;
    peer_move(&conn->peer, address.host, address.port);
    if (!conn->peer.connected)
        conn->peer.login = NULL;
    peer_call(&conn->peer, &(struct call){on_versions, conn, API_API_VERSIONS, 0, SOURCE_TIMEOUT_MS},
              &(struct api_versions_request){0});
}

static void on_timer(struct timer *timer)
{
    struct source_conn *conn = container_of(timer, struct source_conn, timer);
    if (conn->ready)
        send_queue(conn);
    else if (!conn->negotiating && !list_empty(&conn->queue))
        negotiate(conn);
}

static void on_lost(struct peer *peer)
{
    container_of(peer, struct source_conn, peer)->ready = false;
}

static void on_refused(struct login *login, const struct peer *peer, struct str why)
{
    struct source *source = login->owner;
    source->login_refused = true;
    snprintf(
        source->problem, sizeof source->problem,
        "the SASL login at the source broker %s:%d failed; check sasl.mechanism and sasl.jaas.config: %.*s",
        peer->host, peer->port, STR_ARG(why));
}

static struct source_conn *conn_of(struct source *source, int64_t id)
{
    struct source_conn *conn = map_get_int(&source->conns, id);
    struct server *server = source->server;
    if (conn)
        return conn;
    conn = mem_zalloc(sizeof *conn);
    conn->source = source;
    conn->timer.fire = on_timer;
    list_init(&conn->queue);
    take_versions(conn, NULL);
    peer_init(&conn->peer, server->env, server->timers, &server->scratch, "", 0, MIRROR_CLIENT_ID);
    conn->peer.remote = REMOTE_SOURCE;
    conn->peer.tls = source->access->tls;
    conn->peer.frame_max = SOURCE_FRAME_MAX;
    conn->peer.on_lost = on_lost;
    map_put_int(&source->conns, id, conn);
    return conn;
}

/* ---- the whole ---- */

struct source *source_new(struct server *server, const struct source_access *access)
{
    struct source *source = mem_zalloc(sizeof *source);
    struct buf why = {0};
    source->server = server;
    source->access = access;
    /* The controller has checked the text. */
    if (access->mechanism >= 0 &&
        !login_new((enum sasl_mechanism)access->mechanism, str_of(access->jaas), &source->login, &why)) {
        source->login->owner = source;
        source->login->on_refused = on_refused;
    }
    buf_free(&why);
    return source;
}

void source_free(struct source *source)
{
    struct source_conn *conn;
    source->closing = true;
    for (size_t at = 0; map_next(&source->conns, &at, &conn);) {
        peer_disconnect(&conn->peer);
        fail_queue(conn, ERR_CLOSED);
    }
    for (size_t at = 0; map_next(&source->conns, &at, &conn);) {
        peer_free(&conn->peer);
        timer_cancel(source->server->timers, &conn->timer);
        mem_free(conn);
    }
    map_free(&source->conns);
    login_free(source->login);
    mem_free(source);
}

bool source_take_broker(struct source *source, int32_t id, struct str host, int32_t port)
{
    if (id < 0 || host.size <= 0 || host.size >= SOURCE_HOST_MAX || port < 1 || port > PORT_MAX)
        return true; /* A call to it says that its address is unknown. */
    if (!map_get_int(&source->conns, id) && source->conns.count > 2 * (size_t)SOURCE_BROKERS_MAX)
        return false;
    struct source_conn *conn = conn_of(source, id);
    conn->ready &= conn->address.port == port && str_is(host, conn->address.host);
    conn->address.port = port;
    text_join(conn->address.host, sizeof conn->address.host, host, "");
    return true;
}

static void share_brokers(const struct source *source, const struct metadata_response *metadata)
{
    struct broker_list list = {0};
    for (int32_t i = 0; i < metadata->brokers.count && list.count < countof(list.addresses); i++) {
        const struct source_conn *conn = map_get_int(&source->conns, metadata->brokers.items[i].node_id);
        if (conn && conn->address.port)
            list.addresses[list.count++] = conn->address;
    }

    if (list.count)
        mem_free(swap_brokers(source->access, mem_copy(&list, sizeof list)));
}

bool source_take_brokers(struct source *source, const struct metadata_response *metadata)
{
    for (int32_t i = 0; i < metadata->brokers.count; i++) {
        const struct metadata_response_broker *broker = &metadata->brokers.items[i];
        if (!source_take_broker(source, broker->node_id, broker->host, broker->port))
            return false;
    }

    share_brokers(source, metadata);
    return true;
}

bool source_knows_broker(const struct source *source, int32_t id)
{
    return id >= 0 && map_get_int(&source->conns, id);
}

void source_call_on(struct source *source, struct source_route route, const struct call *call,
                    int16_t min_version, struct arena *arena, const void *request)
{
    verify(!source->closing);
    verify(call->key < WIRE_KAFKA_API_COUNT);
    struct source_conn *conn = conn_of(source, route.broker_id);
    if (route.number) {
        const struct source_address *address = &conn->address;
        conn = conn_of(source, (int64_t)route.number << 32 | route.broker_id);
        conn->ready &= conn->address.port == address->port && strcmp(conn->address.host, address->host) == 0;
        conn->address = *address;
    }
    struct source_pending *pending = mem_alloc(sizeof *pending);
    *pending = (struct source_pending){
        .conn = conn, .call = *call, .min_version = min_version, .arena = *arena, .request = request};
    *arena = (struct arena){0};
    if (conn->ready && list_empty(&conn->queue) && choose_version(pending)) {
        send_call(pending);
        return;
    }
    list_push(&conn->queue, &pending->link);
    timer_set(source->server->timers, &conn->timer, env_now(source->server->env));
}

void source_call(struct source *source, int32_t broker_id, const struct call *call, int16_t min_version,
                 struct arena *arena, const void *request)
{
    source_call_on(source, (struct source_route){broker_id, 0}, call, min_version, arena, request);
}

int16_t source_reply_version(const struct source *source)
{
    return source->reply_version;
}

const char *source_problem(const struct source *source)
{
    return source->problem;
}
