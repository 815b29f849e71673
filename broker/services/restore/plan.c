/* plan.c - see plan.h. */
#include "broker/services/restore/plan.h"

#include "broker/services/checkpoint/encryption.h"
#include "broker/services/restore/past.h"
#include "common/siphash.h"

enum { DAY_MS = 86400000 };

bool restore_draft_make(struct restore *restore, struct restore_source *source, struct restore_draft *draft)
{
    if (!restore_source_choose(restore, source) ||
        (restore->options.time.is_set && !past_find(restore, source)) ||
        !restore_topics_check(restore, source->set.metadata->image))
        return false;

    bool adds_registry = restore_schemas_add_topic(restore, source);
    *draft = (struct restore_draft){.source = source,
                                    .adds_registry = adds_registry,
                                    .image = image_clone(source->set.metadata->image),
                                    .findings = source->findings,
                                    .plan = {.generation = restore->generation,
                                             .source_generation = source->generation,
                                             .made_ms = restore->now_ms,
                                             .time = restore->options.time,
                                             .locals.kind = CHECKPOINT_STATE}};
    source->findings = (struct findings){0};

    /* With a clock that is behind, the source would seem to have gone on since this plan. */
    if (source->set.newest_ms > restore->now_ms)
        draft->plan.made_ms = source->set.newest_ms;

    bool good = restore_cut_make(restore, draft);
    if (good)
        restore_schemas_choose(draft);
    return good;
}

void restore_draft_free(struct restore_draft *draft)
{
    if (!draft->source)
        return;

    restore_plan_free(&draft->plan);
    if (draft->cut.set)
        cut_free(&draft->cut);
    buf_free(&draft->schemas);
    image_free(draft->image);
    findings_free(&draft->findings);
    *draft = (struct restore_draft){0};
}

/* The plan has the same credentials as its source's metadata. */
static bool can_protect(struct restore *restore, const struct checkpoint_set *source)
{
    bool needs_key = source->is_encrypted || image_requires_encryption(source->metadata->image);
    if (!needs_key || encryption_choice_of(restore->config) != ENCRYPTION_NO_KEY)
        return true;

    findings_refuse(
        restore->findings,
        "the cluster encrypts its checkpoints, and this node has no key for the plan. Set " ENCRYPTION_KEY
        ", or set it to none to allow clear text");
    return false;
}

/* Nodes that share no plan get the same one from the same objects and options, and otherwise another id. */
static void derive_generation(const struct restore *restore, struct restore_draft *draft)
{
    static const uint64_t no_secret[2];
    struct restore_plan *plan = &draft->plan;
    struct buf inputs = {0};
    uint64_t hash[2];

    /* The retention of group offsets counts from this time, so that of an old copy of the store is too early.
     */
    int64_t newest_ms = draft->source->set.newest_ms;
    plan->made_ms = newest_ms + (restore->now_ms - newest_ms) / DAY_MS * DAY_MS;

    checkpoint_encode(&(struct tier_checkpoint){.kind = CHECKPOINT_METADATA, .image = draft->image}, &inputs);
    checkpoint_encode(&plan->locals, &inputs);
    wire_encode(&voters_record_message, 0, restore->voters, &inputs, NULL);
    buf_printf(&inputs, "%lld %lld %lld", (long long)plan->made_ms, (long long)plan->cut_ms,
               (long long)draft->image->next_offset);
    for (size_t i = 0; i < restore->brokers.count; i++)
        buf_put_u32(&inputs, (uint32_t)restore->brokers.items[i]);
    if (draft->schemas.size)
        buf_put(&inputs, draft->schemas.data, draft->schemas.size);

    siphash128(no_secret, inputs.data, inputs.size, hash);
    plan->generation = hash[0] | 1;
    buf_free(&inputs);
}

bool restore_plan_make(struct restore *restore, struct restore_draft *draft)
{
    const struct checkpoint_set *set = &draft->source->set;
    verify(!restore->plan.bytes.size);

    restore_topics_change(restore, draft);
    if (!restore->generation)
        derive_generation(restore, draft);
    if (!can_protect(restore, set) || !restore_image_make(restore, draft))
        return false;

    /* This node then reads the very bytes that the others will. */
    restore_plan_encode(&draft->plan, &restore->plan.bytes);
    verify(restore_plan_decode(&restore->plan) == OK);

    if (!restore_guards_check_damaged(restore, set)) {
        restore->is_incomplete = restore->has_older_access = true;
        return false;
    }
    return restore_guards_check_dropped(restore, set->metadata->image) && restore_guards_check(restore);
}

void restore_free(struct restore *restore)
{
    restore_plan_free(&restore->plan);
    vec_free(&restore->brokers);
    vec_free(&restore->options.topic_configs);
    map_free(&restore->options.ignored_topics);
    vec_free(&restore->owner.directories);
    vec_free(&restore->warnings);
    findings_free(&restore->accepted);
    arena_free(&restore->arena);
}
