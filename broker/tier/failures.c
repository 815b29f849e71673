/*
 * failures.c - tasks that fail: their retries, when an object counts as lost, and what is stuck; see task.h.
 *
 * A task passes an object only after several attempts in a row, over some time, have found it missing or
 * damaged. Any other error starts that count again. For `cairn doctor`, a segment goes through these states:
 *
 *     (none) --a download fails--> SUSPECT --TASK_SUSPECT keeps failing--> LOST
 *     SUSPECT, LOST --TASK_SUSPECT reads it, or the log start offset passes it--> (none)
 */
#include "broker/tier/backup_work.h"
#include "broker/tier/stuck.h"
#include "broker/tier/task.h"

enum { LOSS_ATTEMPTS = 2, LOSS_MS = 1000, RESUME_LOSS_MS = 5000 };
enum { STUCK_MS = 3000, RETRY_LATE_MS = 3000, UNFINISHED_MS = 300000 };

static int64_t now_of(const struct tier_work *work)
{
    return env_now(work->tiers->runtime->env);
}

/* ---- retries ---- */

void work_fail(struct tier_work *work, enum tier_task kind, struct str why)
{
    struct tier_failure *failure = &work->failures[kind];
    if (!failure->why)
        failure->first_ms = now_of(work);
    failure->last_ms = now_of(work);
    mem_free(failure->why);
    failure->why = mem_copy_str(why);

    work->backoff_ms[kind] = tiers_next_backoff_ms(work->tiers, work->backoff_ms[kind]);
    work->due_ms[kind] = now_of(work) + work->backoff_ms[kind];
}

void work_forget_failure(struct tier_work *work, enum tier_task kind)
{
    mem_free(work->failures[kind].why);
    work->failures[kind] = (struct tier_failure){0};
    work->backoff_ms[kind] = 0;
}

/* ---- lost objects ---- */

static bool has_suspect(const struct tier_work *work)
{
    return tier_covers(&work->partition->tier->state, work->suspect.segment.end - 1);
}

void work_suspect(struct tier_work *work, const struct remote_segment *segment, int64_t chunk)
{
    work->idle.holds = false;
    if (segment->end > work->reported.segment.end)
        work->reported = (struct tier_suspect){.segment = *segment, .chunk = chunk};
}

bool suspect_plan(struct tier_work *work, struct task *task)
{
    if (work->suspects_newest)
        work_suspect(work, &work->partition->tier->state.head, -1);
    work->suspects_newest = false;

    if (work->reported.segment.end > work->suspect.segment.end) {
        work->suspect = work->reported;
        work_forget_failure(work, TASK_SUSPECT);
    }
    work->reported = (struct tier_suspect){0};

    task->suspect = work->suspect;
    return has_suspect(work);
}

bool work_passes_lost(const struct tier_work *work, enum tier_task kind)
{
    const struct tier_failure *failure = &work->failures[kind];
    if (!fence_may_write(work->tiers)) /* Under a wrong prefix all objects are missing. */
        return false;
    if (kind == TASK_RETENTION && has_suspect(work) && work->suspect.is_lost)
        return true;
    return failure->losses >= LOSS_ATTEMPTS &&
           now_of(work) - failure->loss_ms >= (kind == TASK_RESUME ? RESUME_LOSS_MS : LOSS_MS);
}

static void judge_suspect(struct tier_work *work, enum err err)
{
    const struct partition *partition = work->partition;
    struct tier_suspect *suspect = &work->suspect;
    if (!err)
        *suspect = (struct tier_suspect){0};
    if (!err || suspect->is_lost || !work_passes_lost(work, TASK_SUSPECT))
        return;

    suspect->is_lost = true;
    log_event(
        partition->replicas->logger, LOG_ERROR, "tier",
        "a remote segment is missing or damaged; put its objects back, or delete the records before its end",
        "topic=%s partition=%d base=%lld end=%lld error=\"%s\"", partition->topic, partition->index,
        (long long)suspect->segment.base, (long long)suspect->segment.end, work->failures[TASK_SUSPECT].why);
}

void work_note_result(struct tier_work *work, const struct task *task)
{
    struct tier_failure *failure = &work->failures[task->kind];
    struct str why = {(char *)task->access.why.data, (int32_t)task->access.why.size};
    if (task->upload.local_fault)
        why = STR(TIER_LOCAL_FAULT);

    if (task->err)
        work_fail(work, task->kind, why.size ? why : str_of(err_text(task->err)));
    else
        work_forget_failure(work, task->kind);

    if (!tier_is_loss(task->err) || !task->access.suspect.sequence)
        failure->losses = 0;
    else if (failure->losses++ == 0)
        failure->loss_ms = now_of(work);

    if (task->kind != TASK_SUSPECT)
        work_suspect(work, &task->access.suspect, task->access.suspect_chunk);
    else
        judge_suspect(work, task->err);
}

/* ---- what is stuck ---- */

static const char *why_task_is_stuck(const struct tier_work *work, enum tier_task kind)
{
    const struct tier_failure *failure = &work->failures[kind];
    int64_t now = now_of(work);
    bool is_overdue = work->last_task == kind && now - work->begun_ms >= UNFINISHED_MS;
    if (is_overdue && work->busy)
        return "a request to the remote store does not end; check the store or its mount";
    if (is_overdue && work->proposed.version > work->partition->tier->state.version)
        return "the controller does not commit the result; check the controller quorum";

    /* A task that is not retried is no longer needed. */
    bool is_retried = (work->busy && work->last_task == kind) || now - RETRY_LATE_MS < work->due_ms[kind] ||
                      (work->in_due.next && tiers_problem(work->tiers)) ||
                      (kind == TASK_UPLOAD && work->in_quota.next);
    return is_retried && failure->last_ms - failure->first_ms >= STUCK_MS ? failure->why : NULL;
}

const char *work_why_stuck(const struct tier_work *work, enum tier_stuck what)
{
    const char *why;
    switch (what) {
    case STUCK_UPLOAD: return why_task_is_stuck(work, TASK_UPLOAD);
    case STUCK_RETENTION:
        why = why_task_is_stuck(work, TASK_RETENTION);
        return why ? why : why_task_is_stuck(work, TASK_EXPIRED);
    case STUCK_RESUME: return why_task_is_stuck(work, TASK_RESUME);
    default: return has_suspect(work) && work->suspect.is_lost ? work->failures[TASK_SUSPECT].why : NULL;
    }
}

const char *tiers_why_stuck(const struct partition *partition, enum tier_stuck what)
{
    if (partition->tier)
        return work_why_stuck(partition->tier->work, what);

    bool applies = partition->backup && (what == STUCK_UPLOAD || what == STUCK_RETENTION);
    return applies ? backup_why_stuck(partition, what == STUCK_UPLOAD) : NULL;
}

static int64_t stuck_offset(const struct partition *partition, enum tier_stuck what)
{
    if (!partition->tier)
        return backup_end(&partition->backup->state);
    return what == STUCK_LOST ? partition->tier->work->suspect.segment.end : partition->tier->state.head.end;
}

static void count_if_stuck(const struct partition *partition, struct arena *arena,
                           struct describe_log_dirs_response_stuck_tier *row)
{
    enum tier_stuck what = (enum tier_stuck)row->kind;
    const char *why = tiers_why_stuck(partition, what);
    if (!why || row->partitions++ > 0)
        return;

    row->topic = arena_str(arena, str_of(partition->topic));
    row->partition = partition->index;
    row->offset = stuck_offset(partition, what);
    row->error = arena_str(arena, str_of(why));
}

void tiers_describe_stuck(const struct tiers *tiers, struct arena *arena,
                          struct describe_log_dirs_response *response)
{
    wire_array(arena, &response->stuck_tiers, describe_log_dirs_response_stuck_tier, STUCK_KINDS);
    response->stuck_tiers.count = 0;
    for (enum tier_stuck what = 0; what < STUCK_KINDS; what++) {
        struct describe_log_dirs_response_stuck_tier row = {.kind = (int8_t)what};
        list_each(&tiers->all, link)
            count_if_stuck(container_of(link, struct tier_work, in_all)->partition, arena, &row);
        list_each(&tiers->backups.all, link)
            count_if_stuck(container_of(link, struct backup_work, in_all)->partition, arena, &row);
        if (row.partitions)
            response->stuck_tiers.items[response->stuck_tiers.count++] = row;
    }
}
