/* sockets_test.c - what the shell makes of the kernel's answers. */
#include "broker/shell/shell.h"
#include "broker/shell/tcp.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <unistd.h>

enum { GUARD_MS = 60000 };

static int heard;

static void note(struct socket *socket, int events)
{
    heard |= events;
    socket->ops->want(socket, SOCKET_READ);
}

/* So ends a process at whose door the controller has just knocked. It knocks again only if it had got in. */
Test(sockets, one_that_is_reset_before_anybody_looks_was_connected)
{
    struct shell shell;
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof at;
    char byte;
    int door = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert(!bind(door, (void *)&at, size) && !listen(door, 1) && !getsockname(door, (void *)&at, &size));
    shell_init(&shell);
    struct socket *knock = shell.env.ops->connect(&shell.env, "127.0.0.1", ntohs(at.sin_port), REMOTE_PORT);
    knock->ready = note;
    knock->ops->want(knock, SOCKET_READ | SOCKET_WRITE);
    cr_assert_eq(poll(&(struct pollfd){door, POLLIN, 0}, 1, GUARD_MS), 1);
    close(door);
    while (!(heard & (SOCKET_READ | SOCKET_FAILED)))
        event_base_loop(shell.base, EVLOOP_ONCE);
    cr_assert_not(heard & SOCKET_FAILED);
    int64_t got = knock->ops->read(knock, &byte, 1);
    cr_expect(got == 0 || got == SOCKET_BROKEN);
    knock->ops->close(knock);
    shell_free(&shell);
}

static void count_read(struct socket *socket, int events)
{
    *(int *)socket->owner += (events & SOCKET_READ) != 0;
}

Test(sockets, a_paused_socket_reports_no_data_and_does_not_keep_the_loop_awake)
{
    struct shell shell;
    int pair[2], reads = 0;
    cr_assert_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair), 0);
    shell_init(&shell);
    int idle_events = event_base_get_num_events(shell.base, EVENT_BASE_COUNT_ADDED);
    struct socket *socket = shell_adopt(&shell, pair[0]);
    socket->owner = &reads;
    socket->ready = count_read;
    socket->ops->want(socket, SOCKET_READ);
    socket->ops->want(socket, 0);
    cr_assert_eq(write(pair[1], "x", 1), 1);
    shell_turn(&shell, 0);
    cr_expect_eq(reads, 0);
    cr_expect_eq(event_base_get_num_events(shell.base, EVENT_BASE_COUNT_ADDED), idle_events);
    for (int expected = 1; expected <= 2;
         expected++) { /* After the event was removed, and when it was not. */
        socket->ops->want(socket, SOCKET_READ);
        shell_turn(&shell, 0);
        cr_expect_eq(reads, expected);
        socket->ops->want(socket, 0);
    }
    socket->ops->close(socket);
    close(pair[1]);
    shell_free(&shell);
}

static int option_of(int fd, int name)
{
    int value;
    cr_assert(!getsockopt(fd, IPPROTO_TCP, name, &value, &(socklen_t){sizeof value}));
    return value;
}

Test(sockets, probes_find_a_dead_machine_soon_and_spare_a_lossy_line)
{
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    tcp_tune_for_node(fd);
    int count = option_of(fd, TCP_KEEPCNT);
    double all_lost = 1;
    for (int i = 0; i < count; i++)
        all_lost *= 1 - 0.7 * 0.7;
    cr_expect_lt(all_lost, 1e-6);
    cr_expect_lt(option_of(fd, TCP_KEEPIDLE) + count * option_of(fd, TCP_KEEPINTVL), 30);
    cr_expect_eq(option_of(fd, TCP_USER_TIMEOUT), 0);
    close(fd);
}
