/*
 * local_call.h - a request to an event loop of this node, without a socket.
 *
 * The node calls its own coordinators and partitions this way, and passes on those parts of a client's
 * request that other loops own. The handler gets an ordinary request, whose connection has the caller's
 * identity and no socket. Request and response travel encoded, so the two loops share nothing.
 *
 *     sent --> queued on its loop --> handled --> returned --> call->on_reply()
 *
 * A call is not handled if it has timed out, or if the node that sent it has given up its connection: a retry
 * may have overtaken it (senders.h). Brokers' calls from one loop to another keep their order.
 *
 * LIMITS. A loop handles one call of a client in each iteration, and none while requests take 256 MiB more
 * than queued.max.request.bytes: those fail. A call that waits counts against that limit.
 *
 * INVARIANTS (local_calls_check). A call that waits has not been given up. OWNER: struct server.
 */
#ifndef BROKER_NET_LOCAL_CALL_H
#define BROKER_NET_LOCAL_CALL_H

#include "broker/base/net/conn.h"
#include "broker/base/net/peer.h"

struct local_target {
    int loop;
    const struct request *client; /* Whose rights count. NULL: those of the node, which may do everything. */
    void (*handle)(struct request *request); /* NULL: the handler of its API. */
    /* The call fails if this request loses its connection, or has no room for the response. It uses the
     * request's timer and context, and needs a timeout. NULL: no request waits. */
    struct request *waiter;
};

void local_calls_init(struct server *server);

/*
 * Like peer_call(), but a timeout of 0 is none. The whole response is in the arena that on_reply() gets,
 * which may move that arena to keep it.
 */
void local_call(struct server *from, const struct local_target *target, const struct call *call,
                const void *body);
/* For conn.c, which has freed the request. Takes `reply`; an empty one fails the call. */
void local_call_return(struct conn *conn, struct buf *reply);

bool request_is_abandoned(const struct request *request); /* Does nobody wait for its response any more? */

bool local_calls_deliver(struct server *server);      /* Those within this loop. false: there was none. */
bool local_calls_serve_client(struct server *server); /* Once in each iteration. false: none waits. */
void local_calls_close(struct server *server);        /* Fails all, while the node is being destroyed. */

static inline bool local_calls_are_due(const struct server *server)
{
    return !list_empty(&server->local.own) || !list_empty(&server->local.clients);
}

void local_calls_check(const struct server *server);

#endif
