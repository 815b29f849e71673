/* restore_cut.c - the result of the cut (broker/services/restore/cut.h) goes into the plan; see plan.h. */
#include "broker/base/metadata/remote_deletions.h"
#include "broker/services/restore/past.h"
#include "broker/services/restore/restore_shares.h"

static void add_run(struct restore_plan *plan, const struct topic *topic, int32_t index,
                    struct tier_state run)
{
    vec_push(&plan->locals.partitions, ((struct checkpoint_partition){topic->id, index, 0, run}));
}

static void set_tier_state(struct restore_draft *draft, const struct topic *topic, int32_t index,
                           const struct tier_state *kept)
{
    struct buf text = {0};
    char key[TIER_INDEX_KEY];

    tier_state_print(kept, &text);
    buf_put_u8(&text, 0);
    restore_image_set(draft->image, RESOURCE_TIER, topic->name, tier_index_key(index, key).data,
                      kept->version || kept->start ? (const char *)text.data : NULL);
    buf_free(&text);
}

static void note_losses(const struct restore *restore, struct restore_draft *draft, const struct topic *topic,
                        int32_t index)
{
    const struct cut_partition *known = cut_partition_of(&draft->cut, topic->id, index);
    int64_t retention_ms = topic_setting_int(&draft->cut.settings, str_of(topic->name), "retention.ms");
    bool expires =
        retention_ms >= 0 && !known->is_backup; /* A backup's log start offset follows retention. */
    const struct restored_partition partition = {topic->name, cut_place(&draft->cut, topic, index),
                                                 expires ? restore->now_ms - retention_ms : INT64_MIN};

    restore_missing_segments(&draft->findings, &partition, &known->base);
    restore_missing_segments(&draft->findings, &partition, &known->segments);

    if (image_keeps_lost_records(draft->cut.settings.image, topic, index))
        findings_differ(&draft->findings,
                        RESTORE_MISSING "%s-%d has lost records that only the store has, and they are not "
                                        "restored. See 'Records that only the store has' in the manual",
                        topic->name, index);
}

/* The restored cluster backs a partition up again from its local log, so it needs no object of its source. */
static void add_partition(struct restore_draft *draft, const struct topic *topic, int32_t index)
{
    const struct cut_partition *known = cut_partition_of(&draft->cut, topic->id, index);
    struct restore_plan *plan = &draft->plan;
    char key[TIER_INDEX_KEY];

    /* The state of a former backup stays, and tells logs.c that the partition is copied whole. */
    if (!known->has_former_backup)
        restore_image_set(draft->image, RESOURCE_BACKUP, topic->name, tier_index_key(index, key).data, NULL);
    if (!known->is_backup) {
        plan->has_gaps |= known->segments.later.count > 0;
        set_tier_state(draft, topic, index, &known->segments.kept);
    }

    /* Its offsets return without the groups' members. */
    if (strcmp(topic->name, OFFSETS_TOPIC) == 0)
        return;

    for (size_t i = 0; i < known->runs.count; i++)
        add_run(plan, topic, index, known->runs.items[i]);
    if (known->is_backup && !known->runs.count && known->start > 0)
        add_run(plan, topic, index, (struct tier_state){.start = known->start});

    while (plan->time.is_set && plan->ends.count < plan->locals.partitions.count)
        vec_push(&plan->ends, ((struct tier_end){known->late, known->end}));
}

static bool plan_latest_cut(struct restore *restore, struct restore_draft *draft)
{
    struct buf why = {0};
    restore_missing_checkpoints(&draft->findings, draft->source);

    enum err err = cut_plan(&draft->cut, restore->store, &why);
    bool good = !err || restore_store_failed(restore, err, &why);
    buf_free(&why);
    return good;
}

bool restore_cut_make(struct restore *restore, struct restore_draft *draft)
{
    const struct checkpoint_set *set = &draft->source->set;
    struct cut *cut = &draft->cut;
    const struct topic *topic;
    *cut = (struct cut){.set = set,
                        .settings = {restore->config, set->metadata->image, -1},
                        .stamp = set->metadata->stamp,
                        .after_gaps = restore->options.after_gaps,
                        .is_latest = restore->options.latest_cut,
                        .ignored = &restore->options.ignored_topics};

    cut_choose_time(cut);
    bool good =
        draft->source->past ? past_plan_cut(draft->source->past, cut) : plan_latest_cut(restore, draft);
    if (!good)
        return false;

    draft->plan.cut_ms = cut->cut_ms;
    draft->plan.leader_epoch = cut->leader_epoch;
    draft->plan.has_backups = image_backup_since_ms(cut->settings.image) > 0;
    draft->plan.is_shut_down = cut->is_shut_down;
    for (size_t i = 0; i < cut->committing.count; i++)
        vec_push(&draft->plan.committing, cut->committing.items[i]);
    for (size_t i = 0; i < cut->notes.count; i++)
        findings_differ(&draft->findings, "%s", cut->notes.items[i]);

    for (size_t at = 0; map_next(&cut->settings.image->topics, &at, &topic);)
        for (int32_t i = 0; cut_partition_of(cut, topic->id, i); i++) {
            note_losses(restore, draft, topic, i);
            add_partition(draft, topic, i);
        }
    restore_image_set(draft->image, RESOURCE_BACKUP, "", BACKUP_KEY_POINT, NULL);
    if (!restore_groups_choose(restore, draft))
        return false;

    restore_shares_choose(draft);
    return true;
}
