/* cut.c - the time of the cut, by the checkpoints alone; see cut.h. */
#include "broker/services/restore/cut.h"

#include "broker/base/metadata/cut_topics.h"
#include "broker/base/metadata/deleted_topics.h"
#include "broker/base/metadata/remote_deletions.h"
#include "common/bugs.h"
#include "common/minmax.h"

#include <stdlib.h>

enum { MARGINS_IN_INTERVAL = 8, MARGIN_MS_MAX = 10000, INTERVALS_EXPECTED = 2, HOLD_MS_MAX = 86400000 };

bool image_is_uploaded(const struct image *image, const struct topic *topic)
{
    return image_is_tiered(image, str_of(topic->name)) || image_is_backed_up(image, str_of(topic->name));
}

struct cut_partition *cut_partition_of(const struct cut *cut, struct uuid topic_id, int32_t index)
{
    struct cut_partition *all = map_get(&cut->topics, &topic_id, sizeof topic_id);
    return all && topic_partition(image_topic_by_id(cut->settings.image, topic_id), index) ? &all[index]
                                                                                           : NULL;
}

struct tier_place cut_place(const struct cut *cut, const struct topic *topic, int32_t index)
{
    struct tier_place place = {.topic_id = topic->id, .index = index};
    tier_place_cluster(&place, cut->settings.image->cluster_id);
    return place;
}

int64_t cut_margin_ms(int64_t interval_ms)
{
    int64_t ms = interval_ms / MARGINS_IN_INTERVAL;
    return min_of(ms, MARGIN_MS_MAX);
}

/* A single broker has a single clock. The restore point keeps the margin, as another broker may yet join. */
int64_t cut_margin(const struct cut *cut)
{
    bool has_one_clock =
        cut->set->metadata && cut->settings.image->brokers.count == 1 && cut->set->writers.count == 1;
    return has_one_clock ? 0 : cut_margin_ms(cut->stamp.interval_ms);
}

bool cut_base_fits(const struct cut *cut, const struct backup_base *base, int64_t cut_ms)
{
    return !base->taken_ms || base->taken_ms + cut_margin(cut) < cut_ms || has_bug(BUG_BASE_TOO_NEW);
}

static void raise_to(int64_t *number, int64_t least)
{
    *number = max_of(least, *number);
}

/* ---- what the checkpoints say ---- */

static void take_topic(struct cut *cut, const struct topic *topic)
{
    const struct image *image = cut->settings.image;
    struct cut_partition *all = arena_zalloc(&cut->arena, (size_t)topic->partition_count * sizeof *all);
    bool is_backup = !image_is_tiered(image, str_of(topic->name));

    for (int32_t i = 0; i < topic->partition_count; i++) {
        all[i] = (struct cut_partition){.is_backup = is_backup,
                                        .state = image_tier_state(image, str_of(topic->name), i),
                                        .metadata_offset = image->next_offset,
                                        .lost_offset = -1};
        if (!is_backup)
            continue;

        struct backup_state *state = arena_alloc(&cut->arena, sizeof *state);
        *state = image_backup_state(image, str_of(topic->name), i);
        vec_push(&all[i].entries, ((struct backup_entry){0, image->next_offset, state}));
    }

    cut->partition_count += topic->partition_count;
    map_put(&cut->topics, &topic->id, sizeof topic->id, all);
}

static void take_partitions(struct cut *cut, const struct tier_checkpoint *checkpoint)
{
    int64_t metadata_offset = checkpoint->stamp.metadata_offset;
    for (size_t i = 0; i < checkpoint->partitions.count; i++) {
        const struct checkpoint_partition *entry = &checkpoint->partitions.items[i];
        struct cut_partition *known = cut_partition_of(cut, entry->topic_id, entry->index);
        if (!known || known->is_backup)
            continue;

        raise_to(&known->covered_ms, checkpoint_covered_ms(checkpoint, entry->covered_ms));
        if (metadata_offset > known->metadata_offset) {
            known->state = entry->state;
            known->metadata_offset = metadata_offset;
        }
    }
}

static void take_backups(struct cut *cut, const struct tier_checkpoint *checkpoint)
{
    for (size_t i = 0; i < checkpoint->backups.count; i++) {
        const struct checkpoint_backup *entry = &checkpoint->backups.items[i];
        struct cut_partition *known = cut_partition_of(cut, entry->topic_id, entry->index);
        if (!known || !known->is_backup)
            continue;

        int64_t covered_ms = checkpoint_covered_ms(checkpoint, entry->covered_ms);
        raise_to(&known->covered_ms, covered_ms);
        vec_push(&known->entries,
                 ((struct backup_entry){covered_ms, checkpoint->stamp.metadata_offset, &entry->state}));
    }
}

/*
 * Notes which partitions were not uploaded yet. Only recent checkpoints count, as those of a removed broker
 * stay forever. Returns whether the metadata has all partitions that this checkpoint knows.
 */
static bool take_topics(struct cut *cut, const struct tier_checkpoint *checkpoint)
{
    const struct image *image = cut->settings.image;
    struct map counts = {0};
    const struct topic *topic;
    bool is_complete = true;
    for (size_t i = 0; i < checkpoint->topics.count; i++) {
        struct checkpoint_topic *listed = &checkpoint->topics.items[i];
        map_put(&counts, &listed->id, sizeof listed->id, listed);
        is_complete &= cut_partition_of(cut, listed->id, listed->partition_count - 1) != NULL;
    }

    bool is_older = checkpoint->stamp.metadata_offset < image->next_offset;
    bool is_recent = (cut->set->newest_ms - checkpoint->stamp.confirmed_ms) / CUT_INTERVALS_RECENT <=
                     cut->stamp.interval_ms;
    for (size_t at = 0; is_older && is_recent && map_next(&image->topics, &at, &topic);) {
        const struct checkpoint_topic *listed = map_get(&counts, &topic->id, sizeof topic->id);
        struct cut_partition *known;
        for (int32_t i = listed ? listed->partition_count : 0; (known = cut_partition_of(cut, topic->id, i));
             i++) {
            raise_to(&known->untiered_ms, checkpoint->stamp.confirmed_ms);
            known->was_added |= listed != NULL;
        }
    }

    map_free(&counts);
    return is_complete;
}

/* Returns until when the metadata lacks no uploaded partition. */
static int64_t take_checkpoints(struct cut *cut)
{
    const struct image *image = cut->settings.image;
    int64_t complete_ms = cut->stamp.confirmed_ms;
    const struct topic *topic;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        if (image_is_uploaded(image, topic) && topic->partition_count > 0)
            take_topic(cut, topic);

    for (size_t i = 0; i < cut->set->checkpoints.count; i++) {
        const struct tier_checkpoint *checkpoint = &cut->set->checkpoints.items[i].content;
        if (checkpoint->kind != CHECKPOINT_STATE)
            continue;

        take_partitions(cut, checkpoint);
        take_backups(cut, checkpoint);

        /* If the metadata is the later one, it lacks only topics that were deleted since. */
        bool is_included = checkpoint->stamp.metadata_offset <= cut->stamp.metadata_offset;
        if (take_topics(cut, checkpoint) || is_included)
            raise_to(&complete_ms, checkpoint->stamp.confirmed_ms);
    }
    return complete_ms;
}

static int compare_entries(const void *a, const void *b)
{
    const struct backup_entry *first = a;
    const struct backup_entry *second = b;
    if (first->covered_ms != second->covered_ms)
        return first->covered_ms > second->covered_ms ? -1 : 1;
    if (first->metadata_offset != second->metadata_offset)
        return first->metadata_offset > second->metadata_offset ? -1 : 1;
    return (first->state->version < second->state->version) -
           (first->state->version > second->state->version);
}

/* ---- the time ---- */

static bool has_caught_up(const struct cut_partition *known)
{
    return known->covered_ms && known->covered_ms >= known->untiered_ms;
}

static bool is_covered_until(const struct cut *cut, const struct topic *topic, int64_t time_ms)
{
    const struct cut_partition *known;
    for (int32_t i = 0; (known = cut_partition_of(cut, topic->id, i)); i++)
        if (!has_caught_up(known) || known->covered_ms - cut_margin(cut) < time_ms)
            return false;
    return true;
}

static bool has_tails(const struct cut *cut, const struct topic *topic)
{
    const struct cut_partition *known;
    for (int32_t i = 0; (known = cut_partition_of(cut, topic->id, i)); i++)
        if (!known->tail)
            return false;
    return true;
}

/* A deleted topic never holds the cut back. It has its part in one that its uploads have reached. */
static bool is_left_behind(const struct cut *cut, const struct topic *topic)
{
    if (!topic->is_deleted)
        return false;
    if (cut->is_shut_down)
        return !has_tails(cut, topic);
    return cut->is_past || !is_covered_until(cut, topic, cut->cut_ms);
}

const char *cut_reason_to_pass_over(const struct cut *cut, const struct topic *topic)
{
    if (cut->ignored && map_get_str(cut->ignored, str_of(topic->name)))
        return CUT_IGNORED;

    const char *reason = topic_reason_outside_cut(&cut->settings, str_of(topic->name));
    return !reason && is_left_behind(cut, topic) ? "is deleted, and its uploads were behind" : reason;
}

bool cut_has_whole_deleted(const struct cut *cut, const struct topic *topic)
{
    return topic->is_deleted &&
           is_covered_until(cut, topic, image_deleted_topic(cut->settings.image, topic).time_ms);
}

/*
 * A partition's latest coverage leaves the checkpoints with the replica that knew it, while another may still
 * repeat an older one. The restore point proves how far the metadata's state, the first entry, is covered.
 * Without that proof, the partition counts as one that has joined the cut at the point.
 */
static void cover_until_point(const struct cut *cut, bool has_proof, const struct restore_point *point,
                              struct cut_partition *known)
{
    int64_t covered_ms = point->cut_ms + cut_margin(cut);
    bool is_in_point = has_caught_up(known) && point->cut_ms > known->untiered_ms;
    if (!is_in_point || known->covered_ms >= covered_ms)
        return;

    if (!has_proof) {
        known->untiered_ms = covered_ms;
        return;
    }

    known->covered_ms = covered_ms;
    if (known->is_backup)
        known->entries.items[0].covered_ms = covered_ms;
}

/* Its former backup covers the last restore point and no later cut, until its remote segments catch up. */
static bool awaits_tiering(const struct cut *cut, const struct topic *topic,
                           const struct cut_partition *known)
{
    const struct image *image = cut->settings.image;
    return !known->is_backup && !known->covered_ms && image_deletion_of(image, topic->id) &&
           image_wants_backup(image, str_of(topic->name));
}

static void limit_by_topic(struct cut *cut, const struct topic *topic, const struct restore_point *point,
                           int64_t *covered_ms)
{
    bool has_part = topic->is_deleted ? has_bug(BUG_DELETED_HOLDS_CUT) : !cut_reason_to_pass_over(cut, topic);
    int64_t joined_ms = image_joined_cut_ms(cut->settings.image, str_of(topic->name));
    struct cut_partition *known;

    /* Other topics may have a copy lag in a broker's file, so that the restore point has passed over them. */
    bool has_proof = image_wants_backup(cut->settings.image, str_of(topic->name));

    /* The restore point allows for a topic that joins right after this metadata, by a clock that is behind.
     */
    int64_t earliest_join_ms = cut->stamp.confirmed_ms - cut_margin(cut);
    if (!has_part && !cut->set->metadata && earliest_join_ms < *covered_ms) {
        *covered_ms = earliest_join_ms;
        cut->slowest = NULL;
    }

    for (int32_t i = 0; (known = cut_partition_of(cut, topic->id, i)); i++) {
        if (known->covered_ms || known->untiered_ms)
            raise_to(&known->untiered_ms, joined_ms);
        if (has_part)
            cover_until_point(cut, has_proof, point, known);
        if (known->entries.count)
            qsort(known->entries.items, known->entries.count, sizeof *known->entries.items, compare_entries);

        /* A new partition lacks nothing from before it was uploaded, but one with a backlog may. */
        int64_t until_ms = max_of(known->covered_ms, known->untiered_ms);
        known->awaits_tiering = point->cut_ms && awaits_tiering(cut, topic, known);
        if (known->awaits_tiering)
            until_ms = known->untiered_ms = point->cut_ms + cut_margin(cut);
        if (has_part && until_ms && until_ms < *covered_ms) {
            *covered_ms = until_ms;
            cut->slowest = topic;
            cut->slowest_index = i;
        }
    }
}

static void note_topic(struct cut *cut, const struct topic *topic)
{
    const char *reason = cut_reason_to_pass_over(cut, topic);
    const struct cut_partition *known;
    if (reason && !cut_has_whole_deleted(cut, topic))
        vec_push(&cut->notes,
                 arena_printf(&cut->arena, "topic %s %s, so it may lack its part of a transaction",
                              topic->name, reason)
                     .data);

    for (int32_t i = 0; !reason && !cut->is_shut_down && (known = cut_partition_of(cut, topic->id, i)); i++) {
        if (has_caught_up(known))
            continue;

        cut->uncovered++;
        struct str text =
            arena_printf(&cut->arena,
                         "%sthe uploads of %s-%d had not caught up in any checkpoint, so it may "
                         "lack records, and its part of a transaction",
                         known->awaits_tiering ? "" : CUT_INCOMPLETE, topic->name, i);
        vec_push(&cut->notes, text.data);
    }
}

static void note_delay(struct cut *cut)
{
    const struct topic *slowest = cut->slowest;
    int64_t behind_ms = cut->set->newest_ms - cut->cut_ms;
    struct str text;
    if (behind_ms <= INTERVALS_EXPECTED * cut->stamp.interval_ms)
        return;

    if (!slowest)
        text = arena_printf(
            &cut->arena,
            "the metadata checkpoint lacks an uploaded topic or partition, and holds the cut %lld s "
            "before the last checkpoint",
            (long long)behind_ms / 1000);
    else
        text = arena_printf(&cut->arena, "%s-%d holds the cut %lld s before the last checkpoint: %s",
                            slowest->name, cut->slowest_index, (long long)behind_ms / 1000,
                            slowest->partitions[cut->slowest_index].leader < 0
                                ? "it had no leader. With --ignore-topic the other topics get a later cut"
                                : "a transaction stayed open in it, or its uploads were behind");
    vec_push(&cut->notes, text.data);
}

void cut_note_coverage(struct cut *cut)
{
    const struct topic *topic;
    cut->uncovered = 0;

    for (size_t at = 0; map_next(&cut->settings.image->topics, &at, &topic);)
        if (cut_partition_of(cut, topic->id, 0))
            note_topic(cut, topic);
    note_delay(cut);
}

void cut_choose_time(struct cut *cut)
{
    const struct topic *topic;
    const struct restore_point point = image_restore_point(cut->settings.image);
    int64_t covered_ms = take_checkpoints(cut);
    cut->generations = image_tier_generations(cut->settings.image);

    for (size_t at = 0; map_next(&cut->settings.image->topics, &at, &topic);)
        if (cut_partition_of(cut, topic->id, 0))
            limit_by_topic(cut, topic, &point, &covered_ms);

    cut->cut_ms = covered_ms - cut_margin(cut);
    raise_to(&cut->cut_ms, 0);
    cut->running_cut_ms = cut->cut_ms;
    if (cut->set->metadata)
        cut_take_closings(cut);
    cut_note_coverage(cut);
}

/* ---- the restore point ---- */

static bool has_fitting_backup(const struct cut *cut, const struct cut_partition *known)
{
    for (size_t i = 0; i < known->entries.count; i++) {
        const struct backup_entry *entry = &known->entries.items[i];
        if (entry->covered_ms - cut_margin(cut) >= cut->cut_ms &&
            cut_base_fits(cut, &entry->state->base, cut->cut_ms))
            return true;
    }
    return false;
}

/* What keeps the partition from being restored to the cut; LIMIT_CHECKPOINT: nothing does. */
static enum cut_limit obstacle_of(const struct cut *cut, const struct cut_partition *known)
{
    if (cut->is_shut_down)
        return LIMIT_CHECKPOINT;
    if (!has_caught_up(known))
        return known->untiered_ms ? LIMIT_CHECKPOINT : LIMIT_FIRST_UPLOAD;
    return known->is_backup && !has_fitting_backup(cut, known) ? LIMIT_NEW_BASE : LIMIT_CHECKPOINT;
}

static void name_limit(struct restore_point *point, enum cut_limit limit, const struct topic *topic,
                       int32_t index)
{
    point->limit = topic->partitions[index].leader < 0 ? LIMIT_NO_LEADER : limit;
    point->topic_id = topic->id;
    point->index = index;
}

/*
 * A restore goes back for a backup that has begun again, and for a long first upload once that has reached
 * its first sample. So the other partitions have to keep their bases. The wait is limited, as a backup may
 * begin again all the time.
 */
static void hold_deletions(const struct cut *cut, struct restore_point *point)
{
    point->covered_ms = cut->cut_ms > HOLD_MS_MAX ? cut->cut_ms - HOLD_MS_MAX : 0;
}

struct restore_point cut_restore_point(const struct cut *cut)
{
    const struct image *image = cut->settings.image;
    struct restore_point point = {
        .cut_ms = cut->cut_ms, .covered_ms = cut->cut_ms, .uncovered = cut->uncovered};
    const struct cut_partition *known;
    const struct topic *topic;
    if (cut->slowest)
        name_limit(&point, LIMIT_UPLOAD, cut->slowest, cut->slowest_index);

    /* Earlier markers do not have the time of their transaction's decision. */
    if (cut->cut_ms <= image_backup_since_ms(image))
        point.cut_ms = 0;

    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; (known = cut_partition_of(cut, topic->id, i)); i++) {
            point.bytes +=
                known->is_backup ? backup_size(known->entries.items[0].state) : tier_size(&known->state);

            enum cut_limit limit =
                cut_reason_to_pass_over(cut, topic) ? LIMIT_CHECKPOINT : obstacle_of(cut, known);
            if (limit != LIMIT_CHECKPOINT)
                hold_deletions(cut, &point);
            if (limit == LIMIT_CHECKPOINT || point.limit == LIMIT_FIRST_UPLOAD)
                continue;
            point.cut_ms = 0;
            name_limit(&point, limit, topic, i);
        }
    return point;
}

void cut_free(struct cut *cut)
{
    struct cut_partition *known;
    const struct topic *topic;
    for (size_t at = 0; map_next(&cut->settings.image->topics, &at, &topic);)
        for (int32_t i = 0; (known = cut_partition_of(cut, topic->id, i)); i++) {
            tier_cut_free(&known->segments);
            tier_cut_free(&known->base);
            vec_free(&known->entries);
            vec_free(&known->runs);
        }

    vec_free(&cut->committing);
    vec_free(&cut->notes);
    map_free(&cut->topics);
    arena_free(&cut->arena);
}
