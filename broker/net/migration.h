/*
 * migration.h - a connection moves to the event loop that has to handle its next request.
 *
 * Every connection begins on the control loop, which counts it (admission.h) and frees it in the end. It
 * moves when all earlier requests are answered and the responses are sent, and takes the one request along.
 * Nothing is read from it meanwhile. Kafka too handles the requests of a connection one after the other.
 * It also waits while the other loop has used up its share of queued.max.request.bytes.
 *
 *     on a loop --conn_migrate()--> draining --nothing else in flight--> in transit --> on the other loop
 *
 * INVARIANTS (migration_check). A connection that drains has a request that waits, which is its last.
 */
#ifndef BROKER_NET_MIGRATION_H
#define BROKER_NET_MIGRATION_H

#include "broker/net/conn.h"

/* For the latest request of its connection. server->on_request() is called again on that loop. */
void conn_migrate(struct request *request, int loop);
void migration_settle(struct server *server); /* At the end of each iteration, after server_flush(). */

/* Counts a connection for this data loop; CONTROL_LOOP: for none. */
void conn_set_home(struct conn *conn, int loop);
/* On the control loop, for a connection that may be on any loop, or closed already. */
void conn_close_anywhere(struct server *control, struct conn *conn);
/* On the control loop: closes the connections of a listener on all loops, those in transit on arrival. */
void server_close_listener(struct server *control, int listener);
/* A connection was closed on a data loop, which is done with it. */
void conn_hand_back(struct conn *conn);
/* On the control loop: of the clients on all loops, the one that was idle for longest. NULL: there is none.
 */
struct conn *server_idlest_client(struct server *control);

void migration_check(const struct server *server);

#endif
