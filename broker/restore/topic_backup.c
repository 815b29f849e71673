/* topic_backup.c - a partition's segments as of a time; see topic_backup.h. */
#include "broker/restore/topic_backup.h"

#include "broker/metadata/levels.h"
#include "broker/metadata/remote_deletions.h"

struct planning {
    struct topic_backup *backup;
    const struct cut *cut;
    const struct cut_partition *known;
    int32_t index;
    struct tier_range *range;
};

static int64_t greater(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static bool has_time(const struct planning *self)
{
    return self->backup->at_ms != INT64_MAX;
}

/* ---- the window ---- */

static bool covers(const struct planning *self, int64_t covered_ms)
{
    return covered_ms - cut_margin(self->cut) >= self->backup->at_ms;
}

static int64_t window_end_ms(const struct planning *self)
{
    if (self->cut->is_shut_down && self->known->tail)
        return self->cut->cut_ms;
    return self->known->covered_ms - cut_margin(self->cut);
}

/* The window is named in whole seconds, so each of its ends can be given to --at. */
static bool check_window(const struct planning *self)
{
    const struct topic_backup *backup = self->backup;
    int64_t start_ms = topic_backup_window_start_ms(backup), end_ms = window_end_ms(self);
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

/* ---- a backup ---- */

static int64_t base_start(const struct backup_base *base)
{
    return tier_segment_count(&base->segments) ? base->segments.start : base->end;
}

static void take_backup(const struct planning *self, const struct backup_state *state,
                        const struct backup_base *base)
{
    struct tier_state log = state->log;
    log.start = greater(log.start, base->end);

    vec_push(&self->range->runs, base->segments);
    vec_push(&self->range->runs, log);
    self->range->start = base_start(base);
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
            range->start = greater(range->start, state->start);
        if (covers(self, entry->covered_ms) && fitting_base(self, state))
            range->end = smaller(range->end, backup_end(state));
    }
}

static void warn_of_earlier_backup(const struct planning *self)
{
    struct restore *restore = self->backup->restore;
    char time[TIME_TEXT];

    for (size_t i = 0; i < self->known->entries.count; i++) {
        const struct backup_entry *entry = &self->known->entries.items[i];
        int64_t until_ms = entry->covered_ms - cut_margin(self->cut);
        if (base_start(&entry->state->base) >= self->range->start ||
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
            last_ms = greater(last_ms, self->known->entries.items[i].covered_ms - cut_margin(self->cut));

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

/* Returns its log start offset in the last checkpoint before the time, and lowers the range's end. */
static int64_t limit_tiered(const struct planning *self)
{
    const struct checkpoint_set *set = self->cut->set;
    int64_t start = 0;

    for (size_t c = 0; c < set->checkpoints.count; c++) {
        const struct tier_checkpoint *checkpoint = &set->checkpoints.items[c].content;
        for (size_t i = 0; i < checkpoint->partitions.count; i++) {
            const struct checkpoint_partition *entry = &checkpoint->partitions.items[i];
            if (entry->index != self->index || !uuid_eq(entry->topic_id, self->backup->topic->id))
                continue;

            if (checkpoint->stamp.written_ms <= self->range->at_ms)
                start = greater(start, entry->state.start);
            if (covers(self, checkpoint_covered_ms(checkpoint, entry->covered_ms)))
                self->range->end = smaller(self->range->end, entry->state.head.end);
        }
    }
    return start;
}

static bool plan_tiered(const struct planning *self)
{
    const struct topic_backup *backup = self->backup;
    const struct tier_state *state = &self->known->state;
    struct backup_state former = image_former_backup(self->cut->settings.image, backup->topic, self->index);
    if (!has_time(self) && backup_end(&former) > state->head.end) {
        take_backup(self, &former, &former.base);
        return true;
    }

    int64_t start = has_time(self) ? limit_tiered(self) : state->start;
    if (start < state->start) {
        findings_refuse(
            backup->restore->findings,
            "offsets %lld to %lld of %s-%d were deleted since that time, and a tiered topic keeps no "
            "deleted records. Without --at the command reads the rest",
            (long long)start, (long long)state->start - 1, backup->name, self->index);
        return false;
    }

    vec_push(&self->range->runs, *state);
    self->range->start = state->start;
    return true;
}

/* ---- the last uploads, and the objects ---- */

static int64_t end_of_runs(const struct tier_range *range)
{
    int64_t end = range->start;
    for (size_t i = 0; i < range->runs.count; i++)
        end = greater(end, range->runs.items[i].head.end);
    return end;
}

/* A tail that continues no run is the whole log as of the shutdown, so it serves no earlier time. */
static void add_tail(const struct planning *self)
{
    const struct checkpoint_tail *tail = self->known->tail;
    struct tier_range *range = self->range;
    if (!tail || !tier_segment_count(&tail->segments))
        return;

    bool continues = !tail->is_whole_log && tail->segments.first_base <= end_of_runs(range);
    if (continues) {
        vec_push(&range->runs, tail->segments);
    } else if (!has_time(self) && range->end == INT64_MAX) {
        range->runs.count = 0;
        vec_push(&range->runs, tail->segments);
        range->start = greater(tail->start, tail->segments.start);
    }
}

static bool check_listed(const struct planning *self, const struct tier_place *place,
                         const struct surveyed_segment *listed)
{
    const struct remote_segment *segment = &listed->segment;
    char key[STORE_KEY_MAX];
    if ((listed->has_log && listed->has_index) || segment->base >= self->range->end)
        return true;

    tier_key(place, segment, listed->has_log ? ".index" : ".log", key);
    findings_refuse(
        self->backup->restore->findings,
        CUT_MISSING "%s, with offsets %lld to %lld of %s-%d. Put it back, from a copy of the store", key,
        (long long)segment->base, (long long)segment->end - 1, self->backup->name, self->index);
    return false;
}

/* With `extends`, the run gains the segments that were uploaded after the checkpoints. */
static bool check_run(const struct planning *self, struct tier_state *run, bool extends)
{
    struct restore *restore = self->backup->restore;
    const struct tier_place place = cut_place(self->cut, self->backup->topic, self->index);
    struct tier_survey survey = {.generations = self->cut->generations.ids,
                                 .generation_count = extends,
                                 .has_checksums =
                                     brokers_support_level(self->cut->settings.image, CAIRN_BACKUP)};
    struct tier_access access;

    run->start = greater(run->start, self->range->start);
    tier_access_init(&access, restore->store, &place, run);
    enum err err = tier_survey(&access, &survey);
    bool good = !err || restore_store_failed(restore, err, &access.why);
    for (size_t i = 0; good && i < survey.segments.count; i++)
        good = check_listed(self, &place, &survey.segments.items[i]);

    if (access.state.head.end > run->head.end)
        *run = access.state;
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
    verify(self.known);

    if (!check_window(&self) || !(self.known->is_backup ? plan_backup(&self) : plan_tiered(&self)))
        return false;
    add_tail(&self);

    for (size_t i = 0; i < range->runs.count; i++) {
        bool extends = i + 1 == range->runs.count && !has_time(&self) && !self.known->tail;
        if (!check_run(&self, &range->runs.items[i], extends))
            return false;
    }
    return true;
}
