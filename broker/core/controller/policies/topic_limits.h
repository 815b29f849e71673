/* topic_limits.h - the configs topic.policy.*, for `cairn doctor`; see topic_limits.c. PURE. */
#ifndef BROKER_CONTROLLER_POLICIES_TOPIC_LIMITS_H
#define BROKER_CONTROLLER_POLICIES_TOPIC_LIMITS_H

#include "broker/base/metadata/settings.h"
#include "common/arena.h"

struct topic_limits { /* A limit that is not set is one that nothing can break. */
    int64_t min_factor, max_partitions, max_retention_ms;
};

/* The limits that the node `id` enforces as the active controller, as far as the metadata tells. */
struct topic_limits topic_limits_on_node(const struct image *image, int32_t id, struct arena *arena);

/* Whether a topic that is created with nothing but defaults breaks a limit. */
bool topic_limits_refuse_defaults(struct topic_limits limits, const struct settings *settings,
                                  struct buf *why);

#endif
