/*
 * failures.c - tasks that fail: their retries, when an object counts as lost, and what is stuck; see task.h.
 *
 * A task passes an object only after several attempts in a row, over some time, have found it missing or
 * damaged. Any other error starts that count again. For `cairn doctor`, a segment goes through these states:
 *
 *     (none) --a download fails--> SUSPECT --TASK_SUSPECT keeps failing--> LOST
 *     SUSPECT, LOST --TASK_SUSPECT reads it, or the log start offset passes it--> (none)
 */
#include "broker/services/tier/task.h"

enum { LOSS_ATTEMPTS = 2, LOSS_MS = 1000, RESUME_LOSS_MS = 5000 };
enum { RETRY_LATE_MS = 3000 };

/* ---- retries ---- */

void work_fail(struct tier_work *work, enum tier_task kind, struct str why)
{
    task_note_failure(&work->base, kind, why);
    work->due_ms[kind] = work->base.failures[kind].due_ms;
}

/* ---- lost objects ---- */

static bool has_suspect(const struct tier_work *work)
{
    return tier_covers(&work->base.partition->tier->state, work->suspect.segment.end - 1);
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
        work_suspect(work, &work->base.partition->tier->state.head, -1);
    work->suspects_newest = false;

    if (work->reported.segment.end > work->suspect.segment.end) {
        work->suspect = work->reported;
        task_forget_failure(&work->base, TASK_SUSPECT);
    }
    work->reported = (struct tier_suspect){0};

    task->suspect = work->suspect;
    return has_suspect(work);
}

bool work_passes_lost(const struct tier_work *work, enum tier_task kind)
{
    const struct task_failure *failure = &work->base.failures[kind];
    if (!fence_may_write(work->base.remote)) /* Under a wrong prefix all objects are missing. */
        return false;
    if (kind == TASK_RETENTION && has_suspect(work) && work->suspect.is_lost)
        return true;
    return failure->losses >= LOSS_ATTEMPTS &&
           tier_work_now(work) - failure->loss_ms >= (kind == TASK_RESUME ? RESUME_LOSS_MS : LOSS_MS);
}

static void judge_suspect(struct tier_work *work, enum err err)
{
    const struct partition *partition = work->base.partition;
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
        (long long)suspect->segment.base, (long long)suspect->segment.end,
        work->base.failures[TASK_SUSPECT].why);
}

void work_note_result(struct tier_work *work, const struct task *task)
{
    struct task_failure *failure = &work->base.failures[task->kind];
    if (task->base.err)
        work_fail(work, task->kind, task_error(&task->base));
    else
        task_forget_failure(&work->base, task->kind);

    if (!tier_is_loss(task->base.err) || !task->base.access.suspect.sequence)
        failure->losses = 0;
    else if (failure->losses++ == 0)
        failure->loss_ms = tier_work_now(work);

    if (task->kind != TASK_SUSPECT)
        work_suspect(work, &task->base.access.suspect, task->base.access.suspect_chunk);
    else
        judge_suspect(work, task->base.err);
}

/* ---- what is stuck ---- */

static const char *why_task_is_stuck(const struct tier_work *work, enum tier_task kind)
{
    const struct task_failure *failure = &work->base.failures[kind];
    int64_t now = tier_work_now(work);
    const char *overdue = task_why_overdue(&work->base, kind);
    if (overdue)
        return overdue;

    /* A task that is not retried is no longer needed. */
    bool is_retried = (work->base.busy && work->base.last_purpose == (int)kind) ||
                      now - RETRY_LATE_MS < work->due_ms[kind] ||
                      (work->base.in_due.next && remote_problem(work->base.remote)) ||
                      (kind == TASK_UPLOAD && work->in_quota.next);
    return is_retried && failure->last_ms - failure->first_ms >= TASK_STUCK_MS ? failure->why : NULL;
}

const char *work_why_stuck(const struct remote_work *base, enum tier_stuck what)
{
    const struct tier_work *work = tier_work_of(base);
    const char *why;
    switch (what) {
    case STUCK_UPLOAD: return why_task_is_stuck(work, TASK_UPLOAD);
    case STUCK_RETENTION:
        why = why_task_is_stuck(work, TASK_RETENTION);
        return why ? why : why_task_is_stuck(work, TASK_EXPIRED);
    case STUCK_RESUME: return why_task_is_stuck(work, TASK_RESUME);
    default: return has_suspect(work) && work->suspect.is_lost ? work->base.failures[TASK_SUSPECT].why : NULL;
    }
}
