/* backup_plan.c - a partition's next task; see backup_work.h. */
#include "broker/services/backup/backup_work.h"

#include "broker/base/metadata/store_holds.h"
#include "broker/core/replica/wall_clock.h"
#include "broker/services/restore/cut.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "common/minmax.h"

enum { UPLOAD_MS_MIN = 1000, DAY_MS = 86400000 };

static int64_t setting(const struct backup_work *work, const char *name)
{
    return broker_setting_int(&work->backups->view->settings, name);
}

/* ---- what is due ---- */

/* Do the store's checkpoints cover all partitions beyond this time, and does this broker's have its bases? */
static bool store_has_passed(const struct backup_work *work, int64_t wall_ms)
{
    const struct backups *backups = work->backups;
    return image_restore_point(backups->view->image).covered_ms >= wall_ms &&
           backups->checkpoints.written_ms >= work->settled_ms;
}

static bool is_held(const struct backup_work *work, int64_t replaced_ms)
{
    struct store_hold hold =
        image_store_hold(work->backups->view->image, work->base.partition->topic_id, HOLD_OF_WHOLE);
    return hold.count > 0 && replaced_ms >= hold.states[0].topic.moved_ms;
}

/* Neither a restore nor a copy of the store that is under way needs what was replaced at this time. */
static bool delay_has_passed(const struct backup_work *work, int64_t replaced_ms)
{
    if (is_held(work, replaced_ms))
        return false;

    int64_t margin_ms = cut_margin_ms(setting(work, "remote.log.upload.interval.ms"));
    int64_t delay_ms = backup_delete_delay_ms(&work->backups->view->settings) + margin_ms;
    const struct replicas *replicas = work->backups->replicas;

    bool is_old = wall_clock_for_retention(replicas, delay_ms) > replaced_ms + delay_ms ||
                  time_span_has(wall_clock_expired_ahead(replicas, delay_ms), replaced_ms);
    return has_bug(BUG_BASE_SWEPT) || (store_has_passed(work, replaced_ms + delay_ms + 1) && is_old);
}

/* Until a restored cluster can be restored itself, its source's objects are the only backup. */
static bool may_need_inherited(const struct backup_work *work)
{
    const struct restore_point point = image_restore_point(work->backups->view->image);
    struct tier_generations generations;
    return (!point.cut_ms || point.uncovered) &&
           remote_sweep_generations(work->base.remote, work->base.partition->topic_id, &generations) > 1;
}

/* The last leader's final uploads are in no state, and a restore needs them until this one has caught up. */
static bool may_remove(const struct backup_work *work)
{
    return !backup_state_of(work)->restarted_ms && fence_may_delete(work->base.remote) &&
           !may_need_inherited(work) && (store_has_passed(work, work->led_ms) || has_bug(BUG_BASE_SWEPT));
}

static bool may_clean_up(const struct backup_work *work)
{
    return work->draft.phase == DRAFT_NONE && !work->must_restart &&
           backup_now(work) >= work->base.failures[PURPOSE_CLEANUP].due_ms;
}

static bool is_sweep_due(const struct backup_work *work)
{
    return may_clean_up(work) &&
           (backup_now(work) >= work->sweep_ms || (work->has_garbage && may_remove(work)));
}

static bool is_promotion_due(const struct backup_work *work)
{
    const struct backup_state *state = backup_state_of(work);
    return backup_has_next(state) && may_clean_up(work) && delay_has_passed(work, state->next.stored_ms);
}

/*
 * It may have begun again once more since, and the restore point may need the backup in between. The wait for
 * that is limited as in cut.c, or one that keeps falling behind would never delete anything.
 */
static bool is_restart_over(const struct backup_work *work)
{
    const struct backup_state *state = backup_state_of(work);
    int64_t latest_ms = state->restarted_ms + DAY_MS;
    int64_t replaced_ms = min_of(state->base.stored_ms, latest_ms);
    return state->restarted_ms && delay_has_passed(work, max_of(replaced_ms, state->restarted_ms));
}

/* Records are uploaded well before retention could delete them. */
static int64_t upload_wait_ms(const struct backup_work *work)
{
    const struct plog_config *config = &work->base.partition->log->config;
    int64_t ms = setting(work, "remote.log.upload.interval.ms");
    if (config->remove && config->retention_ms >= 0 && config->retention_ms / 2 < ms)
        ms = max_of(config->retention_ms / 2, min_of(ms, UPLOAD_MS_MIN));
    return ms - ms / TIER_PASSES; /* The next pass would be too late. */
}

static bool is_log_due(struct backup_work *work, const struct partition_figures *figures)
{
    int64_t end = backup_end(backup_state_of(work));
    if (figures->end_offset <= end)
        work->waiting_ms = backup_now(work);
    if (figures->end_offset <= end || figures->size < work->waiting_size)
        work->waiting_size = figures->size;

    bool has_waited = backup_now(work) - work->waiting_ms >= upload_wait_ms(work);
    bool is_large = figures->size - work->waiting_size >= setting(work, "remote.log.segment.bytes");
    const struct backed_up *backup = work->base.partition->backup;
    bool holds_deletion = backup->wanted_start > end ||
                          work->base.partition->retention_wait.expired_end > end ||
                          figures->copy_lag_segments > 0;
    return figures->high_watermark > end && (has_waited || is_large || holds_deletion);
}

/* Has compaction or retention removed what the base has, or what follows it? */
static bool is_base_outdated(const struct backup_work *work, const struct partition_figures *figures)
{
    const struct backup_state *state = backup_state_of(work);
    const struct backup_base *base = &state->base;
    int64_t base_start = tier_segment_count(&base->segments) ? base->segments.start : base->end;

    bool was_compacted = figures->clean_offset > max_of(base->clean_offset, figures->local_start_offset);
    return !backup_has_next(state) && (was_compacted || figures->local_start_offset > base_start);
}

static bool is_overtaken(const struct backup_work *work, const struct partition_figures *figures)
{
    int64_t end = backup_end(backup_state_of(work));
    bool was_compacted = figures->clean_offset > end && !has_bug(BUG_COMPACTION_UNHELD);
    return figures->local_start_offset > end || was_compacted || figures->end_offset < end;
}

static bool is_of_other_generation(const struct backup_work *work)
{
    const struct backup_state *state = backup_state_of(work);
    const struct tier_state *const lists[] = {&state->base.segments, &state->next.segments, &state->log};
    uint64_t generation = image_tier_generations(work->backups->view->image).ids[0];

    for (size_t i = 0; i < countof(lists); i++)
        if (tier_segment_count(lists[i]) && lists[i]->head.generation != generation)
            return true;
    return false;
}

bool backup_may_have_task(struct backup_work *work, const struct partition_figures *figures)
{
    bool has_upload = is_log_due(work, figures) || work->must_restart || work->draft.phase != DRAFT_NONE ||
                      is_overtaken(work, figures) || is_base_outdated(work, figures) ||
                      is_of_other_generation(work);
    if (!has_upload)
        task_forget_failure(&work->base, PURPOSE_UPLOAD);

    backup_trim_review(work);
    return !work->is_examined || backup_trim_is_due(work) || backup_trim_garbage_end(work) ||
           (has_upload && backup_now(work) >= work->base.failures[PURPOSE_UPLOAD].due_ms) ||
           figures->local_start_offset > backup_state_of(work)->start || is_sweep_due(work) ||
           is_promotion_due(work) || is_restart_over(work);
}

/* ---- whether the local log continues the backup ---- */

static bool has_diverged(const struct backup_work *work)
{
    const struct backup_state *state = backup_state_of(work);
    const struct plog *log = work->base.partition->log;
    return log->end_offset < backup_end(state) || backed_up_has_other_records(state, log);
}

bool backup_is_continued(const struct backup_work *work)
{
    const struct partition_figures figures = partition_figures(work->base.partition);
    return !work->must_restart && !has_diverged(work) && !is_overtaken(work, &figures) &&
           !is_of_other_generation(work);
}

static void examine(struct backup_work *work, const struct partition_figures *figures)
{
    const struct partition *partition = work->base.partition;
    const struct backup_state *state = backup_state_of(work);
    work->is_examined = true;
    if (work->must_restart)
        return;

    bool diverges = has_diverged(work);
    work->must_restart = diverges || is_overtaken(work, figures) || is_of_other_generation(work);
    work->has_diverged = diverges && backup_size(state) > 0 && partition->mirror.phase == PHASE_LOCAL;

    mark_if(work->has_diverged, "backup,unclean-elections", "a leader lacks records that its backup has");
    mark_if(work->must_restart && !work->has_diverged && state->version, "backup",
            "a leader's log no longer continues its backup");
    if (work->has_diverged)
        log_event(
            partition->replicas->logger, LOG_ERROR, "backup",
            "the partition has lost records that its backup has. The backup begins again, and its earlier "
            "objects stay in the store",
            "topic=%s partition=%d backup_end=%lld log_end=%lld", partition->topic, partition->index,
            (long long)backup_end(state), (long long)figures->end_offset);
    else if (work->must_restart && state->version)
        log_event(partition->replicas->logger, LOG_WARN, "backup",
                  "the local log no longer continues the backup, which begins again",
                  "topic=%s partition=%d backup_end=%lld log_start=%lld compacted_to=%lld", partition->topic,
                  partition->index, (long long)backup_end(state), (long long)figures->local_start_offset,
                  (long long)figures->clean_offset);
}

/* ---- uploads ---- */

enum upload_plan {
    UPLOAD_PLANNED,
    UPLOAD_WAITS,  /* Its batches are being read into the page cache. */
    UPLOAD_FAILED, /* They cannot be read. */
    UPLOAD_EMPTY,  /* The local log has no batch in its range. */
};

static enum upload_plan plan_upload(struct backup_work *work, struct backup_task *task,
                                    const struct list_end *last)
{
    struct partition *partition = work->base.partition;
    struct tier_upload *upload = &task->base.upload;
    struct plog_want want = {upload->base, upload->limit, remote_upload_bytes_max(work->base.remote), true,
                             false};
    if (partition_upload_is_cold(partition, upload->base))
        return has_bug(BUG_BASE_UNFINISHED) ? UPLOAD_EMPTY : UPLOAD_WAITS;

    enum err err = plog_read(partition->log, &want, &upload->slice);
    if (err) {
        mark_reached("backup", "a local read for a backup upload fails");
        remote_on_local_fault(partition, err, upload->base, !work->base.failures[PURPOSE_UPLOAD].why);
        task_note_failure(&work->base, PURPOSE_UPLOAD, STR(TIER_LOCAL_FAULT));
        return UPLOAD_FAILED;
    }
    if (!upload->slice.size)
        return UPLOAD_EMPTY;

    if (last->index && tier_index_segment(last->index)->end == upload->base)
        buf_put(&upload->producers, last->producers.data, last->producers.size);
    remote_describe_upload(work->base.remote, partition, upload);
    shared_rate_take(&work->base.remote->copy_rate, upload->slice.size, backup_now(work));
    return UPLOAD_PLANNED;
}

static bool plan_log(struct backup_work *work, struct backup_task *task)
{
    const struct partition *partition = work->base.partition;
    const struct backup_state *state = backup_state_of(work);
    const struct tier_state *base = &backup_newest_base(state)->segments;
    const struct plog *log = partition->log;

    task->kind = BACKUP_LOG;
    task->base.access.state = state->log;
    task->base.upload.base = backup_end(state);
    task->base.upload.limit = partition->isr.high_watermark;
    if (!tier_segment_count(&state->log) && tier_segment_count(base))
        task->producers_from = base->head;

    /* A replica may have copied a compacted log. A mirror always may, and has no part in the cut. */
    task->base.upload.must_be_dense =
        log->config.compact && partition->mirror.phase == PHASE_LOCAL && !has_bug(BUG_COMPACTION_UNHELD);
    return plan_upload(work, task, &work->base.last) == UPLOAD_PLANNED;
}

/* ---- drafts ---- */

void backup_drop_draft(struct backup_work *work)
{
    work->has_garbage |= work->draft.phase == DRAFT_UPLOADING;
    list_end_free(&work->draft.last);
    work->draft = (struct backup_draft){0};
}

/* The first offset from `offset` on at which a local segment begins, or `offset` if none does. */
static int64_t segment_boundary(const struct plog *log, int64_t offset)
{
    size_t number = plog_segment_at(log, offset);
    bool is_inside = log->segments.items[number]->base < offset && number + 1 < log->segments.count;
    return is_inside ? log->segments.items[number + 1]->base : offset;
}

static int64_t draft_target(const struct backup_work *work)
{
    const struct partition *partition = work->base.partition;
    const struct plog *log = partition->log;
    if (work->must_restart) {
        bool may_have_gaps = log->config.compact || log->clean_offset > log->start_offset;
        return may_have_gaps ? max_of(partition->isr.high_watermark, log->start_offset) : log->start_offset;
    }

    int64_t end = max_of(log->clean_offset, backup_state_of(work)->base.end);
    return end > log->start_offset ? segment_boundary(log, end) : log->start_offset;
}

/* A new leader's high watermark may be below what it has compacted, which would have to be copied again. */
static bool may_begin_draft(const struct backup_work *work, int64_t target)
{
    const struct partition *partition = work->base.partition;
    if (partition->compaction || target > max_of(partition->isr.high_watermark, partition->log->start_offset))
        return false;
    return work->must_restart ? target >= partition->log->clean_offset
                              : target <= backup_end(backup_state_of(work));
}

static void begin_draft(struct backup_work *work)
{
    struct backup_draft *draft = &work->draft;
    const struct plog *log = work->base.partition->log;
    if (draft->phase == DRAFT_NONE)
        *draft = (struct backup_draft){.phase = DRAFT_WANTED, .progress_ms = backup_now(work)};
    backup_hold_compaction(work);

    int64_t target = draft_target(work);
    if (!may_begin_draft(work, target))
        return;

    *draft = (struct backup_draft){
        .phase = DRAFT_UPLOADING,
        .restarts = work->must_restart,
        .base = {.end = log->start_offset, .clean_offset = log->clean_offset, .taken_ms = backup_wall(work)},
        .target = target,
        .swaps = log->swaps,
        .cuts = log->cuts,
        .number = work->base.partition->number,
        .progress_ms = backup_now(work)};
    backup_hold_compaction(work);
}

static bool is_draft_spoiled(const struct backup_work *work)
{
    const struct backup_draft *draft = &work->draft;
    const struct plog *log = work->base.partition->log;
    return draft->phase == DRAFT_UPLOADING &&
           (log->swaps != draft->swaps || log->cuts != draft->cuts ||
            work->base.partition->number != draft->number || log->start_offset > draft->base.end ||
            draft->restarts != work->must_restart);
}

/* An empty list after the base. It keeps the last segment, which tells of open transactions and the epoch. */
static struct tier_state log_after(const struct backup_base *base)
{
    const struct remote_segment *head = &base->segments.head;
    if (!head->sequence)
        return (struct tier_state){.start = base->end};

    return (struct tier_state){.start = head->end,
                               .first_sequence = head->sequence + 1,
                               .first_base = head->end,
                               .first_bytes_before = head->bytes_before + head->size,
                               .head = *head};
}

static struct backup_state restarted_state(struct backup_work *work)
{
    const struct backup_state *old = backup_state_of(work);
    const struct backup_base *base = &work->draft.base;
    struct backup_state next = {.start =
                                    tier_segment_count(&base->segments) ? base->segments.start : base->end,
                                .start_ms = base->taken_ms,
                                .restarted_ms = old->restarted_ms,
                                .kept_epoch = work->has_diverged ? work->base.leader_epoch : old->kept_epoch,
                                .base = *base,
                                .log = log_after(base)};

    /* The first time counts, or a backup that keeps falling behind would never delete anything. */
    if (!next.restarted_ms && backup_size(old) > 0)
        next.restarted_ms = base->stored_ms;
    return next;
}

void backup_finish_draft(struct backup_work *work)
{
    struct backup_draft *draft = &work->draft;
    struct backup_state next = *backup_state_of(work);
    draft->base.stored_ms = max_of(backup_wall(work), draft->base.taken_ms);

    if (draft->restarts) {
        next = restarted_state(work);
        work->must_restart = work->has_diverged = false;
        work->hold = (struct compaction_hold){0};
        work->has_garbage = true;
        list_end_free(&work->base.last);
        backup_propose(work, next);
    } else if (draft->base.end >= next.base.end) {
        next.next = draft->base;
        backup_propose(work, next);
    } else { /* It ends with a gap, which the log does not reach back to. */
        mark_reached("backup,compaction", "a new backup base ends before the previous one");
        work->must_restart = work->has_garbage = true;
    }

    list_end_free(&draft->last);
    *draft = (struct backup_draft){0};
}

static bool plan_base(struct backup_work *work, struct backup_task *task)
{
    struct backup_draft *draft = &work->draft;
    if (draft->phase != DRAFT_UPLOADING)
        begin_draft(work);
    if (draft->phase != DRAFT_UPLOADING)
        return false;

    task->kind = BACKUP_BASE;
    task->base.access.state = draft->base.segments;
    task->base.upload.base = draft->base.end;
    task->base.upload.limit = draft->target;

    enum upload_plan plan =
        draft->base.end < draft->target ? plan_upload(work, task, &draft->last) : UPLOAD_EMPTY;
    if (plan == UPLOAD_FAILED)
        backup_drop_draft(work);
    else if (plan == UPLOAD_EMPTY) /* At most a gap is left before the target. */
        backup_finish_draft(work);
    return plan == UPLOAD_PLANNED;
}

/* ---- the choice ---- */

static bool plan_uploads(struct backup_work *work, struct backup_task *task,
                         const struct partition_figures *figures)
{
    mark_if(is_draft_spoiled(work), "backup", "a log changes during the upload of its backup base");
    if (is_draft_spoiled(work))
        backup_drop_draft(work);
    if (backup_now(work) < work->base.failures[PURPOSE_UPLOAD].due_ms)
        return false;

    bool wants_base =
        work->must_restart || work->draft.phase == DRAFT_UPLOADING || is_base_outdated(work, figures);
    if (!wants_base)
        backup_drop_draft(work);

    /* They take turns, so that neither the cut nor the draft waits for long. */
    bool wants_log = !work->must_restart && is_log_due(work, figures);
    bool is_base_next = work->draft.phase == DRAFT_UPLOADING && work->last_kind == BACKUP_LOG;
    if (wants_base && work->draft.phase != DRAFT_UPLOADING)
        begin_draft(work);
    if (wants_log && !is_base_next)
        return plan_log(work, task);
    return wants_base && plan_base(work, task);
}

static void plan_sweep(struct backup_work *work, struct backup_task *task)
{
    task->kind = BACKUP_SWEEP;
    task->sweep =
        (struct backup_sweep){.state = *backup_state_of(work),
                              .generation_count = remote_sweep_generations(
                                  work->base.remote, work->base.partition->topic_id, &task->generations),
                              .generations = task->generations.ids,
                              .leader_epoch = work->base.leader_epoch,
                              .removes = may_remove(work),
                              .removes_below = backup_trim_garbage_end(work)};

    int32_t delayed_epoch = deletions_delayed_epoch(work->base.remote, work->base.partition->topic_id,
                                                    work->base.partition->index);
    task->sweep.state.kept_epoch = max_of(task->sweep.state.kept_epoch, delayed_epoch);
}

static void plan_promotion(const struct backup_work *work, struct backup_task *task)
{
    const struct backup_state *state = backup_state_of(work);
    task->kind = BACKUP_PROMOTE;
    task->base.access.state = state->log;
    task->base.access.state.start = max_of(state->log.start, state->next.end);
    task->retention = (struct tier_retention){.before_ms = INT64_MIN};
}

/* See fence.h. An upload that it holds back counts as failed, so that `cairn doctor` names the partition. */
static bool is_permitted(struct backup_work *work, const struct partition_figures *figures)
{
    struct backups *backups = work->backups;
    bool has_backlog = figures->high_watermark > backup_end(backup_state_of(work));
    bool may_retry = backup_now(work) >= work->base.failures[PURPOSE_UPLOAD].due_ms;

    if (!backups->remote->store && has_backlog && may_retry)
        task_note_failure(&work->base, PURPOSE_UPLOAD,
                          STR("the broker has no remote store; set remote.log.storage.system.enable=true and "
                              "remote.log.storage.url"));
    else if (!fence_may_write(backups->remote) && backups->remote->fence.problem.size && has_backlog &&
             may_retry)
        task_note_failure(&work->base, PURPOSE_UPLOAD, str_of(remote_problem(backups->remote)));

    return backups->remote->store && fence_may_write(backups->remote) && !backups->remote->is_stopping;
}

bool backup_plan(struct backup_work *work, struct backup_task *task)
{
    partition_publish(work->base.partition);
    const struct partition_figures figures = partition_figures(work->base.partition);
    struct backup_state state = *backup_state_of(work);
    task->begun_size = figures.size;

    examine(work, &figures);
    if (!is_permitted(work, &figures))
        return false;

    /* A draft's segments are in no state, and in a full store it never ends. */
    backup_trim_review(work);
    if (backup_trim_garbage_end(work))
        backup_drop_draft(work);

    if (is_sweep_due(work) || backup_trim_garbage_end(work)) {
        plan_sweep(work, task);
        return true;
    }
    if (is_promotion_due(work)) {
        plan_promotion(work, task);
        return true;
    }

    if (backup_trim_is_due(work)) {
        backup_trim_plan(work, task, figures.size);
        return true;
    }

    bool ends_restart = is_restart_over(work);
    if (!ends_restart && plan_uploads(work, task, &figures))
        return true;

    bool has_new_start = figures.local_start_offset > state.start && !work->must_restart;
    mark_if(ends_restart, "backup", "a restarted backup releases its earlier objects");
    if (ends_restart)
        state.restarted_ms = 0;
    if ((ends_restart || has_new_start) && work->proposed.version <= state.version)
        backup_propose(work, state);
    return false;
}
