/* seekers.h - requests that are delayed until a leader, a coordinator or a topic is known; see seekers.c. */
#ifndef BROKER_API_COMMON_SEEKERS_H
#define BROKER_API_COMMON_SEEKERS_H

#include "broker/front/api/common/api_common.h"

enum { SEEK_MS = 250 };   /* For another leader or coordinator. */
enum { TOPIC_MS = 5000 }; /* For a busy cluster to make a topic. */
struct seeking {
    bool (*is_settled)(const struct request *request);
    void (*answer)(struct request *request);
    int32_t patience_ms;
    bool restless; /* It may be settled without news of metadata. */
};
/* Answers as soon as it is settled, or before long all the same. */
void seek(struct api_common *common, struct request *request, const struct seeking *what);
void seekers_settle(struct api_common *common);
void seekers_free(struct api_common *common);

#endif
