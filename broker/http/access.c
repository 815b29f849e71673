/* access.c - whether the HTTP server requires a login, and which ones it takes; see access.h. */
#include "broker/http/access.h"

#include "broker/http/origin.h"

static bool is_client_auth(const char *value)
{
    return value && *value && !str_is_any_case(str_of(value), "none");
}

static bool asks_for_certificate(const struct admin *admin, const char *listener)
{
    const struct map *own = node_own_settings(admin->view, admin->view->image);
    char key[OPTION_NAME_MAX];
    listener_option_name(listener, "ssl.client.auth", key);
    return is_client_auth(config_listener_text(admin->runtime->config, listener, "ssl.client.auth")) ||
           (own && (is_client_auth(map_get_str(own, str_of(key))) ||
                    is_client_auth(map_get_str(own, STR("ssl.client.auth")))));
}

static bool has_https(const struct admin *admin)
{
    const char *at = config_text(admin->runtime->config, "admin.listeners");
    struct str item;
    while (at && list_next(&at, &item))
        if (item.size > 6 && str_is_any_case((struct str){item.data, 6}, "https:"))
            return true;
    return false;
}

/* The metadata does not say whether an SSL listener asks for certificates, unless this node has it too. */
static bool may_authenticate(const struct listeners *own, const struct endpoint *endpoint)
{
    if (endpoint->security != SECURITY_SSL)
        return endpoint->security != SECURITY_PLAINTEXT;
    for (int i = 0; i < own->count; i++)
        if (!own->list[i].removed && own->list[i].security == SECURITY_SSL &&
            str_is_any_case(endpoint->listener, own->list[i].name))
            return false;
    return true;
}

static bool authenticates(const struct admin *admin, const struct listener *listener)
{
    return !listener->removed &&
           (listener->security >= SECURITY_SASL_PLAINTEXT ||
            (listener->security == SECURITY_SSL && asks_for_certificate(admin, listener->name)));
}

bool access_takes_certificates(const struct admin *admin)
{
    return has_https(admin) && asks_for_certificate(admin, "ADMIN");
}

bool access_requires_login(const struct admin *admin)
{
    const struct listeners *own = &admin->view->listeners;
    const struct image_broker *broker;
    if (!admin->full || admin->keeps_login)
        return admin->full;
    for (int i = 0; i < own->count; i++)
        if (authenticates(admin, &own->list[i]))
            return true;
    for (size_t at = 0; map_next(&admin->view->image->brokers, &at, &broker);)
        for (int32_t i = 0; i < broker->info.endpoint_count; i++)
            if (may_authenticate(own, &broker->info.endpoints[i]))
                return true;
    return own->ways[REMOTE_CONTROLLER].security >= SECURITY_SASL_PLAINTEXT ||
           access_takes_certificates(admin);
}

/* The inter-broker listener is for clients only if they have no other one with authentication. */
const struct sasl_door *access_listener(const struct admin *admin, int index, enum sasl_mechanism mechanism)
{
    const struct listeners *own = &admin->view->listeners;
    const struct sasl_door *door = admin->auth->doors[index];
    if (!door || !door->has[mechanism] || own->list[index].controller || own->list[index].removed)
        return NULL;
    for (int i = 0; index == own->inter_broker && i < own->count; i++)
        if (i != index && !own->list[i].controller && authenticates(admin, &own->list[i]))
            return NULL;
    return door;
}

const struct sasl_door *access_find_listener(const struct admin *admin, enum sasl_mechanism mechanism)
{
    const struct sasl_door *door = NULL;
    for (int i = 0; !door && i < admin->view->listeners.count; i++)
        door = access_listener(admin, i, mechanism);
    return door;
}

bool access_takes_passwords(const struct admin *admin)
{
    return access_find_listener(admin, SASL_PLAIN) || access_find_listener(admin, SASL_SCRAM_256) ||
           access_find_listener(admin, SASL_SCRAM_512);
}

/* ---- the start ---- */

enum err access_check_config(const struct config *config, struct buf *why)
{
    const char *url = config_text(config, "admin.advertised.url");
    struct origin origin;
    struct authority authority;
    struct str item;
    struct str path;
    if (*url && !origin_parse_url(str_of(url), &origin, &path)) {
        buf_printf(why,
                   "admin.advertised.url: '%s' is not http[s]://HOST[:PORT][/PATH]; a path has at most %d "
                   "letters, digits and /.-_~",
                   url, ORIGIN_PATH_MAX);
        return ERR_INVALID;
    }
    for (const char *at = config_text(config, "admin.allowed.hosts"); list_next(&at, &item);)
        if (!authority_parse(item, &authority) || authority.port) {
            buf_printf(why,
                       "admin.allowed.hosts: '%.*s' is not a host name; leave out the scheme, the port and "
                       "wildcards",
                       STR_ARG(item));
            return ERR_INVALID;
        }
    return OK;
}

void access_log_warnings(const struct admin *admin, const struct admin_listeners *listeners)
{
    static const char *const needs_full[] = {"admin.advertised.url", "admin.allowed.hosts",
                                             "admin.session.timeout.ms"};
    const struct logger *logger = &admin->runtime->logger;
    for (size_t i = 0; !admin->full && i < countof(needs_full); i++)
        if (config_given(admin->runtime->config, needs_full[i]))
            log_event(logger, LOG_WARN, "config", "a config has no effect without admin.access=full",
                      "name=%s", needs_full[i]);
    for (int i = 0; admin->full && i < listeners->count; i++) {
        const char *host = listeners->list[i].host, *problem = NULL;
        if (!access_requires_login(admin))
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
    verify(admin->full == (conn->user.size > 0));
    return admin->full && admin->view->acl_rules.on;
}

bool access_may_describe(const struct http_conn *conn, enum acl_resource resource, struct str name)
{
    const struct cluster_view *view = ((const struct admin *)conn->http->owner)->view;
    const struct acl_who who = {&view->acl_rules,
                                &view->image->acls,
                                {(const char *)conn->user.data, (int32_t)conn->user.size},
                                str_of(conn->peer)};
    return !access_is_filtered(conn) || acl_may(&who, ACL_DESCRIBE, resource, name);
}

void access_fail(struct http_conn *conn, int status, const char *code, const char *message)
{
    struct buf body = {0};
    rest_put_error(&body, code, str_of(message));
    buf_put_u8(&body, '\n');
    http_reply(conn, status, "application/json", &body);
}

/* A connection that waits for the node is not closed for a new one, so some must stay free for the probes. */
bool access_is_busy(struct http_conn *conn)
{
    int waiting = 0;
    list_each(&conn->http->conns, link)
        waiting += container_of(link, struct http_conn, link)->watches;
    if (waiting < HTTP_CALLS_MAX)
        return false;
    http_add_header(conn, "Retry-After", STR("1"));
    access_fail(conn, 429, "TOO_MANY_REQUESTS",
                "this node has too many HTTP requests in progress; try again");
    return true;
}
