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
 * ONE COUNT holds for all event loops. Each adds what it uses to an atomic total. The right to finish a
 * half-read request passes among the loops in the order of their tickets. A loop whose connections wait looks
 * at the total every few milliseconds, and has the other loops watch their connections too.
 *
 * FOLLOWERS free the memory of acks=all requests, so they must not wait for it. When the budget is used up,
 * the header of each next request is still read, and a broker's request (broker_conns.h) is read from a
 * reserve. The reserve is limited, since anybody can claim to be a broker, and half of it is kept for
 * connections that have been authorized as one.
 *
 * Brokers at a listener of their own, and controllers, are counted but never wait.
 */
#ifndef BROKER_NET_BUDGET_H
#define BROKER_NET_BUDGET_H

#include "common/env.h"
#include "common/list.h"
#include "common/timers.h"

struct conn;
struct server;

#define BUDGET_NONE (INT64_MAX / 2) /* No limit. */

struct budget_totals { /* Of the node. Atomic. */
    int64_t used, reserve_used;
    int64_t clients; /* Connections. */
    uint64_t last_ticket;
};

struct budget {
    int64_t most;          /* For all loops together. */
    int64_t used;          /* By this loop. */
    int64_t others;        /* By the other loops, a moment ago. */
    struct list waiting;   /* Connections, in order. */
    struct conn *favoured; /* Who may finish his request in spite of it all; NULL: nobody. */
    struct timer timer;    /* Looks who moves, as long as others wait... */
    bool looked;           /* ...and has done so once. */

    bool shared;       /* There are other loops. */
    int64_t published; /* The part of `used` that is in the total. */
    uint64_t ticket;   /* The loop with the lowest one may favour a connection; 0: it has none. Atomic. */
    bool ticket_used;  /* It has favoured a connection with this ticket. */
    bool has_waiting;  /* `waiting` is not empty. Atomic. */
    bool watch_posted; /* `watch` is on its way to this loop. Atomic. */
    struct job watch;
    struct timer retry;
    struct budget_totals totals; /* Only the control loop's are used. */
};

void budget_init(struct server *server);
/* Whenever the connection may hold more or less than before. */
void budget_count(struct conn *conn);
/* It has something to say. true: the caller must not read it. It waits for budget_settle(), or what it may
 * send has been read. */
bool budget_refuses(struct conn *conn);
void budget_settle(struct server *server);        /* There may be room. */
void budget_end_iteration(struct server *server); /* On a node with data loops. */
/* Counts bytes that are on their way between two loops. Negative: they have arrived. */
void budget_count_transit(struct server *server, int64_t bytes);
void budget_leave(struct conn *conn); /* It ends, or leaves this loop. */

static inline int64_t budget_whole(const struct budget *budget)
{
    return budget->most;
}

static inline bool budget_is_short(const struct budget *budget)
{
    return budget->used + budget->others >= budget->most;
}

#endif
