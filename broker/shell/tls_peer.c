/* tls_peer.c - see tls_peer.h. */
#include "broker/shell/tls_peer.h"

#include "broker/shell/clock.h"
#include "broker/shell/tls_parts.h"

#include <openssl/err.h>

enum { AUTHORITIES_MAX = 64 }; /* Clients reject a much longer list. */

bool tls_asks_for_certificate(const struct tls *tls)
{
    return SSL_CTX_get_verify_mode(tls->context) & SSL_VERIFY_PEER;
}

bool tls_requires_certificate(const struct tls *tls)
{
    return SSL_CTX_get_verify_mode(tls->context) & SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
}

/* ---- the handshake ---- */

static int postpone_verification(X509_STORE_CTX *check, void *unused)
{
    (void)check;
    (void)unused;
    return 1;
}

/* Appends the subjects in a truststore. false: they are too many, or are only looked up when needed. */
static bool add_authorities(const struct tls *listener, STACK_OF(X509_NAME) * names)
{
    X509_STORE *store = SSL_CTX_get_cert_store(listener->context);
    X509_STORE_lock(store);
    const STACK_OF(X509_OBJECT) *objects = X509_STORE_get0_objects(store);
    int count = sk_X509_OBJECT_num(objects);
    bool fits = count > 0 && sk_X509_NAME_num(names) + count <= AUTHORITIES_MAX;

    for (int i = 0; fits && i < count; i++) {
        const X509 *certificate = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(objects, i));
        if (!certificate)
            continue;
        X509_NAME *name = X509_NAME_dup(X509_get_subject_name(certificate));
        mem_require(name && sk_X509_NAME_push(names, name));
    }
    X509_STORE_unlock(store);
    return fits;
}

void tls_collect_certificates(struct tls *tls, struct tls *const *listeners, int count)
{
    verify(!tls_requires_certificate(tls));
    verify(!tls->owner.on_peer);

    SSL_CTX_set_verify(tls->context, count ? SSL_VERIFY_PEER : SSL_VERIFY_NONE,
                       SSL_CTX_get_verify_callback(tls->context));
    SSL_CTX_set_cert_verify_callback(tls->context, postpone_verification, NULL);

    /* A client chooses its certificate by these names. Without any, it may choose freely. */
    STACK_OF(X509_NAME) *names = sk_X509_NAME_new_null();
    bool is_complete = true;
    mem_require(names);
    for (int i = 0; is_complete && i < count; i++)
        is_complete = add_authorities(listeners[i], names);
    while (!is_complete && sk_X509_NAME_num(names) > 0)
        X509_NAME_free(sk_X509_NAME_pop(names));
    SSL_CTX_set_client_CA_list(tls->context, names);
}

void tls_disable_resumption(struct tls *tls)
{
    SSL_CTX_set_options(tls->context, SSL_OP_NO_TICKET);
    SSL_CTX_set_num_tickets(tls->context, 0);
}

/* ---- afterwards ---- */

bool tls_peer_uses_tls(struct socket *socket)
{
    return tls_session(socket) != NULL;
}

bool tls_peer_has_certificate(struct socket *socket)
{
    const SSL *ssl = tls_session(socket);
    return ssl && SSL_get0_peer_certificate(ssl);
}

bool tls_peer_is_trusted(const struct tls *listener, struct socket *socket)
{
    if (!tls_peer_has_certificate(socket))
        return false;

    const SSL *ssl = tls_session(socket);
    SSL_CTX *context = listener->context;
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    mem_require(check && X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(context),
                                             SSL_get0_peer_certificate(ssl), SSL_get_peer_cert_chain(ssl)));

    /* A handshake applies the same purpose, key strengths and callback. */
    X509_VERIFY_PARAM *rules = X509_STORE_CTX_get0_param(check);
    X509_VERIFY_PARAM_set_auth_level(rules, SSL_CTX_get_security_level(context));
    X509_VERIFY_PARAM_set_time(rules, time(NULL) + clock_lag_ms() / 1000);
    if (SSL_CTX_get_verify_callback(context))
        X509_STORE_CTX_set_verify_cb(check, SSL_CTX_get_verify_callback(context));
    bool is_trusted = X509_STORE_CTX_set_default(check, "ssl_client") &&
                      X509_VERIFY_PARAM_set1(rules, SSL_CTX_get0_param(context)) &&
                      X509_verify_cert(check) == 1;

    X509_STORE_CTX_free(check);
    ERR_clear_error();
    return is_trusted;
}

void tls_peer_put_name(struct socket *socket, struct buf *name)
{
    verify(tls_peer_has_certificate(socket));
    tls_put_name(name, SSL_get0_peer_certificate(tls_session(socket)));
}
