/*
 * migration.h - a connection moves to the event loop that has to handle its next request.
 *
 * Every connection begins on the control loop, which counts it (admission.h) and keeps it in the end
 * (roll.h). It moves when all earlier requests are answered and the responses are sent, and takes the one
 * request along. Nothing is read from it meanwhile. Kafka too handles the requests of a connection one after
 * the other.
 *
 * It moves without a request in two cases. A TLS handshake is handed to a data loop. And a connection that
 * has no work for its data loop returns to the control loop, where no slow write can hold it up.
 *
 *     on a loop --conn_migrate()--> draining --nothing else in flight--> in transit --> on the other loop
 *
 * INVARIANTS (migration_check). A connection that drains has a request that waits, which is its last.
 */
#ifndef BROKER_NET_MIGRATION_H
#define BROKER_NET_MIGRATION_H

#include "broker/base/net/conn.h"

void migration_init(struct server *server);
/* For the latest request of its connection. server->on_request() is called again on that loop. */
void conn_migrate(struct request *request, int loop);
void migration_settle(struct server *server); /* At the end of each iteration, after server_flush(). */

void conn_hand_over(struct conn *conn); /* A new one goes to the next data loop that is not stalled. */
/* On a data loop: it returns once it is idle, which is checked in this iteration if `at_once`. */
void conn_return(struct conn *conn, bool at_once);

static inline void conn_cancel_return(struct conn *conn)
{
    list_unlink(&conn->migration.link);
}

/* Counts a connection for this data loop; CONTROL_LOOP: for none. */
void conn_set_home(struct conn *conn, int loop);
/* On the control loop, for a connection that may be on any loop, or closed already. It does not wait for that
 * loop. */
void conn_close_anywhere(struct server *control, struct conn *conn);
/* The loop that may use it: where it is, or where it is going. Any loop may ask. */
static inline int conn_loop(const struct conn *conn)
{
    return __atomic_load_n(&conn->migration.loop, __ATOMIC_SEQ_CST);
}

/* These two are for that loop. One in transit is closed on arrival, and its request is not handled. */
void conn_close_or_cancel(struct conn *conn, const char *reason);
bool conn_is_ending(const struct conn *conn); /* It is closed, or will be when it arrives. */
/* On the control loop: closes the connections of a listener on all loops, those in transit on arrival. */
void server_close_listener(struct server *control, int listener);
/* A connection was closed on a data loop, which is done with it. */
void conn_hand_back(struct conn *conn);
/* On the control loop: of the clients on the loops that can be paused, the one that was idle for longest.
 * NULL: there is none.
 */
struct conn *server_idlest_client(struct server *control);

void migration_check(const struct server *server);

#endif
