/* admin_api.h - configs, log directories, client quotas and client metrics: what a node answers itself. */
#ifndef BROKER_API_ADMIN_ADMIN_API_H
#define BROKER_API_ADMIN_ADMIN_API_H

#include "broker/front/api/admin/describer.h"
#include "broker/front/api/common/api_common.h"

struct admin_api {
    struct runtime *runtime;
    struct cluster_view *view;
    struct server *server;
    struct log_dirs *log_dirs;
    struct listener_auth *auth;
    struct replicas *replicas;
    struct telemetry *telemetry;
    const struct meters *meters;
    struct remote_store *remote;
    struct mirrors *mirrors;
    struct registry *registry;
    const struct tables *tables;
    struct node_describer describer;
    struct list walks; /* See connections.c. */
};

static inline struct admin_api *admin_api_of(const struct request *request)
{
    return api_common_of(request)->families.admin;
}

void handle_describe_configs(struct admin_api *api, struct request *request);
void handle_alter_replica_log_dirs(struct admin_api *api, struct request *request);
void handle_describe_log_dirs(struct admin_api *api, struct request *request);
void handle_describe_client_quotas(struct admin_api *api, struct request *request);
void handle_describe_producers(struct admin_api *api, struct request *request);
void handle_get_telemetry_subscriptions(struct admin_api *api, struct request *request);
void handle_push_telemetry(struct admin_api *api, struct request *request);
void handle_describe_mirrors(struct admin_api *api, struct request *request);
void handle_describe_node(struct admin_api *api, struct request *request);
void handle_describe_tables(struct admin_api *api, struct request *request);
void handle_schema_registry(struct admin_api *api, struct request *request);
void handle_verify_mirror(struct admin_api *api, struct request *request);
void handle_list_config_resources(struct admin_api *api, struct request *request);

/* ---- connections.c ---- */
void handle_describe_connections(struct admin_api *api, struct request *request);
void handle_close_connections(struct admin_api *api, struct request *request);
void connection_walks_abort(struct admin_api *api);

/* ---- local_configs.c ---- */
void describe_loggers(const struct admin_api *api, const struct describe_configs_request_resource *asked,
                      struct arena *arena, struct describe_configs_response_result *result);
/* Is it about nothing but the levels of this node's log? Then any controller does it, too. */
bool local_configs_alone(const struct request *request);
/* Does what only this broker can do. true: that was all, and the request is answered. */
bool local_configs_take(struct request *request);
/* The whole answer, once the controller has given its part, `others`. */
const void *local_configs_join(struct request *request, const void *others);

/* ---- telemetry.c ---- */
/* Is it about what clients have sent of themselves? Then that is the answer. */
bool clients_describe(struct admin_api *api, struct request *request);

/* ---- listener_configs.c ---- */

/*
 * For a resource of the type BROKER, of either AlterConfigs request. Returns a Kafka error code, with `why`.
 * On success `resource` may have more configs, and SET in the place of APPEND and SUBTRACT.
 */
int16_t listener_configs_check(struct request *request,
                               struct incremental_alter_configs_request_resource *resource, struct str *why);

/* Gives the resource of an AlterConfigs request the configs of the one that was checked in its place. */
void listener_configs_to_legacy(const struct incremental_alter_configs_request_resource *checked,
                                struct arena *arena, struct alter_configs_request_resource *legacy);

#endif
