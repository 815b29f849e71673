/*
 * broker_conns.h - the connections of other brokers, and how the limits of admission.h count them.
 *
 * WHY. A broker has connections to this one for each of its event loops. They must not use up
 * max.connections or max.connections.per.ip, so all those from one address count as one.
 *
 * Only a request shows whose a connection is. So while brokers are connected, a few connections to the
 * inter-broker listener are accepted beyond the limits. A client among them is not served: it is closed if
 * its address has too many connections, and otherwise waits as it would in the kernel's queue.
 *
 *     COUNTED, PENDING --a request that is authorized as a broker's--> SHARED
 *     PENDING --any other request, or none in time--> WAITING, or closed
 *     PENDING, WAITING --the limits have room--> COUNTED
 *
 * INVARIANTS (broker_conns_check). Pending and waiting connections are few, and stay on the control loop.
 * OWNER: the control loop's struct server.
 */
#ifndef BROKER_NET_BROKER_CONNS_H
#define BROKER_NET_BROKER_CONNS_H

#include "broker/base/net/stream.h"
#include "common/list.h"
#include "common/map.h"
#include "common/timers.h"

struct conn;
struct server;

enum conn_standing { CONN_COUNTED, CONN_SHARED, CONN_PENDING, CONN_WAITING };

enum { BROKER_CLAIM_BYTES = 22 }; /* So much of a request shows whether it claims to be a broker's. */

struct broker_conns {
    int listener;         /* The inter-broker listener. */
    struct map addresses; /* Address -> the number of its shared connections. */
    size_t shared_count;
    struct list uncounted; /* Pending and waiting connections, oldest first. */
    int uncounted_count;
    struct timer timer;
};

void broker_conns_init(struct server *server);
void broker_conns_free(struct server *server);

bool broker_conns_is_proof(int key); /* Can a request with this key be authorized as a broker's? */
/* For any loop. Does a broker seem to send this, to log in or as such a request? */
bool broker_conns_is_claimed(const struct conn *conn, const struct frame *frame);

/* May this listener accept a connection beyond max.connections? */
bool broker_conns_have_room(const struct server *server, int listener);
/* Is a new connection from there to be pending, rather than counted or rejected? */
bool broker_conns_want(struct server *server, int listener, const char *peer);
void broker_conns_add_pending(struct conn *conn);
/* For each request of a pending connection. false: it is a client's, and the frame has been taken. */
bool broker_conns_screen(struct conn *conn, struct frame *frame);
/* A request was authorized as a broker's. The number of registered brokers bounds the shared connections. */
void broker_conns_confirm(struct conn *conn, size_t broker_count);
void broker_conns_settle(struct server *server);                    /* The limits may have room. */
void broker_conns_leave(struct server *control, struct conn *conn); /* Of any standing. */

void broker_conns_check(const struct server *server);

#endif
