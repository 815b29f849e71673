/* new_epochs.c - see new_epochs.h. */
#include "tests/sim/controller/new_epochs.h"

#include "broker/base/metadata/backups.h"
#include "broker/base/metadata/tiers.h"

struct epochs_before new_epochs_note(const struct image *image)
{
    struct epochs_before before = {0};
    const struct topic *topic;

    for (size_t at = 0; map_next(&image->topics, &at, &topic);) {
        bool is_backed_up = image_is_backed_up(image, str_of(topic->name));
        bool is_tiered = image_is_tiered(image, str_of(topic->name));

        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct meta_partition *state = &topic->partitions[i];
            vec_push(&before.partitions,
                     ((struct epoch_before){
                         {topic->id, i}, state->leader_epoch, state->replicas, is_backed_up, is_tiered}));
        }
    }
    return before;
}

/* NULL: nothing has happened that needs an epoch. */
static const char *find_cause(const struct epoch_before *old, const struct image *image,
                              const struct topic *topic)
{
    for (int32_t i = 0; i < old->replicas.count; i++)
        if (!ids_has(&topic->partitions[old->place.index].replicas, old->replicas.ids[i]))
            return "loses a replica";

    if (old->is_backed_up && !image_is_backed_up(image, str_of(topic->name)))
        return "leaves the backup";
    return old->is_tiered && !image_is_tiered(image, str_of(topic->name)) ? "stops being tiered" : NULL;
}

void new_epochs_check(const struct world *world, struct epochs_before *before, const struct image *image)
{
    for (size_t i = 0; i < before->partitions.count; i++) {
        const struct epoch_before *old = &before->partitions.items[i];
        const struct topic *topic = image_topic_by_id(image, old->place.topic_id);
        if (!topic || topic->partitions[old->place.index].leader_epoch > old->leader_epoch)
            continue;

        const char *cause = find_cause(old, image, topic);
        if (cause)
            world_fail(world, "P18", "%s-%d %s, and stays in leader epoch %d", topic->name, old->place.index,
                       cause, old->leader_epoch);
    }
    vec_free(&before->partitions);
}
