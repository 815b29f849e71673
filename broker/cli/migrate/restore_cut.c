/*
 * restore_cut.c - the cut, each partition's segments, and the group offsets; see restore.h.
 *
 * THE CUT is the earliest time that any tiered partition is covered until (struct checkpoint_partition), less
 * a margin, as the markers' times are by the coordinator's clock. storage/tier_cut.h applies it.
 */
#include "broker/cli/migrate/restore.h"
#include "broker/metadata/mirrors.h"
#include "broker/metadata/settings.h"

#include <stdio.h>

enum { MARGINS_IN_INTERVAL = 8, MARGIN_MS_MAX = 10000, INTERVALS_EXPECTED = 2, INTERVALS_RECENT = 3 };

struct known { /* Of one tiered partition. */
    struct tier_state state;
    int64_t metadata_offset; /* That the state is of. */
    int64_t covered_ms;      /* As its leaders report it. */
    int64_t untiered_ms;     /* When it was not tiered yet, if that was recent. */
    struct tier_cut cut;
};

struct cutting {
    struct restore *restore;
    struct restore_draft *draft;
    struct settings settings; /* With the source's metadata. */
    struct arena arena;
    struct map topics; /* Topic id -> struct known, one for each partition. */
    struct tier_generations generations;
    int64_t partition_count;
    int64_t whole_ms; /* The latest cut that no lost segment has a transaction before, as far as is known. */
};

bool restore_is_tiered(const struct image *image, const struct topic *topic)
{
    return str_is_any_case(
        str_of(image_config(image, RESOURCE_TOPIC, str_of(topic->name), "remote.storage.enable")), "true");
}

static struct known *known_of(const struct cutting *self, struct uuid topic_id, int32_t index)
{
    struct known *all = map_get(&self->topics, &topic_id, sizeof topic_id);
    return all && topic_partition(image_topic_by_id(self->settings.image, topic_id), index) ? &all[index]
                                                                                            : NULL;
}

static void raise_to(int64_t *number, int64_t least)
{
    *number = least > *number ? least : *number;
}

/* ---- what the checkpoints say ---- */

static void take_metadata(struct cutting *self)
{
    const struct image *image = self->settings.image;
    const struct topic *topic;
    for (size_t at = 0; map_next(&image->topics, &at, &topic);) {
        if (!restore_is_tiered(image, topic) || topic->partition_count == 0)
            continue;
        struct known *all = arena_zalloc(&self->arena, (size_t)topic->partition_count * sizeof *all);
        for (int32_t i = 0; i < topic->partition_count; i++)
            all[i] = (struct known){.state = image_tier_state(image, str_of(topic->name), i),
                                    .metadata_offset = image->next_offset};
        self->partition_count += topic->partition_count;
        map_put(&self->topics, &topic->id, sizeof topic->id, all);
    }
}

static void take_partitions(struct cutting *self, const struct tier_checkpoint *checkpoint)
{
    const struct checkpoint_stamp *stamp = &checkpoint->stamp;
    for (size_t i = 0; i < checkpoint->partitions.count; i++) {
        const struct checkpoint_partition *entry = &checkpoint->partitions.items[i];
        struct known *known = known_of(self, entry->topic_id, entry->index);
        if (!known)
            continue;
        raise_to(&known->covered_ms,
                 entry->covered_ms == COVERED_UNTIL_STAMP ? stamp->confirmed_ms : entry->covered_ms);
        if (stamp->metadata_offset > known->metadata_offset) {
            known->state = entry->state;
            known->metadata_offset = stamp->metadata_offset;
        }
    }
}

/*
 * Notes which partitions were not tiered yet. Only recent checkpoints count, as those of a removed broker
 * stay forever. Returns whether the metadata checkpoint has all partitions that this one knows.
 */
static bool take_topics(struct cutting *self, const struct tier_checkpoint *checkpoint)
{
    const struct restore_source *source = self->draft->source;
    struct map counts = {0};
    const struct topic *topic;
    bool complete = true;
    for (size_t i = 0; i < checkpoint->topics.count; i++) {
        struct checkpoint_topic *listed = &checkpoint->topics.items[i];
        map_put(&counts, &listed->id, sizeof listed->id, listed);
        complete &= known_of(self, listed->id, listed->partition_count - 1) != NULL;
    }
    bool is_older = checkpoint->stamp.metadata_offset < self->settings.image->next_offset;
    bool is_recent = (source->newest_ms - checkpoint->stamp.confirmed_ms) / INTERVALS_RECENT <=
                     source->metadata->stamp.interval_ms;
    for (size_t at = 0; is_older && is_recent && map_next(&self->settings.image->topics, &at, &topic);) {
        const struct checkpoint_topic *listed = map_get(&counts, &topic->id, sizeof topic->id);
        struct known *known;
        for (int32_t i = listed ? listed->partition_count : 0; (known = known_of(self, topic->id, i)); i++)
            raise_to(&known->untiered_ms, checkpoint->stamp.confirmed_ms);
    }
    map_free(&counts);
    return complete;
}

/* Returns until when the metadata checkpoint lacks no tiered partition. */
static int64_t take_checkpoints(struct cutting *self)
{
    const struct restore_source *source = self->draft->source;
    int64_t complete_ms = source->metadata->stamp.confirmed_ms;
    take_metadata(self);
    for (size_t i = 0; i < source->checkpoints.count; i++) {
        const struct tier_checkpoint *checkpoint = &source->checkpoints.items[i].content;
        if (checkpoint->kind != CHECKPOINT_STATE)
            continue;
        take_partitions(self, checkpoint);
        if (take_topics(self, checkpoint))
            raise_to(&complete_ms, checkpoint->stamp.confirmed_ms);
    }
    return complete_ms;
}

/* ---- the time ---- */

/* NULL: the topic's transactions are cut like all others. */
static const char *reason_to_pass_over(const struct cutting *self, const struct topic *topic)
{
    struct mirrored_topic mirrored = image_mirrored_topic(self->settings.image, str_of(topic->name));
    if (mirrored_is_read_only(&mirrored))
        return "was mirrored from another cluster";
    return topic_setting_bool(&self->settings, str_of(topic->name), "remote.log.copy.disable")
               ? "has remote.log.copy.disable=true"
               : NULL;
}

/* A single broker has a single clock. */
static int64_t margin_ms(const struct cutting *self)
{
    int64_t ms = self->draft->source->metadata->stamp.interval_ms / MARGINS_IN_INTERVAL;
    if (self->settings.image->brokers.count == 1 && self->draft->source->writers.count == 1)
        return 0;
    return ms < MARGIN_MS_MAX ? ms : MARGIN_MS_MAX;
}

static void choose_time(struct cutting *self, int64_t covered_ms)
{
    struct restore_draft *draft = self->draft;
    const struct topic *topic, *slowest = NULL;
    const struct known *known;
    int32_t index = 0;
    for (size_t at = 0; map_next(&self->settings.image->topics, &at, &topic);) {
        const char *reason = known_of(self, topic->id, 0) ? reason_to_pass_over(self, topic) : NULL;
        if (reason)
            findings_differ(&draft->findings, "topic %s %s, so it may lack its part of a transaction",
                            topic->name, reason);
        for (int32_t i = 0; !reason && (known = known_of(self, topic->id, i)); i++) {
            /* A new partition lacks nothing from before it was tiered, but one with a backlog may. */
            int64_t until_ms = known->covered_ms;
            raise_to(&until_ms, known->untiered_ms);
            if (!known->covered_ms || known->covered_ms < known->untiered_ms)
                findings_differ(
                    &draft->findings,
                    "the uploads of %s-%d had not caught up in any checkpoint, so it may lack older "
                    "records, and its part of a transaction",
                    topic->name, i);
            if (!until_ms || until_ms >= covered_ms)
                continue;
            covered_ms = until_ms;
            slowest = topic;
            index = i;
        }
    }
    int64_t interval_ms = draft->source->metadata->stamp.interval_ms;
    draft->plan.cut_ms = covered_ms - margin_ms(self);
    raise_to(&draft->plan.cut_ms, 0);
    long long behind_s = (draft->source->newest_ms - draft->plan.cut_ms) / 1000;
    if (draft->source->newest_ms - draft->plan.cut_ms <= INTERVALS_EXPECTED * interval_ms)
        return;
    if (!slowest)
        findings_differ(&draft->findings,
                        "the metadata checkpoint lacks a tiered topic or partition, and holds the cut %lld s "
                        "before the last checkpoint",
                        behind_s);
    else
        findings_differ(&draft->findings, "%s-%d holds the cut %lld s before the last checkpoint: %s",
                        slowest->name, index, behind_s,
                        slowest->partitions[index].leader < 0
                            ? "it had no leader"
                            : "a transaction stayed open in it, or its uploads were behind");
}

/* ---- the segments ---- */

static struct tier_place place_of(const struct cutting *self, const struct topic *topic, int32_t index)
{
    struct tier_place place = {.topic_id = topic->id, .index = index};
    tier_place_cluster(&place, self->draft->image->cluster_id);
    return place;
}

/* Until when a checkpoint shows the partition covered by the segments that are left; 0: none does. */
static int64_t covered_without_newest(const struct cutting *self, const struct known *known)
{
    const struct restore_source *source = self->draft->source;
    int64_t ms = 0;
    for (size_t c = 0; c < source->checkpoints.count; c++) {
        const struct tier_checkpoint *checkpoint = &source->checkpoints.items[c].content;
        for (size_t i = 0; i < checkpoint->partitions.count; i++) {
            const struct checkpoint_partition *entry = &checkpoint->partitions.items[i];
            if (entry->state.head.end <= known->cut.end &&
                known_of(self, entry->topic_id, entry->index) == known)
                raise_to(&ms, entry->covered_ms == COVERED_UNTIL_STAMP ? checkpoint->stamp.confirmed_ms
                                                                       : entry->covered_ms);
        }
    }
    return ms;
}

static bool cut_partition(struct cutting *self, const struct topic *topic, int32_t index)
{
    const struct image *image = self->settings.image;
    struct known *known = known_of(self, topic->id, index);
    struct tier_place place = place_of(self, topic, index);
    struct tier_access access;
    tier_cut_free(&known->cut);
    known->cut = (struct tier_cut){
        .cut_ms = self->draft->plan.cut_ms,
        .after_gaps = arg_flag(self->restore->node.args, "--after-gaps"),
        .survey = {.generations = self->generations.ids, .generation_count = self->generations.count}};
    if (!image_mirrored_topic(image, str_of(topic->name)).set) /* A promotion forgets producers. */
        known->cut.producers_kept_ms = broker_setting_int(&self->settings, "producer.id.expiration.ms");

    tier_access_init(&access, self->restore->store, &place, &known->state);
    enum err err = tier_plan_cut(&access, &known->cut);
    bool good = !err || restore_store_failed(self->restore, err, &access.why);
    if (access.state.head.last_epoch > self->draft->plan.leader_epoch)
        self->draft->plan.leader_epoch = access.state.head.last_epoch;
    tier_access_free(&access);

    if (known->cut.lacks_markers && self->partition_count > 1 && !reason_to_pass_over(self, topic)) {
        int64_t ms = covered_without_newest(self, known) - margin_ms(self);
        self->whole_ms = ms > 0 && ms < self->whole_ms ? ms : self->whole_ms;
    }
    return good;
}

static bool add_partition(struct cutting *self, const struct topic *topic, int32_t index)
{
    struct restore_draft *draft = self->draft;
    const struct tier_cut *cut = &known_of(self, topic->id, index)->cut;
    if (cut->tail.head.sequence)
        vec_push(&draft->plan.locals.partitions,
                 ((struct checkpoint_partition){topic->id, index, 0, cut->tail}));
    for (size_t i = 0; i < cut->later.count; i++)
        vec_push(&draft->plan.locals.partitions,
                 ((struct checkpoint_partition){topic->id, index, 0, cut->later.items[i]}));
    draft->plan.has_gaps |= cut->later.count > 0;

    int64_t retention_ms = topic_setting_int(&self->settings, str_of(topic->name), "retention.ms");
    const struct restored_partition partition = {topic->name, place_of(self, topic, index),
                                                 retention_ms < 0 ? INT64_MIN
                                                                  : self->restore->now_ms - retention_ms};
    restore_missing_segments(&draft->findings, &partition, cut);

    struct buf text = {0};
    char key[TIER_INDEX_KEY];
    tier_state_print(&cut->kept, &text);
    buf_put_u8(&text, 0);
    restore_image_set(draft->image, RESOURCE_TIER, topic->name, tier_index_key(index, key).data,
                      cut->kept.version || cut->kept.start ? (const char *)text.data : NULL);
    buf_free(&text);
    return true;
}

static bool free_partition(struct cutting *self, const struct topic *topic, int32_t index)
{
    tier_cut_free(&known_of(self, topic->id, index)->cut);
    return true;
}

static bool each_partition(struct cutting *self,
                           bool (*step)(struct cutting *self, const struct topic *topic, int32_t index))
{
    const struct topic *topic;
    for (size_t at = 0; map_next(&self->settings.image->topics, &at, &topic);)
        for (int32_t i = 0; known_of(self, topic->id, i); i++)
            if (!step(self, topic, i))
                return false;
    return true;
}

/* Where a partition lacks its newest segments, their transactions have to be aborted in the others too. */
static bool cut_partitions(struct cutting *self)
{
    struct restore_plan *plan = &self->draft->plan;
    self->whole_ms = plan->cut_ms;
    bool good = each_partition(self, cut_partition);
    if (!good || self->whole_ms == plan->cut_ms)
        return good;

    findings_differ(&self->draft->findings,
                    "the cut is %lld ms earlier than with all segments, to keep transactions whole",
                    (long long)(plan->cut_ms - self->whole_ms));
    plan->cut_ms = self->whole_ms;
    return each_partition(self, cut_partition);
}

/* ---- group offsets ---- */

struct groups_version {
    const struct checkpoint_groups *groups; /* NULL: none. */
    int64_t written_ms;
};

struct groups_choice { /* For one partition of __consumer_offsets. */
    struct groups_version newest, before_cut, oldest;
};

static bool is_later(struct groups_version version, struct groups_version other)
{
    if (!other.groups || version.groups->leader_epoch != other.groups->leader_epoch)
        return !other.groups || version.groups->leader_epoch > other.groups->leader_epoch;
    return version.written_ms > other.written_ms;
}

static void choose_groups(const struct cutting *self, const struct tier_checkpoint *checkpoint,
                          struct groups_choice *choices, int32_t count)
{
    for (size_t i = 0; i < checkpoint->groups.count; i++) {
        struct groups_version version = {&checkpoint->groups.items[i], checkpoint->stamp.written_ms};
        if (version.groups->index >= count)
            continue;
        struct groups_choice *choice = &choices[version.groups->index];
        if (is_later(version, choice->newest))
            choice->newest = version;
        if (version.written_ms < self->draft->plan.cut_ms && is_later(version, choice->before_cut))
            choice->before_cut = version;
        if (!choice->oldest.groups || is_later(choice->oldest, version))
            choice->oldest = version;
    }
}

static struct str key_of(struct arena *arena, const struct checkpoint_offset *offset)
{
    char id[UUID_TEXT];
    return arena_printf(arena, "%s %d %.*s", uuid_print(offset->topic_id, id), offset->index,
                        STR_ARG(offset->group));
}

/* An offset that a transaction after the cut has committed would skip input whose output is aborted. */
static void add_offsets(struct cutting *self, const struct groups_choice *choice,
                        struct checkpoint_groups *out)
{
    const struct checkpoint_groups *earlier =
        (choice->before_cut.groups ? choice->before_cut : choice->oldest).groups;
    struct map before = {0}, warned = {0};
    struct arena arena = {0};
    for (size_t i = 0; i < earlier->offsets.count; i++)
        map_put_str(&before, key_of(&arena, &earlier->offsets.items[i]), &earlier->offsets.items[i]);
    for (size_t i = 0; i < choice->newest.groups->offsets.count; i++) {
        const struct checkpoint_offset *found = &choice->newest.groups->offsets.items[i];
        if (found->transactional)
            found = map_get_str(&before, key_of(&arena, found));
        if (!found ||
            !topic_partition(image_topic_by_id(self->settings.image, found->topic_id), found->index))
            continue;
        if (found->transactional && !choice->before_cut.groups && !map_put_str(&warned, found->group, self))
            findings_differ(
                &self->draft->findings,
                "group %.*s has no checkpoint from before the cut, so its offsets may be past input "
                "whose transactions are aborted. Reset them by time",
                STR_ARG(found->group));
        const struct known *known = known_of(self, found->topic_id, found->index);
        int64_t end = known ? known->cut.end : 0;
        vec_push(&out->offsets, *found);
        vec_last(&out->offsets).offset = found->offset < end ? found->offset : end;
    }
    map_free(&before);
    map_free(&warned);
    arena_free(&arena);
}

static void add_groups(struct cutting *self)
{
    const struct restore_source *source = self->draft->source;
    const struct topic *topic = image_topic(self->settings.image, STR(OFFSETS_TOPIC));
    int32_t count = topic ? topic->partition_count : 0, lacking = 0;
    if (count == 0)
        return;
    struct groups_choice *choices = arena_zalloc(&self->arena, (size_t)count * sizeof *choices);
    for (size_t i = 0; i < source->checkpoints.count; i++)
        choose_groups(self, &source->checkpoints.items[i].content, choices, count);
    for (int32_t i = 0; i < count; i++) {
        struct checkpoint_groups out = {.index = i};
        lacking += !choices[i].newest.groups;
        if (choices[i].newest.groups)
            add_offsets(self, &choices[i], &out);
        if (out.offsets.count)
            vec_push(&self->draft->plan.locals.groups, out);
    }
    if (lacking)
        findings_differ(&self->draft->findings,
                        "%d of the %d partitions of " OFFSETS_TOPIC
                        " are in no checkpoint, so their groups have no offsets",
                        lacking, count);
}

bool restore_cut_make(struct restore *restore, struct restore_draft *draft)
{
    struct cutting self = {.restore = restore,
                           .draft = draft,
                           .settings = {&restore->node.config, draft->source->metadata->image, -1},
                           .generations = image_tier_generations(draft->image)};
    restore_missing_checkpoints(&draft->findings, draft->source);
    choose_time(&self, take_checkpoints(&self));
    bool good = cut_partitions(&self) && each_partition(&self, add_partition);
    if (good)
        add_groups(&self);

    each_partition(&self, free_partition);
    map_free(&self.topics);
    arena_free(&self.arena);
    return good;
}
