/* replicas_jobs.c - the regular work on all partitions: flushes, checkpoints, retention. */
#include "broker/base/metadata/rules.h"
#include "broker/core/replica/aside.h"
#include "broker/core/replica/offset_checkpoints.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/tiered.h"
#include "broker/core/replica/visits.h"
#include "broker/core/replica/wall_clock.h"
#include "storage/records_sync.h"

#include <stdio.h>

void replicas_complain(struct partition *partition, enum err err)
{
    enum { AGAIN_MS = 10000 };
    struct replicas *replicas = partition->replicas;
    int64_t now = env_now(replicas->env);
    if (err_may_pass(err) && !(err == ERR_FULL && partition->dir->full) && partition_defers(partition))
        partition->report.complaint = err;
    if (!err_may_pass(err) || loops_on_data_loop(replicas->loops) || now < replicas->complain_ms ||
        (err == ERR_FULL && partition->dir->full))
        return;
    if (err == ERR_FULL) /* It says so if the disk is. Of a quota that is used up it learns later. */
        log_dir_measure(partition->dir);
    if (err == ERR_FULL && partition->dir->full)
        return;
    replicas->complain_ms = now + AGAIN_MS;
    log_event(replicas->logger, LOG_ERROR, "replica", "cannot write or flush the log of a partition",
              "topic=%s partition=%d error=\"%s\"", partition->topic, partition->index, err_text(err));
}

/* ---- flushing ---- */

struct flush_job {
    struct job job; /* First. */
    struct replicas *replicas;
    struct uuid topic_id;
    int32_t index;
    uint64_t number;
    const struct log_dir *awaited_dir; /* NULL: no acknowledgement waits for this flush. */
    int64_t began_ns;
    struct plog_flush flush;
    struct flush_marker_change marker;
    struct records_sync records;
};

static void flush_work(struct job *job)
{
    struct flush_job *self = (struct flush_job *)(void *)job;
    plog_flush_work(&self->flush);
    if (!self->flush.err && !self->flush.unsynced)
        flush_marker_work(self->flush.disk, &self->marker);
    if (self->flush.err == ERR_FULL)
        records_sync_work(&self->flush, &self->records);
}

static void flush_done(struct job *job)
{
    struct flush_job *done = (struct flush_job *)(void *)job;
    struct partition *partition = replicas_peek(done->replicas, done->topic_id, done->index);
    if (partition && partition->number != done->number)
        partition = NULL;
    enum err err = done->marker.err == ERR_IO || done->records.err == ERR_IO ? ERR_IO : done->flush.err;
    flush_marker_end(partition, &done->marker);
    plog_flush_end(partition ? partition->log : NULL, &done->flush);
    int64_t synced_end = records_sync_end(partition ? partition->log : NULL, &done->records);
    if (partition) {
        partition->flushing = false;
        if (done->flush.has_active && partition->awaits_first_flush)
            partition->awaits_first_flush = false;
        if (done->awaited_dir && !err)
            journals_note_sync(done->awaited_dir, partition_env(partition), partition->loop, done->began_ns);
        replicas_complain(partition, err);
        if (err == ERR_MISSING && partition->log)
            lookout_log(partition);
        if (err == ERR_IO)
            partition_fail_dir(partition, err);
        else
            partition->flush_ms = err ? env_now(done->replicas->env) + REGULAR_MS : 0;
        if (err != ERR_IO && partition->log)
            journaling_advance(partition);
        if (synced_end > partition->flushed_end)
            partition->flushed_end = synced_end;
        partition_touch(partition);
        if (done->replicas->on_flushed)
            done->replicas->on_flushed(done->replicas, partition);
    }
    mem_free(done);
}

void replicas_flush(struct replicas *replicas, struct partition *partition, bool all)
{
    if (partition->flushing || !partition->log || env_now(replicas->env) < partition->flush_ms)
        return;
    if (partition->failed_dir == partition->dir) /* A failed fsync is never tried again. */
        return;
    struct flush_job *job = mem_zalloc(sizeof *job);
    job->job = (struct job){.work = flush_work, .done = flush_done, .lane = partition->dir};
    job->replicas = replicas;
    job->topic_id = partition->topic_id;
    job->index = partition->index;
    job->number = partition->number;
    if (partition->durable && partition->flushed_end < partition->log->end_offset &&
        !journaling_covers(partition)) {
        job->awaited_dir = partition->dir;
        job->began_ns = env_now_ns(partition_env(partition));
    }
    plog_flush_begin(partition->log, &job->flush, all);
    partition->flushing_ms = env_now(replicas->env);
    if (all) {
        partition->flushed_ms = partition->flushing_ms;
        job->marker = flush_marker_begin(partition);
        journaling_note_sync(partition);
    }
    bool may_lack_room = job->flush.err || partition->flush_ms || partition->dir->full;
    if (may_lack_room && partition->durable && partition->flushed_end < partition->log->end_offset)
        records_sync_begin(partition->log, &job->records);
    partition->flushing = true;
    partition_env(partition)->ops->submit(partition_env(partition), &job->job);
}

bool replicas_await_first_flushes(struct replicas *replicas)
{
    const struct partition *partition;
    int64_t now = env_now(replicas->env);
    if (!replicas->first_flushes_until_ms)
        replicas->first_flushes_until_ms = now + replicas->lag_ms;
    if (now >= replicas->first_flushes_until_ms)
        return false;

    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);)
        if (partition->log && partition->awaits_first_flush && !partition->dir->failed)
            return true;
    return false;
}

/* ---- checkpoints ---- */

static int64_t published_value(const struct partition *partition, enum checkpoint which)
{
    struct partition_figures figures = partition_figures(partition);
    switch (which) {
    case CHECKPOINT_RECOVERY: return figures.recovery_point;
    case CHECKPOINT_START: return figures.local_start_offset;
    case CHECKPOINT_CLEANER: return figures.clean_offset;
    default: return figures.safe_watermark;
    }
}

/*
 * -1: there is none. A log that could not be opened is what it was, and so is what the last process knew of
 * it. Without its recovery point the next start would take old damage for a torn end, and cut away all behind
 * it.
 */
static int64_t checkpoint_value(struct partition *partition, enum checkpoint which)
{
    char name[PARTITION_NAME];
    if (!partition->log) {
        snprintf(name, sizeof name, "%s-%d", partition->home, partition->index);
        return log_dir_offset(partition->dir, which, name, -1);
    }
    if (!loops_may_use(partition->replicas->loops, partition->loop))
        return published_value(partition, which);
    if (which == CHECKPOINT_RECOVERY) /* It may have been lowered, and no later checkpoint may undo that. */
        partition_publish(partition);
    switch (which) {
    case CHECKPOINT_RECOVERY: return partition->log->recovery_point;
    case CHECKPOINT_START: return partition->log->start_offset;
    case CHECKPOINT_CLEANER: return partition->log->clean_offset;
    default: return partition_safe_watermark(partition);
    }
}

int64_t partition_checkpoint_value(struct partition *partition, enum checkpoint which)
{
    int64_t value = checkpoint_limit_value(partition, which, checkpoint_value(partition, which));
    if (which == CHECKPOINT_RECOVERY && value >= 0 && value > partition->noted_point)
        partition->noted_point = value;
    return value;
}

static void take_entries(const struct replicas *replicas, const struct log_dir *dir, enum checkpoint which,
                         checkpoint_entries *entries)
{
    struct partition *partition;
    entries->count = 0;
    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);)
        if (partition->dir == dir)
            partition_add_checkpoint_entries(partition, which, partition->home,
                                             partition_other_home(partition), entries);
}

bool partition_is_noted_beyond(const struct partition *partition, int64_t offset)
{
    char name[PARTITION_NAME];
    snprintf(name, sizeof name, "%s-%d", partition->home, partition->index);
    return partition->noted_point > offset ||
           log_dir_offset(partition->dir, CHECKPOINT_RECOVERY, name, 0) > offset;
}

void replicas_note_failure(struct replicas *replicas, struct log_dir *dir, enum err err)
{
    if (err == ERR_IO)
        replicas_dir_failed(replicas, dir, err);
    else if (err)
        log_event(replicas->logger, LOG_WARN, "replica", "cannot write a checkpoint file",
                  "dir=%s error=\"%s\"", dir->path, err_text(err));
}

enum err replicas_checkpoint_dir(const struct replicas *replicas, struct log_dir *dir)
{
    enum err worst = OK;
    checkpoint_entries entries = {0};
    for (int which = 0; which < CHECKPOINT_COUNT && worst != ERR_IO; which++) {
        take_entries(replicas, dir, (enum checkpoint)which, &entries);
        worst =
            err_worse(worst, log_dir_checkpoint(dir, (enum checkpoint)which, entries.items, entries.count));
    }
    vec_free(&entries);
    return worst;
}

enum err replicas_checkpoint(struct replicas *replicas)
{
    enum err first = OK;
    for (size_t i = 0; i < replicas->dirs.count; i++) {
        struct log_dir *dir = replicas->dirs.items[i];
        enum err err = dir->failed ? OK : replicas_checkpoint_dir(replicas, dir);
        dir->points_unsaved = err != OK;
        replicas_note_failure(replicas, dir, err);
        if (err != ERR_IO && !first)
            first = err;
    }
    replicas->checkpoint_due |= first != OK;
    return first;
}

void replicas_note_gone(struct replicas *replicas, const char *name)
{
    map_put_str(&replicas->gone, str_of(name), (void *)(uintptr_t)(replicas->checkpoint_waits.rounds + 1));
    replicas->checkpoint_due = true;
}

void replicas_forget_saved_names(struct replicas *replicas)
{
    uint64_t saved = UINT64_MAX;
    for (size_t i = 0; i < replicas->dirs.count; i++)
        if (!replicas->dirs.items[i]->failed && replicas->dirs.items[i]->saved_round < saved)
            saved = replicas->dirs.items[i]->saved_round;

    struct map left = {0};
    struct str name;
    void *round;
    for (size_t at = 0; map_next_key(&replicas->gone, &at, &name, &round);)
        if ((uintptr_t)round > saved)
            map_put_str(&left, name, round);

    map_free(&replicas->gone);
    replicas->gone = left;
}

bool replicas_name_is_free(struct replicas *replicas, struct log_dir *dir, const char *name)
{
    for (enum checkpoint which = 0; which < CHECKPOINT_COUNT; which++)
        if (log_dir_offset(dir, which, name, -1) >= 0) /* The last process had one. */
            replicas_note_gone(replicas, name);
    log_dir_forget(dir, name);
    return (uintptr_t)map_get_str(&replicas->gone, str_of(name)) <= dir->saved_round;
}

enum err replicas_forget_name(struct replicas *replicas, struct log_dir *dir, const char *name)
{
    if (replicas_name_is_free(replicas, dir, name))
        return dir->failed ? ERR_IO : OK;
    enum err err = replicas_checkpoint(replicas);
    if (!err)
        map_free(&replicas->gone);
    return dir->failed ? ERR_IO : dir->points_unsaved ? err : OK;
}

/* ---- the clock ---- */

/* What needs a pause is rare, and waits for the next pass if the owner is late. */
static void visit(struct partition *partition, struct regular_pass *pass, int64_t now)
{
    struct replicas *replicas = partition->replicas;
    partition_place(partition);
    if (partition->waiting && loops_try_pause(replicas->loops, ALL_LOOPS))
        partition_reopen(partition);
    replicas->offline_changed |= partition->damaged && partition_damage_is_news(partition);
    if (!partition->log)
        return;

    if (!list_empty(&partition->start_waits) && partition_try_pause(partition))
        partition_touch(partition); /* A broker that is gone is not waited for. */
    if (partition->retention_wait.question_ms)
        replicas->on_question(replicas, partition);
    if (partition->loop == CONTROL_LOOP)
        partition_visit(partition, pass, now);
}

static void collect_from_loops(struct replicas *replicas)
{
    for (int number = 1; replicas->loops && number <= replicas->loops->started; number++) {
        struct loop *loop = replicas->loops->at[number];
        replicas->pass.producers += __atomic_load_n(&loop->producers, __ATOMIC_RELAXED);
        replicas->checkpoint_due |= __atomic_exchange_n(&loop->checkpoint_due, false, __ATOMIC_ACQUIRE);
    }
}

/* false: the pass is complete. If the map is compacted between two slices, some wait for the next pass. */
static bool visit_slice(struct replicas *replicas, int64_t now)
{
    struct partition *partition;
    struct slice slice = {0};
    while (slice_take(&slice, replicas))
        for (int i = 0; i < VISITS_PER_STEP; i++) {
            if (!map_next(&replicas->partitions, &replicas->pass.at, &partition))
                return false;
            visit(partition, &replicas->pass, now);
        }
    return true;
}

static bool is_checkpoint_due(const struct replicas *replicas, int64_t now)
{
    int64_t interval_ms =
        span_of(config_int(replicas->settings->config, "replica.high.watermark.checkpoint.interval.ms"));
    return replicas->checkpoint_due && now - replicas->checkpoint_ms >= interval_ms;
}

/* false: some partitions are left for the next iteration. */
static bool continue_pass(struct replicas *replicas, int64_t due_ms, int64_t now)
{
    struct regular_pass *pass = &replicas->pass;
    if (pass->at == 0) {
        *pass = (struct regular_pass){.start_ms = now};
        lookout_dirs(replicas);
    }
    pass_note_time(pass, replicas, now - due_ms);
    if (visit_slice(replicas, now))
        return false;
    pass->at = 0;
    collect_from_loops(replicas);
    expiry_measure(replicas, pass->producers, now);
    aside_review(replicas);
    journals_review(replicas);
    journals_trim(replicas, CONTROL_LOOP);
    replicas_remove_garbage(replicas, now);
    if (is_checkpoint_due(replicas, now)) {
        replicas->checkpoint_due = false;
        replicas->checkpoint_ms = now;
        offset_checkpoints_begin(replicas);
    }
    return true;
}

static void each_second(struct timer *timer)
{
    struct replicas *replicas = container_of(timer, struct replicas, regular);
    const struct regular_pass *pass = &replicas->pass;
    int64_t now = env_now(replicas->env);
    bool is_complete = continue_pass(replicas, timer->at_ms, now);
    int64_t next_ms = pass->start_ms + REGULAR_MS;
    timer_set(replicas->timers, timer, !is_complete ? now + 1 : next_ms > now ? next_ms : now + REGULAR_MS);
}

bool replicas_are_informed(const struct replicas *replicas)
{
    if (loops_on_data_loop(replicas->loops))
        return replicas->settled &&
               env_now(replicas->env) <
                   __atomic_load_n(&replicas->loops->informed_until_ms, __ATOMIC_RELAXED);
    return !replicas->is_informed || (replicas->settled && replicas->is_informed(replicas));
}

static int64_t retention_wall(const struct partition *partition)
{
    int64_t retention_ms = partition->log->config.retention_ms;
    if (!partition->dir->full)
        return wall_clock_for_topic(partition, retention_ms);

    int64_t wall_ms = wall_clock_if_full(partition->replicas, partition->log);
    return wall_ms - wall_clock_deleted_ms(partition, wall_ms, retention_ms);
}

/* A full disk is relieved by the settings that are known: it may be the reason why there is no controller. */
void partition_retain(struct partition *partition)
{
    if (!replicas_are_informed(partition->replicas) && !partition->dir->full)
        return;
    int64_t wall = retention_wall(partition);
    int64_t watermark = partition->isr.high_watermark,
            lag_ms = replicas_wall(partition->replicas) - env_wall(partition->replicas->env);
    partition->log->file_clock_lag_ms = lag_ms > 0 ? lag_ms : 0;
    partition->log->expired_ahead =
        wall_clock_expired_ahead(partition->replicas, partition->log->config.retention_ms);
    int64_t warm = partition_warm_ages(partition, wall);
    int64_t limit = tiered_retention_limit(partition);
    limit = limit < watermark ? limit : watermark;
    limit = warm < limit ? warm : limit;
    limit = plog_expired_end(partition->log, wall, limit);
    if (tiered_retention_limit(partition) == INT64_MAX) /* No store has these records for the readers. */
        limit = retention_wait_permit(partition, limit);
    if (partition->tier)
        limit = tiered_permit_cut(partition, limit);
    if (plog_retain(partition->log, wall, limit))
        partition_touch(partition);
    lookout_oldest(partition);
}

static void apply_retention(struct timer *timer)
{
    struct replicas *replicas = container_of(timer, struct replicas, retention);
    int64_t forget = cluster_setting_int(replicas->settings, "producer.id.expiration.ms");
    struct partition *partition;
    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);)
        if (partition->log && partition->loop == CONTROL_LOOP)
            partition_expire(partition, forget);
    timer_set(replicas->timers, timer, retention_next_ms(replicas));
}

void replicas_start_jobs(struct replicas *replicas)
{
    int64_t now = env_now(replicas->env);
    compaction_start(replicas);
    scrubbing_start(replicas);
    replicas->regular.fire = each_second;
    replicas->retention.fire = apply_retention;
    timer_set(replicas->timers, &replicas->regular, now + REGULAR_MS);
    timer_set(replicas->timers, &replicas->retention,
              now + span_of(config_int(replicas->settings->config, "log.retention.check.interval.ms")));
}

void replicas_stop_jobs(struct replicas *replicas)
{
    timer_cancel(replicas->timers, &replicas->regular);
    timer_cancel(replicas->timers, &replicas->retention);
    compaction_stop(replicas);
    scrubbing_stop(replicas);
    for (size_t i = 0; i < replicas->garbage.count; i++)
        mem_free(replicas->garbage.items[i].path);
    vec_free(&replicas->garbage);
    vec_free(&replicas->freed);
}
