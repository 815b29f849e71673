/*
 * health.h - what a node knows about its own state, for the probes, DescribeNode and the metrics.
 *
 * This folder reads the node's components and knows nothing of HTTP.
 *
 * OWNER: struct admin, by value. THREAD: the control loop.
 */
#ifndef BROKER_HEALTH_HEALTH_H
#define BROKER_HEALTH_HEALTH_H

#include "broker/coordinators/coordinator/coordinator.h"
#include "broker/core/cluster/dirs.h"
#include "broker/core/cluster/security.h"
#include "broker/core/quorum/quorum.h"
#include "broker/core/replica/partition.h"
#include "broker/services/tier/tiers.h"

struct health {
    struct runtime *runtime;
    struct cluster_view *view;
    struct server *server;
    struct log_dirs *log_dirs;
    struct listener_auth *auth;
    struct quorum *quorum;
    struct replicas *replicas;
    struct coordinators *coordinators;
    struct remote_store *remote;
    const struct registry *registry;
    const struct tables *tables;

    struct node_report *report;
    int64_t started_ms;
    bool has_registry_listener;
    bool awaits_listeners; /* The OS layer has not yet applied the listeners' dynamic configs. */
    bool rejoined_isr;     /* /readyz?isr has succeeded once in this process. */
};

struct health_query {
    bool json;
    bool isr;
};

/* Can clients be sent to this node? Appends a line for each problem, or all checks as JSON. */
bool health_report(struct health *health, struct health_query query, struct buf *out);

/* Has the node caught up with the dynamic configs? */
static inline bool health_has_metadata(const struct health *health)
{
    const struct runtime *runtime = health->runtime;
    return runtime->roles.broker ? runtime->published && !health->awaits_listeners
                                 : health->view->acl_rules.known;
}

static inline int64_t health_uptime_ms(const struct health *health)
{
    return env_now(health->runtime->env) - health->started_ms;
}

#endif
