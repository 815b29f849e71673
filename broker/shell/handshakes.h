/*
 * handshakes.h - the TLS handshakes that wait for their turn on one event loop.
 *
 * WHY. A step of a handshake takes milliseconds of CPU time, and thousands of clients may reconnect at once.
 * So each iteration of a loop spends about 2 ms on them, like a line of net/turns.h. The queues take turns:
 * neither a node nor a handshake that has begun waits behind a crowd of new clients.
 *
 * OWNER: struct shell. THREAD: its loop's.
 */
#ifndef BROKER_SHELL_HANDSHAKES_H
#define BROKER_SHELL_HANDSHAKES_H

#include "broker/shell/shell.h"
#include "common/list.h"

enum handshake_queue {
    HANDSHAKES_NEW,
    HANDSHAKES_BEGUN,
    HANDSHAKES_INTERNAL, /* On a listener that is not for Kafka clients. */
    HANDSHAKE_QUEUES,
};

struct handshake {
    struct list link; /* In a queue. Unlinking it cancels the step. */
    void (*step)(struct handshake *handshake);
};

/* Its step() is called once, in a later iteration. */
void handshakes_add(struct shell *shell, enum handshake_queue queue, struct handshake *handshake);
void handshakes_free(struct handshakes *handshakes); /* NULL is fine. */

#endif
