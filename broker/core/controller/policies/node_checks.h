/*
 * node_checks.h - when the cluster is at CAIRN_NODE_CHECKS, and at CAIRN_JOURNAL.
 *
 * The level guards against mistakes that nobody announces, so it cannot wait for a first use: the controller
 * sets it as soon as all nodes support it. An operator lowers it before a rollback. RESOURCE_LEVEL_HOLD then
 * keeps the controller from setting it again, until an older node has registered or the operator raises it.
 * CAIRN_JOURNAL, which every topic uses by default, is set and held in the same way.
 *
 * A cluster can form without one of its voters. That voter does not hold the level back while it is down.
 * The brokers of a new cluster wait until it has the level, and the nodes' configs are compared.
 *
 * PURE.
 */
#ifndef BROKER_CONTROLLER_POLICIES_NODE_CHECKS_H
#define BROKER_CONTROLLER_POLICIES_NODE_CHECKS_H

#include "broker/core/controller/policies/policies.h"

/* Before any decision, which may replace the last registration that tells an upgrade from a new cluster. */
void node_checks_note_releases(struct controller *controller);
/* After a registration, and now and then. `controller->voters` must be up to date. */
void node_checks_review(struct controller *controller);

/* Whether nothing waits for this voter, because it has never registered and is not about to. */
bool node_checks_leave_out(const struct controller *controller, int32_t id);
/* Whether a starting broker is told that it has not caught up, so that it opens no listener and no log. */
bool node_checks_keep_waiting(const struct controller *controller, int32_t id);

#endif
