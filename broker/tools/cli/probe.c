/* probe.c - see probe.h. */
#include "broker/tools/cli/probe.h"

#include "broker/node/server/settings.h"

#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

enum { TIMEOUT_S = 2 };

static struct probe probe_at(int kind, const char *host, int port)
{
    struct probe probe = {.kind = kind, .port = port};
    snprintf(probe.host, sizeof probe.host, "%s", !*host || host_is_everywhere(host) ? "localhost" : host);
    return probe;
}

struct probe probe_find(const char *path)
{
    struct config config = {0};
    struct listeners listeners;
    struct admin_listeners admin;
    struct buf why = {0};
    struct probe probe = {0};
    bool known = !settings_of_running_node(&config, path, &why) &&
                 !listeners_parse(&config, roles_parse(&config), &listeners, &why) &&
                 !admin_listeners_parse(&config, &admin, &why);
    for (int i = 0; known && !probe.kind && i < listeners.count; i++)
        if (!listeners.list[i].controller && listeners.list[i].security == SECURITY_PLAINTEXT)
            probe = probe_at(PROBE_KAFKA, listeners.list[i].host, listeners.list[i].port);
    for (int i = 0; known && !probe.kind && i < admin.count; i++)
        if (!admin.list[i].tls)
            probe = probe_at(PROBE_HTTP, admin.list[i].host, admin.list[i].port);
    buf_free(&why);
    config_free(&config);
    return probe;
}

/* -1: nothing accepts the connection. */
static int connect_to(const struct probe *probe)
{
    const struct timeval timeout = {.tv_sec = TIMEOUT_S};
    struct addrinfo *found;
    char port[16];
    int fd = -1;
    snprintf(port, sizeof port, "%d", probe->port);
    if (getaddrinfo(probe->host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found) != 0)
        return -1;
    for (const struct addrinfo *at = found; at && fd < 0; at = at->ai_next) {
        fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd >= 0 && (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) != 0 ||
                        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) != 0 ||
                        connect(fd, at->ai_addr, at->ai_addrlen) != 0)) {
            close(fd);
            fd = -1;
        }
    }
    freeaddrinfo(found);
    return fd;
}

const char *probe_ask_http(const struct probe *probe)
{
    static const char request[] = "GET /readyz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
    static const char ready[] = "HTTP/1.1 200";
    char status[sizeof ready - 1], rest[4096];
    int fd = connect_to(probe);
    if (fd < 0)
        return "cannot connect to the node's admin listener";
    bool answered = send(fd, request, sizeof request - 1, MSG_NOSIGNAL) == sizeof request - 1 &&
                    recv(fd, status, sizeof status, MSG_WAITALL) == sizeof status;
    if (answered) /* Closing with unread bytes would reset the connection. */
        (void)recv(fd, rest, sizeof rest, MSG_WAITALL);
    close(fd);
    if (!answered)
        return "the node's admin listener does not respond";
    return memcmp(status, ready, sizeof status) == 0
               ? NULL
               : "see /readyz on the node's admin listener for the reason";
}
