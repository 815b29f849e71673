/* backups.c - see backups.h. */
#include "broker/tier/backup_work.h"

#include "broker/metadata/cut_topics.h"
#include "broker/replica/ownership.h"
#include "common/bugs.h"

#include <stdlib.h>

enum {
    HOLD_PERIOD_MS_MIN = 5000,
    PURGE_WAIT_MS = 5000,
    SLOW_STORE_MS = 60000,
    STUCK_MS = 3000,
    BEGIN_WAIT_MS = 2000,
    DAY_MS = 86400000
};
enum { FORMER_MAX = 4, REPORTS_MAX = 1024, UNANSWERED_MS = 10000, COMPLAIN_MS = 60000 };

int64_t backup_now(const struct backup_work *work)
{
    return env_now(work->tiers->runtime->env);
}

int64_t backup_wall(const struct backup_work *work)
{
    int64_t ms = span_of(replicas_cut_time(work->tiers->replicas));
    return ms > 0 ? ms : 1;
}

static bool has_proposal(const struct backup_work *work)
{
    return work->proposed.version > backup_state_of(work)->version;
}

void backup_make_due(struct backup_work *work)
{
    struct backups *self = &work->tiers->backups;
    if (work->partition->role != PARTITION_LEADER)
        return;

    if (has_proposal(work) && !work->in_reporting.next)
        list_push(&self->reporting, &work->in_reporting);
    if (has_proposal(work) || work->in_due.next)
        return;

    /* A client waits for the upload that precedes its DeleteRecords. */
    list_push(work->partition->backup->wanted_start ? self->due.next : &self->due, &work->in_due);
}

void backup_propose(struct backup_work *work, struct backup_state next)
{
    int64_t start = work->partition->log->start_offset;
    verify(!has_proposal(work));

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
    int64_t ms = broker_setting_int(&work->tiers->view->settings, "remote.log.upload.interval.ms");
    return ms > HOLD_PERIOD_MS_MIN ? ms : HOLD_PERIOD_MS_MIN;
}

void backup_hold_compaction(struct backup_work *work)
{
    int64_t end = backup_end(backup_state_of(work));
    int64_t cleanable = end > work->hold.released ? end : work->hold.released;
    bool is_drafting = work->draft.phase != DRAFT_NONE &&
                       backup_now(work) - work->draft.progress_ms < 2 * hold_period_ms(work);

    if (has_bug(BUG_COMPACTION_UNHELD))
        cleanable = INT64_MAX;
    work->partition->backup->cleanable = is_drafting ? 0 : cleanable;
}

/* Deleting ahead of uploads that are merely slow would make the backup begin again and again. */
static bool is_failing(const struct backup_work *work)
{
    const struct tiers *tiers = work->tiers;
    return work->upload_failure.why || !tiers->store || tiers->problem || tiers->probe.problem ||
           !fence_may_write(tiers);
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

static void release_purge(struct backup_work *work)
{
    if (!work->partition->backup->wanted_start) {
        work->purge_ms = 0;
        return;
    }

    if (!work->purge_ms)
        work->purge_ms = backup_now(work) + 1;
    int64_t wait_ms = is_failing(work) ? PURGE_WAIT_MS : SLOW_STORE_MS;
    if (backup_now(work) - work->purge_ms >= wait_ms && partition_try_pause(work->partition)) {
        backed_up_move_start(work->partition);
        work->purge_ms = 0;
    }
}

/* ---- the hooks ---- */

static void reset_work(struct backup_work *work)
{
    struct tiers *tiers = work->tiers;
    backup_drop_draft(work);
    list_end_free(&work->last);
    backup_forget_failure(&work->upload_failure);
    backup_forget_failure(&work->cleanup_failure);
    vec_free(&work->coverage.samples);
    list_unlink(&work->in_reporting);
    list_unlink(&work->in_due);

    work->serial = ++tiers->next_serial;
    work->leader_epoch = work->partition->state.leader_epoch;
    work->proposed = (struct backup_state){0};
    work->busy = work->is_examined = work->must_restart = work->has_diverged = false;
    work->waiting_ms = INT64_MIN / 2;
    work->purge_ms = 0;
    work->has_garbage = true;
    work->sweep_ms = backup_now(work) + DAY_MS;
    work->led_ms = work->settled_ms = backup_wall(work);
}

static void sample(struct backup_work *work)
{
    const struct partition *partition = work->partition;
    if (partition->role == PARTITION_LEADER && partition->log)
        coverage_sample(&work->coverage,
                        (struct end_sample){backup_wall(work), partition_figures(partition).end_offset});
}

void backups_on_change(void *owner, struct partition *partition)
{
    struct tiers *tiers = owner;
    struct backup_work *work = partition->backup->work;
    if (!work) {
        work = partition->backup->work = mem_zalloc(sizeof *work);
        *work = (struct backup_work){.tiers = tiers, .partition = partition};
        list_push(&tiers->backups.all, &work->in_all);
    }
    if (work->leader_epoch != partition->state.leader_epoch || !work->serial)
        reset_work(work);

    int64_t newest_base_ms = backup_newest_base(backup_state_of(work))->taken_ms;
    if (newest_base_ms != work->newest_base_ms)
        work->settled_ms = backup_wall(work);
    work->newest_base_ms = newest_base_ms;

    /* The next DeleteRecords may come before the next pass, and gets a wait of its own. */
    if (!partition->backup->wanted_start)
        work->purge_ms = 0;

    if (!work->coverage.samples.count)
        sample(work);
    backup_hold_compaction(work);
    backup_make_due(work);
    tiers_go_soon(tiers);
    tiers_arm_pass(tiers);
}

void backups_on_leave(void *owner, struct partition *partition)
{
    struct backup_work *work = partition->backup->work;
    (void)owner;

    reset_work(work);
    list_unlink(&work->in_all);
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
    const struct checkpoint_backup entry = {partition->topic_id, partition->index, work->coverage.covered_ms,
                                            partition->backup->state};
    keep_if_former(work, entry, next);
}

void backups_on_record(struct tiers *tiers, const struct meta_record *record)
{
    struct partition *partition;
    char key[TIER_INDEX_KEY];

    if (record->config.name.size > 0 && !str_is(record->config.key, BACKUP_KEY_JOINED)) {
        text_join(key, sizeof key, record->config.key, "");
        partition = replicas_find_named(tiers->replicas, record->config.name, (int32_t)strtol(key, NULL, 10));
        if (partition)
            backed_up_refresh(partition);
    } else if (str_is(record->config.key, BACKUP_KEY_DEFAULT) ||
               str_is(record->config.key, BACKUP_KEY_SINCE)) {
        for (size_t at = 0; map_next(&tiers->replicas->partitions, &at, &partition);)
            backed_up_refresh(partition);
        checkpoints_hurry(tiers);
    }
}

/* ---- turns ---- */

static bool asks_for_default(const struct tiers *tiers)
{
    return broker_setting_bool(&tiers->view->settings, BACKUP_ENABLE);
}

static bool default_differs(const struct tiers *tiers)
{
    char key[BACKUP_BROKER_KEY];
    backup_broker_key(tiers->runtime->id, key);
    bool is_stored = image_config(tiers->view->image, RESOURCE_BACKUP, STR(""), key) != NULL;
    return tiers->runtime->roles.broker && is_stored != asks_for_default(tiers);
}

/* NULL: the difference is going to pass. */
static const char *default_complaint(const struct tiers *tiers, int64_t now)
{
    if (!broker_setting_given(&tiers->view->settings, BACKUP_ENABLE))
        return "this broker's remote.backup.enable=true is gone, and the backup goes on. Set it again; or "
               "set it to false, which deletes the backup once no broker has it";
    if (!asks_for_default(tiers))
        return NULL;
    if (!tiers->store)
        return "remote.backup.enable=true has no effect, as this broker has no remote store; set "
               "remote.log.storage.system.enable=true and remote.log.storage.url";
    if (now - tiers->backups.default_ms < UNANSWERED_MS)
        return NULL;
    return "this broker's remote.backup.enable=true is not in force yet; it needs a controller, and "
           "cairn.version 7 on all nodes";
}

/* A line that is missing from a file does not ask for the backup to be deleted. */
static void review_default(struct tiers *tiers)
{
    struct backups *self = &tiers->backups;
    int64_t now = env_now(tiers->runtime->env);
    if (!default_differs(tiers)) {
        self->default_ms = 0;
        return;
    }

    bool is_given = broker_setting_given(&tiers->view->settings, BACKUP_ENABLE) != NULL;
    self->must_report_default = is_given && (tiers->store || !asks_for_default(tiers));
    if (!self->default_ms)
        self->default_ms = now + 1;

    const char *complaint = default_complaint(tiers, now);
    if (!complaint || now < self->complain_ms)
        return;
    self->complain_ms = now + COMPLAIN_MS;
    log_event(&tiers->runtime->logger, LOG_WARN, "backup", complaint, "broker=%d", tiers->runtime->id);
}

bool backups_delay_stop(struct tiers *tiers)
{
    struct backups *self = &tiers->backups;
    const struct image *image = tiers->view->image;
    int64_t now = env_now(tiers->runtime->env);
    bool is_unreported = asks_for_default(tiers) && default_differs(tiers);
    bool lacks_claim = image_backup_since_ms(image) && image_tier_claim(image).number < 0;
    if (tiers->is_stopping || !tiers->store || !(is_unreported || lacks_claim))
        return false;

    if (!self->stop_ms) {
        self->stop_ms = now + BEGIN_WAIT_MS;
        tiers_pass_now(tiers);
    }
    if (now >= self->stop_ms)
        log_event(&tiers->runtime->logger, LOG_WARN, "backup",
                  "shutting down before the backup has begun; the remote store lacks this broker's records",
                  "url=%s", tiers->store->url);
    return now < self->stop_ms;
}

bool backups_need_passes(const struct tiers *tiers)
{
    return !list_empty(&tiers->backups.all) || default_differs(tiers) ||
           tiers->backups.survey.unreported.size;
}

void backups_pass(struct tiers *tiers)
{
    review_default(tiers);

    list_each(&tiers->backups.all, link) {
        struct backup_work *work = container_of(link, struct backup_work, in_all);
        if (!work->partition->log)
            continue;

        struct partition_figures figures = partition_figures(work->partition);
        release_old_records(work, &figures);
        release_purge(work);
        if (work->partition->role == PARTITION_LEADER &&
            (has_proposal(work) || (!work->busy && backup_may_have_task(work, &figures))))
            backup_make_due(work);
    }
}

void backups_start_tasks(struct tiers *tiers)
{
    struct backups *self = &tiers->backups;
    while (!list_empty(&self->due) && tiers->slots.count < tiers->slot_limit &&
           shared_rate_wait_ms(&tiers->copy_rate, env_now(tiers->runtime->env)) == 0) {
        struct backup_work *work = container_of(self->due.next, struct backup_work, in_due);
        list_unlink(&work->in_due);

        /* If its loop is late, the next pass makes it due again. */
        bool is_ready = !work->busy && !has_proposal(work) && work->partition->role == PARTITION_LEADER;
        if (is_ready && partition_try_pause(work->partition))
            backup_start_task(work);
    }
}

void backups_suspect_all(struct tiers *tiers)
{
    list_each(&tiers->backups.all, link) {
        struct backup_work *work = container_of(link, struct backup_work, in_all);
        work->sweep_ms = backup_now(work);
        work->has_garbage = true;
    }
}

const char *backup_why_stuck(const struct partition *partition, bool uploads)
{
    const struct backup_work *work = partition->backup->work;
    const struct backup_failure *failure = uploads ? &work->upload_failure : &work->cleanup_failure;
    return failure->why && backup_now(work) - failure->first_ms >= STUCK_MS ? failure->why : NULL;
}

/* ---- reports ---- */

bool backups_have_report(const struct tiers *tiers)
{
    const struct backups *self = &tiers->backups;
    return !list_empty(&self->reporting) || self->must_report_default || self->survey.unreported.size;
}

static void put_state(const struct backup_work *work, struct arena *arena,
                      struct update_tier_request_backup *out)
{
    struct buf text = {0};
    backup_state_print(&work->proposed, &text);

    out->topic_id = work->partition->topic_id;
    out->index = work->partition->index;
    out->leader_epoch = work->leader_epoch;
    out->state = arena_str(arena, (struct str){(char *)text.data, (int32_t)text.size});
    buf_free(&text);
}

bool backups_put_reports(struct tiers *tiers, struct arena *arena, struct update_tier_request *request)
{
    struct backups *self = &tiers->backups;
    struct buf *point = &self->survey.unreported;
    int32_t count = 0;

    if (self->must_report_default && broker_setting_given(&tiers->view->settings, BACKUP_ENABLE))
        request->backup_default = (int8_t)asks_for_default(tiers);
    if (point->size)
        request->restore_point = arena_str(arena, (struct str){(char *)point->data, (int32_t)point->size});
    self->must_report_default = false;
    point->size = 0;

    list_each(&self->reporting, link)
        count += count < REPORTS_MAX;
    wire_array(arena, &request->backups, update_tier_request_backup, count);
    for (request->backups.count = 0; count > 0; count--) {
        struct backup_work *work = container_of(self->reporting.next, struct backup_work, in_reporting);
        list_unlink(&work->in_reporting);
        if (has_proposal(work))
            put_state(work, arena, &request->backups.items[request->backups.count++]);
    }
    return request->backup_default >= 0 || request->restore_point.size > 0 || request->backups.count > 0;
}

/* ---- checkpoints ---- */

int64_t backups_sample(struct tiers *tiers)
{
    int64_t count = 0;
    list_each(&tiers->backups.all, link) {
        sample(container_of(link, struct backup_work, in_all));
        count++;
    }
    return count;
}

static void add_former(struct backup_work *work, struct tier_checkpoint *checkpoint)
{
    const struct backup_state *state = backup_state_of(work);
    int64_t point_ms = work->former.count ? image_restore_point(work->tiers->view->image).cut_ms : 0;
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
void backups_add_entries(struct tiers *tiers, struct tier_checkpoint *state)
{
    int64_t asked_ms = state->stamp.confirmed_ms;
    list_each(&tiers->backups.all, link) {
        struct backup_work *work = container_of(link, struct backup_work, in_all);
        const struct partition *partition = work->partition;
        const struct backup_state *backup = backup_state_of(work);

        /* The offsets of a backup that the local log does not continue say nothing about that log. */
        bool is_sound = work->is_examined && !work->must_restart && !work->draft.restarts &&
                        !(has_proposal(work) && work->proposed.base.taken_ms != backup->base.taken_ms);
        coverage_advance(&work->coverage,
                         (struct coverage_proof){is_sound ? backup_stable_end(backup) : -1, asked_ms});

        add_former(work, state);
        int64_t covered_ms = work->coverage.covered_ms;
        if (covered_ms || partition->role == PARTITION_LEADER)
            vec_push(&state->backups,
                     ((struct checkpoint_backup){partition->topic_id, partition->index,
                                                 covered_ms == asked_ms ? COVERED_UNTIL_STAMP : covered_ms,
                                                 *backup}));
    }
}

void backups_take_over(struct tiers *tiers, const struct tier_checkpoint *last)
{
    for (size_t i = 0; i < last->backups.count; i++) {
        struct checkpoint_backup entry = last->backups.items[i];
        struct partition *partition = replicas_peek(tiers->replicas, entry.topic_id, entry.index);

        /* A lower version means that the backup was switched off and on again since. */
        if (!partition || !partition->backup || partition->backup->state.version < entry.state.version)
            continue;

        entry.covered_ms = checkpoint_covered_ms(last, entry.covered_ms);
        partition->backup->work->coverage.covered_ms = entry.covered_ms;
        keep_if_former(partition->backup->work, entry, &partition->backup->state);
    }
}

/* ---- the whole ---- */

void backups_init(struct tiers *tiers)
{
    list_init(&tiers->backups.all);
    list_init(&tiers->backups.due);
    list_init(&tiers->backups.reporting);
}

void backups_free(struct tiers *tiers)
{
    struct point_survey *survey = &tiers->backups.survey;
    verify(list_empty(&tiers->backups.all));

    checkpoint_set_free(&survey->set);
    image_free(survey->image);
    vec_free(&survey->keys);
    buf_free(&survey->key_problem);
    buf_free(&survey->why);
    buf_free(&survey->unreported);
}

void backups_check(const struct tiers *tiers)
{
    list_each(&tiers->backups.all, link) {
        const struct backup_work *work = container_of(link, struct backup_work, in_all);
        const struct partition *partition = work->partition;
        const struct backup_state *state = backup_state_of(work);

        verify(partition->backup->work == work);
        verify(work->leader_epoch == partition->state.leader_epoch);
        verify(implies(work->busy, !has_proposal(work)));
        verify(work->proposed.version <= state->version + 1);
        verify(implies(work->has_diverged, work->must_restart));
        verify(implies(work->draft.restarts, work->draft.phase != DRAFT_NONE));

        verify(state->start <= backup_end(state));
        verify(implies(backup_has_next(state), state->next.end >= state->base.end));
        verify(implies(tier_segment_count(&state->log) > 0, state->log.first_base <= state->base.end));
        coverage_check(&work->coverage);
    }
}
