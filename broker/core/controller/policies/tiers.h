/* tiers.h - the controller's decisions about tiered storage; metadata/tiers.h has the records. PURE. */
#ifndef BROKER_CONTROLLER_POLICIES_TIERS_H
#define BROKER_CONTROLLER_POLICIES_TIERS_H

#include "broker/base/metadata/tiers.h"
#include "broker/core/controller/policies/policies.h"

void controller_ensure_generation(struct controller *controller); /* For the first use of the store. */
/* Removes the topic's states of this resource type, and has the objects that it has so far deleted. */
void controller_drop_remote(struct controller *controller, struct str name, int32_t resource_type);
/* A tiered topic's former backup ends for good when its backup is switched off, as its deletion can begin. */
void controller_review_former_backup(struct controller *controller, struct str name);

/* What leaders report. A part that arrives twice or late is ignored. */
void controller_update_tier(struct controller *controller, const struct update_tier_request *request,
                            struct update_tier_response *response);

#endif
