/*
 * tcp.h - what the kernel is told and asked about connections between nodes.
 *
 * A node does not do it to those of its clients, who are many and may be out of reach for a while: they have
 * the kernel's own times, and connections.max.idle.ms.
 */
#ifndef BROKER_SHELL_TCP_H
#define BROKER_SHELL_TCP_H

#include <stdint.h>

/* When the machine at the other end is gone, a silent connection breaks within 30 s. For commands too. */
void tcp_probe(int fd);
/* That, and from Linux 6.15 on what is lost is sent again sooner, and at least every 2 s. */
void tcp_tune_for_node(int fd);
uint32_t tcp_losses(int fd); /* See socket_ops.losses. */

#endif
