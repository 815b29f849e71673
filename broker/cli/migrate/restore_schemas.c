/*
 * restore_schemas.c - the schema registry; see restore.h.
 *
 * Records that were uploaded after the last checkpoint may carry ids that no checkpoint has. So the restored
 * registry leaves a gap, and such a record never passes for one of a later schema.
 */
#include "broker/cli/migrate/restore.h"
#include "broker/metadata/registry_topic.h"
#include "broker/registry/state_ids.h"

enum { ID_GAP = 1000000, UNKNOWN_ID_GAP = 1000000000 };

static const struct tier_checkpoint *find_newest(const struct restore_source *source, struct uuid topic_id)
{
    const struct tier_checkpoint *newest = NULL;

    for (size_t i = 0; i < source->checkpoints.count; i++) {
        const struct tier_checkpoint *checkpoint = &source->checkpoints.items[i].content;
        if (checkpoint->kind == CHECKPOINT_SCHEMAS && uuid_eq(checkpoint->schemas_topic, topic_id) &&
            (!newest || checkpoint->stamp.confirmed_ms > newest->stamp.confirmed_ms))
            newest = checkpoint;
    }
    return newest;
}

static void load(struct findings *findings, const struct tier_checkpoint *checkpoint,
                 struct registry_state *state)
{
    struct cursor in = checkpoint->schemas;
    struct registry_record record;
    struct buf why = {0};
    long long unreadable = 0;

    for (int64_t offset = 0; checkpoint_next_schema_record(&in, &record.key, &record.value); offset++) {
        why.size = 0;
        unreadable += !registry_state_apply(state, offset, &record, &why);
    }
    if (unreadable)
        findings_differ(findings, RESTORE_MISSING "%lld records of the schema registry cannot be read",
                        unreadable);
    buf_free(&why);
}

static void describe(struct restore_draft *draft, const struct tier_checkpoint *checkpoint,
                     const struct registry_state *state)
{
    char time[TIME_TEXT];

    restore_time_print(checkpoint->stamp.confirmed_ms, time);
    findings_differ(&draft->findings,
                    "the schema registry has %lld versions, as of %s. New schema ids continue %d higher",
                    (long long)registry_state_counts(state).versions, time, ID_GAP);
    if (checkpoint->stamp.confirmed_ms < draft->plan.cut_ms)
        findings_differ(&draft->findings,
                        RESTORE_MISSING "no checkpoint has the schemas that were registered after %s, so "
                                        "records from before the cut may name unknown ids",
                        time);
}

static void put_record(void *context, const struct registry_record *record)
{
    checkpoint_put_schema_record(context, record->key, record->value);
}

void restore_schemas_choose(struct restore_draft *draft)
{
    const struct topic *topic = image_topic(draft->image, STR(REGISTRY_TOPIC));
    if (!topic || restore_is_tiered(draft->image, topic))
        return;
    if (!topic_is_registry_managed(draft->image, STR(REGISTRY_TOPIC))) {
        findings_differ(&draft->findings, "the schemas are not restored, since " REGISTRY_TOPIC
                                          " does not have " REGISTRY_MANAGED
                                          "=true. Register them with their old ids before any new schema");
        return;
    }

    const struct tier_checkpoint *newest = find_newest(draft->source, topic->id);
    struct registry_state *state = registry_state_new();
    if (newest) {
        load(&draft->findings, newest, state);
        describe(draft, newest, state);
    } else {
        findings_differ(&draft->findings,
                        RESTORE_MISSING "no checkpoint has the schema registry, so it is empty. New schema "
                                        "ids begin above %d",
                        UNKNOWN_ID_GAP);
    }

    registry_state_skip_ids(state, newest ? ID_GAP : UNKNOWN_ID_GAP);
    registry_state_export(state, put_record, &draft->schemas);
    registry_state_free(state);
    draft->plan.schemas =
        (struct tier_checkpoint){.kind = CHECKPOINT_SCHEMAS,
                                 .schemas_topic = topic->id,
                                 .schemas = cursor_of(draft->schemas.data, draft->schemas.size)};
}
