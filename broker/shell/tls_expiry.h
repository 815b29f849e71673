/*
 * tls_expiry.h - a TLS session ends when its client's certificate, or a CA above it, expires.
 *
 * WHY. OpenSSL checks no certificate when it resumes a session, and then issues a new ticket. So each ticket
 * carries the end of the chain that was verified, and a later one is ignored: the client gets a full
 * handshake. There is no session cache, so no session is resumed by its id.
 *
 * SPEC: RFC 8446, section 4.6.1. THREAD: the socket's loop.
 */
#ifndef BROKER_SHELL_TLS_EXPIRY_H
#define BROKER_SHELL_TLS_EXPIRY_H

#include <openssl/ssl.h>
#include <stdbool.h>

#define TLS_NEVER_EXPIRES INT64_MAX

bool tls_expiry_limit_tickets(SSL_CTX *server); /* false: OpenSSL has refused. */

/* In seconds since 1970, after a server's handshake. TLS_NEVER_EXPIRES: it has verified no certificate. */
int64_t tls_expiry_of(SSL *ssl);
bool tls_expiry_has_passed(int64_t end_s);

#endif
