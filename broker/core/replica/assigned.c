/* assigned.c - see assigned.h. */
#include "broker/core/replica/assigned.h"

#include "broker/base/metadata/large.h"

/* The ranks are those that replicas_draw_rank() gives to new partitions. */
struct assigned *assigned_list(const struct image *image, int32_t broker_id)
{
    struct assigned *assigned = mem_zalloc(sizeof *assigned);
    assigned->image = image;

    const struct topic *topic;
    for (size_t at = 0; map_next(&image->topics, &at, (void *)&topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct meta_partition *state = topic_scan(topic, i);
            uint32_t preferred = (uint32_t)state->replicas.ids[0];
            uint32_t rank = preferred + assigned->ranks[preferred % RANKED_LEADERS]++;
            if (ids_has(&state->replicas, broker_id))
                vec_push(&assigned->list, ((struct replica_update){.state = state, .rank = rank}));
        }
    return assigned;
}

void assigned_free(struct assigned *assigned)
{
    if (assigned)
        vec_free(&assigned->list);
    mem_free(assigned);
}

bool assigned_survives(const struct meta_record *record)
{
    return record->type == META_CONFIG || record->type == META_BROKER || record->type == META_PRODUCER_IDS;
}
