/* schema_backup.c - see schema_backup.h. */
#include "broker/services/backup/schema_backup.h"

#include "broker/base/metadata/registry_topic.h"
#include "broker/core/replica/ownership.h"
#include "broker/services/backup/backups.h"
#include "broker/services/registry/registry.h"
#include "broker/services/registry/snapshot.h"
#include "common/bugs.h"
#include "common/marks.h"

enum { COMPLAIN_MS = 30000 };

/* That config needs CAIRN_SCHEMAS. */
static bool is_wanted(const struct image *image)
{
    return image_topic(image, STR(REGISTRY_TOPIC)) && topic_is_registry_managed(image, STR(REGISTRY_TOPIC));
}

static void on_caught_up(void *context, bool is_current)
{
    struct backups *backups = context;
    struct schema_backup *self = &backups->checkpoints.schemas;
    int64_t now = env_now(backups->runtime->env);
    verify(self->phase == BACKUP_CATCHING_UP);

    self->task = NULL;
    self->generation = registry_generation(backups->registry);
    self->phase = is_current ? BACKUP_CURRENT : BACKUP_FAILED;
    mark_if(!is_current, "backup,schemas", "the schema registry fails to catch up for a checkpoint");
    if (is_current || now < self->complain_ms || backups->runtime->closing)
        return;

    self->complain_ms = now + COMPLAIN_MS;
    log_event(
        &backups->runtime->logger, LOG_WARN, "tier",
        "writing a checkpoint without the schema registry, as the leader of its topic has not responded; "
        "`cairn restore` would use older schemas",
        "topic=%s", REGISTRY_TOPIC);
}

bool schema_backup_is_ready(struct backups *backups)
{
    struct schema_backup *self = &backups->checkpoints.schemas;

    if (self->phase == BACKUP_IDLE && is_wanted(backups->view->image)) {
        self->phase = BACKUP_CATCHING_UP;
        self->task = registry_catch_up(backups->registry, on_caught_up, backups);
    }
    return self->phase != BACKUP_CATCHING_UP;
}

/* In a closing, a replica in sync has all that was registered, once the registry has read its whole log. */
static bool is_final(const struct backups *backups)
{
    const struct partition *partition = replicas_peek_named(backups->replicas, STR(REGISTRY_TOPIC), 0);
    return backups->replicas->is_frozen && partition && partition->log &&
           (ids_has(&partition->state.isr, backups->runtime->id) ||
            ids_has(&partition->state.eligible, backups->runtime->id)) &&
           registry_status_of(backups->registry).next_offset >= partition_figures(partition).end_offset;
}

void schema_backup_take(struct backups *backups, struct checkpoint_round *round)
{
    struct schema_backup *self = &backups->checkpoints.schemas;
    const struct image *image = backups->view->image;

    bool has_caught_up =
        self->phase == BACKUP_CURRENT && self->generation == registry_generation(backups->registry);
    bool is_current = is_wanted(image) && (has_caught_up || is_final(backups));
    self->generation = registry_generation(backups->registry);
    schema_backup_cancel(self);
    round->schemas_id = 0;
    if (!is_current)
        return;

    round->schemas_topic = image_topic(image, STR(REGISTRY_TOPIC))->id;
    round->schemas_revision =
        (struct schemas_revision){self->generation, registry_status_of(backups->registry).next_offset};
    if (has_bug(BUG_OLD_SCHEMAS_KEPT))
        round->schemas_revision = (struct schemas_revision){self->generation, 0};
    if (checkpoint_writer_wants_schemas(&backups->checkpoints.writer, round->schemas_revision))
        round->schemas = registry_snapshot_take(registry_state_of(backups->registry));
    round->schemas_id = round->schemas ? round->id : backups->checkpoints.writer.last[CHECKPOINT_SCHEMAS].id;
}

void schema_backup_cancel(struct schema_backup *self)
{
    mark_if(self->task, "backup,schemas", "a checkpoint cancels its wait for the schema registry");
    if (self->task)
        registry_cancel(self->task);
    self->task = NULL;
    self->phase = BACKUP_IDLE;
}
