/* former_topics.c - see former_topics.h. */
#include "broker/base/metadata/former_topics.h"

void former_topics_add(struct former_topics *topics, struct topic *topic)
{
    if (former_topics_have(topics, topic->id))
        return;

    map_put(&topics->by_id, &topic->id, sizeof topic->id, topic_ref(topic));
    map_put_str(&topics->by_name, str_of(topic->name), topic);
}

void former_topics_clear(struct former_topics *topics)
{
    struct topic *topic;
    for (size_t at = 0; map_next(&topics->by_id, &at, (void *)&topic);)
        topic_unref(topic);

    map_free(&topics->by_id);
    map_free(&topics->by_name);
}
