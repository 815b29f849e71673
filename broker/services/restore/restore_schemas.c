/*
 * restore_schemas.c - the schema registry; see plan.h.
 *
 * Records that were uploaded after the last checkpoint may carry ids that no checkpoint has. So the restored
 * registry leaves a gap, and such a record never passes for one of a later schema. Each other copy of the
 * cluster in the store may have been restored from the same checkpoint, and adds one more gap. For
 * imported ids and for copies that the store does not show, the leader adds a random one: registry/id_gaps.h.
 */
#include "broker/base/metadata/levels.h"
#include "broker/base/metadata/restored_brokers.h"
#include "broker/services/registry/state_ids.h"
#include "broker/services/registry/topic_configs.h"
#include "broker/services/restore/past.h"
#include "common/minmax.h"

enum { ID_GAP = 1000000, UNKNOWN_ID_GAP = 1000000000, COPIES_MAX = 1000 };

/* ---- a registry that is newer than the last checkpoint ---- */

static bool may_have_had_registry(const struct config *config, const struct image *image)
{
    const char *listeners = config_text(config, "schema.registry.listeners");
    struct str first;

    return listeners && list_next(&listeners, &first) && image->brokers.count &&
           image_feature(image, CAIRN_FEATURE) >= CAIRN_SAFEGUARDS &&
           brokers_support_level(image, CAIRN_SCHEMAS);
}

static struct id_list choose_replicas(const struct config *config, const struct image *image)
{
    struct id_list replicas = {0};
    const struct image_broker *broker;

    for (size_t at = 0; map_next(&image->brokers, &at, &broker);)
        if (replicas.count < config_int(config, REGISTRY_REPLICAS_CONFIG) &&
            replicas.count < (int32_t)countof(replicas.ids))
            ids_add(&replicas, broker->info.id);
    return replicas;
}

bool restore_schemas_add_topic(const struct restore *restore, struct restore_source *source)
{
    const struct config *config = restore->config;
    struct image *image = source->set.metadata->image;
    if (image_topic(image, STR(REGISTRY_TOPIC)) || !may_have_had_registry(config, image))
        return false;

    struct uuid id = restored_id(source->generation, source->other_copies, REGISTRY_TOPIC);
    struct meta_partition partition = {
        .topic_id = id, .replicas = choose_replicas(config, image), .leader = -1};
    image_apply(image, &(struct meta_record){.type = META_TOPIC, .topic = {id, STR(REGISTRY_TOPIC)}});
    image_apply(image, &(struct meta_record){.type = META_PARTITION, .partition = partition});

    struct registry_topic_configs configs = registry_topic_configs(config);
    for (size_t i = 0; i < countof(configs.items); i++)
        restore_image_set(image, RESOURCE_TOPIC, REGISTRY_TOPIC, configs.items[i].name.data,
                          configs.items[i].value.data);

    if (image_feature(image, CAIRN_FEATURE) < CAIRN_SCHEMAS)
        image_apply(image, &(struct meta_record){.type = META_FEATURE,
                                                 .feature = {STR(CAIRN_FEATURE), CAIRN_SCHEMAS}});
    return true;
}

/* ---- its records ---- */

static const struct tier_checkpoint *find_newest(const struct restore_source *source, struct uuid topic_id)
{
    const struct tier_checkpoint *newest = NULL;

    for (size_t i = 0; i < source->set.checkpoints.count; i++) {
        const struct tier_checkpoint *checkpoint = &source->set.checkpoints.items[i].content;
        if (checkpoint->kind == CHECKPOINT_SCHEMAS && uuid_eq(checkpoint->schemas_topic, topic_id) &&
            (!newest || checkpoint->stamp.confirmed_ms > newest->stamp.confirmed_ms))
            newest = checkpoint;
    }
    return newest;
}

const struct tier_checkpoint *restore_schemas_find_final(const struct checkpoint_set *set,
                                                         const struct cut *cut, struct uuid topic_id)
{
    if (!cut->is_shut_down)
        return NULL;

    const struct meta_partition *state =
        topic_partition(image_topic_by_id(cut_last_leaders(cut), topic_id), 0);

    for (size_t i = 0; state && i < set->checkpoints.count; i++) {
        const struct loaded_checkpoint *loaded = &set->checkpoints.items[i];
        int32_t broker_id = loaded->name.broker_id;
        const struct tier_checkpoint *closing = cut_closing_of(cut, broker_id);
        bool has_all = ids_has(&state->isr, broker_id) || ids_has(&state->eligible, broker_id);

        if (loaded->name.kind == CHECKPOINT_SCHEMAS && uuid_eq(loaded->content.schemas_topic, topic_id) &&
            has_all && closing && closing->renews[CHECKPOINT_SCHEMAS] == loaded->name.id)
            return &loaded->content;
    }
    return NULL;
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

/* An object that names the schemas has also renewed them, unless they are absent. */
static bool names_later_schemas(const struct restore_source *source, const struct tier_checkpoint *newest)
{
    for (size_t i = 0; i < source->set.checkpoints.count; i++) {
        const struct tier_checkpoint *other = &source->set.checkpoints.items[i].content;

        /* Metadata is renewed even in a round that goes without the registry. */
        if (other->kind != CHECKPOINT_METADATA && other->renews[CHECKPOINT_SCHEMAS] &&
            other->stamp.confirmed_ms > newest->stamp.confirmed_ms)
            return true;
    }
    return false;
}

static void describe(struct restore_draft *draft, const struct tier_checkpoint *checkpoint,
                     const struct registry_state *state, int32_t gap)
{
    char time[TIME_TEXT];

    restore_time_print(checkpoint->stamp.confirmed_ms, time);
    findings_differ(
        &draft->findings,
        "the schema registry has %lld versions, as of %s. New schema ids continue at least %d higher",
        (long long)registry_state_counts(state).versions, time, gap);
    if (checkpoint == restore_schemas_find_final(&draft->source->set, &draft->cut, checkpoint->schemas_topic))
        return;

    if (checkpoint->stamp.confirmed_ms < draft->plan.cut_ms)
        findings_differ(&draft->findings,
                        RESTORE_MISSING "no checkpoint has the schemas that were registered after %s, so "
                                        "records from before the cut may name unknown ids",
                        time);
    else if (names_later_schemas(draft->source, checkpoint))
        findings_differ(
            &draft->findings,
            RESTORE_MISSING
            "the newest checkpoint of the schema registry, so records from after %s may name unknown ids",
            time);
}

static void put_record(void *context, const struct registry_record *record)
{
    checkpoint_put_schema_record(context, record->key, record->value);
}

void restore_schemas_choose(struct restore_draft *draft)
{
    const struct topic *topic = image_topic(draft->image, STR(REGISTRY_TOPIC));
    if (!topic || image_is_uploaded(draft->image, topic))
        return;
    if (!topic_is_registry_managed(draft->image, STR(REGISTRY_TOPIC))) {
        findings_differ(&draft->findings, "the schemas are not restored, since " REGISTRY_TOPIC
                                          " does not have " REGISTRY_MANAGED
                                          "=true. Register them with their old ids before any new schema");
        return;
    }

    const struct tier_checkpoint *final =
        restore_schemas_find_final(&draft->source->set, &draft->cut, topic->id);
    const struct tier_checkpoint *newest = final ? final : find_newest(draft->source, topic->id);
    struct registry_state *state = registry_state_new();
    int32_t copies = min_of(draft->source->other_copies, COPIES_MAX);
    int32_t gap = (newest || draft->adds_registry ? ID_GAP : UNKNOWN_ID_GAP) + copies * ID_GAP;

    if (draft->source->past) {
        past_schemas_load(draft->source->past, state, &draft->findings);
    } else if (newest) {
        load(&draft->findings, newest, state);
        describe(draft, newest, state, gap);
    } else if (draft->adds_registry) {
        findings_differ(&draft->findings,
                        "the schema registry was empty at the last checkpoint. New schema ids begin above "
                        "%d, as later records may name unknown ones",
                        gap);
    } else {
        findings_differ(&draft->findings,
                        RESTORE_MISSING "no checkpoint has the schema registry, so it is empty. New schema "
                                        "ids begin above %d",
                        gap);
    }

    registry_state_skip_ids(state, gap);
    registry_state_export(state, put_record, &draft->schemas);
    registry_state_free(state);
    draft->plan.schemas =
        (struct tier_checkpoint){.kind = CHECKPOINT_SCHEMAS,
                                 .schemas_topic = topic->id,
                                 .schemas = cursor_of(draft->schemas.data, draft->schemas.size)};
}
