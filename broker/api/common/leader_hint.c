/* leader_hint.c - who leads, for clients that asked the wrong broker (KIP-951). */
#include "broker/api/api.h"

void hint_leader(struct node *node, struct request *request, const struct meta_partition *partition,
                 struct leader_hint *current, struct leader_endpoints *endpoints)
{
    struct endpoint endpoint;
    const struct meta_broker *broker = image_broker(node->view.image, partition->leader);
    *current = (struct leader_hint){-1, -1};
    if (partition->leader < 0) /* librdkafka makes room for it, and reads there what was never written. */
        return;
    current->leader_id = partition->leader;
    current->leader_epoch = partition->leader_epoch;
    for (int32_t i = 0; i < endpoints->count; i++)
        if (endpoints->items[i].node_id == partition->leader)
            return;
    if (endpoints->count == 0)
        endpoints->items = arena_alloc(&request->arena, REPLICAS_MAX * sizeof *endpoints->items);
    if (endpoints->count < REPLICAS_MAX && broker_endpoint(node, request->conn, broker, &endpoint))
        endpoints->items[endpoints->count++] =
            (struct leader_endpoint){broker->id, arena_str(&request->arena, endpoint.host), endpoint.port,
                                     arena_str(&request->arena, broker->rack)};
}
