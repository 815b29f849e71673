/*
 * access_rules.h - this node enforces the cluster's authorizer, also if its own file lacks one.
 *
 * Such a node uses its own super.users if it has any, and otherwise those that all other files have in
 * common. Everything that authorizes reads view->acl_rules, so this holds for every listener.
 *
 * A broker opens its listeners only after it has the metadata. A controller has to answer before that, to
 * elect a leader, so until then it goes by the end of its own metadata log.
 *
 * OWNER: the node, with all loops paused.
 */
#ifndef BROKER_CLUSTER_ACCESS_RULES_H
#define BROKER_CLUSTER_ACCESS_RULES_H

#include "broker/core/cluster/view.h"
#include "storage/plog.h"

/* At startup, when the image has the snapshot and `log` has what follows it. */
void access_rules_read_log(struct cluster_view *view, struct plog *log);
/* After the cluster's rules may have changed, and when acl_rules.known has become true. */
void access_rules_refresh(struct cluster_view *view);

#endif
