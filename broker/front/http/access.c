/* access.c - whether the HTTP server requires a login, and what a principal may see; see access.h. */
#include "broker/front/http/access.h"

#include "broker/front/http/catalog_errors.h"
#include "broker/front/http/oidc.h"
#include "broker/front/http/origin.h"

static bool has_logins(const struct admin *admin)
{
    return admin->full || admin->has_admin_listener || admin->health.has_registry_listener;
}

void access_init(struct admin *admin)
{
    admin->configured_offset = -1;
    admin->has_admin_listener = *config_text(admin->runtime->config, "admin.listeners");
    admin->health.has_registry_listener =
        admin->runtime->roles.broker && *config_text(admin->runtime->config, "schema.registry.listeners");
    if (has_logins(admin))
        admin->configured = configured_auth_read(admin->view);
}

void access_refresh(struct admin *admin)
{
    struct configured_auth *kept = &admin->configured;
    int64_t offset = admin->view->image->next_offset;
    if (!has_logins(admin) || !health_has_metadata(&admin->health) || admin->configured_offset == offset)
        return;

    struct configured_auth current = configured_auth_read(admin->view);
    if (current.is_uncertain && !current.in_cluster && !kept->is_uncertain && !kept->in_cluster)
        log_event(
            &admin->runtime->logger, LOG_WARN, "config",
            "the HTTP API requires a login, because another broker has a listener that this node lacks; if "
            "it has no authentication, state its protocol and its ssl.client.auth in that broker's dynamic "
            "configs",
            "setting=%s", "listeners");

    if (admin->configured_offset < 0) /* The dynamic configs may have removed a listener of the file. */
        kept->for_clients = false;
    kept->in_cluster |= current.in_cluster;
    kept->for_clients |= current.for_clients;
    kept->between_brokers |= current.between_brokers;
    kept->is_uncertain = current.is_uncertain;
    admin->configured_offset = offset;
}

bool access_has_authentication(const struct admin *admin, enum http_listener http)
{
    return admin->configured.in_cluster || admin->configured.is_uncertain ||
           (admin->oidc && http == ADMIN_LISTENER) ||
           (access_has_https(admin, http) &&
            configured_https_client_auth(admin->view, access_listener_name(http)));
}

bool access_requires_login(const struct admin *admin)
{
    if (access_has_authentication(admin, ADMIN_LISTENER))
        return true;
    if (health_has_metadata(&admin->health))
        return false;

    /* The status shows only the metadata so far, and is needed most while a node cannot catch up. */
    return admin->full || configured_auth_read(admin->view).in_cluster;
}

/* ---- the start ---- */

enum err access_parse_addresses(const struct config *config, enum http_listener listener,
                                struct admin_listeners *addresses, struct buf *why)
{
    enum err err = http_listeners_parse(config, access_addresses_config(listener), addresses, why);
    if (listener == REGISTRY_LISTENER && !roles_parse(config).broker)
        addresses->count = 0;
    return err;
}

static enum err check_hosts(const struct config *config, const char *name, struct buf *why)
{
    struct authority authority;
    struct str item;

    for (const char *at = config_text(config, name); list_next(&at, &item);)
        if (!authority_parse(item, &authority) || authority.port) {
            buf_printf(why, "%s: '%.*s' is not a host name; leave out the scheme, the port and wildcards",
                       name, STR_ARG(item));
            return ERR_INVALID;
        }
    return OK;
}

enum err access_check_config(const struct config *config, struct buf *why)
{
    const char *url = config_text(config, "admin.advertised.url");
    struct origin origin;
    struct str path;
    if (*url && !origin_parse_url(str_of(url), &origin, &path)) {
        buf_printf(why,
                   "admin.advertised.url: '%s' is not http[s]://HOST[:PORT][/PATH]; a path has at most %d "
                   "letters, digits and /.-_~",
                   url, ORIGIN_PATH_MAX);
        return ERR_INVALID;
    }

    enum err err = check_hosts(config, "admin.allowed.hosts", why);
    if (!err)
        err = check_hosts(config, "schema.registry.allowed.hosts", why);
    return err ? err : oidc_check_config(config, why);
}

static void warn_of_password_alone(const struct admin *admin)
{
    const struct config *config = admin->runtime->config;
    const char *general = config_given(config, "ssl.client.auth");
    if (!access_has_https(admin, ADMIN_LISTENER) || !general ||
        !str_is_any_case(str_of(general), "required") ||
        config_given(config, "listener.name.admin.ssl.client.auth"))
        return;

    for (int i = 0; i < admin->view->listeners.count; i++)
        for (int mechanism = 0; mechanism < SASL_MECHANISMS; mechanism++)
            if (access_listener(admin, i, (enum sasl_mechanism)mechanism) &&
                !access_uses_truststore(admin, ADMIN_LISTENER, i)) {
                log_event(&admin->runtime->logger, LOG_WARN, "config",
                          "the HTTP API takes a listener's logins without a client certificate, in spite of "
                          "ssl.client.auth; "
                          "to require one, set listener.name.admin.ssl.client.auth=required",
                          "listener=%s", admin->view->listeners.list[i].name);
                return;
            }
}

static void warn_of_certificates(const struct admin *admin, const struct admin_listeners *listeners)
{
    const struct logger *logger = &admin->runtime->logger;

    warn_of_password_alone(admin);

    if (access_has_client_auth(admin, ADMIN_LISTENER) && !access_takes_certificates(admin, ADMIN_LISTENER))
        log_event(logger, LOG_WARN, "config",
                  "a client certificate is no login to the HTTP API, because no SSL listener for clients "
                  "takes one; "
                  "to accept them, set listener.name.admin.ssl.client.auth",
                  "name=%s", "ssl.client.auth");

    for (int i = 0;
         listeners->count > 0 && !access_has_https(admin, ADMIN_LISTENER) && i < admin->view->listeners.count;
         i++)
        if (access_uses_truststore(admin, ADMIN_LISTENER, i))
            log_event(
                logger, LOG_WARN, "config",
                "the users of a listener that requires client certificates cannot log in to the HTTP API "
                "without TLS; use https:// in admin.listeners",
                "listener=%s", admin->view->listeners.list[i].name);
}

void access_log_warnings(const struct admin *admin, const struct admin_listeners *listeners)
{
    const struct logger *logger = &admin->runtime->logger;
    if (listeners->count > 0)
        warn_of_certificates(admin, listeners);

    for (int i = 0; admin->full && i < listeners->count; i++) {
        const char *host = listeners->list[i].host, *problem = NULL;
        if (!access_has_authentication(admin, ADMIN_LISTENER))
            problem = "admin.access=full without authentication: any client that reaches this port can read "
                      "records "
                      "and make changes; bind it to 127.0.0.1, or add SASL or client certificates";
        else if (!listeners->list[i].tls)
            problem = "admin.access=full without TLS: passwords and tokens cross the network in clear text; "
                      "use https:// in admin.listeners";
        if (problem && !origin_is_loopback(host))
            log_event(logger, LOG_WARN, "config", problem, "host=%s port=%d", *host ? host : "*",
                      listeners->list[i].port);
    }
}

/* ---- a request ---- */

bool access_is_filtered(const struct http_conn *conn)
{
    const struct admin *admin = conn->http->owner;
    verify(conn->user.size > 0);
    return admin->view->acl_rules.on;
}

bool access_may_describe(const struct http_conn *conn, enum acl_resource resource, struct str name)
{
    const struct cluster_view *view = ((const struct admin *)conn->http->owner)->view;
    const struct acl_who who = {&view->acl_rules,
                                &view->image->acls,
                                {(const char *)conn->user.data, (int32_t)conn->user.size},
                                str_of(conn->peer),
                                conn->groups};
    return !access_is_filtered(conn) || acl_may(&who, ACL_DESCRIBE, resource, name);
}

void access_fail(struct http_conn *conn, int status, const char *code, const char *message)
{
    if (conn->http->reject) {
        conn->http->reject(conn, status, message);
        return;
    }

    struct buf body = {0};
    if (str_is(conn->request.path, CATALOG_TOKENS_PATH))
        catalog_put_oauth_error(&body, status, NULL, str_of(message));
    else if (catalog_covers(conn->request.path))
        catalog_put_error(&body, status, NULL, str_of(message));
    else
        rest_put_error(&body, code, str_of(message));

    buf_put_u8(&body, '\n');
    http_reply(conn, status, "application/json", &body);
}
