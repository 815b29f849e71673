/* visits.c - see visits.h. */
#include "broker/core/replica/visits.h"

#include "broker/base/metadata/rules.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/tiered.h"
#include "broker/core/replica/wall_clock.h"
#include "storage/plog_changes.h"
#include "storage/plog_rolling.h"

enum { IDLE_TURNS = 64 };

/* ---- one partition ---- */

static bool must_leave(const struct partition *partition, const struct follower *follower, int64_t now)
{
    bool lags = follower->end_offset < partition->log->end_offset &&
                now - follower->caught_up_ms > partition->replicas->lag_ms;
    return lags || partition_drops_disk(partition, follower->disk_speed);
}

static void look_for_laggards(struct replicas *replicas, struct partition *partition, int64_t now)
{
    struct isr *isr = &partition->isr;
    if (partition->role != PARTITION_LEADER || partition->isr_queued || isr->proposing ||
        now < partition->retry_ms)
        return;
    if (isr_size(isr) <= isr->count) /* The controller may have refused somebody who was too early. */
        partition_look_for_joiners(partition);
    for (int32_t i = 0; i < isr->count && !partition->isr_queued; i++)
        if ((isr->followers[i].member || isr->followers[i].proposed) &&
            must_leave(partition, &isr->followers[i], now)) {
            if (partition_defers(partition)) {
                partition->report.lags = true;
                return;
            }
            partition->isr_queued = true;
            list_push(&replicas->isr_queue, &partition->pending_isr);
        }
    if (isr_size(isr) <= isr->count) /* The controller may have refused somebody whom it would take now. */
        partition_touch(partition);
}

/*
 * The controller fences a broker of which it has not heard for a session. When this one has had no answer for
 * so long, others lead by now, unless there is no controller at all: then what can be committed still is.
 * Clients that wait for the rest are told to look around, or they would wait for as long as they have
 * patience.
 */
static void look_for_stuck(struct partition *partition, bool cut_off)
{
    bool moves = partition->isr.high_watermark != partition->noted_watermark ||
                 partition->isr.high_watermark == partition->log->end_offset;
    partition->noted_watermark = partition->isr.high_watermark;
    partition->stuck = cut_off && !moves && partition->role == PARTITION_LEADER;
    if (!partition->stuck)
        return;
    for (struct list *link = partition->waits.next; link != &partition->waits;) {
        struct commit_wait *wait = (struct commit_wait *)(void *)link;
        link = link->next;
        if (!wait->elsewhere)
            continue;
        list_unlink(&wait->link);
        wait->done(wait, KE_NOT_LEADER_OR_FOLLOWER);
        link = partition->waits.next; /* Whoever was told may have changed the list. */
    }
}

/* Otherwise those who write would see that it takes them too long, and nobody why. */
static void look_for_slow_disk(struct partition *partition, int64_t now)
{
    enum { SLOW_MS = 5000, AGAIN_MS = 60000 };
    struct replicas *replicas = partition->replicas;
    int64_t began_ms = partition_sync_began_ms(partition);
    bool in_vain = partition_waits_in_vain(partition);
    bool is_slow = began_ms != INT64_MAX && now - began_ms >= SLOW_MS;
    if (!in_vain && !is_slow)
        return;
    if (partition_defers(partition)) {
        partition->report.flush_stalls = true;
        return;
    }

    replicas->offline_changed |= in_vain;
    if (!is_slow || now < replicas->slow_ms)
        return;
    replicas->slow_ms = now + AGAIN_MS;
    log_event(replicas->logger, LOG_WARN, "replica",
              "a log flush is stalled, and records are waiting for it; check the disk",
              "dir=%s topic=%s partition=%d ms=%lld", partition->dir->path, partition->topic,
              partition->index, (long long)(now - began_ms));
}

/*
 * A new log that is empty, or whose records are in the journal, has nothing to lose. Syncing thousands of
 * them would hold up every other flush.
 */
static bool has_files_to_sync(const struct partition *partition)
{
    const struct plog *log = partition->log;
    bool is_new = partition->created && log->cuts == 0 && plog_active(log)->base == 0;
    bool is_safe = is_new && (log->end_offset == 0 || journaling_covers(partition));
    return (log->dirty.count && !is_safe) || log->behind;
}

/* What a tiered partition may delete depends on the control loop's state, so that applies its retention. */
static bool applies_retention(const struct partition *partition)
{
    return !partition->tier || partition->loop == CONTROL_LOOP;
}

static void take_garbage(struct replicas *replicas, struct partition *partition)
{
    struct plog *log = partition->log;
    plog_collect_changes(log);
    int64_t delay = log->garbage.count ? partition_delete_delay_ms(partition) : 0;
    for (size_t i = 0; i < log->garbage.count; i++) {
        /* What compaction has given up nobody ever read, and the disk may be full. */
        bool unused = text_ends_with(log->garbage.items[i], ".cleaned.deleted");
        replicas_remove_later(replicas, log->garbage.items[i], unused ? 0 : delay);
        mem_free(log->garbage.items[i]);
    }
    log->garbage.count = 0;
}

void partition_visit(struct partition *partition, struct regular_pass *pass, int64_t now)
{
    struct replicas *replicas = partition->replicas;
    int64_t second = pass->start_ms / REGULAR_MS;
    partition->isr.disk_speed = journaling_disk_speed(partition);
    if (!pass->slept) {
        look_for_slow_disk(partition, now);
        look_for_laggards(replicas, partition, now);
    }
    look_for_stuck(partition, pass->cut_off);
    lookout_if_written(partition, second);
    take_garbage(replicas, partition);
    journaling_erase_before(partition, partition->log->start_offset);
    journaling_erase_before(partition, partition->log->clean_offset);
    bool late = partition->log->recovery_point < partition->log->end_offset &&
                now - partition->flushed_ms >= partition->flush_after_ms;
    late |= plog_roll_needs_flush(partition->log);
    late |= partition->log->unflushed_cut != INT64_MAX; /* It holds the checkpoint's high watermark back. */
    if (late || has_files_to_sync(partition) || flush_marker_is_due(partition))
        replicas_flush(replicas, partition, partition->durable || late);
    else if (partition->durable && partition->flushed_end < partition->log->end_offset)
        partition_touch(partition);
    pass->producers += partition->log->producers.by_id.count;
    if ((partition->log->is_roll_due || retention_wait_resumes(partition)) && applies_retention(partition)) {
        partition->log->is_roll_due = false;
        partition_retain(partition);
    }
    compaction_roll_if_overdue(partition, now);
    if (((uint64_t)second + partition->number) % IDLE_TURNS == 0) {
        plog_close_idle(partition->log);
        expiry_hurry(partition, now);
    }
}

void partition_review_lag(struct partition *partition)
{
    look_for_laggards(partition->replicas, partition, env_now(partition->replicas->env));
}

void partition_review_flush(struct partition *partition)
{
    look_for_slow_disk(partition, env_now(partition->replicas->env));
}

void partition_expire(struct partition *partition, int64_t producer_expiration_ms)
{
    const struct replicas *replicas = partition->replicas;

    /* Only current metadata shows the gaps in time, during which no producer ages. */
    if (replicas_are_informed(replicas))
        producers_expire(&partition->log->producers,
                         wall_clock_for_retention(replicas, producer_expiration_ms) - producer_expiration_ms,
                         env_now(replicas->env) - producer_expiration_ms);
    if (applies_retention(partition))
        partition_retain(partition);
}

/* ---- the timers ---- */

void pass_note_time(struct regular_pass *pass, const struct replicas *replicas, int64_t late_ms)
{
    int64_t session_ms = config_int(replicas->settings->config, "broker.session.timeout.ms");

    /* A loop that stood still judges nobody until the next pass: it has not read what arrived meanwhile. */
    pass->slept |= late_ms > REGULAR_MS;
    pass->cut_off = !pass->slept && env_now(replicas->env) - replicas->answered_ms > session_ms;
}

int64_t retention_next_ms(const struct replicas *replicas)
{
    enum { UNINFORMED_MS = 10 * REGULAR_MS };
    int64_t ms = span_of(config_int(replicas->settings->config, "log.retention.check.interval.ms"));
    return env_now(replicas->env) +
           (replicas_are_informed(replicas) || ms < UNINFORMED_MS ? ms : UNINFORMED_MS);
}

/* The list is rotated, so that partitions can come and go between two slices. */
static void visit_next(struct visits *visits, int64_t now)
{
    struct list *partitions = &visits->loop->partitions;
    visits->left--;
    if (list_empty(partitions))
        return;

    struct partition *partition = container_of(partitions->next, struct partition, owned);
    list_unlink(&partition->owned);
    list_push(partitions, &partition->owned);
    if (partition->log && !partition_dir_failed(partition))
        partition_visit(partition, &visits->pass, now);
    if (partition->mirror.copy)
        visits->replicas->on_copy_visited(visits->replicas, partition);
}

static void on_regular(struct timer *timer)
{
    struct visits *visits = container_of(timer, struct visits, regular);
    int64_t now = env_now(visits->loop->env);
    if (!visits->left) {
        visits->pass = (struct regular_pass){.start_ms = now};
        list_each(&visits->loop->partitions, link)
            visits->left++;
    }

    pass_note_time(&visits->pass, visits->replicas, now - timer->at_ms);
    for (struct slice slice = {0}; visits->left && slice_take(&slice, visits->replicas);)
        for (int i = 0; i < VISITS_PER_STEP && visits->left; i++)
            visit_next(visits, now);
    if (visits->left) {
        timer_set(visits->timers, timer, now + 1);
        return;
    }

    int64_t next_ms = visits->pass.start_ms + REGULAR_MS;
    journals_trim(visits->replicas, visits->loop->number);
    __atomic_store_n(&visits->loop->producers, visits->pass.producers, __ATOMIC_RELAXED);
    timer_set(visits->timers, timer, next_ms > now ? next_ms : now + REGULAR_MS);
}

static void on_retention(struct timer *timer)
{
    struct visits *visits = container_of(timer, struct visits, retention);
    int64_t expiration_ms = cluster_setting_int(visits->replicas->settings, "producer.id.expiration.ms");
    list_each(&visits->loop->partitions, link) {
        struct partition *partition = container_of(link, struct partition, owned);
        if (partition->log && !partition_dir_failed(partition))
            partition_expire(partition, expiration_ms);
    }
    timer_set(visits->timers, timer, retention_next_ms(visits->replicas));
}

static void on_compaction(struct timer *timer)
{
    struct visits *visits = container_of(timer, struct visits, compaction);
    timer_set(visits->timers, timer, compaction_look_on_loop(visits->replicas, visits->loop));
}

void visits_start(struct visits *visits, struct replicas *replicas, struct loop *loop, struct timers *timers)
{
    *visits = (struct visits){.replicas = replicas,
                              .loop = loop,
                              .timers = timers,
                              .regular.fire = on_regular,
                              .retention.fire = on_retention,
                              .compaction.fire = on_compaction};
    timer_set(timers, &visits->regular, env_now(loop->env) + REGULAR_MS);
    timer_set(timers, &visits->retention, replicas->retention.at_ms);
    visits_configure(visits);
}

void visits_configure(struct visits *visits)
{
    if (config_bool(visits->replicas->settings->config, "log.cleaner.enable"))
        timer_set(visits->timers, &visits->compaction, env_now(visits->loop->env));
}

void visits_stop(struct visits *visits)
{
    timer_cancel(visits->timers, &visits->regular);
    timer_cancel(visits->timers, &visits->retention);
    timer_cancel(visits->timers, &visits->compaction);
}
