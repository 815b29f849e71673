/* tiers.h - the controller's decisions about tiered storage; metadata/tiers.h has the records. PURE. */
#ifndef BROKER_CONTROLLER_TIERS_H
#define BROKER_CONTROLLER_TIERS_H

#include "broker/base/metadata/tiers.h"
#include "broker/core/controller/controller.h"

struct topic_configs { /* A topic's own configs as they are going to be. */
    struct str topic;
    struct str (*get)(const struct topic_configs *configs, const char *key); /* Null: it has none. */
};

bool controller_is_tiered(const struct controller *controller, struct str topic);
/* Kafka's rules for remote.storage.enable and its kin (KIP-405, KIP-950). Yields Kafka's error code. */
int16_t controller_check_tiering(const struct controller *controller, const struct topic_configs *configs,
                                 struct buf *why);
/* Before a topic's checked configs are decided: prepares the cluster for its first tiered topic. */
void controller_prepare_tiering(struct controller *controller, const struct topic_configs *configs);
/* After they were, of a topic that is not tiered any more: it loses its remote segments. */
void controller_end_tiering(struct controller *controller, struct str name);
void controller_ensure_generation(struct controller *controller); /* For the first use of the store. */
/* Removes the topic's states of this resource type, and has the objects that it has so far deleted. */
void controller_drop_remote(struct controller *controller, struct str name, int32_t resource_type);
/* A tiered topic's former backup ends for good when its backup is switched off, as its deletion can begin. */
void controller_review_former_backup(struct controller *controller, struct str name);
void controller_delete_remote(struct controller *controller,
                              const struct topic *topic); /* Before the topic. */

/* What leaders report. A part that arrives twice or late is ignored. */
void controller_update_tier(struct controller *controller, const struct update_tier_request *request,
                            struct update_tier_response *response);

#endif
