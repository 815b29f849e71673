/*
 * guards.c - keeps the pages of other sites from using a browser's access to this node; see access.h.
 *
 * Such a page can send requests across sites, which Origin and Sec-Fetch-Site reveal. Or it can point its own
 * DNS name at this node, which only Host reveals. Both matter most where the browser needs no token: without
 * authentication, or with a client certificate or a cached password.
 */
#include "broker/front/http/access.h"
#include "broker/front/http/consoles.h"
#include "common/address.h"

bool guards_is_listed(const char *list, struct str host)
{
    struct str item, path;
    struct origin origin;
    while (list && list_next(&list, &item)) {
        struct str name = origin_parse_url(item, &origin, &path) ? origin.authority.host : item;
        if (name.size == host.size && strncasecmp(name.data, host.data, (size_t)host.size) == 0)
            return true;
    }
    return false;
}

bool guards_is_node_host(const struct admin *admin, struct str host)
{
    const struct listeners *listeners = &admin->view->listeners;
    for (int i = 0; i < listeners->count; i++)
        if (str_is_any_case(host, listeners->list[i].host) ||
            str_is_any_case(host, listeners->list[i].advertised))
            return true;
    return address_parse(host).size > 0 || str_is_any_case(host, "localhost") ||
           str_is_any_case(host, admin->view->host_name);
}

static bool is_own_host(const struct admin *admin, struct str header)
{
    const struct config *config = admin->runtime->config;
    struct authority authority;
    if (!authority_parse(header, &authority))
        return false;
    struct str host = authority.host;
    return guards_is_node_host(admin, host) ||
           guards_is_listed(config_text(config, "admin.listeners"), host) ||
           guards_is_listed(config_text(config, "admin.advertised.url"), host) ||
           guards_is_listed(config_text(config, "admin.allowed.hosts"), host);
}

static bool is_from_other_site(const struct http_request *request)
{
    return request->fetch_site.size >= 0 && !str_is(request->fetch_site, "same-origin") &&
           !str_is(request->fetch_site, "none");
}

/*
 * A proxy may end TLS and replace Host, so Sec-Fetch-Site decides where a browser sends it. That is only to
 * localhost and over TLS, where no other site can point its name at the proxy.
 */
static bool is_same_origin(const struct http_request *request, const struct origin *origin)
{
    if (str_is(request->fetch_site, "same-origin"))
        return true;

    struct origin target = {.tls = origin->tls};
    if (is_from_other_site(request) || !authority_parse(request->host, &target.authority))
        return false;
    if (target.authority.port == 0)
        target.authority.port = target.tls ? 443 : 80;
    return origin_eq(origin, &target);
}

bool guards_is_of_type(const struct http_request *request, const char *content_type)
{
    struct str type = request->content_type;
    const char *end = type.size > 0 ? memchr(type.data, ';', (size_t)type.size) : NULL;
    if (end)
        type.size = (int32_t)(end - type.data);
    while (type.size > 0 && type.data[type.size - 1] == ' ')
        type.size--;
    return str_is_any_case(type, content_type);
}

/* A form of another site can send a POST, but not of this type. */
static bool admit_content(struct http_conn *conn)
{
    const struct http_request *request = &conn->request;
    bool sends = str_is(request->method, "POST") || str_is(request->method, "PUT") ||
                 str_is(request->method, "PATCH") || str_is(request->method, "DELETE");
    if (!sends || guards_is_of_type(request, "application/json") ||
        (!request->has_body && request->content_type.size < 0))
        return true;
    access_fail(conn, 415, "UNSUPPORTED_MEDIA_TYPE", "send the body with Content-Type: application/json");
    return false;
}

bool guards_has_own_host(const struct http_conn *conn)
{
    return conn->request.host.size < 0 || is_own_host(conn->http->owner, conn->request.host);
}

bool guards_admit_host(struct http_conn *conn)
{
    if (guards_has_own_host(conn))
        return true;
    access_fail(conn, 403, "HOST_NOT_ALLOWED",
                "the Host header is not a name of this node; add the name to admin.allowed.hosts");
    return false;
}

bool guards_need_consoles(const struct http_conn *conn)
{
    const struct admin *admin = conn->http->owner;
    struct origin origin;
    return origin_parse(conn->request.origin, &origin) && !is_same_origin(&conn->request, &origin) &&
           !consoles_have(admin->consoles, &origin);
}

/* false: it was a preflight. */
static bool allow_origin(struct http_conn *conn, const struct origin *origin)
{
    char text[ORIGIN_MAX];
    origin_print(origin, text);
    http_add_header(conn, "Access-Control-Allow-Origin", str_of(text));
    http_add_header(conn, "Vary", STR("Origin"));
    if (origin->tls) /* For client certificates. */
        http_add_header(conn, "Access-Control-Allow-Credentials", STR("true"));
    if (!str_is(conn->request.method, "OPTIONS"))
        return true;
    http_add_header(conn, "Access-Control-Allow-Methods", STR("GET, POST, PUT, PATCH, DELETE"));
    http_add_header(conn, "Access-Control-Allow-Headers", STR("Authorization, Content-Type"));
    http_add_header(conn, "Access-Control-Max-Age", STR("600"));
    http_reply(conn, 204, NULL, &(struct buf){0});
    return false;
}

/* A page that came without TLS may have been changed on its way, and must not use a certificate. */
static bool read_origin(const struct http_conn *conn, struct origin *origin)
{
    return origin_parse(conn->request.origin, origin) && (origin->tls || conn->certificate_user.size == 0);
}

bool guards_is_same_site(const struct http_conn *conn)
{
    const struct http_request *request = &conn->request;
    struct origin origin;
    return read_origin(conn, &origin) ? is_same_origin(request, &origin)
                                      : request->origin.size < 0 && !is_from_other_site(request);
}

bool guards_admit_site(struct http_conn *conn)
{
    const struct admin *admin = conn->http->owner;
    struct origin origin;
    if (guards_is_same_site(conn))
        return admit_content(conn);
    if (read_origin(conn, &origin) && consoles_have(admin->consoles, &origin))
        return allow_origin(conn, &origin) && admit_content(conn);
    access_fail(conn, 403, "CROSS_SITE_REQUEST",
                "the request comes from a page that is not a console of this cluster; behind a proxy, set "
                "admin.advertised.url to the URL in the browser's address bar");
    return false;
}
