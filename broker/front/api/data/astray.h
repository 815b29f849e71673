/* astray.h - producers that use a stale leader; see astray.c. The requests must still have their connections.
 */
#ifndef BROKER_API_DATA_ASTRAY_H
#define BROKER_API_DATA_ASTRAY_H

#include "broker/front/api/common/api_common.h"

struct astray_producers {
    struct runtime *runtime;
    struct server *server;
    struct map all;
};

bool astray_may_concern(const struct request *produce); /* Is it of a client that knows no leader epochs? */
/* It gets NOT_LEADER_OR_FOLLOWER for this partition. */
void astray_note(struct astray_producers *producers, const struct request *produce,
                 const struct meta_partition *partition);
/* `out` describes the topic. Takes the leader out of the partitions for which this client is astray. */
void astray_redirect(struct astray_producers *producers, const struct request *metadata,
                     const struct topic *topic, struct metadata_response_topic *out);
void astray_free(struct astray_producers *producers);

#endif
