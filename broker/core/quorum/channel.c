/* channel.c - this node as a client of the active controller; see channel.h. */
#include "broker/core/quorum/channel.h"

#include "broker/core/cluster/peers.h"
#include "broker/core/quorum/quorum.h"
#include "messages.h"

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
                  "changed, tell the other nodes the new one with `cairn quorum update ID@HOST:PORT`",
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
    node_peer_init(quorum->node_peers, &quorum->channel.admin, REMOTE_CONTROLLER, "cairn-broker");
}

void channel_free(struct quorum *quorum)
{
    peer_free(&quorum->channel.admin);
    peer_free(&quorum->channel.peer);
}

static void move_to(struct channel *channel, const char *host, int port)
{
    peer_move(&channel->peer, host, port);
    peer_move(&channel->admin, channel->peer.host, channel->peer.port);
}

void channel_follow(struct quorum *quorum)
{
    int32_t leader_id = quorum->raft.durable.leader_id;
    const struct quorum_server *server = quorum_server_of(quorum, leader_id);
    if (quorum->raft.role == RAFT_FORMING || leader_id < 0 || !server)
        return;
    if (quorum->channel.at_home && may_have_moved(quorum)) {
        const struct listener *own = &quorum->view->listeners.list[quorum->view->listeners.controller];
        move_to(&quorum->channel, node_host(quorum->view, own), own->advertised_port);
    } else {
        move_to(&quorum->channel, server->host, server->port);
    }
}

/* Responses come in order, and the controller answers these only when other nodes have caught up. */
static bool is_admin_request(int16_t key)
{
    return key == API_ENVELOPE || key == API_CREATE_TOPICS || key == API_ALTER_PARTITION_REASSIGNMENTS ||
           key == API_ADD_RAFT_VOTER || key == API_REMOVE_RAFT_VOTER;
}

void channel_call(struct quorum *quorum, const struct call *call, const void *request)
{
    struct channel *channel = &quorum->channel;
    peer_call(is_admin_request(call->key) ? &channel->admin : &channel->peer, call, request);
}
