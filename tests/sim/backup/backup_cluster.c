/*
 * backup_cluster.c - V12 to V14: what a restore brings back besides records and offsets; see backup.h.
 *
 *   V12 a restored share group's start offset passes only records that were accepted or rejected before the
 *       cut, or that Q2 lets it pass undelivered; unless the report says that share groups are in no
 *       checkpoint from before the cut
 *   V13 each schema id that a client was told before the cut, and that a restored record may therefore
 *       carry, resolves, unless it was deleted or the report says that the registry is older or missing; no
 *       id resolves to another schema, and none is among the next that the restored registry gives out
 *   V14 the restored leader epochs and producer ids are above all that the source has used, also after the
 *       cut
 */
#include "broker/coordinators/share/ledger.h"
#include "broker/services/registry/state.h"
#include "broker/services/restore/restore_shares.h"
#include "tests/sim/backup/backup.h"
#include "tests/sim/controller/brokers.h"
#include "tests/sim/excuses.h"
#include "tests/sim/registry/schemas.h"
#include "tests/sim/share/takings.h"
#include "tests/sim/table/table.h"

static bool report_says(const struct restoring *self, const char *words)
{
    const finding_list *notes = &self->restore->plan.metadata.findings.differences;
    for (size_t i = 0; i < notes->count; i++)
        if (strstr(notes->items[i], words))
            return true;
    return false;
}

/* ---- V12: share groups ---- */

static void check_share_start(void *context, const struct record *record)
{
    struct restoring *self = context;
    const struct world *world = self->world;
    const struct share_snapshot_key *key =
        coordinator_decode(&share_snapshot_key_message, record->key, &self->arena);
    const struct share_snapshot_value *value =
        coordinator_decode(&share_snapshot_value_message, record->value, &self->arena);
    if (!key || !value)
        world_fail(world, "V12", "a restored state of a share group cannot be read");
    if (!str_is(key->group_id, TAKERS))
        return;

    /* A group cannot skip the records of segments that the restore reports as lost. */
    const struct cut_partition *known = cut_partition_of(self->cut, key->topic_id, key->partition);
    bool has_losses = known && (known->base.losses.count || known->segments.losses.count);
    int64_t from = has_losses ? known->start : 0;

    /* A checkpoint is from before the cut by its broker's clock, which may be behind. */
    struct place place = {key->topic_id, key->partition};
    int64_t owed = takings_first_owed_at(
        world, place, from, backup_latest_time_of(world, self->cut->cut_ms) + world->plan.skew_ms);
    if (value->start_offset > owed)
        world_fail(world, "V12",
                   "the share group is restored at %lld of %s, and had not accepted %lld at the cut",
                   (long long)value->start_offset, truth_name(world, place), (long long)owed);
}

static void check_shares(struct restoring *self)
{
    const struct topic *topic = image_topic(self->restore->plan.metadata.image, STR(SHARE_STATE_TOPIC));
    /* Without a checkpoint from before the cut, a restore promises no start offsets and reports that. */
    if (!topic || excused(report_says(self, "share groups are in no checkpoint from before the cut"),
                          "V12: the report says that share groups are in no earlier checkpoint"))
        return;

    for (int32_t i = 0; i < topic->partition_count; i++)
        backup_disk_each_record(self, (struct place){topic->id, i}, check_share_start, self);
}

/* ---- V13: schemas ---- */

static void apply_schema_record(void *state, const struct record *record)
{
    const struct registry_record texts = {{(const char *)record->key.data, record->key.size},
                                          {(const char *)record->value.data, record->value.size}};
    struct buf why = {0};

    verify(registry_state_apply(state, record->offset, &texts, &why));
    buf_free(&why);
}

/* 0: no checkpoint has the schemas of that topic. */
static int64_t newest_schemas_ms(const struct restoring *self, const struct topic *topic)
{
    const struct checkpoint_set *set = self->cut->set;
    int64_t newest_ms = 0;
    for (size_t i = 0; topic && i < set->checkpoints.count; i++) {
        const struct tier_checkpoint *checkpoint = &set->checkpoints.items[i].content;
        if (checkpoint->kind == CHECKPOINT_SCHEMAS && uuid_eq(checkpoint->schemas_topic, topic->id) &&
            checkpoint->stamp.confirmed_ms > newest_ms)
            newest_ms = checkpoint->stamp.confirmed_ms;
    }
    return newest_ms;
}

/* The restored registry is complete up to the cut, unless the report says otherwise. */
static int64_t schemas_due_ms(const struct restoring *self, const struct topic *topic)
{
    int64_t newest_ms = newest_schemas_ms(self, topic);
    if (excused(report_says(self, "may name unknown ids"),
                "V13: the report says that the registry's newest checkpoint is older"))
        return newest_ms < self->due_ms ? newest_ms : self->due_ms;
    if (excused(report_says(self, "no checkpoint has the schema registry"),
                "V13: the report says that the registry is missing"))
        return 0;
    if (excused(report_says(self, "the schema registry was empty at the last checkpoint"),
                "V13: the report says that the registry was empty"))
        return self->cut->stamp.confirmed_ms;
    return self->due_ms;
}

/* A record from before the cut may carry any id that a client had been told by then. */
static void check_schemas(const struct restoring *self)
{
    const struct topic *topic = image_topic(self->restore->plan.metadata.image, STR(REGISTRY_TOPIC));
    if (!self->world->truth->schemas)
        return;

    struct registry_state *state = registry_state_new();
    if (topic)
        backup_disk_each_record(self, (struct place){topic->id, 0}, apply_schema_record, state);
    schemas_check_restored(self->world, state, schemas_due_ms(self, topic) - self->world->plan.skew_ms);
    if (topic)
        schemas_check_next_ids(self->world, state);
    registry_state_free(state);
}

/* ---- V14: leader epochs and producer ids ---- */

/* Clients remember what they saw after the cut too, so this compares with the source as it is. */
static void check_numbers(const struct restoring *self)
{
    const struct image *source = brokers_image(self->world);
    const struct image *image = self->restore->plan.metadata.image;
    const struct topic *topic;
    if (image->next_producer_id < source->next_producer_id)
        world_fail(self->world, "V14", "the producer ids from %lld to %lld are given out again",
                   (long long)image->next_producer_id, (long long)source->next_producer_id);

    for (size_t at = 0; map_next(&image->topics, &at, &topic);)
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct meta_partition *used = topic_partition(image_topic_by_id(source, topic->id), i);
            if (used && topic->partitions[i].leader_epoch <= used->leader_epoch)
                world_fail(self->world, "V14", "%s-%d is restored with the leader epoch %d, and has had %d",
                           topic->name, i, topic->partitions[i].leader_epoch, used->leader_epoch);
        }
}

void backup_check_cluster(struct restoring *restoring)
{
    check_shares(restoring);
    check_schemas(restoring);
    check_numbers(restoring);
    table_check_restored(restoring->world, restoring->restore->plan.metadata.image);
}
