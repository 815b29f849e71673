/*
 * cluster_rules.h - records the nodes' configs, and derives the cluster's rules; see metadata/rules.h.
 *
 * A value in force is the safest one of all registered brokers, also of stopped ones, and not only of a
 * partition's replicas: a sole replica is as safe on a broker that lacks a line as anywhere else.
 *
 * The cluster has an authorizer once most nodes have one. One node with super users is enough if there are
 * ACLs, or no topics yet. So one stray line does not lock the clients out of a cluster that is open. From
 * then on every node enforces it (cluster/access_rules.h), until an operator switches it off.
 *
 * PURE.
 */
#ifndef BROKER_CONTROLLER_POLICIES_CLUSTER_RULES_H
#define BROKER_CONTROLLER_POLICIES_CLUSTER_RULES_H

#include "broker/core/controller/policies/policies.h"

/* Whether a new process would let clients in without the certificate that others require: see client_auth.h.
 */
bool cluster_rules_rejects(const struct controller *controller,
                           const struct broker_registration_request *request);

/* After a registration was accepted. Unknown configs and invalid values count as not set. */
void cluster_rules_on_broker(struct controller *controller,
                             const struct broker_registration_request *request);
void cluster_rules_on_controller(struct controller *controller,
                                 const struct controller_registration_request *request);

/* After dynamic broker configs have changed. It sets `review_due` if leaders have to be reviewed. */
void cluster_rules_review(struct controller *controller);
/* The same once a second, for nodes that have gone and ACLs that have come. */
void cluster_rules_tick(struct controller *controller, int64_t now_ms);
/* When the next tick is needed because the rules wait for a node; otherwise INT64_MAX. */
int64_t cluster_rules_deadline(const struct controller *controller);

#endif
