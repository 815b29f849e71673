/* created_configs.h - the configs in a CreateTopics response, for clients that show what they have created.
 */
#ifndef BROKER_CONTROLLER_CREATED_CONFIGS_H
#define BROKER_CONTROLLER_CREATED_CONFIGS_H

#include "broker/core/controller/controller.h"

/* The configs of a topic that overrides none. The topics of a request share them. It begins zeroed. */
struct created_configs {
    struct create_topics_response_config *defaults[2]; /* By whether the topic has a replica to spare. */
};

/* `result` has its replication factor already. */
void created_configs_put(const struct controller *controller, struct created_configs *shared,
                         const struct create_topics_request_topic *asked, struct arena *arena,
                         struct create_topics_response_topic *result);

#endif
