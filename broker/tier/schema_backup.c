/* schema_backup.c - see schema_backup.h. */
#include "broker/tier/schema_backup.h"

#include "broker/metadata/registry_topic.h"
#include "broker/registry/registry.h"
#include "broker/registry/snapshot.h"
#include "broker/replica/ownership.h"
#include "broker/tier/tiers.h"

enum { COMPLAIN_MS = 30000 };

/* That config needs CAIRN_SCHEMAS. */
static bool is_wanted(const struct image *image)
{
    return image_topic(image, STR(REGISTRY_TOPIC)) && topic_is_registry_managed(image, STR(REGISTRY_TOPIC));
}

static void on_caught_up(void *context, bool is_current)
{
    struct tiers *tiers = context;
    struct schema_backup *self = &tiers->checkpoints.schemas;
    int64_t now = env_now(tiers->runtime->env);
    verify(self->phase == BACKUP_CATCHING_UP);

    self->task = NULL;
    self->generation = registry_generation(tiers->registry);
    self->phase = is_current ? BACKUP_CURRENT : BACKUP_FAILED;
    if (is_current || now < self->complain_ms || tiers->runtime->closing)
        return;

    self->complain_ms = now + COMPLAIN_MS;
    log_event(
        &tiers->runtime->logger, LOG_WARN, "tier",
        "writing a checkpoint without the schema registry, as the leader of its topic has not responded; "
        "`cairn restore` would use older schemas",
        "topic=%s", REGISTRY_TOPIC);
}

bool schema_backup_is_ready(struct tiers *tiers)
{
    struct schema_backup *self = &tiers->checkpoints.schemas;

    if (self->phase == BACKUP_IDLE && is_wanted(tiers->view->image)) {
        self->phase = BACKUP_CATCHING_UP;
        self->task = registry_catch_up(tiers->registry, on_caught_up, tiers);
    }
    return self->phase != BACKUP_CATCHING_UP;
}

/* In a closing, a replica in sync has all that was registered, once the registry has read its whole log. */
static bool is_final(const struct tiers *tiers)
{
    const struct partition *partition = replicas_peek_named(tiers->replicas, STR(REGISTRY_TOPIC), 0);
    return tiers->replicas->is_frozen && partition && partition->log &&
           (ids_has(&partition->state.isr, tiers->runtime->id) ||
            ids_has(&partition->state.eligible, tiers->runtime->id)) &&
           registry_status_of(tiers->registry).next_offset >= partition_figures(partition).end_offset;
}

void schema_backup_take(struct tiers *tiers, struct checkpoint_round *round)
{
    struct schema_backup *self = &tiers->checkpoints.schemas;
    const struct image *image = tiers->view->image;

    bool has_caught_up =
        self->phase == BACKUP_CURRENT && self->generation == registry_generation(tiers->registry);
    bool is_current = is_wanted(image) && (has_caught_up || is_final(tiers));
    self->generation = registry_generation(tiers->registry);
    schema_backup_cancel(self);
    round->schemas_id = 0;
    if (!is_current)
        return;

    round->schemas_topic = image_topic(image, STR(REGISTRY_TOPIC))->id;
    round->schemas_revision =
        (struct schemas_revision){self->generation, registry_status_of(tiers->registry).next_offset};
    if (checkpoint_writer_wants_schemas(&tiers->checkpoints.writer, round->schemas_revision))
        round->schemas = registry_snapshot_take(registry_state_of(tiers->registry));
    round->schemas_id = round->schemas ? round->id : tiers->checkpoints.writer.last[CHECKPOINT_SCHEMAS].id;
}

void schema_backup_cancel(struct schema_backup *self)
{
    if (self->task)
        registry_cancel(self->task);
    self->task = NULL;
    self->phase = BACKUP_IDLE;
}
