/* channel.c - this node as a client of the active controller; see channel.h. */
#include "broker/quorum/channel.h"

#include "broker/cluster/peers.h"
#include "broker/quorum/quorum.h"

/* This node leads, and has its own address from the log: its settings name none. */
static bool may_have_moved(const struct quorum *quorum)
{
    return quorum->runtime->roles.controller && quorum->raft.durable.leader_id == quorum->runtime->id &&
           !quorum->place_known;
}

/*
 * A container that is made anew has another name than the log says, and if it is the only voter nobody else
 * will lead. So both are tried in turn. The log is left as it is: its name may be the right one for others,
 * and only slow to come.
 */
static void on_lost(struct peer *peer)
{
    struct quorum *quorum = peer->owner;
    int64_t next_try_ms = peer->next_try_ms;
    /* Any end counts against the machine's name: the certificate may lack it. */
    if (!may_have_moved(quorum) || !(peer->refused || quorum->channel.at_home))
        return;
    if (!quorum->channel.told_of_move)
        log_event(&quorum->runtime->logger, LOG_WARN, "raft",
                  "this controller is not reachable at its address in the voter set; if the address has "
                  "changed, run `cairn quorum update` so that other nodes learn it",
                  "host=%s port=%d", peer->host, peer->port);
    quorum->channel.told_of_move = true;
    quorum->channel.at_home = !quorum->channel.at_home;
    channel_follow(quorum);
    peer->next_try_ms = next_try_ms; /* Or two that fail would be tried without a pause. */
}

void channel_init(struct quorum *quorum)
{
    node_peer_init(quorum->node_peers, &quorum->channel.peer, REMOTE_CONTROLLER, "cairn-broker");
    quorum->channel.peer.owner = quorum;
    quorum->channel.peer.on_lost = on_lost;
}

void channel_free(struct quorum *quorum)
{
    peer_free(&quorum->channel.peer);
}

void channel_follow(struct quorum *quorum)
{
    int32_t leader_id = quorum->raft.durable.leader_id;
    const struct quorum_server *server = quorum_server_of(quorum, leader_id);
    if (quorum->raft.role == RAFT_FORMING || leader_id < 0 || !server)
        return;
    if (quorum->channel.at_home && may_have_moved(quorum)) {
        const struct listener *own = &quorum->view->listeners.list[quorum->view->listeners.controller];
        peer_move(&quorum->channel.peer, node_host(quorum->view, own), own->advertised_port);
    } else {
        peer_move(&quorum->channel.peer, server->host, server->port);
    }
}

void channel_call(struct quorum *quorum, const struct call *call, const void *request)
{
    peer_call(&quorum->channel.peer, call, request);
}
