/* first_topics.h - the topics of create.topics; see first_topics.c. */
#ifndef BROKER_API_COMMON_FIRST_TOPICS_H
#define BROKER_API_COMMON_FIRST_TOPICS_H

#include "broker/front/api/common/api_common.h"

NODISCARD enum err first_topics_check(const struct config *config, struct buf *why);
void first_topics_begin(struct api_common *common); /* It serves. Only the first call counts. */
/* A client may ask for one of them before it is made. If `topic` has such a name, it gets what was said. */
void first_topics_shape(const struct config *config, struct arena *arena,
                        struct create_topics_request_topic *topic);
void first_topics_free(struct api_common *common);

#endif
