/*
 * client_certificates.h - what the HTTP server asks the OS layer about a client's TLS certificate.
 *
 * One HTTPS port stands for listeners with different truststores, and also serves the probes. So its
 * handshake only collects the certificate, and each request checks it for the listener that it logs in by.
 */
#ifndef BROKER_HTTP_CLIENT_CERTIFICATES_H
#define BROKER_HTTP_CLIENT_CERTIFICATES_H

#include "common/buf.h"
#include "common/env.h"

/* The HTTP listeners. They also stand in the place of an index in view.listeners. */
enum http_listener { REGISTRY_LISTENER = -2, ADMIN_LISTENER = -1 };

enum client_auth { CLIENT_AUTH_NONE, CLIENT_AUTH_REQUESTED, CLIENT_AUTH_REQUIRED };

struct client_certificates {
    void *owner; /* NULL: there is no TLS, as in the simulator. */
    /* What a TLS listener demands of a new connection. */
    enum client_auth (*client_auth)(void *owner, int listener);
    bool (*uses_tls)(struct socket *socket);
    bool (*is_presented)(struct socket *socket);
    bool (*is_trusted)(void *owner, int listener, struct socket *socket);
    /* Appends the principal of a trusted certificate. false: no rule of the listener maps it. */
    bool (*put_user)(void *owner, int listener, struct socket *socket, struct buf *user);
};

#endif
