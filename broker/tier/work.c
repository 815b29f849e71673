/* work.c - a partition's tasks: which is due, its job, and what comes of it; see work.h. */
#include "broker/tier/task.h"

#include "broker/replica/ownership.h"
#include "broker/tier/lag.h"
#include "common/bugs.h"

enum { ORPHANS_MS = 5000, DAY_MS = 86400000, SMALL_LIST = 2048, UPLOAD_MS_MIN = 1000 };

static int64_t now_of(const struct tier_work *work)
{
    return env_now(work->tiers->runtime->env);
}

static int64_t setting(const struct tier_work *work, const char *name)
{
    return broker_setting_int(&work->tiers->view->settings, name);
}

static void forget_last_upload(struct tier_work *work)
{
    tier_index_unref(work->index);
    work->index = NULL;
    buf_free(&work->producers);
}

/* A new leader uploads at once, and looks for what the last one has left. */
void work_reset(struct tier_work *work)
{
    const struct tier_state *state = &work->partition->tier->state;
    forget_last_upload(work);
    list_unlink(&work->in_reporting);
    work->serial = ++work->tiers->next_serial;
    work->leader_epoch = work->partition->state.leader_epoch;
    work->busy = false;
    work->proposed = (struct tier_state){0};
    work->oldest = work->partition->tier->last_read = (struct remote_segment){0};
    memset(work->due_ms, 0, sizeof work->due_ms);
    for (enum tier_task kind = 0; kind < TIER_TASKS; kind++)
        work_forget_failure(work, kind);
    work->suspect.is_lost = false;
    work->newest_ms = INT64_MAX;
    work->has_turn = false;
    list_unlink(&work->in_quota);
    work->due_ms[TASK_EXPIRED] = INT64_MAX;
    work->due_ms[TASK_ORPHANS] = now_of(work) + ORPHANS_MS;
    work->orphans_from = tier_segment_count(state) <= SMALL_LIST ? 0 : state->head.base;
    work->swept_base = 0;
    work->swept_sequence = state->head.sequence ? state->first_sequence : 1;
    work->swept_bytes = state->first_bytes_before;
    vec_free(&work->coverage.samples);
    work->waiting_ms = INT64_MIN / 2;
}

bool work_has_report(const struct tier_work *work)
{
    const struct tiered *tier = work->partition->tier;
    return work->partition->role == PARTITION_LEADER &&
           (work->proposed.version > tier->state.version || tier->wanted_start > tier->state.start);
}

bool work_is_uploading(const struct partition *partition)
{
    const struct tier_work *work = partition->tier->work;
    return (work->busy && work->last_task == TASK_UPLOAD) ||
           (work->proposed.version > partition->tier->state.version &&
            work->proposed.head.end > partition->tier->state.head.end);
}

void work_make_due(struct tier_work *work)
{
    const struct partition *partition = work->partition;
    work->idle.holds = false;
    if (work_has_report(work) && !work->in_reporting.next)
        list_push(&work->tiers->reporting, &work->in_reporting);
    if (!work->in_due.next && (partition->role == PARTITION_LEADER || partition->tier->resume_at ||
                               tiered_lacks_producers(partition)))
        list_push(&work->tiers->due, &work->in_due);
}

/* ---- on a thread of its own ---- */

static enum err sweep_generations(struct task *task)
{
    enum err err = OK;
    for (int i = 0; !err && !task->sweep.more && i < task->generations.count; i++) {
        task->sweep.generation = task->generations.ids[i];
        task->sweep.is_own = i == 0;
        err = tier_sweep(&task->access, &task->sweep);
    }
    return err;
}

static void run_task(struct job *job)
{
    struct task *task = container_of(job, struct task, job);
    switch (task->kind) {
    case TASK_RESUME: task->err = resume_load(task); break;
    case TASK_RETENTION: task->err = retention_load(task); break;
    case TASK_SUSPECT:
        task->err = tier_check_segment(&task->access, &task->suspect.segment, task->suspect.chunk);
        break;
    case TASK_UPLOAD: task->err = tier_upload(&task->access, &task->upload); break;
    default: task->err = sweep_generations(task); break;
    }
}

/* ---- results ---- */

static void on_local_fault(struct tier_work *work, enum err err, int64_t offset)
{
    tiers_on_local_fault(work->partition, err, offset, !work->backoff_ms[TASK_UPLOAD]);
}

static void take_upload(struct tier_work *work, struct task *task)
{
    struct tier_upload *upload = &task->upload;
    if (task->err && upload->local_fault)
        on_local_fault(work, task->err, upload->base);
    if (task->err) { /* Its objects may be there all the same. */
        work->orphans_from = upload->base < work->orphans_from ? upload->base : work->orphans_from;
        return;
    }
    if (work->backoff_ms[TASK_UPLOAD] && work->due_ms[TASK_ORPHANS] > now_of(work) + ORPHANS_MS)
        work->due_ms[TASK_ORPHANS] = now_of(work) + ORPHANS_MS;
    work->proposed = upload->next;
    if (tier_segment_count(&upload->next) == 1 || tier_age_ms(&upload->next.head) > work->newest_ms)
        work->newest_ms = tier_age_ms(&upload->next.head);
    if (upload->next.head.end == upload->limit)
        work->waiting_ms = task->begun_ms;
    forget_last_upload(work);
    work->index = tier_index_ref(upload->index);
    work->producers = upload->producers;
    upload->producers = (struct buf){0};
}

static void take_sweep(struct tier_work *work, const struct task *task)
{
    if (task->err || task->sweep.more)
        return;
    if (task->sweep.from == 0 && task->access.state.head.sequence) {
        work->swept_base = task->access.state.first_base;
        work->swept_sequence = task->access.state.first_sequence;
        work->swept_bytes = task->access.state.first_bytes_before;
    }
    work->due_ms[task->kind] = task->kind == TASK_ORPHANS ? now_of(work) + DAY_MS : INT64_MAX;
    if (task->kind == TASK_ORPHANS && !work->backoff_ms[TASK_UPLOAD])
        work->orphans_from = INT64_MAX;
}

static void take_result(struct tier_work *work, struct task *task)
{
    if (task->kind == TASK_UPLOAD) {
        take_upload(work, task);
    } else if (task->kind == TASK_RETENTION && !task->err) {
        retention_take(work, task);
    } else if (task->kind == TASK_EXPIRED || task->kind == TASK_ORPHANS) {
        take_sweep(work, task);
    }
    work_note_result(work, task);
    if (task->kind == TASK_RESUME && !task->err)
        resume_take(work, task);
}

static void task_free(struct task *task)
{
    tier_access_free(&task->access);
    tier_upload_free(&task->upload);
    tier_index_unref(task->resume_index);
    buf_free(&task->resume_producers);
    mem_free(task);
}

static void on_task_done(struct job *job)
{
    static const enum tier_operation operations[TIER_TASKS] = {[TASK_RESUME] = TIER_RESUME,
                                                               [TASK_RETENTION] = TIER_DELETE,
                                                               [TASK_EXPIRED] = TIER_DELETE,
                                                               [TASK_ORPHANS] = TIER_DELETE,
                                                               [TASK_UPLOAD] = TIER_COPY};
    struct task *task = container_of(job, struct task, job);
    struct tiers *tiers = task->tiers;
    if (task->kind == TASK_RESUME
            ? loops_defer_job(tiers->loops, ALL_LOOPS, job)
            : partition_defer_job(replicas_peek(tiers->replicas, task->key.id, task->key.index), job))
        return;
    struct partition *partition = replicas_find(tiers->replicas, task->key.id, task->key.index);
    struct tier_work *work = partition && partition->tier ? partition->tier->work : NULL;
    tier_slot_return(&tiers->slots, task->slot);
    bool counts = task->err || task->kind == TASK_UPLOAD || task->kind == TASK_RESUME || task->sweep.removed;
    bool is_of_one_object = tier_is_loss(task->err) && task->access.suspect.sequence;
    if (counts && task->kind != TASK_SUSPECT)
        tiers_count_for(tiers, partition, operations[task->kind], task->err, task->upload.next.head.size);
    if (!task->upload.local_fault && !is_of_one_object)
        tiers_note_result(tiers, task->err, &task->access.why);
    if (work && work->serial == task->serial) {
        work->busy = false;
        if (partition->log && !partition_dir_failed(partition) && partition->number == task->number)
            take_result(work, task);
        work_make_due(work);
    }
    task_free(task);
    tiers_go_soon(tiers);
}

/* ---- which task is due. Each yields false, or has filled in the task. ---- */

static bool plan_sweep(struct tier_work *work, struct task *task)
{
    bool orphans = task->kind == TASK_ORPHANS;
    /* Expired segments go oldest first, or a restore from an earlier checkpoint would take them for lost. */
    if (orphans && work->orphans_from < work->partition->tier->state.first_base)
        work->orphans_from = 0;
    task->sweep =
        (struct tier_sweep){.leader_epoch = work->leader_epoch,
                            .from = orphans && work->orphans_from != INT64_MAX ? work->orphans_from : 0,
                            .to = orphans ? INT64_MAX : work->partition->tier->state.first_base};
    return tiers_sweep_generations(work->tiers, &task->generations) > 0;
}

int64_t work_upload_wait_ms(const struct tier_work *work)
{
    const struct plog *log = work->partition->log;
    int64_t wait_ms = setting(work, "remote.log.upload.interval.ms"), local_ms = log->config.retention_ms;
    if (local_ms >= 0 && local_ms < wait_ms) /* Or it would stay here for longer than that. */
        wait_ms = local_ms > UPLOAD_MS_MIN || wait_ms < UPLOAD_MS_MIN ? local_ms : UPLOAD_MS_MIN;
    return wait_ms - wait_ms / TIER_PASSES; /* The next pass would be too late. */
}

static bool is_upload_due(struct tier_work *work, int64_t base, int64_t limit)
{
    const struct plog *log = work->partition->log;
    size_t next = plog_segment_at(log, base) + 1;
    if (limit <= base) {
        work->waiting_ms = base == log->end_offset ? now_of(work) : work->waiting_ms;
        return false;
    }
    return (next < log->segments.count && log->segments.items[next]->base <= limit) ||
           now_of(work) - work->waiting_ms >= work_upload_wait_ms(work);
}

static void describe_upload(struct tier_work *work, struct tier_upload *upload)
{
    if (work->index && tier_index_segment(work->index)->end == upload->base)
        buf_put(&upload->producers, work->producers.data, work->producers.size);
    tiers_describe_upload(work->tiers, work->partition, upload);
}

/* Under the copy quota, partitions upload in the order in which they began to wait. */
static bool may_use_quota(struct tier_work *work)
{
    struct tiers *tiers = work->tiers;
    bool is_next = work->has_turn || list_empty(&tiers->awaiting_quota);
    if (is_next && shared_rate_wait_ms(&tiers->copy_rate, now_of(work)) == 0)
        return true;

    if (!work->in_quota.next)
        list_push(work->has_turn ? tiers->awaiting_quota.next : &tiers->awaiting_quota, &work->in_quota);
    return false;
}

static bool plan_upload(struct tier_work *work, struct task *task)
{
    struct partition *partition = work->partition;
    const struct tier_state *state = &partition->tier->state;
    struct tier_upload *upload = &task->upload;
    struct plog *log = partition->log;
    int64_t start = partition_start_offset(partition);
    upload->base = state->head.end > start ? state->head.end : start;
    upload->limit = has_bug(BUG_UPLOAD_UNDECIDED) ? log->end_offset : partition_stable_offset(partition);
    if (work->backoff_ms[TASK_UPLOAD] && (upload->limit <= upload->base || !partition->tier->copies)) {
        work_forget_failure(work, TASK_UPLOAD);
        work->due_ms[TASK_ORPHANS] = now_of(work) + ORPHANS_MS;
    }
    /* Without its producers the log does not know which transactions are open. */
    if (!partition->tier->copies || lag_holds_back(partition, upload->base) ||
        !is_upload_due(work, upload->base, upload->limit) || tiered_lacks_producers(partition) ||
        !may_use_quota(work) || partition_upload_is_cold(partition, upload->base))
        return false;
    work->has_turn = false;
    list_unlink(&work->in_quota);
    struct plog_want want = {upload->base, upload->limit, tiers_upload_bytes_max(work->tiers), true, false};
    enum err err = plog_read(log, &want, &upload->slice);
    if (!err && upload->slice.size)
        err =
            plog_aborted(log, upload->base, plog_slice_end(log, upload->base, &upload->slice, upload->limit),
                         &upload->aborted);
    if (err) {
        on_local_fault(work, err, upload->base);
        work_fail(work, TASK_UPLOAD, STR(TIER_LOCAL_FAULT));
    }
    if (err || !upload->slice.size)
        return false;
    describe_upload(work, upload);
    shared_rate_take(&work->tiers->copy_rate, upload->slice.size, now_of(work));
    return true;
}

/* See fence.h. An upload that it holds back counts as failed, so that alerts on upload errors fire. */
static bool is_permitted(struct tier_work *work, enum tier_task kind)
{
    struct tiers *tiers = work->tiers;
    const struct partition *partition = work->partition;
    bool has_backlog =
        partition->tier->copies && partition->log->end_offset > partition->tier->state.head.end;
    if (kind == TASK_UPLOAD && has_backlog && !fence_may_write(tiers) && tiers->fence.problem.size) {
        tiers_count_for(tiers, partition, TIER_COPY, ERR_INVALID, 0);
        work_fail(work, kind, str_of(tiers_problem(tiers)));
    }

    if (tiers->is_stopping) /* The final checkpoint would lack the result. */
        return false;
    return kind == TASK_EXPIRED || kind == TASK_ORPHANS ? fence_may_delete(tiers) : fence_may_write(tiers);
}

static bool plan(struct tier_work *work, struct task *task)
{
    const struct partition *partition = work->partition;
    const struct tiered *tier = partition->tier;
    bool resumes = tier->behind || tier->resume_at;
    if (now_of(work) < work->due_ms[task->kind])
        return false;
    if (!resumes && task->kind == TASK_RESUME) {
        task->resume_at = tier->state.head.end;
        return work->tiers->store && tiered_lacks_producers(partition) &&
               task->resume_at <= partition->log->end_offset;
    }
    if (resumes && task->kind != TASK_RESUME)
        return false;
    if (resumes)
        return resume_plan(work, task);
    if (partition->role != PARTITION_LEADER || !work->tiers->store)
        return false;
    if (!is_permitted(work, task->kind))
        return false;
    if (task->kind == TASK_RETENTION)
        return retention_plan(work, task);
    if (task->kind == TASK_SUSPECT)
        return suspect_plan(work, task);
    return task->kind == TASK_UPLOAD ? plan_upload(work, task) : plan_sweep(work, task);
}

void work_start_task(struct tier_work *work)
{
    struct tiers *tiers = work->tiers;
    struct partition *partition = work->partition;
    const struct tier_state *state = &partition->tier->state;
    if (work->busy || work->proposed.version > state->version)
        return;
    if (work->due_ms[TASK_EXPIRED] == INT64_MAX && work->swept_base < state->first_base)
        work->due_ms[TASK_EXPIRED] = now_of(work) + span_of(partition_delete_delay_ms(partition));
    struct task *task = mem_zalloc(sizeof *task);
    while (task->kind < TIER_TASKS && partition->log && !partition_dir_failed(partition) && !plan(work, task))
        task->kind++;
    if (task->kind == TIER_TASKS || !partition->log || partition_dir_failed(partition)) {
        task_free(task);
        return;
    }
    struct tier_place place = tiers_place(tiers, partition->topic_id, partition->index);
    tier_access_init(&task->access, tiers->store, &place, state);
    if (work_passes_lost(work, task->kind))
        task->access.walk.get_list = tier_get_list;
    if (work->index && task->kind != TASK_SUSPECT)
        tier_access_keep(&task->access, tier_index_ref(work->index));
    task->job = (struct job){.work = run_task, .done = on_task_done};
    task->tiers = tiers;
    task->key = (struct partition_key){partition->topic_id, partition->index};
    task->serial = work->serial;
    task->number = partition->number;
    task->begun_ms = work->begun_ms = now_of(work);
    work->last_task = task->kind;
    task->slot = tier_slot_take(&tiers->slots, &task->job);
    work->busy = true;
    tiers->runtime->env->ops->submit(tiers->runtime->env, &task->job);
}

void work_share_quota(struct tiers *tiers)
{
    while (!list_empty(&tiers->awaiting_quota) && tiers->slots.count < tiers->slot_limit &&
           shared_rate_wait_ms(&tiers->copy_rate, env_now(tiers->runtime->env)) == 0) {
        struct tier_work *work = container_of(tiers->awaiting_quota.next, struct tier_work, in_quota);
        list_unlink(&work->in_quota);
        work->has_turn = true;
        if (partition_try_pause(work->partition))
            work_start_task(work);
    }
}
