/*
 * idle.c - a pass does not pause the data loop of a partition for which it has nothing to do; see work.h.
 *
 * After a pass that found nothing, what only the owner knows is noted as limits. Later passes compare the
 * published figures and the clocks with them. Every event ends this by work_make_due(), and in doubt a
 * partition is not idle.
 */
#include "broker/services/tier/work.h"

#include "broker/core/replica/wall_clock.h"

static bool has_open_work(struct tier_work *work)
{
    const struct tiered *tier = work->base.partition->tier;
    const struct plog *log = work->base.partition->log;
    for (enum tier_task kind = 0; kind < TIER_TASKS; kind++)
        if (work->base.failures[kind].backoff_ms)
            return true;

    bool is_queued =
        work->base.busy || work->base.in_due.next || work->in_quota.next || work_has_report(work);
    bool resumes = tier->behind || tier->resume_at || log->producers.unknown_before;
    bool trims = tier->wanted_local_start || tier->wanted_start > tier->state.start ||
                 tier->state.start > log->start_offset;
    bool suspects = tier_covers(&tier->state, work->suspect.segment.end - 1);
    return is_queued || resumes || trims || suspects;
}

static bool store_is_usable(const struct tiers *tiers)
{
    return !remote_problem(tiers->remote) && fence_may_write(tiers->remote) &&
           replicas_are_informed(tiers->replicas);
}

/* Local retention begins with the first segment. false: it is not known when that expires. */
static bool note_local_limits(const struct partition *partition, struct tier_idle *idle)
{
    const struct plog *log = partition->log;
    const struct segment *first = log->segments.items[0];
    int64_t end = log->segments.count > 1 ? log->segments.items[1]->base : log->end_offset;
    idle->segments = (int64_t)log->segments.count;
    idle->local_start = log->start_offset;
    idle->until_wall_ms = idle->size_limit = INT64_MAX;
    if (end > tiered_retention_limit(partition) || (log->segments.count == 1 && first->size == 0))
        return partition->tier->copies && log->end_offset >= partition->tier->state.head.end;

    if (log->config.retention_bytes >= 0)
        idle->size_limit = log->config.retention_bytes < INT64_MAX - first->size
                               ? log->config.retention_bytes + first->size
                               : INT64_MAX;
    if (log->config.retention_ms < 0)
        return true;
    if (first->max_timestamp <= 0 || first->max_timestamp > replicas_wall(partition->replicas))
        return false;
    idle->until_wall_ms = first->max_timestamp + span_of(log->config.retention_ms);
    return true;
}

void work_note_if_idle(struct tier_work *work)
{
    const struct partition *partition = work->base.partition;
    if (partition->loop == CONTROL_LOOP || !work->idle.was_visited)
        return;

    work->idle.was_visited = false;
    work->idle.holds = partition->log && store_is_usable(work->tiers) && !has_open_work(work) &&
                       note_local_limits(partition, &work->idle);
}

/* The local size stands for the bytes that are not uploaded, which it is never below. */
static bool remote_may_expire(const struct tier_work *work, int64_t local_size)
{
    const struct tiered *tier = work->base.partition->tier;
    const struct tier_state *state = &tier->state;
    if (tier_segment_count(state) == 0 || (tier->retention_ms < 0 && tier->retention_bytes < 0))
        return false;

    struct tier_retention retention = {
        .before_ms = INT64_MIN,
        .expired_ahead = wall_clock_expired_ahead(work->tiers->replicas, tier->retention_ms)};
    if (tier->retention_ms >= 0)
        retention.before_ms =
            wall_clock_for_retention(work->tiers->replicas, tier->retention_ms) - span_of(tier->retention_ms);
    if (tier->retention_bytes >= 0)
        retention.excess_bytes = tier_size(state) + local_size - tier->retention_bytes;
    if (work->oldest.sequence < state->first_sequence)
        return tier->retention_ms >= 0 || retention.excess_bytes > 0;
    return tier_is_expired(state, &work->oldest, &retention);
}

static bool leader_is_idle(struct tier_work *work, const struct partition_figures *figures)
{
    const struct tiered *tier = work->base.partition->tier;
    int64_t now = env_now(work->tiers->runtime->env);
    bool has_released =
        work->due_ms[TASK_EXPIRED] == INT64_MAX && work->swept_base < work->window.released.base;
    if (has_released || now >= work->due_ms[TASK_EXPIRED] || now >= work->due_ms[TASK_ORPHANS] ||
        remote_may_expire(work, figures->size) || work_hold_has_changed(work))
        return false;

    if (figures->end_offset <= tier->state.head.end || figures->end_offset == figures->start_offset) {
        work->waiting_ms = now;
        return true;
    }
    return !tier->copies || lag_still_holds(work->base.partition, figures->size) ||
           (!figures->copy_lag_segments && now - work->waiting_ms < work_upload_wait_ms(work));
}

bool work_stays_idle(struct tier_work *work)
{
    const struct partition *partition = work->base.partition;
    const struct tier_idle *idle = &work->idle;
    if (!idle->holds || !partition->log || !store_is_usable(work->tiers))
        return false;

    struct partition_figures figures = partition_figures(partition);
    bool has_changed = figures.segments != idle->segments ||
                       figures.local_start_offset != idle->local_start || figures.corrupt_ranges;
    bool may_expire = figures.size >= idle->size_limit ||
                      wall_clock_for_retention(partition->replicas, partition->log->config.retention_ms) >=
                          idle->until_wall_ms;
    return !has_changed && !may_expire &&
           (partition->role != PARTITION_LEADER || leader_is_idle(work, &figures));
}
