/* listener.c - see listener.h. */
#include "broker/front/http/registry/listener.h"

#include "broker/front/http/access.h"
#include "broker/front/http/origin.h"
#include "broker/front/http/registry/listener_parts.h"
#include "broker/front/http/registry/login_cache.h"

/* evhttp keeps a second descriptor of each connection, and Kafka clients keep half of them all. */
enum { CLIENT_FDS_PER_CONN = 4 };

struct registry_listener {
    struct http http; /* Its owner is the struct admin, which has the logins. */
    struct registry *registry;
    struct login_cache cache;
};

static struct registry_listener *listener_of(const struct http_conn *conn)
{
    return container_of(conn->http, struct registry_listener, http);
}

/* As in Confluent's registry, the error code of the HTTP layer is its status. */
static void reject(struct http_conn *conn, int status, const char *reason)
{
    struct buf body = {0};

    buf_printf(&body, "{\"error_code\":%d,\"message\":", status);
    buf_put_json(&body, str_of(reason));
    buf_put_u8(&body, '}');
    registry_http_reply(conn, status, &body);
}

static void submit_as(struct http_conn *conn, struct str user)
{
    buf_put(&conn->user, user.data, (size_t)user.size);
    registry_http_submit(listener_of(conn)->registry, conn);
}

static void submit_in_session(struct http_conn *conn, const struct session *session)
{
    user_groups_set(&conn->groups, session_groups(session));
    submit_as(conn, session_user(session));
}

static void on_login(struct http_conn *conn, enum login_result result, const struct session *session)
{
    if (!session) {
        login_reject(conn, result);
        return;
    }

    login_cache_add(&listener_of(conn)->cache, conn, session);
    submit_in_session(conn, session);
}

static void log_in(struct http_conn *conn)
{
    const struct session *session = login_cache_find(&listener_of(conn)->cache, conn);
    if (session)
        submit_in_session(conn, session);
    else
        login_by_request(conn, on_login);
}

static void on_request(struct http_conn *conn, const struct http_request *request)
{
    struct admin *admin = conn->http->owner;
    verify(request == &conn->request);

    access_refresh(admin);
    conn->certificate_user.size = 0;
    if (request->authorization.size < 0)
        access_put_certificate_user(conn, &conn->certificate_user);
    if (!registry_guards_admit(conn))
        return;

    /* Only the metadata tells whether the cluster has authentication. */
    if (!health_has_metadata(&admin->health)) {
        http_add_header(conn, "Retry-After", STR("1"));
        reject(conn, 503,
               "This broker is starting and has no metadata yet; try again, or ask another broker");
        return;
    }

    if (access_has_authentication(admin, REGISTRY_LISTENER))
        log_in(conn);
    else
        submit_as(conn, STR("ANONYMOUS"));
}

static int find_conns_max(const struct runtime *runtime, int client_fds)
{
    int wanted = (int)config_int(runtime->config, "schema.registry.max.connections");
    int possible = client_fds / CLIENT_FDS_PER_CONN;
    if (wanted <= possible)
        return wanted;

    bool is_given = config_given(runtime->config, "schema.registry.max.connections");
    log_event(
        &runtime->logger, is_given ? LOG_WARN : LOG_INFO, "config",
        "the schema registry takes fewer connections than schema.registry.max.connections; for more, raise "
        "the file descriptor limit (ulimit -n)",
        "connections=%d", possible);
    return possible;
}

struct registry_listener *registry_listener_new(struct admin *admin, struct registry *registry,
                                                int client_fds)
{
    struct runtime *runtime = admin->runtime;
    struct registry_listener *listener = mem_zalloc(sizeof *listener);
    verify(admin->health.has_registry_listener);
    verify(registry);

    listener->registry = registry;
    login_cache_init(&listener->cache, runtime->env);

    http_init(&listener->http, runtime->env, &runtime->timers);
    listener->http.owner = admin;
    listener->http.on_request = on_request;
    listener->http.reject = reject;
    listener->http.conns_max = find_conns_max(runtime, client_fds);
    return listener;
}

struct http *registry_listener_http(struct registry_listener *listener)
{
    return &listener->http;
}

void registry_listener_settle(struct registry_listener *listener)
{
    http_reap(&listener->http);
}

/* ---- warnings ---- */

static void warn_of_certificates(const struct admin *admin)
{
    const struct logger *logger = &admin->runtime->logger;

    if (access_has_client_auth(admin, REGISTRY_LISTENER) &&
        !access_takes_certificates(admin, REGISTRY_LISTENER))
        log_event(
            logger, LOG_WARN, "config",
            "a client certificate is no login to the schema registry, because no SSL listener for clients "
            "takes one; to accept them, set listener.name.registry.ssl.client.auth",
            "name=%s", "ssl.client.auth");

    for (int i = 0; !access_has_https(admin, REGISTRY_LISTENER) && i < admin->view->listeners.count; i++)
        if (access_uses_truststore(admin, REGISTRY_LISTENER, i))
            log_event(logger, LOG_WARN, "config",
                      "the users of a listener that requires client certificates cannot log in to the schema "
                      "registry without TLS; use https:// in schema.registry.listeners",
                      "listener=%s", admin->view->listeners.list[i].name);
}

void registry_listener_log_warnings(const struct admin *admin, const struct admin_listeners *addresses)
{
    const struct runtime *runtime = admin->runtime;

    if (!runtime->roles.broker && *config_text(runtime->config, "schema.registry.listeners"))
        log_event(&runtime->logger, LOG_WARN, "config",
                  "only brokers serve the schema registry; this node is only a controller, and opens no port "
                  "for it",
                  "name=%s", "schema.registry.listeners");
    if (addresses->count == 0)
        return;

    warn_of_certificates(admin);
    for (int i = 0; access_has_authentication(admin, REGISTRY_LISTENER) && i < addresses->count; i++) {
        const char *host = addresses->list[i].host;
        if (!addresses->list[i].tls && !origin_is_loopback(host))
            log_event(
                &runtime->logger, LOG_WARN, "config",
                "the schema registry has no TLS: passwords and tokens cross the network in clear text; use "
                "https:// in schema.registry.listeners",
                "host=%s port=%d", *host ? host : "*", addresses->list[i].port);
    }
}
