/*
 * expiry.c - the restored records that retention is about to delete; see plan.h.
 *
 * Each node looks for itself, as its own file has the defaults of the topics' configs.
 */
#include "broker/base/metadata/drill.h"
#include "broker/services/restore/plan.h"
#include "common/minmax.h"
#include "common/timers.h"

enum { SOON_MS = 3600000 };

struct looking {
    struct restore *restore;
    struct settings settings;
    struct map warned; /* By "TOPIC:KEY". */
    struct map sizes;  /* "TOPIC-N" -> int64_t, its bytes so far. */
};

static struct str name_config(struct looking *self, const struct topic *topic, const char *key)
{
    return arena_printf(&self->restore->arena, "%s:%s", topic->name, key);
}

static void warn(struct looking *self, const struct topic *topic, const char *key, const char *what)
{
    struct str config = name_config(self, topic, key);
    if (map_put_str(&self->warned, config, self))
        return;

    restore_warn(
        self->restore,
        arena_printf(
            &self->restore->arena,
            "topic %s has %s, and retention may delete them once the cluster runs (%s=%lld). To keep "
            "them, restore again before any node starts, with --new --topic-config %s=-1",
            topic->name, what, key, (long long)topic_setting_int(&self->settings, str_of(topic->name), key),
            config.data));
}

/* A segment that cannot be read may be of any age. */
static bool has_older(const struct looking *self, const struct checkpoint_partition *run, int64_t before_ms)
{
    struct tier_place place = {.topic_id = run->topic_id, .index = run->index};
    const struct tier_state *list = &run->state;
    struct remote_segment oldest = list->head;
    struct tier_access access;
    enum err err = OK;

    tier_place_cluster(&place, image_store_cluster_id(self->settings.image));
    tier_access_init(&access, self->restore->store, &place, list);
    if (tier_age_ms(&oldest) >= before_ms && tier_segment_count(list) > 1)
        err = tier_find_offset(&access.walk, max_of(list->start, list->first_base), &oldest);
    tier_access_free(&access);
    return err || tier_age_ms(&oldest) < before_ms;
}

static int64_t add_size(struct looking *self, const struct topic *topic,
                        const struct checkpoint_partition *run)
{
    struct str name = arena_printf(&self->restore->arena, "%s-%d", topic->name, run->index);
    int64_t *size = map_get_str(&self->sizes, name);
    if (!size) {
        size = arena_zalloc(&self->restore->arena, sizeof *size);
        map_put_str(&self->sizes, name, size);
    }

    *size += tier_size(&run->state);
    return *size;
}

static void look_at_run(struct looking *self, const struct checkpoint_partition *run)
{
    const struct topic *topic = image_topic_by_id(self->settings.image, run->topic_id);
    bool has_records = tier_segment_count(&run->state) > 0 && run->state.start < run->state.head.end;
    if (!topic || topic->is_deleted || !has_records ||
        !topic_setting_has(&self->settings, str_of(topic->name), "cleanup.policy", "delete"))
        return;

    int64_t bytes = topic_setting_int(&self->settings, str_of(topic->name), "retention.bytes");
    if (bytes >= 0 && add_size(self, topic, run) > bytes)
        warn(self, topic, "retention.bytes", "records beyond its size limit");

    int64_t ms = topic_setting_int(&self->settings, str_of(topic->name), "retention.ms");
    if (ms >= 0 && !map_get_str(&self->warned, name_config(self, topic, "retention.ms")) &&
        has_older(self, run, self->restore->now_ms + SOON_MS - span_of(ms)))
        warn(self, topic, "retention.ms", "records that have expired or expire within an hour");
}

void restore_warn_of_expiry(struct restore *restore)
{
    const struct restore_plan *plan = &restore->plan;
    const struct image *image = plan->metadata.image;
    struct looking self = {.restore = restore, .settings = {restore->config, image, restore->node_id}};
    const struct topic *topic;

    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++)
            look_at_run(&self, &(struct checkpoint_partition){
                                   topic->id, i, 0, image_tier_state(image, str_of(topic->name), i)});
    for (size_t i = 0; i < plan->locals.partitions.count; i++)
        look_at_run(&self, &plan->locals.partitions.items[i]);

    map_free(&self.warned);
    map_free(&self.sizes);
}
