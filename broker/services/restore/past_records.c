/*
 * past_records.c - each partition's segments in a restore to a time; see past.h.
 *
 * topic_backup.h chooses the objects, and storage/tier_committed.h finds the end among their records. A
 * backup is copied up to there. A tiered partition keeps its earlier segments in the store, as in any
 * restore.
 */
#include "broker/services/restore/past.h"

struct past_partition {
    struct restore_past *past;
    struct topic_backup *backup; /* Its name and topic are those of this partition. */
    int32_t index;
    struct tier_range range;
    struct tier_end end;
};

/*
 * The newest metadata that uploads the partition as `image` does. Only the newest of all leads to the last
 * uploads of a shutdown, and only earlier ones have a deleted topic. `backup` is NULL if none does.
 */
static struct past_partition find_partition(struct restore_past *past, const struct image *image,
                                            const struct topic *topic, int32_t index)
{
    struct past_partition self = {.past = past, .index = index};
    bool is_backup = !image_is_tiered(image, str_of(topic->name));

    for (size_t i = 0; !self.backup && i < past->backups.count; i++) {
        const struct cut_partition *known = cut_partition_of(&past->backups.items[i].cut, topic->id, index);
        if (!known || known->is_backup != is_backup)
            continue;

        self.backup = &past->backups.items[i];
        self.backup->name = topic->name;
        self.backup->topic = image_topic_by_id(past_image_of(self.backup), topic->id);
    }
    return self;
}

static const struct cut_partition *known_of(const struct past_partition *self)
{
    return cut_partition_of(&self->backup->cut, self->backup->topic->id, self->index);
}

static struct tier_place place_of(const struct past_partition *self)
{
    return cut_place(&self->backup->cut, self->backup->topic, self->index);
}

bool past_is_covered(struct restore_past *past, const struct topic *topic)
{
    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct past_partition self = find_partition(past, past->metadata.image, topic, i);
        if (!self.backup || topic_backup_window_end_ms(self.backup, i) < past->at_ms)
            return false;
    }
    return true;
}

/* ---- the range and its end ---- */

/* The decisions that a shutdown has recorded in place of markers count only for a time after it. */
static producer_list committing_of(const struct restore_past *past)
{
    const struct cut *newest = &past->backups.items[0].cut;
    return past->at_ms >= newest->closed_ms ? newest->committing : (producer_list){0};
}

static bool find_end(struct past_partition *self)
{
    struct restore *restore = self->past->restore;
    struct tier_reader reader = {.store = restore->store,
                                 .place = place_of(self),
                                 .range = &self->range,
                                 .committing = committing_of(self->past)};
    struct buf why = {0};

    enum err err = tier_find_end(&reader, &self->end, &why);
    if (err && *reader.suspect)
        restore->damaged_key = arena_str(&restore->arena, str_of(reader.suspect)).data;

    bool good = !err || restore_store_failed(restore, err, &why);
    buf_free(&why);
    return good;
}

static bool plan_at_time(struct past_partition *self)
{
    return topic_backup_plan(self->backup, self->index, &self->range) && find_end(self);
}

/* The same without a refusal. */
static bool try_at_time(struct past_partition *self)
{
    struct restore *restore = self->past->restore;
    struct findings *findings = restore->findings;
    struct findings ignored = {0};
    const bool allowed = restore->options.allow_incomplete, was_incomplete = restore->is_incomplete;

    restore->findings = &ignored;
    restore->options.allow_incomplete = false;
    bool good = plan_at_time(self);
    restore->findings = findings;
    restore->options.allow_incomplete = allowed;
    restore->is_incomplete = was_incomplete;
    restore->damaged_key = NULL;

    findings_free(&ignored);
    return good;
}

/* All that the store has, without the records that are later than the time. */
static bool plan_uploaded(struct past_partition *self)
{
    vec_free(&self->range.runs);
    self->backup->at_ms = INT64_MAX;
    bool good = topic_backup_plan(self->backup, self->index, &self->range);

    self->backup->at_ms = self->range.at_ms = self->past->at_ms;
    self->range.earlier_end = 0;
    return good && find_end(self);
}

enum past_records past_find_records(struct restore_past *past, const struct topic_backup *backup,
                                    const struct topic *topic, int32_t first)
{
    enum past_records found = PAST_NO_RECORDS;

    for (int32_t i = first; found != PAST_RECORDS && i < topic->partition_count; i++) {
        struct past_partition self = find_partition(past, past_image_of(backup), topic, i);
        verify(self.backup);

        /* A checkpoint from after the time lacks the partition, so it does not matter what was uploaded. */
        if (known_of(&self)->untiered_ms - cut_margin(&self.backup->cut) >= past->at_ms)
            continue;

        if (!try_at_time(&self))
            found = PAST_UNKNOWN;
        else if (self.end.end > 0)
            found = PAST_RECORDS;
        vec_free(&self.range.runs);
    }
    return found;
}

/* ---- the segments ---- */

static bool finish_access(const struct past_partition *self, struct tier_access *access, enum err err)
{
    if (tier_is_loss(err))
        restore_note_damage(self->past->restore, access);

    bool good = !err || restore_store_failed(self->past->restore, err, &access->why);
    tier_access_free(access);
    return good;
}

/*
 * Of the lists that begin at the range's start, the one that reaches furthest. The range's own first one may
 * have only the few segments that retention has removed since, and all after it would have to be downloaded.
 */
static struct tier_state longest_list(const struct past_partition *self)
{
    const struct checkpoint_set *set = self->backup->cut.set;
    struct tier_state longest = self->range.runs.items[0];

    for (size_t c = 0; c < set->checkpoints.count; c++) {
        const struct tier_checkpoint *checkpoint = &set->checkpoints.items[c].content;
        bool may_be_longer =
            longest.head.end < self->end.late && checkpoint->stamp.written_ms <= self->past->at_ms;

        for (size_t i = 0; may_be_longer && i < checkpoint->partitions.count; i++) {
            const struct checkpoint_partition *entry = &checkpoint->partitions.items[i];
            if (entry->index == self->index && uuid_eq(entry->topic_id, self->backup->topic->id) &&
                tier_covers(&entry->state, self->range.start) && entry->state.head.end > longest.head.end)
                longest = entry->state;
        }
    }

    /* A list of removed segments has no version, and the metadata takes such a state for an empty one. */
    if (longest.version == 0)
        longest.version = 1;
    return longest;
}

/* The segments before that of the first late record. *kept_end: the offset after them. */
static bool keep_segments(const struct past_partition *self, struct cut_partition *known, int64_t *kept_end)
{
    const struct tier_place place = place_of(self);
    const struct tier_state list = longest_list(self);
    struct tier_state later, earlier = {0};
    struct tier_access access;
    tier_access_init(&access, self->past->restore->store, &place, &list);

    enum err err = tier_list_span(&access, (struct offset_span){self->end.late, INT64_MAX}, &later);
    if (!err)
        err = tier_list_span(
            &access,
            (struct offset_span){self->range.start, later.head.sequence ? later.first_base : INT64_MAX},
            &earlier);
    if (err || !earlier.head.sequence)
        return finish_access(self, &access, err);

    access.state = earlier;
    known->segments.cut_ms = self->past->at_ms + 1;
    err = tier_plan_cut(&access, &known->segments);
    if (!err && known->segments.losses.count) {
        buf_printf(&access.why, "an object of %s-%d with offset %lld is absent or damaged",
                   self->backup->name, self->index, (long long)known->segments.losses.items[0].from);
        err = ERR_MISSING;
    }

    cut_add_runs(&known->segments, false, &known->runs);
    *kept_end = earlier.head.end;
    return finish_access(self, &access, err);
}

static bool add_runs(const struct past_partition *self, struct cut_partition *known, int64_t from)
{
    const struct tier_place place = place_of(self);
    struct tier_access access;
    enum err err = OK;
    tier_access_init(&access, self->past->restore->store, &place, &(struct tier_state){0});

    for (size_t i = 0; !err && i < self->range.runs.count; i++) {
        struct tier_state run;
        access.state = self->range.runs.items[i];
        err = tier_list_span(&access, (struct offset_span){from, self->end.end}, &run);
        if (err || !run.head.sequence)
            continue;

        vec_push(&known->runs, run);
        from = run.head.end;
    }
    return finish_access(self, &access, err);
}

/* `may_keep`: the range begins with the list of a tiered partition. */
static bool set_result(const struct past_partition *self, bool may_keep, struct cut_partition *known)
{
    int64_t from = self->range.start;
    known->segments.kept = (struct tier_state){.start = from};

    if (may_keep && !keep_segments(self, known, &from))
        return false;
    if (!add_runs(self, known, from))
        return false;

    known->tail = known_of(self)->tail;
    known->late = self->end.late;
    known->end = self->end.end;
    if (!known->is_backup)
        known->start = known->segments.kept.start;
    else
        known->start = known->runs.count ? known->runs.items[0].start : known->end;
    return true;
}

/* ---- the cut ---- */

/* Otherwise it begins with a former backup, or with the last uploads of a shutdown. */
static bool has_tiered_list(const struct past_partition *self)
{
    const struct tier_state *state = &known_of(self)->state;

    for (size_t i = 0; i < self->range.runs.count; i++) {
        const struct tier_state *run = &self->range.runs.items[i];
        if (run->version == state->version && run->first_base == state->first_base &&
            run->first_sequence == state->first_sequence)
            return true;
    }
    return false;
}

static bool check_coverage(const struct past_partition *self)
{
    int64_t until_ms = topic_backup_window_end_ms(self->backup, self->index);
    char at[TIME_TEXT], time[TIME_TEXT];
    if (until_ms >= self->past->at_ms)
        return true;

    bool has_ended = self->backup != self->past->backups.items;
    findings_refuse(self->past->restore->findings, "%s is outside the window of %s-%d: its uploads %s%s%s",
                    restore_time_print(self->past->at_ms, at), self->backup->name, self->index,
                    until_ms > 0 ? "are complete until " : "never caught up",
                    until_ms > 0 ? restore_time_print(until_ms, time) : "",
                    has_ended ? ", and then the topic was deleted or its uploads were switched" : "");
    return false;
}

static bool plan_partition(struct past_partition *self, const struct cut *cut, const struct topic *topic)
{
    struct cut_partition *known = cut_partition_of(cut, topic->id, self->index);
    bool may_keep = !known->is_backup;

    if (!cut_reason_to_pass_over(cut, topic)) {
        if (!check_coverage(self) || !plan_at_time(self))
            return false;
    } else if (!try_at_time(self)) {
        if (!plan_uploaded(self))
            return false;
        may_keep = may_keep && has_tiered_list(self);
    }
    return set_result(self, may_keep && !self->range.has_gaps, known);
}

static bool plan_topic(struct restore_past *past, struct cut *cut, const struct topic *topic)
{
    const char *reason = cut_reason_to_pass_over(cut, topic);
    bool good = true;

    for (int32_t i = 0; good && i < topic->partition_count; i++) {
        struct past_partition self = find_partition(past, cut->settings.image, topic, i);
        if (self.backup)
            good = plan_partition(&self, cut, topic);
        vec_free(&self.range.runs);
    }

    if (reason && !cut_has_whole_deleted(cut, topic))
        vec_push(&cut->notes,
                 arena_printf(&cut->arena,
                              "topic %s %s, so it may lack records, and its part of a transaction",
                              topic->name, reason)
                     .data);
    if (!good && !reason && !past->restore->is_incomplete && !topic_is_internal(str_of(topic->name)))
        findings_refuse(past->restore->findings,
                        "topic %s cannot be restored to that time. If no other time will do, "
                        "--ignore-topic %s restores what the store has of it",
                        topic->name, topic->name);
    return good;
}

bool past_plan_cut(struct restore_past *past, struct cut *cut)
{
    const producer_list committing = committing_of(past);
    const struct topic *topic;
    verify(cut->settings.image == past->metadata.image);

    /* A marker of the very millisecond counts, and a cut aborts those of its own time. */
    cut->cut_ms = past->at_ms + 1;
    cut->is_past = true;
    cut->is_shut_down = false;
    cut->closed_ms = past->backups.items[0].cut.closed_ms;
    cut->notes.count = cut->committing.count = 0;
    for (size_t i = 0; i < committing.count; i++)
        vec_push(&cut->committing, committing.items[i]);

    for (size_t at = 0; map_next(&cut->settings.image->topics, &at, &topic);)
        if (cut_partition_of(cut, topic->id, 0) && !plan_topic(past, cut, topic))
            return false;

    const finding_list *gaps = &past->restore->accepted.differences;
    for (size_t i = 0; i < gaps->count; i++)
        vec_push(&cut->notes, gaps->items[i]);
    return true;
}
