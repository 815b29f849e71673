/* backup_task.c - a task's job, and what comes of it; see backup_work.h. */
#include "broker/tier/backup_work.h"

#include "broker/replica/ownership.h"

enum { LOSS_ATTEMPTS = 3, DAY_MS = 86400000 };

void list_end_free(struct list_end *last)
{
    tier_index_unref(last->index);
    buf_free(&last->producers);
    *last = (struct list_end){0};
}

/* ---- failures ---- */

void backup_fail(struct backup_work *work, struct backup_failure *failure, struct str why)
{
    if (!failure->why)
        failure->first_ms = backup_now(work);
    mem_free(failure->why);
    failure->why = mem_copy_str(why);

    failure->backoff_ms = tiers_next_backoff_ms(work->tiers, failure->backoff_ms);
    failure->due_ms = backup_now(work) + failure->backoff_ms;
}

void backup_forget_failure(struct backup_failure *failure)
{
    mem_free(failure->why);
    *failure = (struct backup_failure){0};
}

/* The local log has all that the backup needs, so a lost object only costs a new upload. */
static void note_loss(struct backup_work *work, struct backup_failure *failure)
{
    const struct partition *partition = work->partition;
    if (++failure->losses < LOSS_ATTEMPTS || !fence_may_write(work->tiers))
        return;

    log_event(partition->replicas->logger, LOG_ERROR, "backup",
              "an object of the backup is missing or damaged; the backup begins again from the local log",
              "topic=%s partition=%d error=\"%s\"", partition->topic, partition->index, failure->why);
    work->must_restart = true;
    work->coverage.covered_ms = 0;
    backup_forget_failure(failure);
}

/* A put may fail with the same errors, which say nothing about the objects that are there. */
static bool has_found_loss(const struct backup_task *task)
{
    bool is_upload = task->kind == BACKUP_LOG || task->kind == BACKUP_BASE;
    return tier_is_loss(task->err) && (!is_upload || task->access.suspect.sequence);
}

static void take_error(struct backup_work *work, const struct backup_task *task)
{
    bool is_upload = task->kind == BACKUP_LOG || task->kind == BACKUP_BASE;
    struct backup_failure *failure = is_upload ? &work->upload_failure : &work->cleanup_failure;
    struct buf why = {0};

    if (task->upload.local_fault) {
        tiers_on_local_fault(work->partition, task->err, task->upload.base, !failure->why);
        buf_printf(&why, TIER_LOCAL_FAULT);
    } else {
        tiers_describe_error(task->err, &task->access.why, &why);
    }
    backup_fail(work, failure, (struct str){(char *)why.data, (int32_t)why.size});
    buf_free(&why);

    work->has_garbage |= is_upload;
    if (task->kind == BACKUP_BASE && tier_is_loss(task->err))
        backup_drop_draft(work);
    else if (has_found_loss(task) && !task->upload.local_fault)
        note_loss(work, failure);
    else
        failure->losses = 0;
}

/* ---- on a thread of its own ---- */

static enum err run_upload(struct backup_task *task)
{
    struct tier_access *access = &task->access;
    const struct tier_index *index;
    enum err err = OK;

    if (!task->upload.producers.size && task->producers_from.sequence) {
        err = access->walk.get(&access->walk, &task->producers_from, &index);
        err = err ? err : tier_get_producers(access, index, &task->upload.producers);
    }
    return err ? err : tier_upload(access, &task->upload);
}

static void run_task(struct job *job)
{
    struct backup_task *task = container_of(job, struct backup_task, job);
    switch (task->kind) {
    case BACKUP_SWEEP: task->err = backup_sweep(&task->access, &task->sweep); break;
    case BACKUP_PROMOTE: task->err = tier_plan_retention(&task->access, &task->retention); break;
    case BACKUP_LOG:
    case BACKUP_BASE: task->err = run_upload(task); break;
    }
}

/* ---- results ---- */

static void keep_list_end(struct list_end *last, struct tier_upload *upload)
{
    list_end_free(last);
    *last = (struct list_end){tier_index_ref(upload->index), upload->producers};
    upload->producers = (struct buf){0};
}

static void take_log(struct backup_work *work, struct backup_task *task)
{
    struct backup_state next = *backup_state_of(work);
    next.log = task->upload.next;
    backup_propose(work, next);
    keep_list_end(&work->last, &task->upload);

    if (next.log.head.end == task->upload.limit) {
        work->waiting_ms = task->begun_ms;
        work->waiting_size = task->begun_size;
    }
}

static void take_base(struct backup_work *work, struct backup_task *task)
{
    struct backup_draft *draft = &work->draft;
    verify(draft->phase == DRAFT_UPLOADING);

    draft->base.segments = task->upload.next;
    draft->base.end = task->upload.next.head.end;
    draft->progress_ms = backup_now(work);
    keep_list_end(&draft->last, &task->upload);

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
    if (task->sweep.removes)
        work->has_garbage = task->sweep.removed >= STORE_REMOVE_MAX;
}

static void take_result(struct backup_work *work, struct backup_task *task)
{
    if (task->upload.has_gaps) {
        work->must_restart = true;
        return;
    }
    if (task->err) {
        take_error(work, task);
        return;
    }

    bool is_upload = task->kind == BACKUP_LOG || task->kind == BACKUP_BASE;
    backup_forget_failure(is_upload ? &work->upload_failure : &work->cleanup_failure);
    switch (task->kind) {
    case BACKUP_SWEEP: take_sweep(work, task); break;
    case BACKUP_PROMOTE: take_promotion(work, task); break;
    case BACKUP_LOG: take_log(work, task); break;
    case BACKUP_BASE: take_base(work, task); break;
    }
}

static void count_result(struct tiers *tiers, const struct partition *partition,
                         const struct backup_task *task)
{
    bool is_upload = task->kind == BACKUP_LOG || task->kind == BACKUP_BASE;
    if (task->upload.has_gaps)
        return;

    if (is_upload || task->err || task->sweep.removed)
        tiers_count_for(tiers, partition, is_upload ? TIER_COPY : TIER_DELETE, task->err,
                        task->upload.next.head.size);
    if (!task->upload.local_fault && !has_found_loss(task))
        tiers_note_result(tiers, task->err, &task->access.why);
}

static void task_free(struct backup_task *task)
{
    tier_access_free(&task->access);
    tier_upload_free(&task->upload);
    mem_free(task);
}

static void on_task_done(struct job *job)
{
    struct backup_task *task = container_of(job, struct backup_task, job);
    struct tiers *tiers = task->tiers;
    if (partition_defer_job(replicas_peek(tiers->replicas, task->key.id, task->key.index), job))
        return;

    struct partition *partition = replicas_find(tiers->replicas, task->key.id, task->key.index);
    struct backup_work *work = partition && partition->backup ? partition->backup->work : NULL;
    tier_slot_return(&tiers->slots, task->slot);
    count_result(tiers, partition, task);

    if (work && work->serial == task->serial) {
        work->busy = false;
        if (partition->log && !partition_dir_failed(partition) && partition->number == task->number)
            take_result(work, task);
        else
            work->has_garbage = true;
        backup_make_due(work);
    }

    task_free(task);
    tiers_go_soon(tiers);
}

void backup_start_task(struct backup_work *work)
{
    struct tiers *tiers = work->tiers;
    struct partition *partition = work->partition;
    if (!partition->log || partition_dir_failed(partition))
        return;

    struct backup_task *task = mem_zalloc(sizeof *task);
    struct tier_place place = tiers_place(tiers, partition->topic_id, partition->index);
    tier_access_init(&task->access, tiers->store, &place, &(struct tier_state){0});
    if (!backup_plan(work, task)) {
        task_free(task);
        return;
    }

    /* A sweep is to find out what the store has. */
    struct tier_index *index = task->kind == BACKUP_BASE ? work->draft.last.index : work->last.index;
    if (index && task->kind != BACKUP_SWEEP)
        tier_access_keep(&task->access, tier_index_ref(index));

    task->job = (struct job){.work = run_task, .done = on_task_done};
    task->tiers = tiers;
    task->key = (struct partition_key){partition->topic_id, partition->index};
    task->serial = work->serial;
    task->number = partition->number;
    task->begun_ms = backup_now(work);
    task->slot = tier_slot_take(&tiers->slots, &task->job);

    work->busy = true;
    work->last_kind = task->kind;
    tiers->runtime->env->ops->submit(tiers->runtime->env, &task->job);
}
