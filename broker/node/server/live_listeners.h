/*
 * live_listeners.h - opens and closes a broker's listeners when its dynamic configs change, and once at the
 * start, before clients are served. cluster/listener_plan.h says which it should have.
 *
 * Connections refer to a listener by its index in view.listeners, so an index stays what it is:
 *
 *     FREE --added--> OPEN --removed--> REMOVED --its last connection is freed--> FREE
 *
 * A listener opens with its socket, TLS and SASL, or not at all. A failure is logged and changes nothing
 * else, except that a broker exits if it cannot open its inter-broker listener.
 *
 * THREAD: the control loop. The table changes with the data loops paused.
 */
#ifndef BROKER_SERVER_LIVE_LISTENERS_H
#define BROKER_SERVER_LIVE_LISTENERS_H

#include "broker/node/server/keys.h"

struct live_listeners;

/* The listening sockets belong to the process. */
struct listener_sockets {
    void *owner;
    int (*get)(void *owner, int index);
    void (*set)(void *owner, int index, int fd); /* Takes `fd` and closes the former one. -1: none. */
};

struct live_listeners *live_listeners_new(struct shell *shell, struct node *node, struct keys *keys,
                                          struct listener_sockets sockets);
/* After node_settle() and keys_settle(). true: listeners have changed, and the node has to settle again. */
bool live_listeners_settle(struct live_listeners *live);
/* Have the stored configs been applied, so that clients may connect? */
bool live_listeners_are_ready(const struct live_listeners *live);

#endif
