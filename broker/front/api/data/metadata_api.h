/* metadata_api.h - Metadata, FindCoordinator, DescribeCluster and DescribeTopicPartitions. */
#ifndef BROKER_API_DATA_METADATA_API_H
#define BROKER_API_DATA_METADATA_API_H

#include "broker/front/api/common/api_common.h"
#include "broker/front/api/data/astray.h"
#include "broker/front/api/data/metadata_buffer.h"

struct metadata_api {
    struct runtime *runtime;
    struct cluster_view *view;
    struct api_common *common;
    struct log_dirs *log_dirs;
    struct quorum *quorum;
    struct replication *replication;
    struct coordinators *coordinators;
    struct metadata_buffer buffer;
    const struct metadata_api *control; /* That of the control loop, which has the state below. */

    struct map fenced_since; /* Broker id -> when it went out of service, plus one. */
    struct astray_producers astray;
};

static inline struct metadata_api *metadata_api_of(const struct request *request)
{
    return api_common_of(request)->families.metadata;
}

void handle_metadata(struct metadata_api *api, struct request *request);
void handle_find_coordinator(struct metadata_api *api, struct request *request);
void handle_describe_cluster(struct metadata_api *api, struct request *request);
void handle_describe_topic_partitions(struct metadata_api *api, struct request *request);

/* Has the broker been out of service for less than a session? Then clients still hear of it. */
bool broker_is_listed(const struct metadata_api *api, const struct meta_broker *broker);
int32_t cluster_operations(const struct request *request); /* Those that its client may do, as bits. */
void metadata_on_record(struct metadata_api *api, const struct meta_record *record);
void metadata_free(struct metadata_api *api);

void metadata_api_check(const struct metadata_api *api); /* Its invariants; see node_check(). */

/* ---- metadata_all.c ---- */

bool metadata_all_applies(const struct metadata_api *api, const struct request *request);
/* true: the request waits for its memory (metadata_buffer.h), and then `answer` is called. It waits only
 * once. */
bool metadata_all_waits(struct metadata_api *api, struct request *request,
                        void (*answer)(struct request *request));
/* Sends `response`, which has no topics yet, with all that the client may describe. */
void metadata_all_reply(struct metadata_api *api, struct request *request,
                        const struct metadata_response *response);

#endif
