/* node_remote.c - see node_remote.h. */
#include "broker/node/node_remote.h"

#include "broker/base/metadata/registry_topic.h"
#include "broker/node/node.h"
#include "broker/services/remote/task.h"

#define backups_of(part, field) (&container_of(part, struct node_remote, field)->backups)

/* ---- passes ---- */

static void start_tasks(struct node_remote *self)
{
    self->backups_go_first = !self->backups_go_first;
    if (self->backups_go_first)
        backups_start_tasks(&self->backups);
    tiers_start_tasks(&self->tiers);
    backups_start_tasks(&self->backups);

    remote_report(&self->remote);
}

static void run_pass(struct node_remote *self)
{
    tiers_begin_pass(&self->tiers);
    backups_pass(&self->backups);
    deletions_review(&self->remote);
    searches_review(&self->tiers, false);
    start_tasks(self);
    tiers_end_pass(&self->tiers);

    if (tiers_need_passes(&self->tiers) || deletions_are_pending(&self->remote) ||
        backups_need_passes(&self->backups))
        remote_arm_pass(&self->remote);
}

static void on_soon(struct timer *timer)
{
    start_tasks(container_of(timer, struct node_remote, remote.soon));
}

static void on_pass(struct timer *timer)
{
    run_pass(container_of(timer, struct node_remote, remote.pass));
}

static void on_retry(struct timer *timer)
{
    run_pass(container_of(timer, struct node_remote, tiers.retry));
}

/* ---- the hooks ---- */

static void on_writable(struct remote_store *remote)
{
    checkpoints_refresh(backups_of(remote, remote));
}

static void hurry_checkpoint(struct remote_store *remote)
{
    checkpoints_hurry(backups_of(remote, remote));
}

static bool require_checkpoint(struct remote_work *work)
{
    return checkpoints_require(backups_of(work->remote, remote), work);
}

static int64_t stored_offset(const struct remote_store *remote)
{
    return backups_of(remote, remote)->checkpoints.written_offset;
}

static const char *text_or_null(const struct buf *text)
{
    return text->size ? (const char *)text->data : NULL;
}

static struct remote_problems list_problems(const struct remote_store *remote)
{
    const struct node_remote *self = container_of(remote, struct node_remote, remote);
    return (struct remote_problems){.readback = tiers_readback_problem(&self->tiers),
                                    .checkpoint = text_or_null(&self->backups.checkpoints.problem),
                                    .keys = text_or_null(&self->backups.survey.key_problem)};
}

static void on_backup_change(void *owner, struct partition *partition)
{
    backups_on_change(backups_of(owner, tiers), partition);
}

static void on_backup_leave(void *owner, struct partition *partition)
{
    (void)owner;
    backups_on_leave(partition);
}

/* ---- the whole ---- */

struct node_remote *node_remote_new(struct node *node)
{
    struct node_remote *self = mem_zalloc(sizeof *self);

    self->remote = (struct remote_store){
        .runtime = &node->runtime,
        .view = &node->view,
        .loops = &node->loops,
        .replicas = &node->replicas,
        .quorum = &node->quorum,
        .hooks = {on_writable, hurry_checkpoint, require_checkpoint, stored_offset, list_problems},
        .pass.fire = on_pass,
        .soon.fire = on_soon};
    self->tiers = (struct tiers){.runtime = &node->runtime,
                                 .view = &node->view,
                                 .loops = &node->loops,
                                 .replicas = &node->replicas,
                                 .remote = &self->remote,
                                 .retry.fire = on_retry};
    self->backups = (struct backups){.runtime = &node->runtime,
                                     .view = &node->view,
                                     .loops = &node->loops,
                                     .replicas = &node->replicas,
                                     .coordinators = &node->coordinators,
                                     .remote = &self->remote};
    return self;
}

void node_remote_init(struct node_remote *self)
{
    remote_init(&self->remote);
    tiers_init(&self->tiers);
    backups_init(&self->backups);
    closing_init(&self->backups);

    self->tiers.hooks.on_backup_change = on_backup_change;
    self->tiers.hooks.on_backup_state = backups_on_state;
    self->tiers.hooks.on_backup_leave = on_backup_leave;
}

void node_remote_on_record(struct node_remote *self, const struct meta_record *record)
{
    struct remote_store *remote = &self->remote;
    remote->fence.view.has_changes |= record->type == META_BROKER;

    /* An outdated restore point may have waited for that broker, so the pauses start short again. */
    if (record->type == META_BROKER && self->backups.checkpoints.outdated_ms) {
        self->backups.checkpoints.outdated_ms = 0;
        checkpoints_review_point(&self->backups);
    }
    if (record->type != META_CONFIG)
        return;

    switch (record->config.type) {
    case RESOURCE_TIER_DELETED: remote_arm_pass(remote); break;
    case RESOURCE_TIER_CLUSTER: fence_refresh(remote); break;
    case RESOURCE_TOPIC:
        /* A restore that knows nothing of the registry would give its first ids again. */
        if (str_is(record->config.key, REGISTRY_MANAGED))
            checkpoints_hurry(&self->backups);
        break;
    case RESOURCE_BACKUP:
        remote->fence.view.has_changes |= record->config.name.size > 0;
        if (str_is(record->config.key, BACKUP_KEY_POINT))
            remote_note_store_use(remote);
        backups_on_record(&self->backups, record);
        break;
    case RESOURCE_TIER:
        remote->fence.view.has_changes = true;
        remote_note_store_use(remote);
        tiers_on_record(&self->tiers, record);
        break;
    default: break;
    }
}

void node_remote_refresh(struct node_remote *self)
{
    struct remote_store *remote = &self->remote;
    remote_configure(remote);
    tiers_configure(&self->tiers);
    remote_note_store_use(remote);

    probe_begin(remote);
    fence_refresh(remote);
    checkpoints_refresh(&self->backups);
    if (deletions_are_pending(remote) || backups_need_passes(&self->backups))
        remote_arm_pass(remote);
}

enum final_checkpoint node_remote_stop(struct node_remote *self)
{
    if (backups_delay_stop(&self->backups))
        return FINAL_COLLECTING;

    self->remote.is_stopping = true;
    enum final_checkpoint progress = checkpoints_finish(&self->backups);
    return progress == FINAL_DONE && !fence_release(&self->remote) ? FINAL_WRITING : progress;
}

void node_remote_deinit(struct node_remote *self)
{
    tiers_free(&self->tiers);
    checkpoints_free(&self->backups);
    backups_free(&self->backups);
    closing_free(&self->backups);
    remote_free(&self->remote);
}

void node_remote_check(const struct node_remote *self)
{
    fence_check(&self->remote);
    tiers_check(&self->tiers);
    checkpoints_check(&self->backups);
    backups_check(&self->backups);
    closing_check(&self->backups);
}
