/*
 * topic_names.c - which topic had a name at a time; see topic_backup.h.
 *
 * A topic gets its name when it is created or undeleted, and only a deletion has its time in the metadata. So
 * the checkpoints before and after the time both name a candidate, and a deletion may rule one out.
 */
#include "broker/services/restore/topic_backup.h"

#include "broker/base/metadata/deleted_topics.h"

struct neighbors {
    int64_t at_ms;
    struct tier_checkpoint before, after; /* An image is NULL if there is no such checkpoint. */
};

static bool take_metadata(void *context, struct tier_checkpoint *metadata)
{
    struct neighbors *self = context;
    bool is_before = metadata->stamp.written_ms <= self->at_ms;
    struct tier_checkpoint *known = is_before ? &self->before : &self->after;
    int64_t lead = metadata->stamp.metadata_offset - known->stamp.metadata_offset;

    if (!known->image || (is_before ? lead > 0 : lead < 0)) {
        checkpoint_free(known);
        *known = *metadata;
        *metadata = (struct tier_checkpoint){0};
    }
    return true;
}

/* Has a broker confirmed since the time that the metadata was still that of the earlier checkpoint? */
static bool was_unchanged(const struct topic_backup *backup, const struct tier_checkpoint *before)
{
    const struct checkpoint_set *set = &backup->source->set;

    for (size_t i = 0; before->image && i < set->checkpoints.count; i++) {
        const struct checkpoint_stamp *stamp = &set->checkpoints.items[i].content.stamp;
        if (stamp->confirmed_ms >= backup->at_ms && stamp->metadata_offset == before->stamp.metadata_offset)
            return true;
    }
    return false;
}

static bool was_deleted(const struct image *image, struct uuid id, int64_t at_ms)
{
    const struct topic *topic = image ? image_topic_by_id(image, id) : NULL;
    return topic && topic->is_deleted && image_deleted_topic(image, topic).time_ms <= at_ms;
}

/* Adds the image's topics of that name which were deleted at the time, or those which were not. */
static void add_named(const struct topic_backup *backup, const struct image *image,
                      const struct image *latest, bool wants_deleted, topic_id_list *ids)
{
    const struct topic *topic;

    for (size_t at = 0; image && map_next(&image->topics, &at, &topic);) {
        bool is_deleted =
            was_deleted(image, topic->id, backup->at_ms) || was_deleted(latest, topic->id, backup->at_ms);
        bool is_new = str_is(topic_public_name(image, topic), backup->name) && is_deleted == wants_deleted;

        for (size_t i = 0; is_new && i < ids->count; i++)
            is_new = !uuid_eq(ids->items[i], topic->id);
        if (is_new)
            vec_push(ids, topic->id);
    }
}

static bool has_topic(const struct image *image, struct uuid id)
{
    return image && image_topic_by_id(image, id);
}

static void choose(const struct topic_backup *backup, const struct neighbors *self, topic_id_list *ids)
{
    const struct image *before = self->before.image;
    const struct image *after = was_unchanged(backup, &self->before) ? NULL : self->after.image;
    add_named(backup, before, after, false, ids);

    /* If it was deleted only after the time, no other topic can have had the name. */
    const struct topic *later = ids->count && after ? image_topic_by_id(after, ids->items[0]) : NULL;
    if (later && later->is_deleted && str_is(topic_public_name(after, later), backup->name))
        return;

    add_named(backup, after, after, false, ids);
    if (!ids->count)
        add_named(backup, after ? after : before, after, true, ids);
    if (!ids->count)
        add_named(backup, before, after, true, ids);

    /* One that was created only later is read as empty, so that every time of the window can be read. */
    const struct topic *present = image_topic(backup->source->set.metadata->image, str_of(backup->name));
    if (!ids->count && present && !has_topic(before, present->id) && !has_topic(after, present->id))
        vec_push(ids, present->id);
}

bool topic_names_find(const struct topic_backup *backup, topic_id_list *ids)
{
    struct restore *restore = backup->restore;
    struct neighbors self = {.at_ms = backup->at_ms};
    char prefix[STORE_KEY_MAX];
    struct buf why = {0};

    checkpoint_prefix(backup->source->cluster, backup->source->generation, prefix);
    enum err err = checkpoint_each_metadata(restore->store, prefix, restore->config,
                                            (struct metadata_visitor){take_metadata, &self}, &why);
    bool good = !err || restore_store_failed(restore, err, &why);
    if (good)
        choose(backup, &self, ids);

    checkpoint_free(&self.before);
    checkpoint_free(&self.after);
    buf_free(&why);
    return good;
}
