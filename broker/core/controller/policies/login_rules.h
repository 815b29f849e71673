/*
 * login_rules.h - refuses the only node that lacks a login config of the others; see metadata/client_auth.h.
 *
 * A node's first report makes a comparison due. It takes place when all nodes have reported, or after
 * LOGIN_REPORTS_WAIT_MS without the rest, since a node that is down must not keep a listener open. The
 * metadata says that it is due, so the next active controller takes it over. No broker starts meanwhile.
 *
 * PURE.
 */
#ifndef BROKER_CONTROLLER_POLICIES_LOGIN_RULES_H
#define BROKER_CONTROLLER_POLICIES_LOGIN_RULES_H

#include "broker/base/metadata/rules.h"
#include "broker/core/controller/controller.h"

enum { LOGIN_REPORTS_WAIT_MS = 3000 };

void login_rules_make_due(struct controller *controller);
bool login_rules_is_due(const struct image *image);
bool login_rules_admit(const struct image *image, int32_t id); /* Its configs are compared, and accepted. */

/* Compares the nodes if that is due, and admits those that were corrected. */
void login_rules_review(struct controller *controller, const struct rule_nodes *nodes, bool has_all_reports);
void login_rules_tick(struct controller *controller, int64_t now_ms);

/* The cluster has just reached CAIRN_NODE_CHECKS by an upgrade, so none of its nodes is new. */
void login_rules_on_upgrade(struct controller *controller);
void login_rules_forget(struct controller *controller, int32_t id);

#endif
