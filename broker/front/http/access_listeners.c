/* access_listeners.c - whose credentials are logins to the HTTP API, and with which certificate; see
 * access.h. */
#include "broker/core/cluster/token_claims.h"
#include "broker/front/http/access.h"

#include "broker/base/metadata/dynamic_configs.h"

/* ---- listeners ---- */

/* The nodes' own listeners are for clients only if none with authentication is configured for those. */
static bool is_for_clients(const struct admin *admin, int index)
{
    const struct listeners *own = &admin->view->listeners;
    if (own->list[index].removed)
        return false;
    if (own->list[index].controller)
        return !admin->configured.for_clients && !admin->configured.between_brokers;
    return index != own->inter_broker || !admin->configured.for_clients;
}

static enum client_auth client_auth_of(const struct admin *admin, int index)
{
    const struct client_certificates *certificates = &admin->certificates;
    int security = admin->view->listeners.list[index].security;

    if (!certificates->owner || (security != SECURITY_SSL && security != SECURITY_SASL_SSL))
        return CLIENT_AUTH_NONE;
    return certificates->client_auth(certificates->owner, index);
}

const struct sasl_door *access_listener(const struct admin *admin, int index, enum sasl_mechanism mechanism)
{
    const struct sasl_door *door = admin->auth->doors[index];
    if (!door || !door->has[mechanism] || admin->view->listeners.list[index].controller)
        return NULL;
    return is_for_clients(admin, index) ? door : NULL;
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

const char *access_password_problem(const struct admin *admin)
{
    int inter_broker = admin->view->listeners.inter_broker;
    if (access_takes_passwords(admin))
        return NULL;
    if (inter_broker < 0)
        return "no password is valid on this node: it is only a controller; log in at a broker, and send "
               "that session token";

    const struct sasl_door *door = admin->auth->doors[inter_broker];
    if (door && (door->has[SASL_PLAIN] || door->has[SASL_SCRAM_256] || door->has[SASL_SCRAM_512]))
        return "no password is valid on this node: the inter-broker listener's users do not count once "
               "another listener has authentication; open a client listener with PLAIN or SCRAM, or remove "
               "the other listener and restart the node";
    return "no password is valid on this node: no open client listener has PLAIN or SCRAM; open one, or use "
           "another node or kind of login";
}

/* ---- a certificate beside a password or a token ---- */

static bool is_trusted(const struct http_conn *conn, int listener)
{
    const struct client_certificates *certificates = &((const struct admin *)conn->http->owner)->certificates;
    return certificates->owner && conn->socket &&
           certificates->is_trusted(certificates->owner, listener, conn->socket);
}

static bool needs_certificate(const struct admin *admin, int index)
{
    return admin->view->listeners.list[index].security == SECURITY_SASL_SSL && is_for_clients(admin, index) &&
           client_auth_of(admin, index) == CLIENT_AUTH_REQUIRED;
}

const struct sasl_door *access_listener_for(const struct http_conn *conn, int index,
                                            enum sasl_mechanism mechanism)
{
    const struct admin *admin = conn->http->owner;
    const struct sasl_door *door = access_listener(admin, index, mechanism);
    return door && (!needs_certificate(admin, index) || is_trusted(conn, index)) ? door : NULL;
}

bool access_lacks_certificate(const struct http_conn *conn)
{
    const struct admin *admin = conn->http->owner;
    for (int i = 0; i < admin->view->listeners.count; i++)
        if (needs_certificate(admin, i) && !is_trusted(conn, i))
            return true;
    return false;
}

/* ---- a certificate alone ---- */

/* Does the node's file have this config with the HTTP listener's prefix? */
static bool has_own_config(const struct admin *admin, enum http_listener http, const char *name)
{
    char key[OPTION_NAME_MAX];
    listener_option_name(access_listener_name(http), name, key);
    return config_given(admin->runtime->config, key) != NULL;
}

bool access_has_https(const struct admin *admin, enum http_listener http)
{
    const char *at = config_text(admin->runtime->config, access_addresses_config(http));
    struct str item;
    while (at && list_next(&at, &item))
        if (item.size > 6 && str_is_any_case((struct str){item.data, 6}, "https:"))
            return true;
    return false;
}

bool access_has_client_auth(const struct admin *admin, enum http_listener http)
{
    return access_has_https(admin, http) &&
           configured_is_client_auth(
               config_listener_text(admin->runtime->config, access_listener_name(http), "ssl.client.auth"));
}

/* The general ssl.client.auth can be meant for an HTTP listener only if nothing else authenticates. */
static bool takes_certificate_alone(const struct admin *admin, enum http_listener http, int listener)
{
    if (!access_has_client_auth(admin, http))
        return false;

    bool http_decides = has_own_config(admin, http, "ssl.client.auth") ||
                        (!admin->configured.in_cluster && !admin->configured.is_uncertain);
    if (listener < 0)
        return listener == http && http_decides;

    return !http_decides && admin->view->listeners.list[listener].security == SECURITY_SSL &&
           is_for_clients(admin, listener) && client_auth_of(admin, listener) != CLIENT_AUTH_NONE;
}

bool access_takes_certificates(const struct admin *admin, enum http_listener http)
{
    for (int i = http; i < admin->view->listeners.count; i++)
        if (takes_certificate_alone(admin, http, i))
            return true;
    return false;
}

static bool metrics_need_certificate(const struct admin *admin)
{
    const struct map *dynamic = node_own_settings(admin->view, admin->view->image);
    const char *value = dynamic ? listener_marked_value(dynamic, "ssl.client.auth") : NULL;
    const char *intended = listener_intended_value(dynamic, "ssl.client.auth");
    if (intended && str_is_any_case(str_of(intended), "required"))
        value = intended;
    if (!value || has_own_config(admin, ADMIN_LISTENER, "ssl.client.auth"))
        value = config_listener_text(admin->runtime->config, "ADMIN", "ssl.client.auth");

    return value && str_is_any_case(str_of(value), "required");
}

bool access_admits_scraper(const struct http_conn *conn)
{
    const struct admin *admin = conn->http->owner;
    const struct client_certificates *certificates = &admin->certificates;
    if (!admin->full || !certificates->owner || !conn->socket || !certificates->uses_tls(conn->socket))
        return true;

    return !metrics_need_certificate(admin) || is_trusted(conn, ADMIN_LISTENER);
}

bool access_uses_truststore(const struct admin *admin, enum http_listener http, int listener)
{
    if (takes_certificate_alone(admin, http, listener))
        return true;

    if (listener >= 0)
        return needs_certificate(admin, listener);
    return admin->full && http == ADMIN_LISTENER && listener == ADMIN_LISTENER &&
           metrics_need_certificate(admin);
}

/* A truststore or rules of the HTTP listener's own can keep out a client that an SSL listener admits. */
static bool passes_own_configs(const struct http_conn *conn)
{
    const struct admin *admin = conn->http->owner;
    enum http_listener http = access_listener_of(conn);
    bool has_truststore = has_own_config(admin, http, "ssl.truststore.location") ||
                          has_own_config(admin, http, "ssl.truststore.certificates");
    if (has_truststore && !is_trusted(conn, http))
        return false;

    struct buf user = {0};
    bool is_mapped = !has_own_config(admin, http, "ssl.principal.mapping.rules") ||
                     admin->certificates.put_user(admin->certificates.owner, http, conn->socket, &user);
    buf_free(&user);
    return is_mapped;
}

bool access_put_certificate_user(const struct http_conn *conn, struct buf *user)
{
    const struct admin *admin = conn->http->owner;
    enum http_listener http = access_listener_of(conn);
    for (int i = http; i < admin->view->listeners.count; i++)
        if (takes_certificate_alone(admin, http, i) && is_trusted(conn, i) &&
            (i == http || passes_own_configs(conn)) &&
            admin->certificates.put_user(admin->certificates.owner, i, conn->socket, user))
            return true;
    return false;
}

/* ---- sessions ---- */

static uint32_t id_of(const struct admin *admin, int index)
{
    return configured_listener_id(str_of(admin->view->listeners.list[index].name));
}

struct login_source access_source(const struct admin *admin, int index, enum sasl_mechanism mechanism)
{
    return (struct login_source){id_of(admin, index), (uint8_t)mechanism, needs_certificate(admin, index)};
}

static bool has_certificate_of(const struct http_conn *conn, struct str user)
{
    struct buf own = {0};
    bool matches = access_put_certificate_user(conn, &own) &&
                   str_eq(user, (struct str){(const char *)own.data, (int32_t)own.size});
    buf_free(&own);
    return matches;
}

/* session_is_current() also accepts the same PLAIN password at another listener. */
static bool has_credential_at(const struct admin *admin, const struct session *session, int index)
{
    if (session->kind != SESSION_PLAIN)
        return true;

    struct session fresh = *session;
    return session_stamp(&fresh, admin, index) && secret_eq(fresh.stamp, session->stamp, sizeof fresh.stamp);
}

bool access_claims_differ(const struct admin *admin, const struct session *session, bool is_lasting)
{
    if (session->kind == SESSION_OIDC)
        return token_claims_single_sign_on_problem(admin->view) != NULL;

    /* Each listener counts, because their claims also decide which of them takes a token. */
    for (int i = 0; session->kind == SESSION_OAUTH && i < admin->view->listeners.count; i++)
        if (access_listener(admin, i, SASL_OAUTHBEARER) &&
            token_claims_problem(admin->view, i, session_user(session), is_lasting))
            return true;
    return false;
}

bool access_admits_session(const struct http_conn *conn, const struct session *session)
{
    const struct admin *admin = conn->http->owner;
    const struct login_source *source = &session->source;

    if (!session_is_current(session, admin) || source->mechanism >= SASL_MECHANISMS)
        return false;
    if (access_claims_differ(admin, session, false))
        return false;
    if (session->kind == SESSION_OIDC) /* It belongs to no listener. */
        return true;
    if (session->kind == SESSION_CERTIFICATE)
        return has_certificate_of(conn, session_user(session));

    for (int i = 0; i < admin->view->listeners.count; i++)
        if (!admin->view->listeners.list[i].removed && id_of(admin, i) == source->listener)
            return access_listener_for(conn, i, source->mechanism) && has_credential_at(admin, session, i) &&
                   (!source->needs_certificate || needs_certificate(admin, i));

    /* A node without the listener, such as a controller, does not have its truststore either. */
    return !source->needs_certificate && !access_lacks_certificate(conn) &&
           configured_only_elsewhere(admin->view, source->listener);
}
