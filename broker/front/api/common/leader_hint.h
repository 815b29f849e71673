/* leader_hint.h - what a client is told of where a partition and its leader are. */
#ifndef BROKER_API_COMMON_LEADER_HINT_H
#define BROKER_API_COMMON_LEADER_HINT_H

#include "broker/front/api/common/api_common.h"

/*
 * Where a client that came over this connection reaches a broker: by the same listener. Without a configured
 * address it is told the one of this node that it has just reached. false: `broker` is NULL or not there.
 */
bool broker_endpoint(const struct api_common *common, const struct conn *conn,
                     const struct meta_broker *broker, struct endpoint *endpoint);
/* Parts of several answers, which have generated types of this very layout. */
struct leader_hint {
    int32_t leader_id, leader_epoch;
};
struct leader_endpoint {
    int32_t node_id;
    struct str host;
    int32_t port;
    struct str rack;
};
struct leader_endpoints {
    struct leader_endpoint *items;
    int32_t count;
};
/* Tells a client that asked the wrong broker who leads, and where that is. Its connection must be there. */
void hint_leader(struct api_common *common, struct request *request, const struct meta_partition *partition,
                 struct leader_hint *current, struct leader_endpoints *endpoints);
#define HINT_LEADER(common, request, partition, result, response)                                        \
    do {                                                                                                 \
        _Static_assert(sizeof(result)->current_leader == sizeof(struct leader_hint) &&                   \
                           sizeof *(response)->node_endpoints.items == sizeof(struct leader_endpoint),   \
                       "another layout");                                                                \
        hint_leader(common, request, partition, (struct leader_hint *)(void *)&(result)->current_leader, \
                    (struct leader_endpoints *)(void *)&(response)->node_endpoints);                     \
    } while (0)
/* Why this broker does not have a partition: it is elsewhere, or nowhere. */
static inline int16_t absent_error(const struct topic *topic, int32_t index)
{
    return topic_partition(topic, index) ? KE_NOT_LEADER_OR_FOLLOWER : KE_UNKNOWN_TOPIC_OR_PARTITION;
}

#endif
