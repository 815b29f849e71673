/* replica_changes.c - see replica_changes.h. */
#include "broker/core/controller/replica_changes.h"

#include "broker/base/metadata/large.h"
#include "broker/base/metadata/min_isr.h"

#include <stdlib.h>

struct pass {
    struct controller *controller;
    int32_t broker_id;
    replica_change *change;
    int32_t default_min_isr;
    VEC(int32_t) indexes; /* The broker's partitions in the current topic. */
    struct leaderless leaderless;
};

/* A partition that is found is read from memory while the search goes on. */
static void find_partitions(struct pass *pass, const struct topic *topic)
{
    int32_t id = pass->broker_id;
    pass->indexes.count = 0;
    __builtin_prefetch(topic->name);

    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct meta_partition *partition = topic_scan(topic, i);
        if (ids_has(&partition->replicas, id)) {
            prefetch_range(partition, partition + 1);
            vec_push(&pass->indexes, i);
        }
    }
}

static void change_partitions(struct pass *pass, const struct topic *topic)
{
    struct controller *controller = pass->controller;
    const char *own = image_config(controller->image, RESOURCE_TOPIC, str_of(topic->name), MIN_ISR_CONFIG);
    struct settling settling = {ELECT_NEEDED, own ? (int32_t)strtoll(own, NULL, 10) : pass->default_min_isr};

    for (size_t i = 0; i < pass->indexes.count; i++) {
        int32_t index = pass->indexes.items[i];
        struct meta_partition next = topic->partitions[index];
        if (pass->change(controller, &next, pass->broker_id)) {
            controller_settle_with(controller, topic, &next, settling);
            topic = image_topic_by_id(controller->image, next.topic_id); /* It may have been copied. */
        }

        if (topic->partitions[index].leader >= 0)
            continue;
        if (pass->leaderless.count == 0)
            pass->leaderless = (struct leaderless){.first_topic_id = topic->id, .first_index = index};
        pass->leaderless.count++;
    }
}

struct leaderless controller_each_replica(struct controller *controller, int32_t id, replica_change *change)
{
    struct pass pass = {.controller = controller,
                        .broker_id = id,
                        .change = change,
                        .default_min_isr = min_isr_config(&controller->settings, STR(""))};

    const struct topic *topic;
    for (size_t at = 0; map_next(&controller->image->topics, &at, (void *)&topic);) {
        find_partitions(&pass, topic);
        if (pass.indexes.count)
            change_partitions(&pass, topic);
    }

    vec_free(&pass.indexes);
    return pass.leaderless;
}
