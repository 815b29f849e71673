/* controller_api.h - the requests that the active controller answers. */
#ifndef BROKER_API_ADMIN_CONTROLLER_API_H
#define BROKER_API_ADMIN_CONTROLLER_API_H

#include "broker/front/api/common/api_common.h"

struct controller_api {
    struct runtime *runtime;
    struct cluster_view *view;
    struct api_common *common;
    struct quorum *quorum;
};

static inline struct controller_api *controller_api_of(const struct request *request)
{
    return api_common_of(request)->families.controller;
}

void handle_create_topics(struct controller_api *api, struct request *request);
void handle_delete_topics(struct controller_api *api, struct request *request);
void handle_create_acls(struct controller_api *api, struct request *request);
void handle_delete_acls(struct controller_api *api, struct request *request);
void handle_alter_configs(struct controller_api *api, struct request *request);
void handle_create_partitions(struct controller_api *api, struct request *request);
void handle_create_delegation_token(struct controller_api *api, struct request *request);
void handle_renew_delegation_token(struct controller_api *api, struct request *request);
void handle_expire_delegation_token(struct controller_api *api, struct request *request);
void handle_elect_leaders(struct controller_api *api, struct request *request);
void handle_incremental_alter_configs(struct controller_api *api, struct request *request);
void handle_alter_reassignments(struct controller_api *api, struct request *request);
void handle_list_reassignments(struct controller_api *api, struct request *request);
void handle_alter_client_quotas(struct controller_api *api, struct request *request);
void handle_alter_user_scram_credentials(struct controller_api *api, struct request *request);
void handle_alter_partition(struct controller_api *api, struct request *request);
void handle_update_features(struct controller_api *api, struct request *request);
void handle_alter_mirror(struct controller_api *api, struct request *request);
void handle_update_mirror(struct controller_api *api, struct request *request);
void handle_alter_balancer(struct controller_api *api, struct request *request);
void handle_describe_balancer(struct controller_api *api, struct request *request);
void handle_update_table(struct controller_api *api, struct request *request);
void handle_drop_table(struct controller_api *api, struct request *request);
void handle_alter_deleted_topic(struct controller_api *api, struct request *request);
void handle_describe_deleted_topics(struct controller_api *api, struct request *request);
void handle_update_tier(struct controller_api *api, struct request *request);
void handle_broker_registration(struct controller_api *api, struct request *request);
void handle_broker_heartbeat(struct controller_api *api, struct request *request);
void handle_unregister_broker(struct controller_api *api, struct request *request);
void handle_unregister_controller(struct controller_api *api, struct request *request);
void handle_allocate_producer_ids(struct controller_api *api, struct request *request);
void handle_controller_registration(struct controller_api *api, struct request *request);
void handle_assign_replicas_to_dirs(struct controller_api *api, struct request *request);

/* Whether the limits for topics do not hold for this request. */
bool is_of_super_user(const struct controller_api *api, const struct request *request);

/* `spread`: and known to all living brokers, or three seconds have passed. Whoever asks one of them next
 * finds what he has just been told. */
void reply_when_committed(struct controller_api *api, struct request *request, const void *response,
                          bool spread);

#endif
