/*
 * roll.h - all connections of a node, on whichever loop they are, and the last ones that were closed.
 *
 * WHY. server->conns is reordered by each use, and a connection in transit is on no loop's list. The roll
 * keeps the order in which they were accepted, so a walk in steps meets each exactly once. A connection stays
 * on the roll, and in memory, while anybody holds a reference to it.
 *
 *     open --reaped--> kept --pushed out by later ones--> freed with its last reference
 *
 * Probes and failed logins are kept apart, so that they do not push out the others.
 *
 * OWNER: the control loop's struct server. THREAD: the control loop.
 */
#ifndef BROKER_NET_ROLL_H
#define BROKER_NET_ROLL_H

#include "common/list.h"

struct conn;

enum { ROLL_CLIENTS_MAX = 1000, ROLL_PROBES_MAX = 100 };

struct roll_entry {
    struct list link;
    int refs;
    bool is_reaped; /* No loop uses it any more, and it does not change. */
};

struct kept_conns {
    struct list conns; /* By conn->link, the oldest first. */
    int count;
};

struct roll {
    struct list all;
    struct kept_conns clients, probes;
};

void roll_init(struct roll *roll);
void roll_free(struct roll *roll); /* Drops those that are kept. */

void roll_add(struct roll *roll, struct conn *conn);
void roll_keep(struct roll *roll, struct conn *conn); /* It is closed, and back on the control loop. */
/* With NULL it returns the first. NULL: there is no other. */
struct conn *roll_next(const struct roll *roll, const struct conn *conn);

struct conn *roll_ref(struct conn *conn); /* Both accept NULL. */
void roll_unref(struct conn *conn);

#endif
