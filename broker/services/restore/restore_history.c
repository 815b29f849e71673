/*
 * restore_history.c - what has happened in the store since a plan was made; see plan.h.
 *
 * A cluster takes a new generation when it loses its claim or is restored elsewhere. So the generations that
 * descend from the plan's count as its cluster, and the others that descend from its source as that source.
 */
#include "broker/base/metadata/drill.h"
#include "broker/base/metadata/restored_brokers.h"
#include "broker/services/restore/plan.h"

enum { STALE_MS = 3600000, SILENCE_MS_MIN = 10000 };

static void note_own(const struct restore *restore, const struct restore_source *own,
                     struct restore_history *history)
{
    history->started = true;
    history->stale |= own->set.newest_ms - restore_plan_begin_ms(&restore->plan) > STALE_MS;

    for (size_t i = 0; i < own->set.writers.count; i++)
        history->registered |= own->set.writers.items[i] == restore->node_id;

    const struct meta_broker *self =
        own->set.metadata ? image_broker(own->set.metadata->image, restore->node_id) : NULL;
    history->awaited |= restored_broker_is_awaited(self);
    history->registered |= self && !restored_broker_is_awaited(self);
    history->took_part |= history->registered;
}

static bool has_stopped(struct restore *restore, const struct checkpoint_set *set)
{
    int64_t silence_ms = restore->now_ms - set->newest_ms;
    return !set->metadata || (silence_ms > set->metadata->stamp.interval_ms && silence_ms > SILENCE_MS_MIN) ||
           restore_addresses_are_shared(restore, set->metadata->image);
}

static void note_source(struct restore *restore, const struct restore_source *source,
                        struct restore_history *history)
{
    int64_t missed_ms = source->set.newest_ms - restore_plan_begin_ms(&restore->plan);

    history->stale |= missed_ms > STALE_MS;
    if (missed_ms <= history->missed_ms)
        return;

    history->missed_ms = missed_ms;
    history->is_outlived = !restore->options.drill && has_stopped(restore, &source->set);
}

static bool read_generation(struct restore *restore, struct restore_source *found,
                            struct restore_history *history)
{
    const struct restore_plan *plan = &restore->plan;
    bool good = restore_source_load(restore, found);
    bool may_be_source = found->generation == plan->source_generation ||
                         restore_source_is_wanted(restore, found->cluster, found->generation);

    /* Without its metadata, nothing shows whether it descends from the plan or from the source. */
    bool is_named = found->generation == plan->generation || found->generation == plan->source_generation;
    if (good && found->set.lacks_key && !is_named && found->set.newest_ms > restore_plan_begin_ms(plan))
        good = restore_source_refuse_key(restore, found);

    if (good && restore_source_continues(found, plan->generation))
        note_own(restore, found, history);
    else if (good && may_be_source && restore_source_continues(found, plan->source_generation))
        note_source(restore, found, history);

    restore_source_free(found);
    return good;
}

bool restore_history_read(struct restore *restore, struct restore_history *history)
{
    source_list all = {0};
    struct tier_place place;
    tier_place_cluster(&place, image_store_cluster_id(restore->plan.metadata.image));

    bool good = restore_source_list(restore, &all);
    for (size_t i = 0; good && i < all.count; i++)
        if (strcmp(all.items[i].cluster, place.cluster) == 0)
            good = read_generation(restore, &all.items[i], history);

    vec_free(&all);
    return good;
}
