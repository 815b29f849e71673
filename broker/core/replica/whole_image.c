/* whole_image.c - see whole_image.h. */
#include "broker/core/replica/whole_image.h"

#include "broker/base/metadata/large.h"
#include "broker/core/replica/aside.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/strays.h"

/* A replica is prefetched this many steps ahead, and what it points to in half as many. */
enum { AHEAD = 4 };

/* ---- prefetching ---- */

static inline __attribute__((always_inline)) void prefetch_parts(const struct partition *partition)
{
    __builtin_prefetch(partition->topic);
    if (partition->fetcher)
        __builtin_prefetch(partition->fetcher);
    if (!partition->log)
        return;

    prefetch_range(&partition->log->config, partition->log->tail);
    __builtin_prefetch(&partition->log->rotten);
}

/* Steps through replicas->partitions as map_next() does, and prefetches later ones. */
static struct partition *replicas_scan(const struct replicas *replicas, size_t *at)
{
    struct partition *partition;
    size_t far = *at + AHEAD, near = *at + AHEAD / 2;
    if (map_next(&replicas->partitions, &far, (void *)&partition))
        prefetch_range(partition, partition + 1);
    if (map_next(&replicas->partitions, &near, (void *)&partition))
        prefetch_parts(partition);

    return map_next(&replicas->partitions, at, (void *)&partition) ? partition : NULL;
}

/* ---- the update ---- */

/* Returns whether the broker also has replicas that are not in the list. */
static bool find_replicas(const struct replicas *replicas, struct assigned *assigned)
{
    struct replica_update *items = assigned->list.items;
    size_t found = 0;
    for (size_t i = 0, count = assigned->list.count; i < count; i++) {
        if (i + AHEAD < count)
            prefetch_range(items[i + AHEAD].state, &items[i + AHEAD].state->replicas);
        items[i].partition = replicas_peek(replicas, items[i].state->topic_id, items[i].state->index);
        found += items[i].partition != NULL;
    }

    verify(found <= replicas->partitions.count);
    return found < replicas->partitions.count;
}

static void remove_reassigned(struct replicas *replicas, const struct replica_defaults *defaults)
{
    struct partition *partition;
    for (size_t at = 0; map_next(&replicas->partitions, &at, (void *)&partition);) {
        const struct topic *topic = image_topic_by_id(replicas->settings->image, partition->topic_id);
        const struct meta_partition *state = topic_partition(topic, partition->index);
        if (!state)
            partition_configure_with(partition, defaults);
        else if (!ids_has(&state->replicas, replicas->node_id))
            aside_remove_replica(partition, aside_is_current(replicas, &partition->state), false);
    }
}

/* A snapshot does not say which configs have changed, so each replica reads them again. */
static void apply(struct replicas *replicas, const struct replica_update *update,
                  const struct replica_defaults *defaults)
{
    if (update->partition)
        update->partition->configured = false;
    replicas_apply_update(replicas, update, defaults);
}

/* An update frees no replica but its own, so those that come later in the list still exist. */
static void apply_all(struct replicas *replicas, const struct assigned *assigned,
                      const struct replica_defaults *defaults)
{
    const struct replica_update *items = assigned->list.items;
    for (size_t i = 0, count = assigned->list.count; i < count; i++) {
        const struct replica_update *far = i + AHEAD < count ? &items[i + AHEAD] : NULL;
        if (far)
            prefetch_range(far->state, far->state + 1);
        if (far && far->partition)
            prefetch_range(far->partition, far->partition + 1);
        if (i + AHEAD / 2 < count && items[i + AHEAD / 2].partition)
            prefetch_parts(items[i + AHEAD / 2].partition);

        apply(replicas, &items[i], defaults);
    }
}

void replicas_update_all(struct replicas *replicas, struct assigned *assigned)
{
    struct replica_defaults defaults;
    if (!assigned)
        assigned = assigned_list(replicas->settings->image, replicas->node_id);
    verify(assigned->image == replicas->settings->image);
    replicas_pause_all(replicas);
    replica_defaults_read(replicas->settings, &defaults);

    /* After a snapshot too the ranks are counted from zero, as on a broker that starts from it. */
    memcpy(replicas->ranks, assigned->ranks, sizeof replicas->ranks);

    bool has_others = find_replicas(replicas, assigned);
    if (!replicas->settled && (has_others || replicas->unclaimed.count)) {
        strays_sort_out(replicas);
        find_replicas(replicas, assigned); /* A directory with the right name may have replaced a replica. */
    } else if (has_others) {
        remove_reassigned(replicas, &defaults);
    }

    if (!replicas->settled)
        renames_start(replicas);
    apply_all(replicas, assigned, &defaults);
    assigned_free(assigned);
}

/* ---- configs ---- */

void replicas_configure_broker(struct replicas *replicas)
{
    replicas_set_rates(replicas);
    retention_wait_review_groups(replicas);
    if (timer_is_set(&replicas->compaction)) /* Its pause may have become shorter. */
        timer_set(replicas->timers, &replicas->compaction, env_now(replicas->env));
}

void replicas_configure(struct replicas *replicas, struct str topic)
{
    struct partition *partition;
    struct replica_defaults defaults;
    replicas_pause_all(replicas);
    replica_defaults_read(replicas->settings, &defaults);
    if (topic.size >= 0) {
        const struct topic *known = image_any_topic(replicas->settings->image, topic);
        for (int32_t i = 0; known && i < known->partition_count; i++)
            if ((partition = replicas_find(replicas, known->id, i)))
                partition_configure_with(partition, &defaults);
        return;
    }
    replicas_configure_broker(replicas);
    for (size_t at = 0; (partition = replicas_scan(replicas, &at));)
        partition_configure_with(partition, &defaults);
}
