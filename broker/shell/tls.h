/*
 * tls.h - TLS over any socket of common/env.h, with the settings ssl.* of Kafka.
 *
 * WHY A LAYER. What tls_accept() and tls_connect_on() yield is an ordinary `struct socket`: the node does not
 * notice the difference, except that it is told who the other side has proved to be. Below is an ordinary
 * socket as well.
 *
 * A handshake may only take so long, and costs nothing before the first byte has come. A socket whose
 * handshake came to nothing is broken: reading it tells.
 */
#ifndef BROKER_SHELL_TLS_H
#define BROKER_SHELL_TLS_H

#include "common/config.h"
#include "common/env.h"

#include <event2/event.h>

enum tls_side { TLS_SERVER, TLS_CLIENT };

/* Why somebody is sent away whose certificate is good. */
#define TLS_NOBODY \
    "no rule in ssl.principal.mapping.rules maps the certificate's distinguished name to a principal"

/* The keys of one listener, or of connections that this process opens. */
struct tls;
struct shell;

struct tls_owner {
    struct event_base *base;
    void *context;
    /* The handshake is done. `name` is that in the other side's certificate, as Java's X500Principal has it;
     * null: it has shown none. false: it is nobody that we want. May be NULL. */
    bool (*on_peer)(void *context, struct socket *socket, struct str name);
    /* It came to nothing. `host` is what was connected to; NULL: somebody came. */
    void (*on_failure)(void *context, struct socket *socket, const char *host, const char *why);
};

/*
 * Reads keys and certificates. `listener`: whose settings count before the general ones; NULL: nobody's. On
 * an error `why` says which setting is wrong and what to do.
 */
NODISCARD enum err tls_open(const struct config *config, const char *listener, enum tls_side side,
                            const struct tls_owner *owner, struct tls **tls, struct buf *why);

/* ERR_INVALID: this is no value of ssl.client.auth. NULL and empty mean none. */
NODISCARD enum err tls_check_client_auth(const char *value, struct buf *why);

/* Versions and cipher suites that stay disabled, and doubts about the truststore. Empty: none. */
struct str tls_warnings(const struct tls *tls);

void tls_free(struct tls *tls);                       /* When its sockets are closed. NULL is fine. */
void tls_set_context(struct tls *tls, void *context); /* The owner's. Before it has a socket. */
void tls_skip_verification(struct tls *tls); /* A client accepts any certificate. Before it connects. */

/*
 * Reads them anew, by these settings. They count for connections that come after tls_renew(); those that
 * stand go on as they are. On an error the old ones stay: so they do, `as_heir`, when the new certificate is
 * made for another name (ssl.allow.dn.changes, ssl.allow.san.changes).
 */
NODISCARD enum err tls_load(struct tls *tls, const struct config *config, bool as_heir, struct buf *why);
void tls_renew(struct tls *tls);
void tls_forget(struct tls *tls);       /* What tls_load() has read is not wanted. */
void tls_trust_nobody(struct tls *tls); /* Rejects every certificate until tls_renew(). */

/* From when to when all certificates hold that are shown to the other side, in ms since 1970. false: there
 * are none. */
bool tls_times(const struct tls *tls, int64_t *begin_ms, int64_t *end_ms);

/* The same of that certificate which ends first, of those that the other side has shown. false: none, or the
 * socket is not one of these. */
bool tls_peer_times(struct socket *socket, int64_t *begin_ms, int64_t *end_ms);

/* They take over the socket below. */
struct socket *tls_accept(struct tls *tls, struct socket *below);
/* The same, with a handshake that waits for its turns (handshakes.h). `internal`: it is no Kafka client. */
struct socket *tls_accept_on(struct tls *tls, struct socket *below, struct shell *shell, bool internal);
/* On any event loop. The owner's callbacks run on the loop that has the socket. */
struct socket *tls_connect_on(struct tls *tls, struct socket *below, const char *host,
                              struct event_base *base);

#endif
