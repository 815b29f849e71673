/*
 * compaction.c - which log is compacted next, and how fast.
 *
 * Every log.cleaner.backoff.ms the dirtiest log that needs it is taken up, log.cleaner.threads of them at a
 * time. The work goes on in pieces on helper threads; between two of them the log may change, and the pause
 * after each keeps all together below log.cleaner.io.max.bytes.per.second.
 */
#include "broker/core/replica/backed_up.h"
#include "broker/core/replica/mirrored.h"
#include "broker/core/replica/ownership.h"
#include "broker/core/replica/replicas.h"
#include "broker/core/replica/visits.h"
#include "broker/core/replica/wall_clock.h"
#include "storage/cleaner.h"
#include "storage/plog_rolling.h"

#include <stdlib.h>

enum { AFTER_FULL_MS = 60000, AFTER_DAMAGE_MS = 3600000, BACKOFF_MIN_MS = 10, MAP_BYTES_MIN = 1024 * 1024 };

struct compaction {
    struct job job;              /* First. */
    struct list link;            /* In replicas->compactions. */
    struct timer timer;          /* The pause. */
    struct replicas *replicas;   /* NULL: the node has ended. */
    struct partition *partition; /* NULL: it is closed, and so is its log. */
    struct cleaner *cleaner;
    int64_t begun_ms, piece_ms;
};

static double setting_double(const struct replicas *replicas, const char *name)
{
    return strtod(broker_setting(replicas->settings, name), NULL);
}

static int64_t thread_count(const struct replicas *replicas)
{
    return broker_setting_int(replicas->settings, "log.cleaner.threads");
}

static void on_failure(struct partition *partition, enum err err)
{
    struct replicas *replicas = partition->replicas;
    if (err == ERR_IO) {
        replicas_dir_failed(replicas, partition->dir, err);
    } else if (err_may_pass(err)) {
        partition->compact_ms = env_now(replicas->env) + AFTER_FULL_MS;
        log_event(replicas->logger, LOG_WARN, "compaction", "log compaction failed; retrying in a minute",
                  "topic=%s partition=%d error=\"%s\"", partition->topic, partition->index, err_text(err));
    } else if (err != ERR_CLOSED) { /* It was cut, lost a replica, or is not compacted any more. */
        partition->compact_ms = env_now(replicas->env) + AFTER_DAMAGE_MS; /* Retention may take it away. */
        if ((err == ERR_CORRUPT || err == ERR_MISSING) && partition->log)
            partition_suspect(partition, 0, partition->log->end_offset);
        log_event(replicas->logger, LOG_ERROR, "compaction",
                  "log compaction failed; the partition is uncleanable and its log will keep growing",
                  "topic=%s partition=%d error=\"%s\"", partition->topic, partition->index, err_text(err));
    }
}

/* ---- one log ---- */

static void tell(const struct compaction *compaction)
{
    const struct partition *partition = compaction->partition;
    const struct cleaner *cleaner = compaction->cleaner;
    log_event(compaction->replicas->logger, LOG_INFO, "compaction", "log cleaner compacted a partition",
              "topic=%s partition=%d from=%lld to=%lld bytes_before=%lld bytes_after=%lld ms=%lld "
              "tombstones=\"%s\"",
              partition->topic, partition->index, (long long)cleaner->need.from,
              (long long)cleaner->filter.keys_end, (long long)cleaner->size_before,
              (long long)cleaner->size_after,
              (long long)(env_now(compaction->replicas->env) - compaction->begun_ms),
              cleaner->filter.awaited ? "kept for a replica or the table" : "by age");
}

static void finish(struct compaction *compaction)
{
    struct replicas *replicas = compaction->replicas;
    struct partition *partition = compaction->partition;
    enum err err = compaction->cleaner->err;
    if (partition) {
        partition->compaction = NULL;
        partition->mirror.ranges_removed |= !err && compaction->cleaner->filter.only.count;
        if (err)
            on_failure(partition, err);
        else
            tell(compaction);
        partition_touch(partition);
    }
    cleaner_free(compaction->cleaner, partition && !partition->dir->failed ? partition->log : NULL);
    if (replicas) {
        list_unlink(&compaction->link);
        if (config_bool(replicas->settings->config, "log.cleaner.enable"))
            timer_set(replicas->timers, &replicas->compaction,
                      env_now(replicas->env)); /* There may be more to do. */
    }
    mem_free(compaction);
}

static bool lacks_replica(const struct partition *partition)
{
    return partition->state.isr.count < partition->state.replicas.count;
}

static void go_on(struct compaction *compaction)
{
    struct partition *partition = compaction->partition;
    if (partition_defer_timer(partition, &compaction->timer))
        return;

    /* A replica that begins now may copy a value before this round removes it with its tombstone. */
    struct cleaner *cleaner = compaction->cleaner;
    if (partition && !cleaner->err && !cleaner->filter.awaited && lacks_replica(partition))
        cleaner->err = ERR_CLOSED;

    if (!partition || !cleaner_next(compaction->cleaner, partition->log)) {
        finish(compaction);
        return;
    }
    partition_publish(partition);
    compaction->cleaner->err = log_dir_lend_room(partition->dir, cleaner_needs(compaction->cleaner));
    if (compaction->cleaner->err) {
        finish(compaction);
        return;
    }
    struct env *env = compaction->replicas->env;
    compaction->piece_ms = env_now(env);
    env->ops->submit(env, &compaction->job);
}

/* The rate may change meanwhile. */
static void after_pause(struct timer *timer)
{
    enum { LOOK_MS = 1000 };
    struct compaction *compaction = container_of(timer, struct compaction, timer);
    struct replicas *replicas = compaction->replicas;
    int64_t now = env_now(replicas->env);
    double rate =
        setting_double(replicas, "log.cleaner.io.max.bytes.per.second") / (double)thread_count(replicas);
    double left_ms = (double)compaction->cleaner->moved * 1000 / rate - (double)(now - compaction->piece_ms);
    if (compaction->partition && left_ms >= 1)
        timer_set(replicas->timers, timer, now + (left_ms < LOOK_MS ? (int64_t)left_ms : LOOK_MS));
    else
        go_on(compaction);
}

static void work(struct job *job)
{
    cleaner_work(((struct compaction *)(void *)job)->cleaner);
}

static void done(struct job *job)
{
    struct compaction *compaction = (struct compaction *)(void *)job;
    if (compaction->replicas)
        after_pause(&compaction->timer);
    else
        finish(compaction);
}

static void begin(struct replicas *replicas, struct partition *partition, const struct clean_need *need,
                  const offset_ranges *only)
{
    int64_t threads = thread_count(replicas);
    int64_t map_bytes = broker_setting_int(replicas->settings, "log.cleaner.dedupe.buffer.size") / threads;
    int64_t wall_ms = replicas_wall(replicas), lead_ms = replicas_stamp(replicas) - wall_ms;
    int64_t aged_ms = wall_clock_for_topic(partition, partition->log->config.delete_retention_ms);
    int64_t gaps_ms = wall_ms > aged_ms ? wall_ms - aged_ms : 0;
    struct clean_how how = {
        .wall_ms = wall_ms - gaps_ms,
        .horizon_lead_ms = (lead_ms > 0 ? lead_ms : 0) + gaps_ms,
        .only = only,
        .wall_doubted = lead_ms > CLOCK_IGNORED_MS,
        .awaited = lacks_replica(partition) || retention_wait_keeps_tombstones(partition, need->to),
        .map_bytes = (size_t)(map_bytes < MAP_BYTES_MIN ? MAP_BYTES_MIN
                              : map_bytes < INT32_MAX   ? map_bytes
                                                        : INT32_MAX),
        .map_load = setting_double(replicas, "log.cleaner.io.buffer.load.factor"),
        .write_bytes =
            (size_t)(broker_setting_int(replicas->settings, "log.cleaner.io.buffer.size") / threads)};
    replicas->env->ops->random(replicas->env, how.secret, sizeof how.secret);
    struct cleaner *cleaner;
    enum err err = cleaner_begin(partition->log, need, &how, &cleaner);
    if (err) {
        on_failure(partition, err);
        return;
    }
    struct compaction *compaction = mem_zalloc(sizeof *compaction);
    compaction->job = (struct job){.work = work, .done = done};
    compaction->timer.fire = after_pause;
    compaction->replicas = replicas;
    compaction->partition = partition;
    compaction->cleaner = cleaner;
    compaction->begun_ms = env_now(replicas->env);
    list_push(&replicas->compactions, &compaction->link);
    partition->compaction = compaction;
    go_on(compaction);
}

bool compaction_remove(struct partition *partition, const offset_ranges *ranges)
{
    struct plog *log = partition->log;
    int64_t end = vec_last(ranges).to;
    verify(end > log->start_offset && end <= log->end_offset);
    if (partition->compaction || partition->move || partition->compact_ms > env_now(partition->replicas->env))
        return false;

    enum err err = plog_active(log)->base < end ? plog_roll(log) : OK;
    partition_touch(partition);
    if (err) {
        on_failure(partition, err);
        return false;
    }

    struct clean_need need = {.from = log->start_offset,
                              .to = log->segments.items[plog_segment_at(log, end - 1) + 1]->base};
    if (need.to > partition_stable_offset(partition))
        return false;
    partition->mirror.ranges_removed = false;
    begin(partition->replicas, partition, &need, ranges);
    return true;
}

/* ---- all of them ---- */

/* One that moves is copied: what compaction takes away would be there again, and seem compacted. */
static bool is_candidate(const struct partition *partition, int64_t now)
{
    return partition->log && partition->log->config.compact && !partition->compaction && !partition->move &&
           !partition->is_deleted && !partition->other_home && partition->compact_ms <= now;
}

static enum err find_need(const struct partition *partition, int64_t wall_ms, struct clean_need *need)
{
    int64_t lag_ms = partition->log->config.min_compaction_lag_ms;
    if (lag_ms > 0)
        wall_ms = wall_clock_for_topic(partition, lag_ms);

    struct log_moment moment = partition_cleanable(partition, wall_ms);
    int64_t limit = backed_up_cleanable(partition, moment.stable_offset);
    enum err err = cleaner_look(partition->log, limit, moment.wall_ms, need);
    if (err || !need->due)
        return err;

    limit = retention_wait_cleanable(partition);
    return limit < need->to ? cleaner_look(partition->log, limit, moment.wall_ms, need) : OK;
}

/*
 * Only complete segments are compacted, and no later append may come to complete this one. While records with
 * old timestamps or none are arriving, it is closed no more often than the lag asks for.
 */
void compaction_roll_if_overdue(struct partition *partition, int64_t now_ms)
{
    struct plog *log = partition->log;
    const struct segment *active = plog_active(log);
    int64_t lag_ms = log->config.max_compaction_lag_ms;
    if (!is_candidate(partition, now_ms) || lag_ms >= FOR_EVER_MS || active->size == 0 ||
        partition->dir->full)
        return;

    bool is_overdue = active->first_timestamp < replicas_wall(partition->replicas) - lag_ms;
    bool is_filling =
        active->begun_ms && now_ms - active->begun_ms < lag_ms && now_ms - log->last_append_ms < REGULAR_MS;
    if (is_overdue && !is_filling && !plog_is_truncating(log) && plog_prepare_roll(log) &&
        plog_roll(log) == OK)
        partition_touch(partition);
}

static int64_t next_look_ms(const struct replicas *replicas)
{
    int64_t backoff_ms = span_of(broker_setting_int(replicas->settings, "log.cleaner.backoff.ms"));
    return env_now(replicas->env) + (backoff_ms > BACKOFF_MIN_MS ? backoff_ms : BACKOFF_MIN_MS);
}

int64_t compaction_look_on_loop(struct replicas *replicas, struct loop *loop)
{
    int64_t now = env_now(replicas->env), wall = replicas_wall(replicas);
    list_each(&loop->partitions, link) {
        struct partition *partition = container_of(link, struct partition, owned);
        struct clean_need need;
        if (!is_candidate(partition, now) || partition_dir_failed(partition) ||
            partition_dirt_is_cold(partition))
            continue;

        /* The control loop looks again, and deals with an error. */
        enum err err = find_need(partition, wall, &need);
        if ((err || need.due) && partition_defers(partition))
            partition->report.may_compact = true;
    }
    return next_look_ms(replicas);
}

void compaction_consider(struct partition *partition)
{
    struct replicas *replicas = partition->replicas;
    partition->may_compact = true;
    timer_set(replicas->timers, &replicas->compaction, env_now(replicas->env));
}

static struct partition *find_dirtiest(struct replicas *replicas, struct clean_need *most)
{
    struct partition *partition, *dirtiest = NULL;
    int64_t now = env_now(replicas->env), wall = replicas_wall(replicas);
    for (size_t at = 0; map_next(&replicas->partitions, &at, &partition);) {
        struct clean_need need;
        if (!is_candidate(partition, now) || (partition->loop != CONTROL_LOOP && !partition->may_compact))
            continue;
        if (partition_defer_timer(partition, &replicas->compaction_retry) ||
            partition_dirt_is_cold(partition))
            continue;
        enum err err = find_need(partition, wall, &need);
        partition->may_compact = !err && need.due;
        if (err)
            on_failure(partition, err);
        else if (need.due && (!dirtiest || need.dirty > most->dirty)) {
            dirtiest = partition;
            *most = need;
        }
    }
    return dirtiest;
}

static void look_around(struct timer *timer)
{
    struct replicas *replicas = container_of(timer, struct replicas, compaction);
    int64_t running = 0, threads = thread_count(replicas);
    struct clean_need need;
    struct partition *partition = NULL;
    list_each(&replicas->compactions, link)
        running++;
    while (running < threads && replicas_are_informed(replicas) &&
           (partition = find_dirtiest(replicas, &need))) {
        retention_wait_on_compaction(partition, need.to);
        begin(replicas, partition, &need, NULL);
        running++;
    }
    /* Whoever finishes sets it to now. */
    timer_set(replicas->timers, timer, next_look_ms(replicas));
}

static void look_again(struct timer *timer)
{
    look_around(&container_of(timer, struct replicas, compaction_retry)->compaction);
}

void compaction_start(struct replicas *replicas)
{
    list_init(&replicas->compactions);
    replicas->compaction.fire = look_around;
    replicas->compaction_retry.fire = look_again;
    if (config_bool(replicas->settings->config, "log.cleaner.enable"))
        timer_set(replicas->timers, &replicas->compaction, env_now(replicas->env));
}

void compaction_stop(struct replicas *replicas)
{
    list_each_safe(&replicas->compactions, link) {
        struct compaction *compaction = container_of(link, struct compaction, link);
        list_unlink(link);
        compaction->replicas = NULL;
        if (timer_is_set(&compaction->timer)) {
            timer_cancel(replicas->timers, &compaction->timer);
            finish(compaction);
        } /* Otherwise it is on a helper thread, and ends when it comes back. */
    }
    timer_cancel(replicas->timers, &replicas->compaction);
    timer_cancel(replicas->timers, &replicas->compaction_retry);
}

void compaction_leave(struct partition *partition)
{
    if (partition->compaction)
        partition->compaction->partition = NULL;
    partition->compaction = NULL;
}
