/* live_listeners.c - see live_listeners.h. */
#include "broker/node/server/live_listeners.h"

#include "broker/base/config/dynamic_review.h"
#include "broker/base/net/migration.h"
#include "broker/core/cluster/listener_plan.h"
#include "broker/front/http/admin.h"
#include "broker/front/http/login.h"
#include "broker/node/node_metadata.h"
#include "broker/shell/resolver.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

enum { IP_TEXT = 64 };

/* What a listener consists of, beside its entry in the table. */
struct parts {
    int fd; /* -1: none. */
    struct listener_keys keys;
    struct sasl_door *sasl;
};

struct live_listeners {
    struct asker asker; /* First. */
    struct shell *shell;
    struct node *node;
    struct keys *keys;
    struct listener_sockets sockets;
    bool ready;
    struct resolver *resolver; /* NULL: no host name has been looked up yet. */
    char host[HOST_MAX];       /* The one that is being looked up. */
    struct map addresses;      /* Host name -> its address as text, for one change. Empty: it has none. */
    struct listener_keys removed_keys[LISTENERS_MAX]; /* Connections in transit still use them. */
};

/* ---- addresses ---- */

static int local_address(int fd, char ip[IP_TEXT])
{
    struct sockaddr_storage local = {0};
    socklen_t size = sizeof local;
    getsockname(fd, (struct sockaddr *)&local, &size);
    shell_print_address(&local, ip);
    return ntohs(local.ss_family == AF_INET ? ((const struct sockaddr_in *)&local)->sin_port
                                            : ((const struct sockaddr_in6 *)&local)->sin6_port);
}

/* `host` in a form that shell_bind() takes without a name server. NULL: it has to be looked up. */
static const char *known_address(const struct live_listeners *live, const char *host, char ip[IP_TEXT])
{
    const struct listeners *open = &live->node->view.listeners;
    struct address numeric;
    if (!*host || resolver_numeric(host, &numeric))
        return host;
    for (int i = 0; i < open->count; i++)
        if (!open->list[i].removed && strcmp(open->list[i].host, host) == 0) {
            local_address(live->sockets.get(live->sockets.owner, i), ip);
            return ip;
        }
    return map_get_str(&live->addresses, str_of(host));
}

static void note_address(struct live_listeners *live, const char *host, const char *ip)
{
    char *copy = mem_copy_text(ip, strlen(ip));
    mem_free(map_put_str(&live->addresses, str_of(host), copy));
}

static void on_found(struct asker *asker, enum err err)
{
    struct live_listeners *live = container_of(asker, struct live_listeners, asker);
    char ip[IP_TEXT] = "";
    if (!err)
        shell_print_address(&asker->address.at, ip);
    note_address(live, live->host, ip);
}

/* false: a lookup is under way. Addresses of open listeners are noted too, since those may be removed. */
static bool find_addresses(struct live_listeners *live, const struct listeners *wanted)
{
    for (int i = 0; i < wanted->count; i++) {
        char ip[IP_TEXT];
        const char *address = wanted->list[i].controller ? "" : known_address(live, wanted->list[i].host, ip);
        if (address == ip)
            note_address(live, wanted->list[i].host, ip);
        if (address)
            continue;
        if (!live->resolver)
            live->resolver = resolver_new(live->shell, true);
        snprintf(live->host, sizeof live->host, "%s", wanted->list[i].host);
        resolver_ask(live->resolver, live->host, &live->asker);
        return false;
    }
    return true;
}

/* ---- the parts of a listener ---- */

static enum err bind_socket(const struct live_listeners *live, const struct listener *listener, int *fd,
                            struct buf *why)
{
    char ip[IP_TEXT];
    const char *address = known_address(live, listener->host, ip);
    verify(address != NULL);
    if (!*address && *listener->host) {
        buf_printf(why, "listeners: the host %s of listener %s cannot be resolved; correct the name",
                   listener->host, listener->name);
        return ERR_INVALID;
    }
    *fd = shell_prefer(shell_bind(address, listener->port), true);
    if (*fd >= 0)
        return OK;
    buf_printf(why, "listeners: listener %s cannot listen on %s:%d: %s; choose another address or port",
               listener->name, *listener->host ? listener->host : "*", listener->port, strerror(errno));
    return ERR_INVALID;
}

static enum err review_keys(const struct node *node, const struct map *own, const struct listener *listener,
                            struct buf *why)
{
    const struct config_set *defaults = image_config_set(node->view.image, RESOURCE_BROKER, STR(""));
    const struct dynamic_state state = {
        .file = node->runtime.config, .defaults = defaults ? &defaults->values : NULL, .own = own};

    return dynamic_review_listener(&state, listener, why);
}

static enum err check_inter_broker(const struct node *node, const struct listener *listener,
                                   const struct sasl_door *sasl, struct buf *why)
{
    const char *name = config_text(node->runtime.config, "sasl.mechanism.inter.broker.protocol");
    int mechanism = sasl_find_any_case(str_of(name));
    if (!sasl || strcmp(listener->name, node->view.listeners.ways[REMOTE_BROKER].listener) != 0 ||
        (mechanism >= 0 && sasl->has[mechanism]))
        return OK;
    buf_printf(why,
               "sasl.enabled.mechanisms must include %s, the sasl.mechanism.inter.broker.protocol of "
               "server.properties",
               name);
    return ERR_INVALID;
}

static enum err open_security(struct live_listeners *live, const struct map *own,
                              const struct listener *listener, struct parts *parts, struct buf *why)
{
    struct config config = {0};
    enum err err = listener_config(&live->node->view, own, listener, &config, why);
    if (!err && listener->added)
        err = review_keys(live->node, own, listener, why);
    if (!err && listener->security >= SECURITY_SASL_PLAINTEXT)
        err = security_open_listener(&live->node->auth, &config, listener->name, &parts->sasl, why);
    if (!err)
        err = check_inter_broker(live->node, listener, parts->sasl, why);
    if (!err)
        err = keys_prepare(live->keys, listener, &config, own, &parts->keys, why);
    config_free(&config);
    return err;
}

static void free_parts(struct parts *parts)
{
    if (parts->fd >= 0)
        close(parts->fd);
    keys_discard(&parts->keys);
    security_close_listener(parts->sasl);
}

/* ---- checking a request ---- */

/* A port that another listener gives up with the same request is free by then. */
static bool can_try_port(const struct live_listeners *live, const struct listeners *wanted,
                         const struct listener *listener)
{
    const struct listeners *open = &live->node->view.listeners;
    char ip[IP_TEXT];
    for (int i = 0; i < open->count; i++)
        if (!open->list[i].removed && open->list[i].port == listener->port &&
            listeners_find(wanted, open->list[i].name) < 0)
            return false;
    return listeners_find(open, listener->name) < 0 && known_address(live, listener->host, ip);
}

static bool try_listener(void *owner, const struct map *own, const struct listeners *wanted, int index,
                         struct buf *why)
{
    struct live_listeners *live = owner;
    const struct listener *listener = &wanted->list[index];
    struct parts parts = {.fd = -1};
    enum err err = open_security(live, own, listener, &parts, why);
    if (!err && can_try_port(live, wanted, listener))
        err = bind_socket(live, listener, &parts.fd, why);
    free_parts(&parts);
    return !err;
}

/* ---- changing the table ---- */

static void remove_listener(struct live_listeners *live, int index)
{
    struct node *node = live->node;
    struct listener *listener = &node->view.listeners.list[index];
    verify(!listener->removed && !listener->controller);
    verify(index != node->view.listeners.inter_broker);
    listener->removed = true;
    live->sockets.set(live->sockets.owner, index, -1);
    keys_exchange(live->keys, index, listener->name, &live->removed_keys[index]);
    server_close_listener(&node->server, index);
    log_event(&node->runtime.logger, LOG_INFO, "config", "removed a listener and closed its connections",
              "listener=%s port=%d", listener->name, listener->port);
}

/* REMOVED -> FREE. A free entry has no name. */
static void free_removed(struct live_listeners *live)
{
    struct node *node = live->node;
    for (int i = 0; i < node->view.listeners.count; i++) {
        struct listener *listener = &node->view.listeners.list[i];
        if (!listener->removed || !*listener->name || node->server.admission.listeners[i].count > 0 ||
            !list_empty(&node->server.dead))
            continue;
        keys_discard(&live->removed_keys[i]);
        logins_cancel_oauth(node->admin->logins);
        security_close_listener(node->auth.doors[i]);
        node->auth.doors[i] = NULL;
        listener->security = SECURITY_PLAINTEXT;
        *listener->name = '\0';
    }
}

static int free_index(const struct listeners *open)
{
    for (int i = 0; i < open->count; i++)
        if (open->list[i].removed && !*open->list[i].name)
            return i;
    return open->count < LISTENERS_MAX ? open->count : -1;
}

static enum err start_listening(const struct live_listeners *live, struct listener *listener, int *fd,
                                struct buf *why)
{
    char ip[IP_TEXT];
    enum err err = bind_socket(live, listener, fd, why);
    if (err)
        return err;
    if (listen(*fd, (int)config_int(live->node->runtime.config, "socket.listen.backlog.size")) != 0) {
        buf_printf(why, "listeners: listener %s cannot listen on port %d: %s; choose another port",
                   listener->name, listener->port, strerror(errno));
        return ERR_INVALID;
    }
    listener->port = local_address(*fd, ip);
    listener->advertised_port = listener->advertised_port ? listener->advertised_port : listener->port;
    return OK;
}

static bool has_same_address(const struct listener *open, const struct listener *wanted)
{
    return strcmp(open->host, wanted->host) == 0 && (open->port == wanted->port || wanted->port == 0);
}

/* `index` is free, or that of the same listener before it has had a connection. */
static enum err open_listener(struct live_listeners *live, int index, struct listener listener,
                              struct buf *why)
{
    struct node *node = live->node;
    struct listeners *open = &node->view.listeners;
    const struct listener *old = &open->list[index];
    bool keeps_socket = index < open->count && !old->removed && has_same_address(old, &listener);
    struct parts parts = {.fd = -1};
    verify(node->server.admission.listeners[index].count == 0);
    enum err err =
        open_security(live, node_own_settings(&node->view, node->view.image), &listener, &parts, why);
    if (!err && !keeps_socket)
        err = start_listening(live, &listener, &parts.fd, why);
    if (err) {
        free_parts(&parts);
        return err;
    }
    if (keeps_socket) {
        listener.port = old->port;
        listener.advertised_port = old->advertised_port;
    }
    if (!*listener.advertised && !*node->view.host_name) /* A lookup might block the loop. */
        snprintf(node->view.host_name, HOST_MAX, "%s", open->list[open->inter_broker].advertised);
    open->list[index] = listener;
    open->count += index == open->count;
    node->server.admission.listeners[index].closed = false;
    logins_cancel_oauth(node->admin->logins);
    security_close_listener(node->auth.doors[index]);
    node->auth.doors[index] = parts.sasl;
    keys_exchange(live->keys, index, listener.name, &parts.keys);
    keys_discard(&parts.keys);
    if (!keeps_socket)
        live->sockets.set(live->sockets.owner, index, parts.fd);
    log_event(&node->runtime.logger, LOG_INFO, "config", "opened a listener with its dynamic configs",
              "listener=%s port=%d", listener.name, listener.port);
    return OK;
}

/* The file may describe a less protected listener of the same name, which must not take its place. */
static void keep_closed(struct live_listeners *live, const struct listener *listener, const struct buf *why)
{
    struct node *node = live->node;
    int index = listeners_find(&node->view.listeners, listener->name);
    bool is_needed = index >= 0 && index == node->view.listeners.inter_broker;

    log_event(&node->runtime.logger, LOG_ERROR, "config",
              is_needed ? "cannot open the inter-broker listener with its dynamic configs; correct the "
                          "cause, and start the broker again"
                        : "cannot open a listener; correct its dynamic configs, and set listeners again",
              "listener=%s reason=\"%.*s\"", listener->name, (int)why->size, (char *)why->data);

    if (is_needed)
        node->runtime.failed = true;
    else if (index >= 0)
        remove_listener(live, index);
}

/* At the start. It may fall back to the address of the file, but never to the file's TLS and SASL configs. */
static void reopen_listener_of_file(struct live_listeners *live, int index, const struct listener *wanted)
{
    struct node *node = live->node;
    const struct listener in_file = node->view.listeners.list[index];
    bool has_configs = listener_has_dynamic_configs(node_own_settings(&node->view, node->view.image), wanted);
    struct buf why = {0};

    enum err err = open_listener(live, index, *wanted, &why);
    if (err && !has_same_address(&in_file, wanted)) {
        log_event(&node->runtime.logger, LOG_ERROR, "config",
                  "cannot give a listener its dynamic host and port; it has those of server.properties",
                  "listener=%s reason=\"%.*s\"", wanted->name, (int)why.size, (char *)why.data);
        why.size = 0;
        err = has_configs ? open_listener(live, index, in_file, &why) : OK;
    }

    if (err)
        keep_closed(live, wanted, &why);
    buf_free(&why);
}

/* false: it needs an index that a removed listener still has. */
static bool apply_listener(struct live_listeners *live, const struct listener *listener)
{
    struct node *node = live->node;
    const struct listeners *open = &node->view.listeners;
    int index = listeners_find(open, listener->name);
    bool exists = index >= 0, moved = exists && !has_same_address(&open->list[index], listener);
    if (exists && live->ready && moved)
        log_event(&node->runtime.logger, LOG_WARN, "config",
                  "a listener keeps its address until the broker restarts", "listener=%s port=%d next=%s:%d",
                  listener->name, open->list[index].port, listener->host, listener->port);
    if (exists &&
        (live->ready || !(moved || listener_has_dynamic_configs(
                                       node_own_settings(&node->view, node->view.image), listener))))
        return true;
    index = exists ? index : free_index(open);
    if (index < 0)
        return false;
    if (exists && !listener->added) {
        reopen_listener_of_file(live, index, listener);
        return true;
    }

    struct buf why = {0};
    if (open_listener(live, index, *listener, &why))
        keep_closed(live, listener, &why);
    buf_free(&why);
    return true;
}

/* false: some have to wait. */
static bool apply(struct live_listeners *live, const struct listeners *wanted)
{
    struct node *node = live->node;
    const struct listeners *open = &node->view.listeners;
    bool done = true;
    loops_pause_all(&node->loops);
    for (int i = 0; i < open->count; i++)
        if (!open->list[i].removed && listeners_find(wanted, open->list[i].name) < 0)
            remove_listener(live, i);
    free_removed(live);
    for (int i = 0; i < wanted->count; i++)
        if (!wanted->list[i].controller && !wanted->list[i].removed)
            done &= apply_listener(live, &wanted->list[i]);
    node->due.settings =
        true; /* The connection limits and the number of data loops depend on the listeners. */
    node_take_settings(node);
    lifecycle_report_soon(&node->registration);
    return done;
}

/* ---- the loop ---- */

/* false: there is nothing to apply. */
static bool make_plan(struct live_listeners *live, struct listeners *wanted)
{
    struct node *node = live->node;
    const struct map *own = node_own_settings(&node->view, node->view.image);
    struct buf why = {0};
    /* Its mark has arrived and the value has not yet, or the reverse. */
    if (live->ready && own && map_get_str(own, STR("listeners")) && !listener_marked_value(own, "listeners"))
        return false;
    if (!live->ready && !listener_marked_value(own, "listeners") &&
        !listener_has_dynamic_configs(own, &(struct listener){0}))
        return false;
    if (!listener_plan(&node->view, own, !live->ready, wanted, &why))
        return true;
    log_event(&node->runtime.logger, LOG_ERROR, "config",
              "cannot apply the dynamic config listeners; the listeners stay as they are", "reason=\"%.*s\"",
              (int)why.size, (char *)why.data);
    buf_free(&why);
    listener_plan_of_file(&node->view, own, wanted);
    return !live->ready;
}

/* A listener of the file keeps the protection of the file, and may be the only way to delete the key. */
static void log_stored_mistakes(const struct node *node)
{
    const struct map *own = node_own_settings(&node->view, node->view.image);
    struct buf why = {0};

    for (int i = 0; i < node->view.listeners.count; i++) {
        const struct listener *listener = &node->view.listeners.list[i];
        why.size = 0;
        if (!listener->removed && listener->security != SECURITY_PLAINTEXT &&
            review_keys(node, own, listener, &why))
            log_event(&node->runtime.logger, LOG_ERROR, "config",
                      "a listener runs without a misspelt dynamic config", "listener=%s reason=\"%.*s\"",
                      listener->name, (int)why.size, (char *)why.data);
    }
    buf_free(&why);
}

bool live_listeners_settle(struct live_listeners *live)
{
    struct node *node = live->node;
    free_removed(live);
    if ((live->ready && !node->auth.listeners_changed) || !node_serves_clients(node) || live->asker.link.next)
        return false;
    /* No client is served with the stores of the file while the dynamic ones wait to be loaded. */
    if (!live->ready && node->auth.keys_changed)
        return false;
    struct listeners wanted;
    bool changes = make_plan(live, &wanted);
    if (changes && (!find_addresses(live, &wanted) || !loops_try_pause(&node->loops, ALL_LOOPS)))
        return false;
    node->auth.listeners_changed = changes && !apply(live, &wanted);
    if (!live->ready)
        log_stored_mistakes(node);
    live->ready = true;
    if (!node->auth.listeners_changed)
        map_free_with_values(&live->addresses);
    return changes;
}

bool live_listeners_are_ready(const struct live_listeners *live)
{
    return live->ready && !live->node->runtime.failed;
}

struct live_listeners *live_listeners_new(struct shell *shell, struct node *node, struct keys *keys,
                                          struct listener_sockets sockets)
{
    struct live_listeners *live = mem_alloc(sizeof *live);
    *live = (struct live_listeners){
        .asker.found = on_found, .shell = shell, .node = node, .keys = keys, .sockets = sockets};
    node->auth.try_listener = try_listener;
    node->auth.live_listeners = live;
    return live;
}
