/* work.c - a partition's tasks: which is due, its job, and what comes of it; see work.h. */
#include "broker/services/tier/task.h"

#include "broker/base/metadata/store_holds.h"
#include "broker/core/replica/ownership.h"
#include "broker/services/tier/work.h"
#include "common/bugs.h"
#include "common/minmax.h"

enum { ORPHANS_MS = 5000, DAY_MS = 86400000, SMALL_LIST = 2048, UPLOAD_MS_MIN = 1000 };

static int64_t setting(const struct tier_work *work, const char *name)
{
    return broker_setting_int(&work->tiers->view->settings, name);
}

/* A new leader uploads at once, and looks for what the last one has left. */
void work_reset(struct tier_work *work)
{
    const struct tier_state *state = &work->base.partition->tier->state;
    task_work_reset(&work->base);
    work->proposed = (struct tier_state){0};
    work->oldest = work->base.partition->tier->last_read = (struct remote_segment){0};
    memset(work->due_ms, 0, sizeof work->due_ms);
    work->suspect.is_lost = false;
    work->newest_ms = INT64_MAX;
    work->has_turn = false;
    work->window.purge_offset = 0;
    list_unlink(&work->in_quota);
    work->due_ms[TASK_EXPIRED] = INT64_MAX;
    work->due_ms[TASK_ORPHANS] = tier_work_now(work) + ORPHANS_MS;
    work->orphans_from = tier_segment_count(state) <= SMALL_LIST ? 0 : state->head.base;
    work->swept_base = 0;
    work->swept_sequence = state->head.sequence ? state->first_sequence : 1;
    work->swept_bytes = state->first_bytes_before;
    work->waiting_ms = INT64_MIN / 2;
}

bool work_has_report(struct tier_work *work)
{
    const struct tiered *tier = work->base.partition->tier;
    return work->base.partition->role == PARTITION_LEADER &&
           (work->proposed.version > tier->state.version || window_allowed_start(work) > tier->state.start);
}

bool work_is_uploading(const struct partition *partition)
{
    const struct tier_work *work = partition->tier->work;
    return (work->base.busy && work->base.last_purpose == TASK_UPLOAD) ||
           (work->proposed.version > partition->tier->state.version &&
            work->proposed.head.end > partition->tier->state.head.end);
}

void work_make_due(struct tier_work *work)
{
    const struct partition *partition = work->base.partition;
    work->idle.holds = false;
    if (work_has_report(work) && !work->base.in_reporting.next)
        list_push(&work->base.remote->tiered.reporting, &work->base.in_reporting);
    if (!work->base.in_due.next && (partition->role == PARTITION_LEADER || partition->tier->resume_at ||
                                    tiered_lacks_producers(partition)))
        list_push(&work->base.remote->tiered.due, &work->base.in_due);
}

/* ---- on a thread of its own ---- */

static enum err sweep_generations(struct task *task)
{
    enum err err = OK;
    for (int i = 0; !err && !task->sweep.more && i < task->generations.count; i++) {
        task->sweep.generation = task->generations.ids[i];
        task->sweep.is_own = i == 0;
        err = tier_sweep(&task->base.access, &task->sweep);
    }
    return err;
}

static enum err run_task(struct remote_task *base)
{
    struct task *task = container_of(base, struct task, base);
    switch (task->kind) {
    case TASK_RESUME: return resume_load(task);
    case TASK_RETENTION: return retention_load(task);
    case TASK_SUSPECT:
        return tier_check_segment(&task->base.access, &task->suspect.segment, task->suspect.chunk);
    case TASK_UPLOAD: return tier_upload(&task->base.access, &task->base.upload);
    default: return sweep_generations(task);
    }
}

/* ---- results ---- */

static void on_local_fault(struct tier_work *work, enum err err, int64_t offset)
{
    remote_on_local_fault(work->base.partition, err, offset, !work->base.failures[TASK_UPLOAD].backoff_ms);
}

static void take_upload(struct tier_work *work, struct task *task)
{
    struct tier_upload *upload = &task->base.upload;
    if (task->base.err && upload->local_fault)
        on_local_fault(work, task->base.err, upload->base);
    if (task->base.err) { /* Its objects may be there all the same. */
        work->orphans_from = min_of(upload->base, work->orphans_from);
        return;
    }
    if (work->base.failures[TASK_UPLOAD].backoff_ms &&
        work->due_ms[TASK_ORPHANS] > tier_work_now(work) + ORPHANS_MS)
        work->due_ms[TASK_ORPHANS] = tier_work_now(work) + ORPHANS_MS;
    work->proposed = upload->next;
    if (tier_segment_count(&upload->next) == 1 || tier_age_ms(&upload->next.head) > work->newest_ms)
        work->newest_ms = tier_age_ms(&upload->next.head);
    if (task_has_caught_up(&work->base, &task->base))
        work->waiting_ms = task->base.begun_ms;
    list_end_take(&work->base.last, upload);
}

static void take_sweep(struct tier_work *work, const struct task *task)
{
    if (task->base.err || task->sweep.more)
        return;
    if (task->sweep.from <= work->swept_base && task->released.sequence) {
        work->swept_base = task->released.base;
        work->swept_sequence = task->released.sequence;
        work->swept_bytes = task->released.bytes_before;
    }
    work->due_ms[task->kind] = task->kind == TASK_ORPHANS ? tier_work_now(work) + DAY_MS : INT64_MAX;
    if (task->kind == TASK_ORPHANS && !work->base.failures[TASK_UPLOAD].backoff_ms)
        work->orphans_from = INT64_MAX;
}

static void take_result(struct remote_work *base, struct remote_task *task_base)
{
    struct tier_work *work = tier_work_of(base);
    struct task *task = container_of(task_base, struct task, base);
    if (task->kind == TASK_UPLOAD) {
        take_upload(work, task);
    } else if (task->kind == TASK_RETENTION && !task->base.err) {
        retention_take(work, task);
    } else if (task->kind == TASK_EXPIRED || task->kind == TASK_ORPHANS) {
        take_sweep(work, task);
    }
    work_note_result(work, task);
    if (task->kind == TASK_RESUME && !task->base.err)
        resume_take(work, task);
}

static void release_task(struct remote_task *base)
{
    struct task *task = container_of(base, struct task, base);
    tier_index_unref(task->resume_index);
    buf_free(&task->resume_producers);
}

static void count_result(const struct partition *partition, const struct remote_task *base)
{
    static const enum tier_operation operations[TIER_TASKS] = {[TASK_RESUME] = TIER_RESUME,
                                                               [TASK_RETENTION] = TIER_DELETE,
                                                               [TASK_EXPIRED] = TIER_DELETE,
                                                               [TASK_ORPHANS] = TIER_DELETE,
                                                               [TASK_UPLOAD] = TIER_COPY};
    const struct task *task = container_of(base, struct task, base);
    struct tiers *tiers = base->queue->owner;

    bool counts =
        task->base.err || task->kind == TASK_UPLOAD || task->kind == TASK_RESUME || task->sweep.removed;
    bool is_of_one_object = tier_is_loss(task->base.err) && task->base.access.suspect.sequence;
    if (counts && task->kind != TASK_SUSPECT)
        remote_count_for(tiers->remote, partition, operations[task->kind], task->base.err,
                         task->base.upload.next.head.size);
    if (!task->base.upload.local_fault && !is_of_one_object)
        remote_note_result(tiers->remote, task->base.err, &task->base.access.why);
}

/* ---- which task is due. Each yields false, or has filled in the task. ---- */

static struct store_hold hold_of(const struct tier_work *work)
{
    const struct partition *partition = work->base.partition;
    return image_store_hold(work->tiers->view->image, partition->topic_id, partition->index);
}

bool work_hold_has_changed(const struct tier_work *work)
{
    return work->held_until_ms && work->held_until_ms != hold_of(work).states[0].until_ms;
}

/* An orphan after the held segments may be one that the original has uploaded after a snapshot of its disks.
 */
static void leave_held_objects(struct tier_work *work, struct task *task)
{
    const struct store_hold hold = hold_of(work);
    int64_t first_base = work->base.partition->tier->state.first_base;
    work->held_until_ms = hold.states[0].until_ms;
    if (hold.count == 0 || has_bug(BUG_HOLD_SWEPT))
        return;

    task->sweep.held_epoch = hold.leader_epoch + 1;
    if (task->kind == TASK_ORPHANS) {
        task->sweep.held_base = hold.states[0].partition.end;
        task->sweep.from = max_of(task->sweep.from, first_base);
    } else {
        task->sweep.held_base = hold.states[0].partition.first_base;
        task->sweep.from = work->swept_base; /* Or each sweep would list all that is held. */
    }
}

static bool plan_sweep(struct tier_work *work, struct task *task)
{
    bool orphans = task->kind == TASK_ORPHANS;
    /* Expired segments go oldest first, or a restore from an earlier checkpoint would take them for lost. */
    if (orphans && work->orphans_from < work->base.partition->tier->state.first_base)
        work->orphans_from = 0;
    task->sweep = (struct tier_sweep){
        .leader_epoch = work->base.leader_epoch,
        .first_epoch = deletions_delayed_epoch(work->base.remote, work->base.partition->topic_id,
                                               work->base.partition->index),
        .from = orphans && work->orphans_from != INT64_MAX ? work->orphans_from : 0,
        .to = orphans ? INT64_MAX : work->window.released.base};
    task->released = work->window.released;

    /* To a sweep, the segments that the window keeps would look like orphans. */
    int64_t first_base = work->base.partition->tier->state.first_base;
    if (orphans && task->released.base < first_base && task->sweep.from < first_base)
        task->sweep.from = first_base;

    leave_held_objects(work, task);
    return remote_sweep_generations(work->base.remote, work->base.partition->topic_id, &task->generations) >
           0;
}

int64_t work_upload_wait_ms(const struct tier_work *work)
{
    const struct plog *log = work->base.partition->log;
    int64_t wait_ms = setting(work, "remote.log.upload.interval.ms"), local_ms = log->config.retention_ms;
    if (local_ms >= 0 && local_ms < wait_ms) /* Or it would stay here for longer than that. */
        wait_ms = local_ms > UPLOAD_MS_MIN || wait_ms < UPLOAD_MS_MIN ? local_ms : UPLOAD_MS_MIN;
    return wait_ms - wait_ms / TIER_PASSES; /* The next pass would be too late. */
}

static bool is_upload_due(struct tier_work *work, int64_t base, int64_t limit)
{
    const struct plog *log = work->base.partition->log;
    size_t next = plog_segment_at(log, base) + 1;
    if (limit <= base) {
        work->waiting_ms = base == log->end_offset ? tier_work_now(work) : work->waiting_ms;
        return false;
    }
    return (next < log->segments.count && log->segments.items[next]->base <= limit) ||
           work->window.purge_offset > base ||
           tier_work_now(work) - work->waiting_ms >= work_upload_wait_ms(work);
}

static void describe_upload(struct tier_work *work, struct tier_upload *upload)
{
    if (work->base.last.index && tier_index_segment(work->base.last.index)->end == upload->base)
        buf_put(&upload->producers, work->base.last.producers.data, work->base.last.producers.size);
    remote_describe_upload(work->base.remote, work->base.partition, upload);
}

/* Under the copy quota, partitions upload in the order in which they began to wait. */
static bool may_use_quota(struct tier_work *work)
{
    struct tiers *tiers = work->tiers;
    bool is_next = work->has_turn || list_empty(&tiers->awaiting_quota);
    if (is_next && shared_rate_wait_ms(&tiers->remote->copy_rate, tier_work_now(work)) == 0)
        return true;

    if (!work->in_quota.next)
        list_push(work->has_turn ? tiers->awaiting_quota.next : &tiers->awaiting_quota, &work->in_quota);
    return false;
}

static bool plan_upload(struct tier_work *work, struct task *task)
{
    struct partition *partition = work->base.partition;
    const struct tier_state *state = &partition->tier->state;
    struct tier_upload *upload = &task->base.upload;
    struct plog *log = partition->log;
    int64_t start = partition_start_offset(partition);
    upload->base = max_of(state->head.end, start);
    upload->limit = has_bug(BUG_UPLOAD_UNDECIDED) ? log->end_offset : partition_stable_offset(partition);
    if (work->base.failures[TASK_UPLOAD].backoff_ms &&
        (upload->limit <= upload->base || !partition->tier->copies)) {
        task_forget_failure(&work->base, TASK_UPLOAD);
        work->due_ms[TASK_ORPHANS] = tier_work_now(work) + ORPHANS_MS;
    }
    /* Without its producers the log does not know which transactions are open. */
    if (!partition->tier->copies || lag_holds_back(partition, upload->base) ||
        !is_upload_due(work, upload->base, upload->limit) || tiered_lacks_producers(partition) ||
        !may_use_quota(work) || partition_upload_is_cold(partition, upload->base))
        return false;
    work->has_turn = false;
    list_unlink(&work->in_quota);
    struct plog_want want = {upload->base, upload->limit, remote_upload_bytes_max(work->base.remote), true,
                             false};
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
    shared_rate_take(&work->base.remote->copy_rate, upload->slice.size, tier_work_now(work));
    return true;
}

/* See fence.h. An upload that it holds back counts as failed, so that alerts on upload errors fire. */
static bool is_permitted(struct tier_work *work, enum tier_task kind)
{
    struct tiers *tiers = work->tiers;
    const struct partition *partition = work->base.partition;
    bool has_backlog =
        partition->tier->copies && partition->log->end_offset > partition->tier->state.head.end;
    if (kind == TASK_UPLOAD && has_backlog && !fence_may_write(tiers->remote) &&
        tiers->remote->fence.problem.size) {
        remote_count_for(tiers->remote, partition, TIER_COPY, ERR_INVALID, 0);
        work_fail(work, kind, str_of(remote_problem(tiers->remote)));
    }

    if (tiers->remote->is_stopping) /* The final checkpoint would lack the result. */
        return false;
    return kind == TASK_EXPIRED || kind == TASK_ORPHANS ? fence_may_delete(tiers->remote)
                                                        : fence_may_write(tiers->remote);
}

static bool plan(struct tier_work *work, struct task *task)
{
    const struct partition *partition = work->base.partition;
    const struct tiered *tier = partition->tier;
    bool resumes = tier->behind || tier->resume_at;
    if (tier_work_now(work) < work->due_ms[task->kind])
        return false;
    if (!resumes && task->kind == TASK_RESUME) {
        task->resume_at = tier->state.head.end;
        return work->base.remote->store && tiered_lacks_producers(partition) &&
               task->resume_at <= partition->log->end_offset;
    }
    if (resumes && task->kind != TASK_RESUME)
        return false;
    if (resumes)
        return resume_plan(work, task);
    if (partition->role != PARTITION_LEADER || !work->base.remote->store)
        return false;
    if (!is_permitted(work, task->kind))
        return false;
    if (task->kind == TASK_RETENTION)
        return retention_plan(work, task);
    if (task->kind == TASK_SUSPECT)
        return suspect_plan(work, task);
    return task->kind == TASK_UPLOAD ? plan_upload(work, task) : plan_sweep(work, task);
}

static bool plan_task(struct remote_work *base, struct remote_task *task_base)
{
    struct tier_work *work = tier_work_of(base);
    struct task *task = container_of(task_base, struct task, base);
    const struct partition *partition = work->base.partition;
    while (task->kind < TIER_TASKS && partition->log && !partition_dir_failed(partition) && !plan(work, task))
        task->kind++;
    if (task->kind == TIER_TASKS || !partition->log || partition_dir_failed(partition))
        return false;

    task->base.purpose = task->kind;
    task->base.needs_all_loops = task->kind == TASK_RESUME;
    task->base.access.state = partition->tier->state;
    if (work_passes_lost(work, task->kind))
        task->base.access.walk.get_list = tier_get_list;
    if (work->base.last.index && task->kind != TASK_SUSPECT)
        tier_access_keep(&task->base.access, tier_index_ref(work->base.last.index));
    return true;
}

void work_start_task(struct tier_work *work)
{
    const struct partition *partition = work->base.partition;
    if (!task_work_is_idle(&work->base))
        return;

    if (work_hold_has_changed(work)) {
        work->held_until_ms = work->swept_base = work->orphans_from = 0;
        work->due_ms[TASK_EXPIRED] = work->due_ms[TASK_ORPHANS] = tier_work_now(work);
    }
    if (work->due_ms[TASK_EXPIRED] == INT64_MAX && work->swept_base < work->window.released.base)
        work->due_ms[TASK_EXPIRED] = tier_work_now(work) + span_of(partition_delete_delay_ms(partition));
    task_start(&work->base);
}

void work_share_quota(struct tiers *tiers)
{
    while (!list_empty(&tiers->awaiting_quota) && tiers->remote->slots.count < tiers->remote->slot_limit &&
           shared_rate_wait_ms(&tiers->remote->copy_rate, env_now(tiers->runtime->env)) == 0) {
        struct tier_work *work = container_of(tiers->awaiting_quota.next, struct tier_work, in_quota);
        list_unlink(&work->in_quota);
        work->has_turn = true;
        if (partition_try_pause(work->base.partition))
            work_start_task(work);
    }
}

/* ---- the rest of the table for remote/task.h ---- */

static void put_partition(struct tier_work *work, struct arena *arena,
                          struct update_tier_request_partition *out)
{
    const struct partition *partition = work->base.partition;
    struct buf text = {0};
    out->topic_id = partition->topic_id;
    out->index = partition->index;
    out->leader_epoch = work->base.leader_epoch;
    out->start = window_allowed_start(work);
    if (work->proposed.version <= partition->tier->state.version)
        return;
    tier_state_print(&work->proposed, &text);
    out->state = arena_str(arena, (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
}

static bool put_reports(struct task_queue *queue, struct arena *arena, struct update_tier_request *request)
{
    enum { PARTITIONS_MAX = 2048 };
    int32_t count = task_queue_count_reports(queue, PARTITIONS_MAX);

    wire_array(arena, &request->partitions, update_tier_request_partition, count);
    for (request->partitions.count = 0; count > 0; count--) {
        struct tier_work *work = tier_work_of(task_queue_take_report(queue));
        if (partition_try_pause(work->base.partition) && work_has_report(work))
            put_partition(work, arena, &request->partitions.items[request->partitions.count++]);
    }
    return request->partitions.count > 0;
}

static struct remote_work *work_of(const struct partition *partition)
{
    return partition->tier ? &partition->tier->work->base : NULL;
}

static bool has_proposal(const struct remote_work *base)
{
    return tier_work_of(base)->proposed.version > base->partition->tier->state.version;
}

static void make_due(struct remote_work *base)
{
    work_make_due(tier_work_of(base));
}

static void look_again(struct remote_work *base, enum look_again reason)
{
    struct tier_work *work = tier_work_of(base);
    if (reason == LOOK_FOR_GARBAGE) {
        work->swept_base = 0;
        work->due_ms[TASK_EXPIRED] = tier_work_now(work);
    } else if (reason == LOOK_FOR_UPLOADS) {
        work->waiting_ms = INT64_MIN / 2;
    } else {
        work->suspects_newest = true;
        work->idle.holds = false;
    }
}

static int64_t stuck_offset(const struct remote_work *base, enum tier_stuck what)
{
    return what == STUCK_LOST ? tier_work_of(base)->suspect.segment.end
                              : base->partition->tier->state.head.end;
}

const struct remote_kind tiered_kind = {.task_size = sizeof(struct task),
                                        .work_of = work_of,
                                        .has_proposal = has_proposal,
                                        .make_due = make_due,
                                        .look_again = look_again,
                                        .plan = plan_task,
                                        .run = run_task,
                                        .count = count_result,
                                        .take = take_result,
                                        .release = release_task,
                                        .put_reports = put_reports,
                                        .why_stuck = work_why_stuck,
                                        .stuck_offset = stuck_offset};
