/* keys.c - see keys.h. */
#include "broker/node/server/keys.h"

#include "broker/base/metadata/dynamic_configs.h"
#include "broker/base/net/http.h"
#include "broker/base/net/principal.h"
#include "broker/front/http/access.h"
#include "common/prng.h"

#include <stdio.h>
#include <sys/stat.h>

enum {
    LOOK_MS = 1000,
    REMIND_MS = 12 * 3600 * 1000,
    CONSOLE = LISTENERS_MAX + REMOTE_KINDS,
    REGISTRY,
    LOCKS
};

/* What the keys are for: a listener, by its number; a kind of connection, behind those; or HTTPS. */
struct lock {
    struct keys *keys;
    char listener[64];
    struct principal_rules *rules; /* Who somebody is by his certificate; NULL: it does not tell. */
    struct tls *tls;               /* NULL: none is spoken. */
    struct config *config;         /* See struct listener_keys. NULL: the static one. */
    bool outdated;                 /* Its dynamic stores could not be loaded at the start, nor since. */
    bool failed;                   /* Its stores made the last reload fail. */
    bool rejects_all;              /* See close_outdated(). */
};

struct keys {
    bool current; /* The node has caught up. Until then keys may be many changes away from those of its file.
                   */
    const struct config *config; /* Static. */
    struct config wanted;        /* With what the metadata says of this broker. */
    struct node *node;           /* NULL: there is none yet. */
    struct lock locks[LOCKS];
    struct event timer;
    uint64_t seen;       /* How its files looked the last time... */
    uint64_t read;       /* ...and before they were read. */
    int64_t reminded_ms; /* When the log was last told which ones end soon. */
};

/* ---- connections ---- */

static bool on_peer(void *context, struct socket *socket, struct str name)
{
    const struct lock *lock = context;
    struct buf user = {0};
    if (name.size < 0)
        return true;
    bool known = principal_of(lock->rules, name, &user);
    if (known)
        conn_set_user(socket->owner, (struct str){(char *)user.data, (int32_t)user.size});
    buf_free(&user);
    return known;
}

static void on_client_failure(void *context, struct socket *socket, const char *host, const char *why)
{
    const struct lock *lock = context;
    const struct conn *conn = socket->owner;
    (void)host;
    audit_failed_login(&conn->server->audit,
                       &(struct audit_login){STR(""), conn->peer, lock->listener, "SSL", why});
    if (server_drops(conn->server, DROPPED_UNPROVED))
        log_event(conn->server->logger, LOG_WARN, "net", "SSL handshake failed with a client",
                  "peer=%s listener=%s reason=\"%s\"", conn->peer, lock->listener, why);
}

static void on_node_failure(void *context, struct socket *socket, const char *host, const char *why)
{
    struct node *node = ((const struct lock *)context)->keys->node;
    int loop = loops_on_data_loop(&node->loops) ? env_current_loop(node->runtime.env) : CONTROL_LOOP;
    (void)socket;
    if (server_may_complain(node->loops.at[loop]->server))
        log_event(&node->runtime.logger, LOG_WARN, "net", "SSL handshake failed with another node",
                  "host=%s reason=\"%s\"", host, why);
}

static void on_visitor_failure(void *context, struct socket *socket, const char *host, const char *why)
{
    const struct lock *lock = context;
    struct node *node = lock->keys->node;
    const struct http_conn *conn = socket->owner;
    (void)host;
    audit_failed_login(&node->server.audit,
                       &(struct audit_login){STR(""), conn->peer, lock->listener, "SSL", why});
    if (server_may_complain(&node->server))
        log_event(&node->runtime.logger, LOG_WARN, "net",
                  access_listener_of(conn) == ADMIN_LISTENER
                      ? "SSL handshake failed on the admin listener"
                      : "SSL handshake failed on the schema registry's listener",
                  "reason=\"%s\"", why);
}

/* ---- files ---- */

static uint64_t mix(uint64_t hash, uint64_t value)
{
    struct prng prng = {hash ^ value};
    return prng_next(&prng);
}

/* Another number as soon as anything about its files has changed. */
static uint64_t look(const struct lock *lock, const struct config *config)
{
    static const char *const names[] = {"ssl.keystore.location", "ssl.truststore.location"};
    uint64_t hash = 0;
    for (size_t i = 0; i < countof(names); i++) {
        const char *path = config_listener_text(config, lock->listener, names[i]);
        struct stat file = {0};
        if (!path || !*path)
            continue;
        bool there = stat(path, &file) == 0;
        hash = mix(mix(mix(hash, there), file.st_ino), (uint64_t)file.st_size);
        hash = mix(mix(hash, (uint64_t)file.st_mtim.tv_sec), (uint64_t)file.st_mtim.tv_nsec);
    }
    return hash;
}

static uint64_t look_at_all(const struct keys *keys)
{
    uint64_t sum = 0;
    for (int i = 0; i < LOCKS; i++)
        sum += keys->locks[i].tls ? look(&keys->locks[i], &keys->wanted) : 0;
    return sum;
}

/* ---- the beginning ---- */

static enum err open_lock(struct keys *keys, int number, const char *listener, struct tls_owner owner,
                          struct buf *why)
{
    struct lock *lock = &keys->locks[number];
    bool opens = number >= LISTENERS_MAX && number < CONSOLE;
    owner.context = lock;
    lock->keys = keys;
    snprintf(lock->listener, sizeof lock->listener, "%s", listener);
    keys->read += look(lock, keys->config);
    return tls_open(keys->config, lock->listener, opens ? TLS_CLIENT : TLS_SERVER, &owner, &lock->tls, why);
}

static enum err open_listener(struct keys *keys, int number, const struct listener *listener,
                              struct tls_owner owner, struct buf *why)
{
    const char *rules = config_listener_text(keys->config, listener->name, "ssl.principal.mapping.rules");
    enum err err = principal_rules_new(str_of(rules), &keys->locks[number].rules, why);
    /* With SASL a certificate does not say who somebody is. */
    owner.on_peer = listener->security == SECURITY_SSL ? on_peer : NULL;
    owner.on_failure = on_client_failure;
    return err ? err : open_lock(keys, number, listener->name, owner, why);
}

static int lock_of(enum http_listener listener)
{
    return listener == ADMIN_LISTENER ? CONSOLE : REGISTRY;
}

static enum err open_https(struct keys *keys, enum http_listener listener, struct tls_owner owner,
                           struct buf *why)
{
    const char *name = access_listener_name(listener);
    struct admin_listeners addresses;
    bool any = false;

    enum err err = access_parse_addresses(keys->config, listener, &addresses, why);
    for (int i = 0; !err && i < addresses.count; i++)
        any |= addresses.list[i].tls;
    if (err || !any)
        return err;

    const char *rules = config_listener_text(keys->config, name, "ssl.principal.mapping.rules");
    err = principal_rules_new(str_of(rules), &keys->locks[lock_of(listener)].rules, why);
    owner.on_failure = on_visitor_failure;
    return err ? err : open_lock(keys, lock_of(listener), name, owner, why);
}

enum err keys_open(struct shell *shell, const struct config *config, struct keys **out, struct buf *why)
{
    struct keys *keys = *out = mem_zalloc(sizeof *keys); /* After an error the process ends. */
    struct tls_owner owner = {.base = shell->base, .on_failure = on_node_failure};
    struct listeners listeners;
    keys->config = config;
    enum err err = listeners_parse(config, roles_parse(config), &listeners, why);
    if (!err) /* As in Kafka, also where no listener uses it. */
        err = tls_check_client_auth(config_text(config, "ssl.client.auth"), why);
    for (int i = 0; i < REMOTE_KINDS && !err; i++) {
        if (security_has_tls(listeners.ways[i].security))
            err = open_lock(keys, LISTENERS_MAX + i, listeners.ways[i].listener, owner, why);
        shell->tls[i] = keys->locks[LISTENERS_MAX + i].tls;
    }
    for (int i = 0; !err && i < listeners.count; i++)
        if (security_has_tls(listeners.list[i].security))
            err = open_listener(keys, i, &listeners.list[i], owner, why);
    if (!err)
        err = open_https(keys, ADMIN_LISTENER, owner, why);
    return err ? err : open_https(keys, REGISTRY_LISTENER, owner, why);
}

struct tls *keys_of_listener(const struct keys *keys, int number)
{
    return keys->locks[number].tls;
}

struct tls *keys_of_https(const struct keys *keys, enum http_listener listener)
{
    return keys->locks[lock_of(listener)].tls;
}

const struct principal_rules *keys_rules_of_listener(const struct keys *keys, int number)
{
    return keys->locks[number].rules;
}

const struct principal_rules *keys_rules_of_https(const struct keys *keys, enum http_listener listener)
{
    return keys->locks[lock_of(listener)].rules;
}

/* ---- how they change ---- */

/* The static settings, and what the metadata says of this broker's keys. */
static enum err put_together(const struct config *base, const struct map *own, struct config *out,
                             struct buf *why)
{
    const struct map *const parts[] = {&base->values, own};
    struct str name;
    char *value;
    enum err err = OK;
    for (int i = 0; i < 2; i++)
        for (size_t at = 0; !err && parts[i] && map_next_key(parts[i], &at, &name, &value);)
            if (i == 0 || option_is_key(name))
                err = config_set(out, name, str_of(value), why);
    return err;
}

static enum err read_one(const struct lock *lock, const struct config *config, const struct map *own,
                         struct buf *why)
{
    bool as_heir = lock->keys->current && !lock->outdated;
    if (!lock->config)
        return tls_load(lock->tls, config, as_heir, why);

    struct config whole = {0};
    enum err err = put_together(lock->config, own, &whole, why);
    if (!err)
        err = tls_load(lock->tls, &whole, as_heir, why);
    config_free(&whole);
    return err;
}

/* One request may remove an added listener and delete its stores. */
static bool is_needed(const struct keys *keys, int index, const struct map *own)
{
    const struct lock *lock = &keys->locks[index];
    const char *listeners = own ? map_get_str(own, STR("listeners")) : NULL;

    if (!lock->config || !keys->node->view.listeners.list[index].added)
        return lock->tls != NULL;
    return listener_is_listed(listeners ? listeners : config_text(keys->config, "listeners"), lock->listener);
}

static enum err read_all(struct keys *keys, const struct config *config, const struct map *own,
                         struct buf *why)
{
    enum err err = OK;
    loops_pause_all(&keys->node->loops); /* They open connections with these. */
    for (int i = 0; i < LOCKS && !err; i++)
        if (is_needed(keys, i, own))
            err = read_one(&keys->locks[i], config, own, why);
    return err;
}

static void forget_all(struct keys *keys)
{
    for (int i = 0; i < LOCKS; i++)
        if (keys->locks[i].tls)
            tls_forget(keys->locks[i].tls);
}

static bool try(void *owner, const struct map *own, struct buf *why)
{
    struct keys *keys = owner;
    struct config config = {0};
    bool good = !put_together(keys->config, own, &config, why) && !read_all(keys, &config, own, why);
    forget_all(keys);
    config_free(&config);
    return good;
}

/* The connections that a listener accepts and those that are opened with its configs share an entry. */
static void publish_failures(const struct keys *keys)
{
    struct listener_auth *auth = &keys->node->auth;
    auth->store_failure_count = 0;

    for (int i = 0; i < LOCKS; i++) {
        const struct lock *lock = &keys->locks[i];
        if (!lock->failed && !lock->outdated)
            continue;

        int at = 0;
        while (at < auth->store_failure_count &&
               strcmp(auth->store_failures[at].listener, lock->listener) != 0)
            at++;
        if (at == auth->store_failure_count)
            auth->store_failures[auth->store_failure_count++] = (struct store_failure){lock->listener, false};
        auth->store_failures[at].rejects_all |= lock->rejects_all;
    }
}

/* read_all() stops at the first failure. `all_failed`: the configs themselves are invalid. */
static void find_failures(struct keys *keys, const struct map *own, bool all_failed)
{
    struct buf why = {0};
    for (int i = 0; i < LOCKS; i++)
        keys->locks[i].failed =
            is_needed(keys, i, own) && (all_failed || read_one(&keys->locks[i], &keys->wanted, own, &why));

    forget_all(keys);
    publish_failures(keys);
    buf_free(&why);
}

static void tell_node(const struct keys *keys)
{
    struct node *node = keys->node;
    publish_failures(keys);
    node->auth.certificate_count = 0;
    for (int i = 0; i < LOCKS; i++) {
        struct certificate *certificate = &node->auth.certificates[node->auth.certificate_count];
        bool shown = i < LISTENERS_MAX || i >= CONSOLE;
        certificate->listener = keys->locks[i].listener;
        if (shown && keys->locks[i].tls &&
            tls_times(keys->locks[i].tls, &certificate->begin_ms, &certificate->end_ms))
            node->auth.certificate_count++;
    }
}

/* At the start, the broken store of one listener must not leave the others with the stores of the file. */
static void renew_each(struct keys *keys, const struct map *own)
{
    struct buf why = {0};

    for (int i = 0; i < LOCKS; i++) {
        struct lock *lock = &keys->locks[i];
        lock->outdated = lock->tls && read_one(lock, &keys->wanted, own, &why);
        if (lock->tls && !lock->outdated)
            tls_renew(lock->tls);
    }

    tell_node(keys);
    buf_free(&why);
}

static bool differs_from_file(const struct lock *lock, const char *name)
{
    return !str_eq(str_of(config_listener_text(lock->keys->config, lock->listener, name)),
                   str_of(config_listener_text(&lock->keys->wanted, lock->listener, name)));
}

/* The truststore of the file may have a CA that the dynamic one has dropped. */
static void close_outdated(struct keys *keys)
{
    for (int i = 0; i < LOCKS; i++) {
        struct lock *lock = &keys->locks[i];
        if (!lock->outdated || !(differs_from_file(lock, "ssl.truststore.location") ||
                                 differs_from_file(lock, "ssl.truststore.certificates")))
            continue;

        tls_trust_nobody(lock->tls);
        lock->rejects_all = true;
        publish_failures(keys);
        log_event(
            &keys->node->runtime.logger, LOG_ERROR, "net",
            "a listener rejects all certificates until its dynamic keystore and truststore can be loaded; "
            "restore the files, or change the configs",
            "listener=%s", lock->listener);
    }
}

static void renew(struct keys *keys)
{
    struct node *node = keys->node;
    const struct map *own = node_own_settings(&node->view, node->view.image);
    struct buf why = {0};
    config_free(&keys->wanted);
    enum err err = put_together(keys->config, own, &keys->wanted, &why);
    keys->read = keys->seen = look_at_all(keys);
    if (err || read_all(keys, &keys->wanted, own, &why)) {
        forget_all(keys);
        log_event(&node->runtime.logger, LOG_ERROR, "net",
                  "cannot reload the TLS keystore or truststore; keeping the previous certificates",
                  "reason=\"%.*s\"", (int)why.size, (char *)why.data);
        buf_free(&why);
        if (keys->current)
            find_failures(keys, own, err != OK);
        else
            renew_each(keys, own);
        return;
    }
    for (int i = 0; i < LOCKS; i++) {
        keys->locks[i].outdated = keys->locks[i].failed = keys->locks[i].rejects_all = false;
        if (is_needed(keys, i, own))
            tls_renew(keys->locks[i].tls);
    }
    tell_node(keys);
    for (int i = 0; i < node->auth.certificate_count; i++)
        log_event(&node->runtime.logger, LOG_INFO, "net",
                  "reloaded the TLS keystore and truststore; new connections use them",
                  "listener=%s days=%.0f", node->auth.certificates[i].listener,
                  certificate_days(&node->auth.certificates[i], node->runtime.env));
}

/* Others only see that connections fail, and not whose fault that is. */
static void remind(struct keys *keys)
{
    struct node *node = keys->node;
    keys->reminded_ms = env_now(node->runtime.env);
    for (int i = 0; i < node->auth.certificate_count; i++) {
        const struct certificate *one = &node->auth.certificates[i];
        double days = certificate_days(one, node->runtime.env);
        if (certificate_is_due(one, node->runtime.env))
            log_event(&node->runtime.logger, days > 0 ? LOG_WARN : LOG_ERROR, "net",
                      days > 0 ? "a TLS certificate expires soon; replace the keystore file"
                               : "a TLS certificate has expired; replace the keystore file",
                      "listener=%s days=%.1f", one->listener, days);
    }
}

/* Whoever writes a file may not have finished: it has to look the same twice. */
static void on_timer(evutil_socket_t fd, short what, void *context)
{
    struct keys *keys = context;
    uint64_t now = look_at_all(keys), before = keys->seen;
    (void)fd;
    (void)what;
    keys->seen = now;
    if (now != keys->read && now == before)
        keys->node->auth.keys_changed = true; /* keys_settle() waits for loops that are late. */
    if (env_now(keys->node->runtime.env) - keys->reminded_ms >= REMIND_MS)
        remind(keys);
}

static void warn(const struct lock *lock, struct str reason)
{
    if (reason.size > 0)
        log_event(&lock->keys->node->runtime.logger, LOG_WARN, "net",
                  "part of the TLS config cannot be applied", "listener=%s reason=\"%.*s\"", lock->listener,
                  STR_ARG(reason));
}

static void log_warnings(const struct keys *keys)
{
    for (int i = 0; i < LOCKS; i++) {
        const struct lock *lock = &keys->locks[i];
        if (lock->tls && (i < LISTENERS_MAX || i >= CONSOLE))
            warn(lock, tls_warnings(lock->tls));
        if (lock->rules)
            warn(lock, principal_rules_warning(lock->rules));
    }
}

void keys_serve(struct keys *keys, struct node *node)
{
    static const struct timeval often = {LOOK_MS / 1000, LOOK_MS % 1000 * 1000};
    struct buf why = {0};
    bool any = false;
    for (int i = 0; i < LOCKS; i++)
        any |= keys->locks[i].tls != NULL;
    keys->node = node;
    if (!any)
        return;
    const struct map *own = node->runtime.published ? node_own_settings(&node->view, node->view.image) : NULL;
    enum err err = put_together(keys->config, own, &keys->wanted, &why);
    verify(!err); /* They have been read already. */
    keys->seen = keys->read;
    tell_node(keys);
    log_warnings(keys);
    remind(keys);
    node->auth.try_keys = try;
    node->auth.keys = keys;
    event_assign(&keys->timer, ((struct shell *)(void *)node->runtime.env)->base, -1, EV_PERSIST, on_timer,
                 keys);
    event_add(&keys->timer, &often);
}

/* ---- listeners that are opened and closed while the node runs ---- */

enum err keys_prepare(struct keys *keys, const struct listener *listener, const struct config *config,
                      const struct map *own, struct listener_keys *prepared, struct buf *why)
{
    if (!security_has_tls(listener->security))
        return OK;
    struct tls_owner owner = {.base = ((struct shell *)(void *)keys->node->runtime.env)->base,
                              .on_peer = listener->security == SECURITY_SSL ? on_peer : NULL,
                              .on_failure = on_client_failure};
    const char *rules = config_listener_text(config, listener->name, "ssl.principal.mapping.rules");
    struct config whole = {0};
    prepared->config = mem_zalloc(sizeof *prepared->config);
    enum err err = put_together(config, NULL, prepared->config, why);
    if (!err)
        err = put_together(config, own, &whole, why);
    if (!err)
        err = principal_rules_new(str_of(rules), &prepared->rules, why);
    if (!err)
        err = tls_open(&whole, listener->name, TLS_SERVER, &owner, &prepared->tls, why);
    config_free(&whole);
    return err;
}

void keys_exchange(struct keys *keys, int index, const char *listener, struct listener_keys *other)
{
    struct lock *lock = &keys->locks[index];
    struct listener_keys former = {lock->tls, lock->rules, lock->config};
    struct node *node = keys->node;
    uint64_t files = look_at_all(keys);
    *lock = (struct lock){.keys = keys, .rules = other->rules, .tls = other->tls, .config = other->config};
    snprintf(lock->listener, sizeof lock->listener, "%s", listener);
    *other = former;
    if (lock->tls)
        tls_set_context(lock->tls, lock);
    if (!node->auth.keys) {
        keys_serve(keys, node);
    } else if (lock->tls) {
        warn(lock, tls_warnings(lock->tls));
        warn(lock, principal_rules_warning(lock->rules));
    }
    keys->read += look_at_all(keys) - files; /* A change to another listener's files stays pending. */
    tell_node(keys);
}

void keys_discard(struct listener_keys *unused)
{
    tls_free(unused->tls);
    if (unused->rules)
        principal_rules_free(unused->rules);
    if (unused->config)
        config_free(unused->config);
    mem_free(unused->config);
    *unused = (struct listener_keys){0};
}

void keys_settle(struct keys *keys)
{
    struct node *node = keys->node;
    if (node->auth.keys_changed && !loops_try_pause(&node->loops, ALL_LOOPS))
        return;
    if (node->auth.keys_changed && node->auth.keys)
        renew(keys);
    node->auth.keys_changed = false;

    bool has_caught_up = node->runtime.roles.broker ? node->runtime.published : node->view.acl_rules.known;
    if (has_caught_up && !keys->current)
        close_outdated(keys);
    keys->current |= has_caught_up;
}
