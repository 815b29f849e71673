/*
 * topic_index.h - what a coordinator partition has of each topic, such as offsets or share state.
 *
 * WHY. When a topic is deleted or renamed, only its own items are visited, however many groups there are.
 *
 * An item has a struct list inside it for each index that it is in. A key is a topic's name or its id.
 *
 * PURE.
 */
#ifndef BROKER_COORDINATOR_TOPIC_INDEX_H
#define BROKER_COORDINATOR_TOPIC_INDEX_H

#include "common/list.h"
#include "common/map.h"
#include "common/uuid.h"
#include "common/vec.h"

struct topic_index {  /* All zero is empty. */
    struct map lists; /* Key -> the head of a list, which is never empty. */
};

typedef VEC(struct list *) topic_links;

/* The key points into `id`. */
static inline struct str topic_index_key(const struct uuid *id)
{
    return (struct str){(const char *)id->bytes, sizeof id->bytes};
}

void topic_index_add(struct topic_index *index, struct str key, struct list *link);
void topic_index_remove(struct topic_index *index, struct str key, struct list *link);
void topic_index_free(struct topic_index *index); /* It must be empty. */

/* Replaces `links` by those under the key, in the order of their addition. The index may change afterwards.
 */
void topic_index_find(const struct topic_index *index, struct str key, topic_links *links);

#endif
