/* http_certificates.c - implements http/client_certificates.h with the node's truststores. */
#include "broker/node/server/keys.h"

#include "broker/base/net/principal.h"
#include "broker/front/http/access.h"
#include "broker/shell/tls_peer.h"

static struct tls *tls_of(const struct keys *keys, int listener)
{
    return listener < 0 ? keys_of_https(keys, listener) : keys_of_listener(keys, listener);
}

/* A TLS listener without its keystores requires a certificate and trusts none. */
static enum client_auth client_auth(void *keys, int listener)
{
    const struct tls *tls = tls_of(keys, listener);
    if (!tls || tls_requires_certificate(tls))
        return CLIENT_AUTH_REQUIRED;
    return tls_asks_for_certificate(tls) ? CLIENT_AUTH_REQUESTED : CLIENT_AUTH_NONE;
}

static bool is_trusted(void *keys, int listener, struct socket *socket)
{
    const struct tls *tls = tls_of(keys, listener);
    return tls && tls_peer_is_trusted(tls, socket);
}

static bool put_user(void *keys, int listener, struct socket *socket, struct buf *user)
{
    const struct principal_rules *rules =
        listener < 0 ? keys_rules_of_https(keys, listener) : keys_rules_of_listener(keys, listener);
    struct buf name = {0};

    tls_peer_put_name(socket, &name);
    bool is_mapped = principal_of(rules, (struct str){(const char *)name.data, (int32_t)name.size}, user);
    buf_free(&name);
    return is_mapped;
}

struct client_certificates http_certificates_of(struct keys *keys)
{
    return (struct client_certificates){keys,       client_auth, tls_peer_uses_tls, tls_peer_has_certificate,
                                        is_trusted, put_user};
}

void http_certificates_prepare(const struct keys *keys, struct admin *admin, enum http_listener http)
{
    struct tls *https = keys_of_https(keys, http), *listeners[LISTENERS_MAX + 1];
    int count = 0;

    access_refresh(admin);
    for (int i = http; i < admin->view->listeners.count; i++)
        if (access_uses_truststore(admin, http, i) && tls_of(keys, i))
            listeners[count++] = tls_of(keys, i);

    if (count > 0)
        tls_disable_resumption(https);
    if (!tls_requires_certificate(https))
        tls_collect_certificates(https, listeners, count);
}
