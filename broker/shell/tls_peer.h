/*
 * tls_peer.h - checks a client's certificate after the handshake, by the truststore of any listener.
 *
 * THREAD: the control loop, which is the only one that replaces a listener's TLS context.
 */
#ifndef BROKER_SHELL_TLS_PEER_H
#define BROKER_SHELL_TLS_PEER_H

#include "broker/shell/tls.h"

bool tls_asks_for_certificate(const struct tls *tls);
bool tls_requires_certificate(const struct tls *tls);

/*
 * The next handshakes of `tls` ask for a certificate of a CA that one of `listeners` trusts. They succeed
 * with any certificate whose key the client holds, and without one: only tls_peer_is_trusted() gives it a
 * meaning. With no listeners they ask for none. `tls` must not require a certificate or have an on_peer().
 */
void tls_collect_certificates(struct tls *tls, struct tls *const *listeners, int count);
/* A resumed TLS session lacks the intermediate certificates that tls_peer_is_trusted() needs. */
void tls_disable_resumption(struct tls *tls);

bool tls_peer_uses_tls(struct socket *socket);
bool tls_peer_has_certificate(struct socket *socket); /* The socket may be one without TLS. */
/* Would a handshake with `listener` accept the client's certificate at this time? */
bool tls_peer_is_trusted(const struct tls *listener, struct socket *socket);
void tls_peer_put_name(struct socket *socket, struct buf *name); /* It must have a certificate. */

#endif
