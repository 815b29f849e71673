/* policies.h - the features that take part in the controller's decisions; see controller/policy.h. */
#ifndef BROKER_CONTROLLER_POLICIES_POLICIES_H
#define BROKER_CONTROLLER_POLICIES_POLICIES_H

#include "broker/core/controller/policy.h"

extern const struct policy registry_ids_policy, tiers_policy, backups_policy, registry_policy,
    validation_policy, delete_protection_policy, tables_policy, mirrors_policy, deleted_topics_policy,
    store_holds_policy, places_policy, owners_policy, node_checks_policy, cluster_rules_policy,
    reachability_policy, topic_limits_policy;

extern const struct policy *const controller_policies[]; /* All of them, for controller_new(). */

#endif
