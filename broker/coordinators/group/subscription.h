/*
 * subscription.h - which topics a member of a group wants to read, and what that comes to at the moment.
 */
#ifndef BROKER_GROUP_SUBSCRIPTION_H
#define BROKER_GROUP_SUBSCRIPTION_H

#include "broker/base/metadata/image.h"
#include "broker/coordinators/group/assignor.h"

typedef VEC(char *) name_list; /* Sorted, each once. */
typedef VEC(struct assign_topic) topic_list;

/* In any order; a negative count leaves them as they are. true: they are others than before. */
bool names_set(name_list *names, const struct str *items, int32_t count);
void names_free(name_list *names);
size_t names_room(const name_list *names); /* The memory that they take, see room.h. */
struct str *names_write(const name_list *names, struct arena *arena); /* As an array of a message. */
void names_resolve(const name_list *names, const struct image *image, topic_list *topics); /* Sorted. */
void topics_sort(topic_list *topics); /* By id, each once. */

/* Which topics the members of a group read. To ask each member about each topic would take too long. */
struct read_topics {
    struct map names;
    bool all; /* Or any others: it is not known yet what a pattern matches. */
};

static inline bool topic_is_read(const struct read_topics *topics, struct str name)
{
    return topics->all || map_get_str(&topics->names, name);
}

#endif
