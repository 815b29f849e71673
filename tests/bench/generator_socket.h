/*
 * generator_socket.h - a non-blocking client connection of generator.c, plaintext or TLS.
 *
 * Any error, and a connection that the broker closes, ends the process with status 1.
 */
#pragma once

#include <openssl/ssl.h>
#include <stddef.h>

struct client_socket {
    const char *address; /* IPV4:PORT, borrowed. */
    int fd;
    SSL *ssl; /* NULL: plaintext. */
};

/* Trusts the certificates in this PEM file. */
SSL_CTX *client_socket_tls(const char *ca_path);
/* Blocks until the connection and, unless `tls` is NULL, the handshake are complete. */
struct client_socket client_socket_open(const char *address, SSL_CTX *tls);

/* Each returns how many bytes it moved, or 0 if it would block. */
size_t client_socket_write(struct client_socket *client, const void *data, size_t size);
size_t client_socket_read(struct client_socket *client, void *data, size_t size);
/* Drops input; without TLS it is not even copied. */
size_t client_socket_discard(struct client_socket *client, size_t size);
