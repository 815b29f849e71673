/* exit.c - ends the process of a node, after the reader of its log has had time for the last lines. */
#define _GNU_SOURCE
#include "broker/node/server/server_parts.h"

#include "broker/shell/log_output.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum { ANY_LINES_MS = 500, AUDIT_LINES_MS = 15000 };

/* The node opens its sockets with close-on-exec. An inherited one, such as stdout, cannot have that flag. */
static bool is_own_tcp_socket(int fd)
{
    int domain = AF_UNSPEC;
    socklen_t size = sizeof domain;
    getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &size);
    return (domain == AF_INET || domain == AF_INET6) && fcntl(fd, F_GETFD) == FD_CLOEXEC;
}

/* Clients and other nodes must not wait for a process that serves nothing any more. */
static void shut_down_sockets(void)
{
    DIR *dir = opendir("/proc/self/fd");
    if (!dir)
        return;

    for (const struct dirent *entry; (entry = readdir(dir));) {
        int fd = (int)strtol(entry->d_name, NULL, 10);
        if (is_own_tcp_socket(fd))
            shutdown(fd, SHUT_RDWR);
    }
    closedir(dir);
}

void server_exit(int status)
{
    if (log_output_flush(ANY_LINES_MS)) {
        shut_down_sockets();
        log_output_flush(AUDIT_LINES_MS);
    }
    log_output_close();

    /* The kernel frees the rest faster than the node could. */
    fflush(stdout);
    _exit(status);
}
