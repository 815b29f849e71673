/* backups.c - see backups.h. */
#include "broker/services/backup/backup_work.h"

#include "broker/base/metadata/cut_topics.h"
#include "broker/base/metadata/drill.h"
#include "broker/core/replica/ownership.h"
#include "common/bugs.h"
#include "common/marks.h"
#include "common/minmax.h"

#include <stdlib.h>

enum { HOLD_PERIOD_MS_MIN = 5000, SLOW_STORE_MS = 60000, BEGIN_WAIT_MS = 2000, DAY_MS = 86400000 };
enum { FORMER_MAX = 4, REPORTS_MAX = 1024, UNANSWERED_MS = 10000, COMPLAIN_MS = 60000 };

int64_t backup_now(const struct backup_work *work)
{
    return env_now(work->backups->runtime->env);
}

int64_t backup_wall(const struct backup_work *work)
{
    int64_t ms = span_of(replicas_cut_time(work->backups->replicas));
    return ms > 0 ? ms : 1;
}

static bool has_proposal(const struct remote_work *base)
{
    return backup_work_of(base)->proposed.version > base->partition->backup->state.version;
}

void backup_make_due(struct backup_work *work)
{
    struct task_queue *queue = work->base.queue;
    if (work->base.partition->role != PARTITION_LEADER)
        return;

    if (has_proposal(&work->base) && !work->base.in_reporting.next)
        list_push(&queue->reporting, &work->base.in_reporting);
    if (has_proposal(&work->base) || work->base.in_due.next)
        return;

    /* A client waits for the upload that precedes its DeleteRecords. */
    list_push(work->base.partition->backup->wanted_start ? queue->due.next : &queue->due, &work->base.in_due);
}

void backup_propose(struct backup_work *work, struct backup_state next)
{
    int64_t start = work->base.partition->log->start_offset;
    verify(!has_proposal(&work->base));

    if (start > next.start && start <= backup_end(&next)) {
        next.start = start;
        next.start_ms = backup_wall(work);
    }
    next.version = backup_state_of(work)->version + 1;
    work->proposed = next;
    backup_make_due(work);
}

/* ---- what waits for the upload ---- */

static int64_t hold_period_ms(const struct backup_work *work)
{
    int64_t ms = broker_setting_int(&work->backups->view->settings, "remote.log.upload.interval.ms");
    return max_of(ms, HOLD_PERIOD_MS_MIN);
}

void backup_hold_compaction(struct backup_work *work)
{
    int64_t end = backup_end(backup_state_of(work));
    int64_t cleanable = max_of(end, work->hold.released);
    bool is_drafting = work->draft.phase != DRAFT_NONE &&
                       backup_now(work) - work->draft.progress_ms < 2 * hold_period_ms(work);

    if (has_bug(BUG_COMPACTION_UNHELD))
        cleanable = INT64_MAX;
    work->base.partition->backup->cleanable = is_drafting ? 0 : cleanable;
}

/* Deleting ahead of uploads that are merely slow would make the backup begin again and again. */
static bool is_failing(const struct backup_work *work)
{
    const struct backups *backups = work->backups;
    return work->base.failures[PURPOSE_UPLOAD].why || !backups->remote->store || backups->remote->problem ||
           backups->remote->probe.problem || !fence_may_write(backups->remote);
}

static void release_old_records(struct backup_work *work, const struct partition_figures *figures)
{
    struct compaction_hold *hold = &work->hold;
    int64_t late_ms = backup_now(work) - hold->period_end_ms;
    if (late_ms >= 0 && (late_ms + hold_period_ms(work) >= SLOW_STORE_MS / 2 || is_failing(work)))
        *hold = (struct compaction_hold){.released = hold->older,
                                         .older = hold->newer,
                                         .newer = figures->stable_offset,
                                         .period_end_ms = backup_now(work) + hold_period_ms(work)};
    backup_hold_compaction(work);
}

static int64_t deletion_wait_ms(const struct backup_work *work)
{
    return is_failing(work) ? FAILING_UPLOAD_WAIT_MS : SLOW_UPLOAD_WAIT_MS;
}

static void release_purge(struct backup_work *work)
{
    if (!work->base.partition->backup->wanted_start) {
        work->purge_ms = 0;
        return;
    }

    if (!work->purge_ms)
        work->purge_ms = backup_now(work) + 1;
    if (backup_now(work) - work->purge_ms >= deletion_wait_ms(work) &&
        partition_try_pause(work->base.partition)) {
        mark_reached("backup,delete-records", "DeleteRecords stops waiting for the backup");
        backed_up_move_start(work->base.partition);
        work->purge_ms = 0;
    }
}

/* ---- the hooks ---- */

static void reset_work(struct backup_work *work)
{
    mark_if(work->draft.phase == DRAFT_UPLOADING, "backup",
            "a leadership ends during the upload of a backup base");
    mark_if(has_proposal(&work->base), "backup", "a leadership ends before its backup state is committed");
    backup_drop_draft(work);
    task_work_reset(&work->base);
    list_unlink(&work->base.in_due);

    work->proposed = (struct backup_state){0};
    work->is_examined = work->must_restart = work->has_diverged = false;
    work->waiting_ms = INT64_MIN / 2;
    work->purge_ms = 0;
    work->has_garbage = true;
    work->sweep_ms = backup_now(work) + DAY_MS;
    work->led_ms = work->settled_ms = backup_wall(work);
}

void backups_on_change(struct backups *backups, struct partition *partition)
{
    struct backup_work *work = partition->backup->work;
    if (!work) {
        work = partition->backup->work = mem_zalloc(sizeof *work);
        *work = (struct backup_work){
            .base = {.remote = backups->remote, .queue = &backups->remote->backed_up, .partition = partition},
            .backups = backups};
        task_work_join(&work->base);
    }
    if (task_work_is_outdated(&work->base))
        reset_work(work);

    int64_t newest_base_ms = backup_newest_base(backup_state_of(work))->taken_ms;
    if (newest_base_ms != work->newest_base_ms)
        work->settled_ms = backup_wall(work);
    work->newest_base_ms = newest_base_ms;

    /* The next DeleteRecords may come before the next pass, and gets a wait of its own. */
    if (!partition->backup->wanted_start)
        work->purge_ms = 0;

    if (!work->base.coverage.samples.count)
        task_work_sample(&work->base);
    backup_hold_compaction(work);
    backup_make_due(work);
    remote_go_soon(backups->remote);
    remote_arm_pass(backups->remote);
}

void backups_on_leave(struct partition *partition)
{
    struct backup_work *work = partition->backup->work;

    reset_work(work);
    task_work_leave(&work->base);
    vec_free(&work->former);
    mem_free(work);
}

/*
 * Until the restore point has passed a backup that began again, a restore takes the one before. That is in no
 * metadata, and old checkpoints are deleted, so each new one repeats it.
 */
static void keep_if_former(struct backup_work *work, struct checkpoint_backup entry,
                           const struct backup_state *state)
{
    int64_t taken_ms = state->base.taken_ms;
    bool has_restarted = state->version > entry.state.version && taken_ms != entry.state.base.taken_ms &&
                         taken_ms != entry.state.next.taken_ms;
    if (!has_restarted || !entry.covered_ms)
        return;

    /* The oldest one is that of the restore point, and a point that is on its way may need a later one. */
    if (work->former.count == FORMER_MAX)
        vec_remove(&work->former, 1);
    vec_push(&work->former, entry);
}

void backups_on_state(struct partition *partition, const struct backup_state *next)
{
    struct backup_work *work = partition->backup->work;
    const struct checkpoint_backup entry = {partition->topic_id, partition->index,
                                            work->base.coverage.covered_ms, partition->backup->state};
    keep_if_former(work, entry, next);
}

void backups_on_record(struct backups *backups, const struct meta_record *record)
{
    struct partition *partition;
    char key[TIER_INDEX_KEY];

    if (record->config.name.size > 0 && !str_is(record->config.key, BACKUP_KEY_JOINED)) {
        text_join(key, sizeof key, record->config.key, "");
        partition = replicas_find_any(backups->replicas, record->config.name, (int32_t)strtol(key, NULL, 10));
        if (partition)
            backed_up_refresh(partition);
    } else if (str_is(record->config.key, BACKUP_KEY_DEFAULT) ||
               str_is(record->config.key, BACKUP_KEY_SINCE)) {
        for (size_t at = 0; map_next(&backups->replicas->partitions, &at, &partition);)
            backed_up_refresh(partition);
        checkpoints_hurry(backups);
    }
}

/* ---- turns ---- */

static bool asks_for_default(const struct backups *backups)
{
    return broker_setting_bool(&backups->view->settings, BACKUP_ENABLE);
}

static bool default_differs(const struct backups *backups)
{
    char key[BACKUP_BROKER_KEY];
    backup_broker_key(backups->runtime->id, key);
    bool is_stored = image_config(backups->view->image, RESOURCE_BACKUP, STR(""), key) != NULL;
    return backups->runtime->roles.broker && is_stored != asks_for_default(backups);
}

/* NULL: the difference is going to pass. */
static const char *default_complaint(const struct backups *backups, int64_t now)
{
    if (!broker_setting_given(&backups->view->settings, BACKUP_ENABLE))
        return "this broker's remote.backup.enable=true is gone, and the backup goes on. Set it again; or "
               "set it to false, which deletes the backup once no broker has it";
    if (!asks_for_default(backups))
        return NULL;
    if (!backups->remote->store)
        return "remote.backup.enable=true has no effect, as this broker has no remote store; set "
               "remote.log.storage.system.enable=true and remote.log.storage.url";
    if (now - backups->default_ms < UNANSWERED_MS)
        return NULL;
    return "this broker's remote.backup.enable=true is not in force yet; it needs a controller, and "
           "cairn.version 7 on all nodes";
}

/* A line that is missing from a file does not ask for the backup to be deleted. */
static void review_default(struct backups *backups)
{
    int64_t now = env_now(backups->runtime->env);
    if (!default_differs(backups)) {
        backups->default_ms = 0;
        return;
    }

    bool is_given = broker_setting_given(&backups->view->settings, BACKUP_ENABLE) != NULL;
    backups->must_report_default = is_given && (backups->remote->store || !asks_for_default(backups));
    if (!backups->default_ms)
        backups->default_ms = now + 1;

    const char *complaint = default_complaint(backups, now);
    if (!complaint || now < backups->complain_ms)
        return;
    backups->complain_ms = now + COMPLAIN_MS;
    log_event(&backups->runtime->logger, LOG_WARN, "backup", complaint, "broker=%d", backups->runtime->id);
}

bool backups_delay_stop(struct backups *backups)
{
    const struct image *image = backups->view->image;
    int64_t now = env_now(backups->runtime->env);
    bool is_unreported = asks_for_default(backups) && default_differs(backups);
    bool lacks_claim = image_backup_since_ms(image) && image_tier_claim(image).number < 0;
    if (backups->remote->is_stopping || !backups->remote->store || !(is_unreported || lacks_claim) ||
        image_is_drill(image))
        return false;

    if (!backups->stop_ms) {
        backups->stop_ms = now + BEGIN_WAIT_MS;
        remote_pass_now(backups->remote);
    }
    mark_if(now >= backups->stop_ms, "backup", "a broker shuts down before the backup has begun");
    if (now >= backups->stop_ms)
        log_event(&backups->runtime->logger, LOG_WARN, "backup",
                  "shutting down before the backup has begun; the remote store lacks this broker's records",
                  "url=%s", backups->remote->store->url);
    return now < backups->stop_ms;
}

bool backups_need_passes(const struct backups *backups)
{
    return !list_empty(&backups->remote->backed_up.all) || default_differs(backups) ||
           backups->survey.unreported.size;
}

void backups_pass(struct backups *backups)
{
    review_default(backups);
    checkpoints_review_point(backups);

    list_each(&backups->remote->backed_up.all, link) {
        struct backup_work *work = container_of(link, struct backup_work, base.in_all);
        if (!work->base.partition->log)
            continue;

        struct partition_figures figures = partition_figures(work->base.partition);
        release_old_records(work, &figures);
        release_purge(work);
        if (work->base.partition->role == PARTITION_LEADER &&
            (has_proposal(&work->base) || (!work->base.busy && backup_may_have_task(work, &figures))))
            backup_make_due(work);
    }
}

void backups_start_tasks(struct backups *backups)
{
    struct task_queue *queue = &backups->remote->backed_up;
    while (!list_empty(&queue->due) && backups->remote->slots.count < backups->remote->slot_limit &&
           shared_rate_wait_ms(&backups->remote->copy_rate, env_now(backups->runtime->env)) == 0) {
        struct backup_work *work = backup_work_of(task_queue_take_due(queue));

        /* If its loop is late, the next pass makes it due again. */
        bool is_ready = task_work_is_idle(&work->base) && work->base.partition->role == PARTITION_LEADER;
        if (is_ready && partition_try_pause(work->base.partition))
            task_start(&work->base);
    }
}

static void look_again(struct remote_work *base, enum look_again reason)
{
    struct backup_work *work = backup_work_of(base);
    if (reason == LOOK_FOR_UPLOADS) {
        work->waiting_ms = INT64_MIN / 2;
        return;
    }

    work->sweep_ms = backup_now(work);
    work->has_garbage = true;
}

static const char *why_stuck(const struct remote_work *base, enum tier_stuck what)
{
    enum backup_purpose purpose = what == STUCK_UPLOAD ? PURPOSE_UPLOAD : PURPOSE_CLEANUP;
    const struct task_failure *failure = &base->failures[purpose];
    if (what != STUCK_UPLOAD && what != STUCK_RETENTION)
        return NULL;

    const char *overdue = task_why_overdue(base, (int)purpose);
    if (overdue)
        return overdue;

    return backup_now(backup_work_of(base)) - failure->first_ms >= TASK_STUCK_MS ? failure->why : NULL;
}

static int64_t stuck_offset(const struct remote_work *base, enum tier_stuck what)
{
    (void)what;
    return backup_end(&base->partition->backup->state);
}

/* ---- reports ---- */

static bool has_other_report(const struct task_queue *queue)
{
    const struct backups *backups = queue->owner;
    return backups->must_report_default || backups->survey.unreported.size;
}

static void put_state(const struct backup_work *work, struct arena *arena,
                      struct update_tier_request_backup *out)
{
    struct buf text = {0};
    backup_state_print(&work->proposed, &text);

    out->topic_id = work->base.partition->topic_id;
    out->index = work->base.partition->index;
    out->leader_epoch = work->base.leader_epoch;
    out->state = arena_str(arena, (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
}

static bool put_reports(struct task_queue *queue, struct arena *arena, struct update_tier_request *request)
{
    struct backups *backups = queue->owner;
    struct buf *point = &backups->survey.unreported;
    int32_t count = task_queue_count_reports(queue, REPORTS_MAX);

    if (backups->must_report_default && broker_setting_given(&backups->view->settings, BACKUP_ENABLE))
        request->backup_default = (int8_t)asks_for_default(backups);
    if (point->size)
        request->restore_point = arena_str(arena, (struct str){(char *)point->data, (int32_t)point->size});
    backups->must_report_default = false;
    point->size = 0;

    wire_array(arena, &request->backups, update_tier_request_backup, count);
    for (request->backups.count = 0; count > 0; count--) {
        struct backup_work *work = backup_work_of(task_queue_take_report(queue));
        if (has_proposal(&work->base))
            put_state(work, arena, &request->backups.items[request->backups.count++]);
    }
    return request->backup_default >= 0 || request->restore_point.size > 0 || request->backups.count > 0;
}

/* ---- checkpoints ---- */

static void add_former(struct backup_work *work, struct tier_checkpoint *checkpoint)
{
    const struct backup_state *state = backup_state_of(work);
    int64_t point_ms = work->former.count ? image_restore_point(work->backups->view->image).cut_ms : 0;
    size_t outdated = 0;

    for (size_t i = 0; i < work->former.count; i++) {
        const struct checkpoint_backup *entry = &work->former.items[i];
        const struct backup_state *successor = i + 1 < work->former.count ? &entry[1].state : state;
        bool is_deleted = !state->restarted_ms && backup_size(&entry->state) > 0;
        if (is_deleted || point_ms > successor->base.taken_ms)
            outdated = i + 1;
    }

    for (; outdated > 0; outdated--)
        vec_remove(&work->former, 0);
    for (size_t i = 0; i < work->former.count; i++)
        vec_push(&checkpoint->backups, work->former.items[i]);
}

/* A former leader keeps its entry: the next one may take long to know any time at all. */
void backups_add_entries(struct backups *backups, struct tier_checkpoint *state)
{
    int64_t asked_ms = state->stamp.confirmed_ms;
    list_each(&backups->remote->backed_up.all, link) {
        struct backup_work *work = container_of(link, struct backup_work, base.in_all);
        const struct partition *partition = work->base.partition;
        const struct backup_state *backup = backup_state_of(work);

        /* The offsets of a backup that the local log does not continue say nothing about that log. */
        bool is_sound = work->is_examined && !work->must_restart && !work->draft.restarts &&
                        !(has_proposal(&work->base) && work->proposed.base.taken_ms != backup->base.taken_ms);
        coverage_advance(&work->base.coverage,
                         (struct coverage_proof){is_sound ? backup_stable_end(backup) : -1, asked_ms});

        add_former(work, state);
        int64_t covered_ms = work->base.coverage.covered_ms;
        if (covered_ms || partition->role == PARTITION_LEADER || closing_replaces_metadata(backups))
            vec_push(&state->backups,
                     ((struct checkpoint_backup){partition->topic_id, partition->index,
                                                 covered_ms == asked_ms ? COVERED_UNTIL_STAMP : covered_ms,
                                                 *backup}));
    }
}

void backups_take_over(struct backups *backups, const struct tier_checkpoint *last)
{
    for (size_t i = 0; i < last->backups.count; i++) {
        struct checkpoint_backup entry = last->backups.items[i];
        struct partition *partition = replicas_peek(backups->replicas, entry.topic_id, entry.index);

        /* A lower version means that the backup was switched off and on again since. */
        if (!partition || !partition->backup || partition->backup->state.version < entry.state.version)
            continue;

        mark_reached("backup", "a broker recovers a backup's coverage from its checkpoint");
        entry.covered_ms = checkpoint_covered_ms(last, entry.covered_ms);
        partition->backup->work->base.coverage.covered_ms = entry.covered_ms;
        keep_if_former(partition->backup->work, entry, &partition->backup->state);
    }
}

/* ---- the whole ---- */

static struct remote_work *work_of(const struct partition *partition)
{
    return partition->backup ? &partition->backup->work->base : NULL;
}

static void make_due(struct remote_work *base)
{
    backup_make_due(backup_work_of(base));
}

void backups_init(struct backups *backups)
{
    static const struct remote_kind kind = {.task_size = sizeof(struct backup_task),
                                            .work_of = work_of,
                                            .has_proposal = has_proposal,
                                            .make_due = make_due,
                                            .look_again = look_again,
                                            .plan = backup_task_plan,
                                            .run = backup_task_run,
                                            .count = backup_task_count,
                                            .take = backup_task_take,
                                            .drop = backup_task_drop,
                                            .has_other_report = has_other_report,
                                            .put_reports = put_reports,
                                            .why_stuck = why_stuck,
                                            .stuck_offset = stuck_offset};

    task_queue_init(&backups->remote->backed_up, &kind, backups);
}

void backups_free(struct backups *backups)
{
    struct point_survey *survey = &backups->survey;
    verify(list_empty(&backups->remote->backed_up.all));

    checkpoint_set_free(&survey->set);
    image_free(survey->image);
    vec_free(&survey->keys);
    buf_free(&survey->key_problem);
    buf_free(&survey->why);
    buf_free(&survey->unreported);
}

void backups_check(const struct backups *backups)
{
    task_queue_check(&backups->remote->backed_up);
    list_each(&backups->remote->backed_up.all, link) {
        const struct backup_work *work = container_of(link, struct backup_work, base.in_all);
        const struct backup_state *state = backup_state_of(work);

        verify(work->proposed.version <= state->version + 1);
        verify(implies(work->has_diverged, work->must_restart));
        verify(implies(work->draft.restarts, work->draft.phase != DRAFT_NONE));

        verify(state->start <= backup_end(state));
        verify(implies(backup_has_next(state), state->next.end >= state->base.end));
        verify(implies(tier_segment_count(&state->log) > 0, state->log.first_base <= state->base.end));
    }
}
