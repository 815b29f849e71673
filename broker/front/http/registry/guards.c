/*
 * guards.c - keeps web pages from using a browser's access to the schema registry.
 *
 * The threats are those of ../guards.c. The registry serves no page, so it allows no other origin. Its
 * clients use the names of services, which the broker does not know. So it also takes every Host that
 * nobody can register in the public DNS, and from other machines any Host over TLS, where the certificate
 * stops DNS rebinding.
 */
#include "broker/front/http/registry/listener_parts.h"

#include "broker/front/http/access.h"
#include "broker/front/http/origin.h"
#include "broker/services/registry/call.h"

/* Such as a service of Docker Compose or Kubernetes. */
static bool is_private_name(struct str host)
{
    static const char *const suffixes[] = {".svc", ".cluster.local", ".internal", ".localhost"};
    if (!memchr(host.data, '.', (size_t)host.size))
        return true;

    host.size -= host.data[host.size - 1] == '.';
    for (size_t i = 0; i < countof(suffixes); i++) {
        int32_t size = (int32_t)strlen(suffixes[i]);
        if (host.size > size &&
            str_is_any_case((struct str){host.data + host.size - size, size}, suffixes[i]))
            return true;
    }
    return false;
}

static bool is_allowed_host(const struct http_conn *conn)
{
    const struct admin *admin = conn->http->owner;
    const struct config *config = admin->runtime->config;
    struct authority authority;

    bool uses_tls = admin->certificates.owner && admin->certificates.uses_tls(conn->socket);
    if (conn->request.host.size < 0 || (uses_tls && !origin_is_loopback(conn->peer)))
        return true;
    if (!authority_parse(conn->request.host, &authority))
        return false;

    return guards_is_node_host(admin, authority.host) || is_private_name(authority.host) ||
           guards_is_listed(config_text(config, "schema.registry.listeners"), authority.host) ||
           guards_is_listed(config_text(config, "schema.registry.allowed.hosts"), authority.host);
}

/* The types that a form can send are not among them. A script may send none, but it cannot hide its Origin.
 */
static bool has_allowed_type(const struct http_request *request)
{
    static const char *const types[] = {REGISTRY_CONTENT_TYPE, "application/vnd.schemaregistry+json",
                                        "application/json", "application/octet-stream"};
    if (!request->has_body || request->content_type.size < 0)
        return true;

    for (size_t i = 0; i < countof(types); i++)
        if (guards_is_of_type(request, types[i]))
            return true;
    return false;
}

bool registry_guards_admit(struct http_conn *conn)
{
    void (*reject)(struct http_conn *, int, const char *) = conn->http->reject;

    if (!is_allowed_host(conn))
        reject(conn, 403,
               "The Host header is not a name of this broker; add the name to schema.registry.allowed.hosts");
    else if (!guards_is_same_site(conn))
        reject(conn, 403,
               "The request comes from a web page of another site, which may not use the schema registry");
    else if (!has_allowed_type(&conn->request))
        reject(conn, 415, "Unsupported Media Type; send the body with Content-Type: " REGISTRY_CONTENT_TYPE);
    else
        return true;
    return false;
}
