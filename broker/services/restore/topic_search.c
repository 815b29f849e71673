/* topic_search.c - finds a topic among the kept checkpoints; see topic_backup.h. */
#include "broker/services/restore/topic_backup.h"

#include "broker/base/metadata/deleted_topics.h"

struct namesake {
    struct uuid id;
    int64_t seen_ms; /* The time of the last checkpoint that has it. */
};

struct search {
    struct topic_backup *backup;
    struct map unnamed; /* Topic id -> struct namesake, of those that only earlier checkpoints have. */
    VEC(struct namesake) found;

    bool goes_by_time;     /* Only the next count, whatever they are called now. */
    topic_id_list holders; /* Those that had the name at the time. */
};

static const struct tier_checkpoint *newest_metadata(const struct topic_backup *backup)
{
    return backup->source->set.metadata;
}

int64_t topic_backup_window_start_ms(const struct topic_backup *backup)
{
    const struct settings settings = {backup->restore->config, newest_metadata(backup)->image, -1};
    int64_t newest_ms = backup->source->set.newest_ms, delay_ms = backup_delete_delay_ms(&settings);
    return delay_ms < newest_ms ? newest_ms - delay_ms : 0;
}

/* A deleted topic that can still be undeleted goes by the name that it had. */
static bool has_wanted_name(const struct search *self, const struct image *image, const struct topic *topic)
{
    bool has_name = self->goes_by_time ? uuid_is_among(topic->id, self->holders.items, self->holders.count)
                                       : str_is(topic_public_name(image, topic), self->backup->name);
    return has_name && image_is_uploaded(image, topic);
}

static bool is_wanted(const struct topic_backup *backup, struct uuid id)
{
    return !backup->id || uuid_eq(*backup->id, id);
}

/* ---- topics that the newest metadata lacks ---- */

static void note_unnamed(struct search *self, const struct tier_checkpoint *state)
{
    const struct image *newest = newest_metadata(self->backup)->image;

    for (size_t i = 0; i < state->topics.count; i++) {
        struct uuid id = state->topics.items[i].id;
        const struct topic *topic = image_topic_by_id(newest, id);
        if (topic && image_is_uploaded(newest, topic))
            continue;

        struct namesake *unnamed = map_get(&self->unnamed, &id, sizeof id);
        if (!unnamed) {
            unnamed = arena_zalloc(&self->backup->restore->arena, sizeof *unnamed);
            unnamed->id = id;
            map_put(&self->unnamed, &id, sizeof id, unnamed);
        }
        if (state->stamp.confirmed_ms > unnamed->seen_ms)
            unnamed->seen_ms = state->stamp.confirmed_ms;
    }
}

static void list_unnamed(struct search *self)
{
    const struct checkpoint_set *set = &self->backup->source->set;

    /* A topic's objects stay for the delay after its deletion, which may follow its last state by a round. */
    int64_t oldest_ms = topic_backup_window_start_ms(self->backup) - set->metadata->stamp.interval_ms;
    for (size_t i = 0; i < set->checkpoints.count; i++)
        if (set->checkpoints.items[i].content.stamp.confirmed_ms >= oldest_ms)
            note_unnamed(self, &set->checkpoints.items[i].content);
}

static bool take_metadata(void *context, struct tier_checkpoint *metadata)
{
    struct search *self = context;
    struct topic_backup *backup = self->backup;
    const struct topic *topic, *wanted = NULL;

    for (size_t at = 0; map_next(&metadata->image->topics, &at, &topic);) {
        const struct namesake *unnamed = map_get(&self->unnamed, &topic->id, sizeof topic->id);
        if (unnamed && has_wanted_name(self, metadata->image, topic)) {
            vec_push(&self->found, *unnamed);
            wanted = is_wanted(backup, topic->id) ? topic : wanted;
        }
        if (image_is_uploaded(metadata->image, topic))
            map_remove(&self->unnamed, &topic->id, sizeof topic->id);
    }

    if (wanted && !backup->topic) {
        backup->earlier = *metadata;
        backup->topic = wanted;
        *metadata = (struct tier_checkpoint){0};
    }
    return self->unnamed.count > 0;
}

static bool search_earlier_metadata(struct search *self)
{
    struct restore *restore = self->backup->restore;
    const struct restore_source *source = self->backup->source;
    char prefix[STORE_KEY_MAX];
    struct buf why = {0};

    list_unnamed(self);
    if (!self->unnamed.count)
        return true;

    checkpoint_prefix(source->cluster, source->generation, prefix);
    enum err err = checkpoint_each_metadata(restore->store, prefix, restore->config,
                                            (struct metadata_visitor){take_metadata, self}, &why);
    bool good = !err || restore_store_failed(restore, err, &why);
    buf_free(&why);
    return good;
}

/* ---- a topic that was tiered at the time, and is not any more ---- */

struct tiered_search {
    const struct topic_backup *backup;
    struct tier_checkpoint last_tiered;
    int64_t local_offset; /* Of the last metadata before the time in which it is not tiered. */
};

static bool has_tiered_state(const struct topic_backup *backup)
{
    const struct checkpoint_set *set = &backup->source->set;
    for (size_t c = 0; c < set->checkpoints.count; c++) {
        const struct tier_checkpoint *state = &set->checkpoints.items[c].content;
        for (size_t i = 0; i < state->partitions.count; i++)
            if (uuid_eq(state->partitions.items[i].topic_id, backup->topic->id))
                return true;
    }
    return false;
}

static bool take_tiered(void *context, struct tier_checkpoint *metadata)
{
    struct tiered_search *self = context;
    const struct topic *topic = image_topic_by_id(metadata->image, self->backup->topic->id);
    int64_t offset = metadata->stamp.metadata_offset;
    if (!topic)
        return true;

    if (!image_is_tiered(metadata->image, str_of(topic->name))) {
        if (metadata->stamp.written_ms <= self->backup->at_ms && offset > self->local_offset)
            self->local_offset = offset;
    } else if (offset > self->last_tiered.stamp.metadata_offset) {
        checkpoint_free(&self->last_tiered);
        self->last_tiered = *metadata;
        *metadata = (struct tier_checkpoint){0};
    }
    return true;
}

/* Its segments are then known only to the earlier metadata. */
static bool search_tiered_metadata(struct topic_backup *backup)
{
    struct restore *restore = backup->restore;
    if (backup->at_ms == INT64_MAX || backup->earlier.image ||
        image_is_tiered(newest_metadata(backup)->image, str_of(backup->topic->name)) ||
        !has_tiered_state(backup))
        return true;

    struct tiered_search search = {.backup = backup};
    char prefix[STORE_KEY_MAX];
    struct buf why = {0};
    checkpoint_prefix(backup->source->cluster, backup->source->generation, prefix);
    enum err err = checkpoint_each_metadata(restore->store, prefix, restore->config,
                                            (struct metadata_visitor){take_tiered, &search}, &why);
    bool good = !err || restore_store_failed(restore, err, &why);

    if (search.last_tiered.stamp.metadata_offset > search.local_offset) {
        backup->earlier = search.last_tiered;
        backup->topic = image_topic_by_id(backup->earlier.image, backup->topic->id);
    } else {
        checkpoint_free(&search.last_tiered);
    }
    buf_free(&why);
    return good;
}

/* ---- the choice ---- */

/* Any other time is rejected later, with the window in the message. */
static bool is_in_window(const struct topic_backup *backup)
{
    return backup->at_ms != INT64_MAX && backup->at_ms >= topic_backup_window_start_ms(backup);
}

static void refuse_choice(const struct search *self)
{
    const struct topic_backup *backup = self->backup;
    const struct image *newest = newest_metadata(backup)->image;
    struct findings *findings = backup->restore->findings;
    bool has_time = is_in_window(backup);
    char id[UUID_TEXT], time[TIME_TEXT];

    if (self->found.count && backup->id)
        findings_refuse(findings,
                        "no topic %s in the store has the id %s. Choose one of these:", backup->name,
                        uuid_print(*backup->id, id));
    else if (self->found.count && has_time && !self->holders.count)
        findings_refuse(findings,
                        "no topic was called %s at %s. These had the name at another time:", backup->name,
                        restore_time_print(backup->at_ms, time));
    else if (self->goes_by_time && !self->found.count)
        findings_refuse(findings, "the store has no backup of the topic that was called %s at %s",
                        backup->name, restore_time_print(backup->at_ms, time));
    else if (self->found.count)
        findings_refuse(findings,
                        "the store has several topics that were called %s. Choose one:", backup->name);
    else if (image_topic(newest, str_of(backup->name)))
        findings_refuse(findings, "topic %s is neither backed up nor tiered; see cairn backup status",
                        backup->name);
    else
        findings_refuse(findings, "no checkpoint since %s has a backup of a topic %s. Check the name",
                        restore_time_print(topic_backup_window_start_ms(backup), time), backup->name);

    for (size_t i = 0; i < self->found.count; i++) {
        const struct namesake *namesake = &self->found.items[i];
        findings_refuse(findings, "  --id %s: %s, last in a checkpoint at %s", uuid_print(namesake->id, id),
                        image_visible_topic(newest, namesake->id) ? "exists" : "deleted",
                        restore_time_print(namesake->seen_ms, time));
    }
    if (self->unnamed.count)
        findings_refuse(findings,
                        "the names of %zu more topics are in no metadata checkpoint that can be read",
                        self->unnamed.count);
}

bool topic_backup_find(struct topic_backup *backup)
{
    struct search self = {.backup = backup};
    const struct image *newest = newest_metadata(backup)->image;
    const struct topic *topic;

    bool good = !is_in_window(backup) || topic_names_find(backup, &self.holders);
    self.goes_by_time = backup->id ? uuid_is_among(*backup->id, self.holders.items, self.holders.count)
                                   : self.holders.count > 0;

    for (size_t at = 0; map_next(&newest->topics, &at, &topic);) {
        if (!has_wanted_name(&self, newest, topic))
            continue;

        vec_push(&self.found, ((struct namesake){topic->id, backup->source->set.newest_ms}));
        if (is_wanted(backup, topic->id))
            backup->topic = topic;
    }

    good = good && ((backup->topic && backup->id) || search_earlier_metadata(&self));
    bool is_unique = (is_in_window(backup) ? self.holders.count : self.found.count) == 1;
    if (good && (!backup->topic || (!backup->id && !is_unique))) {
        refuse_choice(&self);
        good = false;
    }
    map_free(&self.unnamed);
    vec_free(&self.found);
    vec_free(&self.holders);
    if (!good || !search_tiered_metadata(backup))
        return false;

    const struct tier_checkpoint *metadata =
        backup->earlier.image ? &backup->earlier : newest_metadata(backup);
    backup->cut = (struct cut){.set = &backup->source->set,
                               .settings = {backup->restore->config, metadata->image, -1},
                               .stamp = metadata->stamp};
    cut_choose_time(&backup->cut);
    return true;
}

void topic_backup_free(struct topic_backup *backup)
{
    if (backup->cut.set)
        cut_free(&backup->cut);
    checkpoint_free(&backup->earlier);
}
