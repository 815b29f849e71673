/*
 * past_schemas.c - the schema registry of a restore to a time; see past.h.
 *
 * It is that of the last checkpoint before the time, so a subject that was deleted since returns. A restored
 * record may carry an id that was registered after that checkpoint, so the next one adds its new versions.
 */
#include "broker/base/metadata/registry_topic.h"
#include "broker/services/registry/state.h"
#include "broker/services/restore/past.h"

/* How the keys of a checkpoint begin: see registry/records.h. */
#define VERSION_KEY "{\"keytype\":\"SCHEMA\""
#define HIGHEST_ID_KEY "{\"keytype\":\"NOOP\""

struct schemas_search {
    struct restore_past *past;
    struct uuid topic_id;
};

/* ---- the checkpoints ---- */

static bool is_loaded(const struct loaded_checkpoint *loaded)
{
    return loaded->content.kind == CHECKPOINT_SCHEMAS;
}

/* Has a registry that was current as of this stamp all that was registered before the time? */
static bool is_complete(const struct restore_past *past, const struct checkpoint_stamp *stamp)
{
    return stamp->confirmed_ms - cut_margin(&past->backups.items[0].cut) >= past->at_ms;
}

/* The first complete one is best. Without one, as after a shutdown, the last is. */
static bool is_better_later(const struct restore_past *past, const struct checkpoint_stamp *stamp)
{
    const struct checkpoint_stamp *best = &past->later_schemas.content.stamp;
    if (is_complete(past, best))
        return is_complete(past, stamp) && stamp->written_ms < best->written_ms;
    return is_complete(past, stamp) || stamp->written_ms > best->written_ms;
}

static void take_schemas(void *context, struct loaded_checkpoint *loaded)
{
    const struct schemas_search *search = context;
    struct restore_past *past = search->past;
    const struct checkpoint_stamp *stamp = &loaded->content.stamp;
    if (!uuid_eq(loaded->content.schemas_topic, search->topic_id))
        return;

    bool is_later = stamp->written_ms > past->at_ms;
    if (is_later ? !is_better_later(past, stamp)
                 : stamp->confirmed_ms < past->schemas.content.stamp.confirmed_ms)
        return;

    struct loaded_checkpoint *kept = is_later ? &past->later_schemas : &past->schemas;
    loaded_checkpoint_free(kept);
    *kept = *loaded;
    *loaded = (struct loaded_checkpoint){0};
}

static bool was_current_at_time(const struct restore_past *past)
{
    const struct checkpoint_set *set = &past->loaded.set;

    for (size_t i = 0; is_loaded(&past->schemas) && i < set->checkpoints.count; i++) {
        const struct tier_checkpoint *renewal = &set->checkpoints.items[i].content;
        if (renewal->kind == CHECKPOINT_RENEWAL &&
            renewal->renews[CHECKPOINT_SCHEMAS] == past->schemas.name.id &&
            is_complete(past, &renewal->stamp))
            return true;
    }
    return false;
}

static bool check_schemas(struct restore_past *past, struct uuid topic_id)
{
    char at[TIME_TEXT];
    if (was_current_at_time(past)) {
        loaded_checkpoint_free(&past->later_schemas);
        return true;
    }

    if (is_complete(past, &past->later_schemas.content.stamp))
        return true;

    /* After a shutdown, only the last checkpoint of a broker in sync is certain to have all ids. */
    past->final_schemas =
        restore_schemas_find_final(&past->loaded.set, &past->backups.items[0].cut, topic_id);
    if (past->final_schemas)
        return true;

    findings_refuse(past->restore->findings,
                    RESTORE_MISSING
                    "no checkpoint has all schemas that were registered by %s, so records could "
                    "name unknown ids. Choose an earlier time",
                    restore_time_print(past->at_ms, at));
    return false;
}

bool past_schemas_find(struct restore_past *past)
{
    struct restore *restore = past->restore;
    const struct image *image = past->metadata.image;
    const struct topic *topic = image_topic(image, STR(REGISTRY_TOPIC));
    char prefix[STORE_KEY_MAX];
    struct buf why = {0};
    if (!topic || image_is_uploaded(image, topic) || !topic_is_registry_managed(image, STR(REGISTRY_TOPIC)))
        return true;

    struct schemas_search search = {past, topic->id};
    checkpoint_prefix(past->loaded.cluster, past->loaded.generation, prefix);
    enum err err = checkpoint_each_schemas(restore->store, prefix,
                                           (struct schemas_visitor){take_schemas, &search}, &why);

    bool good = err ? restore_store_failed(restore, err, &why) : check_schemas(past, topic->id);
    buf_free(&why);
    return good;
}

/* ---- the registry ---- */

struct registry_loading {
    struct registry_state *state;
    struct map keys; /* Of the records that were applied. */
    int64_t offset;
    int64_t unreadable;
};

static bool has_key_type(const struct registry_record *record, struct str start)
{
    return record->key.size >= start.size && str_eq((struct str){record->key.data, start.size}, start);
}

static void apply(struct registry_loading *self, const struct registry_record *record)
{
    struct buf why = {0};

    self->unreadable += !registry_state_apply(self->state, self->offset++, record, &why);
    map_put_str(&self->keys, record->key, self);
    buf_free(&why);
}

static void add_all(struct registry_loading *self, struct cursor in)
{
    struct registry_record record;
    while (checkpoint_next_schema_record(&in, &record.key, &record.value))
        apply(self, &record);
}

/* Returns their number. */
static int64_t add_new_versions(struct registry_loading *self, struct cursor in)
{
    int64_t first = self->offset;
    struct registry_record record;

    while (checkpoint_next_schema_record(&in, &record.key, &record.value))
        if (!map_get_str(&self->keys, record.key) && has_key_type(&record, STR(VERSION_KEY)))
            apply(self, &record);
    return self->offset - first;
}

static void add_highest_ids(struct registry_loading *self, struct cursor in)
{
    struct registry_record record;

    while (checkpoint_next_schema_record(&in, &record.key, &record.value))
        if (has_key_type(&record, STR(HIGHEST_ID_KEY)))
            apply(self, &record);
}

void past_schemas_load(const struct restore_past *past, struct registry_state *state,
                       struct findings *findings)
{
    const struct checkpoint_set *set = &past->loaded.set;
    const struct tier_checkpoint *later = &past->later_schemas.content;
    struct registry_loading self = {.state = state};
    char time[TIME_TEXT];

    add_all(&self, is_loaded(&past->schemas) ? past->schemas.content.schemas : later->schemas);
    int64_t added = add_new_versions(&self, later->schemas);
    if (past->final_schemas)
        added += add_new_versions(&self, past->final_schemas->schemas);
    for (size_t i = 0; i < set->checkpoints.count; i++)
        if (is_loaded(&set->checkpoints.items[i]))
            add_highest_ids(&self, set->checkpoints.items[i].content.schemas);

    findings_differ(findings,
                    "the schema registry has %lld versions. New schema ids continue above all later ones",
                    (long long)registry_state_counts(state).versions);
    restore_time_print((past->final_schemas ? past->final_schemas : later)->stamp.written_ms, time);
    if (added)
        findings_differ(findings, "%lld of them may be later than the time, and were registered by %s",
                        (long long)added, time);
    if (!is_loaded(&past->schemas) && is_loaded(&past->later_schemas))
        findings_differ(findings, "no earlier checkpoint has the schema registry, so it is that of %s", time);
    if (self.unreadable)
        findings_differ(findings, RESTORE_MISSING "%lld records of the schema registry cannot be read",
                        (long long)self.unreadable);

    map_free(&self.keys);
}
