/*
 * backup_trim.c - retention frees space in the store while the restore point stands still; see backup_work.h.
 *
 * WHY. Old objects normally leave once the restore point has passed a newer base. In a full store it never
 * will, as the uploads need the space first. So a TRIM takes expired segments off the front of the present
 * base and log. The base keeps its time, and so still serves the old cut, without those records.
 *
 * A segment is deleted only with all of these proofs:
 *
 *   - The committed log start offset has been past it for the delete delay, so no time of the window has it.
 *   - It is past retention.ms or retention.bytes. DeleteRecords alone does not count, since that may be the
 *     result of a transaction which the old cut aborts.
 *   - The state without it is committed, and in a checkpoint of this broker.
 */
#include "broker/services/backup/backup_work.h"

#include "broker/base/metadata/store_holds.h"
#include "broker/core/replica/wall_clock.h"
#include "broker/services/restore/cut.h"
#include "common/marks.h"
#include "common/minmax.h"

enum { DELAYS_IN_SLACK = 32 }; /* As in tier/window.c. */

static int64_t interval_ms(const struct backup_work *work)
{
    return span_of(broker_setting_int(&work->backups->view->settings, "remote.log.upload.interval.ms"));
}

void backup_trim_review(struct backup_work *work)
{
    const struct backup_state *state = backup_state_of(work);
    struct backup_trim *trim = &work->trim;

    if (backup_base_start(&state->base) != trim->base_start) {
        trim->base_start = backup_base_start(&state->base);
        trim->seen_ms = backup_wall(work);
        trim->swept_start = 0;

        /* No sweep may take the trimmed objects before a checkpoint has this state. */
        work->settled_ms = max_of(work->settled_ms, trim->seen_ms + 1);
    }

    if (trim->start <= trim->base_start || trim->start > state->start) {
        trim->start = state->start > trim->base_start ? state->start : 0;
        trim->noted_ms = backup_now(work);
    }
}

/* The objects of a backup before it began again are in no list, so nothing proves that they have expired. */
static bool may_trim(const struct backup_work *work)
{
    const struct image *image = work->backups->view->image;
    const struct restore_point point = image_restore_point(image);
    bool is_stuck = point.limit != LIMIT_NO_LEADER &&
                    (backup_wall(work) - point.covered_ms) / CUT_INTERVALS_RECENT > interval_ms(work);

    return is_stuck && !work->must_restart && !backup_state_of(work)->restarted_ms &&
           backup_now(work) >= work->base.failures[PURPOSE_CLEANUP].due_ms &&
           fence_may_delete(work->base.remote) &&
           image_store_hold(image, work->base.partition->topic_id, HOLD_OF_WHOLE).count == 0;
}

bool backup_trim_is_due(const struct backup_work *work)
{
    if (!work->trim.start)
        return false;

    int64_t delay_ms = span_of(backup_delete_delay_ms(&work->backups->view->settings));

    /* A first upload holds the point's time back at once, so a short delay alone does not show a standstill.
     */
    int64_t wait_ms = max_of(delay_ms + delay_ms / DELAYS_IN_SLACK + interval_ms(work),
                             CUT_INTERVALS_RECENT * interval_ms(work));
    return backup_now(work) - work->trim.noted_ms >= wait_ms && may_trim(work);
}

int64_t backup_trim_garbage_end(const struct backup_work *work)
{
    const struct backup_trim *trim = &work->trim;
    bool is_written = work->backups->checkpoints.written_ms > max_of(trim->seen_ms, work->settled_ms);
    return trim->base_start > trim->swept_start && is_written && may_trim(work) ? trim->base_start : 0;
}

void backup_trim_plan(struct backup_work *work, struct backup_task *task, int64_t local_size)
{
    const struct plog_config *config = &work->base.partition->log->config;
    task->kind = BACKUP_TRIM;
    task->trimmed = *backup_state_of(work);
    task->trimmed.start = work->trim.start;
    task->retention = (struct tier_retention){.before_ms = INT64_MIN};

    if (config->remove && config->retention_ms >= 0)
        task->retention.before_ms = wall_clock_for_retention(work->backups->replicas, config->retention_ms) -
                                    span_of(config->retention_ms);
    if (config->remove && config->retention_bytes >= 0 && local_size >= config->retention_bytes)
        task->retention.excess_bytes = INT64_MAX;
}

/* ---- on the task's thread ---- */

/* Replaces the list with what the rule leaves of it from `start` on. */
static enum err expire(struct tier_access *access, struct tier_retention rule, int64_t start,
                       struct tier_state *list)
{
    if (!tier_segment_count(list))
        return OK;

    access->state = *list;
    access->state.start = max_of(list->start, start);
    enum err err = tier_plan_retention(access, &rule);
    *list = rule.next;
    return err;
}

static enum err find_expired_end(struct backup_task *task, int64_t *end)
{
    struct backup_state left = task->trimmed;

    enum err err = expire(&task->base.access, task->retention, 0, &left.base.segments);
    *end = backup_base_start(&left.base);
    if (err || tier_segment_count(&left.base.segments) || !tier_segment_count(&left.log))
        return err;

    err = expire(&task->base.access, task->retention, left.base.end, &left.log);
    *end = max_of(*end, left.log.start);
    return err;
}

static enum err trim_base(struct tier_access *access, int64_t start, struct backup_base *base)
{
    enum err err = expire(access, (struct tier_retention){.before_ms = INT64_MIN}, start, &base->segments);
    if (!tier_segment_count(&base->segments))
        base->segments = (struct tier_state){0};
    base->end = max_of(base->end, start);
    return err;
}

enum err backup_trim_run(struct backup_task *task)
{
    struct tier_access *access = &task->base.access;
    struct backup_state *state = &task->trimmed;
    int64_t start;

    enum err err = find_expired_end(task, &start);
    start = min_of(start, state->start);
    if (start >= state->next.end)
        state->next = (struct backup_base){0};

    if (!err)
        err = trim_base(access, start, &state->base);
    if (!err && backup_has_next(state))
        err = trim_base(access, start, &state->next);
    return err ? err : expire(access, (struct tier_retention){.before_ms = INT64_MIN}, start, &state->log);
}

/* ---- the result ---- */

void backup_trim_take(struct backup_work *work, const struct backup_task *task)
{
    struct backup_state next = task->trimmed;
    next.start = backup_state_of(work)->start;
    verify(backup_end(&next) == backup_end(backup_state_of(work)));

    work->trim.start = 0;
    if (backup_base_start(&next.base) <= work->trim.base_start)
        return;

    mark_reached("backup,retention", "a backup drops expired segments while the restore point stands still");
    backup_propose(work, next);
    work->has_garbage = true;
}
