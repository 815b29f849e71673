/* cut_segments.c - each partition's segments, by what the store has; see cut.h. */
#include "broker/services/restore/cut.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/mirrors.h"
#include "broker/base/metadata/remote_deletions.h"
#include "common/marks.h"
#include "common/minmax.h"

void cut_add_runs(const struct tier_cut *segments, bool with_kept, tier_runs *runs)
{
    if (with_kept && tier_segment_count(&segments->kept) > 0)
        vec_push(runs, segments->kept);
    if (segments->tail.head.sequence)
        vec_push(runs, segments->tail);
    for (size_t i = 0; i < segments->later.count; i++)
        vec_push(runs, segments->later.items[i]);
}

/* Until when a checkpoint shows the partition covered by the segments that are left; 0: none does. */
static int64_t covered_without_newest(const struct cut *cut, const struct cut_partition *known)
{
    int64_t ms = 0;
    for (size_t c = 0; c < cut->set->checkpoints.count; c++) {
        const struct tier_checkpoint *checkpoint = &cut->set->checkpoints.items[c].content;
        for (size_t i = 0; i < checkpoint->partitions.count; i++) {
            const struct checkpoint_partition *entry = &checkpoint->partitions.items[i];
            int64_t covered_ms = checkpoint_covered_ms(checkpoint, entry->covered_ms);
            if (covered_ms > ms && entry->state.head.end <= known->segments.end &&
                cut_partition_of(cut, entry->topic_id, entry->index) == known)
                ms = covered_ms;
        }
    }
    return ms;
}

static bool lists_partition(const struct tier_checkpoint *state, const struct topic *topic, int32_t index)
{
    for (size_t i = 0; i < state->topics.count; i++)
        if (uuid_eq(state->topics.items[i].id, topic->id))
            return index < state->topics.items[i].partition_count;
    return false;
}

/*
 * A copy of the store may have the checkpoints of a partition that began during it, and none of its objects.
 * Returns until when a checkpoint shows that it had not begun; 0: none within the time for a copy does.
 */
static int64_t absent_until(const struct cut *cut, const struct topic *topic, int32_t index)
{
    int64_t ms = 0;
    for (size_t c = 0; c < cut->set->checkpoints.count; c++) {
        const struct tier_checkpoint *state = &cut->set->checkpoints.items[c].content;
        bool is_older = state->stamp.metadata_offset < cut->settings.image->next_offset;
        if (state->kind == CHECKPOINT_STATE && is_older && state->stamp.confirmed_ms > ms &&
            !lists_partition(state, topic, index))
            ms = state->stamp.confirmed_ms;
    }

    bool is_recent =
        cut->set->newest_ms - ms <= backup_delete_delay_ms(&cut->settings) + cut->stamp.interval_ms;
    return is_recent && ms - cut_margin(cut) > image_backup_since_ms(cut->settings.image) ? ms : 0;
}

static void move_back(const struct cut *cut, int64_t covered_ms, int64_t *whole_ms)
{
    int64_t ms = covered_ms - cut_margin(cut);
    *whole_ms = ms > 0 && ms < *whole_ms ? ms : *whole_ms;
}

/* If a new partition has no complete backup, its transactions are aborted in the others too. */
static void go_before_lost_backups(const struct cut *cut, const struct topic *topic, int64_t *whole_ms)
{
    const struct cut_partition *known;

    for (int32_t i = 0; (known = cut_partition_of(cut, topic->id, i)); i++)
        if (known->is_doubtful && (known->base.losses.count || known->segments.losses.count))
            move_back(cut, absent_until(cut, topic, i), whole_ms);
}

static enum err cut_tiered(struct cut *cut, const struct topic *topic, struct tier_access *access,
                           int64_t *whole_ms)
{
    const struct image *image = cut->settings.image;
    struct cut_partition *known = cut_partition_of(cut, topic->id, access->place.index);
    struct tier_cut *segments = &known->segments;

    tier_cut_free(segments);
    *segments = (struct tier_cut){
        .cut_ms = cut->cut_ms,
        .after_gaps = cut->after_gaps,
        .survey = {.generations = cut->generations.ids,
                   .generation_count = cut_takes_newer(cut) ? cut->generations.count : 0,
                   .has_checksums = brokers_support_level(cut->settings.image, CAIRN_BACKUP)}};
    if (!image_mirrored_topic(image, str_of(topic->name)).set) /* A promotion forgets producers. */
        segments->producers_kept_ms = broker_setting_int(&cut->settings, "producer.id.expiration.ms");

    enum err err = tier_plan_cut(access, segments);
    cut_add_runs(segments, false, &known->runs);
    known->start = segments->kept.start;
    known->end = segments->end;

    int32_t epoch = access->state.head.last_epoch;
    cut->leader_epoch = max_of(epoch, cut->leader_epoch);

    /* With a backup, other topics may have the results of the lost records even without a transaction here.
     */
    bool lacks_input = image_backup_since_ms(image) && segments->end < known->state.head.end;
    bool moves_cut = (segments->lacks_markers || lacks_input) && cut->partition_count > 1;
    if (!err && moves_cut && !cut_reason_to_pass_over(cut, topic))
        move_back(cut, covered_without_newest(cut, known), whole_ms);
    return err;
}

static enum err add_tail(struct cut *cut, const struct topic *topic, struct tier_access *access,
                         int64_t *whole_ms)
{
    struct cut_partition *known = cut_partition_of(cut, topic->id, access->place.index);
    bool is_whole;
    enum err err = cut_add_tail(known, access, &is_whole);

    /* Tails, bases that were being uploaded, and a former backup continue no list. */
    if (known->tail || known->is_backup || image_deletion_of(cut->settings.image, topic->id))
        known->segments.survey.unreachable = 0;

    if (err || !cut->is_shut_down || (is_whole && !known->is_doubtful) || cut_reason_to_pass_over(cut, topic))
        return err;

    if (*whole_ms == cut->cut_ms)
        vec_push(&cut->notes,
                 arena_printf(&cut->arena,
                              CUT_MISSING "an object that %s-%d needs up to the shutdown, so the cut "
                                          "is before that",
                              topic->name, access->place.index)
                     .data);
    *whole_ms = min_of(cut->running_cut_ms, *whole_ms);
    return OK;
}

static enum err cut_topic(struct cut *cut, struct store *store, const struct topic *topic, int64_t *whole_ms,
                          struct buf *why)
{
    struct cut_partition *known;
    enum err err = OK;
    for (int32_t i = 0; !err && (known = cut_partition_of(cut, topic->id, i)); i++) {
        struct tier_place place = cut_place(cut, topic, i);
        struct tier_access access;
        tier_access_init(&access, store, &place, &known->state);

        known->runs.count = 0;
        err = known->is_backup ? cut_backup(cut, topic, &access, whole_ms)
                               : cut_tiered(cut, topic, &access, whole_ms);
        if (!err)
            err = add_tail(cut, topic, &access, whole_ms);
        if (!err && !known->is_backup)
            err = cut_former_backup(cut, topic, &access);
        if (err && access.why.size)
            buf_put(why, access.why.data, access.why.size);

        if (known->runs.count && vec_last(&known->runs).head.last_epoch > cut->leader_epoch)
            cut->leader_epoch = vec_last(&known->runs).head.last_epoch;
        tier_access_free(&access);
    }

    if (!err)
        go_before_lost_backups(cut, topic, whole_ms);
    return err;
}

static void note_backup(struct cut *cut, const struct topic *topic, int32_t index)
{
    const struct cut_partition *known = cut_partition_of(cut, topic->id, index);
    bool shows_losses = known->is_doubtful && (known->base.losses.count || known->segments.losses.count);

    if (known->lost_offset >= 0 && !shows_losses)
        vec_push(&cut->notes,
                 arena_printf(&cut->arena,
                              CUT_MISSING
                              "an object of %s-%d with offset %lld, so an earlier backup of it is "
                              "restored, which ends at offset %lld",
                              topic->name, index, (long long)known->lost_offset, (long long)known->end)
                     .data);
    if (known->has_moved_cut)
        vec_push(
            &cut->notes,
            arena_printf(&cut->arena,
                         "the backup of %s-%d had begun again, so the cut is at its earlier backup. With "
                         "--latest-cut, later transactions stay committed, and this partition may lack "
                         "its part of them",
                         topic->name, index)
                .data);
    if (known->is_doubtful && known->covered_ms)
        vec_push(
            &cut->notes,
            arena_printf(&cut->arena,
                         "%s%s-%d has no complete backup from the time of the cut. It may lack records that "
                         "were compacted or deleted since, and its part of a transaction",
                         cut->is_latest ? "" : CUT_INCOMPLETE, topic->name, index)
                .data);
}

static void add_notes(struct cut *cut, int64_t chosen_ms)
{
    const struct cut_partition *known;
    const struct topic *topic;
    if (cut->cut_ms < chosen_ms)
        vec_push(&cut->notes,
                 arena_printf(&cut->arena,
                              "the cut is %lld ms earlier than with all segments, to keep transactions whole",
                              (long long)(chosen_ms - cut->cut_ms))
                     .data);
    if (cut->cut_ms <= image_backup_since_ms(cut->settings.image))
        vec_push(&cut->notes,
                 "the cut is before the backup began, so transactions of that time may be incomplete");

    for (size_t at = 0; map_next(&cut->settings.image->topics, &at, &topic);)
        for (int32_t i = 0; (known = cut_partition_of(cut, topic->id, i)); i++)
            if (known->is_backup || known->awaits_tiering)
                note_backup(cut, topic, i);
}

static void give_up_shutdown(struct cut *cut)
{
    mark_reached("backup", "a restore falls back to a time before the shutdown");
    cut->is_shut_down = false;
    cut->committing.count = 0;
    cut->cut_ms = min_of(cut->cut_ms, cut->running_cut_ms);
    cut_note_coverage(cut);
}

/* Where a partition lacks its newest segments, their transactions have to be aborted in the others too. */
static enum err find_whole_cut(struct cut *cut, struct store *store, struct buf *why)
{
    int64_t chosen_ms = cut->cut_ms;
    int64_t whole_ms = chosen_ms;
    const struct topic *topic;
    enum err err = OK;

    do {
        cut->cut_ms = whole_ms;
        if (cut->is_shut_down && whole_ms < chosen_ms)
            give_up_shutdown(cut);

        whole_ms = cut->cut_ms;
        for (size_t at = 0; !err && map_next(&cut->settings.image->topics, &at, &topic);)
            err = cut_topic(cut, store, topic, &whole_ms, why);
    } while (!err && whole_ms < cut->cut_ms);
    return err;
}

enum err cut_plan(struct cut *cut, struct store *store, struct buf *why)
{
    int64_t chosen_ms = cut->cut_ms;
    enum err err = find_whole_cut(cut, store, why);

    if (!err)
        add_notes(cut, chosen_ms);
    return err;
}
