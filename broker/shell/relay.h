/*
 * relay.h - network threads, which read and write sockets for the node's one thread (num.network.threads).
 *
 * WHY. Deciding what becomes of a request is cheap, and far simpler on one thread. What costs is to move its
 * bytes: between sockets and memory, from files to sockets, through ciphers. So that is what other cores are
 * for. The node sees an ordinary `struct socket`; nothing above the shell knows of threads.
 *
 * COST. A request and its answer change threads, which takes some microseconds each time. So where there are
 * no cores to spare the node's own thread does it all, unless the setting says otherwise: several writers of
 * large batches are faster with a thread of their own even on two cores (make bench W=threads).
 */
#ifndef BROKER_SHELL_RELAY_H
#define BROKER_SHELL_RELAY_H

#include "broker/shell/mailbox.h"
#include "broker/shell/shell.h"

enum { RELAY_THREADS_MAX = 64 };

struct relay {
    struct mailbox home; /* For the node. */
};

/* Threads that take new connections in turn: of one listener, or of several. All zero at first. */
struct relay_pool {
    struct relay_thread *threads[RELAY_THREADS_MAX];
    int size; /* How many of them do so now. */
    unsigned next;
};

void relay_init(struct relay *relay, struct shell *shell);
/* Takes over a connection that was accepted; a thread of the pool looks after it. They are
 * started when there is something for them to do. `tls`: the keys of its listener, or NULL. NULL: the thread
 * cannot be started now. */
struct socket *relay_adopt(struct relay *relay, int fd, struct relay_pool *pool, struct tls *tls);

#endif
