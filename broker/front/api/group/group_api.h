/* group_api.h - classic, consumer and streams groups, and their committed offsets. */
#ifndef BROKER_API_GROUP_GROUP_API_H
#define BROKER_API_GROUP_GROUP_API_H

#include "broker/front/api/common/api_common.h"

struct group_api {
    struct runtime *runtime;
    struct cluster_view *view;
    struct api_common *common;
    struct coordinators *coordinators;
    /* The highest that a CommitMirrorOffsets request has named. Only the control loop's is used. Atomic. */
    int64_t mirror_metadata_offset;
};

static inline struct group_api *group_api_of(const struct request *request)
{
    return api_common_of(request)->families.group;
}

void handle_offset_commit(struct group_api *api, struct request *request);
void handle_offset_fetch(struct group_api *api, struct request *request);
void handle_commit_mirror_offsets(struct group_api *api, struct request *request);
void handle_join_group(struct group_api *api, struct request *request);
void handle_heartbeat(struct group_api *api, struct request *request);
void handle_leave_group(struct group_api *api, struct request *request);
void handle_sync_group(struct group_api *api, struct request *request);
void handle_describe_groups(struct group_api *api, struct request *request);
void handle_list_groups(struct group_api *api, struct request *request);
void handle_txn_offset_commit(struct group_api *api, struct request *request);
void handle_delete_groups(struct group_api *api, struct request *request);
void handle_offset_delete(struct group_api *api, struct request *request);
void handle_consumer_group_heartbeat(struct group_api *api, struct request *request);
void handle_consumer_group_describe(struct group_api *api, struct request *request);
void handle_streams_group_heartbeat(struct group_api *api, struct request *request);
void handle_streams_group_describe(struct group_api *api, struct request *request);
void handle_streams_group_topology_description_update(struct group_api *api, struct request *request);

/* ---- distinct_groups.c ---- */

/* Keeps the first of equal names, in their order. A request needs this before it is split among loops. */
void distinct_groups_keep(struct delete_groups_request *body);

#endif
