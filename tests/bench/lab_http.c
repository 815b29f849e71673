/* lab_http.c - parsers of evhttp for tests. It makes one only for a connection that it has accepted. */
#include "broker/shell/http_parser.h"
#include "tests/bench/lab.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static struct {
    struct event_base *base;
    struct http_acceptor *acceptor;
    struct sockaddr_un address;
    socklen_t address_size;
    struct http_parser *parser;
} server;

static void on_accept(void *context, int fd, struct http_parser *parser)
{
    (void)context;
    verify(fd >= 0);
    close(fd);
    server.parser = parser;
}

/* The kernel chooses an abstract name. */
static void start_listening(void)
{
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    struct sockaddr *address = (struct sockaddr *)&server.address;
    server.address.sun_family = AF_UNIX;
    server.address_size = sizeof server.address;
    verify(fd >= 0 && bind(fd, address, sizeof(sa_family_t)) == 0 && listen(fd, 1) == 0);
    verify(getsockname(fd, address, &server.address_size) == 0);
    server.base = event_base_new();
    server.acceptor = http_acceptor_new(server.base, fd, on_accept, NULL);
}

struct http_parser *lab_http_parser(void)
{
    if (!server.base)
        start_listening();
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    verify(fd >= 0 && connect(fd, (struct sockaddr *)&server.address, server.address_size) == 0);
    server.parser = NULL;
    while (!server.parser)
        event_base_loop(server.base, EVLOOP_ONCE);
    close(fd);
    return server.parser;
}
