/* policies.c - the order of the policies, and so of their records. */
#include "broker/core/controller/policies/policies.h"

const struct policy *const controller_policies[] = {&registry_ids_policy,
                                                    &tiers_policy,
                                                    &backups_policy,
                                                    &registry_policy,
                                                    &validation_policy,
                                                    &delete_protection_policy,
                                                    &tables_policy,
                                                    &mirrors_policy,
                                                    &deleted_topics_policy,
                                                    &store_holds_policy,
                                                    &places_policy,
                                                    &owners_policy,
                                                    &node_checks_policy,
                                                    &cluster_rules_policy,
                                                    &reachability_policy,
                                                    &topic_limits_policy,
                                                    NULL};
_Static_assert(countof(controller_policies) <= POLICIES_MAX, "each policy has room for a note");
