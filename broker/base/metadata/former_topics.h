/*
 * former_topics.h - topics as they were before a run of metadata records renamed or removed them.
 *
 * WHY. A coordinator has to look at all of its state to find that of one topic. With this set it does so once
 * for all topics that a request has deleted.
 *
 * PURE.
 */
#ifndef BROKER_METADATA_FORMER_TOPICS_H
#define BROKER_METADATA_FORMER_TOPICS_H

#include "broker/base/metadata/image.h"

struct former_topics { /* All zero is empty. The values are struct topic. */
    struct map by_id, by_name;
};

void former_topics_add(struct former_topics *topics,
                       struct topic *topic); /* It takes a reference, once for each id. */
void former_topics_clear(struct former_topics *topics);

static inline bool former_topics_have(const struct former_topics *topics, struct uuid id)
{
    return map_get(&topics->by_id, &id, sizeof id) != NULL;
}

#endif
