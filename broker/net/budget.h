/*
 * budget.h - how much memory the requests and replies of all connections may take (queued.max.request.bytes).
 *
 * WHY. Each connection has bounds of its own, but there can be many. When the budget is used up, whoever
 * has something to say waits, be it the rest of a request. As half-read requests may be all there is, one
 * connection at a time may go on. And whoever holds memory, in a request or in replies that he does not take,
 * has to keep moving while others wait for him.
 *
 * Small requests still get through when large ones wait.
 *
 * Brokers at a listener of their own, and controllers, are counted but never wait.
 */
#ifndef BROKER_NET_BUDGET_H
#define BROKER_NET_BUDGET_H

#include "common/list.h"
#include "common/timers.h"

struct conn;
struct server;

#define BUDGET_NONE (INT64_MAX / 2) /* No limit. */

struct budget {
    int64_t most;
    int64_t whole; /* Of all loops together, of which `most` is a share; 0: there is one loop. */
    int64_t used;
    int64_t told_used,
        arriving;          /* For other loops: `used` a moment ago, and what they are sending. Atomic. */
    bool awaited;          /* A connection on another loop waits for room here. Atomic. */
    struct list waiting;   /* Connections, in order. */
    struct conn *favoured; /* Who may finish his request in spite of it all; NULL: nobody. */
    struct timer timer;    /* Looks who moves, as long as others wait... */
    bool looked;           /* ...and has done so once. */
};

void budget_init(struct server *server);
/* Whenever the connection may hold more or less than before. */
void budget_count(struct conn *conn);
/* It has something to say. true: it has to wait; it hears from budget_settle(). */
bool budget_refuses(struct conn *conn);
void budget_settle(struct server *server); /* There may be room. */
void budget_watch(
    struct server *server); /* Connections that hold memory have to keep moving, while it is short. */
void budget_leave(struct conn *conn); /* It ends. */

static inline int64_t budget_whole(const struct budget *budget)
{
    return budget->whole ? budget->whole : budget->most;
}

static inline bool budget_is_short(const struct budget *budget)
{
    return budget->used >= budget->most;
}

#endif
