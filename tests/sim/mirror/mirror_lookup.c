/* mirror_lookup.c - where the mirror's clients send their requests, by the committed metadata; see mirror.h.
 */
#include "tests/sim/mirror/mirror.h"

#include "broker/coordinators/coordinator/coordinator.h"
#include "tests/sim/controller/brokers.h"

const struct meta_partition *mirror_partition(const struct world *world,
                                              const struct source_partition *source)
{
    return topic_partition(image_topic(brokers_image(world), str_of(source->topic->name)), source->index);
}

int32_t mirror_coordinator(const struct world *world, const char *internal_topic, struct str key)
{
    const struct topic *topic = image_topic(brokers_image(world), str_of(internal_topic));
    if (!topic || !topic->partition_count)
        return 0;

    struct place place = {topic->id, coordinator_partition(key, topic->partition_count)};
    return truth_leader(world, place);
}
