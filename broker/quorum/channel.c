/* channel.c - this node as a client of the active controller; see node.h. */
#include "broker/node/node.h"

/* This node leads, and has its own address from the log: its settings name none. */
static bool may_have_moved(const struct node *node)
{
    return node->roles.controller && node->quorum.raft.durable.leader_id == node->id &&
           !node->quorum.place_known;
}

/*
 * A container that is made anew has another name than the log says, and if it is the only voter nobody else
 * will lead. So both are tried in turn. The log is left as it is: its name may be the right one for others,
 * and only slow to come.
 */
static void on_lost(struct peer *peer)
{
    struct node *node = peer->owner;
    int64_t next_try_ms = peer->next_try_ms;
    /* Any end counts against the machine's name: the certificate may lack it. */
    if (!may_have_moved(node) || !(peer->refused || node->channel.at_home))
        return;
    if (!node->channel.told_of_move)
        log_event(&node->logger, LOG_WARN, "raft",
                  "this controller is not found where the quorum has it; if it has moved, `cairn quorum "
                  "update` tells other nodes",
                  "host=%s port=%d", peer->host, peer->port);
    node->channel.told_of_move = true;
    node->channel.at_home = !node->channel.at_home;
    channel_follow(node);
    peer->next_try_ms = next_try_ms; /* Or two that fail would be tried without a pause. */
}

void channel_init(struct node *node)
{
    node_peer_init(node, &node->channel.peer, REMOTE_CONTROLLER, "cairn-broker");
    node->channel.peer.owner = node;
    node->channel.peer.on_lost = on_lost;
}

void channel_free(struct node *node)
{
    peer_free(&node->channel.peer);
}

void channel_follow(struct node *node)
{
    int32_t leader_id = node->quorum.raft.durable.leader_id;
    const struct quorum_server *server = quorum_server_of(&node->quorum, leader_id);
    if (node->quorum.raft.role == RAFT_FORMING || leader_id < 0 || !server)
        return;
    if (node->channel.at_home && may_have_moved(node)) {
        const struct listener *own = &node->listeners.list[node->listeners.controller];
        peer_move(&node->channel.peer, node_host(node, own), own->advertised_port);
    } else {
        peer_move(&node->channel.peer, server->host, server->port);
    }
}

void channel_call(struct node *node, const struct call *call, const void *request)
{
    peer_call(&node->channel.peer, call, request);
}
