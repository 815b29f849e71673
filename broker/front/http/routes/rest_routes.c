/* rest_routes.c - see rest_routes.h. */
#include "broker/front/http/routes/rest_routes.h"

const struct rest_route *const rest_route_tables[] = {
    /* Topics, configs, reassignments, ACLs, users and quotas. */
    rest_topic_routes,
    rest_config_routes,
    rest_reassignment_routes,
    rest_acl_routes,
    rest_user_routes,
    rest_quota_routes,

    /* Deleted topics. */
    rest_deleted_topic_routes,

    /* Brokers, the quorum, the balancer, groups and diagnosis. */
    rest_cluster_routes,
    rest_balancer_routes,
    rest_group_routes,

    /* Connections. */
    rest_connection_routes,

    /* Records. */
    rest_records_routes,
    rest_produce_routes,

    /* The schema registry. */
    rest_subject_routes,

    /* Iceberg tables and their catalog. */
    rest_table_routes,
    rest_catalog_routes,

    NULL,
};
