/* rest_routes.h - the tables of the HTTP API's routes. Each route is described in a file of openapi/. */
#ifndef BROKER_HTTP_ROUTES_REST_ROUTES_H
#define BROKER_HTTP_ROUTES_REST_ROUTES_H

#include "broker/front/http/rest.h"

/* Topics, configs, reassignments, ACLs, users and quotas. */
extern const struct rest_route rest_topic_routes[], rest_config_routes[], rest_reassignment_routes[],
    rest_acl_routes[], rest_user_routes[], rest_quota_routes[];

/* Deleted topics. */
extern const struct rest_route rest_deleted_topic_routes[];

/* Brokers, the quorum, the balancer, groups and diagnosis. */
extern const struct rest_route rest_cluster_routes[], rest_balancer_routes[], rest_group_routes[];

/* Connections. */
extern const struct rest_route rest_connection_routes[];

/* Records. */
extern const struct rest_route rest_records_routes[], rest_produce_routes[];

/* The schema registry. */
extern const struct rest_route rest_subject_routes[];

/* Iceberg tables and their catalog. */
extern const struct rest_route rest_table_routes[], rest_catalog_routes[];

/* All of the above, up to a NULL. */
extern const struct rest_route *const rest_route_tables[];

#endif
