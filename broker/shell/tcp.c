/* tcp.c - see tcp.h. */
#include "broker/shell/tcp.h"

#include <linux/tcp.h> /* The C library's tcp_info ends too early. */
#include <netinet/in.h>
#include <stdbool.h>
#include <sys/socket.h>

enum { RTO_MAX_MS = 44, RTO_MIN_US = 45 }; /* TCP_RTO_..., which Debian 12's headers lack. */

static bool set(int fd, int option, int value)
{
    return setsockopt(fd, IPPROTO_TCP, option, &value, sizeof value) == 0;
}

/*
 * Many probes, close together: where 30 % of the packets are lost each way every second one fails, and all of
 * these once in 2.7 million times. The kernel answers them for a process that is halted, too.
 *
 * None is sent while data is unacknowledged; then the time-out of the call counts (net/peer.h).
 * TCP_USER_TIMEOUT would end the connection of a node that only reads nothing for a while.
 */
void tcp_probe(int fd)
{
    set(fd, TCP_KEEPIDLE, 5);
    set(fd, TCP_KEEPINTVL, 1);
    set(fd, TCP_KEEPCNT, 22);
}

/*
 * The kernel waits for the round trip that it has measured, and four times its variation, but 200 ms at
 * least: three losses in a row then outlast broker.hang.timeout.ms. It takes two of its ticks as the least,
 * which are 20 ms on some machines.
 *
 * And it doubles that up to two minutes, so that a link that is whole again would stay unused for as long as
 * it was cut. With 2 s at most its fifteen tries (net.ipv4.tcp_retries2) take 27 s.
 */
static void resend_soon(int fd)
{
    if (!set(fd, RTO_MIN_US, 8000))
        set(fd, RTO_MIN_US, 20000);
    set(fd, RTO_MAX_MS, 2000);
}

void tcp_tune_for_node(int fd)
{
    tcp_probe(fd);
    resend_soon(fd);
}

/* Sent again, and not reported as having come twice (RFC 2883): an answer that is late is no loss. */
uint32_t tcp_losses(int fd)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size);
    return info.tcpi_total_retrans - info.tcpi_dsack_dups;
}
