/*
 * cut_backups.c - which of a partition's backups a restore takes; see cut.h.
 *
 * Each checkpoint has a state, and each state one or two bases. The choice is the latest state, with its
 * newest base, that fits the cut and has all its objects. A copy of the store that took long has the objects
 * of an earlier state than its newest checkpoint.
 */
#include "broker/services/restore/cut.h"

#include "broker/base/metadata/remote_deletions.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "common/minmax.h"

struct lost_part { /* No state with this base is complete if it goes beyond this offset. */
    int64_t taken_ms;
    int64_t offset;
};

struct choosing {
    struct cut *cut;
    struct cut_partition *known;
    struct tier_access *access;
    bool needs_indexes; /* Its batches are read by cut_group_offsets(). */
    bool is_closed;     /* All that was deleted before the shutdown stays deleted. */
    VEC(struct lost_part) lost;
};

struct backup_option {
    const struct backup_state *state;
    const struct backup_base *base;
    int64_t cut_ms;
};

/* A checkpoint may also repeat earlier states of the same backup. */
static bool is_newer(const struct backup_entry *entry, const struct backup_entry *other)
{
    if (entry->metadata_offset != other->metadata_offset)
        return entry->metadata_offset > other->metadata_offset;
    return entry->state->version > other->state->version;
}

static const struct backup_entry *newest_entry(const struct cut_partition *known)
{
    const struct backup_entry *newest = &known->entries.items[0];
    for (size_t i = 1; i < known->entries.count; i++)
        if (is_newer(&known->entries.items[i], newest))
            newest = &known->entries.items[i];
    return newest;
}

/* A trim (backup/backup_trim.c) keeps a base's time, and also applies to the earlier states with that base.
 */
static int64_t trimmed_start(const struct choosing *self, const struct backup_option *option)
{
    const struct backup_entry *newest = NULL;

    for (size_t i = 0; i < self->known->entries.count; i++) {
        const struct backup_entry *entry = &self->known->entries.items[i];

        /* The option's base may have been a `next`, and have replaced that of its state before the trim. */
        int64_t taken_ms = entry->state->base.taken_ms;
        bool is_same = taken_ms == option->state->base.taken_ms || taken_ms == option->base->taken_ms;
        if (is_same && (!newest || is_newer(entry, newest)))
            newest = entry;
    }
    return newest ? backup_base_start(&newest->state->base) : 0;
}

/* A later start may be the result of a transaction that the cut aborts, as in Kafka Streams. */
static int64_t start_at_cut(const struct choosing *self, const struct backup_option *option)
{
    int64_t start = max_of(backup_base_start(option->base), trimmed_start(self, option));
    if (self->is_closed)
        return max_of(option->state->start, start);

    for (size_t i = 0; i < self->known->entries.count; i++) {
        const struct backup_state *state = self->known->entries.items[i].state;
        bool is_early =
            state->start_ms + cut_margin(self->cut) < option->cut_ms || has_bug(BUG_START_TOO_NEW);
        if (is_early && state->start > start && state->start <= option->state->start)
            start = state->start;
    }
    return start;
}

/* `finds_newer`: segments that were uploaded after the checkpoint count too. */
static enum err plan_list(struct choosing *self, struct tier_state list, bool finds_newer,
                          struct tier_cut *out)
{
    const struct tier_generations *generations = &self->cut->generations;
    tier_cut_free(out);

    /* All of it is copied, so there is no need to look for late commits. */
    *out = (struct tier_cut){
        .cut_ms = INT64_MAX,
        .survey = {.generations = generations->ids, .generation_count = finds_newer, .has_checksums = true}};
    self->access->state = list;
    return tier_plan_cut(self->access, out);
}

/* The first offset that it lacks; INT64_MAX: none. */
static int64_t first_loss(const struct choosing *self, const struct tier_cut *list)
{
    for (size_t i = 0; i < list->losses.count; i++)
        if (list->losses.items[i].kind != LOSS_INDEX || self->needs_indexes)
            return list->losses.items[i].from;
    return INT64_MAX;
}

static struct tier_state list_from(struct tier_state list, int64_t start)
{
    list.start = max_of(start, list.start);
    return list;
}

/* Sets the partition's result. *lost: the first offset that it lacks, or INT64_MAX. */
static enum err plan_option(struct choosing *self, const struct backup_option *option, int64_t *lost)
{
    struct cut_partition *known = self->known;
    int64_t start = start_at_cut(self, option);
    struct tier_state log = list_from(option->state->log, max_of(start, option->base->end));

    enum err err = plan_list(self, list_from(option->base->segments, start), false, &known->base);
    if (!err)
        err = plan_list(self, log, cut_takes_newer(self->cut), &known->segments);

    /* A later segment may be incomplete, or from after a trim, so that its index lacks the oldest ones. */
    if (!err && first_loss(self, &known->segments) != INT64_MAX) {
        err = plan_list(self, log, false, &known->segments);
        if (!err && first_loss(self, &known->segments) != INT64_MAX)
            err = plan_list(self, log, cut_takes_newer(self->cut), &known->segments);
    }
    if (err)
        return err;

    known->runs.count = 0;
    cut_add_runs(&known->base, true, &known->runs);
    cut_add_runs(&known->segments, true, &known->runs);
    known->start = known->runs.count ? known->runs.items[0].start : known->segments.end;
    known->end = known->runs.count ? vec_last(&known->runs).head.end : known->start;

    *lost = first_loss(self, &known->base);
    if (*lost == INT64_MAX)
        *lost = first_loss(self, &known->segments);
    return OK;
}

static bool is_known_incomplete(const struct choosing *self, const struct backup_option *option)
{
    for (size_t i = 0; i < self->lost.count; i++)
        if (self->lost.items[i].taken_ms == option->base->taken_ms &&
            self->lost.items[i].offset < backup_end(option->state))
            return true;
    return false;
}

static enum err try_entry(struct choosing *self, const struct backup_entry *entry, int64_t cut_ms,
                          bool *found)
{
    const struct backup_base *const bases[] = {&entry->state->next, &entry->state->base};
    enum err err = OK;

    for (size_t i = !backup_has_next(entry->state); !err && !*found && i < countof(bases); i++) {
        struct backup_option option = {entry->state, bases[i], cut_ms};
        int64_t lost = INT64_MAX;
        if (!cut_base_fits(self->cut, option.base, cut_ms) || is_known_incomplete(self, &option))
            continue;

        err = plan_option(self, &option, &lost);
        *found = !err && lost == INT64_MAX;
        mark_if(!err && !*found, "backup", "a restore skips a backup that lacks an object");
        if (!err && !*found)
            vec_push(&self->lost, ((struct lost_part){option.base->taken_ms, lost}));
    }
    return err;
}

static bool has_begun_again(const struct choosing *self)
{
    return !cut_base_fits(self->cut, &self->known->entries.items[0].state->base, self->cut->cut_ms);
}

/* The brokers delete what only a cut before covered_ms needs, so only a lost object leads there. */
static int64_t earliest_cut_ms(const struct choosing *self)
{
    const struct cut *cut = self->cut;
    if (!has_begun_again(self))
        return 0;
    if (cut->is_latest)
        return cut->cut_ms;

    int64_t covered_ms = image_restore_point(cut->settings.image).covered_ms;
    return !self->lost.count && covered_ms <= cut->cut_ms ? covered_ms : 0;
}

static enum err choose_fitting(struct choosing *self, int64_t *whole_ms, bool *found)
{
    struct cut_partition *known = self->known;
    int64_t joined_ms = known->untiered_ms - cut_margin(self->cut);
    enum err err = OK;

    for (size_t i = 0; !err && !*found && i < known->entries.count; i++) {
        const struct backup_entry *entry = &known->entries.items[i];
        int64_t covered_ms = entry->covered_ms - cut_margin(self->cut);
        int64_t cut_ms = min_of(covered_ms, self->cut->cut_ms);
        if (cut_ms <= 0 || cut_ms < earliest_cut_ms(self))
            break;

        /* The cut does not go back beyond the time at which the partition joined it. */
        if (cut_ms < self->cut->cut_ms && self->cut->cut_ms <= joined_ms)
            break;
        if (cut_ms < self->cut->cut_ms && cut_ms < joined_ms)
            cut_ms = joined_ms;

        err = try_entry(self, entry, cut_ms, found);
        mark_if(*found && cut_ms < *whole_ms, "backup",
                "a restore goes back to the time of an earlier backup");
        if (*found && cut_ms < *whole_ms)
            *whole_ms = cut_ms;
        if (*found && cut_ms < self->cut->cut_ms && has_begun_again(self) && !self->lost.count)
            known->has_moved_cut = true;
        if (*found && i > 0 && self->lost.count && known->end < backup_end(known->entries.items[0].state))
            known->lost_offset = self->lost.items[0].offset;
    }
    return err;
}

/* Takes what is left of the newest state. With its older base, compaction has removed less. */
static enum err choose_newest(struct choosing *self, int64_t cut_ms)
{
    const struct backup_entry *newest = newest_entry(self->known);
    struct backup_option option = {newest->state, &newest->state->base, cut_ms};
    int64_t lost;
    enum err err = plan_option(self, &option, &lost);
    if (err || lost == INT64_MAX || !backup_has_next(newest->state) || lost >= newest->state->next.end)
        return err;

    option.base = &newest->state->next;
    return plan_option(self, &option, &lost);
}

/* The partition as its last broker had it: the newest committed state, or the tail alone. */
static enum err choose_closed(struct choosing *self, bool *found)
{
    const struct checkpoint_tail *tail = self->known->tail;
    struct backup_state *state = arena_alloc(&self->cut->arena, sizeof *state);
    const struct topic *topic = image_topic_by_id(self->cut->settings.image, tail->topic_id);
    const struct backup_entry *newest = newest_entry(self->known);

    *state = image_backup_state(self->cut->settings.image, str_of(topic->name), tail->index);
    if (newest->metadata_offset > self->cut->stamp.metadata_offset)
        *state = *newest->state;
    if (tail->is_whole_log)
        *state = (struct backup_state){.base = {.segments = tail->segments, .end = tail->end}};
    state->start = max_of(tail->start, state->start);

    self->is_closed = true;
    return try_entry(self, &(struct backup_entry){.state = state}, INT64_MAX, found);
}

enum err cut_backup(struct cut *cut, const struct topic *topic, struct tier_access *access, int64_t *whole_ms)
{
    struct cut_partition *known = cut_partition_of(cut, topic->id, access->place.index);
    struct choosing self = {.cut = cut,
                            .known = known,
                            .access = access,
                            .needs_indexes = strcmp(topic->name, BACKUP_OFFSETS_TOPIC) == 0};
    bool has_part = !cut_reason_to_pass_over(cut, topic);
    bool found = false;

    enum err err = OK;
    if (known->tail && (cut->is_shut_down || !has_part))
        err = choose_closed(&self, &found);
    else if (has_part)
        err = choose_fitting(&self, whole_ms, &found);

    known->is_doubtful = has_part && !found;
    mark_if(!err && known->is_doubtful, "backup", "a restore finds no complete backup of a partition");
    if (!err && !found && known->tail && known->tail->is_whole_log)
        err = choose_closed(&self, &found);
    if (!err && !found)
        err = choose_newest(&self, has_part ? cut->cut_ms : INT64_MAX);

    vec_free(&self.lost);
    return err;
}

enum err cut_former_backup(struct cut *cut, const struct topic *topic, struct tier_access *access)
{
    struct cut_partition *known = cut_partition_of(cut, topic->id, access->place.index);
    struct backup_state state = image_former_backup(cut->settings.image, topic, access->place.index);
    known->has_former_backup = false;
    if (backup_end(&state) <= known->end)
        return OK;

    struct cut_partition former = {0};
    struct choosing self = {.cut = cut, .known = &former, .access = access, .is_closed = true};
    int64_t lost = 0;
    state.start = max_of(known->state.start, state.start);
    enum err err = plan_option(&self, &(struct backup_option){&state, &state.base, cut->cut_ms}, &lost);

    known->lost_offset = lost == INT64_MAX ? -1 : lost;
    if (!err && lost == INT64_MAX) {
        tier_cut_free(&known->segments);
        known->segments = (struct tier_cut){.kept.start = former.start, .end = former.end};
        known->runs.count = 0;
        for (size_t i = 0; i < former.runs.count; i++)
            vec_push(&known->runs, former.runs.items[i]);
        known->start = former.start;
        known->end = former.end;
        mark_reached("backup,tiers", "a restore uses the former backup of a tiered partition");
        known->has_former_backup = true;
    }

    tier_cut_free(&former.segments);
    tier_cut_free(&former.base);
    vec_free(&former.runs);
    return err;
}
