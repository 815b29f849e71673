/*
 * restore_groups.c - the group offsets; see plan.h.
 *
 * With a backup they are those of the cut. Otherwise they come from the brokers' checkpoints.
 */
#include "broker/services/restore/plan.h"

#include "common/bugs.h"
#include "common/minmax.h"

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

static void choose_groups(const struct restore_draft *draft, const struct tier_checkpoint *checkpoint,
                          struct groups_choice *choices, int32_t count)
{
    for (size_t i = 0; i < checkpoint->groups.count; i++) {
        struct groups_version version = {&checkpoint->groups.items[i], checkpoint->stamp.written_ms};
        if (version.groups->index >= count || (draft->cut.is_past && version.written_ms >= draft->cut.cut_ms))
            continue;

        struct groups_choice *choice = &choices[version.groups->index];
        if (is_later(version, choice->newest))
            choice->newest = version;
        if (version.written_ms < draft->plan.cut_ms && is_later(version, choice->before_cut))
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
static void add_checkpointed(struct restore_draft *draft, const struct groups_choice *choice,
                             struct checkpoint_groups *out)
{
    const struct checkpoint_groups *earlier =
        (choice->before_cut.groups ? choice->before_cut : choice->oldest).groups;
    struct map before = {0};
    struct map warned = {0};
    struct arena arena = {0};
    for (size_t i = 0; i < earlier->offsets.count; i++)
        map_put_str(&before, key_of(&arena, &earlier->offsets.items[i]), &earlier->offsets.items[i]);

    for (size_t i = 0; i < choice->newest.groups->offsets.count; i++) {
        const struct checkpoint_offset *found = &choice->newest.groups->offsets.items[i];
        if (found->transactional && !has_bug(BUG_CHECKPOINTED_UNCUT))
            found = map_get_str(&before, key_of(&arena, found));
        if (!found ||
            !topic_partition(image_topic_by_id(draft->cut.settings.image, found->topic_id), found->index))
            continue;

        if (found->transactional && !choice->before_cut.groups && !map_put_str(&warned, found->group, draft))
            findings_differ(
                &draft->findings,
                "group %.*s has no checkpoint from before the cut, so its offsets may be past input "
                "whose transactions are aborted. Reset them by time",
                STR_ARG(found->group));
        vec_push(&out->offsets, *found);
    }

    map_free(&before);
    map_free(&warned);
    arena_free(&arena);
}

static void limit_to_restored_ends(const struct cut *cut, struct checkpoint_groups *groups)
{
    for (size_t i = 0; i < groups->offsets.count; i++) {
        struct checkpoint_offset *offset = &groups->offsets.items[i];
        const struct cut_partition *known = cut_partition_of(cut, offset->topic_id, offset->index);
        int64_t end = known ? known->end : 0;
        offset->offset = min_of(offset->offset, end);
    }
}

/* *found: the partition has a backup that fits the cut, and that could be read. */
static bool add_backed_up(struct restore *restore, struct restore_draft *draft, struct checkpoint_groups *out,
                          bool *found)
{
    struct buf why = {0};
    enum err err = cut_group_offsets(&draft->cut, restore->store, out->index, out, &why);
    bool must_be_exact = draft->cut.is_past && why.size && !restore->options.allow_incomplete;
    bool may_go_on = tier_is_loss(err) && !must_be_exact;
    bool good = !err || may_go_on || restore_store_failed(restore, err, &why);

    restore->is_incomplete |= tier_is_loss(err) && must_be_exact;
    if (err && good && why.size)
        findings_differ(&draft->findings,
                        RESTORE_MISSING "%.*s. The groups of " OFFSETS_TOPIC
                                        "-%d have the offsets of a checkpoint "
                                        "instead of the cut's, so input may be processed twice",
                        BUF_ARG(why), out->index);
    *found = !err;
    buf_free(&why);
    return good;
}

bool restore_groups_choose(struct restore *restore, struct restore_draft *draft)
{
    const struct checkpoint_set *set = &draft->source->set;
    const struct topic *topic = image_topic(draft->cut.settings.image, STR(OFFSETS_TOPIC));
    int32_t count = topic ? topic->partition_count : 0;
    int32_t lacking = 0;
    bool good = true;
    if (count == 0)
        return true;

    struct groups_choice *choices = arena_zalloc(&draft->cut.arena, (size_t)count * sizeof *choices);
    for (size_t i = 0; i < set->checkpoints.count; i++)
        choose_groups(draft, &set->checkpoints.items[i].content, choices, count);

    for (int32_t i = 0; good && i < count; i++) {
        struct checkpoint_groups out = {.index = i};
        bool has_backup;
        good = add_backed_up(restore, draft, &out, &has_backup);
        if (!has_backup && choices[i].newest.groups)
            add_checkpointed(draft, &choices[i], &out);

        lacking += !has_backup && !choices[i].newest.groups;
        limit_to_restored_ends(&draft->cut, &out);
        if (out.offsets.count)
            vec_push(&draft->plan.locals.groups, out);
    }

    if (lacking)
        findings_differ(&draft->findings,
                        CUT_INCOMPLETE "%d of the %d partitions of " OFFSETS_TOPIC
                                       " are in no checkpoint, so their groups have no offsets",
                        lacking, count);
    return good;
}
