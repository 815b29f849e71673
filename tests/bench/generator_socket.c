/* generator_socket.c - the generator's connections, over TCP or OpenSSL. */
#include "tests/bench/generator_socket.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "tests/bench/generator_wire.h"

enum { TLS_READ_AHEAD_SIZE = 128 * 1024 };

static const char *tls_error(void)
{
    const char *reason = ERR_reason_error_string(ERR_get_error());

    return reason ? reason : "the connection was closed, or the file cannot be read";
}

SSL_CTX *client_socket_tls(const char *ca_path)
{
    SSL_CTX *tls = SSL_CTX_new(TLS_client_method());

    if (!tls || SSL_CTX_load_verify_locations(tls, ca_path, NULL) != 1)
        wire_fail("cannot load the CA certificate %s: %s", ca_path, tls_error());
    SSL_CTX_set_verify(tls, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_read_ahead(tls, 1);
    SSL_CTX_set_default_read_buffer_len(tls, TLS_READ_AHEAD_SIZE);
    return tls;
}

static struct sockaddr_in parse_address(const char *address)
{
    struct sockaddr_in parsed = {.sin_family = AF_INET};
    char host[INET_ADDRSTRLEN] = "", *end = NULL;
    size_t host_size = strcspn(address, ":");
    long port = address[host_size] ? strtol(address + host_size + 1, &end, 10) : 0;

    if (host_size < sizeof host)
        memcpy(host, address, host_size);
    if (port < 1 || port > UINT16_MAX || *end || inet_pton(AF_INET, host, &parsed.sin_addr) != 1)
        wire_fail("%s is not an address of the form IPV4:PORT", address);
    parsed.sin_port = htons((uint16_t)port);
    return parsed;
}

struct client_socket client_socket_open(const char *address, SSL_CTX *tls)
{
    struct sockaddr_in peer = parse_address(address);
    struct client_socket client = {.address = address, .fd = socket(AF_INET, SOCK_STREAM, 0)};
    struct timeval handshake_timeout = {.tv_sec = 30};
    int on = 1;

    if (client.fd < 0 || connect(client.fd, (struct sockaddr *)&peer, sizeof peer) != 0)
        wire_fail("cannot connect to %s: %s", address, strerror(errno));
    setsockopt(client.fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(client.fd, SOL_SOCKET, SO_RCVTIMEO, &handshake_timeout, sizeof handshake_timeout);
    if (tls) {
        client.ssl = SSL_new(tls);
        if (!client.ssl || SSL_set_fd(client.ssl, client.fd) != 1 || SSL_connect(client.ssl) != 1)
            wire_fail("TLS handshake with %s failed: %s", address, tls_error());
    }
    fcntl(client.fd, F_SETFL, O_NONBLOCK);
    return client;
}

static size_t tcp_result(const struct client_socket *client, ssize_t result)
{
    if (result > 0)
        return (size_t)result;
    if (result < 0 && errno == EAGAIN)
        return 0;
    wire_fail("lost the connection to %s: %s", client->address,
              result ? strerror(errno) : "the broker closed it");
}

static size_t tls_result(const struct client_socket *client, int result)
{
    if (result > 0)
        return (size_t)result;

    int error = SSL_get_error(client->ssl, result);

    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE)
        return 0;
    wire_fail("lost the TLS connection to %s: %s", client->address, tls_error());
}

size_t client_socket_write(struct client_socket *client, const void *data, size_t size)
{
    if (client->ssl)
        return tls_result(client, SSL_write(client->ssl, data, (int)size));
    return tcp_result(client, send(client->fd, data, size, 0));
}

size_t client_socket_read(struct client_socket *client, void *data, size_t size)
{
    if (client->ssl)
        return tls_result(client, SSL_read(client->ssl, data, (int)size));
    return tcp_result(client, recv(client->fd, data, size, 0));
}

size_t client_socket_discard(struct client_socket *client, size_t size)
{
    static char unused[1024 * 1024];

    if (size > sizeof unused)
        size = sizeof unused;
    if (client->ssl)
        return client_socket_read(client, unused, size);
    return tcp_result(client, recv(client->fd, unused, size, MSG_TRUNC));
}
