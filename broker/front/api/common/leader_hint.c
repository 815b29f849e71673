/* leader_hint.c - who leads, for clients that asked the wrong broker (KIP-951). */
#include "broker/front/api/common/leader_hint.h"

bool broker_endpoint(const struct api_common *common, const struct conn *conn,
                     const struct meta_broker *broker, struct endpoint *endpoint)
{
    const struct listener *listener = &common->view->listeners.list[conn->listener];
    for (int32_t i = 0; broker && i < broker->endpoint_count; i++) {
        if (!str_is(broker->endpoints[i].listener, listener->name))
            continue;
        *endpoint = broker->endpoints[i];
        if (broker->id == common->runtime->id && !*listener->advertised && *conn->local)
            endpoint->host = str_of(conn->local);
        return true;
    }
    return false;
}

void hint_leader(struct api_common *common, struct request *request, const struct meta_partition *partition,
                 struct leader_hint *current, struct leader_endpoints *endpoints)
{
    struct endpoint endpoint;
    const struct meta_broker *broker = image_broker(common->view->image, partition->leader);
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
    if (endpoints->count < REPLICAS_MAX && broker_endpoint(common, request->conn, broker, &endpoint))
        endpoints->items[endpoints->count++] =
            (struct leader_endpoint){broker->id, arena_str(&request->arena, endpoint.host), endpoint.port,
                                     arena_str(&request->arena, broker->rack)};
}
