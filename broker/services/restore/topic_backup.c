/* topic_backup.c - a partition's segments as of a time; see topic_backup.h. */
#include "broker/services/restore/topic_backup.h"

#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/remote_deletions.h"
#include "common/minmax.h"
#include "storage/tier_removed.h"

#define TRANSACTION_WARNING \
    "A transaction that reaches into them may be incomplete, or have the wrong outcome"

struct planning {
    struct topic_backup *backup;
    const struct cut *cut;
    const struct cut_partition *known;
    int32_t index;
    struct tier_range *range;
};

static bool has_time(const struct planning *self)
{
    return self->backup->at_ms != INT64_MAX;
}

/* ---- the window ---- */

static bool covers(const struct planning *self, int64_t covered_ms)
{
    return covered_ms - cut_margin(self->cut) >= self->backup->at_ms;
}

/*
 * A shutdown does not record when the commits were decided that may lack their markers. With any such commit,
 * it extends the window only for a time after it.
 */
int64_t topic_backup_window_end_ms(const struct topic_backup *backup, int32_t index)
{
    const struct cut_partition *known = cut_partition_of(&backup->cut, backup->topic->id, index);
    bool knows_outcomes = backup->cut.committing.count == 0 || backup->at_ms >= backup->cut.closed_ms;
    if (backup->cut.is_shut_down && known->tail && knows_outcomes)
        return backup->cut.cut_ms;
    return known->covered_ms - cut_margin(&backup->cut);
}

/* The window is named in whole seconds, so each of its ends can be given to --at. */
static bool check_window(const struct planning *self)
{
    const struct topic_backup *backup = self->backup;
    int64_t start_ms = topic_backup_window_start_ms(backup),
            end_ms = topic_backup_window_end_ms(backup, self->index);
    char at[TIME_TEXT], start[TIME_TEXT], end[TIME_TEXT];
    if (!has_time(self) || (backup->at_ms >= start_ms && backup->at_ms <= end_ms))
        return true;

    restore_time_print(backup->at_ms, at);
    restore_time_print(start_ms + 999, start);
    if (end_ms < start_ms)
        findings_refuse(
            backup->restore->findings,
            "%s-%d cannot be read as of %s: its uploads have not caught up since %s, when the window "
            "begins. Without --at the command reads all that the store has",
            backup->name, self->index, at, start);
    else
        findings_refuse(backup->restore->findings,
                        "%s is outside the window of %s-%d, which is from %s to %s. %s", at, backup->name,
                        self->index, start, restore_time_print(end_ms, end),
                        backup->at_ms < start_ms
                            ? "Its length is remote.backup.delete.delay.ms"
                            : "Wait for the next uploads, or leave out --at to read all that the store has");
    return false;
}

/* ---- objects ---- */

static bool check_listed(const struct planning *self, const struct tier_place *place,
                         const struct surveyed_segment *listed)
{
    struct restore *restore = self->backup->restore;
    const struct remote_segment *segment = &listed->segment;
    char key[STORE_KEY_MAX];
    if ((listed->has_log && listed->has_index) || segment->base >= self->range->end)
        return true;

    tier_key(place, segment, listed->has_log ? ".index" : ".log", key);
    return restore_accept_gap(
        restore,
        arena_printf(&restore->arena,
                     CUT_MISSING "%s, with offsets %lld to %lld of %s-%d. " TRANSACTION_WARNING, key,
                     (long long)segment->base, (long long)segment->end - 1, self->backup->name, self->index));
}

/* ---- a backup ---- */

static void take_backup(const struct planning *self, const struct backup_state *state,
                        const struct backup_base *base)
{
    struct tier_state log = state->log;
    log.start = max_of(log.start, base->end);

    vec_push(&self->range->runs, base->segments);
    vec_push(&self->range->runs, log);
    self->range->start = backup_base_start(base);
    self->range->earlier_end = base->end;
}

/* Returns the newest base from before the time, and from before the compaction of later offsets; or NULL. */
static const struct backup_base *fitting_base(const struct planning *self, const struct backup_state *state)
{
    const struct backup_base *const bases[] = {&state->next, &state->base};

    /* Without a time, the older base has more. */
    for (size_t i = !backup_has_next(state) || !has_time(self); i < countof(bases); i++)
        if (cut_base_fits(self->cut, bases[i], self->backup->at_ms) &&
            bases[i]->clean_offset <= self->backup->end_offset)
            return bases[i];
    return NULL;
}

static bool is_newer(const struct backup_entry *entry, const struct backup_entry *other)
{
    if (!other || entry->metadata_offset != other->metadata_offset)
        return !other || entry->metadata_offset > other->metadata_offset;
    return entry->state->version > other->state->version;
}

/* After a shutdown, the tail completes the newest state. */
static bool is_complete(const struct planning *self, const struct backup_entry *entry)
{
    const struct checkpoint_tail *tail = self->known->tail;
    if (!has_time(self) || covers(self, entry->covered_ms))
        return true;

    bool has_tail = tail && self->cut->is_shut_down && !tail->is_whole_log;
    return has_tail && backup_end(entry->state) >=
                           (tier_segment_count(&tail->segments) ? tail->segments.first_base : tail->end);
}

/* Narrows the range by what the other checkpoints say of the time. */
static void limit_by_time(const struct planning *self, const struct backup_state *chosen)
{
    struct tier_range *range = self->range;

    for (size_t i = 0; i < self->known->entries.count; i++) {
        const struct backup_entry *entry = &self->known->entries.items[i];
        const struct backup_state *state = entry->state;
        if (state->start_ms + cut_margin(self->cut) < range->at_ms && state->start <= chosen->start)
            range->start = max_of(range->start, state->start);
        if (covers(self, entry->covered_ms) && fitting_base(self, state))
            range->end = min_of(range->end, backup_end(state));
    }
}

static void warn_of_earlier_backup(const struct planning *self)
{
    struct restore *restore = self->backup->restore;
    char time[TIME_TEXT];

    for (size_t i = 0; i < self->known->entries.count; i++) {
        const struct backup_entry *entry = &self->known->entries.items[i];
        int64_t until_ms = entry->covered_ms - cut_margin(self->cut);
        if (backup_base_start(&entry->state->base) >= self->range->start ||
            until_ms < topic_backup_window_start_ms(self->backup))
            continue;

        restore_warn(
            restore,
            arena_printf(&restore->arena,
                         "%s-%d begins at offset %lld. An earlier backup of it has more: see --at %s",
                         self->backup->name, self->index, (long long)self->range->start,
                         restore_time_print(until_ms, time)));
        return;
    }
}

static bool refuse_without_base(const struct planning *self)
{
    const struct topic_backup *backup = self->backup;
    int64_t last_ms = 0;
    char time[TIME_TEXT];

    for (size_t i = 0; i < self->known->entries.count; i++)
        if (fitting_base(self, self->known->entries.items[i].state))
            last_ms = max_of(last_ms, self->known->entries.items[i].covered_ms - cut_margin(self->cut));

    if (has_time(self) && last_ms >= topic_backup_window_start_ms(backup))
        findings_refuse(backup->restore->findings,
                        "records of %s-%d from that time were deleted before their upload. Its last complete "
                        "backup before that is --at %s",
                        backup->name, self->index, restore_time_print(last_ms, time));
    else if (backup->end_offset != INT64_MAX)
        findings_refuse(
            backup->restore->findings,
            "the backup of %s-%d was compacted with records from offset %lld on, or began later. The "
            "window, remote.backup.delete.delay.ms, begins at %s",
            backup->name, self->index, (long long)backup->end_offset,
            restore_time_print(topic_backup_window_start_ms(backup) + 999, time));
    else
        findings_refuse(backup->restore->findings,
                        "the backup of %s-%d began after that time. Choose a later one", backup->name,
                        self->index);
    return false;
}

static bool plan_backup(const struct planning *self)
{
    const struct backup_entry *chosen = NULL;
    for (size_t i = 0; i < self->known->entries.count; i++) {
        const struct backup_entry *entry = &self->known->entries.items[i];
        if (is_complete(self, entry) && fitting_base(self, entry->state) && is_newer(entry, chosen))
            chosen = entry;
    }
    if (!chosen)
        return refuse_without_base(self);

    take_backup(self, chosen->state, fitting_base(self, chosen->state));
    if (has_time(self))
        limit_by_time(self, chosen->state);
    else
        warn_of_earlier_backup(self);
    return true;
}

/* ---- a tiered partition ---- */

struct tiered_past {
    int64_t start;                  /* The log start offset in the last checkpoint before the time. */
    const struct tier_state *state; /* The earliest that covers the time, or else the newest. */
};

static int64_t tiered_end(const struct tier_state *state)
{
    return max_of(state->head.end, state->start);
}

/* With a time, it lowers the range's end. */
static struct tiered_past limit_tiered(const struct planning *self, int64_t start_ms)
{
    const struct checkpoint_set *set = self->cut->set;
    struct tiered_past past = {.state = &self->known->state};

    for (size_t c = 0; c < set->checkpoints.count; c++) {
        const struct tier_checkpoint *checkpoint = &set->checkpoints.items[c].content;
        for (size_t i = 0; i < checkpoint->partitions.count; i++) {
            const struct checkpoint_partition *entry = &checkpoint->partitions.items[i];
            if (entry->index != self->index || !uuid_eq(entry->topic_id, self->backup->topic->id))
                continue;

            if (checkpoint->stamp.written_ms + cut_margin(self->cut) <= start_ms)
                past.start = max_of(past.start, entry->state.start);
            if (!covers(self, checkpoint_covered_ms(checkpoint, entry->covered_ms)))
                continue;

            self->range->end = min_of(self->range->end, entry->state.head.end);
            if (tiered_end(&entry->state) < tiered_end(past.state))
                past.state = &entry->state;
        }
    }
    return past;
}

static bool has_window(const struct planning *self)
{
    return image_backup_since_ms(self->cut->settings.image) > 0;
}

/* Without a window, the objects of deleted records may leave the store during the read. */
static bool passes_gaps(const struct planning *self)
{
    return self->backup->restore->options.allow_incomplete && has_time(self) && has_window(self);
}

/* A refusal names only the newest offset, because the search has ended there. */
static bool accept_removed(const struct planning *self, int64_t from, int64_t end)
{
    struct restore *restore = self->backup->restore;
    if (passes_gaps(self))
        return restore_accept_gap(
            restore, arena_printf(&restore->arena,
                                  CUT_MISSING
                                  "offsets %lld to %lld of %s-%d. They were deleted before their upload, or "
                                  "an object that leads to them is gone. " TRANSACTION_WARNING,
                                  (long long)from, (long long)end - 1, self->backup->name, self->index));

    const char *reason = "It was deleted before its upload, or its objects are gone. Choose another time";
    if (!has_window(self))
        reason = "Only a cluster with a backup keeps the deleted records of a tiered topic";

    return restore_accept_gap(
        restore, arena_printf(&restore->arena,
                              CUT_MISSING "offset %lld of %s-%d, which was deleted since that time. %s",
                              (long long)end - 1, self->backup->name, self->index, reason));
}

static bool accept_passed(const struct planning *self, const struct tier_place *place,
                          const struct tier_loss *gap)
{
    self->range->has_gaps = true;
    if (gap->cause.segment.sequence && !check_listed(self, place, &gap->cause))
        return false;
    return accept_removed(self, gap->from, gap->to);
}

static void warn_of_removed(const struct planning *self)
{
    struct restore *restore = self->backup->restore;
    restore_warn(restore, arena_printf(&restore->arena,
                                       "%s-%d begins at offset %lld. The store lacks the deleted record "
                                       "before that; --at with an earlier time may give more",
                                       self->backup->name, self->index, (long long)self->range->start));
}

/* Adds the segments that have left the list since `from`, and sets the range's start. */
static bool add_removed(const struct planning *self, const struct tier_state *state, int64_t from)
{
    struct restore *restore = self->backup->restore;
    const struct tier_place place = cut_place(self->cut, self->backup->topic, self->index);
    struct tier_removed removed = {.from = from,
                                   .generations = self->cut->generations.ids,
                                   .generation_count = self->cut->generations.count,
                                   .passes_gaps = passes_gaps(self)};
    struct tier_access access;

    tier_access_init(&access, restore->store, &place, state);
    enum err err = tier_find_removed(&access, &removed, &self->range->runs);
    bool good = !err || restore_store_failed(restore, err, &access.why);
    tier_access_free(&access);

    for (size_t i = removed.gaps.count; good && i-- > 0;)
        good = accept_passed(self, &place, &removed.gaps.items[i]);
    vec_free(&removed.gaps);

    self->range->start = removed.start;
    if (!good || removed.start == from)
        return good;
    if (has_window(self) && removed.cause.segment.sequence && !check_listed(self, &place, &removed.cause))
        return false;
    if (has_time(self))
        return accept_removed(self, from, removed.start);

    if (!removed.is_whole)
        warn_of_removed(self);
    return true;
}

/* The objects of the first *checked runs are known to be in the store. */
static bool plan_tiered(const struct planning *self, size_t *checked)
{
    const struct topic_backup *backup = self->backup;
    const struct tier_state *newest = &self->known->state;
    struct backup_state former = image_former_backup(self->cut->settings.image, backup->topic, self->index);
    if (!has_time(self) && backup_end(&former) > newest->head.end) {
        take_backup(self, &former, &former.base);
        return true;
    }

    struct tiered_past past = {newest->start, newest};
    if (has_time(self) || has_window(self))
        past = limit_tiered(self, has_time(self) ? backup->at_ms : topic_backup_window_start_ms(backup));

    struct tier_state run = *past.state;
    int64_t first_lacking = max_of(run.head.end, past.start);
    if (has_time(self) && run.start > first_lacking) {
        if (!accept_removed(self, first_lacking, run.start))
            return false;

        bool has_earlier_records = passes_gaps(self) && past.start < run.head.end;
        if (!has_earlier_records)
            past.start = run.start;
    }

    self->range->start = past.start;
    if (past.start < run.first_base && !add_removed(self, past.state, past.start))
        return false;

    *checked = self->range->runs.count;
    run.start = max_of(self->range->start, run.first_base);
    vec_push(&self->range->runs, run);
    return true;
}

/* ---- the last uploads, and the objects ---- */

static int64_t end_of_runs(const struct tier_range *range)
{
    int64_t end = range->start;
    for (size_t i = 0; i < range->runs.count; i++)
        end = max_of(end, range->runs.items[i].head.end);
    return end;
}

/* A tiered partition's tail begins after the records that were deleted before their upload. */
static bool passes_gap_before_tail(const struct planning *self)
{
    struct tier_range *range = self->range;
    int64_t base = self->known->tail->segments.first_base;
    if (!passes_gaps(self) || self->known->is_backup || base >= range->end)
        return false;

    range->has_gaps = true;
    return accept_removed(self, end_of_runs(range), base);
}

/* A tail that continues no run is the whole log as of the shutdown, so it serves no earlier time.
 * Returns whether it has replaced the runs. */
static bool add_tail(const struct planning *self)
{
    const struct checkpoint_tail *tail = self->known->tail;
    struct tier_range *range = self->range;
    if (!tail || !tier_segment_count(&tail->segments))
        return false;

    bool continues = !tail->is_whole_log &&
                     (tail->segments.first_base <= end_of_runs(range) || passes_gap_before_tail(self));
    if (continues) {
        vec_push(&range->runs, tail->segments);
    } else if (!has_time(self) && range->end == INT64_MAX) {
        bool drops_tiered = !self->known->is_backup && end_of_runs(range) > range->start;

        range->runs.count = 0;
        vec_push(&range->runs, tail->segments);
        range->start = max_of(tail->start, tail->segments.start);
        if (drops_tiered)
            warn_of_removed(self);
        return true;
    }
    return false;
}

/* Appends those parts of the access's list whose segments have both their objects. */
static enum err add_intact_runs(struct tier_access *access, bool has_checksums, tier_runs *intact)
{
    struct tier_cut rest = {.cut_ms = INT64_MAX, .survey.has_checksums = has_checksums};
    tier_runs runs = {0};

    enum err err = tier_plan_cut(access, &rest);
    cut_add_runs(&rest, true, &runs);
    for (size_t i = 0; !err && i < runs.count; i++)
        if (runs.items[i].head.index_size > 0)
            vec_push(intact, runs.items[i]);

    vec_free(&runs);
    tier_cut_free(&rest);
    return err;
}

/* With `extends`, the run gains the segments that were uploaded after the checkpoints. */
static bool add_checked_run(const struct planning *self, struct tier_state run, bool extends)
{
    struct restore *restore = self->backup->restore;
    const struct tier_place place = cut_place(self->cut, self->backup->topic, self->index);
    struct tier_survey survey = {.generations = self->cut->generations.ids,
                                 .generation_count = extends,
                                 .has_checksums =
                                     brokers_support_level(self->cut->settings.image, CAIRN_BACKUP)};
    struct tier_access access;

    run.start = max_of(run.start, self->range->start);
    tier_access_init(&access, restore->store, &place, &run);
    enum err err = tier_survey(&access, &survey);
    bool good = !err, has_gap = false;

    /* A newer segment no longer lists those that were trimmed before its upload, so it gets a run of its own.
     */
    bool is_extended = good && access.state.head.end > run.head.end && survey.segments.count;
    if (is_extended && survey.segments.items[0].segment.base > max_of(run.start, run.first_base)) {
        good = add_checked_run(self, run, false);
        access.state.start = survey.segments.items[0].segment.base;
    }

    for (size_t i = 0; good && i < survey.segments.count; i++) {
        const struct surveyed_segment *listed = &survey.segments.items[i];
        good = check_listed(self, &place, listed);
        has_gap |= !(listed->has_log && listed->has_index) && listed->segment.base < self->range->end;
    }

    if (access.state.head.end <= run.head.end)
        access.state = run;
    self->range->has_gaps |= has_gap;
    if (good && has_gap)
        err = add_intact_runs(&access, survey.has_checksums, &self->range->runs);
    else
        vec_push(&self->range->runs, access.state);

    if (err)
        good = restore_store_failed(restore, err, &access.why);
    vec_free(&survey.segments);
    tier_access_free(&access);
    return good;
}

bool topic_backup_plan(struct topic_backup *backup, int32_t index, struct tier_range *range)
{
    const struct planning self = {.backup = backup,
                                  .cut = &backup->cut,
                                  .known = cut_partition_of(&backup->cut, backup->topic->id, index),
                                  .index = index,
                                  .range = range};
    *range = (struct tier_range){.end = backup->end_offset, .at_ms = backup->at_ms};
    size_t checked = 0;
    verify(self.known);

    if (!check_window(&self) || !(self.known->is_backup ? plan_backup(&self) : plan_tiered(&self, &checked)))
        return false;
    if (add_tail(&self))
        checked = 0;

    tier_runs planned = range->runs;
    bool good = true;
    range->runs = (tier_runs){0};
    for (size_t i = 0; good && i < planned.count; i++) {
        bool extends = i + 1 == planned.count && !has_time(&self) && !self.known->tail;
        if (i < checked)
            vec_push(&range->runs, planned.items[i]);
        else
            good = add_checked_run(&self, planned.items[i], extends);
    }

    vec_free(&planned);
    return good;
}
