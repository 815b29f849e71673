/* backup_task.c - a task's job, and what comes of it; see backup_work.h. */
#include "broker/services/backup/backup_work.h"

#include "common/marks.h"

enum { LOSS_ATTEMPTS = 3, DAY_MS = 86400000 };

/* ---- failures ---- */

/* The local log has all that the backup needs, so a lost object only costs a new upload. */
static void note_loss(struct backup_work *work, int purpose)
{
    struct task_failure *failure = &work->base.failures[purpose];
    const struct partition *partition = work->base.partition;
    if (++failure->losses < LOSS_ATTEMPTS || !fence_may_write(work->base.remote))
        return;

    log_event(partition->replicas->logger, LOG_ERROR, "backup",
              "an object of the backup is missing or damaged; the backup begins again from the local log",
              "topic=%s partition=%d error=\"%s\"", partition->topic, partition->index, failure->why);
    mark_reached("backup", "a backup restarts because an object is lost");
    work->must_restart = true;
    work->base.coverage.covered_ms = 0;
    task_forget_failure(&work->base, purpose);
}

/* A put may fail with the same errors, which say nothing about the objects that are there. */
static bool has_found_loss(const struct backup_task *task)
{
    bool is_upload = task->base.purpose == PURPOSE_UPLOAD;
    return tier_is_loss(task->base.err) && (!is_upload || task->base.access.suspect.sequence);
}

static void take_error(struct backup_work *work, const struct backup_task *task)
{
    bool is_upload = task->base.purpose == PURPOSE_UPLOAD;
    struct task_failure *failure = &work->base.failures[task->base.purpose];

    if (task->base.upload.local_fault)
        remote_on_local_fault(work->base.partition, task->base.err, task->base.upload.base, !failure->why);
    task_note_failure(&work->base, task->base.purpose, task_error(&task->base));

    work->has_garbage |= is_upload;
    mark_if(task->kind == BACKUP_LOG, "backup", "an upload of new records to the backup fails");
    mark_if(task->kind == BACKUP_BASE, "backup", "an upload of a backup base fails");
    mark_if(!is_upload, "backup", "a cleanup of the backup fails");
    if (task->kind == BACKUP_BASE && tier_is_loss(task->base.err))
        backup_drop_draft(work);
    else if (has_found_loss(task) && !task->base.upload.local_fault)
        note_loss(work, task->base.purpose);
    else
        failure->losses = 0;
}

/* ---- on a thread of its own ---- */

static enum err run_upload(struct backup_task *task)
{
    struct tier_access *access = &task->base.access;
    const struct tier_index *index;
    enum err err = OK;

    if (!task->base.upload.producers.size && task->producers_from.sequence) {
        err = access->walk.get(&access->walk, &task->producers_from, &index);
        err = err ? err : tier_get_producers(access, index, &task->base.upload.producers);
    }
    return err ? err : tier_upload(access, &task->base.upload);
}

enum err backup_task_run(struct remote_task *base)
{
    struct backup_task *task = container_of(base, struct backup_task, base);
    switch (task->kind) {
    case BACKUP_SWEEP: return backup_sweep(&task->base.access, &task->sweep);
    case BACKUP_PROMOTE: return tier_plan_retention(&task->base.access, &task->retention);
    case BACKUP_TRIM: return backup_trim_run(task);
    default: return run_upload(task);
    }
}

/* ---- results ---- */

static void take_log(struct backup_work *work, struct backup_task *task)
{
    struct backup_state next = *backup_state_of(work);
    next.log = task->base.upload.next;
    backup_propose(work, next);
    list_end_take(&work->base.last, &task->base.upload);

    if (task_has_caught_up(&work->base, &task->base)) {
        work->waiting_ms = task->base.begun_ms;
        work->waiting_size = task->begun_size;
    }
}

static void take_base(struct backup_work *work, struct backup_task *task)
{
    struct backup_draft *draft = &work->draft;
    verify(draft->phase == DRAFT_UPLOADING);

    draft->base.segments = task->base.upload.next;
    draft->base.end = task->base.upload.next.head.end;
    draft->progress_ms = backup_now(work);
    list_end_take(&draft->last, &task->base.upload);

    /* Each part was read from files that were open before anything could change them. */
    if (draft->base.end >= draft->target)
        backup_finish_draft(work);
}

static void take_promotion(struct backup_work *work, const struct backup_task *task)
{
    struct backup_state next = *backup_state_of(work);
    next.base = next.next;
    next.next = (struct backup_base){0};
    next.log = task->retention.next;

    backup_propose(work, next);
    work->has_garbage = true;
}

static void take_sweep(struct backup_work *work, const struct backup_task *task)
{
    work->sweep_ms = backup_now(work) + DAY_MS;
    if (task->sweep.removes_below && task->sweep.removed < STORE_REMOVE_MAX)
        work->trim.swept_start = task->sweep.removes_below;
    if (task->sweep.removes)
        work->has_garbage = task->sweep.removed >= STORE_REMOVE_MAX;
}

void backup_task_take(struct remote_work *base, struct remote_task *task_base)
{
    struct backup_work *work = backup_work_of(base);
    struct backup_task *task = container_of(task_base, struct backup_task, base);
    if (task->base.upload.has_gaps) {
        mark_reached("backup,compaction", "a backup upload finds its records compacted");
        work->must_restart = true;
        return;
    }
    if (task->base.err) {
        take_error(work, task);
        return;
    }

    task_forget_failure(base, task->base.purpose);
    switch (task->kind) {
    case BACKUP_SWEEP: take_sweep(work, task); break;
    case BACKUP_PROMOTE: take_promotion(work, task); break;
    case BACKUP_TRIM: backup_trim_take(work, task); break;
    case BACKUP_LOG: take_log(work, task); break;
    case BACKUP_BASE: take_base(work, task); break;
    }
}

void backup_task_count(const struct partition *partition, const struct remote_task *base)
{
    const struct backup_task *task = container_of(base, struct backup_task, base);
    bool is_upload = task->base.purpose == PURPOSE_UPLOAD;
    if (task->base.upload.has_gaps)
        return;

    if (is_upload || task->base.err || task->sweep.removed)
        remote_count_for(base->remote, partition, is_upload ? TIER_COPY : TIER_DELETE, task->base.err,
                         task->base.upload.next.head.size);
    if (!task->base.upload.local_fault && !has_found_loss(task))
        remote_note_result(base->remote, task->base.err, &task->base.access.why);
}

void backup_task_drop(struct remote_work *base)
{
    mark_reached("backup", "a backup task ends after its log has failed or was replaced");
    backup_work_of(base)->has_garbage = true;
}

bool backup_task_plan(struct remote_work *base, struct remote_task *task_base)
{
    struct backup_work *work = backup_work_of(base);
    struct backup_task *task = container_of(task_base, struct backup_task, base);
    if (!backup_plan(work, task)) {
        /* A state that was proposed without a job holds up the uploads until it is committed. */
        base->begun_ms = backup_now(work);
        base->last_purpose = PURPOSE_UPLOAD;
        return false;
    }

    /* A sweep is to find out what the store has. */
    struct tier_index *index = task->kind == BACKUP_BASE ? work->draft.last.index : work->base.last.index;
    if (index && task->kind != BACKUP_SWEEP)
        tier_access_keep(&task->base.access, tier_index_ref(index));

    task->base.purpose =
        task->kind == BACKUP_LOG || task->kind == BACKUP_BASE ? PURPOSE_UPLOAD : PURPOSE_CLEANUP;
    work->last_kind = task->kind;
    return true;
}
