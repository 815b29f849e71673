/* task.c - see task.h. */
#include "broker/services/remote/task.h"

#include "broker/core/replica/backed_up.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/tiered.h"
#include "common/backoff.h"
#include "common/marks.h"
#include "common/minmax.h"

enum { UNFINISHED_MS = 300000 };

static int64_t now_of(const struct remote_work *work)
{
    return env_now(work->remote->runtime->env);
}

void list_end_free(struct list_end *last)
{
    tier_index_unref(last->index);
    buf_free(&last->producers);
    *last = (struct list_end){0};
}

void list_end_take(struct list_end *last, struct tier_upload *upload)
{
    list_end_free(last);
    *last = (struct list_end){tier_index_ref(upload->index), upload->producers};
    upload->producers = (struct buf){0};
}

/* ---- the partitions of a kind ---- */

void task_queue_init(struct task_queue *queue, const struct remote_kind *kind, void *owner)
{
    *queue = (struct task_queue){.kind = kind, .owner = owner};
    list_init(&queue->all);
    list_init(&queue->due);
    list_init(&queue->reporting);
}

struct remote_work *task_queue_take_due(struct task_queue *queue)
{
    verify(!list_empty(&queue->due));
    struct remote_work *work = container_of(queue->due.next, struct remote_work, in_due);
    list_unlink(&work->in_due);
    return work;
}

int32_t task_queue_count_reports(const struct task_queue *queue, int32_t most)
{
    int32_t count = 0;
    list_each(&queue->reporting, link)
        count += count < most;
    return count;
}

struct remote_work *task_queue_take_report(struct task_queue *queue)
{
    verify(!list_empty(&queue->reporting));
    struct remote_work *work = container_of(queue->reporting.next, struct remote_work, in_reporting);
    list_unlink(&work->in_reporting);
    return work;
}

int64_t task_queue_sample(struct task_queue *queue)
{
    int64_t count = 0;
    list_each(&queue->all, link) {
        task_work_sample(container_of(link, struct remote_work, in_all));
        count++;
    }
    return count;
}

void task_queue_check(const struct task_queue *queue)
{
    list_each(&queue->all, link) {
        const struct remote_work *work = container_of(link, struct remote_work, in_all);
        verify(queue->kind->work_of(work->partition) == work);
        verify(work->leader_epoch == work->partition->state.leader_epoch);
        verify(implies(work->busy, !queue->kind->has_proposal(work)));
        coverage_check(&work->coverage);
    }
}

/* The high watermark may be below the log's end, as after an election. Then it takes several uploads. */
static void make_log_due(struct remote_work *work)
{
    work->due_end = work->partition->log ? partition_figures(work->partition).end_offset : 0;
}

/* The task was planned before these reasons arose, so its result does not settle them. */
static void look_after_task(struct remote_work *work)
{
    for (int reason = 0; reason < LOOK_REASONS; reason++) {
        if (work->must_look[reason])
            work->queue->kind->look_again(work, (enum look_again)reason);
        work->must_look[reason] = false;
    }
}

void tasks_look_again(struct remote_store *remote, enum look_again reason)
{
    struct task_queue *const queues[] = {&remote->tiered, &remote->backed_up};
    for (size_t i = 0; i < countof(queues); i++)
        list_each(&queues[i]->all, link) {
            struct remote_work *work = container_of(link, struct remote_work, in_all);
            queues[i]->kind->look_again(work, reason);
            work->must_look[reason] = work->busy;
            if (reason != LOOK_FOR_UPLOADS)
                continue;

            /* A later sample may have records that these uploads leave out. */
            task_work_sample(work);
            make_log_due(work);
        }
}

/* ---- one partition ---- */

void task_work_join(struct remote_work *work)
{
    list_push(&work->queue->all, &work->in_all);
}

bool task_work_is_outdated(const struct remote_work *work)
{
    return work->leader_epoch != work->partition->state.leader_epoch || !work->serial;
}

void task_work_reset(struct remote_work *work)
{
    list_end_free(&work->last);
    list_unlink(&work->in_reporting);
    vec_free(&work->coverage.samples);
    for (int purpose = 0; purpose < TASK_PURPOSES_MAX; purpose++)
        task_forget_failure(work, purpose);

    work->serial = ++work->remote->next_serial;
    work->leader_epoch = work->partition->state.leader_epoch;
    work->busy = false;
    memset(work->must_look, 0, sizeof work->must_look);
    make_log_due(work);
}

void task_work_leave(struct remote_work *work)
{
    list_unlink(&work->in_all);
    list_unlink(&work->in_due);
}

const struct remote_work *task_work_of(const struct partition *partition)
{
    if (partition->tier)
        return (const void *)partition->tier->work;
    return partition->backup ? (const void *)partition->backup->work : NULL;
}

void task_work_sample(struct remote_work *work)
{
    const struct partition *partition = work->partition;
    if (partition->role != PARTITION_LEADER || !partition->log)
        return;

    int64_t ms = span_of(replicas_cut_time(work->remote->replicas));
    coverage_sample(&work->coverage,
                    (struct end_sample){ms > 0 ? ms : 1, partition_figures(partition).end_offset});
}

bool task_work_is_idle(const struct remote_work *work)
{
    return !work->busy && !work->queue->kind->has_proposal(work);
}

/* ---- failures ---- */

static int64_t next_backoff_ms(const struct remote_store *remote, int64_t last_ms)
{
    const struct config *config = remote->runtime->config;
    int64_t most = span_of(config_int(config, "remote.log.manager.task.retry.backoff.max.ms"));
    int64_t first = span_of(config_int(config, "remote.log.manager.task.retry.backoff.ms"));
    return max_of(backoff_next_ms(last_ms, first, most), 1);
}

void task_note_failure(struct remote_work *work, int purpose, struct str why)
{
    struct task_failure *failure = &work->failures[purpose];
    if (!failure->why)
        failure->first_ms = now_of(work);
    failure->last_ms = now_of(work);
    mem_free(failure->why);
    failure->why = mem_copy_str(why);

    failure->backoff_ms = next_backoff_ms(work->remote, failure->backoff_ms);
    failure->due_ms = now_of(work) + failure->backoff_ms;
}

void task_forget_failure(struct remote_work *work, int purpose)
{
    mem_free(work->failures[purpose].why);
    work->failures[purpose] = (struct task_failure){0};
}

struct str task_error(const struct remote_task *task)
{
    const struct buf *why = &task->access.why;
    if (task->upload.local_fault)
        return STR(TIER_LOCAL_FAULT);
    return why->size ? (struct str){(char *)why->data, (int32_t)why->size} : str_of(err_text(task->err));
}

const char *task_why_overdue(const struct remote_work *work, int purpose)
{
    if (work->last_purpose != purpose || now_of(work) - work->begun_ms < UNFINISHED_MS ||
        task_work_is_idle(work))
        return NULL;
    return work->busy ? "a request to the remote store does not end; check the store or its mount"
                      : "the controller does not commit the result; check the controller quorum";
}

/* ---- one task ---- */

static bool has_log(const struct partition *partition)
{
    return partition->log && !partition_dir_failed(partition);
}

bool task_has_caught_up(const struct remote_work *work, const struct remote_task *task)
{
    int64_t end = task->upload.next.head.end;
    return end == task->upload.limit && end >= work->due_end;
}

static void task_free(struct remote_task *task)
{
    if (task->queue->kind->release)
        task->queue->kind->release(task);
    tier_access_free(&task->access);
    tier_upload_free(&task->upload);
    mem_free(task);
}

static void run_task(struct job *job)
{
    struct remote_task *task = container_of(job, struct remote_task, job);
    task->err = task->queue->kind->run(task);
}

static bool defer_result(struct remote_task *task)
{
    struct remote_store *remote = task->remote;
    if (task->needs_all_loops)
        return loops_defer_job(remote->loops, ALL_LOOPS, &task->job);
    return partition_defer_job(replicas_peek(remote->replicas, task->key.id, task->key.index), &task->job);
}

static void on_task_done(struct job *job)
{
    struct remote_task *task = container_of(job, struct remote_task, job);
    const struct remote_kind *kind = task->queue->kind;
    struct remote_store *remote = task->remote;
    if (defer_result(task))
        return;

    struct partition *partition = replicas_find(remote->replicas, task->key.id, task->key.index);
    struct remote_work *work = partition ? kind->work_of(partition) : NULL;
    tier_slot_return(&remote->slots, task->slot);
    kind->count(partition, task);

    mark_if(!work, "backup", "a remote task ends after its partition was removed");
    mark_if(work && work->serial != task->serial, "backup",
            "a remote task ends after its leader epoch has changed");
    if (work && work->serial == task->serial) {
        work->busy = false;
        if (has_log(partition) && partition->number == task->number)
            kind->take(work, task);
        else if (kind->drop)
            kind->drop(work);
        look_after_task(work);
        kind->make_due(work);
    }

    task_free(task);
    remote_go_soon(remote);
}

void task_start(struct remote_work *work)
{
    struct remote_store *remote = work->remote;
    struct partition *partition = work->partition;
    verify(task_work_is_idle(work));
    if (!has_log(partition))
        return;

    struct remote_task *task = mem_zalloc(work->queue->kind->task_size);
    struct tier_place place = remote_place(remote, partition->topic_id, partition->index);
    task->remote = remote;
    task->queue = work->queue;
    tier_access_init(&task->access, remote->store, &place, &(struct tier_state){0});
    if (!work->queue->kind->plan(work, task)) {
        task_free(task);
        return;
    }

    task->job = (struct job){.work = run_task, .done = on_task_done};
    task->key = (struct partition_key){partition->topic_id, partition->index};
    task->serial = work->serial;
    task->number = partition->number;
    task->begun_ms = work->begun_ms = now_of(work);
    task->slot = tier_slot_take(&remote->slots, &task->job);

    verify(task->purpose < TASK_PURPOSES_MAX);
    work->busy = true;
    work->last_purpose = task->purpose;
    remote->runtime->env->ops->submit(remote->runtime->env, &task->job);
}
