/*
 * verify_segments.c - the segments that a plan needs; see verify.h.
 *
 * A plan leaves out what the store lacks. So where it has had to, the segments that the checkpoints list are
 * needed too, and their download names the objects.
 */
#include "broker/tools/cli/restore/verify.h"
#include "common/minmax.h"

struct collecting {
    struct verification *verification;
    const struct cut *cut;
    const struct cut_partition *known;
    const struct tier_place *place;
    const char *topic;
    int64_t expired_ms; /* Segments from before this time are past retention.ms. */
};

static void add_segment(const struct collecting *self, const struct remote_segment *segment)
{
    struct verification *verification = self->verification;
    char key[STORE_KEY_MAX];
    if (segment->end <= self->known->start && tier_age_ms(segment) < self->expired_ms)
        return;

    tier_key(self->place, segment, ".log", key);
    struct checked_segment *checked = map_get_str(&verification->segments, str_of(key));
    if (!checked) {
        checked = arena_alloc(&verification->arena, sizeof *checked);
        *checked = (struct checked_segment){.place = self->place, .topic = self->topic, .segment = *segment};
        map_put_str(&verification->segments, str_of(key), checked);
    }

    if (checked->plan != verification->plans)
        vec_push(&verification->needed, checked);
    checked->plan = verification->plans;
}

/* Adds the segments of a list that end after `from`. */
static void add_list(const struct collecting *self, struct tier_state list, int64_t from)
{
    struct tier_survey survey = {0};
    struct tier_access access;
    list.start = max_of(from, list.start);
    if (!tier_segment_count(&list) || list.start >= list.head.end)
        return;

    tier_access_init(&access, self->verification->restore.core.store, self->place, &list);
    enum err err = tier_survey(&access, &survey);
    if (err && !access.why.size)
        buf_printf(&access.why, "%s", err_text(err));
    if (err)
        findings_skip(&self->verification->findings, "offsets %lld to %lld of %s-%d: %.*s",
                      (long long)list.start, (long long)list.head.end - 1, self->topic, self->place->index,
                      BUF_ARG(access.why));

    for (size_t i = 0; !err && i < survey.segments.count; i++)
        add_segment(self, &survey.segments.items[i].segment);
    vec_free(&survey.segments);
    tier_access_free(&access);
}

/* INT64_MAX: the plan has not had to leave anything out. */
static int64_t first_loss(const struct cut_partition *known)
{
    const struct tier_cut *const lists[] = {&known->base, &known->segments};
    int64_t offset = known->lost_offset >= 0 ? known->lost_offset : INT64_MAX;

    for (size_t i = 0; i < countof(lists); i++)
        if (lists[i]->losses.count && lists[i]->losses.items[0].from < offset)
            offset = lists[i]->losses.items[0].from;
    return offset;
}

static void add_lost(const struct collecting *self, int64_t from)
{
    if (!self->known->is_backup) {
        add_list(self, self->known->state, from);
        return;
    }

    const struct backup_state *state = self->known->entries.items[0].state;
    bool takes_next = backup_has_next(state) && cut_base_fits(self->cut, &state->next, self->cut->cut_ms);
    const struct backup_base *base = takes_next ? &state->next : &state->base;
    add_list(self, base->segments, from);
    add_list(self, state->log, max_of(from, base->end));
}

static void add_partition(const struct collecting *self)
{
    const struct cut_partition *known = self->known;
    if (first_loss(known) != INT64_MAX)
        add_lost(self, first_loss(known));
    if (!known->is_backup)
        add_list(self, known->segments.kept, 0);

    for (size_t i = 0; i < known->runs.count; i++) {
        const struct tier_state *run = &known->runs.items[i];
        if (run->head.index_size)
            add_list(self, *run, 0);
        else
            add_segment(self, &run->head);
    }
}

static int64_t expired_before_ms(const struct verification *self, const struct topic *topic)
{
    const struct cut *cut = &self->draft.cut;
    int64_t retention_ms = topic_setting_int(&cut->settings, str_of(topic->name), "retention.ms");
    bool expires = retention_ms >= 0 && image_is_tiered(cut->settings.image, str_of(topic->name));
    return expires ? self->restore.core.now_ms - retention_ms : INT64_MIN;
}

void verify_segments_collect(struct verification *self)
{
    const struct cut *cut = &self->draft.cut;
    const struct topic *topic;
    int64_t left = cut->partition_count;
    self->progress.total = 0;

    for (size_t at = 0; map_next(&cut->settings.image->topics, &at, &topic);) {
        struct collecting collecting = {.verification = self,
                                        .cut = cut,
                                        .topic = arena_str(&self->arena, str_of(topic->name)).data,
                                        .expired_ms = expired_before_ms(self, topic)};

        for (int32_t i = 0; (collecting.known = cut_partition_of(cut, topic->id, i)); i++, left--) {
            struct tier_place *place = arena_alloc(&self->arena, sizeof *place);
            *place = cut_place(cut, topic, i);
            collecting.place = place;

            progress_show(&self->progress, verify_now_ms(), left,
                          "Listed the segments of %lld of %lld partitions",
                          (long long)(cut->partition_count - left), (long long)cut->partition_count);
            add_partition(&collecting);
        }
    }
}

/* ---- what the cluster has deleted since ---- */

static bool has_dropped(const struct cut *later, const struct tier_place *place, int64_t end)
{
    const struct cut_partition *known = cut_partition_of(later, place->topic_id, place->index);
    return known && !known->is_backup && known->state.start >= end;
}

static void remove_note(finding_list *notes, const char *text)
{
    for (size_t i = 0; i < notes->count; i++)
        if (strcmp(notes->items[i], text) == 0) {
            mem_free(notes->items[i]);
            vec_remove(notes, i);
            return;
        }
}

static void drop_notes(struct verification *self, const struct cut *later, const struct topic *topic,
                       int32_t index)
{
    const struct cut_partition *known = cut_partition_of(&self->draft.cut, topic->id, index);
    const struct restored_partition partition = {topic->name, cut_place(&self->draft.cut, topic, index),
                                                 INT64_MIN};
    struct tier_cut dropped = {0};
    struct findings notes = {0};

    for (size_t i = 0; i < known->segments.losses.count; i++)
        if (has_dropped(later, &partition.place, known->segments.losses.items[i].to))
            vec_push(&dropped.losses, known->segments.losses.items[i]);
    restore_missing_segments(&notes, &partition, &dropped);

    for (size_t i = 0; i < notes.differences.count; i++)
        remove_note(&self->draft.findings.differences, notes.differences.items[i]);
    findings_free(&notes);
    tier_cut_free(&dropped);
}

void verify_segments_drop_expired(struct verification *self, const struct cut *later)
{
    const struct topic *topic;
    size_t kept = 0;
    for (size_t i = 0; i < self->needed.count; i++) {
        struct checked_segment *checked = self->needed.items[i];
        if (segment_is_absent(checked) && has_dropped(later, checked->place, checked->segment.end))
            self->expired++;
        else
            self->needed.items[kept++] = checked;
    }
    self->needed.count = kept;

    for (size_t at = 0; map_next(&self->draft.cut.settings.image->topics, &at, &topic);)
        for (int32_t i = 0; cut_partition_of(&self->draft.cut, topic->id, i); i++)
            drop_notes(self, later, topic, i);
}
