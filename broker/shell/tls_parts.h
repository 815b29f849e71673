/* tls_parts.h - what the files of tls.h share. */
#ifndef BROKER_SHELL_TLS_PARTS_H
#define BROKER_SHELL_TLS_PARTS_H

#include "broker/shell/tls.h"

#include <openssl/ssl.h>
#include <pthread.h>

struct tls {
    pthread_mutex_t lock; /* For `context`: data loops use it too. */
    struct tls_owner owner;
    enum tls_side side;
    char *listener; /* Whose settings count before the general ones; NULL: nobody's. */
    SSL_CTX *context;
    SSL_CTX *next;                            /* Read, but not in use; NULL: none. */
    BIO_METHOD *bio;                          /* By which OpenSSL reaches the socket below. */
    bool check_host;                          /* ssl.endpoint.identification.algorithm */
    bool has_truststore, next_has_truststore; /* false: a client trusts the system's CAs, a listener none. */
    bool trusts_nobody;                       /* See tls_trust_nobody(). `lock` covers it. */
    int64_t setup_ms;
    struct buf warnings; /* See tls_warnings(). */
};

static inline bool tls_verifies_peer(const struct tls *tls)
{
    return SSL_CTX_get_verify_mode(tls->context) != SSL_VERIFY_NONE;
}

BIO_METHOD *tls_make_bio(void); /* tls.c */
/* tls.c: once the handshake is done. NULL: it is not, or the socket is of another kind. */
SSL *tls_session(struct socket *socket);

/* tls_protocols.c: versions and cipher suites. */
NODISCARD enum err tls_read_protocols(const struct config *config, struct tls *tls, struct buf *why);
/* tls_keys.c: the certificates and the key. */
NODISCARD enum err tls_read_keys(const struct config *config, const char *listener, struct tls *tls,
                                 struct buf *why);
/* tls_renewal.c: may the certificate of `next` take the place of that which is in use? */
NODISCARD enum err tls_check_heir(const struct config *config, const struct tls *tls, SSL_CTX *next,
                                  struct buf *why);
/* NULL: it is not set, or empty. */
const char *tls_setting(const struct config *config, const char *listener, const char *name);
const char *tls_reason(void); /* OpenSSL's last error, in words. Forgets it. */

/* tls_name.c: the subject of a certificate as X500Principal.getName() writes it. */
void tls_put_name(struct buf *out, X509 *certificate);

#endif
