/* past.c - the window, and the metadata checkpoints around the time; see past.h. */
#include "broker/services/restore/past.h"

#include "common/minmax.h"

#include <stdlib.h>

/* Kept checkpoints are a 64th of the window apart, and a broker may have missed some rounds. */
enum { GAP_INTERVALS_MAX = 2, GAPS_IN_WINDOW_MIN = 16 };

struct metadata_search {
    int64_t at_ms;
    int64_t first_ms; /* Of the oldest checkpoint with a backup; INT64_MAX: none has one. */
    struct tier_checkpoint before;
    VEC(struct tier_checkpoint) after;
    int64_t complete_offset; /* Metadata that ends here has all changes from before the time. */
};

/* ---- the checkpoints ---- */

static void drop_needless(struct metadata_search *self)
{
    for (size_t i = self->after.count; i-- > 0;) {
        int64_t offset = self->after.items[i].stamp.metadata_offset;
        if (offset > self->before.stamp.metadata_offset && offset <= self->complete_offset)
            continue;

        checkpoint_free(&self->after.items[i]);
        vec_remove(&self->after, i);
    }
}

static bool take_metadata(void *context, struct tier_checkpoint *metadata)
{
    struct metadata_search *self = context;
    const struct checkpoint_stamp stamp = metadata->stamp;
    if (image_backup_since_ms(metadata->image) && stamp.written_ms < self->first_ms)
        self->first_ms = stamp.written_ms;
    if (stamp.confirmed_ms - cut_margin_ms(stamp.interval_ms) > self->at_ms &&
        stamp.metadata_offset < self->complete_offset)
        self->complete_offset = stamp.metadata_offset;

    if (stamp.written_ms > self->at_ms) {
        vec_push(&self->after, *metadata);
        *metadata = (struct tier_checkpoint){0};
    } else if (stamp.metadata_offset > self->before.stamp.metadata_offset) {
        checkpoint_free(&self->before);
        self->before = *metadata;
        *metadata = (struct tier_checkpoint){0};
    }

    drop_needless(self);
    return true;
}

static bool search_metadata(const struct restore_past *past, struct metadata_search *search)
{
    struct restore *restore = past->restore;
    char prefix[STORE_KEY_MAX];
    struct buf why = {0};
    checkpoint_prefix(past->loaded.cluster, past->loaded.generation, prefix);

    enum err err = checkpoint_each_metadata(restore->store, prefix, restore->config,
                                            (struct metadata_visitor){take_metadata, search}, &why);
    bool good = !err || restore_store_failed(restore, err, &why);
    buf_free(&why);
    return good;
}

static int compare_newest_first(const void *a, const void *b)
{
    const struct tier_checkpoint *first = a;
    const struct tier_checkpoint *second = b;
    return (first->stamp.metadata_offset < second->stamp.metadata_offset) -
           (first->stamp.metadata_offset > second->stamp.metadata_offset);
}

/* It takes `earlier`, and leaves an empty one. NULL stands for the newest metadata. */
static void add_backup_take(struct restore_past *past, struct tier_checkpoint *earlier)
{
    const struct tier_checkpoint *metadata = earlier ? earlier : past->loaded.set.metadata;
    struct topic_backup *backup = vec_add(&past->backups);
    *backup = (struct topic_backup){.restore = past->restore,
                                    .source = &past->loaded,
                                    .at_ms = past->at_ms,
                                    .end_offset = INT64_MAX,
                                    .cut = {.set = &past->loaded.set,
                                            .settings = {past->restore->config, metadata->image, -1},
                                            .stamp = metadata->stamp,
                                            .ignored = &past->restore->options.ignored_topics}};
    cut_choose_time(&backup->cut);

    if (earlier) {
        backup->earlier = *earlier;
        *earlier = (struct tier_checkpoint){0};
    }
}

/* ---- the window ---- */

static const char *advise_on_end(struct restore *restore, const struct cut *newest)
{
    if (!newest->slowest || newest->is_shut_down)
        return "It ends where the uploads are complete";

    return arena_printf(&restore->arena, "It ends where the uploads of %s-%d are complete",
                        newest->slowest->name, newest->slowest_index)
        .data;
}

/* The window is named in whole seconds, so each of its ends can be given to --at. */
static bool check_window(const struct restore_past *past, const struct metadata_search *search)
{
    struct restore *restore = past->restore;
    const struct topic_backup *newest = &past->backups.items[0];
    int64_t delay_start_ms = topic_backup_window_start_ms(newest);
    int64_t start_ms = max_of(search->first_ms, delay_start_ms);
    int64_t end_ms = newest->cut.cut_ms;
    char at[TIME_TEXT], start[TIME_TEXT], end[TIME_TEXT];

    bool is_inside = past->at_ms >= start_ms && past->at_ms <= end_ms;
    if (is_inside && search->before.image && image_backup_since_ms(search->before.image))
        return true;

    restore_time_print(past->at_ms, at);
    if (is_inside || search->first_ms == INT64_MAX)
        findings_refuse(restore->findings,
                        "--at needs a backup, and the cluster had none at %s (" BACKUP_ENABLE
                        "). Without --at the command restores the latest state",
                        at);
    else if (end_ms < start_ms)
        findings_refuse(restore->findings,
                        "the window is empty: it begins at %s, by remote.backup.delete.delay.ms. %s, which "
                        "is at %s. Without --at the command restores the latest state",
                        restore_time_print(start_ms + 999, start), advise_on_end(restore, &newest->cut),
                        restore_time_print(end_ms, end));
    else
        findings_refuse(restore->findings, "%s is outside the window, which is from %s to %s. %s", at,
                        restore_time_print(start_ms + 999, start), restore_time_print(end_ms, end),
                        past->at_ms < start_ms ? "Its length is at most remote.backup.delete.delay.ms"
                                               : advise_on_end(restore, &newest->cut));
    return false;
}

/* A broker that has left the cluster keeps its last metadata, which must not pass for that of the time. */
static bool check_age(const struct restore_past *past, const struct checkpoint_stamp *before)
{
    const struct checkpoint_set *set = &past->loaded.set;
    int64_t window_ms = set->newest_ms - topic_backup_window_start_ms(&past->backups.items[0]);
    int64_t gap_ms = GAP_INTERVALS_MAX * before->interval_ms + window_ms / GAPS_IN_WINDOW_MIN;
    char at[TIME_TEXT], time[TIME_TEXT];

    for (size_t i = 0; i < set->checkpoints.count; i++) {
        const struct checkpoint_stamp *stamp = &set->checkpoints.items[i].content.stamp;
        bool is_earlier = stamp->confirmed_ms <= past->at_ms && stamp->written_ms <= past->at_ms;
        if (!is_earlier || stamp->metadata_offset <= before->metadata_offset ||
            stamp->written_ms - before->written_ms <= gap_ms)
            continue;

        struct str text =
            arena_printf(&past->restore->arena,
                         RESTORE_MISSING "the metadata checkpoints between %s and %s are absent, damaged or "
                                         "encrypted with another key",
                         restore_time_print(before->written_ms, time), restore_time_print(past->at_ms, at));
        return restore_accept_gap(past->restore, text);
    }
    return true;
}

/* ---- the whole ---- */

static bool load_backups(struct restore_past *past)
{
    struct metadata_search search = {
        .at_ms = past->at_ms, .first_ms = INT64_MAX, .complete_offset = INT64_MAX};
    add_backup_take(past, NULL);

    bool good = search_metadata(past, &search) && check_window(past, &search) &&
                check_age(past, &search.before.stamp);
    if (search.after.count)
        qsort(search.after.items, search.after.count, sizeof *search.after.items, compare_newest_first);
    for (size_t i = 0; good && i < search.after.count; i++)
        add_backup_take(past, &search.after.items[i]);
    if (good)
        add_backup_take(past, &search.before);

    for (size_t i = 0; i < search.after.count; i++)
        checkpoint_free(&search.after.items[i]);
    vec_free(&search.after);
    checkpoint_free(&search.before);
    return good;
}

bool past_find(struct restore *restore, struct restore_source *source)
{
    verify(restore->options.time.is_set);
    verify(!source->past);

    struct restore_past *past = mem_zalloc(sizeof *past);
    *past = (struct restore_past){.restore = restore,
                                  .at_ms = restore->options.time.at_ms,
                                  .notes = &source->findings,
                                  .loaded = *source};
    source->past = past;

    if (!load_backups(past))
        return false;

    past_image_make(past);
    if (!past_access_choose(past) || !past_schemas_find(past))
        return false;

    source->set.metadata = &past->metadata;
    return true;
}

void past_free(struct restore_past *past)
{
    if (!past)
        return;

    for (size_t i = 0; i < past->backups.count; i++)
        topic_backup_free(&past->backups.items[i]);
    vec_free(&past->backups);

    checkpoint_free(&past->metadata);
    loaded_checkpoint_free(&past->schemas);
    loaded_checkpoint_free(&past->later_schemas);
    mem_free(past);
}
