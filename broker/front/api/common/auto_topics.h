/* auto_topics.h - topics that are created when they are first asked for. */
#ifndef BROKER_API_COMMON_AUTO_TOPICS_H
#define BROKER_API_COMMON_AUTO_TOPICS_H

#include "broker/front/api/common/api_common.h"

/* Asks the controller to create topics that a client expects to be there; NULL: this broker needs them
 * itself. */
void create_topics_for(struct api_common *common, const struct request *client,
                       struct create_topics_request *request);
void create_missing_topics(struct api_common *common, const struct request *client, const struct str *names,
                           int32_t count);
/* Is it known whether a mirror will copy a topic of this name? Until then it is not created. */
bool auto_topic_is_decided(struct api_common *common, struct str name);
void unmade_free(struct api_common *common);

#endif
