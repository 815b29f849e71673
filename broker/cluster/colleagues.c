/*
 * colleagues.c - this node as a client of other brokers, for what is neither replication nor metadata: end
 * markers of transactions, and asking a transaction's coordinator. See node.h.
 */
#include "broker/node/node.h"

#include <stdio.h>

void peer_to_broker(struct node *node, struct peer *peer, int32_t id)
{
    const struct meta_broker *broker = image_broker(node->image, id);
    const char *listener = node->listeners.list[node->listeners.inter_broker].name;
    for (int32_t i = 0; broker && i < broker->endpoint_count; i++)
        if (str_is(broker->endpoints[i].listener, listener)) {
            char host[HOST_MAX];
            snprintf(host, sizeof host, "%.*s", STR_ARG(broker->endpoints[i].host));
            peer_move(peer, host, broker->endpoints[i].port);
        }
}

/*
 * Markers have a connection of their own. Answers come in order, and AddPartitionsToTxn waits until the last
 * transaction has its markers: behind that question theirs would never come.
 */
void ask_broker(void *context, int32_t id, const struct call *call, const void *request)
{
    struct node *node = context;
    int64_t line = 2 * (int64_t)id + (call->key == API_WRITE_TXN_MARKERS);
    struct peer *peer = map_get_int(&node->colleagues, line);
    if (!peer) {
        peer = mem_zalloc(sizeof *peer);
        node_peer_init(node, peer, REMOTE_BROKER, "cairn-broker");
        map_put_int(&node->colleagues, line, peer);
    }
    peer_to_broker(node, peer, id);
    peer_call(peer, call, request);
}

void colleagues_free(struct node *node)
{
    struct peer *peer;
    for (size_t at = 0; map_next(&node->colleagues, &at, &peer);) {
        peer_free(peer);
        mem_free(peer);
    }
    map_free(&node->colleagues);
}
