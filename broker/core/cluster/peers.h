/*
 * peers.h - this node as a client of other nodes: how it logs in to them, and its connections to brokers
 * for what is neither replication nor metadata, such as transaction markers.
 *
 * OWNER: the node, on its thread.
 */
#ifndef BROKER_CLUSTER_PEERS_H
#define BROKER_CLUSTER_PEERS_H

#include "broker/base/net/peer.h"
#include "broker/base/sasl/sasl.h"
#include "broker/core/cluster/view.h"

struct peers {
    struct runtime *runtime;
    struct cluster_view *view;
    struct server *server;
    const struct peers *control; /* In a data loop: those of the control loop, whose providers it uses. */
    struct login *logins[REMOTE_KINDS]; /* NULL: nobody asks this node. */
    uint64_t last_sender;               /* Its peers are told apart by numbers from a random one on. */
    struct map colleagues;              /* struct peer, a few for each broker: see ask_broker(). */
};

/* The pointers and `last_sender` must be set. On an error `why` names the SASL config that is wrong. */
NODISCARD enum err peers_open(struct peers *peers, struct buf *why);
void peers_close(struct peers *peers); /* After every peer of node_peer_init() is freed. */
/* Options of one mechanism at one listener: listener.name.NAME.scram-sha-256.OPTION. */
const char *mechanism_setting(const struct config *config, const char *listener,
                              enum sasl_mechanism mechanism, const char *name);

/* peer_init(), for a connection that proves who this node is wherever it has to. It goes nowhere yet. */
void node_peer_init(struct peers *peers, struct peer *peer, enum remote remote, const char *client_id);
void peer_to_broker(struct peers *peers, struct peer *peer, int32_t id); /* Where it listens by now. */
void ask_broker(void *peers, int32_t id, const struct call *call, const void *request); /* Or this one. */
void colleagues_free(struct peers *peers);

void peers_check(const struct peers *peers); /* Its invariants; see node_check(). */

#endif
